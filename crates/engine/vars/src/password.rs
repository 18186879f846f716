//! The lookup `password`: a random password that is stored in a file, or a new one for each call (`/dev/null`).
//!
//! In: the term with its options, and those of the call. Out: secret text. Several hosts may run the lookup at the same
//! time: the file is created atomically, all hosts get the same password, and only the owner may read the file.
//!
//! With `encrypt`, the lookup returns the hash. The file then has the password and the salt.
//!
//! Not here: hashing (filter `password_hash`).

use quorate_playbook::os::plain_io;
use quorate_template::{Error, LookupCall, Result};
use quorate_value::{Str, Value, str_of};
use std::io::{Read as _, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU32, Ordering};

const NO_FILE: &str = "/dev/null";

/// Whether the lookup gives another password each time: it has neither a file nor a seed.
pub(super) fn is_new_each_time(call: &LookupCall, term: &str) -> bool {
    options_of(call, term).is_ok_and(|options| options.path == NO_FILE && options.seed.is_none())
}

/// The options of the lookup: the path, and how to generate the password.
#[derive(Debug, PartialEq)]
struct PasswordOptions {
    path: String,
    length: usize,
    alphabet: Vec<char>,
    seed: Option<String>,
    encrypt: Option<String>,
    ident: Option<String>,
}

/// The password for a term. `read` reads an existing file, which may be a vault.
pub(super) fn lookup(
    call: &LookupCall,
    term: &str,
    base: &Path,
    must_outlive_job: bool,
    read: impl Fn(&Path) -> Result<Str>,
) -> Result<Value> {
    let options = options_of(call, term)?;
    if options.path == NO_FILE {
        return password_or_hash(
            &options,
            &StoredPassword { password: generate(&options)?, salt: None, ident: None },
        );
    }
    let path = base.join(&options.path);
    if must_outlive_job {
        super::job::check_new_secret(&path).map_err(Error::runtime)?;
    }
    let salted = |stored: StoredPassword| -> Result<StoredPassword> {
        let Some(kind) = options.encrypt.as_deref() else { return Ok(stored) };
        let bcrypt = matches!(kind, "bcrypt" | "blowfish");
        let ident =
            stored.ident.or_else(|| options.ident.clone()).or_else(|| bcrypt.then(|| "2b".to_owned()));
        Ok(StoredPassword { salt: Some(stored.salt.map_or_else(|| salt_for(kind), Ok)?), ident, ..stored })
    };
    if !path.exists() {
        let new = salted(StoredPassword { password: generate(&options)?, salt: None, ident: None })?;
        write_file(&path, &new.line(), false)?;
    }
    let found = StoredPassword::read(&read(&path)?);
    let stored = salted(found.clone())?;
    if stored != found {
        if options.ident.is_some() && found.ident.is_some() && options.ident != found.ident {
            return Err(Error::runtime("The ident parameter provided does not match the stored one"));
        }
        write_file(&path, &stored.line(), true)?;
    }
    password_or_hash(&options, &stored)
}

/// The content of the file: the password, and the parameters of its hash.
#[derive(Clone, PartialEq)]
struct StoredPassword {
    password: String,
    salt: Option<String>,
    ident: Option<String>,
}

impl StoredPassword {
    /// Parses the first line of the file: `PASSWORD salt=SALT ident=IDENT`.
    fn read(text: &str) -> Self {
        let first = text.lines().next().unwrap_or("");
        let (first, ident) = match first.rsplit_once(" ident=") {
            Some((before, ident)) => (before, Some(ident.to_owned())),
            None => (first, None),
        };
        let (password, salt) = match first.rsplit_once(" salt=") {
            Some((password, salt)) => (password, Some(salt.to_owned())),
            None => (first, None),
        };
        StoredPassword { password: password.to_owned(), salt, ident }
    }

    /// The line of the file.
    fn line(&self) -> String {
        let mut line = self.password.clone();
        for (name, value) in [("salt", &self.salt), ("ident", &self.ident)] {
            if let Some(value) = value {
                line.push_str(&format!(" {name}={value}"));
            }
        }
        line
    }
}

/// The result of the lookup: the password, or with `encrypt` its hash.
fn password_or_hash(options: &PasswordOptions, stored: &StoredPassword) -> Result<Value> {
    quorate_playbook::secrets::register_password(&stored.password);
    let text = match options.encrypt.as_deref() {
        None => stored.password.clone(),
        Some(kind) => {
            let salt = stored.salt.clone().map_or_else(|| salt_for(kind), Ok)?;
            let ident = stored.ident.as_deref().or(options.ident.as_deref());
            quorate_template::password_hashed(&stored.password, kind, &salt, ident)?
        }
    };
    Ok(Value::Str(Str::from(text).secret()))
}

fn salt_for(kind: &str) -> Result<String> {
    let alphabet = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789./".as_bytes();
    let picks = random_picks(quorate_template::salt_length(kind)?, alphabet.len())?;
    Ok(picks.into_iter().map(|at| char::from(alphabet[at])).collect())
}

fn options_of(call: &LookupCall, term: &str) -> Result<PasswordOptions> {
    let own = quorate_playbook::playbook::kv::parse_kv(&Str::new(term), false)
        .map_err(|e| Error::runtime(e.to_string()))?;
    let known = ["_raw_params", "length", "chars", "seed", "encrypt", "ident"];
    if let Some(bad) = own.keys().filter_map(|k| k.as_str()).find(|k| !known.contains(k)) {
        return Err(Error::runtime(format!("Unrecognized parameter(s) given to password lookup: {bad}")));
    }
    // if the term has options, those of the call are ignored
    let from = if own.keys().any(|key| key.as_str() != Some("_raw_params")) { &own } else { &call.options };
    let option = |name: &str| from.get(name).filter(|value| !value.is_null());
    let length = match option("length") {
        None => 20,
        Some(value) => match quorate_playbook::playbook::number(value) {
            Some(number) if number >= 0.0 => number as usize,
            _ => return Err(Error::runtime(format!("the length must be a number, not `{}`", str_of(value)))),
        },
    };
    let parts: Vec<String> = match option("chars") {
        None => ["ascii_letters", "digits", ".,:-_"].map(String::from).to_vec(),
        Some(Value::List(items)) => items.iter().map(str_of).collect(),
        Some(value) => {
            // a comma that is one of the characters is doubled
            let text = str_of(value);
            let mut parts: Vec<String> = if text.contains(",,") { vec![",".into()] } else { Vec::new() };
            parts.extend(text.replace(",,", ",").split(',').filter(|p| !p.is_empty()).map(String::from));
            parts
        }
    };
    let mut alphabet = Vec::new();
    for part in &parts {
        match part.as_str() {
            "ascii_letters" => alphabet.extend(('a'..='z').chain('A'..='Z')),
            "ascii_lowercase" => alphabet.extend('a'..='z'),
            "ascii_uppercase" => alphabet.extend('A'..='Z'),
            "digits" => alphabet.extend('0'..='9'),
            "hexdigits" => alphabet.extend("0123456789abcdefABCDEF".chars()),
            "octdigits" => alphabet.extend('0'..='7'),
            "punctuation" => alphabet.extend("!\"#$%&'()*+,-./:;<=>?@[\\]^_`{|}~".chars()),
            other => alphabet.extend(other.chars()),
        }
    }
    alphabet.retain(|c| !matches!(c, '"' | '\'')); // quotes would have to be escaped wherever the password is used
    Ok(PasswordOptions {
        path: own.get("_raw_params").map_or_default(str_of),
        length,
        alphabet,
        seed: option("seed").map(str_of),
        encrypt: option("encrypt").map(str_of).filter(|kind| !kind.is_empty()),
        ident: option("ident").map(str_of).filter(|ident| !ident.is_empty()),
    })
}

fn generate(options: &PasswordOptions) -> Result<String> {
    let limit = options.alphabet.len();
    if limit == 0 || limit > 256 {
        return Err(Error::runtime("the password lookup needs between 1 and 256 characters to choose from"));
    }
    let picks = match &options.seed {
        Some(seed) => quorate_template::seeded_picks(seed, std::iter::repeat_n(limit, options.length)),
        None => random_picks(options.length, limit)?,
    };
    Ok(picks.into_iter().filter_map(|at| options.alphabet.get(at)).collect())
}

/// A random number below `limit`, from the system's generator, without bias.
pub(super) fn random_pick(limit: usize) -> Result<usize> {
    let mut source = std::fs::File::open("/dev/urandom").map_err(|e| Error::runtime(plain_io(&e)))?;
    let limit = limit.max(1) as u64;
    let fair = u64::MAX - u64::MAX % limit;
    loop {
        let mut bytes = [0u8; 8];
        source.read_exact(&mut bytes).map_err(|e| Error::runtime(plain_io(&e)))?;
        let number = u64::from_le_bytes(bytes);
        if number < fair {
            return Ok((number % limit) as usize);
        }
    }
}

/// Random numbers below `limit`, from the system's generator, without bias. `limit` is at most 256.
fn random_picks(count: usize, limit: usize) -> Result<Vec<usize>> {
    let mut source = std::fs::File::open("/dev/urandom").map_err(|e| Error::runtime(plain_io(&e)))?;
    let fair = 256 - 256 % limit;
    let mut out = Vec::with_capacity(count);
    let mut byte = [0u8; 1];
    while out.len() < count {
        source.read_exact(&mut byte).map_err(|e| Error::runtime(plain_io(&e)))?;
        if usize::from(byte[0]) < fair {
            out.push(usize::from(byte[0]) % limit);
        }
    }
    Ok(out)
}

/// Writes the file atomically. An existing file is kept, unless `replace` is set.
fn write_file(path: &Path, password: &str, replace: bool) -> Result<()> {
    static NUMBER: AtomicU32 = AtomicU32::new(0);
    let failed = |at: &Path, e: &std::io::Error| Error::runtime(format!("{}: {}", at.display(), plain_io(e)));
    let dir = path.parent().filter(|dir| !dir.as_os_str().is_empty()).unwrap_or(Path::new("."));
    std::fs::DirBuilder::new().recursive(true).mode(0o700).create(dir).map_err(|e| failed(dir, &e))?;
    let number = NUMBER.fetch_add(1, Ordering::Relaxed);
    let new: PathBuf = dir.join(format!(".password-{}-{number}", std::process::id()));
    let written = std::fs::OpenOptions::new()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(&new)
        .and_then(|mut file| writeln!(file, "{password}").and_then(|()| file.sync_all()));
    // the complete file gets its name by a hard link, which fails if the name exists
    let linked = written
        .and_then(|()| if replace { std::fs::rename(&new, path) } else { std::fs::hard_link(&new, path) });
    drop(std::fs::remove_file(&new));
    match linked {
        Err(e) if e.kind() != std::io::ErrorKind::AlreadyExists => Err(failed(path, &e)),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_value::Dict;

    fn call(options: &[(&str, Value)]) -> LookupCall {
        let mut dict = Dict::new();
        for (name, value) in options {
            dict.insert(*name, value.clone());
        }
        LookupCall { name: "password".into(), terms: Vec::new(), options: dict }
    }

    fn looked_up(term: &str, options: &[(&str, Value)], base: &Path) -> String {
        let read = |path: &Path| Ok(Str::from(std::fs::read_to_string(path).expect("it is there")));
        str_of(&lookup(&call(options), term, base, false, read).expect("a password"))
    }

    /// The expected values are those of ansible-core 2.19.14.
    #[test]
    fn seeded_passwords_match_python() {
        let punctuation = Value::list(vec![Value::from("punctuation")]);
        let cases: [(&str, &[(&str, Value)], &str); 5] = [
            ("/dev/null", &[("seed", Value::from("abc"))], "6TTuIhBjbajOIpXYV3o6"),
            ("/dev/null length=8 seed=abc chars=digits", &[], "87552403"),
            (
                "/dev/null",
                &[("seed", Value::from("7")), ("chars", punctuation), ("length", Value::Int(40))],
                "]?}>&,_`);>.{<`~*$)[&+?;%[%?+-(@,`$?(+{[",
            ),
            ("/dev/null seed=7", &[("length", Value::Int(4))], "qMz6U8FjyrH7nnHPuLku"),
            ("/dev/null seed=7 chars=ascii_letters,,:", &[], "SJHhsWYlCHw:DYodlNhp"),
        ];
        for (term, options, expected) in cases {
            assert_eq!(looked_up(term, options, Path::new("/")), expected, "{term}");
        }
    }

    #[test]
    fn concurrent_lookups_return_the_same_password() {
        let dir = std::env::temp_dir().join(format!("quorate-password-{}", std::process::id()));
        for round in 0..20 {
            let term = format!("secrets/{round} length=32");
            let seen: Vec<String> = std::thread::scope(|scope| {
                let asked: Vec<_> = (0..8).map(|_| scope.spawn(|| looked_up(&term, &[], &dir))).collect();
                asked.into_iter().map(|one| one.join().expect("no panic")).collect()
            });
            assert!(seen.iter().all(|one| *one == seen[0] && one.len() == 32), "{seen:?}");
        }
        let left = std::fs::read_dir(dir.join("secrets")).expect("it is there").count();
        std::fs::remove_dir_all(&dir).expect("ours");
        assert_eq!(left, 20);
    }
}
