//! A hostile host: whatever it sends does no more than end its own link.

use super::*;
use crate::process::Channel;
use quorate_value::{Value, dict};
use tokio::io::DuplexStream;

/// The controller's channel, and the host's ends of it: standard input, output and error.
fn host() -> (Channel, DuplexStream, DuplexStream, DuplexStream) {
    let (ours_in, theirs_in) = tokio::io::duplex(1 << 20);
    let (theirs_out, ours_out) = tokio::io::duplex(1 << 20);
    let (theirs_err, ours_err) = tokio::io::duplex(1 << 20);
    let channel = Channel {
        stdin: Box::pin(ours_in),
        stdout: Box::pin(ours_out),
        stderr: Box::pin(ours_err),
        ending: Box::pin(async { Some(0) }),
    };
    (channel, theirs_in, theirs_out, theirs_err)
}

async fn send(to: &mut DuplexStream, reply: &Reply) {
    to.write_all(&protocol::encode(reply).unwrap()).await.unwrap();
}

async fn greet(to: &mut DuplexStream) {
    send(to, &Reply::Hello { version: protocol::VERSION }).await;
}

async fn with_deadline<T>(work: impl Future<Output = T>) -> T {
    tokio::time::timeout(Duration::from_secs(20), work)
        .await
        .expect("nothing that a host says makes us wait for ever")
}

/// Runs a job on a host that completes the handshake, sends these bytes and closes its output.
async fn run_against(bytes: Vec<u8>) -> Result<Dict, JobError> {
    let (channel, mut stdin, mut stdout, _stderr) = host();
    greet(&mut stdout).await;
    let link = with_deadline(Link::handshake(channel, "evil")).await.unwrap();
    tokio::spawn(async move {
        // wait for the job
        let mut buffer = [0u8; 64];
        let _count = stdin.read(&mut buffer).await.ok();
        stdout.write_all(&bytes).await.ok();
        stdout.shutdown().await.ok();
        // keep reading, so that writes to this host do not fail
        let mut sink = vec![0u8; 4096];
        while stdin.read(&mut sink).await.is_ok_and(|n| n > 0) {}
    });
    with_deadline(link.run(Job { module: "ping".into(), ..Job::default() }, Vec::new(), None)).await
}

#[tokio::test]
async fn invalid_greeting_is_refused() {
    for (bytes, expected) in [
        (b"Welcome to Debian!\n".to_vec(), "invalid message"),
        (vec![0xff; 4096], "invalid message"),
        (vec![5, 0, 0, 0, 200, 1, 1, 1, 1], "invalid message"),
        (protocol::encode(&Reply::Hello { version: 99 }).unwrap(), "version 99"),
        (protocol::encode(&Reply::TunnelOpened { id: 1 }).unwrap(), "did not complete the handshake"),
        (Vec::new(), "did not complete the handshake"),
    ] {
        let (channel, _stdin, mut stdout, _stderr) = host();
        stdout.write_all(&bytes).await.unwrap();
        drop(stdout);
        let refused = with_deadline(Link::handshake(channel, "evil")).await.err().expect("no link");
        assert!(refused.message.contains(expected), "{}", refused.message);
    }
}

#[tokio::test]
async fn a_result_that_cannot_be_read_ends_the_link() {
    let mut deep = vec![1, 1]; // Done, of job 1
    deep.extend([1, 0, 1, b'a']); // one entry, its key
    deep.extend([7, 1].repeat(100_000));
    let mut framed = (deep.len() as u32).to_le_bytes().to_vec();
    framed.extend(deep);
    for bytes in [
        vec![0xff; 8],             // a frame of 4 GiB
        vec![0, 0, 0, 1, 1, 2, 3], // a frame of 16 MiB, of which only three bytes arrive
        vec![1, 0, 0, 0, 250],     // an unknown message
        framed,                    // nested too deep
        b"sh: 1: segmentation fault\n".to_vec(),
        Vec::new(),
    ] {
        let lost = run_against(bytes).await.expect_err("there was no result");
        assert!(matches!(lost, JobError::Lost(_)), "{lost}");
    }
}

#[tokio::test]
async fn unrequested_answers_are_ignored() {
    let mut bytes = Vec::new();
    for id in [0, 7, u64::MAX] {
        bytes.extend(protocol::encode(&Reply::Done { id, result: dict! {"changed" => true} }).unwrap());
        bytes.extend(protocol::encode(&Reply::Chunk { id, data: vec![1], last: true }).unwrap());
        bytes.extend(protocol::encode(&Reply::TunnelData { id, data: vec![1] }).unwrap());
        bytes.extend(protocol::encode(&Reply::TunnelClosed { id, error: None }).unwrap());
    }
    // job 1 is neither a file nor a tunnel, whatever the host sends
    bytes.extend(protocol::encode(&Reply::Chunk { id: 1, data: vec![1], last: true }).unwrap());
    bytes.extend(protocol::encode(&Reply::TunnelOpened { id: 1 }).unwrap());
    bytes.extend(protocol::encode(&Reply::Done { id: 1, result: dict! {"ping" => "pong"} }).unwrap());
    bytes.extend(protocol::encode(&Reply::Done { id: 1, result: dict! {"ping" => "twice"} }).unwrap());
    let result = run_against(bytes).await.unwrap();
    assert_eq!(result.get("ping"), Some(&Value::from("pong")));
}

#[tokio::test]
async fn a_file_that_nobody_reads_any_more_is_cancelled() {
    let (channel, mut stdin, mut stdout, _stderr) = host();
    greet(&mut stdout).await;
    let link = with_deadline(Link::handshake(channel, "evil")).await.unwrap();
    drop(link.read_file("/dev/zero").await.unwrap());
    send(&mut stdout, &Reply::Chunk { id: 1, data: vec![0; 8], last: false }).await;
    for expected in ["Read", "Cancel"] {
        let mut header = [0; 4];
        with_deadline(stdin.read_exact(&mut header)).await.unwrap();
        let mut body = vec![0; protocol::frame_length(header).unwrap()];
        stdin.read_exact(&mut body).await.unwrap();
        let request = format!("{:?}", protocol::decode::<Request>(&body).unwrap());
        assert!(request.starts_with(expected), "{request}");
    }
}

#[tokio::test]
async fn content_requests_are_answered_a_few_at_a_time() {
    let (channel, stdin, mut stdout, _stderr) = host();
    greet(&mut stdout).await;
    let link = Arc::new(with_deadline(Link::handshake(channel, "evil")).await.unwrap());
    // it sends requests without end and never reads the answers
    let flood = tokio::spawn(async move {
        let mut asked = 0usize;
        for n in 0..200_000u64 {
            let bytes = protocol::encode(&Reply::NeedContent { id: n, hash: [7; 32] }).unwrap();
            if tokio::time::timeout(Duration::from_secs(1), stdout.write_all(&bytes)).await.is_err() {
                break;
            }
            asked += 1;
        }
        asked
    });
    let asked = with_deadline(flood).await.unwrap();
    assert!(asked < 200_000, "it was held up");
    drop(stdin);
    drop(link);
}

#[tokio::test]
async fn a_tunnel_that_floods_waits_for_its_reader() {
    let (channel, mut stdin, mut stdout, _stderr) = host();
    greet(&mut stdout).await;
    let link = with_deadline(Link::handshake(channel, "evil")).await.unwrap();
    let flood = tokio::spawn(async move {
        let mut buffer = [0u8; 64];
        let _count = stdin.read(&mut buffer).await.ok();
        send(&mut stdout, &Reply::TunnelOpened { id: 1 }).await;
        let piece = protocol::encode(&Reply::TunnelData { id: 1, data: vec![0; protocol::CHUNK] }).unwrap();
        let mut sent = 0usize;
        while sent < 4096 {
            if tokio::time::timeout(Duration::from_secs(1), stdout.write_all(&piece)).await.is_err() {
                break;
            }
            sent += 1;
        }
        (sent, stdin)
    });
    let tunnel = with_deadline(link.tunnel("127.0.0.1", 2379)).await.unwrap();
    let (sent, _stdin) = with_deadline(flood).await.unwrap();
    assert!(sent < 200, "{sent} pieces went into memory");
    drop(tunnel);
}

#[tokio::test]
async fn standard_error_is_truncated() {
    let (channel, _stdin, mut stdout, mut stderr) = host();
    greet(&mut stdout).await;
    let link = with_deadline(Link::handshake(channel, "evil")).await.unwrap();
    for _ in 0..64 {
        with_deadline(stderr.write_all(&vec![b'x'; 1 << 20])).await.unwrap();
    }
    let remote = link.remote.as_ref().unwrap();
    assert!(remote.stderr_text.lock().unwrap().len() <= 24 * 1024);
}
