//! A place in which a program has the files of its host, but can change none of them, and reaches no other program.
//!
//! In: work for a thread that has a network, processes and mounts of its own. Out: its result. Both end with that thread and the
//! programs that it has started.
//!
//! **Invariant:** all files of the host are read-only there. What a program has to write gets a stand-in in memory. It sees
//! no process or device of the host, and opens only sockets of its own network. If any of this cannot be arranged, no
//! program starts.
#![expect(unsafe_code, reason = "`unshare`, and the system calls between `fork` and `exec`")]

mod confinement;

use super::netlink;
use rustix::fs::{Mode, OFlags};
use rustix::mount::{
    MountFlags, MountPropagationFlags as Propagation, mount, mount_bind, mount_bind_recursive, mount_change,
};
use rustix::thread::UnshareFlags;
use std::cell::Cell;
use std::fs::{self, File};
use std::io;
use std::net::IpAddr;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, chown, symlink};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};

/// The directory in the sandbox with its own files.
pub const OWN: &str = "/.quorate-trial";
/// Where the sandbox has [`Layout::writable`].
pub const WRITABLE: &str = "/.quorate-trial/writable";
/// What a program of a container may need of the host.
const SYSTEM: [&str; 5] = ["/proc", "/lib", "/lib64", "/usr/lib", "/usr/lib64"];
/// The devices that have no effect on the host.
const DEVICES: [&str; 4] = ["/dev/null", "/dev/zero", "/dev/random", "/dev/urandom"];
/// The most entries of a directory that gets a stand-in.
const MAX_ENTRIES: usize = 5000;

/// What the sandbox has.
pub struct Layout<'a> {
    /// An empty directory of the host.
    pub mount_point: &'a Path,
    /// Paths of the host, each with its path in the sandbox. `None` for all files of the host.
    pub mounts: Option<&'a [(String, String)]>,
    /// A directory of the host that may be changed.
    pub writable: Option<&'a Path>,
    /// The addresses at which a program may listen.
    pub addresses: &'a [IpAddr],
}

/// A user, its group, and its other groups.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Identity {
    /// The user.
    pub uid: u32,
    /// Its group.
    pub gid: u32,
    /// Its other groups.
    pub groups: Vec<u32>,
}

/// The sandbox, for the thread that is in it.
pub struct Sandbox {
    stand_ins: Cell<u32>,
    /// The host's `/proc`, which is not read-only.
    processes: File,
}

/// Does work in a sandbox. It needs root.
pub fn within<T: Send>(
    layout: &Layout<'_>,
    work: impl FnOnce(&Sandbox) -> io::Result<T> + Send,
) -> io::Result<T> {
    let processes = File::open("/proc")?;
    let in_thread = || {
        let own = UnshareFlags::FS
            | UnshareFlags::NEWNS
            | UnshareFlags::NEWNET
            | UnshareFlags::NEWPID
            | UnshareFlags::NEWIPC;
        // SAFETY: the table of file descriptors stays shared, which is the only danger of this call.
        unsafe { rustix::thread::unshare_unsafe(own) }.map_err(|error| {
            io::Error::other(format!("the host gives it no namespaces of its own: {error}"))
        })?;
        netlink::open_loopback(layout.addresses)?;
        enter(layout)?;
        work(&Sandbox { stand_ins: Cell::new(0), processes })
    };
    std::thread::scope(|scope| scope.spawn(in_thread).join())
        .map_err(|_| io::Error::other("its thread has failed"))?
}

/// Builds the root directory of the sandbox in memory, and makes it that of this thread.
fn enter(layout: &Layout<'_>) -> io::Result<()> {
    let root = &layout.mount_point.canonicalize()?;
    let inside = |path: &str| root.join(path.trim_start_matches('/'));
    mount_change("/", Propagation::PRIVATE | Propagation::REC)?;
    confinement::close_mounts()?;

    mount("trial", root, "tmpfs", MountFlags::empty(), c"mode=0755,size=512m")?;
    rustix::process::umask(Mode::from_raw_mode(0o022));
    fs::create_dir_all(inside(WRITABLE))?;
    if let Some(directory) = layout.writable {
        mount_bind(directory, inside(WRITABLE))?;
        confinement::remount(&inside(WRITABLE), MountFlags::NODEV)?;
    }

    // otherwise it would contain itself
    mount_change(root, Propagation::UNBINDABLE | Propagation::REC)?;
    match layout.mounts {
        None => mirror(Path::new("/"), root, None)?,
        Some(mounts) => {
            let mut all: Vec<(&str, &str)> =
                mounts.iter().map(|(from, to)| (from.as_str(), to.as_str())).collect();
            all.sort_by_key(|(_, to)| to.len());
            let system = SYSTEM.into_iter().map(|path| (path, path));
            for (from, to) in
                system.chain(all).filter(|(from, to)| Path::new(from).exists() && !to.contains(".."))
            {
                bind(Path::new(from), &inside(to))?;
            }
        }
    }
    for device in DEVICES {
        bind(Path::new(device), &inside(device))?;
        confinement::remount(&inside(device), MountFlags::RDONLY)?;
    }
    if layout.mounts.is_some() {
        for (name, number) in [("/dev/stdout", 1), ("/dev/stderr", 2)] {
            symlink(format!("/proc/self/fd/{number}"), inside(name)).ok();
        }
    }

    mount_change(root, Propagation::PRIVATE | Propagation::REC)?;
    rustix::process::chroot(root)?;
    std::env::set_current_dir("/")
}

fn bind(from: &Path, to: &Path) -> io::Result<()> {
    if !to.exists() {
        fs::create_dir_all(if from.is_dir() { to } else { to.parent().unwrap_or(to) })?;
        if !from.is_dir() {
            File::create(to)?;
        }
    }
    Ok(mount_bind_recursive(from, to)?)
}

/// Gives a directory all entries of another one but one.
fn mirror(from: &Path, to: &Path, except: Option<&Path>) -> io::Result<()> {
    for (count, entry) in fs::read_dir(from)?.enumerate() {
        let entry = entry?;
        let (path, twin) = (entry.path(), to.join(entry.file_name()));
        if count > MAX_ENTRIES {
            return Err(io::Error::other(format!("{} has too many entries", from.display())));
        } else if entry.file_type()?.is_symlink() {
            symlink(fs::read_link(&path)?, twin)?;
        } else if Some(path.as_path()) != except {
            // an entry may be deleted meanwhile
            bind(&path, &twin).or_else(|error| if path.exists() { Err(error) } else { Ok(()) })?;
        }
    }
    Ok(())
}

impl Sandbox {
    /// An empty file or directory in memory, with the owner and the mode of this one.
    fn twin(&self, path: &Path) -> io::Result<PathBuf> {
        let (original, number) = (path.metadata()?, self.stand_ins.replace(self.stand_ins.get() + 1));
        let twin = Path::new(OWN).join(number.to_string());
        if original.is_dir() { fs::create_dir(&twin) } else { File::create(&twin).map(drop) }?;
        chown(&twin, Some(original.uid()), Some(original.gid()))?;
        fs::set_permissions(&twin, fs::Permissions::from_mode(original.mode()))?;
        Ok(twin)
    }

    /// Lets a program write at a path as it could on the host. A file or a directory there looks empty, and anything else
    /// is gone.
    pub fn vacate(&self, path: &Path) -> io::Result<()> {
        if path.is_file() || path.is_dir() {
            return Ok(mount_bind(self.twin(path)?, path)?);
        }
        let parent = path.ancestors().skip(1).find(|parent| parent.is_dir()).unwrap_or(Path::new("/"));
        if parent.metadata()?.dev() == Path::new("/").metadata()?.dev() {
            return Ok(());
        }
        let twin = self.twin(parent)?;
        mirror(parent, &twin, Some(path))?;
        Ok(mount_bind_recursive(twin, parent)?)
    }

    /// Gives a file another content. A new one can be read by all.
    pub fn replace(&self, path: &Path, content: &[u8]) -> io::Result<()> {
        self.vacate(path)?;
        fs::create_dir_all(path.parent().unwrap_or(path))?;
        fs::write(path, content)
    }

    /// Shows a directory of the sandbox at another path, which has been [vacated](Self::vacate).
    pub fn attach(&self, directory: &Path, at: &Path) -> io::Result<()> {
        bind(directory, at)
    }

    /// Starts the only program of the sandbox as a user. It ends with this thread, and so do its children. It is the first
    /// to go if the host lacks memory. The error is `Unsupported` if the program cannot be confined.
    pub fn start(&self, command: &mut Command, identity: &Identity) -> io::Result<Child> {
        // SAFETY: the closure makes only system calls, and allocates nothing.
        unsafe { command.pre_exec(confinement::of_process(identity)?) };
        let child = super::process::start(command)?;
        let score = format!("{}/oom_score_adj", child.id());
        if let Ok(file) =
            rustix::fs::openat(&self.processes, score, OFlags::WRONLY | OFlags::CLOEXEC, Mode::empty())
        {
            rustix::io::write(file, b"1000").ok();
        }
        Ok(child)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[ignore = "needs root"]
    fn program_of_root_reaches_no_process_socket_file_or_device_as_root() {
        let folder = tempfile::tempdir().unwrap();
        let [mount_point, socket, file, device] =
            ["root", "socket", "file", "device"].map(|name| folder.path().join(name));
        fs::create_dir(&mount_point).unwrap();
        let _listener = std::os::unix::net::UnixListener::bind(&socket).unwrap();
        assert!(Command::new("mknod").arg(&device).args(["c", "1", "3"]).status().unwrap().success());

        let shell = |script: &str| {
            let mut command = Command::new("/bin/sh");
            command.args(["-c", script]).env("PID", std::process::id().to_string());
            command.envs([("SOCKET", &socket), ("FILE", &file), ("DEVICE", &device)]);
            command
        };
        let works_inside = |script: &str| {
            let layout = Layout { mount_point: &mount_point, mounts: None, writable: None, addresses: &[] };
            within(&layout, |sandbox| sandbox.start(&mut shell(script), &Identity::default())?.wait())
                .unwrap()
                .success()
        };

        assert!(works_inside("perl -MIO::Socket::UNIX -e 1 >/dev/null"));
        for script in [
            "kill -0 $PID",
            "echo >$FILE",
            "echo >/proc/$PID/root$FILE",
            "echo >$DEVICE",
            "unshare --mount true",
            "perl -MIO::Socket::UNIX -e 'IO::Socket::UNIX->new($ENV{SOCKET}) or exit 1'",
        ] {
            assert!(shell(script).status().unwrap().success(), "it fails outside, too: {script}");
            assert!(!works_inside(script), "{script}");
        }
    }
}
