//! Checksums of downloads: from the parameter, or from a checksum file.

use quorate_module::Failure;
use quorate_module::files::Algorithm;

/// Errors in the parameter `checksum`, with ansible-core's messages.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum ChecksumError {
    #[error("The checksum parameter has to be in format <algorithm>:<checksum>")]
    NoAlgorithm,
    #[error("Invalid checksum format")]
    NotHexadecimal,
    #[error(
        "Could not hash the file with algorithm '{0}'. Available algorithms: sha1, sha224, sha256, sha384, sha512, md5"
    )]
    UnknownAlgorithm(String),
}

/// The expected checksum of a file.
#[derive(Debug, Clone)]
pub(super) struct Checksum {
    algorithm: Algorithm,
    pub(super) sum: String,
}

impl Checksum {
    /// Splits the parameter into the algorithm and the checksum or URL.
    pub(super) fn split(text: &str) -> Result<(&str, &str), ChecksumError> {
        text.split_once(':')
            .map(|(algorithm, sum)| (algorithm.trim(), sum.trim()))
            .ok_or(ChecksumError::NoAlgorithm)
    }

    /// Parses a checksum in hexadecimal.
    pub(super) fn new(algorithm: &str, sum: &str) -> Result<Checksum, ChecksumError> {
        let sum: String =
            sum.chars().filter(|c| c.is_alphanumeric() || *c == '_').collect::<String>().to_lowercase();
        if sum.is_empty() || !sum.chars().all(|c| c.is_ascii_hexdigit()) {
            return Err(ChecksumError::NotHexadecimal);
        }
        let algorithm = Algorithm::named(algorithm)
            .ok_or_else(|| ChecksumError::UnknownAlgorithm(algorithm.to_owned()))?;
        Ok(Checksum { algorithm, sum })
    }

    /// Computes the checksum of a file.
    pub(super) fn of(&self, path: &str) -> Result<String, Failure> {
        let digest = self.algorithm.digest_file(path);
        digest.map_err(|error| quorate_module::files::io_failure("could not read", path, &error))
    }

    /// Whether a file has this checksum.
    pub(super) fn matches(&self, path: &str) -> Result<bool, Failure> {
        Ok(self.of(path)? == self.sum)
    }
}

/// Finds the checksum of a file in a checksum file. Its lines are `SUM  NAME`, `SUM *NAME` or `ALGORITHM (NAME) = SUM`;
/// it can also have only a checksum.
pub(super) fn find(list: &str, name: &str) -> Option<String> {
    let lines: Vec<&str> = list.lines().map(str::trim).filter(|line| !line.is_empty()).collect();
    if let [line] = lines.as_slice()
        && !line.contains(char::is_whitespace)
    {
        return Some((*line).to_owned());
    }
    let matches = |listed: &str| {
        let listed = listed.trim().trim_start_matches('*');
        let listed = listed.strip_prefix("./").unwrap_or(listed);
        listed == name || listed.rsplit('/').next() == Some(name)
    };
    lines.iter().find_map(|line| {
        if let Some((sum, listed)) = line.split_once(char::is_whitespace)
            && matches(listed)
        {
            return Some(sum.to_owned());
        }
        let (_, rest) = line.split_once(" (")?;
        let (listed, sum) = rest.split_once(") = ")?;
        matches(listed).then(|| sum.trim().to_owned())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[rustfmt::skip] // read in columns
    #[test]
    fn checksums_are_found_by_file_name() {
        let list = "aa  other.bin\nbb *file.bin\ncc  ./dir/deep.bin\nSHA256 (bsd.bin) = dd\n";
        for (text, name, expected) in [
            (list,       "file.bin",  Some("bb")),
            (list,       "deep.bin",  Some("cc")),
            (list,       "bsd.bin",   Some("dd")),
            (list,       "none.bin",  None),
            ("ee\n",     "any.bin",   Some("ee")),
            ("ee  a\n",  "b",         None),
        ] {
            assert_eq!(find(text, name).as_deref(), expected, "{name}");
        }
    }

    #[test]
    fn invalid_parameters_are_errors() {
        assert_eq!(Checksum::split("123"), Err(ChecksumError::NoAlgorithm));
        assert_eq!(Checksum::new("sha256", "AB cd").unwrap().sum, "abcd");
        assert_eq!(Checksum::new("foo", "ab").unwrap_err(), ChecksumError::UnknownAlgorithm("foo".into()));
        assert!(Checksum::new("sha256", "xyz").is_err());
    }
}
