//! The protocol between the controller and a helper. A frame is a length (u32, little endian) and a postcard message.
//!
//! In: bytes. Out: [`Request`] and [`Reply`]. [`encode`] splits a message that is larger than one frame into `Part`
//! frames, and [`Assembler`] joins them.
//!
//! **Invariant:** a length above [`MAX_FRAME`] is an error before memory is allocated for the frame.
//!
//! Not here: what a request does (`serve`).

pub mod packed;
pub mod result_store;

use quorate_value::Dict;
pub use quorate_value::hex;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use std::io::{self, Read, Write};

/// Version of these messages. The controller refuses a helper that names another one in [`Reply::Hello`].
pub const VERSION: u32 = 4;

/// The largest frame that either side accepts, in bytes.
pub const MAX_FRAME: usize = 16 * 1024 * 1024;

/// The largest message that can be sent in parts, in bytes.
pub const MAX_MESSAGE: usize = 512 * 1024 * 1024;

/// The maximum file content in one frame, in bytes.
pub const CHUNK: usize = 256 * 1024;

/// The BLAKE3 digest that identifies content. Processors without SHA instructions compute it as fast as a network
/// transfers data.
pub type Hash = [u8; 32];

/// The placeholder for the arguments in a packed Python module. It is replaced by a Python literal.
pub const PLACE: &str = "<<QUORATE_MODULE_PARAMS>>";

/// The key in the result of a job that has not run, because of [`Job::after`] or [`Job::is_tentative`].
pub const NOT_RUN: &str = "_not_run";

/// Computes the digest that identifies these bytes.
pub fn hash_of(bytes: &[u8]) -> Hash {
    blake3::hash(bytes).into()
}

/// A container on a host.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ContainerName {
    /// `docker` or `podman`.
    pub runtime: String,
    /// Its name.
    pub name: String,
}

/// Serializes file content as one byte string. `serde` handles each element of a `Vec<u8>` separately by default, which
/// takes longer than the transfer.
mod bytes {
    use serde::{Deserializer, Serializer, de};

    pub(super) fn serialize<S: Serializer>(bytes: &[u8], to: S) -> Result<S::Ok, S::Error> {
        to.serialize_bytes(bytes)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<u8>, D::Error> {
        struct Bytes;
        impl de::Visitor<'_> for Bytes {
            type Value = Vec<u8>;
            fn expecting(&self, to: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                to.write_str("bytes")
            }
            fn visit_bytes<E>(self, bytes: &[u8]) -> Result<Vec<u8>, E> {
                Ok(bytes.to_vec())
            }
        }
        from.deserialize_bytes(Bytes)
    }
}

/// Messages from the controller to the helper.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Request {
    /// Runs a module. The answer is [`Reply::Done`] or [`Reply::Panicked`] with the same ID, in any order.
    Run {
        /// The controller's number for this job; unique on a connection.
        id: u64,
        /// The job.
        job: Box<Job>,
    },
    /// A piece of content that the helper requested with [`Reply::NeedContent`]. Pieces are sent in order.
    Content {
        /// The hash of the whole content.
        hash: Hash,
        /// The position of this piece in the content, in bytes.
        offset: u64,
        /// The piece.
        #[serde(with = "bytes")]
        data: Vec<u8>,
        /// Whether this is the last piece.
        last: bool,
        /// The checksums of the whole content; sent with the last piece if the content is large.
        sums: Option<ContentChecksums>,
    },
    /// Several small contents, each complete: the answer to [`Reply::NeedMany`].
    Contents(Vec<Content>),
    /// The controller cannot send the requested content.
    NoContent {
        /// The hash of the requested content.
        hash: Hash,
        /// The reason.
        why: String,
    },
    /// Kills the processes of a job and fails it; also ends a [`Request::Read`].
    Cancel {
        /// The job.
        id: u64,
    },
    /// Removes a job that still waits for another one. A job that has begun continues.
    Withdraw {
        /// The job.
        id: u64,
    },
    /// Opens a TCP connection from the host.
    TunnelOpen {
        /// The controller's number for this tunnel.
        id: u64,
        /// Host name or address as the host resolves it.
        host: String,
        /// The port.
        port: u16,
        /// The container in whose network the port is, if not in that of the host.
        container: Option<ContainerName>,
    },
    /// Bytes to send through a tunnel.
    TunnelData {
        /// The tunnel.
        id: u64,
        /// The bytes; empty if the controller will not send more.
        #[serde(with = "bytes")]
        data: Vec<u8>,
    },
    /// Closes a tunnel.
    TunnelClose {
        /// The tunnel.
        id: u64,
    },
    /// Reads a file. The answers are [`Reply::Chunk`], or [`Reply::Done`] if it fails.
    Read {
        /// The controller's number for this request; jobs and requests share the numbers.
        id: u64,
        /// The file.
        path: String,
        /// The position to start at, in bytes.
        offset: u64,
    },
    /// The helper should exit.
    Goodbye,
    /// A piece of a message that is larger than one frame; see [`Assembler`].
    Part {
        /// The piece.
        #[serde(with = "bytes")]
        data: Vec<u8>,
        /// Whether this is the last piece.
        last: bool,
    },
    /// The run has succeeded: the helper removes the stored results of its jobs.
    Forget,
}

/// One run of a module.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Job {
    /// The module's name, with or without its collection. Messages show it as it is here.
    pub module: String,
    /// Its arguments, templates already rendered.
    pub args: Dict,
    /// `--check`.
    pub check: bool,
    /// `--diff`.
    pub diff: bool,
    /// The largest file that is shown in differences (`max_diff_size`), in bytes; ansible-core's default if absent.
    pub largest_diff: Option<u64>,
    /// The task's `environment`.
    pub environment: Vec<(String, String)>,
    /// The task's `no_log`: nothing about the task may be written to logs or files on the host, except as `keep` asks.
    pub no_log: bool,
    /// The number of `-v` options.
    pub verbosity: u8,
    /// The default working directory of programs; the home directory if absent.
    pub cwd: Option<String>,
    /// The directory for temporary files (`remote_tmp`); the system's temporary directory if absent.
    pub tmp: Option<String>,
    /// The command line of the host's Python (`ansible_python_interpreter`); it is searched for if absent.
    pub python: Option<String>,
    /// Small content that the job needs.
    pub content: Vec<Content>,
    /// Run only after the job with this ID has succeeded. If that job has failed, the answer has [`NOT_RUN`].
    pub after: Option<u64>,
    /// Change nothing. The answer is the job's result if it would succeed without a change, and otherwise has [`NOT_RUN`].
    pub is_tentative: bool,
    /// Set for `async` tasks, which run detached from this connection.
    pub async_: Option<AsyncSpec>,
    /// Store the result on the host until the run has succeeded.
    pub keep: Option<crate::result_store::StoreRequest>,
    /// What must not get lost while the job runs, as the run's supervisor describes it.
    pub watch: Option<Dict>,
}

/// Complete content with its hash.
#[derive(Clone, Serialize, Deserialize)]
pub struct Content {
    /// The hash of `data`.
    pub hash: Hash,
    /// The bytes.
    #[serde(with = "bytes")]
    pub data: Vec<u8>,
}

impl std::fmt::Debug for Content {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Content({}, {} bytes)", hex(&self.hash), self.data.len())
    }
}

/// The values of `checksum` and `md5sum` in results. The controller computes them once for all hosts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ContentChecksums {
    /// SHA-1, in hexadecimal.
    pub sha1: String,
    /// MD5, in hexadecimal.
    pub md5: String,
}

/// Settings of an `async` task. Its job runs in a separate session and writes its result to a file.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct AsyncSpec {
    /// The job's name, as in `ansible_job_id`.
    pub jid: String,
    /// The time limit in seconds, after which the job is killed; 0 means none.
    pub limit: u64,
    /// Directory for status files; `~/.ansible_async` if absent.
    pub dir: Option<String>,
}

/// Messages from the helper to the controller.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Reply {
    /// The first message. It is not asked for, since that would cost a round trip.
    Hello {
        /// The helper's protocol version.
        version: u32,
    },
    /// A job has ended.
    Done {
        /// The job.
        id: u64,
        /// Its result in Ansible's format.
        result: Dict,
    },
    /// A job needs content that was not sent with it.
    NeedContent {
        /// The job.
        id: u64,
        /// The hash of the content.
        hash: Hash,
    },
    /// A job will need several small contents.
    NeedMany {
        /// The job.
        id: u64,
        /// The hashes of the contents.
        hashes: Vec<Hash>,
    },
    /// A piece of a file, the answer to [`Request::Read`].
    Chunk {
        /// The request.
        id: u64,
        /// The piece.
        #[serde(with = "bytes")]
        data: Vec<u8>,
        /// Whether this is the last piece.
        last: bool,
    },
    /// A tunnel is connected.
    TunnelOpened {
        /// The tunnel.
        id: u64,
    },
    /// Bytes received through a tunnel.
    TunnelData {
        /// The tunnel.
        id: u64,
        /// The bytes.
        #[serde(with = "bytes")]
        data: Vec<u8>,
    },
    /// A tunnel has ended, or could not be opened.
    TunnelClosed {
        /// The tunnel.
        id: u64,
        /// The reason; absent if the peer closed the connection normally.
        error: Option<String>,
    },
    /// A module panicked. Only its task fails.
    Panicked {
        /// The job.
        id: u64,
        /// The error text with the panic message.
        message: String,
    },
    /// A piece of a message that is larger than one frame; see [`Assembler`].
    Part {
        /// The piece.
        #[serde(with = "bytes")]
        data: Vec<u8>,
        /// Whether this is the last piece.
        last: bool,
    },
    /// A new session of sudo or su would have other limits, groups or variables than that of the helper.
    SessionOutdated,
}

/// Why a frame could not be read or written.
#[derive(Debug, thiserror::Error)]
pub enum FrameError {
    /// The stream ended within a frame or had an error.
    #[error("the connection ended")]
    Io(#[from] io::Error),
    /// A length above [`MAX_FRAME`] or [`MAX_MESSAGE`], in bytes. Usually another program writes to the connection.
    #[error(
        "a message of {0} bytes is larger than allowed: check that nothing else, such as a login script, writes to this connection"
    )]
    TooLarge(usize),
    /// The bytes are not a message of this protocol.
    #[error("invalid message on the connection")]
    Malformed(#[source] Box<dyn std::error::Error + Send + Sync>),
}

/// A message that can be sent in parts.
pub trait Message: Serialize + DeserializeOwned {
    /// Creates a piece of a larger message.
    fn part(data: Vec<u8>, last: bool) -> Self;
    /// Returns the piece if this message is one, otherwise the message itself.
    fn into_part(self) -> Result<(Vec<u8>, bool), Self>;
}

macro_rules! message {
    ($it:ident) => {
        impl Message for $it {
            fn part(data: Vec<u8>, last: bool) -> Self {
                $it::Part { data, last }
            }
            fn into_part(self) -> Result<(Vec<u8>, bool), Self> {
                match self {
                    $it::Part { data, last } => Ok((data, last)),
                    other => Err(other),
                }
            }
        }
    };
}

message!(Request);
message!(Reply);

/// Encodes a message as one frame, or as several frames if it is large. The frames include their lengths.
pub fn encode<M: Message>(message: &M) -> Result<Vec<u8>, FrameError> {
    let mut bytes = vec![0; 4];
    postcard::to_extend(message, &mut bytes).map_err(|error| FrameError::Malformed(error.into()))?;
    let body = bytes.len() - 4;
    if body <= MAX_FRAME {
        bytes[..4].copy_from_slice(&(body as u32).to_le_bytes());
        return Ok(bytes);
    }
    if body > MAX_MESSAGE {
        return Err(FrameError::TooLarge(body));
    }
    let mut out = Vec::with_capacity(bytes.len() + 256);
    let mut pieces = bytes[4..].chunks(MAX_FRAME / 2).peekable();
    while let Some(piece) = pieces.next() {
        let part = M::part(piece.to_vec(), pieces.peek().is_none());
        out.extend(encode(&part)?);
    }
    Ok(out)
}

/// The length of a frame's body, from the four bytes before it.
pub fn frame_length(header: [u8; 4]) -> Result<usize, FrameError> {
    let length = u32::from_le_bytes(header) as usize;
    if length > MAX_FRAME { Err(FrameError::TooLarge(length)) } else { Ok(length) }
}

/// Decodes the message in a frame's body.
pub fn decode<M: Message>(body: &[u8]) -> Result<M, FrameError> {
    postcard::from_bytes(body).map_err(|error| FrameError::Malformed(error.into()))
}

/// Writes one message.
pub fn write_message<M: Message>(to: &mut impl Write, message: &M) -> Result<(), FrameError> {
    to.write_all(&encode(message)?)?;
    Ok(to.flush()?)
}

/// Reads one frame. Returns `None` if the stream ends between two frames.
pub fn read_frame<M: Message>(from: &mut impl Read) -> Result<Option<M>, FrameError> {
    let mut header = [0; 4];
    let mut filled = 0;
    while filled < header.len() {
        match from.read(&mut header[filled..]) {
            Ok(0) if filled == 0 => return Ok(None),
            Ok(0) => return Err(io::Error::from(io::ErrorKind::UnexpectedEof).into()),
            Ok(count) => filled += count,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error.into()),
        }
    }
    let length = frame_length(header)?;
    // the buffer grows as data arrives, so a header with a wrong length does not allocate much memory
    let mut body = Vec::with_capacity(length.min(1 << 20));
    from.take(length as u64).read_to_end(&mut body)?;
    if body.len() < length {
        return Err(io::Error::from(io::ErrorKind::UnexpectedEof).into());
    }
    decode(&body).map(Some)
}

/// Reads one message and joins its parts. Returns `None` if the stream ends between two frames.
pub fn read_message<M: Message>(from: &mut impl Read) -> Result<Option<M>, FrameError> {
    let mut assembler = Assembler::default();
    while let Some(frame) = read_frame::<M>(from)? {
        if let Some(message) = assembler.push(frame)? {
            return Ok(Some(message));
        }
    }
    Ok(None)
}

/// Joins `Part` frames to a message. The parts of a message are sent without other frames between them.
#[derive(Debug, Default)]
pub struct Assembler {
    parts: Vec<u8>,
}

impl Assembler {
    /// Adds a frame. Returns the message when it is complete.
    pub fn push<M: Message>(&mut self, frame: M) -> Result<Option<M>, FrameError> {
        let (data, last) = match frame.into_part() {
            Ok(part) => part,
            Err(whole) => return Ok(Some(whole)),
        };
        let length = self.parts.len() + data.len();
        if length > MAX_MESSAGE {
            return Err(FrameError::TooLarge(length));
        }
        self.parts.extend(data);
        if !last {
            return Ok(None);
        }
        decode(&std::mem::take(&mut self.parts)).map(Some)
    }
}

/// Parses 64 hexadecimal digits.
pub fn hash_from_hex(text: &str) -> Option<Hash> {
    quorate_value::unhex(text.as_bytes())?.try_into().ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_value::dict;

    #[test]
    fn messages_are_decoded_as_sent() {
        let job = Job { module: "ping".into(), args: dict! {"data" => "pong"}, ..Job::default() };
        let bytes = encode(&Request::Run { id: 7, job: Box::new(job) }).unwrap();
        let mut from = bytes.as_slice();
        let Some(Request::Run { id: 7, job }) = read_message(&mut from).unwrap() else {
            panic!("not the message")
        };
        assert_eq!(job.args, dict! {"data" => "pong"});
        assert!(read_message::<Request>(&mut from).unwrap().is_none());
    }

    #[test]
    fn large_messages_travel_in_parts() {
        let text = "x".repeat(MAX_FRAME + 10);
        let bytes = encode(&Reply::Done { id: 1, result: dict! {"stdout" => text.as_str()} }).unwrap();
        let Some(Reply::Done { result, .. }) = read_message(&mut bytes.as_slice()).unwrap() else {
            panic!("not the message")
        };
        assert_eq!(result.get("stdout").and_then(|v| v.as_str()).map(str::len), Some(text.len()));
    }

    #[test]
    fn invalid_lengths_and_incomplete_frames_are_errors() {
        assert!(matches!(
            read_frame::<Request>(&mut [0xff, 0xff, 0xff, 0xff].as_slice()),
            Err(FrameError::TooLarge(_))
        ));
        assert!(matches!(read_frame::<Request>(&mut [5, 0, 0, 0, 1].as_slice()), Err(FrameError::Io(_))));
        assert!(matches!(
            read_frame::<Request>(&mut [1, 0, 0, 0, 200].as_slice()),
            Err(FrameError::Malformed(_))
        ));
    }

    #[test]
    fn hashes_are_parsed_as_formatted() {
        let hash = [0xab; 32];
        assert_eq!(hash_from_hex(&hex(&hash)), Some(hash));
        assert_eq!(hash_from_hex("zz"), None);
    }
}
