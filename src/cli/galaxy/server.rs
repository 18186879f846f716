//! Asks Galaxy servers for roles (API v1) and collections (v3 and v2), and downloads files.
//!
//! In: `--server`, or the sections `[galaxy]` and `[galaxy_server.NAME]` with their environment variables. Out: versions,
//! dependencies, and files.
//!
//! **Invariant:** a token or password goes only to the scheme, host and port of the server that it is for.
//!
//! Not supported: signatures of collections. With a keyring in the settings, nothing is taken from a server.

use super::Args;
use super::version::Version;
use crate::cli::error::CommandError;
use quorate_http::{HttpRequest, HttpResponse, Url, fetch};
use quorate_playbook::settings::Settings;
use quorate_value::{Value, quote, str_of};
use std::cell::OnceCell;
use std::collections::HashSet;
use std::io::Read as _;
use std::path::Path;
use std::time::Duration;

const LARGEST_ANSWER: u64 = 32 << 20;

/// The servers of a command. Nothing is read or asked until a server is needed.
pub(super) struct Servers<'a> {
    args: &'a Args,
    settings: &'a Settings,
}

impl<'a> Servers<'a> {
    pub(super) fn new(args: &'a Args, settings: &'a Settings) -> Self {
        Servers { args, settings }
    }

    /// The servers to ask for `wanted`, in order. `own` is the one that its requirement names.
    pub(super) fn list(&self, wanted: &str, own: Option<&str>) -> Result<Vec<Server>, CommandError> {
        self.require_network(wanted)?;
        let names = self.settings.list("GALAXY_SERVER_LIST");
        let Some(given) = own.or(self.args.server.as_deref()) else {
            if names.is_empty() {
                let server = self.general("server").ok_or_else(|| {
                    CommandError::start(format!(
                        "{wanted} comes from a Galaxy server, but none is set: pass --server URL, or set `server` \
                         under [galaxy] in ansible.cfg"
                    ))
                })?;
                return Ok(vec![self.at(&server)?]);
            }
            return names.iter().map(|name| self.named(name)).collect();
        };
        let has_url = |name: &str| {
            self.of(name, "url").is_some_and(|url| url.trim_end_matches('/') == given.trim_end_matches('/'))
        };
        let known = names.iter().find(|name| *name == given || has_url(name));
        Ok(vec![known.map_or_else(|| self.at(given), |name| self.named(name))?])
    }

    /// Downloads a file that a requirement names by its URL.
    pub(super) fn download(&self, url: &str, to: &Path) -> Result<(), CommandError> {
        let server = self.at(url)?;
        self.require_network(&server.url.text())?;
        server.download(&server.url, to)
    }

    /// Fails if the settings demand signatures.
    pub(super) fn require_no_signatures(&self) -> Result<(), CommandError> {
        let is_off = self.general("disable_gpg_verify").is_some_and(|text| is_true(&text));
        if self.general("gpg_keyring").is_some() && !is_off {
            return Err(CommandError::start(
                "`gpg_keyring` is set, but Quorate does not check signatures; install this collection with ansible-core",
            ));
        }
        Ok(())
    }

    fn require_network(&self, wanted: &str) -> Result<(), CommandError> {
        if self.args.offline {
            return Err(CommandError::start(format!(
                "{wanted} has to be downloaded, which --offline forbids: pass a tarball, a directory or a git+URL"
            )));
        }
        Ok(())
    }

    fn setting(&self, variable: &str, section: &str, key: &str) -> Option<String> {
        let written = || self.settings.written(section, key).map(str::to_owned);
        quorate_playbook::environment(&variable.to_uppercase())
            .or_else(written)
            .filter(|text| !text.is_empty())
    }

    fn general(&self, key: &str) -> Option<String> {
        self.setting(&format!("ansible_galaxy_{key}"), "galaxy", key)
    }

    fn of(&self, name: &str, key: &str) -> Option<String> {
        self.setting(&format!("ansible_galaxy_server_{name}_{key}"), &format!("galaxy_server.{name}"), key)
    }

    fn at(&self, written: &str) -> Result<Server, CommandError> {
        let Some(mut url) = Url::parse(written).filter(|url| matches!(url.scheme.as_str(), "http" | "https"))
        else {
            return Err(CommandError::start(
                "a server or download needs a URL with http or https, or a name in `server_list`",
            ));
        };
        let ignores_certs = self.setting("ansible_galaxy_ignore", "galaxy", "ignore_certs");
        Ok(Server {
            login: url
                .take_credentials()
                .inspect(|(_, password)| quorate_playbook::secrets::register_password(password)),
            url,
            token: None,
            token_service: None,
            authorization: OnceCell::new(),
            is_unchecked: self.args.ignore_certs || ignores_certs.is_some_and(|text| is_true(&text)),
            timeout: seconds(self.general("server_timeout")).unwrap_or(Duration::from_mins(1)),
            api: OnceCell::new(),
        })
    }

    fn named(&self, name: &str) -> Result<Server, CommandError> {
        let no_url = || {
            CommandError::start(format!("the server `{name}` has no `url`: set it in [galaxy_server.{name}]"))
        };
        let server = self.at(&self.of(name, "url").ok_or_else(no_url)?)?;
        let secret =
            |key| self.of(name, key).inspect(|text| quorate_playbook::secrets::register_password(text));
        let login = self.of(name, "username").map(|user| (user, secret("password").unwrap_or_default()));
        let client = self.of(name, "client_id").unwrap_or_else(|| "cloud-services".into());
        let is_unchecked =
            self.of(name, "validate_certs").map_or(server.is_unchecked, |text| !is_true(&text));
        Ok(Server {
            login: login.or(server.login),
            token: secret("token"),
            token_service: self.of(name, "auth_url").map(|url| (url, client)),
            is_unchecked: self.args.ignore_certs || is_unchecked,
            timeout: seconds(self.of(name, "timeout")).unwrap_or(server.timeout),
            ..server
        })
    }
}

fn is_true(text: &str) -> bool {
    Value::from(text).to_bool_loose() == Some(true)
}

fn seconds(text: Option<String>) -> Option<Duration> {
    text?.parse().ok().map(Duration::from_secs)
}

/// A version of a role or of a collection on a server.
pub(super) struct Release {
    pub(super) version: String,
    pub(super) url: Url,
    pub(super) sha256: Option<String>,
    pub(super) dependencies: Vec<(String, String)>,
}

pub(super) struct Server {
    url: Url,
    login: Option<(String, String)>,
    token: Option<String>,
    /// The URL that exchanges the token for a short-lived one (`auth_url`), and the ID of the client.
    token_service: Option<(String, String)>,
    authorization: OnceCell<String>,
    is_unchecked: bool,
    timeout: Duration,
    /// The URL of the API, and the paths of its versions below it.
    api: OnceCell<(String, Value)>,
}

impl Server {
    /// A role with the name `OWNER.NAME`, in this version or else its newest. `None` if the server has no such role.
    pub(super) fn role(
        &self,
        full_name: &str,
        wanted: Option<&str>,
    ) -> Result<Option<Release>, CommandError> {
        let (Some((owner, name)), Some(api)) = (full_name.rsplit_once('.'), self.api(&["v1"])?) else {
            return Ok(None);
        };
        let search = format!(
            "{api}roles/?owner__username={}&name={}",
            quote::url(owner, true),
            quote::url(name, true)
        );
        let Some(role) = self.pages(&search)?.into_iter().next() else { return Ok(None) };
        let versions = self
            .pages(&format!("{api}roles/{}/versions/?page_size=50", text(&role, "id").unwrap_or_default()))?;
        let names: Vec<String> = versions.iter().filter_map(|version| text(version, "name")).collect();
        let branch = text(&role, "github_branch").unwrap_or_else(|| "master".into());
        let version = match wanted {
            None => names.iter().max_by_key(|name| Version::parse(name)).cloned().unwrap_or(branch),
            Some(wanted)
                if names.is_empty() || wanted == branch || names.iter().any(|name| name == wanted) =>
            {
                wanted.to_owned()
            }
            Some(wanted) => {
                return Err(CommandError::start(format!(
                    "{full_name} has no version {wanted}; it has {}",
                    names.join(", ")
                )));
            }
        };
        let listed = versions.iter().find(|listed| text(listed, "name").as_ref() == Some(&version));
        let url = listed.and_then(|listed| text(listed, "download_url")).unwrap_or_else(|| {
            let [user, repository] =
                ["github_user", "github_repo"].map(|key| text(&role, key).unwrap_or_default());
            format!("https://github.com/{user}/{repository}/archive/{version}.tar.gz")
        });
        Ok(Some(Release { version, url: self.link(&url)?, sha256: None, dependencies: Vec::new() }))
    }

    /// The versions of a collection; none if the server does not have it.
    pub(super) fn collection_versions(&self, name: &str) -> Result<Vec<String>, CommandError> {
        let Some(url) = self.collection_url(name)? else { return Ok(Vec::new()) };
        Ok(self
            .pages(&format!("{url}?limit=100"))?
            .iter()
            .filter_map(|listed| text(listed, "version"))
            .collect())
    }

    pub(super) fn collection(&self, name: &str, version: &str) -> Result<Release, CommandError> {
        let url =
            format!("{}{}/", self.collection_url(name)?.unwrap_or_default(), quote::url(version, false));
        let about = self.json(&self.link(&url)?)?.unwrap_or_default();
        let download = text(&about, "download_url");
        let download = download
            .ok_or_else(|| CommandError::start(format!("{url} names no file of {name}:{version}")))?;
        let dependencies = about.get("metadata").and_then(|metadata| metadata.get("dependencies")?.as_dict());
        Ok(Release {
            version: version.to_owned(),
            url: self.link(&download)?,
            sha256: about.get("artifact").and_then(|artifact| text(artifact, "sha256")),
            dependencies: dependencies
                .into_iter()
                .flatten()
                .map(|(name, range)| (name.json_text().into_owned(), str_of(range)))
                .collect(),
        })
    }

    pub(super) fn download(&self, url: &Url, to: &Path) -> Result<(), CommandError> {
        let mut response = self.get(url)?.ok_or_else(|| failed(url, "there is no such file"))?;
        let copied =
            std::fs::File::create(to).and_then(|mut file| std::io::copy(&mut response.body, &mut file));
        copied.map(drop).map_err(|error| failed(url, quorate_playbook::os::plain_io(&error)))
    }

    fn collection_url(&self, name: &str) -> Result<Option<String>, CommandError> {
        Ok(self
            .api(&["v3", "v2"])?
            .map(|api| format!("{api}collections/{}/versions/", name.replace('.', "/"))))
    }

    /// The URL of the first of these versions of the API that the server has.
    fn api(&self, versions: &[&str]) -> Result<Option<String>, CommandError> {
        let (base, paths) = match self.api.get() {
            Some(known) => known,
            None => self.find_api().map(|found| self.api.get_or_init(|| found))?,
        };
        let path = versions.iter().find_map(|version| text(paths, version));
        Ok(path.map(|path| format!("{base}{}/", path.trim_matches('/'))))
    }

    /// The API is at the server's URL, or at `api/` below it.
    fn find_api(&self) -> Result<(String, Value), CommandError> {
        let own = format!("{}/", self.url.text().trim_end_matches('/'));
        let mut first_error = None;
        for base in [own.clone(), own + "api/"] {
            match self.json(&self.link(&base)?).map(|answer| answer?.get("available_versions").cloned()) {
                Ok(Some(paths)) => return Ok((base, paths)),
                Ok(None) => {}
                Err(error) => first_error = first_error.or(Some(error)),
            }
        }
        Err(first_error.unwrap_or_else(|| failed(&self.url, "it is not a Galaxy server; check its URL")))
    }

    /// The entries of all pages of a list.
    fn pages(&self, first: &str) -> Result<Vec<Value>, CommandError> {
        let (mut entries, mut seen) = (Vec::new(), HashSet::new());
        let mut next = Some(self.link(first)?);
        while let Some(url) = next.take().filter(|url| seen.insert(url.text())) {
            let page = self.json(&url)?.unwrap_or_default();
            let listed =
                ["data", "results"].iter().find_map(|key| page.get(key)?.as_list()).unwrap_or_default();
            entries.extend_from_slice(listed);
            let link = page.get("links").and_then(|links| text(links, "next"));
            let link = link.or_else(|| text(&page, "next_link")).or_else(|| text(&page, "next"));
            next = link.filter(|_| !listed.is_empty()).and_then(|link| url.join(&link));
        }
        Ok(entries)
    }

    fn link(&self, reference: &str) -> Result<Url, CommandError> {
        let url = self.url.join(reference).filter(|url| matches!(url.scheme.as_str(), "http" | "https"));
        url.ok_or_else(|| failed(&self.url, "it names a file with an invalid URL"))
    }

    /// The answer at a URL; `None` if there is none, or if it is not JSON.
    fn json(&self, url: &Url) -> Result<Option<Value>, CommandError> {
        self.get(url)?.map_or(Ok(None), |response| read_json(url, response))
    }

    /// The response at a URL; `None` if there is nothing.
    fn get(&self, url: &Url) -> Result<Option<HttpResponse>, CommandError> {
        let mut request = self.request(url);
        if (&url.scheme, &url.host, url.port) == (&self.url.scheme, &self.url.host, self.url.port) {
            (request.credentials, request.force_basic_auth) = (self.login.clone(), true);
            request.headers.extend(self.authorization()?.map(|value| ("Authorization".to_owned(), value)));
        }
        let response = fetch(&request).map_err(|error| failed(url, error))?;
        match response.status {
            404 => Ok(None),
            401 | 403 => Err(failed(
                url,
                response.message() + "; check `token` or `password` in the section of this server",
            )),
            _ if response.is_good() => Ok(Some(response)),
            _ => Err(failed(url, response.message())),
        }
    }

    fn request(&self, url: &Url) -> HttpRequest {
        let mut request = HttpRequest::get(&url.text());
        (request.timeout, request.tls.insecure) = (self.timeout, self.is_unchecked);
        request.agent = format!("ansible-galaxy (quorate {})", env!("CARGO_PKG_VERSION"));
        request.proxy_environment = Some(quorate_vars::proxy_variables());
        request
    }

    /// The header for the token, if the server has one.
    fn authorization(&self) -> Result<Option<String>, CommandError> {
        let Some(token) = self.token.as_ref().filter(|_| self.login.is_none()) else { return Ok(None) };
        let Some((service, client)) = &self.token_service else { return Ok(Some(format!("Token {token}"))) };
        if let Some(known) = self.authorization.get() {
            return Ok(Some(known.clone()));
        }
        let url = self.link(service)?;
        let mut request = self.request(&url);
        request.method = "POST".into();
        request.headers.push(("Content-Type".into(), "application/x-www-form-urlencoded".into()));
        let [client, token] = [client, token].map(|text| quote::url(text, true));
        request.body =
            Some(format!("grant_type=refresh_token&client_id={client}&refresh_token={token}").into());
        let answer = read_json(&url, fetch(&request).map_err(|error| failed(&url, error))?)?;
        let access = answer.and_then(|answer| text(&answer, "access_token"));
        let access = access.ok_or_else(|| failed(&url, "it does not accept the token; get a new one"))?;
        quorate_playbook::secrets::register_password(&access);
        Ok(Some(self.authorization.get_or_init(|| format!("Bearer {access}")).clone()))
    }
}

fn read_json(url: &Url, response: HttpResponse) -> Result<Option<Value>, CommandError> {
    let mut bytes = Vec::new();
    response
        .body
        .take(LARGEST_ANSWER)
        .read_to_end(&mut bytes)
        .map_err(|error| failed(url, quorate_playbook::os::plain_io(&error)))?;
    Ok(quorate_value::from_json_str(&String::from_utf8_lossy(&bytes)).ok())
}

fn text(of: &Value, key: &str) -> Option<String> {
    of.get(key).filter(|value| !value.is_null()).map(str_of).filter(|text| !text.is_empty())
}

/// The query of a URL is left out, since that of a download may be a signature.
fn failed(url: &Url, why: impl std::fmt::Display) -> CommandError {
    CommandError::start(format!("cannot read {}: {why}", url.text().split('?').next().unwrap_or_default()))
}
