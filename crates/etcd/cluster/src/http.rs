//! HTTP/1.1 on a connection that is open already.

use http_body_util::{BodyExt as _, Limited};
use hyper::client::conn::http1::{self, SendRequest};
use hyper::{HeaderMap, Request};
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::task::JoinHandle;

/// Why there is no complete response.
pub type HttpError = Box<dyn std::error::Error + Send + Sync>;

/// A complete HTTP response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HttpAnswer {
    /// Status code.
    pub status: u16,
    headers: HeaderMap,
    /// The decoded body.
    pub body: Vec<u8>,
}

impl HttpAnswer {
    /// Returns the value of a header. Upper and lower case do not matter in its name.
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name)?.to_str().ok()
    }
}

/// It is closed when this is dropped.
pub struct Connection {
    sender: SendRequest<String>,
    driver: JoinHandle<hyper::Result<()>>,
}

impl Connection {
    /// Takes a stream over.
    pub async fn on(stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static) -> Result<Self, HttpError> {
        let (sender, driver) =
            http1::Builder::new().title_case_headers(true).handshake(TokioIo::new(stream)).await?;
        Ok(Self { sender, driver: tokio::spawn(driver) })
    }

    /// Sends a request, and reads a response of at most `limit` bytes.
    pub async fn send(&mut self, request: Request<String>, limit: usize) -> Result<HttpAnswer, HttpError> {
        self.sender.ready().await?;
        let (head, body) = self.sender.send_request(request).await?.into_parts();
        let body = Limited::new(body, limit).collect().await?.to_bytes().into();
        Ok(HttpAnswer { status: head.status.as_u16(), headers: head.headers, body })
    }

    /// Returns when the other side has closed it.
    pub(crate) async fn closed(&mut self) {
        if !self.driver.is_finished() {
            let _how = (&mut self.driver).await;
        }
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.driver.abort();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

    #[tokio::test]
    async fn only_a_whole_answer_within_the_limit_counts() {
        for (answer, is_whole) in [
            ("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}", true),
            ("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\n{}\r\n0\r\n\r\n", true),
            ("HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\n{}", false),
            ("HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\n{   }", false),
            ("SSH-2.0-x\r\n\r\n", false),
        ] {
            let (near, mut far) = tokio::io::duplex(1024);
            tokio::spawn(async move {
                far.read_u8().await.unwrap();
                far.write_all(answer.as_bytes()).await.unwrap();
            });
            let got = Connection::on(near).await.unwrap().send(Request::default(), 4).await;
            assert_eq!(got.ok().map(|got| got.body), is_whole.then(|| b"{}".to_vec()), "{answer}");
        }
    }
}
