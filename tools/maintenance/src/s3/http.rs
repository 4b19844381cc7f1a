//! The HTTP client under `object_store`. It repeats failed requests, adds support for self-signed certificates, and warns of
//! risky bucket settings.

use super::repeat::repeat;
use async_trait::async_trait;
use hyper::header::CONTENT_LENGTH;
use hyper::{HeaderMap, Method};
use kassa_books::backup::MANIFEST;
use kassa_net::trust::{self, CERTIFICATES, Trust};
use kassa_terminal::exit::say;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpService,
    ReqwestConnector,
};
use object_store::{ClientConfigKey, ClientOptions};
use std::path::PathBuf;
use std::sync::{Once, OnceLock};
use std::time::Duration;

/// The time-out for one request, whose body may have several megabytes.
pub const REQUEST_WAIT: Duration = Duration::from_secs(120);
/// The same time-out as in the default client of `object_store`.
const CONNECT_WAIT: Duration = Duration::from_secs(5);

/// An extension of a request for an object. If the object has more bytes than this, the answer's body is left unread.
#[derive(Clone, Copy, Debug)]
pub struct BytesMax(pub u64);

#[derive(Debug)]
pub struct Connector;

impl HttpConnector for Connector {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        let usual = ReqwestConnector::default().connect(options)?;
        Ok(HttpClient::new(Service { usual, options: options.clone(), self_signed: OnceLock::new() }))
    }
}

#[derive(Debug)]
struct Service {
    /// The default client of `object_store`. It follows all `AWS_` variables and trusts the machine's CAs, but cannot be
    /// given a custom certificate verifier.
    usual: HttpClient,
    options: ClientOptions,
    /// The client that trusts `SSL_CERT_FILE`. It replaces `usual` after reaching a server whose certificate `usual` refused.
    self_signed: OnceLock<HttpClient>,
}

#[async_trait]
impl HttpService for Service {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let is_upload = request.method() == Method::PUT;
        // The manifest is the only file that is overwritten. Minutes later, a repeat could replace another writer's manifest
        // on a server that ignores `If-Match`.
        let response = if is_upload && request.uri().path().ends_with(MANIFEST) {
            self.exchange(request).await?
        } else {
            repeat(|| self.exchange(request.clone())).await?
        };
        if is_upload {
            warn_of_settings(response.headers());
        }
        Ok(response)
    }
}

impl Service {
    /// Sends the request once, and reads the whole answer, so that a body that breaks off counts as a failed request.
    async fn exchange(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let bytes_max = request.extensions().get::<BytesMax>().copied();
        let response = self.send(request).await.map_err(|error| {
            // Failed connections are retried. Change the error's kind, because a retry cannot fix a refused certificate.
            if trust::refusal(&error).is_some() {
                HttpError::new(HttpErrorKind::Unknown, error)
            } else {
                error
            }
        })?;
        if bytes_max.is_some_and(|bytes_max| is_too_long(&response, bytes_max)) {
            return Ok(response);
        }
        let (head, body) = response.into_parts();
        let body = body.bytes().await.map_err(|error| HttpError::new(HttpErrorKind::Interrupted, error))?;
        Ok(HttpResponse::from_parts(head, body.into()))
    }

    async fn send(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        if let Some(client) = self.self_signed.get() {
            return client.execute(request).await;
        }
        let answer = self.usual.execute(request.clone()).await;
        let is_refused = answer.as_ref().is_err_and(|error| trust::refusal(error).is_some());
        let Some(file) = std::env::var_os(CERTIFICATES).filter(|file| is_refused && !file.is_empty()) else {
            return answer;
        };
        let client = self
            .trusting(file.into())
            .map_err(|why| HttpError::new_boxed(HttpErrorKind::Unknown, why.into()))?;
        let response = client.execute(request).await?;
        self.self_signed.get_or_init(|| client);
        Ok(response)
    }

    fn trusting(&self, file: PathBuf) -> Result<HttpClient, String> {
        let trust = Trust::public_and_file(&file)
            .map_err(|why| format!("the server's certificate is refused, and {why}"))?;
        let mut builder = reqwest::Client::builder()
            .tls_backend_preconfigured(trust.client_config())
            .user_agent(concat!("kassa/", env!("CARGO_PKG_VERSION")))
            .https_only(true)
            .http1_only()
            .connect_timeout(CONNECT_WAIT)
            .timeout(REQUEST_WAIT);
        if let Some(url) = self.options.get_config_value(&ClientConfigKey::ProxyUrl) {
            let excluded = self.options.get_config_value(&ClientConfigKey::ProxyExcludes).unwrap_or_default();
            let proxy = reqwest::Proxy::all(url).map_err(|why| why.to_string())?;
            builder = builder.proxy(proxy.no_proxy(reqwest::NoProxy::from_string(&excluded)));
        }
        builder.build().map(HttpClient::new).map_err(|why| why.to_string())
    }
}

/// Whether the answer announces an object of more than `bytes_max` bytes.
fn is_too_long(response: &HttpResponse, BytesMax(bytes_max): BytesMax) -> bool {
    let length = response.headers().get(CONTENT_LENGTH).and_then(|it| it.to_str().ok()?.parse::<u64>().ok());
    response.status().is_success() && length > Some(bytes_max)
}

/// Warns once if the answer to an upload shows that the object will expire, and once if the bucket keeps old versions.
fn warn_of_settings(headers: &HeaderMap) {
    static EXPIRY: Once = Once::new();
    static VERSIONING: Once = Once::new();
    let header = |name: &str| headers.get(name).and_then(|value| value.to_str().ok());
    if let Some(rule) = header("x-amz-expiration").filter(|rule| rule.contains("expiry-date")) {
        EXPIRY.call_once(|| {
            say(&format!(
                "warning: a lifecycle rule of the bucket will delete files of this backup ({rule})\n\
                 a restore needs old files too, so exempt the backup's prefix from that rule"
            ));
        });
    }
    if header("x-amz-version-id").is_some_and(|version| version != "null") {
        VERSIONING.call_once(|| {
            say("warning: the bucket keeps versions, so it keeps the manifest of every run and every deleted file\n\
                 let a lifecycle rule delete noncurrent versions, and no current ones");
        });
    }
}
