//! Holds the files of a member open during a job, so that they can be read after they were deleted.
//!
//! **Invariant:** the job does not notice. The files are opened through a private copy of their mount, so `umount` works.
//! They wait in a socket, so `fuser` and the examiner find no process that uses them.

use super::places::{self, Place};
use crate::examiner::data::has_log;
use quorate_data::bolt::{self, live};
use quorate_data::revision;
use rustix::fs::{AtFlags, CWD, FlockOperation, StatxFlags, flock, statx};
use rustix::mount::{OpenTreeFlags, open_tree};
use rustix::net::{
    RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, SendAncillaryBuffer, SendAncillaryMessage,
    SendFlags, recvmsg, sendmsg,
};
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, IoSlice, IoSliceMut};
use std::mem::MaybeUninit;
use std::os::fd::{AsFd as _, AsRawFd as _, BorrowedFd, OwnedFd};
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::os::unix::net::UnixDatagram;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

/// So many of the newest files of each kind are held. etcd keeps five, and one message takes 253.
const NEWEST: usize = 120;
const MOST: usize = 2 * NEWEST + 1;
/// An open file does not survive being overwritten, so a database up to this size is also copied into memory.
const SMALL: u64 = 16 << 20;

/// The last copy of each small database, with the file and the transaction that it is of.
static COPIES: Mutex<BTreeMap<PathBuf, (Version, Arc<Vec<u8>>)>> = Mutex::new(BTreeMap::new());
type Version = (u64, Option<u64>);

pub(super) struct Held {
    /// It has the database, then the other files.
    socket: UnixDatagram,
    /// The paths of the other files in a data directory. The newest file of the log is the last.
    names: Vec<String>,
    /// Where the mounts of the database and of the log are.
    mounts: [PathBuf; 2],
    transaction: Option<u64>,
    size: u64,
    copy: Option<Arc<Vec<u8>>>,
}

/// The files of data that is no longer in its place, nor in any other.
pub(super) struct Loss {
    pub(super) store: File,
    pub(super) is_overwritten: bool,
    /// The database as it was before the job.
    pub(super) copy: Option<Arc<Vec<u8>>>,
    pub(super) others: Vec<(String, File)>,
    /// The member still runs.
    pub(super) is_in_use: bool,
}

impl Loss {
    pub(super) fn has_store(&self) -> bool {
        !self.is_overwritten || self.copy.is_some()
    }
}

impl Held {
    pub(super) fn open(place: &Place, may_overwrite: bool) -> io::Result<Self> {
        let real = place.store.canonicalize()?;
        let (snap, log) = (Folder::at(real.parent().unwrap_or(&real)), Folder::at(&place.log));
        let store = File::open(snap.path.join(real.file_name().unwrap_or_default()))?;
        let (names, others): (Vec<String>, Vec<File>) =
            snap.open("snap").into_iter().chain(log.open("wal")).unzip();

        Ok(Self {
            transaction: live::transaction(&store),
            size: store.metadata()?.len(),
            copy: may_overwrite.then(|| copy(&real, &store)).flatten(),
            socket: send(&[&store].into_iter().chain(&others).map(File::as_fd).collect::<Vec<_>>())?,
            names,
            mounts: [snap.mount, log.mount],
        })
    }

    /// `None` if the data still exists, or has no key. etcd itself replaces its database, and deletes old files of its log.
    pub(super) fn loss(self, place: &Place) -> io::Result<Option<Loss>> {
        let mut files = receive(&self.socket)?.into_iter();
        let store = files.next().ok_or_else(|| io::Error::other("too many files are open"))?;
        let others: Vec<(String, File)> = self.names.into_iter().zip(files).collect();
        let newest = others.last().and_then(|(name, file)| Some((name.strip_prefix("member/wal/")?, file)));

        let now = store.metadata()?;
        let is_overwritten = now.len() < self.size || live::transaction(&store) < self.transaction;
        let is_store_lost = is_overwritten || now.nlink() == 0 && !has_successor(&store, &place.store);
        let is_log_lost = newest.is_some_and(|(name, file)| {
            !file.metadata().is_ok_and(|it| it.nlink() > 0 && it.len() > 0)
                && names(&place.log, "wal").last().is_none_or(|last| last.as_str() <= name)
        });

        if !is_store_lost && !is_log_lost {
            if now.nlink() > 0 && places::id(&place.store) != Some((now.dev(), now.ino())) {
                let log =
                    newest.and_then(|(_, file)| Some(path_now(file, &self.mounts[1])?.parent()?.to_owned()));
                let log = log.filter(|log| has_log(log) == Some(true)).unwrap_or_else(|| place.log.clone());
                if let Some(store) = path_now(&store, &self.mounts[0]) {
                    places::add(Place { store, log, is_former: true });
                }
            }
            return Ok(None);
        }
        if !is_overwritten && revision::read(&path_of(&store)).is_ok_and(|revision| revision <= 1) {
            return Ok(None);
        }
        let is_in_use = flock(&store, FlockOperation::NonBlockingLockShared).is_err();
        Ok(Some(Loss { store, is_overwritten, copy: self.copy, others, is_in_use }))
    }
}

/// Whether the database at this path continues a deleted one, as after a defragmentation.
fn has_successor(deleted: &File, path: &Path) -> bool {
    let is_store = File::open(path).is_ok_and(|file| live::transaction(&file).is_some());
    // the pages of a running member may change while they are read
    is_store
        && revision::read(path).ok().is_none_or(|now| Some(now) >= revision::read(&path_of(deleted)).ok())
}

/// The pages of a small database. They are complete if no transaction has ended while they were read.
fn copy(path: &Path, store: &File) -> Option<Arc<Vec<u8>>> {
    let mut copies = COPIES.lock().unwrap_or_else(PoisonError::into_inner);
    let version = || Some((store.metadata().ok()?.ino(), live::transaction(store)));
    if let Some((_, copy)) = copies.get(path).filter(|(known, _)| Some(*known) == version()) {
        return Some(copy.clone());
    }
    let attempt = |_| {
        let before = version()?;
        let mut bytes = vec![0; bolt::size(store).ok().filter(|size| *size <= SMALL)? as usize];
        store.read_exact_at(&mut bytes, 0).ok()?;
        (version()? == before).then(|| (before, Arc::new(bytes)))
    };
    let (version, copy) = (0..5).find_map(attempt)?;
    copies.insert(path.to_owned(), (version, copy.clone()));
    Some(copy)
}

/// A directory, reached so that open files in it do not keep its mount busy.
struct Folder {
    path: PathBuf,
    /// What the paths of its open files begin at.
    mount: PathBuf,
    _private_mount: Option<OwnedFd>,
}

impl Folder {
    fn at(path: &Path) -> Self {
        Self::in_private_mount(path).unwrap_or_else(|| Self {
            path: path.to_owned(),
            mount: "/".into(),
            _private_mount: None,
        })
    }

    /// `None` on the root's mount, which is never unmounted, and without the right to mount.
    fn in_private_mount(path: &Path) -> Option<Self> {
        let mount_of = |path: &Path| {
            let found = statx(CWD, path, AtFlags::empty(), StatxFlags::MNT_ID).ok()?;
            Some((found.stx_mnt_id, found.stx_dev_major, found.stx_dev_minor))
        };
        let own = Some(mount_of(path)?).filter(|own| Some(*own) != mount_of(Path::new("/")))?;
        let real = path.canonicalize().ok()?;
        let mount = real.ancestors().take_while(|above| mount_of(above) == Some(own)).last()?;
        let copy =
            open_tree(CWD, mount, OpenTreeFlags::OPEN_TREE_CLONE | OpenTreeFlags::OPEN_TREE_CLOEXEC).ok()?;
        let path = path_of(&copy).join(real.strip_prefix(mount).ok()?);
        Some(Self { path, mount: mount.to_owned(), _private_mount: Some(copy) })
    }

    /// Its newest files of a kind, `snap` or `wal`, each with its path in a data directory.
    fn open(&self, kind: &str) -> Vec<(String, File)> {
        let all = names(&self.path, kind);
        let open =
            |name: &String| Some((format!("member/{kind}/{name}"), File::open(self.path.join(name)).ok()?));
        all[all.len().saturating_sub(NEWEST)..].iter().filter_map(open).collect()
    }
}

/// The names of the files with this extension, the oldest first.
fn names(folder: &Path, extension: &str) -> Vec<String> {
    let entries = folder.read_dir().into_iter().flatten().flatten();
    let mut all: Vec<String> = entries.filter_map(|entry| entry.file_name().into_string().ok()).collect();
    all.retain(|name| name.rsplit_once('.').is_some_and(|(_, end)| end == extension));
    all.sort();
    all
}

fn path_of(file: &impl std::os::fd::AsFd) -> PathBuf {
    format!("/proc/self/fd/{}", file.as_fd().as_raw_fd()).into()
}

fn path_now(file: &File, mount: &Path) -> Option<PathBuf> {
    Some(mount.join(path_of(file).read_link().ok()?.strip_prefix("/").ok()?))
}

fn send(files: &[BorrowedFd<'_>]) -> io::Result<UnixDatagram> {
    let (from, to) = UnixDatagram::pair()?;
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(MOST))];
    let mut message = SendAncillaryBuffer::new(&mut space);
    message.push(SendAncillaryMessage::ScmRights(files));
    sendmsg(&from, &[IoSlice::new(&[0])], &mut message, SendFlags::empty())?;
    Ok(to)
}

fn receive(socket: &UnixDatagram) -> io::Result<Vec<File>> {
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(MOST))];
    let mut message = RecvAncillaryBuffer::new(&mut space);
    recvmsg(
        socket,
        &mut [IoSliceMut::new(&mut [0])],
        &mut message,
        RecvFlags::CMSG_CLOEXEC | RecvFlags::DONTWAIT,
    )?;
    let mut files = Vec::new();
    for part in message.drain() {
        if let RecvAncillaryMessage::ScmRights(all) = part {
            files.extend(all.map(File::from));
        }
    }
    Ok(files)
}
