//! `read_csv`: the rows of a CSV file.

use quorate_module::args::Args;
use quorate_module::spec::{Param, ParamType, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use quorate_system::process::errno;
use quorate_value::{Dict, Key, Value, csv};

/// The `read_csv` module.
pub struct ReadCsv;

static SPEC: Spec = Spec::new("read_csv", "Reads a CSV file.").collection("community.general").params(&[
    Param::path("path").required().aliases(&["filename"]).doc("The CSV file."),
    Param::str("dialect").default_str("excel").doc("Format of the file: `excel`, `excel-tab` or `unix`."),
    Param::str("key")
        .no_log_false()
        .doc("Column to use as the key. If set, the result is a mapping instead of a list."),
    Param::list("fieldnames", ParamType::Str).doc("Names of the columns. Default: the first row."),
    Param::bool("unique")
        .default_bool(true)
        .doc("Fails if two rows have the same value in the column `key`."),
    Param::str("delimiter").doc("Character between fields."),
    Param::bool("skipinitialspace").doc("Ignores spaces at the start of a field."),
    Param::bool("strict").doc("Fails if a field is quoted incorrectly."),
]);

impl Module for ReadCsv {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, _: &Ctx) -> Result<Outcome, Failure> {
        let path = args.text("path");
        let mut delimiter = match args.text("dialect") {
            "excel" | "unix" => ',',
            "excel-tab" => '\t',
            other => {
                return Err(Failure::new(format!(
                    "Dialect '{other}' is not supported by your version of python."
                )));
            }
        };
        if let Some(given) = args.str("delimiter") {
            let mut letters = given.chars();
            delimiter = match (letters.next(), letters.next()) {
                (Some(letter), None) => letter,
                _ => {
                    return Err(Failure::new(
                        "Unable to create custom dialect: \"delimiter\" must be a 1-character string",
                    ));
                }
            };
        }
        let bytes = std::fs::read(path)
            .map_err(|error| Failure::new(format!("Unable to open file: {}: '{path}'", errno(&error))))?;
        let bytes = quorate_value::encoding::to_utf8(&bytes)
            .map_err(|why| Failure::new(format!("Unable to process file: '{path}': {why}")))?;
        // Bytes that are not UTF-8 are returned unchanged.
        let text = quorate_value::raw::decode(&bytes);
        let mut rows = csv::rows(&text, delimiter, args.bool("skipinitialspace"), args.bool("strict"))
            .map_err(|why| Failure::new(format!("Unable to process file: {why}")))?
            .into_iter();
        let names = if args.has("fieldnames") {
            args.strings("fieldnames")
        } else {
            rows.by_ref().find(|row| !row.concat().trim().is_empty()).unwrap_or_default()
        };
        let key = args.str("key");
        if let Some(key) = key.filter(|key| !names.iter().any(|name| name == key)) {
            return Err(Failure::new(format!(
                "Key '{key}' was not found in the CSV header fields: {}",
                names.join(", ")
            )));
        }
        let (mut list, mut dict) = (Vec::new(), Dict::new());
        // A line that contains only blanks counts as empty.
        let is_empty = |row: &[String]| row.len() < names.len().min(2) && row.concat().trim().is_empty();
        for row in rows.filter(|row| !is_empty(row)) {
            let record = record(&names, &row);
            let Some(key) = key else {
                list.push(Value::from(record));
                continue;
            };
            let name = record.get(key).and_then(Value::as_str).unwrap_or_default().to_owned();
            if args.bool("unique") && dict.contains_key(name.as_str()) {
                return Err(Failure::new(format!("Key '{key}' is not unique for value '{name}'")));
            }
            dict.insert(name, record);
        }
        Ok(Outcome::ok().with("dict", dict).with("list", Value::list(list)))
    }
}

/// The fields of a row by name. Missing fields are null, and surplus fields are a list with the key `null`.
fn record(names: &[String], row: &[String]) -> Dict {
    let mut record = Dict::new();
    for (at, name) in names.iter().enumerate() {
        record.insert(name.as_str(), row.get(at).map_or(Value::Null, |field| Value::from(field.as_str())));
    }
    if row.len() > names.len() {
        let rest: Value = row[names.len()..].iter().map(String::as_str).collect();
        record.insert(Key::from("null"), rest);
    }
    record
}
