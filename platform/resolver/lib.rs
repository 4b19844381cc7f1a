//! Keeps a statically linked glibc from loading the host's modules for name lookups.
//!
//! `getaddrinfo` loads each module that the line `hosts` of `/etc/nsswitch.conf` names, such as `mdns4_minimal` or `myhostname`.
//! A module brings the host's glibc with it, and two versions of glibc in one process can crash it. Only `files` and `dns` are
//! part of glibc itself, since its version 2.34.
//!
//! kassa and its libraries look names up only through `getaddrinfo`, and ask for no user, group or service. So `hosts` is the only
//! line that matters.

/// Makes this process look names up only in `/etc/hosts` and in DNS, whatever `/etc/nsswitch.conf` says now or later. nscd is not
/// asked either. Does nothing without glibc.
///
/// Call this before a second thread starts, since glibc changes the setting without a lock.
///
/// # Panics
/// If there is no memory.
pub fn use_only_files_and_dns() {
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    {
        use std::ffi::{c_char, c_int};

        // Declared in glibc's public header <nss.h>.
        unsafe extern "C" {
            fn __nss_configure_lookup(database: *const c_char, services: *const c_char) -> c_int;
        }
        // SAFETY: Both strings are static and end in a zero byte, and glibc only reads them.
        let status = unsafe { __nss_configure_lookup(c"hosts".as_ptr(), c"files dns".as_ptr()) };
        assert_eq!(status, 0, "glibc takes its own resolver");
    }
}
