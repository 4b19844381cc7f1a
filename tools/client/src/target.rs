//! Where requests go: the URL that the user gave, the addresses of its host, and the user's token.

use crate::token::Token;
use kassa_net::trust::{CERTIFICATES, Trust};
use kassa_terminal::fail::{self, Failure};
use kassa_terminal::password;
use reqwest::Url;
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

/// An address that accepts no connection for this long counts as unused, if its host has another address.
pub const CONNECT_WAIT: Duration = Duration::from_millis(400);

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Target {
    /// An http or https URL. Its path is a prefix for every request.
    url: Url,
    /// The host's addresses, the preferred one first.
    addresses: Vec<SocketAddr>,
    /// Whether the host has further addresses, which are other targets.
    is_one_of_several: bool,
    /// For https, the certificates that the user trusts besides the public CAs.
    trust: Option<Arc<Trust>>,
    token: Option<Token>,
}

impl Target {
    /// Looks up the host of the URL. A URL without a scheme is HTTP.
    ///
    /// # Errors
    /// If `text` is no http or https URL, its host is unknown, or an https URL meets an unusable `SSL_CERT_FILE`.
    pub fn parse(text: &str) -> Result<Self, Failure> {
        let shown = password::hide_in_value(text);
        let bad =
            |why: &str| fail::usage(format!("--url {shown}: {why}; it looks like http://127.0.0.1:8000"));
        let scheme = if text.contains("://") { "" } else { "http://" };
        let url = Url::parse(&format!("{scheme}{text}")).map_err(|why| bad(&why.to_string()))?;
        if !matches!(url.scheme(), "http" | "https") {
            return Err(bad("the scheme must be http or https"));
        }
        if url.authority().contains('@') || url.query().is_some() || url.fragment().is_some() {
            return Err(bad("it may have only a host, a port and a path"));
        }
        let addresses = url.socket_addrs(|| None).ok().filter(|found| !found.is_empty());
        let addresses = addresses.ok_or_else(|| bad("the host is not known"))?;
        let file = std::env::var_os(CERTIFICATES).filter(|file| url.scheme() == "https" && !file.is_empty());
        let trust =
            file.map(|file| Trust::public_and_file(Path::new(&file))).transpose().map_err(fail::usage)?;
        Ok(Self { url, addresses, is_one_of_several: false, trust: trust.map(Arc::new), token: None })
    }

    /// A port of this machine.
    pub fn local(port: u16) -> Self {
        Self::parse(&format!("127.0.0.1:{port}")).expect("an IP address needs no lookup")
    }

    /// Splits a target whose host name resolves to several pods into one target for each pod.
    ///
    /// A pod may have both an IPv4 and an IPv6 address, and listen on only one. So only the addresses of one family are
    /// used: the first family in which some address accepts a connection. Finding that family blocks the thread.
    pub fn into_pods(self) -> Vec<Self> {
        let family = |is_ipv4: bool| -> BTreeSet<SocketAddr> {
            self.addresses.iter().copied().filter(|address| address.is_ipv4() == is_ipv4).collect()
        };
        let prefers_ipv4 = self.addresses[0].is_ipv4();
        let (preferred, other) = (family(prefers_ipv4), family(!prefers_ipv4));
        if preferred.len() == 1 && other.len() <= 1 {
            return vec![self];
        }
        let accepts = |family: &BTreeSet<SocketAddr>| {
            family.iter().any(|address| std::net::TcpStream::connect_timeout(address, CONNECT_WAIT).is_ok())
        };
        let pods =
            if other.is_empty() || accepts(&preferred) || !accepts(&other) { preferred } else { other };
        pods.into_iter().map(|address| self.only_at(address)).collect()
    }

    /// A pod accepts its IP address as `Host`, but perhaps not a name that it shares with others. A proxy needs the name, and
    /// its certificate is verified under that name.
    fn only_at(&self, address: SocketAddr) -> Self {
        let url = if self.is_plain() {
            Url::parse(&format!("http://{}", SocketAddr::new(address.ip(), address.port()))).expect("a URL")
        } else {
            self.url.clone()
        };
        Self { url, addresses: vec![address], is_one_of_several: !self.is_plain(), ..self.clone() }
    }

    /// Whether the URL has neither TLS nor a path prefix.
    pub fn is_plain(&self) -> bool {
        self.url.scheme() == "http" && self.url.path() == "/"
    }

    /// Whether the two targets have an IP address and port in common, even if their host names differ.
    pub fn shares_address(&self, other: &Self) -> bool {
        self.addresses.iter().any(|address| other.addresses.contains(address))
    }

    /// The URL as messages show it.
    pub fn url(&self) -> String {
        let base = self.base();
        if self.is_one_of_several { format!("{base} ({})", self.addresses[0].ip()) } else { base.to_owned() }
    }

    /// What precedes the path of a request.
    pub(crate) fn base(&self) -> &str {
        self.url.as_str().trim_end_matches('/')
    }

    pub(crate) fn name(&self) -> &str {
        self.url.host_str().expect("an http URL has a host")
    }

    /// The value of the `Host` header.
    pub fn host(&self) -> &str {
        self.url.authority()
    }

    pub fn addresses(&self) -> &[SocketAddr] {
        &self.addresses
    }

    pub(crate) fn trust(&self) -> Trust {
        self.trust.as_deref().cloned().unwrap_or_else(Trust::public)
    }

    /// Returns this target, changed to send `token` with its requests.
    #[must_use]
    pub fn with_token(self, token: Option<&Token>) -> Self {
        Self { token: token.cloned(), ..self }
    }

    pub const fn token(&self) -> Option<&Token> {
        self.token.as_ref()
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use std::net::{Ipv6Addr, TcpListener};

    #[test]
    fn a_url_needs_no_scheme_and_may_have_a_prefix() {
        for (text, base, address) in [
            ("127.0.0.1:8000", "http://127.0.0.1:8000", "127.0.0.1:8000"),
            ("http://127.0.0.1:8000/", "http://127.0.0.1:8000", "127.0.0.1:8000"),
            ("https://127.0.0.1/kassa/", "https://127.0.0.1/kassa", "127.0.0.1:443"),
            ("http://[::1]", "http://[::1]", "[::1]:80"),
        ] {
            let target = Target::parse(text).expect(text);
            assert_eq!((target.base(), target.addresses()), (base, &[address.parse().unwrap()][..]));
        }
        assert_eq!(Target::parse("localhost:8401").unwrap().url(), "http://localhost:8401");
        for bad in
            ["ftp://127.0.0.1", "http://", "127.0.0.1:x", "me@127.0.0.1", "127.0.0.1/?a", "127.0.0.1#a"]
        {
            assert!(Target::parse(bad).is_err(), "{bad}");
        }
    }

    /// Starts `pods` listeners on IPv4. Returns them with a target that lists an unused IPv6 address for each, before the
    /// IPv4 addresses.
    pub fn dual_stack_name(url: &str, pods: usize) -> (Target, Vec<TcpListener>) {
        let listeners: Vec<_> = (0..pods).map(|_| TcpListener::bind("127.0.0.1:0").unwrap()).collect();
        let ipv4 = listeners.iter().map(|listener| listener.local_addr().unwrap());
        let ipv6 = ipv4.clone().map(|address| (Ipv6Addr::LOCALHOST, address.port()).into());
        (
            Target { url: url.parse().unwrap(), addresses: ipv6.chain(ipv4).collect(), ..Target::local(1) },
            listeners,
        )
    }

    #[test]
    fn the_pods_of_a_name_are_those_of_the_family_that_accepts() {
        let (name, listeners) = dual_stack_name("http://pods", 3);
        let ports: BTreeSet<_> = listeners.iter().map(|it| it.local_addr().unwrap().port()).collect();
        assert_eq!(name.into_pods(), ports.into_iter().map(Target::local).collect::<Vec<_>>());
    }

    #[test]
    fn with_tls_each_pod_keeps_the_name() {
        let (name, _listeners) = dual_stack_name("https://pods", 2);
        let [one, other] = name.into_pods().try_into().unwrap();
        assert_eq!([one.base(), other.base()], ["https://pods"; 2]);
        assert!(!one.shares_address(&other));
        assert_eq!(one.url(), "https://pods (127.0.0.1)");
    }
}
