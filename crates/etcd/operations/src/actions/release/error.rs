//! Errors of getting the programs of a release.

use super::SUMS;
use quorate_http::HttpError;
use std::io;
use thiserror::Error;

#[derive(Debug, Error)]
pub(super) enum ReleaseError {
    #[error(
        "cannot download etcd `{0}`: etcd_version must be a full version, such as 3.6.14. \
         https://github.com/etcd-io/etcd/releases lists all releases"
    )]
    NotFullVersion(String),
    #[error("{folder} has no etcd {version}. It has {}", if .there.is_empty() {
        "no release (expected a folder such as v3.6.14)".into()
    } else {
        format!("{}. Add the missing one, or give the full number of one of these", .there.join(", "))
    })]
    NotInFolder { folder: String, version: String, there: Vec<String> },
    #[error(
        "cannot get etcd {version}: {page}/{SUMS}: {why}. Check etcd_version and etcd_release_url. Without internet access, set etcd_release_url to a mirror or a folder, or etcd_source to package"
    )]
    NoChecksums {
        version: String,
        page: String,
        #[source]
        why: ReadError,
    },
    #[error(
        "cannot get etcd {version}: {page}/{SUMS} has no checksum of etcd-v{version}-linux-*.tar.gz, so it is not \
         the file of this release. Open it in a browser: a proxy may have returned an error page"
    )]
    NotChecksums { version: String, page: String },
    #[error("etcd {version} is not released for {architecture}: {page}/{SUMS} lists Linux tarballs only for {}", .released.join(", "))]
    OtherArchitectures { version: String, architecture: String, page: String, released: Vec<String> },
    #[error(
        "the download of {url} was interrupted: {why}. The incomplete file was deleted; run the same command again"
    )]
    Interrupted {
        url: String,
        #[source]
        why: io::Error,
    },
    #[error(
        "{shown} is damaged, or the {SUMS} beside it belongs to another file: its SHA-256 is {has}, not {wanted}. \
         The file was not used"
    )]
    Damaged { shown: String, has: String, wanted: String },
    #[error(
        "{shown} is not the official tarball: its SHA-256 is {has}, not {official}. The file was not used. If it is a \
         build of your own, add its checksum to etcd_release_checksums"
    )]
    NotOfficial { shown: String, has: String, official: &'static str },
    #[error("etcd_files has no tarball etcd-{release}{ending}, which this host needs. It has {}", .given.join(", "))]
    NotInFiles { release: String, ending: String, given: Vec<String> },
    #[error("{0} does not contain both etcd and etcdctl")]
    NoPrograms(String),
    #[error("cannot use the cache folder {folder}: {why}. To use another one, set etcd_release_cache")]
    Cache {
        folder: String,
        #[source]
        why: io::Error,
    },
    /// A tarball or `SHA256SUMS` cannot be read.
    #[error("{path}: {why}")]
    Read {
        path: String,
        #[source]
        why: ReadError,
    },
}

/// Why a file of a release page or directory cannot be read.
#[derive(Debug, Error)]
pub(super) enum ReadError {
    #[error(transparent)]
    File(#[from] io::Error),
    #[error(transparent)]
    Web(#[from] HttpError),
    /// The server's error status.
    #[error("{message}")]
    Status { code: u16, message: String },
}

impl ReleaseError {
    /// Whether another attempt may succeed. A controller that has no connection at all is not kept waiting.
    pub(super) fn may_pass(&self) -> bool {
        match self {
            Self::Interrupted { .. } => true,
            Self::NoChecksums { why, .. } | Self::Read { why, .. } => matches!(
                why,
                ReadError::Status { code: 408 | 429 | 500.., .. }
                    | ReadError::Web(HttpError::Broken(_) | HttpError::Nonsense(_))
            ),
            _ => false,
        }
    }

    /// The release that the source says it does not have.
    pub(super) fn absent_release(&self) -> Option<&str> {
        match self {
            Self::NoChecksums { version, why: ReadError::Status { code: 404, .. }, .. } => Some(version),
            Self::NoChecksums { version, why: ReadError::File(why), .. }
                if why.kind() == io::ErrorKind::NotFound =>
            {
                Some(version)
            }
            _ => None,
        }
    }

    /// For `map_err`: adds the path that cannot be read.
    pub(super) fn at<E: Into<ReadError>>(path: impl std::fmt::Display) -> impl FnOnce(E) -> Self {
        let path = path.to_string();
        move |why| ReleaseError::Read { path, why: why.into() }
    }
}
