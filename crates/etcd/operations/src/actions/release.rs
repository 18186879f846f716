//! `etcd_release`: gets the programs of an official etcd release, and stores them on the controller.
//!
//! In: a release, and the source of its tarballs: a URL, a directory, or files. Out: the unpacked programs in a cache.
//!
//! **Invariant:** a directory of the cache with its final name is complete, and comes from a tarball that matches its
//! checksum in `SHA256SUMS`, if that has one. A release of `releases.toml` is also the official tarball, or one whose checksum the user names.
//!
//! Not here: which releases a minor version can mean ([`minor`]), copying the programs to hosts, and which of them a member runs (role `etcd`).

mod error;
mod meter;
mod minor;

use super::checked;
use quorate_http::{self as http, HttpRequest};
use quorate_module::files::Algorithm;
use quorate_observe::EtcdCall;
use quorate_planner::known::KNOWN;
use quorate_run::task::TaskFailure;
use quorate_value::{Dict, Value, dict};
use std::collections::HashMap;
use std::fs::File;
use std::io::{self, Read as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use error::{ReadError, ReleaseError};

/// Programs of a release. Releases before 3.5 have no `etcdutl`.
const PROGRAMS: &[&str] = &["etcd", "etcdctl", "etcdutl"];
const SUMS: &str = "SHA256SUMS";
/// Names the checksums of own builds for all projects of a machine. It may have the content of a `SHA256SUMS`.
const CHECKSUMS: &str = "QUORATE_ETCD_CHECKSUMS";

/// The time before the second attempt of a download. The third one follows after twice as long.
const RETRY_PAUSE: Duration = Duration::from_secs(2);

pub(super) async fn release(call: &EtcdCall<'_>) -> Result<Dict, TaskFailure> {
    let args = checked(call)?;
    let find = |name: &str| {
        quorate_vars::render::find_file(call.scope, "files", name).map_err(|searched| {
            let places: Vec<String> = searched.iter().map(|path| path.display().to_string()).collect();
            TaskFailure::action(format!(
                "cannot find {name} on the controller; searched: {}",
                places.join(", ")
            ))
        })
    };
    let (files, url) = (args.strings("files"), args.text("url"));
    let source = if !files.is_empty() {
        Source::Files(files.iter().map(|name| find(name)).collect::<Result<_, _>>()?)
    } else if url.contains("://") {
        match url.strip_prefix("file://") {
            Some(path) => Source::Folder(PathBuf::from(path)),
            None => Source::Web(url.trim_end_matches('/').to_owned()),
        }
    } else {
        Source::Folder(find(url)?)
    };
    let mut environment: HashMap<String, String> = std::env::vars_os()
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)))
        .filter(|(name, _)| name.to_lowercase().ends_with("_proxy") || name.starts_with("SSL_CERT_"))
        .collect();
    environment.extend(call.environment.iter().cloned());
    let mut checksums = args.strings("checksums");
    checksums.extend(std::env::var(CHECKSUMS).unwrap_or_default().split_whitespace().map(str::to_owned));
    let wanted = ReleaseRequest {
        version: args.text("version").trim().trim_start_matches('v').to_owned(),
        architecture: architecture(args.nonempty("machine").unwrap_or(std::env::consts::ARCH).trim())
            .to_owned(),
        source,
        cache: args
            .nonempty("cache")
            .map_or_else(|| quorate_vars::shipped::cache().join("etcd"), PathBuf::from),
        checksums,
        check: call.check,
        environment,
        meter: Arc::default(),
    };

    let (meter, what) = (wanted.meter.clone(), format!("downloading etcd {}", wanted.version));
    let mut thread = tokio::task::spawn_blocking(move || wanted.get_patiently(RETRY_PAUSE));
    let found = quorate_observe::transfer::watched(call.run, &what, || meter.bytes(), &mut thread).await;
    if found.is_err() {
        // The thread deletes its partial file.
        meter.cancel.cancel();
        thread.await.ok();
    }
    found?.map_err(|error| TaskFailure::action(error.to_string()))?.map_err(|error| {
        let mut failure = TaskFailure::action(error.to_string());
        let is_damaged = matches!(error, ReleaseError::Damaged { .. } | ReleaseError::NotOfficial { .. });
        failure.result.insert("is_damaged", is_damaged);
        failure
    })
}

/// The name of an architecture on etcd's release page.
fn architecture(machine: &str) -> &str {
    match machine {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        other => other,
    }
}

enum Source {
    /// The part of the URL before `/vX.Y.Z/`.
    Web(String),
    /// A directory with the same layout.
    Folder(PathBuf),
    /// Tarballs with the file names of the release page.
    Files(Vec<PathBuf>),
}

struct ReleaseRequest {
    version: String,
    architecture: String,
    source: Source,
    cache: PathBuf,
    /// Those of builds that may take the place of an official tarball.
    checksums: Vec<String>,
    check: bool,
    environment: HashMap<String, String>,
    meter: Arc<meter::Meter>,
}

impl ReleaseRequest {
    fn get_patiently(&self, pause: Duration) -> Result<Dict, ReleaseError> {
        for pause in [pause, 2 * pause] {
            match self.get() {
                Err(error) if error.may_pass() && !self.meter.cancel.is_cancelled() => {
                    std::thread::sleep(pause);
                }
                outcome => return outcome,
            }
        }
        self.get()
    }

    fn get(&self) -> Result<Dict, ReleaseError> {
        match &self.source {
            Source::Files(files) => self.read_file(files),
            Source::Folder(folder) => {
                let there = minor::in_folder(folder)?;
                let read = |version: &str| {
                    let folder = folder.join(format!("v{version}"));
                    self.read_page(version, &folder.display().to_string(), |name| {
                        Ok(Box::new(File::open(folder.join(name))?))
                    })
                };
                self.read_newest(&there, read).map_err(|error| match error.absent_release() {
                    Some(version) if !there.iter().any(|it| it == version) => ReleaseError::NotInFolder {
                        folder: folder.display().to_string(),
                        version: version.to_owned(),
                        there,
                    },
                    _ => error,
                })
            }
            Source::Web(url) => self.read_newest(&[], |version| {
                let page = format!("{url}/v{version}");
                self.read_page(version, &without_password(&page), |name| {
                    self.download(&format!("{page}/{name}"))
                })
            }),
        }
    }

    /// Gets the newest release that the version can mean, and that the source has. A source that can be listed has those in `there`.
    fn read_newest(
        &self,
        there: &[String],
        read: impl Fn(&str) -> Result<Dict, ReleaseError>,
    ) -> Result<Dict, ReleaseError> {
        let mut absent = None;
        for version in minor::meanings(&self.version) {
            match read(&version) {
                Ok(mut result) => {
                    let warnings =
                        minor::warnings(&self.version, &version, there, jiff::ZonedDateTime::now().date());
                    if !warnings.is_empty() {
                        result.insert("warnings", warnings.iter().map(Value::from).collect::<Value>());
                    }
                    return Ok(result);
                }
                Err(error) if error.absent_release().is_some() => absent = absent.or(Some(error)),
                Err(error) => return Err(error),
            }
        }
        Err(absent.unwrap_or_else(|| ReleaseError::NotFullVersion(self.version.clone())))
    }

    fn read_page(
        &self,
        version: &str,
        page: &str,
        read: impl Fn(&str) -> Result<Box<dyn io::Read>, ReadError>,
    ) -> Result<Dict, ReleaseError> {
        let folder = self.cache.join(format!("v{version}")).join(format!("linux-{}", self.architecture));
        let _lock = if self.check { None } else { Some(self.lock()?) };
        if let Some(programs) = complete(&folder) {
            return Ok(self.result(version, &programs, false));
        }
        let mut sums = String::new();
        read(SUMS)
            .map_err(|why| ReleaseError::NoChecksums { version: version.into(), page: page.into(), why })?
            .take(1 << 20)
            .read_to_string(&mut sums)
            .map_err(ReleaseError::at(format!("{page}/{SUMS}")))?;
        let name = format!("etcd-v{version}-linux-{}.tar.gz", self.architecture);
        let released = architectures(&sums, version);
        if released.is_empty() {
            return Err(ReleaseError::NotChecksums { version: version.into(), page: page.into() });
        }
        let Some(sum) = sum_of(&sums, &name) else {
            let architecture = self.architecture.clone();
            return Err(ReleaseError::OtherArchitectures {
                version: version.into(),
                architecture,
                page: page.into(),
                released,
            });
        };
        if self.check {
            return Ok(self.result(version, &planned(&folder), true));
        }
        let tarball = tempfile::Builder::new()
            .prefix(".tarball-")
            .tempfile_in(&self.cache)
            .map_err(ReleaseError::at(self.cache.display()))?;
        let url = format!("{page}/{name}");
        io::copy(&mut read(&name).map_err(ReleaseError::at(&url))?, &mut tarball.as_file())
            .map_err(|why| ReleaseError::Interrupted { url: url.clone(), why })?;
        self.verify(&digest(tarball.path())?, version, Some(&sum), &url)?;
        let programs = self.unpack(tarball.path(), &folder, &url)?;
        Ok(self.result(version, &programs, true))
    }

    fn read_file(&self, files: &[PathBuf]) -> Result<Dict, ReleaseError> {
        let ending = format!("-linux-{}.tar.gz", self.architecture);
        let named = |path: &Path| {
            let name = path.file_name()?.to_str()?;
            Some((name.to_owned(), name.strip_prefix("etcd-v")?.strip_suffix(&ending)?.to_owned()))
        };
        let fits = |version: &str| {
            self.version.is_empty()
                || version == self.version
                || version.starts_with(&format!("{}.", self.version))
        };
        let found = files
            .iter()
            .find_map(|path| named(path).filter(|(_, version)| fits(version)).map(|found| (path, found)));
        let Some((path, (name, version))) = found else {
            let release =
                if self.version.is_empty() { "vX.Y.Z".into() } else { format!("v{}", self.version) };
            let given = files.iter().map(|path| path.display().to_string()).collect();
            return Err(ReleaseError::NotInFiles { release, ending, given });
        };
        let shown = path.display().to_string();
        let has = digest(path)?;
        let beside =
            std::fs::read_to_string(path.with_file_name(SUMS)).ok().and_then(|sums| sum_of(&sums, &name));
        self.verify(&has, &version, beside.as_deref(), &shown)?;
        // a custom build may have the same version as another one, so the directory's name has a part of the checksum
        let short: String = has.chars().take(12).collect();
        let folder =
            self.cache.join(format!("v{version}")).join(format!("linux-{}-{short}", self.architecture));
        if let Some(programs) = complete(&folder) {
            return Ok(self.result(&version, &programs, false));
        }
        if self.check {
            return Ok(self.result(&version, &planned(&folder), true));
        }
        let _lock = self.lock()?;
        let programs = self.unpack(path, &folder, &shown)?;
        Ok(self.result(&version, &programs, true))
    }

    /// Compares the checksum that the tarball of this version `has` with the one `beside` it, and with the official one.
    fn verify(
        &self,
        has: &str,
        version: &str,
        beside: Option<&str>,
        shown: &str,
    ) -> Result<(), ReleaseError> {
        let differs = |sum: &&str| !has.eq_ignore_ascii_case(sum);
        let (shown, is_named) = (shown.to_owned(), self.checksums.iter().any(|sum| !differs(&sum.as_str())));
        if let Some(wanted) = beside.filter(differs) {
            return Err(ReleaseError::Damaged { shown, has: has.to_owned(), wanted: wanted.to_owned() });
        }
        match KNOWN.etcd.checksum(version, &self.architecture).filter(differs) {
            Some(official) if !is_named => {
                Err(ReleaseError::NotOfficial { shown, has: has.to_owned(), official })
            }
            _ => Ok(()),
        }
    }

    /// Waits until no other host or run uses the cache, so that a tarball is downloaded only once.
    fn lock(&self) -> Result<File, ReleaseError> {
        let io = |why: io::Error| ReleaseError::Cache { folder: self.cache.display().to_string(), why };
        std::fs::create_dir_all(&self.cache).map_err(io)?;
        let path = self.cache.join(".lock");
        let file = File::options().create(true).truncate(false).write(true).open(path).map_err(io)?;
        file.lock().map_err(io)?;
        Ok(file)
    }

    fn unpack(&self, tarball: &Path, folder: &Path, shown: &str) -> Result<Vec<PathBuf>, ReleaseError> {
        self.unpack_programs(tarball, folder).map_err(ReleaseError::at(shown))?;
        complete(folder).ok_or_else(|| ReleaseError::NoPrograms(shown.to_owned()))
    }

    /// Unpacks the programs of a tarball. An existing directory is replaced only if the tarball has them.
    fn unpack_programs(&self, tarball: &Path, folder: &Path) -> io::Result<()> {
        let parent = folder.parent().unwrap_or(&self.cache);
        std::fs::create_dir_all(parent)?;
        let part = tempfile::Builder::new().prefix(".unpacked-").tempdir_in(parent)?;
        let mut archive = tar::Archive::new(flate2::read::MultiGzDecoder::new(File::open(tarball)?));
        for entry in archive.entries()? {
            let mut entry = entry?;
            let name =
                entry.path()?.file_name().and_then(|name| name.to_str()).unwrap_or_default().to_owned();
            if !PROGRAMS.contains(&name.as_str()) || !entry.header().entry_type().is_file() {
                continue;
            }
            let mut file =
                File::options().write(true).create_new(true).mode(0o755).open(part.path().join(name))?;
            io::copy(&mut entry, &mut file)?;
            file.sync_all()?;
        }
        if complete(part.path()).is_none() {
            return Ok(());
        }
        if folder.exists() {
            std::fs::remove_dir_all(folder)?;
        }
        std::fs::rename(part.keep(), folder)?;
        File::open(parent)?.sync_all()
    }

    fn download(&self, url: &str) -> Result<Box<dyn io::Read>, ReadError> {
        let request = HttpRequest {
            timeout: Duration::from_secs(30),
            proxy_environment: Some(self.environment.clone()),
            tls: http::TlsOptions::of_environment(|name| self.environment.get(name).cloned()),
            decompress: false,
            cancel: self.meter.cancel.clone(),
            ..HttpRequest::get(url)
        };
        let response = http::fetch(&request)?;
        if !response.is_good() {
            return Err(ReadError::Status { code: response.status, message: response.message() });
        }
        Ok(self.meter.clone().body(response))
    }

    fn result(&self, version: &str, programs: &[PathBuf], changed: bool) -> Dict {
        let programs = programs.iter().map(|path| Value::from(path.display().to_string()));
        dict! {
            "changed" => changed, "version" => version, "architecture" => &self.architecture,
            "programs" => programs.collect::<Value>(),
        }
    }
}

fn without_password(url: &str) -> String {
    match url.split_once("://") {
        Some((scheme, rest)) => {
            let end = rest.find('/').unwrap_or(rest.len());
            let start = rest[..end].rfind('@').map_or(0, |at| at + 1);
            format!("{scheme}://{}", &rest[start..])
        }
        None => url.to_owned(),
    }
}

fn planned(folder: &Path) -> Vec<PathBuf> {
    PROGRAMS.iter().map(|name| folder.join(name)).collect()
}

/// The programs in a directory, if it has those that a member needs.
fn complete(folder: &Path) -> Option<Vec<PathBuf>> {
    let there: Vec<PathBuf> = planned(folder).into_iter().filter(|path| path.is_file()).collect();
    ["etcd", "etcdctl"].iter().all(|name| folder.join(name).is_file()).then_some(there)
}

fn digest(path: &Path) -> Result<String, ReleaseError> {
    let sha256 = Algorithm::named("sha256").ok_or_else(|| io::Error::other("SHA-256 is not available"));
    sha256.and_then(|sha256| sha256.digest_file(path)).map_err(ReleaseError::at(path.display()))
}

fn lines(sums: &str) -> impl Iterator<Item = (&str, &str)> {
    quorate_value::encoding::without_mark(sums).lines().filter_map(|line| {
        let (sum, name) = line.trim().split_once(char::is_whitespace)?;
        Some((sum, name.trim().trim_start_matches(['*', '.', '/'])))
    })
}

fn sum_of(sums: &str, name: &str) -> Option<String> {
    lines(sums).find(|(_, known)| *known == name).map(|(sum, _)| sum.to_owned())
}

fn architectures(sums: &str, version: &str) -> Vec<String> {
    let start = format!("etcd-v{version}-linux-");
    lines(sums)
        .filter_map(|(_, name)| Some(name.strip_prefix(&start)?.strip_suffix(".tar.gz")?.to_owned()))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Write as _;

    /// Creates a directory with the layout of the release page. The programs contain only their names.
    fn page(root: &Path, version: &str, architecture: &str) {
        let folder = root.join(format!("v{version}"));
        std::fs::create_dir_all(&folder).unwrap();
        let inside = format!("etcd-v{version}-linux-{architecture}");
        let file = folder.join(format!("{inside}.tar.gz"));
        let gzip = flate2::write::GzEncoder::new(File::create(&file).unwrap(), flate2::Compression::fast());
        let mut tar = tar::Builder::new(gzip);
        for name in ["README.md", "etcd", "etcdctl", "etcdutl"] {
            let text = format!("{name} {version}");
            let mut header = tar::Header::new_gnu();
            header.set_size(text.len() as u64);
            header.set_mode(0o755);
            header.set_cksum();
            tar.append_data(&mut header, format!("{inside}/{name}"), text.as_bytes()).unwrap();
        }
        tar.into_inner().unwrap().finish().unwrap();
        let mut sums = File::options().create(true).append(true).open(folder.join(SUMS)).unwrap();
        writeln!(sums, "{}  {inside}.tar.gz\r", digest(&file).unwrap()).unwrap();
    }

    fn wanted(version: &str, machine: &str, source: Source, cache: &Path) -> ReleaseRequest {
        ReleaseRequest {
            version: version.into(),
            architecture: architecture(machine).into(),
            source,
            cache: cache.join("cache"),
            checksums: Vec::new(),
            check: false,
            environment: HashMap::new(),
            meter: Arc::default(),
        }
    }

    /// The same for a release whose official checksum is known.
    fn own_build(version: &str, source: Source, root: &Path, cache: &Path) -> ReleaseRequest {
        let sums = minor::in_folder(root).unwrap().into_iter().map(|it| root.join(format!("v{it}/{SUMS}")));
        let sums: String = sums.map(|file| std::fs::read_to_string(file).unwrap()).collect();
        let checksums = sums.split_whitespace().map(str::to_owned).collect();
        ReleaseRequest { checksums, ..wanted(version, "x86_64", source, cache) }
    }

    /// Serves a folder below `/mirror`, and returns its address.
    fn serve(root: &Path) -> String {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let (address, root) = (listener.local_addr().unwrap().to_string(), root.to_owned());
        std::thread::spawn(move || {
            for stream in listener.incoming() {
                let mut stream = stream.unwrap();
                let lines = io::BufRead::lines(io::BufReader::new(&stream)).map(Result::unwrap);
                let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
                let path = head[0].split(' ').nth(1).unwrap().trim_start_matches("/mirror/");
                let (status, body) = std::fs::read(root.join(path))
                    .map_or(("404 Not Found", Vec::new()), |body| ("200 OK", body));
                let head = format!(
                    "HTTP/1.1 {status}\r\nContent-Length: {}\r\nConnection: close\r\n\r\n",
                    body.len()
                );
                stream.write_all(&[head.as_bytes(), &body].concat()).unwrap();
            }
        });
        format!("{address}/mirror")
    }

    #[test]
    fn minor_version_means_the_same_in_a_folder_and_on_a_server() {
        let known = minor::meanings("3.7");
        let (newest, oldest) = (known[0].as_str(), "3.7.1");
        for (there, expected) in [
            (vec![oldest, newest], Some(newest)),
            (vec![newest, "3.7.99"], Some(newest)),
            (vec!["3.7.0", oldest], Some(oldest)),
            (vec!["3.7.0", "3.7.99"], None),
        ] {
            let dir = tempfile::tempdir().unwrap();
            for version in &there {
                page(dir.path(), version, "amd64");
            }
            for source in
                [Source::Folder(dir.path().to_owned()), Source::Web(format!("http://{}", serve(dir.path())))]
            {
                let cache = tempfile::tempdir().unwrap();
                match own_build("3.7", source, dir.path(), cache.path()).get() {
                    Ok(got) => {
                        assert_eq!(Some(text(&got, "version").as_str()), expected, "{there:?}");
                        assert!(
                            expected == Some(newest) || text(&got, "warnings").contains(newest),
                            "{got:?}"
                        );
                    }
                    Err(error) => {
                        assert!(expected.is_none() && error.to_string().contains(newest), "{error}");
                    }
                }
            }
        }
    }

    fn text(result: &Dict, name: &str) -> String {
        quorate_value::str_of(result.get(name).unwrap())
    }

    #[test]
    fn release_of_a_folder_is_unpacked_once() {
        let dir = tempfile::tempdir().unwrap();
        for version in ["3.5.9", "3.5.16", "3.6.1"] {
            page(dir.path(), version, "arm64");
        }
        let folder = || Source::Folder(dir.path().to_owned());
        let first = wanted("3.5.16", "aarch64", folder(), dir.path()).get().unwrap();
        assert_eq!((text(&first, "version"), text(&first, "changed")), ("3.5.16".into(), "True".into()));
        let program = dir.path().join("cache/v3.5.16/linux-arm64/etcdutl");
        assert_eq!(std::fs::read_to_string(program).unwrap(), "etcdutl 3.5.16");
        assert_eq!(
            text(&wanted("3.5.16", "aarch64", folder(), dir.path()).get().unwrap(), "changed"),
            "False"
        );
        let none = wanted("3.7.0", "aarch64", folder(), dir.path()).get().unwrap_err().to_string();
        assert!(none.contains("has no etcd 3.7.0. It has 3.5.9, 3.5.16, 3.6.1"), "{none}");
        std::fs::write(dir.path().join("v3.5.9").join(SUMS), "<html>please log in</html>").unwrap();
        let page = wanted("3.5.9", "aarch64", folder(), dir.path()).get().unwrap_err().to_string();
        assert!(page.contains("is not the file of this release"), "{page}");
        let other = wanted("3.6.1", "riscv64", folder(), dir.path()).get().unwrap_err().to_string();
        assert!(
            other.starts_with("etcd 3.6.1 is not released for riscv64")
                && other.ends_with("lists Linux tarballs only for arm64"),
            "{other}"
        );
    }

    #[test]
    fn download_is_tried_again_while_the_server_is_unavailable() {
        let dir = tempfile::tempdir().unwrap();
        page(dir.path(), "3.6.1", "amd64");
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let root = dir.path().to_owned();
        std::thread::spawn(move || {
            for (status, stream) in [503, 200, 502, 200, 200].into_iter().zip(listener.incoming()) {
                let mut stream = stream.unwrap();
                let lines = io::BufRead::lines(io::BufReader::new(&stream)).map(Result::unwrap);
                let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
                let body = std::fs::read(root.join(&head[0].split(' ').nth(1).unwrap()[1..])).unwrap();
                let head = format!("HTTP/1.1 {status} X\r\nContent-Length: {}\r\n\r\n", body.len());
                stream.write_all(&[head.as_bytes(), &body].concat()).unwrap();
            }
        });

        let found = wanted("3.6.1", "x86_64", Source::Web(url), dir.path()).get_patiently(Duration::ZERO);
        assert_eq!(text(&found.unwrap(), "version"), "3.6.1");
    }

    #[test]
    fn each_machine_gets_the_programs_for_its_hardware() {
        let dir = tempfile::tempdir().unwrap();
        for architecture in ["amd64", "arm64"] {
            page(dir.path(), "3.6.1", architecture);
        }
        for (machine, architecture) in [("x86_64", "amd64"), ("aarch64", "arm64")] {
            let source = Source::Folder(dir.path().to_owned());
            let got = wanted("3.6.1", machine, source, dir.path()).get().unwrap();
            assert_eq!(text(&got, "architecture"), architecture);
            assert!(
                text(&got, "programs").contains(&format!("/v3.6.1/linux-{architecture}/etcd")),
                "{got:?}"
            );
        }
    }

    #[test]
    fn release_with_a_wrong_checksum_leaves_nothing_in_the_cache() {
        let dir = tempfile::tempdir().unwrap();
        page(dir.path(), "3.5.16", "amd64");
        let tarball = dir.path().join("v3.5.16/etcd-v3.5.16-linux-amd64.tar.gz");
        File::options().append(true).open(&tarball).unwrap().write_all(b"x").unwrap();
        let folder = wanted("3.5.16", "x86_64", Source::Folder(dir.path().to_owned()), dir.path())
            .get()
            .unwrap_err()
            .to_string();
        assert!(folder.contains("is damaged"), "{folder}");
        let file =
            wanted("", "x86_64", Source::Files(vec![tarball]), dir.path()).get().unwrap_err().to_string();
        assert!(file.contains("is damaged"), "{file}");
        assert!(!dir.path().join("cache/v3.5.16").exists());
    }

    #[test]
    fn tested_release_is_the_official_tarball_or_one_whose_checksum_is_named() {
        let dir = tempfile::tempdir().unwrap();
        for version in &["3.5", "3.6", "3.7"].map(|minor| minor::meanings(minor).remove(0)) {
            for machine in ["amd64", "arm64"] {
                page(dir.path(), version, machine);
                let tarball = dir.path().join(format!("v{version}/etcd-v{version}-linux-{machine}.tar.gz"));
                let sources = [Source::Folder(dir.path().to_owned()), Source::Files(vec![tarball.clone()])];

                for source in sources {
                    let mut request = wanted(version, machine, source, dir.path());
                    request.checksums = vec!["0".repeat(64)];
                    let refusal = request.get().unwrap_err();
                    assert!(matches!(refusal, ReleaseError::NotOfficial { .. }), "{refusal}");

                    request.checksums.push(digest(&tarball).unwrap().to_uppercase());
                    assert_eq!(text(&request.get().unwrap(), "changed"), "True");
                }
            }
        }
    }

    #[test]
    fn check_mode_of_a_release_finds_mistakes_and_writes_nothing() {
        let dir = tempfile::tempdir().unwrap();
        page(dir.path(), "3.5.16", "amd64");
        let mut job = wanted("3.5.16", "x86_64", Source::Folder(dir.path().to_owned()), dir.path());
        job.check = true;
        assert_eq!(text(&job.get().unwrap(), "changed"), "True");
        job.version = "3.5.17".into();
        job.get().unwrap_err();
        assert!(!dir.path().join("cache").exists());
    }

    #[test]
    fn release_is_downloaded_by_its_whole_version_and_a_password_is_not_shown() {
        let dir = tempfile::tempdir().unwrap();
        page(dir.path(), "3.5.16", "amd64");
        let address = serve(dir.path());
        let web = |user: &str| Source::Web(format!("http://{user}{address}"));
        assert_eq!(
            text(&wanted("3.5.16", "x86_64", web(""), dir.path()).get().unwrap(), "architecture"),
            "amd64"
        );
        let missing =
            wanted("3.5.99", "x86_64", web("me:hidden@"), dir.path()).get().unwrap_err().to_string();
        assert!(
            missing.contains("/mirror/v3.5.99/SHA256SUMS: HTTP Error 404") && !missing.contains("hidden"),
            "{missing}"
        );
        assert!(
            wanted("3.4", "x86_64", web(""), dir.path())
                .get()
                .unwrap_err()
                .to_string()
                .contains("full version")
        );
        let minor = wanted("3.6", "x86_64", web(""), dir.path()).get().unwrap_err().to_string();
        assert!(minor.starts_with(&format!("cannot get etcd {}", minor::meanings("3.6")[0])), "{minor}");
    }
}
