//! The controller as a host: runs the same modules in this process.

use super::link::{Blob, BlobSource};
use quorate_module::{ContentError, ContentProvider, FileContent, run_local};
use quorate_protocol::{Hash, Job};
use quorate_system::process::Cancel;
use quorate_value::Dict;
use std::collections::HashMap;
use std::sync::Arc;

/// Runs a job on a separate thread.
pub(super) async fn run(job: Job, blobs: Vec<Blob>) -> Dict {
    let module = job.module.clone();
    let content = LocalContent(blobs.into_iter().map(|blob| (blob.hash, blob.source)).collect());
    let cancel = Cancel::default();
    // dropping this future (a timeout) kills the processes that the job has started
    let guard = CancelOnDrop(cancel.clone());
    let done = tokio::task::spawn_blocking(move || run_local(&job, Arc::new(content), &cancel)).await;
    std::mem::forget(guard);
    let why = match done {
        Ok(Ok(result)) => return result,
        Ok(Err(panicked)) => panicked.to_string(),
        Err(_) => format!("the module {module} stopped halfway because of a bug"),
    };
    quorate_value::dict! {"failed" => true, "msg" => why}
}

struct CancelOnDrop(Cancel);

impl Drop for CancelOnDrop {
    fn drop(&mut self) {
        self.0.cancel();
    }
}

/// Content on this controller for a job in this process.
struct LocalContent(HashMap<Hash, BlobSource>);

impl ContentProvider for LocalContent {
    fn fetch(&self, hash: &Hash, _: &Cancel) -> Result<FileContent, ContentError> {
        Ok(match self.0.get(hash).ok_or(ContentError::Unknown)? {
            BlobSource::Bytes(bytes) => FileContent::Memory(bytes.clone()),
            BlobSource::File(file) => FileContent::File(file.path().to_path_buf()),
        })
    }
}
