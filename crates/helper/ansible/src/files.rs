//! Whole files, directories and archives.

pub mod archives;
pub mod assemble;
pub mod copy;
pub mod fetch;
pub mod file;
pub mod find;
pub mod slurp;
pub mod stat;
pub mod synchronize;
pub mod tempfile;
pub mod unarchive;
