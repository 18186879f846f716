//! `get_url`: downloads a file if the host does not have it.
//!
//! **Invariant:** `dest` is replaced atomically, and only by a complete download with the right checksum. Check mode
//! downloads a file only to compare it with the existing one, and then removes it.
//!
//! Not here: the HTTP client (`system::http`), other requests (`uri`).

mod checksum;

use super::web;
use checksum::Checksum;
use quorate_http::{self as http, HttpRequest, HttpResponse, Url};
use quorate_module::args::Args;
use quorate_module::files::{self, Algorithm, WantedAttributes};
use quorate_module::spec::{Param, ParamType, Spec};
use quorate_module::{Ctx, Failure, Module, Outcome};
use quorate_value::Value;
use std::fs::File;
use std::io::{self, Read as _, Write as _};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

/// The `get_url` module.
pub struct GetUrl;

static SPEC: Spec = Spec::new("get_url", "Downloads a file.").files().params(&[
    web::URL,
    Param::path("dest").required().doc("Path to save the file to. In an existing directory, the file keeps its name."),
    Param::bool("backup").default_bool(false).doc("Keep a copy of the previous file."),
    Param::path("tmp_dest").doc("Directory for the temporary file. Default: the directory of `dest`."),
    Param::str("checksum").default_str("").doc(
        "Expected checksum: `ALGORITHM:SUM`, or `ALGORITHM:URL` with the URL of a checksum file. If the existing file has this checksum, it is not downloaded again.",
    ),
    Param::int("timeout").default_int(10).doc("Seconds without any data after which the request fails."),
    Param::new("headers", ParamType::Dict).doc("Additional HTTP headers."),
    Param::str("url_username").aliases(&["username"]).doc("User name for the server."),
    web::URL_PASSWORD,
    Param::bool("force")
        .default_bool(false)
        .doc("Download the file even if the existing one seems up to date."),
    web::HTTP_AGENT,
    web::USE_PROXY,
    web::VALIDATE_CERTS,
    web::FORCE_BASIC_AUTH,
    web::CLIENT_CERT,
    web::CLIENT_KEY,
    web::USE_GSSAPI,
    web::CIPHERS,
    web::UNREDIRECTED_HEADERS,
    web::DECOMPRESS,
    web::USE_NETRC,
]);

impl Module for GetUrl {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn run(&self, args: &Args, ctx: &Ctx) -> Result<Outcome, Failure> {
        Task { args, ctx, start: Instant::now() }.run()
    }
}

struct Task<'a> {
    args: &'a Args,
    ctx: &'a Ctx,
    start: Instant,
}

impl Task<'_> {
    fn elapsed(&self) -> i64 {
        self.start.elapsed().as_secs() as i64
    }

    /// Creates a failure with the URL, the destination and the elapsed time.
    fn failure(&self, msg: impl Into<String>, dest: &str) -> Failure {
        Failure::new(msg)
            .with("url", self.args.text("url"))
            .with("dest", dest)
            .with("elapsed", self.elapsed())
    }

    fn run(&self) -> Result<Outcome, Failure> {
        let args = self.args;
        let dest = args.text("dest");
        let mut request = web::request(args, self.ctx)?;
        let checksum = self.checksum(&request)?;
        let directory = Path::new(dest).is_dir();
        let exists = !directory && Path::new(dest).exists();
        if exists && !args.bool("force") {
            match &checksum {
                Some(checksum) if checksum.matches(dest)? => {
                    return self.keep_file(dest, "file already exists", None);
                }
                Some(_) => {}
                None => request.headers.extend(web::modified_header(dest)),
            }
        }
        if let Some(parent) = Path::new(dest)
            .parent()
            .filter(|parent| !directory && !parent.as_os_str().is_empty() && !parent.is_dir())
        {
            return Err(self.failure(format!("Destination {} does not exist", parent.display()), dest));
        }
        if self.ctx.check && !exists && !directory {
            request.method = "HEAD".into();
        }
        let response = self.fetch(&request, dest)?;
        if response.status == 304 {
            let message = response.message();
            return self.keep_file(dest, &message, Some(304));
        }
        let dest = if directory {
            let name = web::suggested_name(&response).unwrap_or_else(|| response.url.file_name());
            Path::new(dest).join(name).to_string_lossy().into_owned()
        } else {
            dest.to_owned()
        };
        self.save(&request, response, &dest, checksum.as_ref())
    }

    fn checksum(&self, request: &HttpRequest) -> Result<Option<Checksum>, Failure> {
        let args = self.args;
        let Some(text) = args.nonempty("checksum") else { return Ok(None) };
        let bad = |error: &dyn std::error::Error| {
            self.failure(error.to_string(), args.text("dest"))
                .with("checksum_src", Value::Null)
                .with("checksum_dest", Value::Null)
        };
        let (algorithm, sum) = Checksum::split(text).map_err(|error| bad(&error))?;
        let sum = if sum.contains("://") {
            let request = HttpRequest { url: sum.to_owned(), ..request.clone() };
            let mut response = self.fetch(&request, args.text("dest"))?;
            let mut list = String::new();
            (&mut response.body)
                .take(16 * 1024 * 1024)
                .read_to_string(&mut list)
                .map_err(|error| bad(&error))?;
            let name = Url::parse(args.text("url")).map_or_default(|url| url.file_name());
            checksum::find(&list, &name).ok_or_else(|| {
                Failure::new(format!("Unable to find a checksum for file '{name}' in '{sum}'"))
            })?
        } else {
            sum.to_owned()
        };
        Checksum::new(algorithm, &sum).map(Some).map_err(|error| bad(&error))
    }

    fn fetch(&self, request: &HttpRequest, dest: &str) -> Result<HttpResponse, Failure> {
        if let Some(url) = Url::parse(&request.url).filter(|url| url.scheme == "file") {
            return local_file(&url).map_err(|error| {
                let error = quorate_system::process::errno(&error);
                self.failure(format!("Request failed: <urlopen error {error}: '{}'>", url.file_path()), dest)
            });
        }
        let response = http::fetch(request).map_err(|trouble| self.failure(trouble.to_string(), dest))?;
        if !response.is_good() && response.status != 304 {
            return Err(self
                .failure("Request failed", dest)
                .with("status_code", i64::from(response.status))
                .with("response", response.message()));
        }
        Ok(response)
    }

    /// The result if the file is not downloaded. Its owner and mode may still change.
    fn keep_file(&self, dest: &str, msg: &str, status: Option<i64>) -> Result<Outcome, Failure> {
        let changed = self.args.wanted_attributes().apply(dest, self.ctx, None)?;
        let outcome = Outcome::changed_if(changed)
            .with("url", self.args.text("url"))
            .with("dest", dest)
            .with("elapsed", self.elapsed())
            .msg(msg);
        Ok(match status {
            Some(status) => outcome.with("status_code", status),
            None => outcome.with("checksum_src", Value::Null).with("checksum_dest", Value::Null),
        })
    }

    /// Downloads the content, checks it, and replaces the file if it differs.
    fn save(
        &self,
        request: &HttpRequest,
        mut response: HttpResponse,
        dest: &str,
        checksum: Option<&Checksum>,
    ) -> Result<Outcome, Failure> {
        let args = self.args;
        let before = digest(Algorithm::named("sha1"), dest);
        let message = response.message();
        let mut outcome = Outcome::changed()
            .with("url", args.text("url"))
            .with("dest", dest)
            .with("checksum_dest", before.clone());
        if request.method == "HEAD" {
            return Ok(outcome
                .with("checksum_src", Value::Null)
                .with("elapsed", self.elapsed())
                .msg(message));
        }
        let downloaded = self.download(&mut response, dest)?;
        let path = downloaded.path().to_string_lossy().into_owned();
        let after = digest(Algorithm::named("sha1"), &path);
        if let Some(checksum) = checksum {
            let found = checksum.of(&path)?;
            if found != checksum.sum {
                return Err(self
                    .failure(
                        format!("The checksum for {path} did not match {}; it was {found}.", checksum.sum),
                        dest,
                    )
                    .with("src", path)
                    .with("checksum_src", after)
                    .with("checksum_dest", before));
            }
        }
        let mut changed = before != after;
        outcome.set("src", path.as_str());
        outcome.set("checksum_src", after);
        outcome.set("md5sum", digest(Algorithm::named("md5"), &path));
        if changed && !self.ctx.check {
            if args.bool("backup")
                && let Some(copy) = files::backup(dest)?
            {
                outcome.set("backup_file", copy);
            }
            downloaded.copy_to(dest, &args.wanted_attributes())?;
        }
        if Path::new(dest).exists() {
            changed |= args.wanted_attributes().apply(dest, self.ctx, None)?;
        }
        outcome.set_changed(changed);
        let status = (response.url.scheme != "file").then(|| i64::from(response.status));
        Ok(outcome.with("status_code", status).with("elapsed", self.elapsed()).msg(message))
    }

    fn download(&self, response: &mut HttpResponse, dest: &str) -> Result<TemporaryFile, Failure> {
        let directory = match self.args.nonempty("tmp_dest") {
            Some(directory) if !Path::new(directory).is_dir() => {
                let what = if Path::new(directory).exists() { "not a directory" } else { "does not exist" };
                return Err(self.failure(format!("{directory} {what}"), dest));
            }
            Some(directory) => PathBuf::from(directory),
            None => self.ctx.temporary_directory()?,
        };
        let mut file = TemporaryFile::new(&directory)?;
        file.write_all_from(self.ctx, &mut response.body)
            .map_err(|error| self.failure(error.to_string(), dest))?;
        Ok(file)
    }
}

fn local_file(url: &Url) -> io::Result<HttpResponse> {
    let file = File::open(url.file_path())?;
    let length = file.metadata()?.len();
    Ok(HttpResponse {
        status: 200,
        reason: "OK".into(),
        headers: vec![("Content-Length".into(), length.to_string())],
        url: url.clone(),
        endless: false,
        cookies: quorate_http::CookieJar::default(),
        body: http::ResponseBody::of(file),
    })
}

fn digest(algorithm: Option<Algorithm>, path: &str) -> Value {
    algorithm.and_then(|algorithm| algorithm.digest_file(path).ok()).map_or(Value::Null, Value::from)
}

/// A temporary file with a download; removed when this value is dropped.
pub(crate) struct TemporaryFile {
    path: PathBuf,
    file: File,
}

impl TemporaryFile {
    fn new(directory: &Path) -> Result<TemporaryFile, Failure> {
        use std::os::unix::fs::OpenOptionsExt as _;
        static COUNTER: AtomicU64 = AtomicU64::new(0);
        let number = COUNTER.fetch_add(1, Ordering::Relaxed);
        let path = directory.join(format!(".quorate-download-{}-{number}", std::process::id()));
        let opened = File::options().write(true).read(true).create_new(true).mode(0o600).open(&path);
        let file =
            opened.map_err(|error| files::io_failure("could not create", &path.to_string_lossy(), &error))?;
        Ok(TemporaryFile { path, file })
    }

    fn write_all_from(&mut self, ctx: &Ctx, from: &mut impl io::Read) -> io::Result<()> {
        let mut chunk = vec![0; 64 * 1024];
        loop {
            if ctx.cancel.is_cancelled() {
                return Err(io::Error::other("cancelled"));
            }
            match from.read(&mut chunk) {
                Ok(0) => return Ok(()),
                Ok(count) => self.file.write_all(&chunk[..count])?,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) if error.kind() == io::ErrorKind::TimedOut => {
                    return Err(io::Error::other("Connection failure: timed out"));
                }
                Err(error) => return Err(error),
            }
        }
    }

    /// The path of the file.
    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    /// Adds an extension to the file's name.
    fn with_extension(mut self, extension: &str) -> Result<TemporaryFile, Failure> {
        let named = self.path.with_extension(extension);
        std::fs::rename(&self.path, &named)
            .map_err(|error| files::io_failure("could not rename", &self.path.to_string_lossy(), &error))?;
        self.path = named;
        Ok(self)
    }

    /// Copies the file to its destination, which is replaced atomically.
    fn copy_to(&self, dest: &str, wanted: &WantedAttributes) -> Result<(), Failure> {
        let mut replacement = files::Replacement::of(dest, wanted)?;
        let copy = File::open(&self.path).and_then(|mut from| io::copy(&mut from, replacement.file()));
        copy.map_err(|error| files::io_failure("could not write", dest, &error))?;
        replacement.commit()
    }
}

impl Drop for TemporaryFile {
    fn drop(&mut self) {
        std::fs::remove_file(&self.path).ok(); // errors do not matter: it is in a directory for temporary files
    }
}

/// Downloads a package for another module. Package managers accept only files with the usual `extension`. The file is
/// removed when the returned value is dropped.
pub(crate) fn fetch_package(ctx: &Ctx, url: &str, extension: &str) -> Result<TemporaryFile, Failure> {
    fetch_file(ctx, url, true)?.with_extension(extension)
}

/// The same for any file. With `verifies`, the certificate of the server has to be trusted.
pub(crate) fn fetch_file(ctx: &Ctx, url: &str, verifies: bool) -> Result<TemporaryFile, Failure> {
    let failed = |why: String| Failure::new(format!("Failure downloading {url}, {why}"));
    let mut request = web::plain_request(ctx, url);
    request.tls.insecure |= !verifies;
    let mut response = http::fetch(&request).map_err(|trouble| failed(trouble.to_string()))?;
    if !response.is_good() {
        return Err(failed(response.message()));
    }
    let mut file = TemporaryFile::new(&ctx.temporary_directory()?)?;
    file.write_all_from(ctx, &mut response.body).map_err(|error| failed(error.to_string()))?;
    Ok(file)
}
