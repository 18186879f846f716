//! Positions in source files: file, line, column.
//!
//! Files are registered for the life of the process, so a [`Span`] takes only twelve bytes, and every diagnostic can
//! print the source line. A path that is registered again gets a new id if its text has changed.
//!
//! The language server registers text that is unsaved in an editor ([`set_unsaved`]). [`read`] then returns that text
//! instead of the file's.

use std::borrow::Cow;
use std::collections::HashMap;
use std::ffi::OsString;
use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock, PoisonError, RwLock};

/// The id of a registered source file. Zero means "no file".
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Default)]
pub struct FileId(u32);

/// A position in a source file. Line 0 means the file as a whole.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Default)]
pub struct Span {
    /// The file's id.
    pub file: FileId,
    /// The line, counted from 1.
    pub line: u32,
    /// The column in characters, counted from 1.
    pub column: u32,
}

/// A registered source file.
#[derive(Debug)]
pub struct SourceFile {
    /// The path as shown to the user, or a name such as `<command line>`.
    pub path: PathBuf,
    /// The text as it was read. Empty for vaulted files: their decrypted text is never kept for display.
    pub text: Arc<str>,
}

#[derive(Default)]
struct Files {
    all: Vec<Arc<SourceFile>>,
    /// The latest id of each path. The paths are compared as plain strings, which is ten times as fast as by
    /// components.
    last: HashMap<OsString, u32>,
}

fn files() -> &'static RwLock<Files> {
    static FILES: OnceLock<RwLock<Files>> = OnceLock::new();
    FILES.get_or_init(RwLock::default)
}

fn unsaved() -> &'static RwLock<HashMap<PathBuf, Arc<str>>> {
    static UNSAVED: OnceLock<RwLock<HashMap<PathBuf, Arc<str>>>> = OnceLock::new();
    UNSAVED.get_or_init(RwLock::default)
}

/// Makes [`read`] return `text` instead of the file's content, or the file's content again if `text` is `None`. The
/// path must be absolute.
pub fn set_unsaved(path: &Path, text: Option<Arc<str>>) {
    let mut all = unsaved().write().unwrap_or_else(PoisonError::into_inner);
    match text {
        Some(text) => drop(all.insert(path.to_path_buf(), text)),
        None => drop(all.remove(path)),
    }
}

/// The content of a text file, or its unsaved text from an editor, as [`to_utf8`](crate::encoding::to_utf8) returns it.
///
/// # Errors
/// The file cannot be read, or is not text.
pub fn read(path: &Path) -> std::io::Result<Vec<u8>> {
    let all = unsaved().read().unwrap_or_else(PoisonError::into_inner);
    if !all.is_empty()
        && let Some(text) = all.get(&std::path::absolute(path).unwrap_or_else(|_| path.to_path_buf()))
    {
        return Ok(text.as_bytes().to_vec());
    }
    drop(all);
    // most files are small: a query of the size would cost as much as reading them
    let mut bytes = Vec::with_capacity(8 << 10);
    std::fs::File::open(path)?.take(u64::MAX).read_to_end(&mut bytes)?;
    match crate::encoding::to_utf8(&bytes) {
        Ok(Cow::Borrowed(text)) if text.len() == bytes.len() => Ok(bytes),
        Ok(text) => Ok(text.into_owned()),
        Err(why) => Err(std::io::Error::new(std::io::ErrorKind::InvalidData, why)),
    }
}

/// As [`read`], as a string in which bytes that are not UTF-8 are kept ([`crate::raw`]).
///
/// # Errors
/// Those of [`read`].
pub fn read_text(path: &Path) -> std::io::Result<String> {
    read(path).map(|bytes| crate::raw::decode(&bytes))
}

impl FileId {
    /// Registers a file with its text. Returns the existing id if the text has not changed.
    pub fn register(path: &Path, text: Arc<str>) -> Self {
        let mut files = files().write().unwrap_or_else(PoisonError::into_inner);
        if let Some(last) = files.last.get(path.as_os_str()).copied()
            && files.all.get(last as usize - 1).is_some_and(|file| file.text == text)
        {
            return FileId(last);
        }
        files.all.push(Arc::new(SourceFile { path: path.to_path_buf(), text }));
        let id = u32::try_from(files.all.len()).expect("fewer than four billion files");
        files.last.insert(path.into(), id);
        FileId(id)
    }
}

/// The file with this id; `None` for "no file".
pub fn source_of(file: FileId) -> Option<Arc<SourceFile>> {
    let files = files().read().unwrap_or_else(PoisonError::into_inner);
    files.all.get((file.0 as usize).checked_sub(1)?).cloned()
}

/// All registered files, in the order of their registration.
pub fn sources() -> Vec<Arc<SourceFile>> {
    files().read().unwrap_or_else(PoisonError::into_inner).all.clone()
}

/// The number of registered files.
pub fn source_count() -> usize {
    files().read().unwrap_or_else(PoisonError::into_inner).all.len()
}

impl Span {
    /// A position in a file.
    pub fn new(file: FileId, line: u32, column: u32) -> Self {
        Span { file, line, column }
    }

    /// Whether the span belongs to a file.
    pub fn is_known(self) -> bool {
        self.file != FileId::default()
    }
}

impl std::fmt::Display for Span {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match source_of(self.file) {
            Some(source) if self.line > 0 => {
                write!(f, "{}:{}:{}", source.path.display(), self.line, self.column)
            }
            Some(source) => write!(f, "{}", source.path.display()),
            None => f.write_str("<unknown>"),
        }
    }
}
