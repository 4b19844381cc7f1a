//! The client for S3 and compatible servers, configured by the usual `AWS_` variables.
//!
//! No file of a backup comes near the 5 GB limit of one PUT, so there are no multipart uploads. The library follows the pages of
//! a listing, and `repeat` retries after a lost connection or a 5xx. An upload that is refused with 400 is retried with a checksum
//! header.

pub mod errors;
mod http;
mod repeat;

pub use http::BytesMax;

use bytes::Bytes;
use kassa_net::trust;
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey, Checksum};
use object_store::path::Path;
use object_store::prefix::PrefixStore;
use object_store::{BackoffConfig, Certificate, ClientOptions, ObjectStore, PutMode, PutResult, RetryConfig};
use std::cell::OnceCell;
use std::time::Duration;

/// How long a failed request is retried. After that, `kassa backup --follow` reports the error, and tries again at its next
/// run.
const RETRIES_WITHIN: Duration = Duration::from_secs(15);
/// The longest pause between retries. It is short, so that retries continue almost until [`RETRIES_WITHIN`].
const BACKOFF_MAX: Duration = Duration::from_secs(1);
const SECRETS: [&str; 3] = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"];

fn variables() -> impl Iterator<Item = (String, String)> {
    let all = std::env::vars_os()
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)));
    // A secret that was read from a file may end with a line break.
    all.map(|(name, value)| (name, value.trim().to_owned()))
        .filter(|(name, value)| name.starts_with("AWS_") && !value.is_empty())
}

pub struct Bucket {
    pub objects: Box<dyn ObjectStore>,
    builder: AmazonS3Builder,
    prefix: Path,
    /// A client that sends checksum headers. It is created once the server has required a checksum, and then makes all
    /// uploads.
    with_checksums: OnceCell<Box<dyn ObjectStore>>,
}

impl Bucket {
    /// # Errors
    /// If the `AWS_` variables or the prefix are invalid.
    pub fn open(name: &str, prefix: &str) -> Result<Self, String> {
        let builder = builder()?.with_bucket_name(name);
        let prefix = Path::parse(prefix).map_err(|error| error.to_string())?;
        let store = builder.clone().build().map_err(|error| errors::describe(&error))?;
        let objects = Box::new(PrefixStore::new(store, prefix.clone()));
        Ok(Self { objects, builder, prefix, with_checksums: OnceCell::new() })
    }

    /// Uploads a file. After a 400, retries with a checksum header, which a bucket with Object Lock requires. The header is
    /// not sent at first, because some servers refuse it.
    pub async fn put(&self, name: &str, bytes: Bytes, mode: PutMode) -> object_store::Result<PutResult> {
        let put = async |objects: &dyn ObjectStore| {
            objects.put_opts(&name.into(), bytes.clone().into(), mode.clone().into()).await
        };
        if let Some(objects) = self.with_checksums.get() {
            return put(&**objects).await;
        }
        let refusal = match put(&*self.objects).await {
            Err(error) if errors::status(&error) == Some(400) => error,
            other => return other,
        };
        let store = self.builder.clone().with_checksum_algorithm(Checksum::SHA256).build()?;
        let objects = Box::new(PrefixStore::new(store, self.prefix.clone()));
        match put(&*objects).await {
            Ok(written) => {
                self.with_checksums.get_or_init(|| objects);
                Ok(written)
            }
            Err(error) if matches!(errors::status(&error), Some(400 | 501)) => Err(refusal),
            Err(error) => Err(error),
        }
    }
}

fn builder() -> Result<AmazonS3Builder, String> {
    // Give rustls its cryptography provider. An error only means that one is installed already.
    let _ = trust::provider().install_default();
    // The container image has no root certificates, so add the bundled ones to the machine's.
    let roots =
        webpki_root_certs::TLS_SERVER_ROOT_CERTS.iter().filter_map(|root| Certificate::from_der(root).ok());
    let options = roots
        .fold(ClientOptions::new().with_timeout(http::REQUEST_WAIT), ClientOptions::with_root_certificate);
    let backoff = BackoffConfig { max_backoff: BACKOFF_MAX, ..BackoffConfig::default() };
    // These retries matter only for the manifest's PUT. `repeat` has used their time up when another request fails.
    let retries = RetryConfig { backoff, max_retries: usize::MAX, retry_timeout: RETRIES_WITHIN };
    let mut builder = AmazonS3Builder::new()
        .with_client_options(options)
        .with_http_connector(http::Connector)
        .with_retry(retries)
        .with_disable_bulk_delete(true);
    for (name, value) in variables() {
        let Ok(key) = name.to_ascii_lowercase().parse::<AmazonS3ConfigKey>() else { continue };
        if matches!(key, AmazonS3ConfigKey::Endpoint | AmazonS3ConfigKey::S3Endpoint) {
            let is_url = value
                .parse::<hyper::Uri>()
                .is_ok_and(|url| matches!(url.scheme_str(), Some("http" | "https")));
            if !is_url || value.contains('@') {
                return Err(format!(
                    "{name} must be a URL such as https://s3.example.com, without credentials"
                ));
            } else if value.starts_with("http://") {
                builder = builder.with_allow_http(true);
            }
        } else if SECRETS.contains(&&*name) && !value.bytes().all(|byte| byte.is_ascii_graphic()) {
            return Err(format!("{name} has a character that no key has"));
        }
        builder = builder.with_config(key, value);
    }
    Ok(builder)
}
