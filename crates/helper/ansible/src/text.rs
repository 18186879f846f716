//! The content of text files.

pub mod blockinfile;
pub(crate) mod edit;
pub mod ini_file;
pub mod lineinfile;
pub mod patch;
pub mod read_csv;
pub mod replace;
pub mod xml;
