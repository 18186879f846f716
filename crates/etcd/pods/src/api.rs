//! Requests to the API server of Kubernetes, through one `kubectl proxy` for the whole run.
//!
//! So kubectl alone reads the kubeconfig, and runs its plug-ins for logins.
//!
//! **Invariant:** the proxy listens in a folder that only this user can enter, and ends with this process, also after a kill.

use quorate_etcd::http::{Connection, HttpAnswer};
use std::path::PathBuf;
use std::time::Duration;

use quorate_connect::Channel;
use quorate_connect::kubectl::KubectlOptions;
use serde_json::Value as Json;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::net::UnixStream;

use crate::{Error, Result, is_name, one_line, text};

/// The time for an answer.
pub(crate) const PATIENCE: Duration = Duration::from_secs(30);
/// The most bytes of an answer.
const LARGEST: usize = 64 << 20;
/// Runs its arguments until its own standard input ends. The proxy logs each failed request, and nobody reads that later.
const WHILE_WE_RUN: &str =
    r#"d=$1; shift; "$@" </dev/null 2>"$d/log" & exec >/dev/null; read -r _; kill $!; rm -r "$d""#;

pub(crate) struct Api {
    pub(crate) options: KubectlOptions,
    pub(crate) namespace: String,
    socket: PathBuf,
    _input: tokio::sync::Mutex<Channel>,
}

impl Api {
    pub(crate) async fn start(options: &KubectlOptions) -> Result<Self> {
        let namespace = match options.namespace() {
            Some(name) => name.to_owned(),
            None => setting(options, "{..namespace}").await.unwrap_or_else(|| "default".to_owned()),
        };
        if !is_name(&namespace) {
            return Err(Error::Failed(format!("`{}` is not the name of a namespace", one_line(&namespace))));
        }
        let failed = |error: &dyn std::fmt::Display| Error::NoServer(error.to_string());
        let private = std::os::unix::fs::PermissionsExt::from_mode(0o700);
        let folder = tempfile::Builder::new().prefix("quorate-").permissions(private).tempdir();
        let folder = folder.map_err(|error| failed(&error))?.keep();
        let socket = folder.join("api");
        let shell = ["sh", "-c", WHILE_WE_RUN, "sh", &folder.to_string_lossy()].map(str::to_owned);
        let at = format!("--unix-socket={}", socket.display());
        let words = [&shell[..], &options.command(&["proxy", &at, "--reject-paths=^$"])].concat();
        let mut channel = options.spawn(&words).map_err(|error| failed(&error))?;
        let mut first = String::new();
        BufReader::new(&mut channel.stdout).read_line(&mut first).await.map_err(|error| failed(&error))?;
        if first.is_empty() {
            let log = std::fs::read_to_string(folder.join("log")).unwrap_or_default();
            return Err(Error::NoServer(match log.lines().last().unwrap_or("it has ended") {
                line if line.ends_with("kubectl: not found") => {
                    "it is not installed, or not in PATH".to_owned()
                }
                line => one_line(line),
            }));
        }
        Ok(Self { options: options.clone(), namespace, socket, _input: channel.into() })
    }

    pub(crate) async fn connect(&self) -> Result<UnixStream> {
        UnixStream::connect(&self.socket).await.map_err(|error| Error::NoServer(error.to_string()))
    }

    /// The path of a resource such as `pods/etcd-0/log?tailLines=9`.
    pub(crate) fn path(&self, resource: &str) -> String {
        let group = if resource.starts_with("statefulsets") { "apis/apps" } else { "api" };
        format!("/{group}/v1/namespaces/{}/{resource}", self.namespace)
    }

    /// An object; `None` if it does not exist.
    pub(crate) async fn get(&self, resource: &str) -> Result<Option<Json>> {
        match self.send("GET", resource, &Json::Null).await {
            Ok(body) => {
                serde_json::from_slice(&body).map_err(|_| Error::NoServer("its answer is no JSON".to_owned()))
            }
            Err(Error::Refused(404, _)) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// A change that has no effect if the object is gone, or if another one has its name.
    pub(crate) async fn change(&self, method: &str, resource: &str, body: &Json) -> Result<()> {
        match self.send(method, resource, body).await {
            Ok(_) | Err(Error::Refused(409, _)) => Ok(()),
            Err(Error::Refused(404, _)) if method != "POST" => Ok(()),
            Err(error) => Err(error),
        }
    }

    pub(crate) async fn send(&self, method: &str, resource: &str, body: &Json) -> Result<Vec<u8>> {
        let body = if body.is_null() { String::new() } else { body.to_string() };
        let kind = if method == "PATCH" { "strategic-merge-patch+json" } else { "json" };
        let request = hyper::Request::builder()
            .method(method)
            .uri(self.path(resource))
            .header("host", "localhost")
            .header("content-type", format!("application/{kind}"))
            .body(body);

        let stream = self.connect().await?;
        let exchange = async { Connection::on(stream).await?.send(request?, LARGEST).await };
        let late = |_| Error::NoServer(format!("no answer within {} s", PATIENCE.as_secs()));
        let answer = tokio::time::timeout(PATIENCE, exchange).await.map_err(late)?;

        let HttpAnswer { status, body, .. } = answer.map_err(|error| Error::NoServer(error.to_string()))?;
        if (200..300).contains(&status) {
            Ok(body)
        } else {
            Err(self.refusal(method, resource, status, &body))
        }
    }

    pub(crate) fn refusal(&self, method: &str, resource: &str, status: u16, body: &[u8]) -> Error {
        let Ok(answer) = serde_json::from_slice::<Json>(body) else {
            let log = std::fs::read_to_string(self.socket.with_file_name("log")).unwrap_or_default();
            let logged = log.lines().last().and_then(|line| Some(line.split_once("] ")?.1));
            let said = String::from_utf8_lossy(body);
            return Error::NoServer(one_line(if said.trim().is_empty() {
                logged.unwrap_or("no answer")
            } else {
                &said
            }));
        };
        let message = one_line(text(&answer["message"]));
        // policies and quotas refuse with the same status
        if status != 403 || !message.contains(" cannot ") || !message.contains(" resource ") {
            return Error::Refused(status, message);
        }
        let parts: Vec<&str> = resource.split('?').next().unwrap_or_default().split('/').collect();
        let verb = match method {
            "GET" if parts.len() == 1 => "list",
            "GET" if !message.contains("cannot create") => "get",
            "PATCH" => "patch",
            "DELETE" => "delete",
            _ => "create",
        };
        let resource = match parts[..] {
            [kind, _, part] => format!("{kind}/{part}"),
            ["secrets", name] => format!("the Secret {name}"),
            _ => parts[0].to_owned(),
        };
        Error::Forbidden { verb, resource, namespace: self.namespace.clone() }
    }
}

/// A value of the context that kubectl uses, by its JSON path.
pub(crate) async fn setting(options: &KubectlOptions, path: &str) -> Option<String> {
    let words = options.command(&["config", "view", "--minify", &format!("--output=jsonpath={path}")]);
    let output = options.spawn(&words).ok()?.collect("").await.ok()?;
    Some(output.stdout).filter(|value| output.rc == 0 && !value.is_empty())
}
