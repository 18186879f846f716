//! Software from package managers and repositories.

pub mod apt;
pub mod apt_get;
pub mod apt_key;
pub mod apt_lists;
pub mod apt_repository;
pub mod deb822_repository;
pub mod debconf;
pub mod dnf;
pub mod dpkg;
pub mod dpkg_selections;
pub mod git;
pub mod package;
pub mod pip;
pub mod rpm_key;
pub mod subversion;
pub mod yum_repository;
