//! Tells a *vacant* address, at which nothing runs, from one that cannot be reached or resolved just now.

use rustix::io::Errno;
use std::io::{self, ErrorKind};
use tokio::net::lookup_host;

/// The texts of `EAI_NONAME` and `EAI_NODATA` in glibc, musl and macOS. The standard library drops the resolver's error code.
const NO_SUCH_NAME: [&str; 5] = [
    "Name or service not known",
    "No address associated with hostname",
    "Name does not resolve",
    "Name has no usable address",
    "nodename nor servname provided, or not known",
];

/// Whether this error of a lookup or of [`crate::connect_to_any`] proves the address vacant: the host refuses the connection,
/// or DNS says that the name does not exist.
#[must_use]
pub fn proves_no_listener(error: &io::Error) -> bool {
    error.kind() == ErrorKind::ConnectionRefused || is_unknown_name(error)
}

/// Whether DNS has said that the name does not exist.
#[must_use]
pub fn is_unknown_name(error: &io::Error) -> bool {
    let text = error.to_string();
    NO_SUCH_NAME.iter().any(|end| text.ends_with(end))
}

/// The resolver's reason for a failed lookup, without the standard library's preamble.
#[must_use]
pub fn lookup_cause(error: &io::Error) -> String {
    error.to_string().trim_start_matches("failed to lookup address information: ").to_owned()
}

/// Ranks the errors from the addresses of one host. An address that this machine cannot use says nothing about the host, while a
/// server may run behind a silent one.
pub(crate) fn doubt(error: &io::Error) -> u8 {
    match Errno::from_io_error(error) {
        Some(Errno::NETUNREACH | Errno::ADDRNOTAVAIL | Errno::AFNOSUPPORT) => 0,
        None if error.kind() == ErrorKind::NotFound => 0,
        Some(Errno::CONNREFUSED) => 1,
        Some(_) | None => 2,
    }
}

/// On Kubernetes, completes `POD.SERVICE:PORT` to an absolute name. Any other address is returned as it is.
///
/// The resolver tries a short name in all search domains, and so ends up asking servers outside the cluster. If those are
/// unreachable, it never says that the name does not exist.
///
/// # Errors
/// If DNS does not say whether the service exists.
pub async fn absolute(address: &str) -> io::Result<String> {
    let resolv_conf = tokio::fs::read_to_string("/etc/resolv.conf").await.unwrap_or_default();
    let Some((pod, service)) = in_namespace(address, &resolv_conf) else { return Ok(address.to_owned()) };
    match lookup_host(&service).await.map(drop) {
        Ok(()) => Ok(format!("{pod}.{service}")),
        Err(error) if proves_no_listener(&error) => Ok(address.to_owned()),
        Err(error) => Err(error),
    }
}

/// Splits `POD.SERVICE:PORT` into the pod and the absolute address of the service. Kubernetes lists the domain of a pod's namespace
/// as its first search domain.
fn in_namespace<'a>(address: &'a str, resolv_conf: &str) -> Option<(&'a str, String)> {
    let search = resolv_conf.lines().find_map(|line| line.strip_prefix("search"))?;
    let domain = search.split_whitespace().next().filter(|domain| domain.contains(".svc."))?;
    let (host, port) = address.rsplit_once(':')?;
    let (pod, service) = host.split_once('.').filter(|(_, service)| !service.contains('.'))?;
    Some((pod, format!("{service}.{}.:{port}", domain.trim_end_matches('.'))))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_a_definite_answer_proves_that_nothing_runs() {
        // The resolver knows without asking a server that no name has an empty label.
        let unknown = lookup_host("kassa..invalid:1").await.map(drop).unwrap_err();
        assert!(proves_no_listener(&unknown), "{unknown}");
        let servfail = "failed to lookup address information: Temporary failure in name resolution";
        for error in [io::Error::other(servfail), Errno::TIMEDOUT.into(), Errno::MFILE.into()] {
            assert!(!proves_no_listener(&error), "{error}");
        }
    }

    #[test]
    fn a_refusal_counts_although_the_other_ip_version_is_unusable() {
        for unusable in [Errno::NETUNREACH, Errno::ADDRNOTAVAIL, Errno::AFNOSUPPORT] {
            assert!(proves_no_listener(&std::cmp::max_by_key(
                Errno::CONNREFUSED.into(),
                unusable.into(),
                doubt
            )));
            assert!(!proves_no_listener(&unusable.into()));
        }
    }

    #[test]
    fn only_short_names_on_kubernetes_are_completed() {
        let kubernetes = "search shop.svc.cluster.local svc.cluster.local example.com\noptions ndots:5\n";
        let service = "kassa-fabric.shop.svc.cluster.local.:8200".to_owned();
        assert_eq!(in_namespace("kassa-3.kassa-fabric:8200", kubernetes), Some(("kassa-3", service)));
        assert_eq!(in_namespace("kassa-3.kassa-fabric:8200", "search example.com\n"), None);
        for address in ["127.0.0.1:8200", "[::1]:8200", "kassa-3:8200", "kassa-3.example.com:8200"] {
            assert_eq!(in_namespace(address, kubernetes), None);
        }
    }
}
