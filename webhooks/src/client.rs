//! An HTTP/1.1 client for one server, with or without TLS. It keeps one connection, and follows no redirect.

use anyhow::{Context, anyhow};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::Incoming;
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper::header::{AUTHORIZATION, HOST, USER_AGENT};
use hyper::http::request::Builder;
use hyper::{Method, Request, Response, StatusCode, Uri};
use hyper_util::rt::TokioIo;
use kassa_net::trust::{self, Trust};
use kassa_server::operator::retry_after;
use percent_encoding::percent_decode_str;
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};
use tokio_rustls::TlsConnector;

/// A URL. Its user info, path and query may hold secrets, so it displays only scheme, host and port.
pub struct Endpoint {
    /// The name that the certificate must have. `None` without TLS.
    tls_name: Option<ServerName<'static>>,
    /// `HOST:PORT`.
    address: String,
    /// The header `Host`.
    host: String,
    pub path_and_query: String,
    /// The header `Authorization`.
    pub authorization: Option<String>,
    tls: Arc<ClientConfig>,
}

impl Endpoint {
    /// User info becomes Basic authentication. An error does not quote the URL.
    pub fn parse(text: &str) -> Result<Self, &'static str> {
        const NO_URL: &str = "is not an http or https URL, such as https://shop.example/hooks";
        let url: Uri = text.trim().parse().map_err(|_| NO_URL)?;
        let (Some(scheme @ ("http" | "https")), Some(authority)) = (url.scheme_str(), url.authority()) else {
            return Err(NO_URL);
        };
        // A slash or a question mark in a password ends the authority, and the user name would be taken for the host.
        if text.matches('@').count() != authority.as_str().matches('@').count() {
            return Err("has an @ after the host: write it as %40, and percent-encode a user and a password");
        }
        let (user_info, host) = authority.as_str().rsplit_once('@').unwrap_or(("", authority.as_str()));
        let name = ServerName::try_from(authority.host().trim_matches(['[', ']']).to_owned());
        let (name, is_tls) = (name.map_err(|_| NO_URL)?, scheme == "https");
        let port = match authority.port_u16() {
            Some(port @ 1..) => port,
            None if host == authority.host() && is_tls => 443,
            None if host == authority.host() => 80,
            Some(0) | None => return Err("has a port that is not from 1 to 65535"),
        };
        let query = url.query().map(|query| format!("?{query}")).unwrap_or_default();
        Ok(Self {
            tls_name: is_tls.then_some(name),
            address: format!("{}:{port}", authority.host()),
            host: host.to_owned(),
            path_and_query: format!("{}{query}", url.path()),
            authorization: (!user_info.is_empty()).then(|| basic_authorization(user_info)),
            tls: Trust::public().client_config().into(),
        })
    }

    /// Trusts the certificates in `pem` in place of the public CAs.
    pub fn trust_only(&mut self, pem: &str) -> Result<(), &'static str> {
        const NO_PEM: &str = "is not a file of CA certificates in PEM format";
        if self.tls_name.is_none() {
            return Err("has no effect on an http URL: use https, or remove the key");
        }
        self.tls = Trust::only(pem.as_bytes()).ok_or(NO_PEM)?.client_config().into();
        Ok(())
    }

    /// A request with the headers that all requests to this endpoint have.
    pub fn request(&self, method: Method, path_and_query: &str) -> Builder {
        let request = Request::builder()
            .method(method)
            .uri(path_and_query)
            .header(HOST, &self.host)
            .header(USER_AGENT, concat!("kassa/", env!("CARGO_PKG_VERSION")));
        self.authorization.iter().fold(request, |request, value| request.header(AUTHORIZATION, value))
    }

    async fn connect(&self, within: Duration) -> anyhow::Result<Connection> {
        let stream = kassa_net::connect(&self.address, within).await.context("cannot connect")?;
        stream.set_nodelay(true)?;
        let Some(name) = self.tls_name.clone() else { return Connection::over(stream).await };
        let stream = TlsConnector::from(self.tls.clone()).connect(name, stream).await.map_err(|error| {
            let advice = trust::refusal(&error).map(|why| format!(" ({})", trust::advice(why, "`ca_file`")));
            anyhow!("the TLS handshake fails: {error}{}", advice.unwrap_or_default())
        })?;
        Connection::over(stream).await
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}://{}", if self.tls_name.is_some() { "https" } else { "http" }, self.host)
    }
}

fn basic_authorization(user_info: &str) -> String {
    let (user, password) = user_info.split_once(':').unwrap_or((user_info, ""));
    let credentials: Vec<u8> = percent_decode_str(&format!("{user}:{password}")).collect();
    format!("Basic {}", STANDARD.encode(credentials))
}

struct Connection {
    sender: SendRequest<Full<Bytes>>,
    /// Dropping the set aborts the task that drives the socket, and so closes the socket.
    _driver: JoinSet<hyper::Result<()>>,
}

impl Connection {
    async fn over(stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static) -> anyhow::Result<Self> {
        let (sender, socket) = handshake(TokioIo::new(stream)).await?;
        let mut driver = JoinSet::new();
        driver.spawn(socket);
        Ok(Self { sender, _driver: driver })
    }

    async fn send(mut self, request: Request<Full<Bytes>>) -> hyper::Result<(Self, Response<Incoming>)> {
        self.sender.ready().await?;
        let response = self.sender.send_request(request).await?;
        Ok((self, response))
    }
}

pub struct Answer {
    pub status: StatusCode,
    pub retry_after: Option<Duration>,
    /// `None` if the body is too long, too slow or cut off.
    pub body: Option<Bytes>,
}

/// A failed attempt that is worth repeating.
#[derive(Debug)]
pub struct Retry {
    pub why: String,
    /// What the server's `Retry-After` asks for.
    pub after: Option<Duration>,
}

impl From<anyhow::Error> for Retry {
    fn from(error: anyhow::Error) -> Self {
        Self { why: format!("{error:#}"), after: None }
    }
}

pub struct Client<'a> {
    pub endpoint: &'a Endpoint,
    /// For one request, from the name lookup to the end of the answer.
    timeout: Duration,
    body_bytes_max: usize,
    idle: Option<Connection>,
}

impl<'a> Client<'a> {
    pub const fn new(endpoint: &'a Endpoint, timeout: Duration, body_bytes_max: usize) -> Self {
        Self { endpoint, timeout, body_bytes_max, idle: None }
    }

    /// The request may reach the server twice.
    pub async fn send(&mut self, request: Builder, body: Bytes) -> anyhow::Result<Answer> {
        let (request, deadline) = (request.body(Full::new(body))?, Instant::now() + self.timeout);
        let sent = timeout_at(deadline, self.send_on_any_connection(request)).await;
        let (connection, response) = sent.map_err(|_| anyhow!("no answer within {:?}", self.timeout))??;
        let (head, body) = response.into_parts();
        let body = timeout_at(deadline, Limited::new(body, self.body_bytes_max).collect()).await;
        let body = body.ok().and_then(Result::ok).map(|body| body.to_bytes());
        self.idle = body.is_some().then_some(connection);
        Ok(Answer { status: head.status, retry_after: retry_after(&head.headers), body })
    }

    async fn send_on_any_connection(
        &mut self,
        request: Request<Full<Bytes>>,
    ) -> anyhow::Result<(Connection, Response<Incoming>)> {
        // A server may close an idle connection at any moment, and that is no failure.
        if let Some(idle) = self.idle.take()
            && let Ok(sent) = idle.send(request.clone()).await
        {
            return Ok(sent);
        }
        Ok(self.endpoint.connect(self.timeout).await?.send(request).await?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_gives_address_and_target_and_displays_no_secret() {
        for (url, shown, address, target) in [
            ("https://shop.example", "https://shop.example", "shop.example:443", "/"),
            ("http://shop.example?key=k#top", "http://shop.example", "shop.example:80", "/?key=k"),
            ("https://ann:pw@[::1]:8443/a/b?key=k", "https://[::1]:8443", "[::1]:8443", "/a/b?key=k"),
        ] {
            let endpoint = Endpoint::parse(url).unwrap();
            assert_eq!(
                [&endpoint.to_string(), &endpoint.address, &endpoint.path_and_query],
                [shown, address, target]
            );
        }
        for url in
            ["", "shop.example", "ftp://a", "http://", "http://a:0", "http://a:99999", "http://ann:12/3@a"]
        {
            assert!(Endpoint::parse(url).is_err(), "{url}");
        }
    }
}
