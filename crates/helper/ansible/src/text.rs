//! The content of text files.

pub mod blockinfile;
pub(crate) mod edit;
pub mod ini_file;
pub mod lineinfile;
pub mod replace;
