//! Functions of the operating system: random bytes, texts of I/O errors, and the end of this program.

use std::io::{self, Read as _};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// The text of an I/O error in lower case, without Rust's `(os error 2)`.
pub fn plain_io(error: &io::Error) -> String {
    let text = error.to_string();
    text.split(" (os error").next().unwrap_or(&text).to_lowercase()
}

/// Cryptographically secure random bytes.
pub fn random<const COUNT: usize>() -> io::Result<[u8; COUNT]> {
    let mut bytes = [0; COUNT];
    std::fs::File::open("/dev/urandom")?.read_exact(&mut bytes)?;
    Ok(bytes)
}

static EXITING: AtomicBool = AtomicBool::new(false);

/// Says that the program is about to exit. From now on, it starts no other process.
pub fn end_now() {
    EXITING.store(true, Ordering::SeqCst);
}

/// Blocks the thread if the program is about to exit. To be called before a process is started.
pub fn hold_if_ending() {
    while EXITING.load(Ordering::SeqCst) {
        std::thread::sleep(Duration::from_secs(1));
    }
}
