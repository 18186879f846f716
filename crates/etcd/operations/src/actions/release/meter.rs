//! Lets a task see and end the download that a thread makes for it.

use quorate_http::HttpResponse;
use quorate_system::process::Cancel;
use std::io::{self, Read};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

#[derive(Default)]
pub(super) struct Meter {
    pub(super) cancel: Cancel,
    done: AtomicU64,
    /// 0 if the server does not say.
    total: AtomicU64,
}

impl Meter {
    pub(super) fn bytes(&self) -> (u64, Option<u64>) {
        (self.done.load(Relaxed), Some(self.total.load(Relaxed)).filter(|total| *total > 0))
    }

    /// The body of a response, which is counted from now on.
    pub(super) fn body(self: Arc<Self>, response: HttpResponse) -> Box<dyn Read> {
        self.done.store(0, Relaxed);
        self.total.store(
            response.header("content-length").and_then(|length| length.parse().ok()).unwrap_or(0),
            Relaxed,
        );
        Box::new(Counted(response.body, self))
    }
}

struct Counted<R>(R, Arc<Meter>);

impl<R: Read> Read for Counted<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.1.cancel.is_cancelled() {
            return Err(io::Error::other("cancelled"));
        }
        let count = self.0.read(buffer)?;
        self.1.done.fetch_add(count as u64, Relaxed);
        Ok(count)
    }
}
