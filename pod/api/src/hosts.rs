//! The names that a port accepts in the header `Host`.
//!
//! A web page can make its own host name resolve to a port's address (DNS rebinding). The browser then lets the page call that
//! port as its own origin, even on loopback. `Host` still has the page's name, so a port refuses the names that it does not know.

use std::net::IpAddr;
use std::sync::Arc;

/// The endings of names that nobody can register in the public DNS.
const PRIVATE_SUFFIXES: [&str; 4] = [".localhost", ".local", ".internal", ".svc"];

/// The host names of a cluster, besides `localhost` and IP addresses. No check allocates, since each purchase pays for one.
#[derive(Clone, Debug, Default)]
pub struct Hosts(Arc<[String]>);

impl Hosts {
    #[must_use]
    pub fn new(names: Vec<String>) -> Self {
        Self(names.into())
    }

    /// Whether `name`, which has no port, is an IP address, `localhost`, or one of the cluster's names.
    #[must_use]
    pub fn is_own(&self, name: &str) -> bool {
        let mut names = self.0.iter().map(String::as_str).chain(["localhost"]);
        name.trim_matches(['[', ']']).parse::<IpAddr>().is_ok()
            || names.any(|own| own.eq_ignore_ascii_case(name))
    }

    /// Like [`Self::is_own`], and also true for names that only a private network can give out. Shops reach their port by such
    /// names: that of a service of compose or Kubernetes, or that of an upstream of nginx.
    pub(crate) fn is_own_or_private(&self, name: &str) -> bool {
        // A final dot only keeps a resolver from trying its search domains.
        let relative = name.strip_suffix('.').unwrap_or(name);
        let ends_in = |suffix: &&str| {
            let end = relative.get(relative.len().saturating_sub(suffix.len())..);
            end.is_some_and(|end| end.eq_ignore_ascii_case(suffix))
        };
        !name.contains('.') || self.is_own(name) || PRIVATE_SUFFIXES.iter().any(ends_in)
    }
}

/// Says why a request with `name` in `Host` is refused, and what helps.
#[must_use]
pub fn refusal(name: &str) -> String {
    format!(
        "the header `Host` does not name this port: use its IP address or `localhost`, or add \"{name}\" to `api.hosts`"
    )
}
