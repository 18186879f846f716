//! Request bodies: JSON, forms, and forms with files.

use super::raw_text;
use base64::Engine as _;
use quorate_module::Failure;
use quorate_value::{Value, str_of, to_json};

type Encoded = (Option<Vec<u8>>, Option<String>);

/// Encodes a body. Returns its bytes, if there are any, and its media type. JSON without a body is `null`, as in
/// Ansible.
pub(super) fn encode(format: &str, body: &Value) -> Result<Encoded, Failure> {
    match format {
        "json" => {
            let text = match body {
                Value::Str(text) => text.as_str().to_owned(),
                other => to_json(other),
            };
            Ok((Some(text.into_bytes()), Some("application/json".into())))
        }
        "form-urlencoded" => {
            let text = match body {
                Value::Null => None,
                Value::Str(text) => Some(text.as_str().to_owned()),
                other => {
                    let pairs = pairs(other)?;
                    let words = pairs.iter().map(|(key, value)| format!("{}={}", quote(key), quote(value)));
                    Some(words.collect::<Vec<_>>().join("&"))
                }
            };
            Ok((text.map(String::into_bytes), Some("application/x-www-form-urlencoded".into())))
        }
        "form-multipart" => multipart(body),
        _ => Ok(((!body.is_null()).then(|| raw_text(body).into_bytes()), None)),
    }
}

/// The keys and values of a form. Like in Python's `urlencode(doseq=True)`, each item of a list gets a pair. Keys
/// without a value are left out.
fn pairs(body: &Value) -> Result<Vec<(String, String)>, Failure> {
    let wrong = |why: &str| Failure::new(format!("failed to parse body as form_urlencoded: {why}"));
    let mut found = Vec::new();
    let mut add = |key: String, value: &Value| {
        let items = value.as_list().unwrap_or(std::slice::from_ref(value));
        let items = items.iter().filter(|item| !item.is_null());
        found.extend(items.map(|item| (key.clone(), str_of(item))));
    };
    match body {
        Value::Dict(entries) => {
            entries.iter().for_each(|(key, value)| add(key.json_text().into_owned(), value));
        }
        Value::List(items) => {
            for item in items.iter() {
                match item.as_list() {
                    Some([key, value]) => add(str_of(key), value),
                    _ => return Err(wrong("not a valid non-string sequence or mapping object")),
                }
            }
        }
        other => return Err(wrong(&str_of(other))),
    }
    Ok(found)
}

/// Encodes text like Python's `quote_plus`.
fn quote(text: &str) -> String {
    quorate_value::quote::url(text, true)
}

fn multipart(body: &Value) -> Result<Encoded, Failure> {
    let Value::Dict(fields) = body else {
        return Err(Failure::new(format!("body must be mapping, cannot be type {}", body.type_name())));
    };
    let mut parts: Vec<Vec<u8>> = Vec::new();
    for (name, value) in fields.iter() {
        parts.push(part(&name.json_text(), value)?);
    }
    // A text that no part contains.
    let mut number = 0u64;
    let boundary = loop {
        let boundary = format!("quorate-boundary-{number:016x}");
        let inside =
            |part: &Vec<u8>| part.windows(boundary.len()).any(|window| window == boundary.as_bytes());
        if !parts.iter().any(inside) {
            break boundary;
        }
        number += 1;
    };
    let mut bytes = Vec::new();
    for part in parts {
        bytes.extend_from_slice(format!("--{boundary}\r\n").as_bytes());
        bytes.extend_from_slice(&part);
        bytes.extend_from_slice(b"\r\n");
    }
    bytes.extend_from_slice(format!("--{boundary}--\r\n").as_bytes());
    Ok((Some(bytes), Some(format!("multipart/form-data; boundary=\"{boundary}\""))))
}

/// Encodes one field: text, or a mapping with `filename`, `content` and `mime_type`.
fn part(name: &str, value: &Value) -> Result<Vec<u8>, Failure> {
    let clean = |text: &str| text.replace(['\r', '\n', '"'], "_");
    let name = clean(name);
    let Some(entries) = value.as_dict() else {
        let head =
            format!("Content-Disposition: form-data; name=\"{name}\"\r\nContent-Type: text/plain\r\n\r\n");
        return Ok([head.as_bytes(), str_of(value).as_bytes()].concat());
    };
    let text = |key: &str| entries.get(key).filter(|value| !value.is_null()).map(str_of);
    let (filename, content) = (text("filename"), text("content"));
    let bytes = match (&content, &filename) {
        (Some(content), _) if text("multipart_encoding").as_deref() == Some("base64") => {
            base64::engine::general_purpose::STANDARD.decode(content).map_err(|error| {
                Failure::new(format!("the content of `{name}` is not valid Base64: {error}"))
            })?
        }
        (Some(content), _) => content.clone().into_bytes(),
        (None, Some(file)) => {
            std::fs::read(file).map_err(|error| Failure::new(format!("could not read {file}: {error}")))?
        }
        (None, None) => return Err(Failure::new("at least one of filename or content must be provided")),
    };
    let kind = text("mime_type").unwrap_or_else(|| {
        if filename.is_some() { "application/octet-stream".into() } else { "text/plain".into() }
    });
    let shown = filename.map(|file| {
        let base = file.rsplit('/').next().unwrap_or_default().to_owned();
        format!("; filename=\"{}\"", clean(&base))
    });
    let head = format!(
        "Content-Disposition: form-data; name=\"{name}\"{}\r\nContent-Type: {}\r\n\r\n",
        shown.unwrap_or_default(),
        clean(&kind)
    );
    Ok([head.as_bytes(), &bytes].concat())
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_value::from_json_str;

    fn text(format: &str, json: &str) -> String {
        let body = from_json_str(json).unwrap();
        match encode(format, &body) {
            Ok((bytes, _)) => bytes.map_or("no body".into(), |bytes| String::from_utf8(bytes).unwrap()),
            Err(failure) => failure.message().to_owned(),
        }
    }

    #[rustfmt::skip] // aligned as a table
    #[test]
    fn bodies_are_encoded_by_format() {
        for (format, json, expected) in [
            ("json",            r#"{"a":1,"b":[1,2]}"#,               r#"{"a": 1, "b": [1, 2]}"#),
            ("json",            r#""{\"a\": 1}""#,                    r#"{"a": 1}"#),
            ("form-urlencoded", r#"{"a":1,"b":[1,2],"c d":"é&"}"#,    "a=1&b=1&b=2&c+d=%C3%A9%26"),
            ("form-urlencoded", r#"[["a","1"],["a","2"]]"#,           "a=1&a=2"),
            ("form-urlencoded", r#""a=b""#,                           "a=b"),
            ("form-urlencoded", r#"{"a":null,"b":[null,1]}"#,         "b=1"),
            ("raw",             r#""text""#,                          "text"),
            ("json",            "null",                               "null"),
            ("form-urlencoded", "null",                               "no body"),
            ("raw",             "null",                               "no body"),
        ] {
            assert_eq!(text(format, json), expected, "{json}");
        }
    }

    #[test]
    fn forms_with_files() {
        let json =
            r#"{"a": "x", "f": {"filename": "/tmp/n.bin", "content": "data", "mime_type": "image/png"}}"#;
        let made = text("form-multipart", json);
        assert!(made.contains("name=\"a\"\r\nContent-Type: text/plain\r\n\r\nx\r\n"), "{made}");
        assert!(
            made.contains("name=\"f\"; filename=\"n.bin\"\r\nContent-Type: image/png\r\n\r\ndata\r\n"),
            "{made}"
        );
        assert!(text("form-multipart", "{\"f\": {}}").contains("at least one of"));
    }
}
