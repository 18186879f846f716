//! Actions that copy files from the controller to a host, or back.
//!
//! Content is identified by its hash, and is sent only if the host does not have it yet.

use super::incoming::IncomingFile;
use super::{ActionCall, ActionResult, remote};
use crate::FailureCause;
use crate::task::TaskFailure;
use base64::Engine as _;
use quorate_connect::{Blob, BlobSource, IN_MEMORY, OnDisk};
use quorate_module::files::fragments::{join_files, unescape};
use quorate_module::files::{Algorithm, content_hash};
use quorate_playbook::os::plain_io;
use quorate_playbook::settings::release::Change;
use quorate_protocol::{Hash, hash_of, hex};
use quorate_value::{Dict, Value, dict, str_of};
use quorate_vars::render;
use std::collections::HashMap;
use std::path::{Component, Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::SystemTime;
use tokio::io::AsyncWriteExt as _;

fn text(call: &ActionCall<'_>, name: &str) -> Option<String> {
    call.args.get(name).filter(|v| !v.is_null()).map(str_of)
}

fn flag(call: &ActionCall<'_>, name: &str) -> bool {
    call.args.get(name).and_then(Value::to_bool_loose).unwrap_or(false)
}

/// The failure if a file on the controller is not found. The message in the result depends on the action, as in
/// ansible-core.
fn cannot_find(call: &ActionCall<'_>, name: &str, searched: &[PathBuf]) -> TaskFailure {
    let text = render::not_found(name, searched);
    let place = call.step.task.span;
    let mut failure = match &*call.module {
        "copy" => {
            TaskFailure::task(call.step, vec![(format!("Unexpected AnsibleActionFail error: {text}"), place)])
        }
        _ => TaskFailure::task(call.step, vec![(text, place)]),
    };
    if matches!(&*call.module, "copy" | "template" | "script")
        && let Some(text) = failure.result.get("msg").map(str_of)
    {
        failure.result.insert("msg", text.strip_prefix("Task failed: ").unwrap_or(&text));
    }
    failure.because(FailureCause::NoFile)
}

/// Whether the difference is requested only for the journal, because the output does not show it.
pub(super) fn diff_only_for_journal(call: &ActionCall<'_>, args: &Dict) -> bool {
    let size = args.get("_size").and_then(Value::as_int).and_then(|size| u64::try_from(size).ok());
    !call.diff
        && !call.check
        && !call.no_log
        && call.run.journal.get().is_some()
        && size.is_some_and(|size| size <= quorate_journal::changes::LARGEST)
}

/// Runs `copy` on the host with content from the controller.
async fn to_host(call: &ActionCall<'_>, args: Dict, blobs: Vec<Blob>) -> ActionResult {
    // if a single file is copied, the result always has `checksum` and `diff`, as in ansible-core
    let single_file =
        blobs.first().filter(|_| !args.contains_key("_manifest")).map(|blob| blob.source.clone());
    let forced = args.get("force").and_then(Value::to_bool_loose).unwrap_or(true);
    let for_journal = diff_only_for_journal(call, &args);
    let mut result = remote::module(call, "ansible.builtin.copy", args, blobs).await?;
    if let Some(difference) = for_journal.then(|| result.remove("diff")).flatten()
        && let Some(journal) = call.run.journal.get()
    {
        journal.changed(call.step, call.host, &difference);
    }
    clean_invocation(&mut result);
    if let Some(source) = single_file {
        let failed = result.get("failed").is_some_and(Value::is_truthy);
        if failed && !result.contains_key("checksum") {
            let sum = match &source {
                BlobSource::Bytes(bytes) => Some(hex(&<sha1::Sha1 as sha1::Digest>::digest(bytes))),
                BlobSource::File(file) => sha1_of(file.path()).ok(),
            };
            result.insert("checksum", sum);
        }
        let is_kept = !forced && !result.get("changed").is_some_and(Value::is_truthy);
        if !result.contains_key("diff") && !is_kept {
            result.insert("diff", Vec::<Value>::new());
        }
    }
    Ok((result, Vec::new()))
}

/// The content of a file on the controller, to be sent to a host.
pub async fn blob(call: &ActionCall<'_>, path: &Path) -> Result<Blob, TaskFailure> {
    let (hash, _, source) = content_of_one(call, path).await?;
    Ok(Blob { hash, source })
}

/// Writes a file on the host, with the arguments of `copy`.
pub async fn put(call: &ActionCall<'_>, mut args: Dict, blob: Blob, size: u64) -> Result<Dict, TaskFailure> {
    args.insert("_content", hex(&blob.hash));
    args.insert("_size", size);
    Ok(to_host(call, args, vec![blob]).await?.0)
}

/// Removes internal parameters between controller and helper from `invocation`.
fn clean_invocation(result: &mut Dict) {
    if let Some(Value::Dict(invocation)) = result.get_mut("invocation")
        && let Some(Value::Dict(args)) = Arc::make_mut(invocation).get_mut("module_args")
    {
        Arc::make_mut(args)
            .retain(|key, _| !matches!(key.as_str(), Some("_content" | "_size" | "_manifest")));
    }
}

/// A cache of the hashes and contents of files on the controller. Entries are valid as long as the file does not
/// change.
#[derive(Debug, Default)]
pub struct ContentCache {
    cached: Mutex<HashMap<PathBuf, CachedFile>>,
    /// Locked while a large file is read, so that other tasks do not read it at the same time.
    reading: tokio::sync::Mutex<()>,
}

impl ContentCache {
    fn cached(&self) -> MutexGuard<'_, HashMap<PathBuf, CachedFile>> {
        self.cached.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[derive(Debug, Clone)]
struct CachedFile {
    stamp: Stamp,
    hash: Hash,
    size: u64,
    /// The content, as long as a job for a host has it in memory.
    bytes: Option<Weak<[u8]>>,
    file: Arc<OnDisk>,
}

/// Metadata that changes whenever the file changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Stamp {
    inode: (u64, u64),
    size: u64,
    changed: (i64, i64),
}

impl Stamp {
    /// `None` if the file was changed later than 2 s before it was read: another change could then have the same time.
    pub(super) fn of(path: &Path, read_at: SystemTime) -> Option<Self> {
        use std::os::unix::fs::MetadataExt as _;
        let meta = std::fs::metadata(path).ok()?;
        let is_old_enough = read_at.duration_since(meta.modified().ok()?).is_ok_and(|age| age.as_secs() >= 2);
        let changed = (meta.ctime(), meta.ctime_nsec());
        is_old_enough.then_some(Stamp { inode: (meta.dev(), meta.ino()), size: meta.len(), changed })
    }
}

/// Where content is kept until a host requests it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum KeptIn {
    /// In memory, if the file is small: it can then be sent together with the job.
    Memory,
    /// On disk. Used for folders: they may have many files, and hosts usually have most of them already.
    Disk,
}

/// The hash, size and content of a file on the controller. Vaulted files are decrypted, unless `decrypt: false` is set.
/// The file is read once for all hosts.
fn content_of(
    call: &ActionCall<'_>,
    path: &Path,
    kept_in: KeptIn,
) -> Result<(Hash, u64, BlobSource), TaskFailure> {
    let stamp = Stamp::of(path, SystemTime::now());
    let cached = call.run.contents.cached().get(path).filter(|cached| Some(cached.stamp) == stamp).cloned();
    if let Some(cached) = cached {
        let bytes = cached.bytes.as_ref().and_then(Weak::upgrade);
        let source = if cached.size <= IN_MEMORY && kept_in == KeptIn::Memory {
            bytes.map(BlobSource::Bytes)
        } else {
            Some(BlobSource::File(cached.file))
        };
        if let Some(source) = source {
            return Ok((cached.hash, cached.size, source));
        }
    }
    let file = OnDisk::new(path);
    let (hash, size, bytes, vaulted) = read_content(call, path)?;
    let source = match &bytes {
        Some(bytes) if vaulted || kept_in == KeptIn::Memory => BlobSource::Bytes(bytes.clone()),
        _ => BlobSource::File(file.clone()),
    };
    if let Some(stamp) = stamp.filter(|_| !vaulted) {
        let bytes = bytes.as_ref().map(Arc::downgrade);
        call.run.contents.cached().insert(path.to_path_buf(), CachedFile { stamp, hash, size, bytes, file });
    }
    Ok((hash, size, source))
}

/// The same for a single file. A large file is read in a way that does not block other tasks.
async fn content_of_one(call: &ActionCall<'_>, path: &Path) -> Result<(Hash, u64, BlobSource), TaskFailure> {
    if std::fs::metadata(path).is_ok_and(|meta| meta.len() > IN_MEMORY) {
        let _turn = call.run.contents.reading.lock().await;
        return tokio::task::block_in_place(|| content_of(call, path, KeptIn::Memory));
    }
    content_of(call, path, KeptIn::Memory)
}

/// Hash, size, content if it is small, and whether the file was vaulted.
type Content = (Hash, u64, Option<Arc<[u8]>>, bool);

fn read_content(call: &ActionCall<'_>, path: &Path) -> Result<Content, TaskFailure> {
    let read = |e: std::io::Error| {
        TaskFailure::action(format!("could not read {}: {}", path.display(), plain_io(&e)))
    };
    let mut head = [0u8; 14];
    let vaulted = std::fs::File::open(path).map_err(read).and_then(|mut file| {
        use std::io::Read as _;
        Ok(file.read(&mut head).map_err(read)? == 14 && &head == b"$ANSIBLE_VAULT")
    })?;
    let decrypt = call.args.get("decrypt").and_then(Value::to_bool_loose).unwrap_or(true);
    if vaulted && decrypt {
        let bytes = std::fs::read(path).map_err(read)?;
        let plain = quorate_playbook::secrets::open(&String::from_utf8_lossy(&bytes), &call.run.shared.vault)
            .map_err(|e| match e {
                quorate_vault::VaultError::NoSecrets => TaskFailure::action(format!(
                    "A vault password or secret must be specified to decrypt {}",
                    path.display()
                )),
                other => TaskFailure::action(format!("{other}: {}", path.display())),
            })?;
        let bytes: Arc<[u8]> = plain.to_vec().into();
        return Ok((hash_of(&bytes), bytes.len() as u64, Some(bytes), true));
    }
    let size = std::fs::metadata(path).map_err(read)?.len();
    if size <= IN_MEMORY {
        let bytes: Arc<[u8]> = std::fs::read(path).map_err(read)?.into();
        quorate_playbook::secrets::register_file(
            path,
            &String::from_utf8_lossy(&bytes[..bytes.len().min(4096)]),
        );
        return Ok((hash_of(&bytes), bytes.len() as u64, Some(bytes), vaulted));
    }
    let hash = content_hash(path).map_err(read)?;
    Ok((hash, size, None, vaulted))
}

pub async fn copy(call: &ActionCall<'_>) -> ActionResult {
    let (src, content) =
        (text(call, "src").filter(|it| !it.is_empty()), call.args.get("content").filter(|v| !v.is_null()));
    let dest = text(call, "dest");
    if src.is_none() && content.is_none() {
        return Err(TaskFailure::action("src (or content) is required"));
    }
    if src.is_some() && content.is_some() {
        return Err(TaskFailure::action("src and content are mutually exclusive"));
    }
    let Some(dest) = dest.filter(|d| !d.is_empty()) else {
        return Err(TaskFailure::action("dest is required"));
    };
    if content.is_some() && dest.ends_with('/') {
        return Err(TaskFailure::action("can not use content with a dir as dest"));
    }
    let mut args = call.args.clone();
    for own in ["content", "decrypt"] {
        args.remove(own);
    }
    if let Some(content) = content {
        let text = match content {
            Value::Dict(_) | Value::List(_) => quorate_value::to_json(content),
            other => str_of(other),
        };
        let bytes: Arc<[u8]> = quorate_value::raw::encode(&text).into();
        return send_bytes(call, args, bytes, None).await;
    }
    if flag(call, "remote_src") {
        return to_host(call, args, Vec::new()).await;
    }
    let src = src.expect("looked above");
    let path = render::find_file(call.scope, "files", src.trim_end_matches('/'))
        .map_err(|searched| cannot_find(call, &src, &searched))?;
    if path.is_dir() {
        return copy_tree(call, args, &src, &path).await;
    }
    let (hash, size, source) = content_of_one(call, &path).await?;
    args.insert("_content", hex(&hash));
    args.insert("_size", size);
    args.insert("_original_basename", path.file_name().unwrap_or_default().to_string_lossy().into_owned());
    args.insert("src", path.display().to_string());
    if args.get("mode").and_then(Value::as_str) == Some("preserve") {
        args.insert("mode", mode_of(&path));
    }
    let (mut result, effects) = to_host(call, args, vec![Blob { hash, source }]).await?;
    set_diff_source(&mut result, &path);
    Ok((result, effects))
}

fn mode_of(path: &Path) -> String {
    use std::os::unix::fs::PermissionsExt as _;
    std::fs::metadata(path)
        .map_or_else(|_| "0644".into(), |meta| format!("0{:03o}", meta.permissions().mode() & 0o7777))
}

async fn send_bytes(
    call: &ActionCall<'_>,
    mut args: Dict,
    bytes: Arc<[u8]>,
    name: Option<&str>,
) -> ActionResult {
    if let Some(name) = name {
        args.insert("_original_basename", name);
    }
    let (hash, size) = (hash_of(&bytes), bytes.len() as u64);
    put(call, args, Blob { hash, source: BlobSource::Bytes(bytes) }, size)
        .await
        .map(|result| (result, Vec::new()))
}

/// Copies a folder: sends a list of all its files, which the host compares with its own in a single round trip.
async fn copy_tree(call: &ActionCall<'_>, mut args: Dict, src: &str, path: &Path) -> ActionResult {
    let mut manifest = Vec::new();
    let mut blobs = Vec::new();
    // `dir` copies the folder itself, `dir/` only its content
    let prefix =
        if src.ends_with('/') { PathBuf::new() } else { PathBuf::from(path.file_name().unwrap_or_default()) };
    if !prefix.as_os_str().is_empty() {
        manifest.push(Value::from(
            dict! {"path" => prefix.display().to_string(), "kind" => "directory", "mode" => mode_of(path), "top" => true},
        ));
    }
    let follow = call.args.get("local_follow").and_then(Value::to_bool_loose).unwrap_or(true);
    let mut above = vec![std::fs::canonicalize(path).unwrap_or_else(|_| path.to_path_buf())];
    add_tree(call, path, &prefix, follow, &mut manifest, &mut blobs, &mut above)?;
    args.insert("_manifest", Value::list(manifest));
    let slash = if src.ends_with('/') { "/" } else { "" };
    args.insert("src", format!("{}{slash}", path.display()));
    to_host(call, args, blobs).await
}

/// Adds the entries of a folder to the list and, if they are files, to the content. `above` has the folders around it,
/// to detect loops of symbolic links.
fn add_tree(
    call: &ActionCall<'_>,
    dir: &Path,
    below: &Path,
    follow: bool,
    manifest: &mut Vec<Value>,
    blobs: &mut Vec<Blob>,
    above: &mut Vec<PathBuf>,
) -> Result<(), TaskFailure> {
    if above.len() > 100 {
        return Err(TaskFailure::action(format!(
            "{} contains itself through a symbolic link",
            dir.display()
        )));
    }
    let mut entries: Vec<_> = std::fs::read_dir(dir)
        .map_err(|e| TaskFailure::action(format!("could not read {}: {}", dir.display(), plain_io(&e))))?
        .filter_map(Result::ok)
        .map(|entry| entry.path())
        .collect();
    // files first, then subfolders
    entries.sort_by_cached_key(|path| (path.is_dir(), path.clone()));
    for path in entries {
        let name = below.join(path.file_name().unwrap_or_default());
        let link = std::fs::symlink_metadata(&path).is_ok_and(|meta| meta.file_type().is_symlink());
        let shown = name.display().to_string();
        // a broken link, or a link to a folder that contains it, is copied as a link
        let is_loop = || std::fs::canonicalize(&path).is_ok_and(|real| above.contains(&real));
        if link && (!follow || !path.exists() || (path.is_dir() && is_loop())) {
            let target = std::fs::read_link(&path).unwrap_or_default();
            manifest.push(Value::from(
                dict! {"path" => shown, "kind" => "link", "target" => target.display().to_string()},
            ));
        } else if path.is_dir() {
            manifest
                .push(Value::from(dict! {"path" => shown, "kind" => "directory", "mode" => mode_of(&path)}));
            above.push(std::fs::canonicalize(&path).unwrap_or_else(|_| path.clone()));
            add_tree(call, &path, &name, follow, manifest, blobs, above)?;
            above.pop();
        } else {
            let (hash, size, source) = content_of(call, &path, KeptIn::Disk)?;
            let mut entry = dict! {"path" => shown, "kind" => "file", "hash" => hex(&hash), "size" => size};
            if call.args.get("mode").and_then(Value::as_str) == Some("preserve") {
                entry.insert("mode", mode_of(&path));
            }
            manifest.push(Value::from(entry));
            blobs.push(Blob { hash, source });
        }
    }
    Ok(())
}

pub(super) async fn template(call: &ActionCall<'_>) -> ActionResult {
    let (Some(src), Some(_)) = (text(call, "src"), text(call, "dest")) else {
        return Err(TaskFailure::raised(call.step, "src and dest are required"));
    };
    if let Some(state) = call.args.get("state").filter(|v| !v.is_null()) {
        return Err(TaskFailure::raised(
            call.step,
            format!("'state' cannot be specified on a template, got: {}", str_of(state)),
        ));
    }
    let is_newline = |text: &str| ["\n", "\r", "\r\n", "\\n", "\\r", "\\r\\n"].contains(&text);
    if text(call, "newline_sequence").is_some_and(|it| !is_newline(&it)) {
        return Err(TaskFailure::raised(call.step, r"newline_sequence needs to be one of: \n, \r or \r\n"));
    }
    let path = render::find_file(call.scope, "templates", &src)
        .map_err(|searched| cannot_find(call, &src, &searched))?;
    if path.is_dir() {
        return Err(TaskFailure::action(format!(
            "{} is a directory, but a template must be a file",
            path.display()
        )));
    }
    let output = render::template_file(call.scope, &path, &call.args).map_err(|error| {
        let span = render::place_of(&error).unwrap_or(call.step.task.span);
        TaskFailure::task(call.step, vec![(error.to_string(), span)]).because(&error)
    })?;
    let encoding =
        text(call, "output_encoding").filter(|name| !name.is_empty()).unwrap_or_else(|| "utf-8".into());
    let mut args = call.args.clone();
    for own in [
        "newline_sequence",
        "block_start_string",
        "block_end_string",
        "variable_start_string",
        "variable_end_string",
        "comment_start_string",
        "comment_end_string",
        "trim_blocks",
        "lstrip_blocks",
        "output_encoding",
    ] {
        args.remove(own);
    }
    if args.get("mode").and_then(Value::as_str) == Some("preserve") {
        args.insert("mode", mode_of(&path));
    }
    if !args.contains_key("follow") {
        args.insert("follow", false);
    }
    args.insert("src", path.display().to_string());
    let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
    let stem = name.clone();
    let bytes = quorate_value::encoding::Codec::named(&encoding).and_then(|codec| codec.encode(&output));
    let bytes: Arc<[u8]> = bytes.map_err(|error| TaskFailure::action(error.to_string()))?.into();
    let outcome = send_bytes(call, args, bytes, Some(&stem)).await?;
    let (mut result, effects) = outcome;
    set_diff_source(&mut result, &path);
    Ok((result, effects))
}

/// Sets the header of the difference to the file on the controller, as ansible-core does.
fn set_diff_source(result: &mut Dict, path: &Path) {
    if let Some(Value::List(items)) = result.get_mut("diff") {
        for item in Arc::make_mut(items) {
            set_after_header(item, path);
        }
    } else if let Some(item) = result.get_mut("diff") {
        set_after_header(item, path);
    }
}

fn set_after_header(diff: &mut Value, path: &Path) {
    if let Value::Dict(entries) = diff
        && entries.contains_key("after")
        && entries.contains_key("after_header")
    {
        let name = std::path::absolute(path).unwrap_or_else(|_| path.to_path_buf());
        Arc::make_mut(entries).insert("after_header", name.display().to_string());
    }
}

pub(super) async fn assemble(call: &ActionCall<'_>) -> ActionResult {
    if call.check && call.run.forecast.get().is_none() && call.scope.follows(Change::SkippedActions) {
        let why = "This action (assemble) does not support check mode.";
        return Ok((dict! {"changed" => false, "skipped" => true, "msg" => why}, Vec::new()));
    }
    let (Some(src), Some(_)) = (text(call, "src"), text(call, "dest")) else {
        return Err(TaskFailure::raised(call.step, "src and dest are required"));
    };
    if call.args.get("remote_src").and_then(Value::to_bool_loose).unwrap_or(true) {
        let result = remote::module(call, "ansible.builtin.assemble", call.args.clone(), Vec::new()).await?;
        return Ok((result, Vec::new()));
    }
    let dir = render::find_file(call.scope, "files", &src)
        .map_err(|searched| cannot_find(call, &src, &searched))?;
    if !dir.is_dir() {
        return Err(TaskFailure::raised(call.step, format!("Source ({src}) is not a directory")));
    }
    // as in ansible-core, on the controller a newline follows even a delimiter that ends with one
    let delimiter = text(call, "delimiter").map(|it| unescape(&it) + "\n");
    let (pattern, ignore_hidden) = (text(call, "regexp"), flag(call, "ignore_hidden"));
    let assembled =
        join_files(&dir.to_string_lossy(), delimiter.as_deref(), pattern.as_deref(), ignore_hidden)
            .map_err(|failure| TaskFailure::action(failure.message()))?;
    let mut args = call.args.clone();
    for own in ["regexp", "delimiter", "ignore_hidden", "remote_src", "decrypt"] {
        args.remove(own);
    }
    let (mut result, effects) = send_bytes(call, args, assembled.into(), Some("src")).await?;
    // the result has a single difference, not a list
    if result.get("diff").and_then(Value::as_list).is_some_and(<[Value]>::is_empty) {
        result.remove("diff");
    }
    if let Some(first) = result.get("diff").and_then(Value::as_list).and_then(|list| list.first()).cloned() {
        result.insert("diff", first);
    }
    Ok((result, effects))
}

pub(super) async fn unarchive(call: &ActionCall<'_>) -> ActionResult {
    let (Some(src), Some(_)) = (text(call, "src"), text(call, "dest")) else {
        return Err(TaskFailure::raised(call.step, "src (or content) and dest are required"));
    };
    let mut args = call.args.clone();
    args.remove("decrypt");
    if flag(call, "remote_src") || src.contains("://") {
        if src.contains("://") && !flag(call, "remote_src") {
            args.insert("remote_src", true);
        }
        let result = remote::module(call, "ansible.builtin.unarchive", args, Vec::new()).await?;
        return Ok((result, Vec::new()));
    }
    let path = render::find_file(call.scope, "files", &src)
        .map_err(|searched| cannot_find(call, &src, &searched))?;
    let (hash, size, source) = content_of_one(call, &path).await?;
    args.insert("_content", hex(&hash));
    args.insert("_size", size);
    args.insert("_original_basename", path.file_name().unwrap_or_default().to_string_lossy().into_owned());
    args.insert("src", path.display().to_string());
    let mut result =
        remote::module(call, "ansible.builtin.unarchive", args, vec![Blob { hash, source }]).await?;
    clean_invocation(&mut result);
    // ansible-core checks that before it calls the module
    if let Some(message) =
        result.get("msg").map(str_of).filter(|it| it.ends_with("' must be an existing dir"))
    {
        return Err(TaskFailure::raised(call.step, message));
    }
    Ok((result, Vec::new()))
}

/// `uri`: the files that it sends are on the controller, unless `remote_src` is set.
pub(super) async fn uri(call: &ActionCall<'_>) -> ActionResult {
    let mut args = call.args.clone();
    let mut blobs = Vec::new();
    let find = |name: &str| {
        render::find_file(call.scope, "files", name).map_err(|searched| cannot_find(call, name, &searched))
    };
    if !flag(call, "remote_src") {
        if let Some(src) = text(call, "src") {
            let (hash, _, source) = content_of_one(call, &find(&src)?).await?;
            args.insert("_content", hex(&hash));
            blobs.push(Blob { hash, source });
        }
        if text(call, "body_format").as_deref() == Some("form-multipart")
            && let Some(Value::Dict(fields)) = args.get_mut("body")
        {
            for field in Arc::make_mut(fields).values_mut() {
                let Value::Dict(field) = field else { continue };
                let given = |key: &str| field.get(key).filter(|value| !value.is_null());
                let Some(name) = given("filename").filter(|_| given("content").is_none()).map(str_of) else {
                    continue;
                };
                let path = find(&name)?;
                let bytes = tokio::fs::read(&path).await.map_err(|error| {
                    let why = quorate_playbook::os::plain_io(&error);
                    TaskFailure::action(format!("could not read {}: {why}", path.display()))
                })?;
                let field = Arc::make_mut(field);
                field.insert("content", base64::engine::general_purpose::STANDARD.encode(bytes));
                field.insert("multipart_encoding", "base64");
            }
        }
    }
    let mut result = remote::module(call, "ansible.builtin.uri", args, blobs).await?;
    clean_invocation(&mut result);
    Ok((result, Vec::new()))
}

/// Invalid arguments, with the message of ansible-core.
pub(super) fn invalid(call: &ActionCall<'_>, message: &str) -> TaskFailure {
    TaskFailure::task(call.step, vec![(message.to_owned(), call.step.task.span)]).with_message(message)
}

pub async fn script(call: &ActionCall<'_>) -> ActionResult {
    if call.async_.is_some() {
        return Err(invalid(call, "This action (script) does not support async."));
    }
    let line = text(call, "_raw_params").or_else(|| text(call, "cmd")).unwrap_or_default();
    let words = quorate_system::shlex::split(&line)
        .map_err(|e| TaskFailure::action(format!("cannot parse the command line: {e}")))?;
    let Some(name) = words.first() else {
        return Err(invalid(call, "one of the following is required: _raw_params, cmd"));
    };
    let path = render::find_file(call.scope, "files", name)
        .map_err(|searched| cannot_find(call, name, &searched))?;
    let (hash, size, source) = content_of_one(call, &path).await?;
    let mut args = call.args.clone();
    for own in ["_raw_params", "cmd", "decrypt"] {
        args.remove(own);
    }
    let rest = line
        .trim_start()
        .strip_prefix(name.as_str())
        .map_or_else(|| quorate_system::shlex::join(&words[1..]), |r| r.trim_start().to_owned());
    args.insert("_content", hex(&hash));
    args.insert("_size", size);
    args.insert("_arguments", rest);
    args.insert("_original_basename", path.file_name().unwrap_or_default().to_string_lossy().into_owned());
    let mut result =
        remote::module(call, "ansible.builtin.script", args, vec![Blob { hash, source }]).await?;
    clean_invocation(&mut result);
    Ok((result, Vec::new()))
}

/// The path on the controller for a fetched file. It is always inside `dest`, even if the host sends a path with `..`.
fn fetch_path(dest: &str, host: &str, source: &str, flat: bool) -> PathBuf {
    if flat {
        let base = Path::new(source).file_name().unwrap_or_default();
        return if dest.ends_with('/') { Path::new(dest).join(base) } else { PathBuf::from(dest) };
    }
    // the name of a host may come from another host's output, so `..` must not lead out of the folder
    let host = if matches!(host, "." | "..") { host.replace('.', "_") } else { host.replace('/', "_") };
    let mut path = PathBuf::from(dest).join(host);
    for part in Path::new(source).components() {
        if let Component::Normal(part) = part {
            path.push(part);
        }
    }
    path
}

pub async fn fetch(call: &ActionCall<'_>) -> ActionResult {
    for (name, word) in [("src", "source"), ("dest", "dest")] {
        if call.args.get(name).is_some_and(|value| matches!(value, Value::List(_) | Value::Dict(_))) {
            let message = format!("Invalid type supplied for {word} option, it must be a string");
            return Err(TaskFailure::raised(call.step, message));
        }
    }
    let (Some(source), Some(dest)) = (text(call, "src"), text(call, "dest")) else {
        return Err(TaskFailure::raised(call.step, "src and dest are required"));
    };
    if call.check {
        return Ok((
            dict! {"changed" => false, "skipped" => true, "msg" => "check mode not (yet) supported for this module"},
            Vec::new(),
        ));
    }
    let strict = call.args.get("fail_on_missing").and_then(Value::to_bool_loose).unwrap_or(true);
    let flat = flag(call, "flat");
    let stat_args = dict! {"path" => &source, "follow" => true, "get_checksum" => true, "get_mime" => false, "get_attributes" => false};
    let stat = remote::module(call, "ansible.builtin.stat", stat_args, Vec::new()).await?;
    let Some(Value::Dict(stat)) = stat.get("stat") else {
        let message = stat.get("msg").map_or_else(|| "cannot read the properties of the file".into(), str_of);
        if message.contains("Permission denied") {
            return Err(TaskFailure::action(format!("File is not readable: {source}")));
        }
        return Err(TaskFailure::action(message));
    };
    let problem = if !stat.get("exists").is_some_and(Value::is_truthy) {
        Some("the remote file does not exist, not transferring, ignored")
    } else if stat.get("isdir").is_some_and(Value::is_truthy) {
        Some("remote file is a directory, fetch cannot work on directories")
    } else if !stat.get("readable").is_none_or(Value::is_truthy) {
        Some("no read permission on remote file, not transferring, ignored")
    } else {
        None
    };
    if let Some(problem) = problem {
        if strict {
            return Err(TaskFailure::action(problem));
        }
        return Ok((
            dict! {"changed" => false, "failed" => false, "file" => &source, "msg" => problem},
            Vec::new(),
        ));
    }
    let dest = quorate_module::args::CheckedOn::Host(&[]).expand_path(&dest);
    let base = call.run.shared.playbook_dir().join(&dest);
    let base = if dest.ends_with('/') { format!("{}/", base.display()) } else { base.display().to_string() };
    let path: PathBuf = fetch_path(&base, call.host, &source, flat).components().collect();
    if path.is_dir() {
        return Err(TaskFailure::raised(
            call.step,
            if dest.ends_with('/') || !flat {
                format!(
                    "calculated dest '{}' is an existing directory, use another path that does not point to an existing directory",
                    path.display()
                )
            } else {
                "dest is an existing directory, use a trailing slash if you want to fetch src into that directory"
                .to_owned()
            },
        ));
    }
    let remote_sum = stat.get("checksum").map_or_default(str_of);
    let local_sum = if path.is_file() { sha1_of(&path).unwrap_or_default() } else { String::new() };
    let shown = std::path::absolute(&path).unwrap_or_else(|_| path.clone()).display().to_string();
    if !remote_sum.is_empty() && remote_sum == local_sum {
        if call.no_log {
            quorate_playbook::secrets::register_hidden_file(&path);
        }
        return Ok((
            dict! {"changed" => false, "md5sum" => md5_of(&path), "file" => &source, "dest" => shown, "checksum" => remote_sum},
            Vec::new(),
        ));
    }
    let parent = path.parent().unwrap_or(Path::new("."));
    std::fs::create_dir_all(parent)
        .map_err(|e| TaskFailure::action(format!("cannot create {}: {}", parent.display(), plain_io(&e))))?;
    let link = remote::link(call).await?;
    // `stat` has expanded `~user`
    let real = stat.get("path").and_then(Value::as_str).unwrap_or(&source);
    // with a local connection, relative paths start at the folder of the playbook
    let at_playbook = call.run.shared.playbook_dir().join(real);
    let is_local = call.target.kind == quorate_connect::ConnectionKind::Local;
    let real = if is_local { at_playbook.to_string_lossy() } else { real.into() };
    let mut chunks = link.read_file(&real).await.map_err(|e| remote::run_failure(call, e))?;
    let temporary = tempfile::Builder::new().prefix(".quorate-").tempfile_in(parent).map_err(|e| {
        TaskFailure::action(format!("cannot write to {}: {}", parent.display(), plain_io(&e)))
    })?;
    let write_failed = |e: std::io::Error| {
        TaskFailure::action(format!("cannot write {shown} on the controller: {}", plain_io(&e)))
    };
    let size = stat.get("size").and_then(Value::as_int).and_then(|size| u64::try_from(size).ok());
    let mut file = IncomingFile::new(temporary.reopen().map_err(write_failed)?, size.unwrap_or(0), parent)
        .map_err(|error| write_failed(std::io::Error::other(error)))?;
    let mut digest = sha1::Sha1::default();
    while let Some(chunk) = chunks.recv().await {
        let chunk = chunk.map_err(|why| TaskFailure::action(format!("could not read {source}: {why}")))?;
        sha1::Digest::update(&mut digest, &chunk);
        file.write_all(&chunk).await.map_err(write_failed)?;
    }
    file.sync().await.map_err(write_failed)?;
    let checksum = hex(&sha1::Digest::finalize(digest));
    let validate = call.args.get("validate_checksum").and_then(Value::to_bool_loose).unwrap_or(true);
    if validate && !remote_sum.is_empty() && checksum != remote_sum {
        let mut failure = TaskFailure::action("checksum mismatch");
        for (key, value) in [
            ("file", source.clone()),
            ("dest", shown.clone()),
            ("remote_checksum", remote_sum.clone()),
            ("checksum", checksum.clone()),
        ] {
            failure.result.insert(key, value);
        }
        return Err(failure);
    }
    {
        use std::os::unix::fs::PermissionsExt as _;
        // the file is readable for group and others only if it is on the host
        let bits = stat
            .get("mode")
            .and_then(Value::as_str)
            .and_then(|m| u32::from_str_radix(m, 8).ok())
            .unwrap_or(0o600);
        let bits = 0o600 | (bits & 0o044);
        std::fs::set_permissions(temporary.path(), std::fs::Permissions::from_mode(bits))
            .map_err(write_failed)?;
    }
    temporary.persist(&path).map_err(|e| write_failed(e.error))?;
    if call.no_log {
        quorate_playbook::secrets::register_hidden_file(&path);
    }
    Ok((
        dict! {
            "changed" => true, "md5sum" => md5_of(&path), "dest" => shown, "remote_md5sum" => Value::Null,
            "checksum" => &checksum, "remote_checksum" => remote_sum,
        },
        Vec::new(),
    ))
}

fn md5_of(path: &Path) -> Option<String> {
    Algorithm::Md5.digest_file(path).ok()
}

fn sha1_of(path: &Path) -> std::io::Result<String> {
    Algorithm::Sha1.digest_file(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fetched_files_stay_inside_the_destination() {
        for (dest, host, source, flat, expected) in [
            ("/d", "h", "/etc/passwd", false, "/d/h/etc/passwd"),
            ("/d", "h", "/../../x", false, "/d/h/x"),
            ("/d", "../h", "/x", false, "/d/.._h/x"),
            ("/d", "..", "/x", false, "/d/__/x"),
            ("/d/", "h", "/etc/passwd", true, "/d/passwd"),
            ("/d/f", "h", "/etc/passwd", true, "/d/f"),
        ] {
            assert_eq!(
                fetch_path(dest, host, source, flat),
                PathBuf::from(expected),
                "{dest} {host} {source}"
            );
        }
    }
}
