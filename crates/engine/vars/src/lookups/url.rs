//! The lookup `url`: the response of a web server to a request from the controller.
//!
//! Options are read from the call, the variables `ansible_lookup_url_…`, the environment (`ANSIBLE_LOOKUP_URL_…`) and
//! the section `[url_lookup]` of `ansible.cfg`, in this order.

use super::{failed, flag};
use crate::TaskScope;
use quorate_http::{HttpError, HttpRequest, Redirects, fetch};
use quorate_template::{Caller, LookupCall, Result};
use quorate_value::{Value, raw, str_of};
use std::io::Read as _;
use std::time::Duration;

pub(super) fn url(scope: &TaskScope, call: &LookupCall, caller: &dyn Caller) -> Result<Vec<Value>> {
    let mut out = Vec::new();
    for term in &call.terms {
        let url = str_of(term);
        let response = fetch(&request(scope, call, caller, &url)?);
        let failed = |call, message: String| {
            failed(call, quorate_playbook::secrets::without_login(&message, &url).into_owned())
        };
        let wrong = |why: String| failed(call, format!("Failed lookup url for {url}: {why}"));
        let mut response = response.map_err(|trouble| match trouble {
            HttpError::Url(_) => failed(call, trouble.to_string()),
            other => {
                let text = other.to_string();
                wrong(text.strip_prefix("Request failed: ").unwrap_or(&text).to_owned())
            }
        })?;
        if !response.is_good() {
            return Err(failed(call, format!("Received HTTP error for {url}: {}", response.message())));
        }
        let mut bytes = Vec::new();
        response.body.read_to_end(&mut bytes).map_err(|e| wrong(e.to_string()))?;
        let text = raw::decode(&bytes);
        if flag(call, "split_lines", true) {
            let text = text.replace("\r\n", "\n").replace('\r', "\n");
            out.extend(text.split_terminator('\n').map(Value::from));
        } else {
            out.push(Value::from(text));
        }
    }
    Ok(out)
}

/// The variables of the controller's environment that select a proxy.
pub fn proxy_variables() -> std::collections::HashMap<String, String> {
    let texts = std::env::vars_os()
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)));
    texts.filter(|(name, _)| name.to_lowercase().ends_with("_proxy")).collect()
}

fn request(scope: &TaskScope, call: &LookupCall, caller: &dyn Caller, url: &str) -> Result<HttpRequest> {
    let option = |name: &str| -> Result<Option<Value>> {
        if let Some(value) = super::option(call, name) {
            return Ok(Some(value.clone()));
        }
        let short = match name {
            "http_agent" => "agent",
            "unredirected_headers" => "unredir_headers",
            other => other,
        };
        if let Some(value) = caller.variable(&format!("ansible_lookup_url_{short}"))? {
            return Ok(Some(value));
        }
        let variable = quorate_playbook::environment(&format!("ANSIBLE_LOOKUP_URL_{}", short.to_uppercase()));
        let written = || scope.shared.settings.written("url_lookup", short).map(str::to_owned);
        Ok(variable.or_else(written).map(Value::from))
    };
    let text = |name: &str| option(name).map(|value| value.filter(|it| !it.is_null()).map(|it| str_of(&it)));
    let is = |name: &str, otherwise: bool| -> Result<bool> {
        Ok(option(name)?.as_ref().and_then(Value::to_bool_loose).unwrap_or(otherwise))
    };
    let mut request = HttpRequest::get(url);
    if let Some(Value::Dict(headers)) = option("headers")? {
        request.headers =
            headers.iter().map(|(name, value)| (name.json_text().into_owned(), str_of(value))).collect();
    }
    if let Some(user) = text("username")? {
        request.credentials = Some((user, text("password")?.unwrap_or_default()));
    }
    request.force_basic_auth = is("force_basic_auth", false)?;
    if is("force", false)? {
        request.headers.push(("Cache-Control".into(), "no-cache".into()));
    }
    if is("use_netrc", true)? {
        let file = quorate_playbook::environment("NETRC")
            .map_or_else(|| quorate_playbook::home().join(".netrc"), Into::into);
        request.netrc = file.is_file().then(|| file.display().to_string());
    }
    if is("use_proxy", true)? {
        request.proxy_environment = Some(proxy_variables());
    }
    request.redirects = match text("follow_redirects")?.as_deref() {
        Some("all" | "yes" | "True" | "true") => Redirects::All,
        Some("none" | "no" | "False" | "false") => Redirects::None,
        Some("safe") => Redirects::Safe,
        _ => Redirects::Urllib,
    };
    if let Some(agent) = text("http_agent")? {
        request.agent = agent;
    }
    if let Some(seconds) = text("timeout")?.and_then(|text| text.parse::<f64>().ok()) {
        request.timeout = Duration::try_from_secs_f64(seconds).unwrap_or(request.timeout);
    }
    request.unredirected = match option("unredirected_headers")? {
        Some(Value::List(names)) => names.iter().map(str_of).collect(),
        Some(Value::Str(names)) => names.split(',').map(|name| name.trim().to_owned()).collect(),
        _ => Vec::new(),
    };
    request.unix_socket = text("unix_socket")?;
    request.tls.ca_path = text("ca_path")?;
    request.tls.insecure = !is("validate_certs", true)?;
    Ok(request)
}
