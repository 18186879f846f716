//! Writes and opens snapshot files on the controller. Their names and facts come from `quorate_backups::file`.
//!
//! In: a member's snapshot, or a file. Out: a file with its facts beside it as JSON, or the plain snapshot.
//!
//! **Invariants:** a file whose name does not end with `.part` is complete, and its hash was verified. An encrypted
//! snapshot is never in a file with a name in plain text. The format of a file is recognised by its content.

use crate::database::Database;
use crate::scratch::Scratch;
use crate::{Progress, encryption, locked};
use flate2::{Compression, read::MultiGzDecoder, write::GzEncoder};
use jiff::Timestamp;
pub use quorate_backups::file::*;
use quorate_cluster::snapshot::{self, SnapshotInfo};
use quorate_cluster::{EtcdError, MemberClient};
use quorate_vault::{VaultPassword, VaultReader, VaultSecrets, VaultWriter};
use std::fs::File;
use std::io::{self, BufWriter, Read, Seek as _, Write};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

const GZIP: &[u8] = b"\x1f\x8b";

/// How a snapshot is written.
#[derive(Clone, Default)]
pub struct Format {
    /// Whether it is compressed with gzip.
    pub compress: bool,
    /// Encrypts it as an Ansible vault.
    pub passphrase: Option<VaultPassword>,
    /// Without a passphrase: encrypts it to these public keys of age.
    pub recipients: Vec<String>,
}

impl Format {
    /// The name of a snapshot of this cluster and time.
    pub fn name(&self, cluster: &str, time: Timestamp) -> String {
        let gzip = if self.compress { ".gz" } else { "" };
        name(cluster, time, &format!("{gzip}{}", self.suffix_of_encryption()))
    }

    /// The end of a file's name that shows how it is encrypted.
    pub fn suffix_of_encryption(&self) -> &'static str {
        match self.passphrase {
            Some(_) => ".vault",
            None if self.encrypts() => ".age",
            None => "",
        }
    }

    /// Whether the snapshot is encrypted.
    pub fn encrypts(&self) -> bool {
        self.passphrase.is_some() || !self.recipients.is_empty()
    }

    /// The path for a snapshot of this moment, and the `.part` file that keeps other runs from taking it. Waits for a
    /// second that is free.
    pub async fn reserve(&self, folder: &Path, cluster: &str) -> io::Result<(PathBuf, tempfile::TempPath)> {
        std::fs::DirBuilder::new().recursive(true).mode(0o700).create(folder)?;
        loop {
            let path = folder.join(self.name(cluster, Timestamp::now()));
            let part = with_suffix(&path, ".part");
            match File::create_new(&part).and_then(|_| tempfile::TempPath::try_from_path(part)) {
                Ok(part) if !path.exists() => return Ok((path, part)),
                Err(error) if error.kind() != io::ErrorKind::AlreadyExists => return Err(error),
                _ => {}
            }
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
    }
}

/// Reads a passphrase. White space at the end of the file is not a part of it.
pub fn read_passphrase(path: &Path) -> io::Result<VaultPassword> {
    let wrong = |why: &dyn std::fmt::Display| {
        io::Error::other(format!("cannot use the passphrase in {}: {why}", path.display()))
    };
    let bytes = zeroize::Zeroizing::new(std::fs::read(path).map_err(|error| wrong(&error))?);
    let text = std::str::from_utf8(&bytes).map_or(bytes.as_slice(), |text| text.trim_end().as_bytes());
    VaultPassword::new(text).map_err(|error| wrong(&error))
}

/// Why a snapshot cannot be read. The text follows the file's name.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// There is no such file.
    #[error("does not exist; `quorate backups` lists the saved snapshots")]
    Missing,
    /// It is a folder, a pipe or a device.
    #[error("is not a file")]
    NotAFile,
    /// It is encrypted, and there is no password.
    #[error(
        "is encrypted: pass a file with its passphrase, --passphrase-file FILE or -e etcd_backup_passphrase=FILE"
    )]
    NoPassphrase,
    /// No password fits.
    #[error("cannot be decrypted: {0}")]
    Decrypt(io::Error),
    /// Its compressed data ends early, or has a wrong checksum.
    #[error("is truncated or damaged: {0}")]
    Damaged(io::Error),
    /// An error of the file system.
    #[error("cannot be read: {0}")]
    Read(#[from] io::Error),
}

/// A snapshot as etcd wrote it.
#[derive(Debug)]
pub struct Plain {
    /// The file itself, or a temporary one without a name.
    pub file: File,
    /// Whether the original is encrypted.
    pub encrypted: bool,
    /// Whether `file` is a temporary one.
    pub is_copy: bool,
}

/// Opens a snapshot file, and decrypts and decompresses it if necessary. Its hash is not verified.
pub fn open(path: &Path, secrets: &VaultSecrets, progress: Progress<'_>) -> Result<Plain, OpenError> {
    match std::fs::metadata(path) {
        Ok(meta) if meta.is_file() => {}
        Ok(_) => return Err(OpenError::NotAFile),
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Err(OpenError::Missing),
        Err(error) => return Err(error.into()),
    }
    let mut file = File::open(path)?;
    let begins = head(&mut file)?;
    file.rewind()?;
    let encrypted = matches!(&*begins, VAULT | AGE);
    let mut from: Box<dyn Read> = match encrypted {
        true if begins == AGE => {
            encryption::decrypt(file, secrets.all().map(VaultPassword::expose)).map_err(OpenError::Decrypt)?
        }
        true if secrets.is_empty() => return Err(OpenError::NoPassphrase),
        true => match locked::open(&mut file, secrets).map_err(OpenError::Decrypt)? {
            Some(of_member) => of_member,
            None => Box::new(VaultReader::open(file, secrets).map_err(OpenError::Decrypt)?),
        },
        false if begins.starts_with(GZIP) => Box::new(file),
        false => return Ok(Plain { file, encrypted, is_copy: false }),
    };
    let begins = head(&mut from).map_err(OpenError::Damaged)?;
    let compressed = begins.starts_with(GZIP);
    from = Box::new(io::Cursor::new(begins).chain(from));
    if compressed {
        from = Box::new(MultiGzDecoder::new(from));
    }
    let (mut to, mut buffer, mut done) = (Scratch::new()?, vec![0; PIECE], 0);
    while let count @ 1.. = from.read(&mut buffer).map_err(OpenError::Damaged)? {
        to.write_all(&buffer[..count])?;
        done += count as u64;
        progress(done);
    }
    let mut file = to.into_file();
    file.rewind()?;
    Ok(Plain { file, encrypted, is_copy: true })
}

/// Streams a member's snapshot to `out`, and verifies its hash.
pub async fn download(
    client: &MemberClient,
    out: &mut (impl Write + Send),
    progress: Progress<'_>,
) -> Result<SnapshotInfo, EtcdError> {
    // the database may grow until the snapshot begins, but a member must not fill the controller's disk
    let left = client.status().await?.db_size.saturating_mul(2).saturating_add(8 << 20);
    snapshot::save(client, &mut Limited { out, left }, progress).await
}

/// The same, to a temporary file without a name.
pub async fn download_temporary(
    client: &MemberClient,
    progress: Progress<'_>,
) -> Result<(File, SnapshotInfo), EtcdError> {
    let mut out = Scratch::new().map_err(|error| EtcdError::Local(error.to_string()))?;
    let info = download(client, &mut out, progress).await?;
    Ok((out.into_file(), info))
}

/// Accepts a limited number of bytes. Each write blocks, but only for one piece of the stream.
struct Limited<'a, W> {
    out: &'a mut W,
    left: u64,
}

impl<W: Write> tokio::io::AsyncWrite for Limited<'_, W> {
    fn poll_write(mut self: Pin<&mut Self>, _: &mut Context<'_>, data: &[u8]) -> Poll<io::Result<usize>> {
        let Some(left) = self.left.checked_sub(data.len() as u64) else {
            return Poll::Ready(Err(io::Error::other(
                "the member sends more than twice the size of its database",
            )));
        };
        self.left = left;
        Poll::Ready(self.out.write_all(data).map(|()| data.len()))
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }
}

/// Writes a snapshot file. Without [`Writer::finish`], it leaves no file.
pub struct Writer {
    path: PathBuf,
    part: tempfile::TempPath,
    out: Layers,
    /// The plain snapshot, if the file has another format, and there is room for it.
    plain: Option<Scratch>,
}

enum Layers {
    Plain(Sink),
    Compressed(Box<GzEncoder<Sink>>),
}

enum Sink {
    Plain(BufWriter<File>),
    Encrypted(Box<VaultWriter<BufWriter<File>>>),
    Age(Box<encryption::Writer<BufWriter<File>>>),
}

impl Writer {
    /// Creates `PATH.part`, and its folder if necessary. Only the user can read them. `bytes` is the size of the
    /// database, for which the disk must have room.
    pub fn create(path: &Path, format: &Format, bytes: u64) -> io::Result<Self> {
        std::fs::DirBuilder::new().recursive(true).mode(0o700).create(folder_of(path))?;
        // a vault has four digits for each byte; how much compression saves is unknown, so a quarter has to fit
        let needed = bytes.saturating_mul(if format.passphrase.is_some() { 4 } else { 1 })
            / if format.compress { 4 } else { 1 };
        if let Some(free) = free_bytes(folder_of(path)).filter(|free| *free < needed) {
            return Err(io::Error::other(format!(
                "it needs {needed} bytes, but only {free} bytes are free there on the controller"
            )));
        }
        let part = with_suffix(path, ".part");
        let file = BufWriter::with_capacity(PIECE, create_private(&part)?);
        let part = tempfile::TempPath::try_from_path(part)?;
        let sink = match &format.passphrase {
            Some(secret) => Sink::Encrypted(Box::new(VaultWriter::new(file, secret)?)),
            None if format.encrypts() => Sink::Age(Box::new(encryption::encrypt(&format.recipients, file)?)),
            None => Sink::Plain(file),
        };
        // the member keeps a transaction open until the end of the stream, so speed counts more than size
        let out = if format.compress {
            Layers::Compressed(Box::new(GzEncoder::new(sink, Compression::fast())))
        } else {
            Layers::Plain(sink)
        };
        let is_packed = format.compress || format.encrypts();
        let plain = is_packed.then(|| Scratch::with_room(bytes.max(needed))).flatten();
        Ok(Self { path: path.to_owned(), part, out, plain })
    }

    /// Verifies the database, writes the facts beside the file, and gives the file its name.
    pub fn finish(self, info: &SnapshotInfo, source: Source) -> io::Result<Facts> {
        let plain = match self.out {
            Layers::Plain(Sink::Plain(_)) => Some(File::open(&self.part)?),
            _ => self.plain.map(Scratch::into_file),
        };
        let file = self.out.finish()?;

        let check = |file| Database::new(file).and_then(|it| Ok((it.compacted, it.check()?)));
        let mut checked = Ok(None);
        let sha256 = std::thread::scope(|scope| {
            scope.spawn(|| checked = plain.map(check).transpose());
            file.sync_all().and_then(|()| hash_of(&self.part))
        })?;

        let (compacted, revision) = checked.as_ref().ok().copied().flatten().unzip();
        let facts = Facts {
            cluster: info.cluster.to_string(),
            member: info.member.to_string(),
            version: info.version.clone(),
            revision: revision.unwrap_or(info.revision),
            bytes: info.bytes,
            sha256,
            db_sha256: info.sha256.clone(),
            file_bytes: Some(self.part.metadata()?.len()),
            verified: revision.is_some(),
            damage: checked.err().map(|error| error.to_string()),
            compacted,
            source,
            ..Facts::default()
        };
        facts.write(&self.path)?;
        self.part.persist(&self.path)?;
        File::open(folder_of(&self.path))?.sync_all()?;
        Ok(facts)
    }

    /// Gives a file that is no snapshot its name.
    pub fn finish_other(self) -> io::Result<()> {
        self.out.finish()?.sync_all()?;
        self.part.persist(&self.path)?;
        File::open(folder_of(&self.path))?.sync_all()
    }
}

impl Layers {
    fn finish(self) -> io::Result<File> {
        let sink = match self {
            Self::Plain(sink) => sink,
            Self::Compressed(encoder) => encoder.finish()?,
        };
        let file = match sink {
            Sink::Plain(file) => file,
            Sink::Encrypted(vault) => vault.finish()?,
            Sink::Age(writer) => writer.finish()?,
        };
        Ok(file.into_inner()?)
    }
}

impl Write for Writer {
    fn write(&mut self, data: &[u8]) -> io::Result<usize> {
        let count = match &mut self.out {
            Layers::Plain(sink) => sink.write(data),
            Layers::Compressed(encoder) => encoder.write(data),
        }?;
        // a snapshot that is not verified is better than none
        self.plain.take_if(|plain| plain.write_all(&data[..count]).is_err());
        Ok(count)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Write for Sink {
    fn write(&mut self, data: &[u8]) -> io::Result<usize> {
        match self {
            Sink::Plain(file) => file.write(data),
            Sink::Encrypted(vault) => vault.write(data),
            Sink::Age(writer) => writer.write(data),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
