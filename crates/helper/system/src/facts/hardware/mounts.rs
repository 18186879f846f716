//! Mounted file systems, with their devices, UUIDs and usage.

use crate::facts::FactSource;
use quorate_value::{Dict, Value, dict};
use std::collections::HashMap;
use std::sync::mpsc;

/// A line of `fstab` or of the mount table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MountEntry {
    /// The device, or `SERVER:/PATH`.
    pub device: String,
    /// The mount point.
    pub mount: String,
    /// The type of the file system.
    pub fstype: String,
    /// Mount options, separated by commas.
    pub options: String,
    /// Whether `dump` backs up the file system: 0 or 1.
    pub dump: i64,
    /// The position in the order in which `fsck` checks file systems at boot. 0: it is not checked.
    pub passno: i64,
}

/// Parses a mount table or `fstab`, and resolves octal escapes.
pub fn mount_entries(text: &str) -> Vec<MountEntry> {
    text.lines()
        .filter(|line| !line.trim_start().starts_with('#'))
        .filter_map(|line| {
            let words: Vec<&str> = line.split_whitespace().collect();
            let [device, mount, fstype, options, rest @ ..] = words.as_slice() else { return None };
            let number = |at: usize| rest.get(at).and_then(|text| text.parse().ok()).unwrap_or(0);
            Some(MountEntry {
                device: unescape(device),
                mount: unescape(mount),
                fstype: (*fstype).to_owned(),
                options: (*options).to_owned(),
                dump: number(0),
                passno: number(1),
            })
        })
        .collect()
}

/// Resolves octal escapes such as `\040`, which stands for a space in `/proc/mounts`.
fn unescape(text: &str) -> String {
    let mut bytes = Vec::new();
    let mut rest = text.as_bytes();
    while let Some((first, tail)) = rest.split_first() {
        let digits = tail.get(..3).filter(|_| *first == b'\\').and_then(|digits| {
            let digits = std::str::from_utf8(digits).ok()?;
            u8::from_str_radix(digits, 8).ok()
        });
        if let Some(byte) = digits {
            bytes.push(byte);
            rest = &tail[3..];
        } else {
            bytes.push(*first);
            rest = tail;
        }
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

/// The mount points of bind mounts, which show only a part of a file system.
fn bind_mounts(mountinfo: &str) -> Vec<String> {
    mountinfo
        .lines()
        .filter_map(|line| {
            let words: Vec<&str> = line.split(' ').collect();
            let (root, point) = (words.get(3)?, words.get(4)?);
            (*root != "/").then(|| unescape(point))
        })
        .collect()
}

/// The fact `mounts`: the file systems that are on a device or a server.
pub(super) fn mounts(host: &FactSource) -> Value {
    let table = host.read("/etc/mtab").or_else(|| host.read("/proc/mounts")).unwrap_or_default();
    let binds = bind_mounts(&host.read("/proc/self/mountinfo").unwrap_or_default());
    let uuids = uuids(host);
    let mut entries: Vec<MountEntry> = Vec::new();
    for entry in mount_entries(&table) {
        if !(entry.device.starts_with('/') || entry.device.contains(":/")) || entry.fstype == "none" {
            continue;
        }
        // A later mount at the same mount point hides the earlier one.
        match entries.iter_mut().find(|known| known.mount == entry.mount) {
            Some(known) => *known = entry,
            None => entries.push(entry),
        }
    }
    let sizes = sizes(host, &entries);
    entries
        .into_iter()
        .zip(sizes)
        .map(|(entry, size)| {
            let mut options = entry.options.clone();
            if binds.contains(&entry.mount) && !options.split(',').any(|option| option == "bind") {
                options += ",bind";
            }
            let mut facts = dict! {
                "mount" => entry.mount.as_str(),
                "device" => entry.device.as_str(),
                "fstype" => entry.fstype.as_str(),
                "options" => options,
                "dump" => entry.dump,
                "passno" => entry.passno,
            };
            facts.update(&size);
            let uuid = uuids.get(&real_device(host, &entry.device)).map_or("N/A", String::as_str);
            facts.insert("uuid", uuid);
            Value::dict(facts)
        })
        .collect()
}

fn real_device(host: &FactSource, device: &str) -> String {
    let path = std::fs::canonicalize(host.path(device));
    path.map_or_else(|_| device.to_owned(), |path| path.to_string_lossy().into_owned())
}

/// UUIDs by the path of the device.
fn uuids(host: &FactSource) -> HashMap<String, String> {
    let directory = "/dev/disk/by-uuid";
    let names = host.list(directory);
    names.into_iter().map(|uuid| (real_device(host, &format!("{directory}/{uuid}")), uuid)).collect()
}

/// The usage of each file system. Those that may hang because of a server are queried in threads, and together get no
/// more time than the host's time limit.
fn sizes(host: &FactSource, entries: &[MountEntry]) -> Vec<Dict> {
    if !host.is_live() {
        return vec![Dict::new(); entries.len()];
    }
    let (sender, answers) = mpsc::channel();
    let mut sizes = vec![None; entries.len()];
    for (nth, entry) in entries.iter().enumerate() {
        if entry.device.starts_with('/') && !entry.fstype.starts_with("fuse") {
            sizes[nth] = Some(size(&entry.mount));
        } else {
            let (sender, mount) = (sender.clone(), entry.mount.clone());
            std::thread::spawn(move || sender.send((nth, size(&mount))));
        }
    }
    drop(sender);
    let end = crate::clock::deadline(host.timeout());
    while let Ok((nth, size)) = answers.recv_timeout(end.saturating_duration_since(std::time::Instant::now()))
    {
        sizes[nth] = Some(size);
    }
    let late = || dict! {"note" => "Could not get extra information due to timeout"};
    sizes.into_iter().map(|size| size.unwrap_or_else(late)).collect()
}

fn size(mount: &str) -> Dict {
    let Ok(fs) = rustix::fs::statvfs(mount) else { return Dict::new() };
    dict! {
        "size_total" => fs.f_frsize * fs.f_blocks,
        "size_available" => fs.f_frsize * fs.f_bavail,
        "block_size" => fs.f_bsize,
        "block_total" => fs.f_blocks,
        "block_available" => fs.f_bavail,
        "block_used" => fs.f_blocks - fs.f_bavail,
        "inode_total" => fs.f_files,
        "inode_available" => fs.f_favail,
        "inode_used" => fs.f_files - fs.f_favail,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mount_tables_are_parsed() {
        let entries =
            mount_entries("/dev/vda1 /mnt/a\\040b ext4 rw,noatime 0 1\n# x y z w\nproc /proc proc rw\nbad\n");
        assert_eq!(entries.len(), 2);
        assert_eq!((entries[0].mount.as_str(), entries[0].passno), ("/mnt/a b", 1));
        assert_eq!((entries[1].device.as_str(), entries[1].dump), ("proc", 0));
    }

    #[test]
    fn bind_mounts_are_detected() {
        let info = "22 1 254:0 / / rw - ext4 /dev/vda rw\n23 22 254:0 /work /mnt rw - ext4 /dev/vda rw\n";
        assert_eq!(bind_mounts(info), ["/mnt"]);
    }
}
