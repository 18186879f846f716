//! The connection to a running helper, which runs many jobs at once.
//!
//! In: a channel to a helper. Out: [`Link::run`], [`Link::read_file`], [`Link::tunnel`].
//!
//! **Invariant:** data from a host that is too long, malformed or for an unknown job does no more than end this link
//! (`hostile_tests.rs` checks it).

use super::process::Channel;
use super::{ConnectError, ConnectStage, local};
use quorate_module::files::Algorithm;
use quorate_protocol::{
    self as protocol, Assembler, ContainerName, Content, ContentChecksums, Hash, Job, Reply, Request,
};
use quorate_value::Dict;
use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::sync::{mpsc, oneshot};

/// What a helper does for a tunnel, in the controller's own process.
async fn connect_here(
    container: Option<ContainerName>,
    host: String,
    port: u16,
) -> std::io::Result<tokio::net::TcpStream> {
    let Some(container) = container else { return tokio::net::TcpStream::connect((host, port)).await };
    let connect = move || quorate_module::catalogue::connect_in(&container, &host, port);
    let stream = tokio::task::spawn_blocking(connect).await??;
    stream.set_nonblocking(true)?;
    tokio::net::TcpStream::from_std(stream)
}

/// Content that a job may ask for.
#[derive(Debug, Clone)]
pub struct Blob {
    /// The hash by which jobs refer to the bytes.
    pub hash: Hash,
    /// Where the bytes are.
    pub source: BlobSource,
}

/// Where content is.
#[derive(Debug, Clone)]
pub enum BlobSource {
    /// In memory; shared by all hosts.
    Bytes(Arc<[u8]>),
    /// In a file on the controller.
    File(Arc<OnDisk>),
}

/// A file on the controller that several hosts may need.
#[derive(Debug)]
pub struct OnDisk {
    path: PathBuf,
    /// The file's version when its content was hashed; `None` if it could not be read.
    version: Option<FileVersion>,
    sums: tokio::sync::OnceCell<Option<ContentChecksums>>,
}

/// Size and time of the last change (seconds, nanoseconds) of a file.
type FileVersion = (u64, i64, i64);

impl OnDisk {
    /// Create it before the file is read, so that a later change is noticed.
    pub fn new(path: &Path) -> Arc<Self> {
        let path = path.to_path_buf();
        Arc::new(OnDisk { version: Self::version_of(&path), path, sums: tokio::sync::OnceCell::new() })
    }

    /// The same for a caller who does not read `checksum` and `md5sum` of the result: for a large file, they are empty.
    pub fn without_sums(path: &Path) -> Arc<Self> {
        let sums = Some(ContentChecksums { sha1: String::new(), md5: String::new() }).into();
        Arc::new(OnDisk { version: Self::version_of(path), path: path.to_path_buf(), sums })
    }

    /// The path on the controller.
    pub fn path(&self) -> &Path {
        &self.path
    }

    fn error_text(&self, error: &std::io::Error) -> String {
        format!("{}: {}", self.path.display(), crate::os::plain_io(error))
    }

    fn version_of(path: &Path) -> Option<FileVersion> {
        use std::os::unix::fs::MetadataExt as _;
        std::fs::metadata(path).ok().map(|meta| (meta.len(), meta.ctime(), meta.ctime_nsec()))
    }

    /// The checksums for the results, computed once for all hosts while the file is sent; `None` if it has changed
    /// since [`OnDisk::new`].
    async fn sums(&self) -> Option<ContentChecksums> {
        let (path, version) = (self.path.clone(), self.version);
        let compute = move || {
            let (sha1, md5) = std::thread::scope(|scope| {
                let md5 = scope.spawn(|| Algorithm::Md5.digest_file(&path));
                (Algorithm::Sha1.digest_file(&path), md5.join())
            });
            let sums = ContentChecksums { sha1: sha1.ok()?, md5: md5.ok()?.ok()? };
            (version.is_some() && Self::version_of(&path) == version).then_some(sums)
        };
        let computed = || async { tokio::task::spawn_blocking(compute).await.ok().flatten() };
        self.sums.get_or_init(computed).await.clone()
    }
}

/// Up to this size in bytes, content may be kept in memory.
pub const IN_MEMORY: u64 = 1 << 20;

/// Up to this size in bytes, content is sent with the job instead of on request.
const MAX_INLINE: usize = 48 * 1024;

/// How many pieces of a tunnel are buffered for its reader; beyond that, the host has to wait.
const TUNNEL_PIECES: usize = 64;

/// The reason that a host gets if it requests unknown content.
const NO_CONTENT: &str = "the controller has no such content";

/// How many requests for content are answered concurrently; beyond that, the host has to wait.
const MAX_CONTENT_ANSWERS: usize = 32;

/// Why a job has no result.
#[derive(Debug, Clone, thiserror::Error)]
pub enum JobError {
    /// The connection broke, or the helper exited.
    #[error("{0}")]
    Lost(ConnectError),
    /// The job took longer than allowed.
    #[error("the task took longer than {} seconds", .0.as_secs())]
    TimedOut(Duration),
}

/// Why a host cannot open a file or a port, as it reports it.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct HostError(String);

impl HostError {
    fn of(error: &std::io::Error) -> Self {
        HostError(crate::os::plain_io(error))
    }
}

enum Pending {
    Job { done: oneshot::Sender<Dict>, blobs: JobContent },
    Read { chunks: mpsc::Sender<Result<Vec<u8>, HostError>> },
    Tunnel { opened: Option<oneshot::Sender<Result<(), HostError>>>, data: mpsc::Sender<Vec<u8>> },
}

/// The content of a job by hash.
struct JobContent(HashMap<Hash, Blob>);

impl JobContent {
    fn new(blobs: Vec<Blob>) -> Self {
        JobContent(blobs.into_iter().map(|blob| (blob.hash, blob)).collect())
    }

    fn find(&self, hash: &Hash) -> Option<Blob> {
        self.0.get(hash).cloned()
    }
}

/// Registers the result of a job with `no_log` as a secret, so that later output masks it.
fn mask_result(hidden: bool, result: Result<Dict, JobError>) -> Result<Dict, JobError> {
    if let (true, Ok(result)) = (hidden, &result) {
        crate::secrets::of_host(|| crate::secrets::register_result(result));
    }
    result
}

type Writer = Pin<Box<dyn AsyncWrite + Send>>;

struct Remote {
    host: String,
    writer: tokio::sync::Mutex<Option<Writer>>,
    pending: Mutex<HashMap<u64, Pending>>,
    next_id: AtomicU64,
    dead: AtomicBool,
    is_outdated: AtomicBool,
    sent: AtomicU64,
    /// Whether the helper's output has ended.
    exited: tokio::sync::watch::Sender<bool>,
    stderr_text: Mutex<String>,
}

/// A helper on a host, or this process for the controller itself.
pub struct Link {
    remote: Option<Arc<Remote>>,
}

impl Link {
    /// Modules run in this process.
    pub(super) fn in_process() -> Self {
        Link { remote: None }
    }

    /// Waits for the greeting of a helper that has just started.
    pub async fn handshake(channel: Channel, host: &str) -> Result<Self, ConnectError> {
        let Channel { stdin, mut stdout, mut stderr, ending } = channel;
        let broken =
            |what: &str| ConnectError::new(ConnectStage::Helper, format!("the helper on {host} {what}"));
        let reply =
            tokio::time::timeout(Duration::from_secs(30), read_reply(&mut stdout, &mut Assembler::default()))
                .await
                .map_err(|_| broken("did not answer within 30 seconds"))?;
        match reply {
            Ok(Some(Reply::Hello { version: protocol::VERSION })) => {}
            Ok(Some(Reply::Hello { version })) => {
                return Err(broken(&format!("uses protocol version {}, not {}", version, protocol::VERSION)));
            }
            Ok(_) => return Err(broken("did not complete the handshake")),
            Err(why) => return Err(broken(&format!("sent an invalid message: {why}"))),
        }
        let remote = Arc::new(Remote {
            host: host.to_owned(),
            writer: tokio::sync::Mutex::new(Some(stdin)),
            pending: Mutex::default(),
            next_id: AtomicU64::new(1),
            dead: AtomicBool::new(false),
            is_outdated: AtomicBool::new(false),
            sent: AtomicU64::new(0),
            exited: tokio::sync::watch::Sender::new(false),
            stderr_text: Mutex::default(),
        });
        let errors = remote.clone();
        tokio::spawn(async move {
            let mut bytes = [0u8; 4096];
            while let Ok(n) = stderr.read(&mut bytes).await {
                if n == 0 {
                    break;
                }
                let mut text = errors.stderr_text.lock().expect("no panic while reading");
                // a helper prints little; what a host prints beyond this limit is dropped
                if text.len() < 16 * 1024 {
                    text.push_str(&String::from_utf8_lossy(&bytes[..n]));
                }
            }
        });
        let replies = remote.clone();
        tokio::spawn(async move {
            receive(replies.clone(), stdout, ending).await;
            replies.exited.send_replace(true);
        });
        Ok(Link { remote: Some(remote) })
    }

    /// Whether the connection broke or the helper exited.
    pub fn is_dead(&self) -> bool {
        self.remote.as_ref().is_some_and(|remote| remote.dead.load(Ordering::Acquire))
    }

    /// Runs one module. `sent` is called with the job's number as soon as it is sent, but not if modules run in this
    /// process. If `withdrawn` completes before the helper has started the job, the helper does not start it.
    pub async fn run_noting(
        &self,
        job: Job,
        blobs: Vec<Blob>,
        sent: impl FnOnce(u64),
        withdrawn: impl Future<Output = ()>,
    ) -> Result<Dict, JobError> {
        let Some(remote) = &self.remote else { return self.run(job, blobs, None).await };
        let hidden = job.no_log;
        let (id, mut answer) = remote.submit(job, blobs).await?;
        sent(id);
        let answer = tokio::select! {
            biased;
            answer = &mut answer => answer,
            () = withdrawn => {
                remote.send(&Request::Withdraw { id }).await.ok();
                answer.await
            }
        };
        mask_result(hidden, answer.map_err(|_| JobError::Lost(remote.lost())))
    }

    /// The bytes that have gone to the helper.
    pub fn bytes_sent(&self) -> u64 {
        self.remote.as_ref().map_or(0, |remote| remote.sent.load(Ordering::Relaxed))
    }

    /// Runs one module; after `limit`, the helper ends it.
    pub async fn run(&self, job: Job, blobs: Vec<Blob>, limit: Option<Duration>) -> Result<Dict, JobError> {
        let hidden = job.no_log;
        mask_result(hidden, Box::pin(self.run_job(job, blobs, limit)).await)
    }

    async fn run_job(&self, job: Job, blobs: Vec<Blob>, limit: Option<Duration>) -> Result<Dict, JobError> {
        let Some(remote) = &self.remote else {
            let work = local::run(job, blobs);
            return match limit {
                None => Ok(work.await),
                Some(limit) => tokio::time::timeout(limit, work).await.map_err(|_| JobError::TimedOut(limit)),
            };
        };
        let (id, answer) = remote.submit(job, blobs).await?;
        let answer = async { answer.await.map_err(|_| JobError::Lost(remote.lost())) };
        match limit {
            None => answer.await,
            Some(limit) => {
                if let Ok(result) = tokio::time::timeout(limit, answer).await {
                    result
                } else {
                    remote.take(id);
                    remote.send(&Request::Cancel { id }).await.ok();
                    Err(JobError::TimedOut(limit))
                }
            }
        }
    }

    /// Streams a file of the host in order. The channel ends after the last piece or after an error.
    pub async fn read_file(
        &self,
        path: &str,
    ) -> Result<mpsc::Receiver<Result<Vec<u8>, HostError>>, JobError> {
        let (chunks, receiver) = mpsc::channel(16);
        let Some(remote) = &self.remote else {
            let path = PathBuf::from(path);
            tokio::spawn(async move {
                let mut file = match tokio::fs::File::open(&path).await {
                    Ok(file) => file,
                    Err(e) => {
                        chunks.send(Err(HostError::of(&e))).await.ok();
                        return;
                    }
                };
                let mut buffer = vec![0u8; protocol::CHUNK];
                loop {
                    match file.read(&mut buffer).await {
                        Ok(0) => break,
                        Ok(n) => {
                            if chunks.send(Ok(buffer[..n].to_vec())).await.is_err() {
                                break;
                            }
                        }
                        Err(e) => {
                            chunks.send(Err(HostError::of(&e))).await.ok();
                            break;
                        }
                    }
                }
            });
            return Ok(receiver);
        };
        let id = remote.next_id.fetch_add(1, Ordering::Relaxed);
        remote.put(id, Pending::Read { chunks });
        let request = Request::Read { id, path: path.to_owned(), offset: 0 };
        remote.send(&request).await.map_err(|()| JobError::Lost(remote.lost()))?;
        Ok(receiver)
    }

    /// Connects from the host to a TCP port.
    pub async fn tunnel(&self, host: &str, port: u16) -> Result<Tunnel, HostError> {
        self.tunnel_in(None, host, port).await
    }

    /// The same from inside the network of a container, which takes a helper of root.
    pub async fn tunnel_in(
        &self,
        container: Option<ContainerName>,
        host: &str,
        port: u16,
    ) -> Result<Tunnel, HostError> {
        let Some(remote) = &self.remote else {
            let stream =
                connect_here(container, host.to_owned(), port).await.map_err(|e| HostError::of(&e))?;
            return Ok(Box::pin(stream));
        };
        let id = remote.next_id.fetch_add(1, Ordering::Relaxed);
        let (opened_tx, opened) = oneshot::channel();
        let (data, mut incoming) = mpsc::channel::<Vec<u8>>(TUNNEL_PIECES);
        remote.put(id, Pending::Tunnel { opened: Some(opened_tx), data });
        remote
            .send(&Request::TunnelOpen { id, host: host.to_owned(), port, container })
            .await
            .map_err(|()| HostError(remote.lost().message))?;
        opened.await.map_err(|_| HostError(remote.lost().message))??;
        let (near, far) = tokio::io::duplex(256 * 1024);
        let (mut far_read, mut far_write) = tokio::io::split(far);
        tokio::spawn(async move {
            while let Some(bytes) = incoming.recv().await {
                if far_write.write_all(&bytes).await.is_err() {
                    break;
                }
            }
            far_write.shutdown().await.ok();
        });
        let sender = remote.clone();
        tokio::spawn(async move {
            let mut buffer = vec![0u8; 32 * 1024];
            while let Ok(n) = far_read.read(&mut buffer).await {
                let data = buffer[..n].to_vec();
                if sender.send(&Request::TunnelData { id, data }).await.is_err() || n == 0 {
                    break;
                }
            }
            sender.send(&Request::TunnelClose { id }).await.ok();
            sender.take(id);
        });
        Ok(Box::pin(near))
    }

    /// Tells the helper to delete the results that it keeps for a resumed run.
    pub async fn forget(&self) {
        match &self.remote {
            None => quorate_protocol::result_store::forget(),
            Some(remote) => {
                let sent = remote.send(&Request::Forget);
                // a helper that does not read this keeps them for some days
                tokio::time::timeout(Duration::from_millis(500), sent).await.ok();
            }
        }
    }

    /// Tells the helper to exit, and closes the connection.
    pub async fn shut_down(&self) {
        if let Some(remote) = &self.remote {
            tokio::time::timeout(Duration::from_millis(500), remote.send(&Request::Goodbye)).await.ok();
            remote.dead.store(true, Ordering::Release);
            *remote.writer.lock().await = None;
        }
    }

    /// As [`Self::shut_down`], and waits until the helper has exited.
    pub(super) async fn end(&self) {
        self.shut_down().await;
        if let Some(remote) = &self.remote {
            let mut exited = remote.exited.subscribe();
            tokio::time::timeout(Duration::from_secs(5), exited.wait_for(|exited| *exited)).await.ok();
        }
    }

    /// Whether the helper has reported that a new session would differ from its own.
    pub(super) fn is_outdated(&self) -> bool {
        self.remote.as_ref().is_some_and(|remote| remote.is_outdated.load(Ordering::Acquire))
    }

    /// Ends the helper once nothing uses it.
    pub(super) async fn retire(self: Arc<Self>) {
        while Arc::strong_count(&self) > 1 || self.is_busy() {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        self.shut_down().await;
    }

    /// Whether the helper has a job, reads a file, or holds a tunnel.
    pub(super) fn is_busy(&self) -> bool {
        let remote = self.remote.as_ref();
        remote.is_some_and(|remote| !remote.pending.lock().expect("no panic while waiting").is_empty())
    }
}

/// A connection that the host made, for reading and writing.
pub type Tunnel = Pin<Box<dyn TunnelStream>>;

/// Anything that can be read and written.
pub trait TunnelStream: AsyncRead + AsyncWrite + Send {}
impl<T: AsyncRead + AsyncWrite + Send> TunnelStream for T {}

impl Remote {
    fn put(&self, id: u64, pending: Pending) {
        self.pending.lock().expect("no panic while waiting").insert(id, pending);
    }

    fn take(&self, id: u64) -> Option<Pending> {
        self.pending.lock().expect("no panic while waiting").remove(&id)
    }

    /// Sends a job. Returns its number and the receiver of its result.
    async fn submit(
        &self,
        mut job: Job,
        blobs: Vec<Blob>,
    ) -> Result<(u64, oneshot::Receiver<Dict>), JobError> {
        for blob in &blobs {
            if let BlobSource::Bytes(bytes) = &blob.source
                && bytes.len() <= MAX_INLINE
            {
                job.content.push(Content { hash: blob.hash, data: bytes.to_vec() });
            }
        }
        let id = self.next_id.fetch_add(1, Ordering::Relaxed);
        let (done, answer) = oneshot::channel();
        self.put(id, Pending::Job { done, blobs: JobContent::new(blobs) });
        tracing::trace!(host = self.host, id, module = job.module, "job sent");
        self.send(&Request::Run { id, job: Box::new(job) })
            .await
            .map_err(|()| JobError::Lost(self.lost()))?;
        Ok((id, answer))
    }

    async fn send(&self, request: &Request) -> Result<(), ()> {
        let bytes = protocol::encode(request).map_err(drop)?;
        let mut writer = self.writer.lock().await;
        let Some(stream) = writer.as_mut() else { return Err(()) };
        if self.dead.load(Ordering::Acquire) {
            return Err(());
        }
        let sent = async {
            stream.write_all(&bytes).await?;
            self.sent.fetch_add(bytes.len() as u64, Ordering::Relaxed);
            stream.flush().await
        };
        sent.await.map_err(|_| self.dead.store(true, Ordering::Release))
    }

    fn lost(&self) -> ConnectError {
        let text = self.stderr_text.lock().expect("no panic while reading");
        let last = text.lines().last().map_or_default(|line| format!(": {}", line.trim()));
        ConnectError::new(ConnectStage::Lost, format!("the connection to {} broke{last}", self.host))
            .help(format!("check whether {} is up, then run the same command again to continue", self.host))
    }
}

async fn read_reply(
    from: &mut (impl AsyncRead + Unpin),
    assembler: &mut Assembler,
) -> Result<Option<Reply>, protocol::FrameError> {
    loop {
        let mut header = [0u8; 4];
        if let Err(e) = from.read_exact(&mut header).await {
            return if e.kind() == std::io::ErrorKind::UnexpectedEof { Ok(None) } else { Err(e.into()) };
        }
        let mut body = vec![0u8; protocol::frame_length(header)?];
        from.read_exact(&mut body).await?;
        if let Some(message) = assembler.push(protocol::decode::<Reply>(&body)?)? {
            return Ok(Some(message));
        }
    }
}

async fn receive(
    remote: Arc<Remote>,
    stdout: Pin<Box<dyn AsyncRead + Send>>,
    ending: super::process::ExitFuture,
) {
    let mut stdout = tokio::io::BufReader::with_capacity(64 * 1024, stdout);
    let mut assembler = Assembler::default();
    let answering = Arc::new(tokio::sync::Semaphore::new(MAX_CONTENT_ANSWERS));
    loop {
        let reply = match read_reply(&mut stdout, &mut assembler).await {
            Ok(Some(reply)) => reply,
            Ok(None) => break,
            Err(error) => {
                remote.stderr_text.lock().expect("no panic while reading").push_str(&format!("\n{error}"));
                break;
            }
        };
        match reply {
            Reply::Done { id, result } => match remote.take(id) {
                Some(Pending::Job { done, .. }) => {
                    tracing::trace!(host = remote.host, id, "job ended");
                    done.send(result).ok();
                }
                Some(Pending::Read { chunks }) => {
                    let why = result.get("msg").map_or_default(quorate_value::str_of);
                    chunks.send(Err(HostError(why))).await.ok();
                }
                _ => {}
            },
            Reply::Panicked { id, message } => {
                if let Some(Pending::Job { done, .. }) = remote.take(id) {
                    done.send(quorate_value::dict! {
                        "failed" => true,
                        "msg" => format!("the module stopped halfway because of a bug: {message}"),
                    })
                    .ok();
                }
            }
            Reply::NeedContent { id, hash } => {
                let blob = match remote.pending.lock().expect("no panic while waiting").get(&id) {
                    Some(Pending::Job { blobs, .. }) => blobs.find(&hash),
                    _ => None,
                };
                let sender = remote.clone();
                let permit = answering.clone().acquire_owned().await.expect("it is never closed");
                tokio::spawn(async move {
                    send_content(&sender, hash, blob).await;
                    drop(permit);
                });
            }
            Reply::NeedMany { id, hashes } => {
                let blobs: Vec<(Hash, Option<Blob>)> =
                    match remote.pending.lock().expect("no panic while waiting").get(&id) {
                        Some(Pending::Job { blobs, .. }) => {
                            hashes.iter().map(|hash| (*hash, blobs.find(hash))).collect()
                        }
                        _ => hashes.iter().map(|hash| (*hash, None)).collect(),
                    };
                let sender = remote.clone();
                let permit = answering.clone().acquire_owned().await.expect("it is never closed");
                tokio::spawn(async move {
                    send_many(&sender, blobs).await;
                    drop(permit);
                });
            }
            Reply::Chunk { id, data, last } => {
                let chunks = match remote.pending.lock().expect("no panic while waiting").get(&id) {
                    Some(Pending::Read { chunks }) => Some(chunks.clone()),
                    _ => None,
                };
                if let Some(chunks) = chunks {
                    let gone = chunks.send(Ok(data)).await.is_err();
                    if last || gone {
                        remote.take(id);
                    }
                    if gone && !last {
                        // the file may have no end
                        let sender = remote.clone();
                        tokio::spawn(async move { sender.send(&Request::Cancel { id }).await });
                    }
                }
            }
            Reply::TunnelOpened { id } => {
                if let Some(Pending::Tunnel { opened, .. }) =
                    remote.pending.lock().expect("no panic while waiting").get_mut(&id)
                    && let Some(opened) = opened.take()
                {
                    opened.send(Ok(())).ok();
                }
            }
            Reply::TunnelData { id, data } => {
                let sink = match remote.pending.lock().expect("no panic while waiting").get(&id) {
                    Some(Pending::Tunnel { data: sink, .. }) => Some(sink.clone()),
                    _ => None,
                };
                if let Some(sink) = sink {
                    sink.send(data).await.ok();
                }
            }
            Reply::TunnelClosed { id, error } => {
                if let Some(Pending::Tunnel { opened: Some(opened), .. }) = remote.take(id) {
                    opened.send(Err(HostError(error.unwrap_or_else(|| "closed".into())))).ok();
                }
            }
            Reply::SessionOutdated => remote.is_outdated.store(true, Ordering::Release),
            Reply::Hello { .. } | Reply::Part { .. } => {}
        }
    }
    remote.dead.store(true, Ordering::Release);
    // dropping the senders wakes all waiting tasks
    remote.pending.lock().expect("no panic while waiting").clear();
    *remote.writer.lock().await = None;
    ending.await;
}

async fn send_content(remote: &Remote, hash: Hash, blob: Option<Blob>) {
    let sent = match blob.map(|blob| blob.source) {
        None => Err(NO_CONTENT.to_owned()),
        Some(BlobSource::Bytes(bytes)) => {
            send_bytes(remote, hash, &bytes).await;
            Ok(())
        }
        Some(BlobSource::File(file)) => send_file(remote, hash, &file).await.map_err(|e| file.error_text(&e)),
    };
    if let Err(why) = sent {
        remote.send(&Request::NoContent { hash, why }).await.ok();
    }
}

/// Sends small contents, as many per message as fit into one piece of a large content.
async fn send_many(remote: &Remote, blobs: Vec<(Hash, Option<Blob>)>) {
    let mut rest = blobs.into_iter();
    loop {
        let read = tokio::task::spawn_blocking(move || {
            let (mut ready, mut refused, mut size) = (Vec::new(), Vec::new(), 0);
            while size < protocol::CHUNK
                && let Some((hash, blob)) = rest.next()
            {
                let data = match blob.map(|blob| blob.source) {
                    None => Err(NO_CONTENT.to_owned()),
                    Some(BlobSource::Bytes(bytes)) => Ok(bytes.to_vec()),
                    Some(BlobSource::File(file)) => {
                        std::fs::read(&file.path).map_err(|e| file.error_text(&e))
                    }
                };
                match data {
                    Ok(data) => {
                        size += data.len();
                        ready.push(Content { hash, data });
                    }
                    Err(why) => refused.push(Request::NoContent { hash, why }),
                }
            }
            (ready, refused, rest)
        });
        let Ok((ready, refused, left)) = read.await else { return };
        if ready.is_empty() && refused.is_empty() {
            return;
        }
        for request in [Request::Contents(ready)].iter().chain(&refused) {
            if remote.send(request).await.is_err() {
                return;
            }
        }
        rest = left;
    }
}

/// How many pieces of a file are read ahead of those that are sent.
const PIECES_AHEAD: usize = 4;

async fn send_bytes(remote: &Remote, hash: Hash, bytes: &[u8]) {
    let mut offset = 0;
    loop {
        let end = (offset + protocol::CHUNK).min(bytes.len());
        let (data, last) = (bytes[offset..end].to_vec(), end == bytes.len());
        let piece = Request::Content { hash, offset: offset as u64, data, last, sums: None };
        if remote.send(&piece).await.is_err() || last {
            return;
        }
        offset = end;
    }
}

async fn send_file(remote: &Remote, hash: Hash, file: &Arc<OnDisk>) -> std::io::Result<()> {
    let (pieces, mut read) = mpsc::channel::<Vec<u8>>(PIECES_AHEAD);
    let reader = tokio::task::spawn_blocking({
        let path = file.path.clone();
        move || {
            use std::io::Read as _;
            let mut file = std::fs::File::open(&path)?;
            loop {
                let mut data = Vec::with_capacity(protocol::CHUNK);
                (&mut file).take(protocol::CHUNK as u64).read_to_end(&mut data)?;
                let last = data.len() < protocol::CHUNK;
                if pieces.blocking_send(data).is_err() || last {
                    return Ok(());
                }
            }
        }
    });
    // results report its checksums, which are computed meanwhile
    let sums = async {
        match file.version {
            Some((size, ..)) if size > IN_MEMORY => file.sums().await,
            _ => None,
        }
    };
    let send = async {
        let mut offset = 0u64;
        while let Some(data) = read.recv().await {
            if data.len() < protocol::CHUNK {
                return Some((offset, data));
            }
            let piece = Request::Content { hash, offset, data, last: false, sums: None };
            if remote.send(&piece).await.is_err() {
                return None;
            }
            offset += protocol::CHUNK as u64;
        }
        None
    };
    let (end, sums) = tokio::join!(send, sums);
    if let Some((offset, data)) = end {
        remote.send(&Request::Content { hash, offset, data, last: true, sums }).await.ok();
    }
    drop(read);
    reader.await.unwrap_or_else(|e| Err(std::io::Error::other(e)))
}

#[cfg(test)]
#[path = "hostile_tests.rs"]
mod hostile_tests;
