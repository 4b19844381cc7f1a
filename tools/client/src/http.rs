//! One request to one port of a cluster. Nothing in this file repeats a request that may have been sent.

use crate::token::Token;
use kassa_contract::text::escape;
use kassa_net::http;
use kassa_net::trust::Trust;
use kassa_terminal::fail::{self, Failure};
use reqwest::header::{CONTENT_LENGTH, CONTENT_TYPE, HOST};
use serde_json::value::RawValue;
use std::collections::{BTreeMap, BTreeSet};
use std::net::{SocketAddr, ToSocketAddrs};
use std::time::Duration;

/// The largest response body that is read. Even `/status` of the largest cluster is much smaller.
pub const ANSWER_BYTES_MAX: usize = 8 * 1024 * 1024;
/// How long the client waits for an answer. This exceeds a pod's longest request deadline (60 s), so that the pod reports
/// its own time-out first.
pub const ANSWER_WAIT_MAX: Duration = Duration::from_secs(70);
/// An address that accepts no connection for this long is skipped, if its host has another address.
pub const CONNECT_WAIT: Duration = Duration::from_millis(400);
/// A dummy host name for the URLs that reqwest is given. [`Connection`] makes this name resolve to the one address that it
/// wants to try, and puts the real name into the `Host` header.
const PLACEHOLDER_HOST: &str = "pod.invalid";
/// The body of a 404 that the client returns without asking a pod, for a path that the URL parser would rewrite, such as one
/// with `..`. No route has such a path.
const NO_SUCH_PATH: &str =
    r#"{"status":404,"code":"no_such_path","detail":"no such path: `.` and `..` are not ids"}"#;

/// Where requests go (`http://host:port`, without a path), and the token that they carry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Target {
    /// Every address of the host, the preferred one first.
    addresses: Vec<SocketAddr>,
    host: String,
    token: Option<Token>,
}

impl Target {
    /// Looks up the host of the URL. A connection later goes to the first address that accepts it.
    ///
    /// # Errors
    /// If `url` does not have the form `http://host:port`, or its host is unknown. The scheme and the port are optional.
    pub fn parse(url: &str) -> Result<Self, Failure> {
        let bad = |why: &str| fail::usage(format!("--url {url}: {why}; it looks like http://127.0.0.1:8000"));
        let rest = match url.split_once("://") {
            Some(("http", rest)) => rest,
            Some(_) => return Err(bad("only http is spoken here")),
            None => url,
        };
        let host = rest.strip_suffix('/').unwrap_or(rest);
        if host.is_empty() || host.contains(['/', '?', '#', '@', ' ']) {
            return Err(bad("a host and a port are all it may have"));
        }
        // The colons of `[::1]` do not begin a port.
        let (name, port) = host.rsplit_once(':').filter(|_| !host.ends_with(']')).unwrap_or((host, "80"));
        let port = port.parse::<u16>().map_err(|_| bad("the port is no number up to 65535"))?;
        let found = (name.trim_matches(['[', ']']), port).to_socket_addrs();
        let addresses: Vec<SocketAddr> = found.map_err(|_| bad("the host is not known"))?.collect();
        if addresses.is_empty() {
            Err(bad("the host has no address"))
        } else {
            Ok(Self { addresses, host: host.to_owned(), token: None })
        }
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
        pods.into_iter().map(|address| Self::at(address).with_token(self.token())).collect()
    }

    fn at(address: SocketAddr) -> Self {
        Self { addresses: vec![address], host: address.to_string(), token: None }
    }

    /// A port of this machine.
    pub fn local(port: u16) -> Self {
        Self::at(SocketAddr::from(([127, 0, 0, 1], port)))
    }

    /// Whether the two targets have an IP address and port in common, even if their host names differ.
    pub fn shares_address(&self, other: &Self) -> bool {
        self.addresses.iter().any(|address| other.addresses.contains(address))
    }

    pub fn url(&self) -> String {
        format!("http://{}", self.host)
    }

    /// Returns this target, changed to send `token` with its requests.
    #[must_use]
    pub fn with_token(self, token: Option<&Token>) -> Self {
        Self { token: token.cloned(), ..self }
    }

    pub const fn token(&self) -> Option<&Token> {
        self.token.as_ref()
    }

    pub fn addresses(&self) -> &[SocketAddr] {
        &self.addresses
    }

    /// The value of the `Host` header.
    pub fn host(&self) -> &str {
        &self.host
    }

    /// Sends one GET request, on a new connection.
    ///
    /// # Errors
    /// If no answer comes `within` that time.
    pub async fn get(&self, path: &str, within: Duration) -> Result<Reply, Broken> {
        Connection::new(self).ask(&Request::new("GET", path), within).await
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Request {
    pub method: &'static str,
    /// The path and the query, percent-encoded.
    pub path: String,
    /// The idempotency key.
    pub key: Option<String>,
    /// The body, in JSON.
    pub body: Option<String>,
}

impl Request {
    /// A request without a key or a body.
    pub fn new(method: &'static str, path: &str) -> Self {
        Self { method, path: path.to_owned(), key: None, body: None }
    }

    pub const fn get(path: String) -> Self {
        Self { method: "GET", path, key: None, body: None }
    }

    pub const fn post(path: String, key: String) -> Self {
        Self { method: "POST", path, key: Some(key), body: None }
    }

    /// Builds the request's URL. Returns `None` if the URL parser would change the path, as it does with `/a/../b` and
    /// `/a/%2e%2e/b`.
    fn url(&self) -> Option<String> {
        let is_dots =
            |segment: &str| matches!(&*segment.to_ascii_lowercase().replace("%2e", "."), "." | "..");
        let mut segments = self.path.split(['?', '#']).next()?.strip_prefix('/')?.split('/');
        // Escape backslashes, because the URL parser would turn them into slashes.
        (!segments.any(is_dots))
            .then(|| format!("http://{PLACEHOLDER_HOST}{}", self.path.replace('\\', "%5C")))
    }
}

/// An HTTP answer whose body is text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reply {
    pub status: u16,
    pub body: String,
}

impl Reply {
    pub fn new(status: u16, body: &[u8]) -> Self {
        Self { status, body: String::from_utf8_lossy(body).into_owned() }
    }

    /// A top-level field of the JSON body, as text. Empty if the body has no such field.
    pub fn field(&self, name: &str) -> String {
        json_field(&self.body, name).unwrap_or_default()
    }

    /// Why the request failed, in words for the user.
    pub fn detail(&self) -> String {
        let advice = if self.status == 401 { "; this command takes its token from KASSA_TOKEN" } else { "" };
        match json_field(&self.body, "detail") {
            Some(detail) => format!("{}{advice}", escape(&detail)),
            None => format!("it answered {}", self.status),
        }
    }

    /// Whether the pod refused the request's token or its `Host` header.
    pub const fn is_denied(&self) -> bool {
        matches!(self.status, 401 | 403)
    }
}

/// Returns a top-level field of a JSON object: the content of a string, or else the value's JSON text. Numbers are not
/// parsed as floats, so amounts of money keep all their digits.
pub fn json_field(object: &str, name: &str) -> Option<String> {
    let fields: BTreeMap<String, &RawValue> = serde_json::from_str(object).ok()?;
    let value = fields.get(name)?.get();
    Some(serde_json::from_str(value).unwrap_or_else(|_| value.to_owned()))
}

/// Whether the status says that the cluster is overloaded or has no leader just now, so that a repeat may succeed.
pub(crate) const fn is_transient(status: u16) -> bool {
    matches!(status, 429 | 503 | 504)
}

/// How a request ended without an answer. After `Refused` nothing was sent. In the other cases the outcome is unknown.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Broken {
    #[error("connection refused")]
    Refused,
    #[error("connection closed without an answer")]
    Closed,
    #[error("no answer in time")]
    TimedOut,
    #[error("the answer is not HTTP")]
    Malformed,
}

impl Broken {
    fn of(error: reqwest::Error) -> Self {
        if error.is_connect() {
            Self::Refused
        } else if http::cause(&error).downcast_ref().is_some_and(hyper::Error::is_parse) {
            Self::Malformed
        } else {
            Self::Closed
        }
    }

    /// The name of this failure in the reports of `bench`.
    pub const fn word(self) -> &'static str {
        match self {
            Self::Refused => "connection_refused",
            Self::Closed => "connection_closed",
            Self::TimedOut => "no_answer",
            Self::Malformed => "not_http",
        }
    }
}

/// A keep-alive connection to a target. The first request opens it, and so does the first request after a failure.
pub struct Connection {
    /// The target, whose addresses are rotated so that the one that last accepted a connection comes first.
    target: Target,
    /// The client for the target's first address. `None` unless the last request got an answer.
    client: Option<reqwest::Client>,
}

impl Connection {
    pub fn new(target: &Target) -> Self {
        Self { target: target.clone(), client: None }
    }

    /// Sends the request once, and reads the answer as text.
    ///
    /// # Errors
    /// If no answer comes `within` that time.
    pub async fn ask(&mut self, request: &Request, within: Duration) -> Result<Reply, Broken> {
        self.send(request, within).await.map(|(status, body)| Reply::new(status, &body))
    }

    /// Sends the request once, and gives the status and the body of the answer.
    ///
    /// # Errors
    /// If no answer comes `within` that time.
    pub async fn send(&mut self, request: &Request, within: Duration) -> Result<(u16, Vec<u8>), Broken> {
        let try_each_address = Box::pin(async {
            for _ in 1..self.target.addresses.len() {
                match self.exchange(request, Some(CONNECT_WAIT)).await {
                    Err(Broken::Refused) => self.target.addresses.rotate_left(1),
                    answer => return answer,
                }
            }
            self.exchange(request, None).await
        });
        tokio::time::timeout(within, try_each_address).await.unwrap_or(Err(Broken::TimedOut))
    }

    /// Sends the request to the first address.
    async fn exchange(
        &mut self,
        request: &Request,
        connect_wait: Option<Duration>,
    ) -> Result<(u16, Vec<u8>), Broken> {
        let Some(url) = request.url() else { return Ok((404, NO_SUCH_PATH.into())) };
        let client = self.client.take().unwrap_or_else(|| self.new_client(connect_wait));
        let response = self.encode(&client, &url, request).send().await.map_err(Broken::of)?;
        let status = response.status().as_u16();
        let body = http::read_body(response, ANSWER_BYTES_MAX)
            .await
            .map_err(Broken::of)?
            .ok_or(Broken::Malformed)?;
        self.client = Some(client);
        Ok((status, body))
    }

    fn new_client(&self, connect_wait: Option<Duration>) -> reqwest::Client {
        let mut builder = http::builder(Trust::public().client_config()).http1_title_case_headers();
        if let Some(wait) = connect_wait {
            builder = builder.connect_timeout(wait);
        }
        builder.resolve(PLACEHOLDER_HOST, self.target.addresses[0]).build().expect("the settings are valid")
    }

    fn encode(&self, client: &reqwest::Client, url: &str, request: &Request) -> reqwest::RequestBuilder {
        let method = request.method.parse().expect("an HTTP method");
        let mut builder = client.request(method, url).header(HOST, &self.target.host);
        if let Some(token) = &self.target.token {
            builder = builder.bearer_auth(token.secret());
        }
        if let Some(key) = &request.key {
            builder = builder.header("idempotency-key", key);
        }
        match &request.body {
            Some(body) => builder.header(CONTENT_TYPE, "application/json").body(body.clone()),
            None if matches!(request.method, "POST" | "PUT") => builder.header(CONTENT_LENGTH, "0"),
            None => builder,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::{BufRead, BufReader, Write};
    use std::thread::JoinHandle;

    /// Accepts one connection, and sends one answer for each request. Gives the lines of the requests.
    fn serve(listener: std::net::TcpListener, answers: Vec<&'static str>) -> JoinHandle<Vec<String>> {
        std::thread::spawn(move || {
            let (stream, mut lines) = (listener.accept().unwrap().0, Vec::new());
            drop(listener);
            for answer in answers {
                lines.extend(
                    BufReader::new(&stream).lines().map(Result::unwrap).take_while(|it| !it.is_empty()),
                );
                (&stream).write_all(answer.as_bytes()).unwrap();
            }
            lines
        })
    }

    #[tokio::test]
    async fn a_request_is_sent_once_and_its_failure_is_named() {
        for (answer, expected) in [
            ("", Err(Broken::Closed)),
            ("HTTP/1.1 200 OK\r\ncontent-length: 5\r\n\r\nhe", Err(Broken::Closed)),
            ("SSH-2.0-x\r\n\r\n", Err(Broken::Malformed)),
            ("HTTP/1.1 307 X\r\nlocation: /b\r\ncontent-length: 0\r\n\r\n", Ok(Reply::new(307, b""))),
        ] {
            let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
            let target = Target::at(listener.local_addr().unwrap());
            serve(listener, vec![answer]);
            assert_eq!(target.get("/a", ANSWER_WAIT_MAX).await, expected, "{answer}");
        }
    }

    #[test]
    fn a_path_never_becomes_another_one() {
        let sent =
            |path| Some(reqwest::Url::parse(&Request::new("GET", path).url()?).unwrap().path().to_owned());
        for path in ["/a/../b", "/a/%2E%2e/b", "/a/.?b", "/a/.%2e", "*", ""] {
            assert_eq!(sent(path), None, "{path}");
        }
        for path in ["/a/.../b", "/a%2Fb.c", "//a", "/%252e"] {
            assert_eq!(sent(path).as_deref(), Some(path));
        }
        assert_eq!(sent(r"/a\..\b?id=/..").as_deref(), Some("/a%5C..%5Cb"));
    }

    #[test]
    fn fields_are_exact_and_of_the_top_level() {
        let object = r#"{"inner":{"id":"x","paid":true},"id":"a\"b","credit": 12.000000000000000001 }"#;
        assert_eq!(json_field(object, "id").unwrap(), "a\"b");
        assert_eq!(json_field(object, "credit").unwrap(), "12.000000000000000001");
        assert_eq!(json_field(object, "paid"), None);
    }

    #[test]
    fn targets_are_urls_without_a_path() {
        assert_eq!(Target::parse("http://127.0.0.1:8000/").expect("a URL"), Target::local(8000));
        assert_eq!(Target::parse("127.0.0.1:8000").expect("short"), Target::local(8000));
        for bad in ["https://127.0.0.1:1", "http://", "http://127.0.0.1:x", "http://127.0.0.1:1/orders"] {
            assert!(Target::parse(bad).is_err(), "{bad}");
        }
        for (url, address) in [("http://[::1]:8000", "[::1]:8000"), ("http://[::1]", "[::1]:80")] {
            assert_eq!(Target::parse(url).expect(url).addresses, [address.parse().unwrap()]);
        }
    }

    /// Starts `pods` listeners on IPv4. Returns them with a target that lists an unused IPv6 address for each, before the
    /// IPv4 addresses.
    fn dual_stack_name(pods: usize) -> (Target, Vec<std::net::TcpListener>) {
        let listeners: Vec<_> =
            (0..pods).map(|_| std::net::TcpListener::bind("127.0.0.1:0").unwrap()).collect();
        let ipv4 = listeners.iter().map(|listener| listener.local_addr().unwrap());
        let ipv6 = ipv4.clone().map(|address| (std::net::Ipv6Addr::LOCALHOST, address.port()).into());
        (Target { addresses: ipv6.chain(ipv4).collect(), host: "pods".to_owned(), token: None }, listeners)
    }

    #[tokio::test]
    async fn a_connection_goes_to_the_address_that_accepts() {
        let (name, mut listeners) = dual_stack_name(1);
        let [pod] = name.with_token(Some(&Token::new("secret").unwrap())).into_pods().try_into().unwrap();
        let server = serve(listeners.remove(0), vec!["HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nok"; 2]);
        let (mut connection, request) = (Connection::new(&pod), Request::post("/a".into(), "k".into()));
        for _ in 0..2 {
            assert_eq!(connection.ask(&request, ANSWER_WAIT_MAX).await, Ok(Reply::new(200, b"ok")));
        }
        let lines = server.join().unwrap();
        for line in [
            "POST /a HTTP/1.1",
            "Host: pods",
            "Authorization: Bearer secret",
            "Idempotency-Key: k",
            "Content-Length: 0",
        ] {
            assert!(lines.contains(&line.to_owned()), "{line}: {lines:?}");
        }
    }

    #[test]
    fn the_pods_of_a_name_are_those_of_the_family_that_accepts() {
        let (name, listeners) = dual_stack_name(3);
        let listening: BTreeSet<_> =
            listeners.iter().map(|listener| listener.local_addr().unwrap()).collect();
        assert_eq!(name.into_pods(), listening.into_iter().map(Target::at).collect::<Vec<_>>());
    }
}
