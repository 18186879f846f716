//! The protocol by which a leader runs a command on a host through a worker: one stream per command, with frames of a
//! kind, a length and data.
//!
//! In: a stream, and on the worker's side a [`Channel`]. Out: an equivalent [`Channel`] on the leader's side.
//!
//! **Invariant:** per channel and direction, at most [`WINDOW`] bytes wait for a slow reader, and they delay no other
//! channel: a sender waits until the other side reports free space.

use quorate_connect::{Become, Channel, ConnectError, ConnectStage, ConnectionKind, Target};
use quorate_value::Str;
use serde::{Deserialize, Serialize};
use std::path::PathBuf;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::sync::{Mutex, Semaphore, mpsc, oneshot};
use zeroize::Zeroizing;

/// How many bytes per direction may be sent before the other side reports free space.
const WINDOW: usize = 1 << 20;
/// The maximum number of bytes of a stream in one frame.
const MAX_DATA: usize = 32 << 10;
/// The maximum length of a frame; requests may have long command lines.
const MAX_FRAME: usize = 1 << 20;
/// The buffer size of each local stream in bytes.
const PIPE_SIZE: usize = 64 << 10;

const REQUEST: u8 = 0;
const ANSWER: u8 = 1;
const DATA: u8 = 2;
const ERR: u8 = 3;
const EOF: u8 = 4;
const WINDOW_UPDATE: u8 = 5;
const ENDED: u8 = 6;

/// What a worker should do on a host.
#[derive(Serialize, Deserialize)]
pub(super) enum HostRequest {
    /// Copy the helper to the host and start it.
    Helper(SentTarget, Option<SentBecome>),
    /// Run a command line.
    Command(SentTarget, String),
    /// Close the connections to the host.
    Reset(String),
}

/// A [`Target`] in a request. It is sent only over the encrypted connection and never stored.
#[derive(Serialize, Deserialize)]
pub(super) struct SentTarget {
    host: String,
    address: String,
    port: Option<u16>,
    user: Option<String>,
    private_key: Option<PathBuf>,
    password: Option<String>,
    ssh_args: Vec<String>,
    ssh_executable: Option<String>,
    host_key_checking: Option<bool>,
    timeout: Duration,
    retries: u32,
    remote_tmp: Option<String>,
}

/// A [`Become`] in a request.
#[derive(Serialize, Deserialize)]
pub(super) struct SentBecome {
    method: String,
    user: String,
    exe: Option<String>,
    flags: Option<String>,
    password: Option<String>,
    prompts: Vec<String>,
    patience: Option<Duration>,
}

fn text(secret: Option<&Str>) -> Option<String> {
    secret.map(|text| text.as_str().to_owned())
}

impl SentTarget {
    pub(super) fn of(target: &Target) -> Self {
        let target = target.clone();
        SentTarget {
            host: target.host,
            address: target.address,
            port: target.port,
            user: target.user,
            private_key: target.private_key,
            password: text(target.password.as_ref()),
            ssh_args: target.ssh_args,
            ssh_executable: target.ssh_executable,
            host_key_checking: target.host_key_checking,
            timeout: target.timeout,
            retries: target.retries,
            remote_tmp: target.remote_tmp,
        }
    }

    pub(super) fn into_target(self) -> Target {
        Target {
            host: self.host,
            kind: ConnectionKind::Ssh,
            address: self.address,
            port: self.port,
            user: self.user,
            private_key: self.private_key,
            password: self.password.map(Str::from),
            ssh_args: self.ssh_args,
            ssh_executable: self.ssh_executable,
            host_key_checking: self.host_key_checking,
            timeout: self.timeout,
            retries: self.retries,
            remote_tmp: self.remote_tmp,
        }
    }
}

impl SentBecome {
    pub(super) fn of(escalation: &Become) -> Self {
        let escalation = escalation.clone();
        SentBecome {
            method: escalation.method,
            user: escalation.user,
            exe: escalation.exe,
            flags: escalation.flags,
            password: text(escalation.password.as_ref()),
            prompts: escalation.prompts,
            patience: escalation.patience,
        }
    }

    pub(super) fn into_become(self) -> Become {
        Become {
            method: self.method,
            user: self.user,
            exe: self.exe,
            flags: self.flags,
            password: self.password.map(Str::from),
            prompts: self.prompts,
            patience: self.patience,
        }
    }
}

/// The answer to a request. An error has its index in [`STAGES`], the message and the next step.
type Answer = Result<(), (u8, String, Option<String>)>;

const STAGES: [ConnectStage; 8] = [
    ConnectStage::Name,
    ConnectStage::Tcp,
    ConnectStage::HostKey,
    ConnectStage::Auth,
    ConnectStage::Become,
    ConnectStage::Slow,
    ConnectStage::Helper,
    ConnectStage::Lost,
];

type Reader = Pin<Box<dyn AsyncRead + Send>>;
type Writer = Arc<Mutex<Pin<Box<dyn AsyncWrite + Send>>>>;

async fn read_frame(from: &mut Reader) -> std::io::Result<(u8, Zeroizing<Vec<u8>>)> {
    let mut head = [0u8; 5];
    from.read_exact(&mut head).await?;
    let length = u32::from_le_bytes([head[1], head[2], head[3], head[4]]) as usize;
    if length > MAX_FRAME {
        return Err(std::io::Error::other("a frame is too long"));
    }
    let mut body = Zeroizing::new(vec![0u8; length]);
    from.read_exact(&mut body).await?;
    Ok((head[0], body))
}

async fn send_frame(to: &Writer, kind: u8, body: &[u8]) -> std::io::Result<()> {
    let mut frame = Zeroizing::new(Vec::with_capacity(5 + body.len()));
    frame.push(kind);
    frame.extend((body.len() as u32).to_le_bytes());
    frame.extend(body);
    let mut to = to.lock().await;
    to.write_all(&frame).await?;
    to.flush().await
}

/// Received data that waits for its reader.
struct Inbox {
    pieces: mpsc::UnboundedSender<Zeroizing<Vec<u8>>>,
    waiting: Arc<AtomicUsize>,
}

impl Inbox {
    /// Passes received data on to `sink`, and reports free space to the other side.
    fn new(mut sink: Pin<Box<dyn AsyncWrite + Send>>, peer: Writer) -> Self {
        let (pieces, mut queue) = mpsc::unbounded_channel::<Zeroizing<Vec<u8>>>();
        let waiting = Arc::new(AtomicUsize::new(0));
        let left = waiting.clone();
        tokio::spawn(async move {
            while let Some(piece) = queue.recv().await {
                // if the reader has closed the stream, the data is dropped, so that the other streams continue
                if sink.write_all(&piece).await.is_ok() {
                    sink.flush().await.ok();
                }
                left.fetch_sub(piece.len(), Ordering::AcqRel);
                send_frame(&peer, WINDOW_UPDATE, &(piece.len() as u32).to_le_bytes()).await.ok();
            }
            sink.shutdown().await.ok();
        });
        Inbox { pieces, waiting }
    }

    /// Adds received data. Returns false if the other side has sent more than the window allows.
    fn put(&self, piece: Zeroizing<Vec<u8>>) -> bool {
        let waiting = self.waiting.fetch_add(piece.len(), Ordering::AcqRel) + piece.len();
        // if there is no reader, the data is dropped
        self.pieces.send(piece).ok();
        waiting <= WINDOW
    }
}

/// Sends the data of a stream as far as the window allows.
async fn send_stream(mut source: Reader, kind: u8, window: Arc<Semaphore>, peer: Writer) {
    let mut buffer = Zeroizing::new(vec![0u8; MAX_DATA]);
    loop {
        let Ok(n) = source.read(&mut buffer).await else { return };
        if n == 0 {
            return;
        }
        let Ok(permits) = window.acquire_many(n as u32).await else { return };
        permits.forget();
        if send_frame(&peer, kind, &buffer[..n]).await.is_err() {
            return;
        }
    }
}

fn parse_window_update(body: &[u8]) -> usize {
    body.first_chunk::<4>().map_or(0, |bytes| (u32::from_le_bytes(*bytes) as usize).min(WINDOW))
}

/// Sends a request to a worker and waits until the command runs. The channel ends as soon as `gone` completes.
pub(super) async fn send_request(
    stream: impl AsyncRead + AsyncWrite + Send + 'static,
    request: &HostRequest,
    host: &str,
    gone: impl Future<Output = ()> + Send + 'static,
) -> Result<Channel, ConnectError> {
    let (read, write) = tokio::io::split(stream);
    let (mut read, peer): (Reader, Writer) = (Box::pin(read), Arc::new(Mutex::new(Box::pin(write))));
    let mut gone = Box::pin(gone);
    let lost = || {
        ConnectError::new(
            ConnectStage::Lost,
            format!("lost the connection to the controller that handles {host}"),
        )
        .help(
            "`quorate fleet status` lists the remaining controllers; run the same command again to continue",
        )
    };
    let bytes = Zeroizing::new(postcard::to_allocvec(request).map_err(|_| lost())?);
    if bytes.len() > MAX_FRAME {
        return Err(ConnectError::new(
            ConnectStage::Helper,
            "the command line is too long to be sent to another controller",
        ));
    }
    send_frame(&peer, REQUEST, &bytes).await.map_err(|_| lost())?;
    let reply = tokio::select! {
        frame = read_frame(&mut read) => frame.map_err(|_| lost())?,
        () = &mut gone => return Err(lost()),
    };
    let answer = (reply.0 == ANSWER).then(|| postcard::from_bytes::<Answer>(&reply.1).ok()).flatten();
    match answer {
        Some(Ok(())) => {}
        Some(Err((stage, message, help))) => {
            let stage = STAGES.get(usize::from(stage)).copied().unwrap_or(ConnectStage::Lost);
            return Err(ConnectError { stage, message, help });
        }
        None => return Err(lost()),
    }
    let (stdin, input) = tokio::io::duplex(PIPE_SIZE);
    let (out, stdout) = tokio::io::duplex(PIPE_SIZE);
    let (err, stderr) = tokio::io::duplex(PIPE_SIZE);
    let (ended, ending) = oneshot::channel();
    let window = Arc::new(Semaphore::new(WINDOW));
    let (out, err) = (Inbox::new(Box::pin(out), peer.clone()), Inbox::new(Box::pin(err), peer.clone()));
    let (input_window, to) = (window.clone(), peer.clone());
    let input_task = tokio::spawn(async move {
        send_stream(Box::pin(input), DATA, input_window, to.clone()).await;
        send_frame(&to, EOF, &[]).await.ok();
    });
    tokio::spawn(async move {
        let mut status = None;
        loop {
            let frame = tokio::select! {
                frame = read_frame(&mut read) => frame,
                () = &mut gone => break,
            };
            let Ok((kind, body)) = frame else { break };
            let within_window = match kind {
                DATA => out.put(body),
                ERR => err.put(body),
                WINDOW_UPDATE => {
                    window.add_permits(parse_window_update(&body));
                    true
                }
                ENDED => {
                    status = body.first_chunk::<4>().map(|code| i32::from_le_bytes(*code));
                    break;
                }
                _ => true,
            };
            if !within_window {
                break;
            }
        }
        input_task.abort();
        peer.lock().await.shutdown().await.ok();
        drop((out, err));
        ended.send(status).ok();
    });
    Ok(Channel {
        stdin: Box::pin(stdin),
        stdout: Box::pin(stdout),
        stderr: Box::pin(stderr),
        ending: Box::pin(async move { ending.await.ok().flatten() }),
    })
}

/// Reads one request from a stream, executes it, and transfers the data of its command.
pub(super) async fn serve<F: Future<Output = Result<Option<Channel>, ConnectError>>>(
    stream: impl AsyncRead + AsyncWrite + Send + 'static,
    execute: impl FnOnce(HostRequest) -> F,
) {
    let (read, write) = tokio::io::split(stream);
    let (mut read, peer): (Reader, Writer) = (Box::pin(read), Arc::new(Mutex::new(Box::pin(write))));
    let Ok((REQUEST, body)) = read_frame(&mut read).await else { return };
    let Ok(request) = postcard::from_bytes::<HostRequest>(&body) else { return };
    drop(body);
    let opened = {
        let mut early = Box::pin(read_frame(&mut read));
        let mut execute = Box::pin(execute(request));
        tokio::select! {
            opened = &mut execute => opened,
            // the leader has abandoned the request
            _ = &mut early => return,
        }
    };
    let answer: Answer = match &opened {
        Ok(_) => Ok(()),
        Err(error) => {
            let stage = STAGES.iter().position(|stage| *stage == error.stage).unwrap_or(7) as u8;
            Err((stage, error.message.clone(), error.help.clone()))
        }
    };
    let Ok(bytes) = postcard::to_allocvec(&answer) else { return };
    let answered = send_frame(&peer, ANSWER, &bytes).await.is_ok();
    let Ok(Some(channel)) = opened else {
        peer.lock().await.shutdown().await.ok();
        return;
    };
    if !answered {
        return;
    }
    let Channel { stdin, stdout, stderr, ending } = channel;
    let window = Arc::new(Semaphore::new(WINDOW));
    let out = tokio::spawn(send_stream(stdout, DATA, window.clone(), peer.clone()));
    let err = tokio::spawn(send_stream(stderr, ERR, window.clone(), peer.clone()));
    let (stop_out, stop_err) = (out.abort_handle(), err.abort_handle());
    let back = peer.clone();
    let ended = tokio::spawn(async move {
        drop((out.await, err.await));
        let code = ending.await.unwrap_or(255);
        send_frame(&back, ENDED, &code.to_le_bytes()).await.ok();
        back.lock().await.shutdown().await.ok();
    });
    let mut input = Some(Inbox::new(stdin, peer.clone()));
    while let Ok((kind, body)) = read_frame(&mut read).await {
        match kind {
            DATA => {
                let is_taken = input.as_ref().is_none_or(|input| input.put(body));
                if !is_taken {
                    break;
                }
            }
            EOF => input = None,
            WINDOW_UPDATE => window.add_permits(parse_window_update(&body)),
            _ => {}
        }
    }
    // the helper exits when its input ends; its remaining output is dropped
    drop(input);
    stop_out.abort();
    stop_err.abort();
    ended.abort();
}
