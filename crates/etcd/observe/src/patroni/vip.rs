//! Reads the settings of a vip-manager: its flags, which override its environment, which overrides its file.

use super::editor::Editor;
use super::host::{Instance, pairs, prefix, unit_state};
use quorate_host::clients::{self as reported, PostgresClients, Secret};
use quorate_host::excerpt::printable;
use quorate_planner::clients::configuration::VIP_LISTS;
use quorate_planner::clients::credentials::Credentials;
use quorate_planner::clients::endpoints::split_login;
use quorate_planner::clients::{Api, Seen, VipManager, release};
use quorate_value::{FileId, Value, str_of};
use zeroize::Zeroizing;

/// The values of `dcs-type` for etcd, and those for other sources of the leader.
const ETCD_TYPES: [&str; 2] = ["etcd", "etcd3"];
const OTHER_TYPES: [&str; 2] = ["consul", "patroni"];

struct Settings {
    /// One in each line.
    words: Secret,
    environment: Secret,
    file: Value,
}

impl Settings {
    /// A flag or a variable.
    fn given(&self, name: &str) -> Option<&str> {
        let words: Vec<&str> = self.words.lines().collect();
        let flag = words.iter().enumerate().rev().find_map(|(at, word)| {
            match word.strip_prefix('-')?.trim_start_matches('-').strip_prefix(name)? {
                "" => words.get(at + 1).copied(),
                rest => rest.strip_prefix('='),
            }
        });
        let start = format!("VIP_{}=", name.replace('-', "_").to_uppercase());
        flag.filter(|it| !it.is_empty())
            .or_else(|| self.environment.lines().rev().find_map(|it| it.strip_prefix(&start)))
            .filter(|it| !it.is_empty())
    }

    /// A setting, by its name or by that of earlier releases. The items of a list are separated by commas.
    fn text(&self, names: &[&str]) -> Option<String> {
        let in_file = |name: &str| {
            let value = self.file.get(name).filter(|it| it.is_truthy())?;
            Some(
                value
                    .as_list()
                    .unwrap_or(std::slice::from_ref(value))
                    .iter()
                    .map(str_of)
                    .collect::<Vec<_>>()
                    .join(","),
            )
        };
        names.iter().find_map(|name| self.given(name).map(str::to_owned).or_else(|| in_file(name)))
    }
}

fn parse(text: &str) -> Option<Value> {
    Some(quorate_yaml::parse(text, FileId::default()).ok()?.root.to_value())
}

/// Gives a vip-manager to the Patroni whose leader key it watches. One that asks the REST API belongs to the first.
///
/// Returns what was seen of one that may use etcd, and has settings that are not understood or fit no Patroni.
pub(super) fn attach(
    all: &mut [Instance],
    found: &reported::VipManager,
    host: &PostgresClients,
) -> Option<Seen> {
    let (text, service, managed) = (Zeroizing::new((*found.text).to_owned()), &found.service, found.is_ours);
    let (process, file) = (service.pid, parse(&text));
    let is_unread = file.as_ref().is_none_or(|file| !file.is_null() && file.as_dict().is_none());
    let file = file.unwrap_or_default();
    let settings = Settings { words: found.words.clone(), environment: found.environment.clone(), file };
    let key = settings.text(&["trigger-key", "key"]).unwrap_or_default();
    let store = settings.text(&["dcs-type", "type"]).unwrap_or_else(|| "etcd".into());
    let uses_etcd = !OTHER_TYPES.contains(&store.as_str());
    let urls = settings.text(&VIP_LISTS).unwrap_or_else(|| "127.0.0.1".into());
    let endpoints = if uses_etcd { pairs(&urls.replace(' ', ",")) } else { Vec::new() };
    let unknown = |why: String| Seen::Settings { program: "vip-manager", why, endpoints: endpoints.clone() };
    let doubt = if is_unread {
        Some(format!("{} is no mapping in YAML", printable(&found.config)))
    } else {
        let is_known = !uses_etcd || ETCD_TYPES.contains(&store.as_str());
        (!is_known).then(|| format!("Quorate does not know its dcs-type `{}`", printable(&store)))
    };
    let doubt = doubt.filter(|_| uses_etcd).map(unknown);

    let is_watched = |it: &&mut Instance| {
        // a package may have enabled its unit with a sample
        let is_meant = managed
            || process.is_some()
            || !uses_etcd
            || !key.is_empty()
                && settings.text(&["trigger-value", "nodename", "host"]).is_none_or(|name| name == it.name);
        is_meant
            && (["", "/leader", "/primary", "/master"].contains(&key.as_str())
                || prefix(&key, "") == prefix(&it.prefix, "leader"))
    };
    // One that runs beside the only Patroni, and names its scope, is meant for it, also with a mistake in its key.
    let is_only_one = all.len() == 1 && host.vip_managers.len() == 1 && process.is_some();
    let awaited =
        settings.text(&["trigger-value", "nodename", "host"]).unwrap_or_else(|| host.hostname.clone());
    let is_its_own = |it: &&mut Instance| {
        // The key in a file that has changed may not be the one that the process watches.
        let may_watch = !service.knows_config && awaited == it.name;
        is_watched(it) || is_only_one && (!uses_etcd || key.contains(it.scope()) || may_watch)
    };
    let Some(instance) = all.iter_mut().find(is_its_own).filter(|it| it.vip.is_none()) else {
        let why =
            format!("it watches `{}`, and is not the one vip-manager of a Patroni there", printable(&key));
        return doubt.or_else(|| Some(unknown(why))).filter(|_| uses_etcd && process.is_some());
    };
    let password = settings.text(&["etcd-password", "etcd_password"]).map(Zeroizing::new);
    let release = release(&found.release);
    let request = reported::ClientRequest {
        urls: urls
            .split([' ', ','])
            .filter(|url| uses_etcd && !url.is_empty())
            .map(|url| split_login(url).0)
            .collect(),
        key: key.clone(),
        ca: settings.text(&["etcd-ca-file"]),
        certificate: settings.text(&["etcd-cert-file"]),
        private_key: settings.text(&["etcd-key-file"]),
        login: settings.text(&["etcd-user", "etcd_user"]).zip(password.as_deref().cloned().map(Into::into)),
        ..Default::default()
    };
    (instance.vip_request, instance.vip_editor) = (Some((request, awaited)), Editor::of_vip_manager(found));

    instance.facts.vip = Some(VipManager {
        unit: service.unit.clone(),
        process,
        config: found.config.clone(),
        user: settings.text(&["etcd-user", "etcd_user"]),
        credentials: Credentials::new(
            password.as_deref().map(String::as_str),
            settings.text(&["etcd-ca-file"]),
            settings.text(&["etcd-cert-file"]),
        ),
        state: unit_state(service),
        starts_at_boot: service.is_enabled,
        managed,
        uses_v2: !managed && matches!(release[..], [0 | 1, _, ..]) && process.is_some(),
        release,
        endpoints,
        has_tls: urls.contains("https://"),
        has_list: instance.api == Api::V3 && doubt.is_none() && instance.vip_editor.has_list(),
        has_access: instance.api == Api::V3 && doubt.is_none() && instance.vip_editor.has_access(),
        knows_config: service.knows_config || process.is_none(),
        other_name: settings
            .text(&["trigger-value", "nodename", "host"])
            .or_else(|| Some(host.hostname.clone()))
            .filter(|name| uses_etcd && !managed && !key.is_empty() && *name != instance.name),
        is_rechecked: found.is_rechecked,
        is_held: found.is_held,
        is_connected: !service.connections.is_empty(),
        address: settings.text(&["ip"]).unwrap_or_default(),
        has_address: settings
            .text(&["ip"])
            .is_some_and(|ip| ip.parse().is_ok_and(|ip| host.addresses.contains(&ip))),
    });
    (instance.vip_text, instance.vip_started) = (text, service.started.filter(|_| process.is_some()));
    instance.is_vip_edited = service.is_edited;
    doubt
}

#[cfg(test)]
mod tests {
    use super::super::host::Survey;
    use super::*;

    /// The vip-managers of the Patronis of the clusters `a` and `b`.
    fn found(process: u32, settings: [&str; 3]) -> Vec<Option<VipManager>> {
        survey(process, settings).instances.into_iter().map(|it| it.facts.vip).collect()
    }

    fn survey(process: u32, [words, environment, file]: [&str; 3]) -> Survey {
        let patroni = |more| reported::Patroni {
            texts: vec![format!("etcd3: {{host: a}}\nname: n\n{more}").into()],
            ..Default::default()
        };
        let [words, environment, text] = [words, environment, file].map(|text| text.to_owned().into());
        let service = reported::Service { pid: Some(process).filter(|pid| *pid != 0), ..Default::default() };
        let service = reported::Service { overrides: Some(Secret::default()), ..service };
        let report = PostgresClients {
            patronis: vec![patroni("scope: a"), patroni("scope: b\ncitus: {group: 1}")],
            vip_managers: vec![reported::VipManager {
                words,
                environment,
                text,
                service,
                ..Default::default()
            }],
            ..Default::default()
        };
        Survey::of_report("h", &report).unwrap()
    }

    #[test]
    fn settings_that_are_not_understood_make_it_unknown() {
        for (file, why) in [
            ("dcs-type: etcd3", ""),
            ("dcs-type: consul\ntrigger-key: /other/leader", ""),
            ("dcs-type: etcd4", "does not know its dcs-type `etcd4`"),
            ("ip = \"10.0.0.2\"", "is no mapping in YAML"),
            ("trigger-key: /other/leader", "it watches `/other/leader`"),
        ] {
            match &survey(9, ["", "", file]).unknown[..] {
                [] => assert_eq!(why, "", "{file}"),
                all => assert!(!why.is_empty() && format!("{all:?}").contains(why), "{file}: {all:?}"),
            }
        }
    }

    #[test]
    fn vip_manager_belongs_to_the_patroni_whose_key_it_watches() {
        for (process, file, owner) in [
            (9, "trigger-key: /service/b/1/leader", Some(1)),
            (0, "trigger-key: /service/a/leader\ntrigger-value: n", Some(0)),
            (0, "trigger-key: /service/a/leader\ntrigger-value: sample", None),
            (0, "", None),
        ] {
            assert_eq!(found(process, ["", "", file]).iter().position(Option::is_some), owner, "{file}");
        }
    }

    #[test]
    fn list_that_counts_is_read() {
        for (words, environment, endpoints, has_list) in [
            ("", "", "a:1 b:1", true),
            ("", "VIP_DCS_ENDPOINTS=http://c:1", "c:1", true),
            ("--dcs-endpoints\nhttp://d:1,http://e:1", "VIP_DCS_ENDPOINTS=http://c:1", "d:1 e:1", true),
            ("--dcs-type=patroni", "", "", true),
            ("--dcs-type=etcd3", "", "a:1 b:1", true),
            ("--dcs-type=etcd4", "", "a:1 b:1", false),
        ] {
            let vip = found(9, [words, environment, "dcs-endpoints:\n- http://a:1\n- http://b:1"])
                .remove(0)
                .unwrap();
            assert_eq!((vip.endpoints.join(" ").as_str(), vip.has_list), (endpoints, has_list));
        }
    }
}
