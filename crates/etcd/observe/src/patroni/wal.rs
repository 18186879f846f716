//! Keeps the WAL that a replica needs while its host is away, by `wal_keep_size` in the settings of its cluster.
//!
//! Patroni drops the slot of a member that has left. A permanent slot would need `max_slot_wal_keep_size` as its bound, which
//! also invalidates the slots of others, and it would hold back vacuum. This setting is its own bound, and holds after a failover.
//!
//! **Invariant:** the setting and the mark with its former value are one write. A value that a person sets meanwhile stays.

use quorate_postgres::Database;
use quorate_value::{Dict, Value, dict, str_of};

/// The setting with the `hosts` that are away, the `size` that they have got, and the `former` one. Patroni ignores it.
pub const MARK: &str = "quorate_keeps_wal";
const PARAMETER: &str = "wal_keep_size";

/// The bytes to keep on these instances: a quarter of the least free space. `None` if that is unknown.
pub fn bound(staying: &[&Database]) -> Option<u64> {
    let room = staying.iter().filter_map(|database| database.room).min()?;
    let kept = staying.iter().filter_map(|database| database.seen()?.keeps).max().unwrap_or(0);
    // The setting has whole megabytes, in 31 bits.
    Some((room / 4).max(kept).min(u64::from(u32::MAX >> 1) << 20)).filter(|bytes| *bytes >= 128 << 20)
}

fn part(settings: &Dict, name: &str) -> Dict {
    settings.get(name).and_then(Value::as_dict).cloned().unwrap_or_default()
}

fn parameter(settings: &Dict) -> Value {
    part(&part(settings, "postgresql"), "parameters").get(PARAMETER).cloned().unwrap_or_default()
}

fn set_parameter(settings: &mut Dict, value: Value) {
    let mut postgresql = part(settings, "postgresql");
    let mut parameters = part(&postgresql, "parameters");
    if value.is_null() {
        parameters.remove(PARAMETER)
    } else {
        parameters.insert(PARAMETER, value)
    };
    postgresql.insert("parameters", Value::dict(parameters));
    settings.insert("postgresql", Value::dict(postgresql));
}

fn hosts(mark: &Dict) -> Vec<String> {
    mark.get("hosts").and_then(Value::as_list).unwrap_or_default().iter().map(str_of).collect()
}

fn set_mark(settings: &mut Dict, mut mark: Dict, hosts: &[String]) {
    mark.insert("hosts", hosts.iter().map(Value::from).collect::<Value>());
    settings.insert(MARK, Value::dict(mark));
}

/// Keeps this many bytes for a host. If another one is away already, the size stays.
pub fn keep(settings: &mut Dict, host: &str, bytes: u64) {
    let mut mark = part(settings, MARK);
    if mark.is_empty() {
        let size = Value::from(format!("{}MB", bytes >> 20));
        mark = dict! {"size" => size.clone(), "former" => parameter(settings)};
        set_parameter(settings, size);
    }

    let mut away = hosts(&mark);
    if !away.iter().any(|other| other == host) {
        away.push(host.to_owned());
    }
    set_mark(settings, mark, &away);
}

/// Forgets the hosts that are back. After the last one, the setting gets its former value.
pub fn release(settings: &mut Dict, is_back: impl Fn(&str) -> bool) {
    let mark = part(settings, MARK);
    let mut away = hosts(&mark);
    away.retain(|host| !is_back(host));
    if !away.is_empty() {
        set_mark(settings, mark, &away);
    } else if settings.remove(MARK).is_some() && mark.get("size") == Some(&parameter(settings)) {
        set_parameter(settings, mark.get("former").cloned().unwrap_or_default());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_postgres::View;
    use quorate_value::from_json_str;

    fn settings(parameters: &str) -> Dict {
        let text = format!(r#"{{"ttl": 30, "postgresql": {{"parameters": {{{parameters}}}}}}}"#);
        from_json_str(&text).unwrap().as_dict().unwrap().clone()
    }

    #[test]
    fn former_size_returns_with_the_last_host() {
        for before in [settings(""), settings(r#""wal_keep_size": 512"#)] {
            let mut now = before.clone();
            keep(&mut now, "a", 3 << 30);
            keep(&mut now, "b", 1 << 30);
            keep(&mut now, "b", 1 << 30);
            release(&mut now, |host| host == "a");
            assert_eq!(parameter(&now), Value::from("3072MB"));
            release(&mut now, |host| host == "b");
            assert_eq!(now, before);
        }
    }

    #[test]
    fn size_that_a_person_has_set_meanwhile_stays() {
        let mut now = settings("");
        keep(&mut now, "a", 1 << 30);
        set_parameter(&mut now, "9GB".into());
        release(&mut now, |_| true);
        assert_eq!(now, settings(r#""wal_keep_size": "9GB""#));
    }

    #[test]
    fn bound_follows_the_fullest_disk_and_never_lowers_the_setting() {
        let database = |room: u64, keeps: u64| Database {
            room: Some(room << 20),
            view: Some(Ok(View { keeps: Some(keeps << 20), ..View::default() })),
            ..Database::default()
        };
        assert_eq!(bound(&[&database(8000, 128), &database(4000, 128)]), Some(1000 << 20));
        assert_eq!(bound(&[&database(4000, 5000)]), Some(5000 << 20));
        assert_eq!([bound(&[&database(40, 0)]), bound(&[&Database::default()])], [None, None]);
    }
}
