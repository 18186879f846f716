//! What keeps a program in the sandbox, besides its namespaces: closed mounts, few capabilities, and a filter for sockets.

use super::Identity;
use rustix::fs::StatVfsMountFlags;
use rustix::io::Errno;
use rustix::mount::{MountFlags, mount, mount_remount};
use rustix::process::{Gid, Signal, Uid};
use rustix::thread::{CapabilitySet, UnshareFlags};
use seccompiler::{
    BpfProgram, SeccompAction, SeccompCmpArgLen, SeccompCmpOp, SeccompCondition, SeccompFilter, SeccompRule,
};
use std::io;
use std::path::{Path, PathBuf};

/// File systems whose server may hang, so that a path to them must not be resolved.
const REMOTE: [&str; 5] = ["nfs", "cifs", "smb", "ceph", "fuse."];

/// What an etcd that runs as root may need. None of them reaches beyond the namespaces or through a read-only mount.
const CAPABILITIES: CapabilitySet =
    CapabilitySet::DAC_OVERRIDE.union(CapabilitySet::NET_BIND_SERVICE).union(CapabilitySet::IPC_LOCK);

/// Makes all mounts of this thread read-only, and their devices unusable. Later binds of them are so, too.
pub(super) fn close_mounts() -> io::Result<()> {
    const READ_ONLY: u64 = 1;
    const NO_DEVICES: u64 = 4;
    const RECURSIVE: libc::c_uint = 0x8000;
    // The fields of `struct mount_attr`: what is set, what is cleared, the propagation, and a user namespace.
    let attributes: [u64; 4] = [READ_ONLY | NO_DEVICES, 0, 0, 0];

    // SAFETY: the path and the attributes outlive the call, which only reads them.
    let status = unsafe {
        libc::syscall(
            libc::SYS_mount_setattr,
            libc::AT_FDCWD,
            c"/".as_ptr(),
            RECURSIVE,
            attributes.as_ptr(),
            size_of_val(&attributes),
        )
    };
    if status == 0 { Ok(()) } else { close_each_mount() }
}

/// The same before Linux 5.12.
fn close_each_mount() -> io::Result<()> {
    for line in std::fs::read_to_string("/proc/thread-self/mountinfo")?.lines() {
        let fields: Vec<&str> = line.split(' ').collect();
        let [_, _, _, _, point, options, ..] = fields[..] else { continue };
        let point = PathBuf::from(point.replace("\\040", " ").replace("\\011", "\t").replace("\\134", "\\"));
        let kind = line.split_once(" - ").map_or("", |(_, rest)| rest);

        let is_remote = REMOTE.iter().any(|remote| kind.starts_with(remote)) && !kind.starts_with("nfsd");
        if kind.starts_with("autofs") || (is_remote && options.starts_with("ro")) {
            continue;
        }
        let closed = if is_remote {
            Err(Errno::REMOTE)
        } else {
            remount(&point, MountFlags::RDONLY | MountFlags::NODEV)
        };
        match closed {
            // No path leads to a mount that another one hides.
            Ok(()) | Err(Errno::NOENT | Errno::INVAL) => {}
            Err(error) => {
                return Err(io::Error::other(format!(
                    "{} cannot be made read-only: {error}",
                    point.display()
                )));
            }
        }
    }
    Ok(())
}

/// Gives a mount these flags. It keeps `nosuid` and `noexec`, which a user namespace may not clear.
pub(super) fn remount(point: &Path, mut flags: MountFlags) -> Result<(), Errno> {
    let present = rustix::fs::statvfs(point)?.f_flag;
    flags.set(MountFlags::NOSUID, present.contains(StatVfsMountFlags::NOSUID));
    flags.set(MountFlags::NOEXEC, present.contains(StatVfsMountFlags::NOEXEC));
    mount_remount(point, MountFlags::BIND | flags, "")
}

/// What a new process does before it executes its program. Any failure is `Unsupported`, unlike one of the program.
pub(super) fn of_process(identity: &Identity) -> io::Result<impl FnMut() -> io::Result<()> + use<>> {
    let filter = socket_filter().map_err(|error| io::Error::new(io::ErrorKind::Unsupported, error))?;
    let uid = Uid::from_raw(identity.uid);
    let gid = Gid::from_raw(identity.gid);
    let groups: Vec<Gid> = identity.groups.iter().copied().map(Gid::from_raw).collect();

    let confine = move || {
        // The host's `/proc` leads to the writable files of each process. The thread of the sandbox keeps that one.
        // SAFETY: the table of file descriptors is not affected.
        unsafe { rustix::thread::unshare_unsafe(UnshareFlags::NEWNS) }?;
        let flags = MountFlags::RDONLY | MountFlags::NOSUID | MountFlags::NODEV | MountFlags::NOEXEC;
        mount(c"proc", c"/proc", c"proc", flags, None)?;
        // A signal to its group would reach the helper.
        rustix::process::setsid()?;

        rustix::thread::set_thread_groups(&groups)?;
        rustix::thread::set_thread_gid(gid)?;
        rustix::thread::set_thread_uid(uid)?;
        let mut own = rustix::thread::capabilities(None)?;
        own.permitted &= CAPABILITIES;
        own.effective &= CAPABILITIES;
        own.inheritable = CapabilitySet::empty();
        rustix::thread::set_capabilities(None, own)?;

        // This also sets `no_new_privs`, so that root does not regain its capabilities with the program.
        seccompiler::apply_filter(&filter).map_err(|_| Errno::NOSYS)?;
        rustix::process::set_parent_process_death_signal(Some(Signal::KILL))
    };
    Ok(move || confine().map_err(|_| Errno::NOSYS.into()))
}

/// Allows only the sockets that a network namespace contains. A Unix socket of the host works on a read-only mount, too.
fn socket_filter() -> Result<BpfProgram, seccompiler::BackendError> {
    let is_not = |family: libc::c_int| {
        SeccompCondition::new(0, SeccompCmpArgLen::Dword, SeccompCmpOp::Ne, family as u64)
    };
    let other_family =
        SeccompRule::new(vec![is_not(libc::AF_INET)?, is_not(libc::AF_INET6)?, is_not(libc::AF_NETLINK)?])?;
    let refused = [
        (libc::SYS_socket, vec![other_family]),
        (libc::SYS_socketpair, Vec::new()),
        (libc::SYS_io_uring_setup, Vec::new()),
    ];

    let refusal = SeccompAction::Errno(libc::EAFNOSUPPORT as u32);
    SeccompFilter::new(refused.into(), SeccompAction::Allow, refusal, std::env::consts::ARCH.try_into()?)?
        .try_into()
}
