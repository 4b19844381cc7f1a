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
        let (name, mut names) = (relative(name), self.0.iter().map(String::as_str).chain(["localhost"]));
        name.trim_matches(['[', ']']).parse::<IpAddr>().is_ok()
            || names.any(|own| relative(own).eq_ignore_ascii_case(name))
    }

    /// Like [`Self::is_own`], and also true for names that only a private network can give out. Shops reach their port by such
    /// names: that of a service of compose or Kubernetes, or that of an upstream of nginx.
    pub(crate) fn is_own_or_private(&self, name: &str) -> bool {
        let relative = relative(name);
        let ends_in = |suffix: &&str| {
            let end = relative.get(relative.len().saturating_sub(suffix.len())..);
            end.is_some_and(|end| end.eq_ignore_ascii_case(suffix))
        };
        // A single label with a final dot is no private name, but a top-level domain.
        !name.contains('.') || self.is_own(name) || PRIVATE_SUFFIXES.iter().any(ends_in)
    }
}

/// The name without its final dot, which only keeps a resolver from trying its search domains.
fn relative(name: &str) -> &str {
    name.strip_suffix('.').unwrap_or(name)
}

/// Whether a client can reach a host by `name`, and so may send that name in `Host`.
#[must_use]
pub fn can_match(name: &str) -> bool {
    let name = relative(name);
    // The limits of DNS (RFC 1035, section 2.3.4).
    let fits_dns = name.len() <= 253 && name.split('.').all(|label| (1..=63).contains(&label.len()));
    // A browser takes a name that ends in a number for an IPv4 address, and sends all four parts of that.
    let ends_in_number = name.rsplit('.').take(1).flat_map(str::bytes).all(|byte| byte.is_ascii_digit());
    fits_dns && (!ends_in_number || name.parse::<IpAddr>().is_ok())
}

/// Says why a request with `name` in `Host` is refused, and what helps.
#[must_use]
pub fn refusal(name: &str) -> String {
    format!(
        "the header `Host` does not name this port: use its IP address or `localhost`, or add \"{name}\" to `api.hosts`"
    )
}
