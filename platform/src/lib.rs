//! What differs between Linux, where kassa runs in production, and macOS, where it is meant only for development.
//!
//! No test on Linux runs the other branches of this module. So add to it only what has no way that works on both systems.

use rustix::process::{Pid, Resource, Rlimit, Signal, getrlimit, setrlimit};
use std::fs::File;
use std::io;
use std::os::fd::AsFd;
use std::time::Duration;

/// The highest port that `kassa up --free-ports` takes. By default, outgoing connections get the ports from 32,768 to 60,999 on
/// Linux, and those from 49,152 up on macOS.
pub const FREE_PORT_MAX: u16 = if cfg!(target_os = "linux") { u16::MAX } else { 49_151 };

/// Whether a socket that is bound, but does not listen, can hold a port for a server. macOS would refuse the server's `bind`.
pub const CAN_HOLD_PORTS: bool = cfg!(target_os = "linux");

/// `OPEN_MAX` of macOS.
const OPEN_FILES_IF_UNLIMITED: u64 = 10_240;

/// The highest limit of open files that this process can give itself. The hard limit of macOS is "unlimited", which is not a valid
/// soft limit there.
#[must_use]
pub fn open_files_max() -> u64 {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    maximum.unwrap_or_else(|| current.unwrap_or(0).max(OPEN_FILES_IF_UNLIMITED))
}

/// Raises the limit of open files to [`open_files_max`]. A process starts with 1,024 on Linux, and with 256 on macOS.
pub fn raise_open_files() -> io::Result<()> {
    let limit = Rlimit { current: Some(open_files_max()), ..getrlimit(Resource::Nofile) };
    Ok(setrlimit(Resource::Nofile, limit)?)
}

/// Drops the clean pages of `file` from the page cache, so that the next reads see the disk. Does nothing on macOS.
pub fn evict_from_cache(file: &File) -> io::Result<()> {
    cfg_select! {
        target_os = "linux" => Ok(rustix::fs::fadvise(file, 0, None, rustix::fs::Advice::DontNeed)?),
        _ => skip(file),
    }
}

/// Tells the kernel to read no more of `file` than is asked for. Does nothing on macOS.
pub fn disable_read_ahead(file: &File) -> io::Result<()> {
    cfg_select! {
        target_os = "linux" => Ok(rustix::fs::fadvise(file, 0, None, rustix::fs::Advice::Random)?),
        _ => skip(file),
    }
}

/// Breaks a TCP connection when sent data stays unacknowledged for `timeout`. Does nothing on macOS.
pub fn set_tcp_user_timeout(socket: impl AsFd, timeout: Duration) -> io::Result<()> {
    let timeout_ms = u32::try_from(timeout.as_millis()).unwrap_or(u32::MAX);
    cfg_select! {
        target_os = "linux" => Ok(rustix::net::sockopt::set_tcp_user_timeout(socket, timeout_ms)?),
        _ => skip((socket, timeout_ms)),
    }
}

/// Makes the kernel refuse new connections to `listener`. Those in its backlog, and those whose handshake has begun, can still be
/// accepted. Does nothing on macOS.
///
/// # Errors
/// Before Linux 5.7, unless the process has `CAP_NET_RAW`.
pub fn refuse_new_connections(listener: impl AsFd) -> io::Result<()> {
    // Linux has no call for this. But a socket that is bound to an interface is invisible to packets from all others, and Linux
    // does not check that the interface exists.
    let no_interface = std::num::NonZero::new(i32::MAX.cast_unsigned());
    cfg_select! {
        target_os = "linux" => socket2::SockRef::from(&listener).bind_device_by_index_v4(no_interface),
        _ => skip((listener, no_interface)),
    }
}

/// Asks the kernel for `signal` when the thread that started this process ends. The request survives `exec`.
///
/// # Errors
/// Always on macOS.
pub fn set_parent_death_signal(signal: Signal) -> io::Result<()> {
    cfg_select! {
        target_os = "linux" => Ok(rustix::process::set_parent_process_death_signal(Some(signal))?),
        _ => refuse(signal),
    }
}

/// Limits the length of the files that another process writes. `None` lifts the limit.
///
/// # Errors
/// If the process has ended, and always on macOS.
pub fn limit_file_size(process: Pid, bytes: Option<u64>) -> io::Result<()> {
    let limit = Rlimit { current: bytes, ..getrlimit(Resource::Fsize) };
    cfg_select! {
        target_os = "linux" => Ok(rustix::process::prlimit(Some(process), Resource::Fsize, limit).map(drop)?),
        _ => refuse((process, limit)),
    }
}

#[cfg(not(target_os = "linux"))]
fn skip<T>(_arguments: T) -> io::Result<()> {
    Ok(())
}

#[cfg(not(target_os = "linux"))]
fn refuse<T>(_arguments: T) -> io::Result<()> {
    Err(io::Error::new(io::ErrorKind::Unsupported, "only Linux can do that"))
}
