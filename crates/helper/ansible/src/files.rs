//! Whole files, directories and archives.

pub mod acl;
pub mod archive;
pub mod archives;
pub mod assemble;
pub mod capabilities;
pub mod copy;
pub mod fetch;
pub mod file;
pub mod find;
pub mod slurp;
pub mod stat;
pub mod synchronize;
pub mod tempfile;
pub mod unarchive;
pub mod xattr;
