//! The keeper: a tracer that rewrites the vDSO of all programs of a host, also of those that start later.
//!
//! It freezes the host by the cgroup freezer while it rewrites the running programs. So the clock of all programs
//! changes at the same moment, and no program is executing the code that changes. Then it follows forks and execs by
//! ptrace, without changing anything else. On SIGTERM, it sets the step to zero and exits.
#![expect(unsafe_code, reason = "ptrace and signal handlers have no safe interface")]

use super::patch::{Patch, patches};
use crate::cgroup;
use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

static STOP: AtomicBool = AtomicBool::new(false);

extern "C" fn on_term(_: libc::c_int) {
    STOP.store(true, Ordering::SeqCst);
}

/// Runs the keeper process until SIGTERM. Arguments: `CGROUP_PROCS PAYLOAD READY MILLISECONDS`.
pub(crate) fn keep(args: &[OsString]) -> io::Result<()> {
    let usage =
        || io::Error::new(io::ErrorKind::InvalidInput, "usage: CGROUP_PROCS PAYLOAD READY MILLISECONDS");
    let [procs, payload, ready, milliseconds] = args else { return Err(usage()) };
    let milliseconds: i64 = milliseconds.to_str().and_then(|m| m.parse().ok()).ok_or_else(usage)?;
    fs::write(procs, std::process::id().to_string())?;
    let (_, original) = own_vdso()?;
    let (patches, no_step) = (patches(&original, milliseconds)?, patches(&original, 0)?);
    install_term_handler()?;

    let payload = Path::new(payload);
    while !STOP.load(Ordering::SeqCst) {
        if cgroup::has_processes(&payload.join("init.scope")) {
            match rewrite_and_trace(payload, &patches) {
                Ok(()) => {
                    fs::write(ready, "")?;
                    follow(&patches)?;
                }
                // the host was switched off meanwhile
                Err(_) if !payload.exists() => {}
                Err(e) => return Err(e),
            }
        }
        // The host is off or reboots. The keeper waits, because a wrong hardware clock also stays wrong over a reboot.
        std::thread::sleep(Duration::from_millis(20));
    }
    // The original code cannot be restored, since a traced thread may have stopped for a signal in the middle of ours.
    // With another step, all instructions keep their places.
    match while_frozen(payload, || programs(payload).for_each(|(pid, start)| write(pid, start, &no_step))) {
        Err(e) if payload.exists() => Err(e),
        _ => Ok(()),
    }
}

fn install_term_handler() -> io::Result<()> {
    // SAFETY: a sigaction of zeroes is valid (no flags, so system calls are interrupted); the handler only stores to an
    // atomic, which is safe in a signal handler.
    let done = unsafe {
        let mut action: libc::sigaction = std::mem::zeroed();
        action.sa_sigaction = on_term as extern "C" fn(libc::c_int) as usize;
        libc::sigaction(libc::SIGTERM, &raw const action, std::ptr::null_mut())
    };
    if done == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}

fn while_frozen<T>(payload: &Path, work: impl FnOnce() -> T) -> io::Result<T> {
    let was_frozen = cgroup::is_frozen(payload);
    cgroup::set_frozen(payload, true).map_err(io::Error::other)?;
    let result = work();
    if !was_frozen {
        cgroup::set_frozen(payload, false).map_err(io::Error::other)?;
    }
    Ok(result)
}

/// The processes of the host, each with the address of its vDSO.
fn programs(payload: &Path) -> impl Iterator<Item = (i32, u64)> {
    BTreeSet::from_iter(cgroup::processes(payload)).into_iter().filter_map(|pid| Some((pid, vdso_of(pid)?)))
}

/// Rewrites all programs of the host at the same moment, and traces them.
fn rewrite_and_trace(payload: &Path, patches: &[Patch]) -> io::Result<()> {
    for _ in 0..200 {
        if while_frozen(payload, || rewrite_frozen(payload, patches))?? || !payload.exists() {
            return Ok(());
        }
        std::thread::sleep(Duration::from_millis(2));
    }
    Err(io::Error::other("a program never leaves the functions that should change"))
}

/// Returns false if a thread is executing code that has to change. Then nothing was written, and nothing is traced: a
/// traced thread would stop at its next signal, and might never leave that code.
fn rewrite_frozen(payload: &Path, patches: &[Patch]) -> io::Result<bool> {
    for (pid, start) in programs(payload) {
        for at in threads(pid).into_iter().filter_map(|thread| instruction(pid, thread)?.checked_sub(start)) {
            if patches.iter().any(|p| (p.at..p.at + p.code.len()).contains(&(at as usize))) {
                return Ok(false);
            }
        }
    }
    for (pid, start) in programs(payload) {
        threads(pid).into_iter().try_for_each(seize)?;
        write(pid, start, patches);
    }
    Ok(true)
}

/// Lets the traced programs run and rewrites each new one, until all have ended or SIGTERM arrives.
fn follow(patches: &[Patch]) -> io::Result<()> {
    while !STOP.load(Ordering::SeqCst) {
        let mut status = 0;
        // SAFETY: waitpid writes one integer, which lives until the call returns.
        let pid = unsafe { libc::waitpid(-1, &raw mut status, libc::__WALL) };
        if pid < 0 {
            match io::Error::last_os_error().raw_os_error() {
                Some(libc::EINTR) => continue,
                Some(libc::ECHILD) => return Ok(()),
                _ => return Err(io::Error::last_os_error()),
            }
        }
        if !libc::WIFSTOPPED(status) {
            continue;
        }
        let (signal, event) = (libc::WSTOPSIG(status), status >> 16);
        match event {
            libc::PTRACE_EVENT_EXEC => {
                if let Some(start) = vdso_of(pid) {
                    write(pid, start, patches);
                }
                resume(libc::PTRACE_CONT, pid, 0);
            }
            // a program that was stopped by SIGSTOP or a similar signal must stay stopped; a new child is only stopped
            // by ptrace
            libc::PTRACE_EVENT_STOP if signal != libc::SIGTRAP => resume(libc::PTRACE_LISTEN, pid, 0),
            0 => resume(libc::PTRACE_CONT, pid, signal),
            _ => resume(libc::PTRACE_CONT, pid, 0),
        }
    }
    Ok(())
}

fn resume(request: libc::c_uint, pid: i32, signal: i32) {
    // this fails if the program has just been killed, which does not matter
    // SAFETY: neither request reads or writes memory of this process.
    unsafe { libc::ptrace(request, pid, std::ptr::null_mut::<libc::c_void>(), signal as usize) };
}

fn seize(thread: i32) -> io::Result<()> {
    let options = libc::PTRACE_O_TRACEEXEC
        | libc::PTRACE_O_TRACEFORK
        | libc::PTRACE_O_TRACEVFORK
        | libc::PTRACE_O_TRACECLONE;
    // SAFETY: PTRACE_SEIZE takes its options by value and touches no memory of this process.
    let done = unsafe {
        libc::ptrace(libc::PTRACE_SEIZE, thread, std::ptr::null_mut::<libc::c_void>(), options as usize)
    };
    if done == 0 {
        return Ok(());
    }
    match io::Error::last_os_error() {
        // it has ended, or it is already traced as the child of a traced program
        e if matches!(e.raw_os_error(), Some(libc::ESRCH)) || traced_by_us(thread) => Ok(()),
        e => Err(e),
    }
}

fn traced_by_us(thread: i32) -> bool {
    let me = format!("TracerPid:\t{}", std::process::id());
    fs::read_to_string(format!("/proc/{thread}/status")).is_ok_and(|text| text.lines().any(|l| l == me))
}

fn threads(pid: i32) -> Vec<i32> {
    let Ok(entries) = fs::read_dir(format!("/proc/{pid}/task")) else { return Vec::new() };
    entries.flatten().filter_map(|e| e.file_name().to_str()?.parse().ok()).collect()
}

/// The instruction pointer of a stopped thread: the last field of `/proc/<pid>/task/<tid>/syscall`.
fn instruction(pid: i32, thread: i32) -> Option<u64> {
    let text = fs::read_to_string(format!("/proc/{pid}/task/{thread}/syscall")).ok()?;
    let last = text.split_whitespace().next_back()?.strip_prefix("0x")?.to_owned();
    u64::from_str_radix(&last, 16).ok()
}

/// Writes the patches into a program. A program that has just ended, or is not a 64-bit one, is not changed.
fn write(pid: i32, start: u64, patches: &[Patch]) {
    let Ok(memory) = fs::OpenOptions::new().read(true).write(true).open(format!("/proc/{pid}/mem")) else {
        return;
    };
    let mut class = [0u8; 5];
    if memory.read_exact_at(&mut class, start).is_err() || &class != b"\x7fELF\x02" {
        return;
    }
    for patch in patches {
        drop(memory.write_all_at(&patch.code, start + patch.at as u64));
    }
}

fn vdso_of(pid: i32) -> Option<u64> {
    vdso_range(&fs::read_to_string(format!("/proc/{pid}/maps")).ok()?).map(|(start, _)| start)
}

fn vdso_range(maps: &str) -> Option<(u64, u64)> {
    let line = maps.lines().find(|l| l.ends_with("[vdso]"))?;
    let (start, end) = line.split_whitespace().next()?.split_once('-')?;
    Some((u64::from_str_radix(start, 16).ok()?, u64::from_str_radix(end, 16).ok()?))
}

/// The vDSO of this process. The kernel maps the same one into every 64-bit program.
pub(super) fn own_vdso() -> io::Result<(u64, Vec<u8>)> {
    let none = || io::Error::other("this kernel gives programs no vDSO");
    let (start, end) = vdso_range(&fs::read_to_string("/proc/self/maps")?).ok_or_else(none)?;
    let mut bytes = vec![0; (end - start) as usize];
    fs::File::open("/proc/self/mem")?.read_exact_at(&mut bytes, start)?;
    Ok((start, bytes))
}
