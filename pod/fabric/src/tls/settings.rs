//! Checks the certificate files, and builds the rustls configurations from them.

use super::{Files, NAME};
use rustls::client::{Resumption, WebPkiServerVerifier, danger::ServerCertVerifier, verify_server_name};
use rustls::crypto::{CryptoProvider, ring};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::server::{NoServerSessionStorage, ParsedCertificate, WebPkiClientVerifier};
use rustls::version::TLS13;
use rustls::{CertificateError, ClientConfig, Error, RootCertStore, ServerConfig};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

/// The latest time that a certificate can name: the end of the year 9999, in seconds since 1970.
const END_OF_TIME_S: u64 = 253_402_300_799;

/// A problem with one of the certificate files.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{path}: {why}")]
pub struct TlsError {
    path: PathBuf,
    why: String,
}

impl TlsError {
    fn new(path: &Path, why: impl ToString) -> Self {
        Self { path: path.to_owned(), why: why.to_string() }
    }

    pub(super) fn expired(path: &Path) -> Self {
        Self::new(path, "it has expired")
    }

    pub(super) fn not_yet_valid(path: &Path, from_s: u64) -> Self {
        Self::new(path, format!("it is not valid before {}, and counts from then on", date(from_s)))
    }
}

/// Formats seconds since 1970 for a message.
pub fn date(time_s: u64) -> String {
    httpdate::fmt_http_date(UNIX_EPOCH + Duration::from_secs(time_s.min(END_OF_TIME_S)))
}

/// The contents of the CA, certificate and key files.
#[derive(PartialEq, Eq)]
pub struct Contents {
    ca: Vec<u8>,
    cert: Vec<u8>,
    key: Vec<u8>,
}

impl Contents {
    pub fn new(ca: &str, cert: &str, key: &str) -> Self {
        Self { ca: ca.into(), cert: cert.into(), key: key.into() }
    }

    /// Reads the files until two readings in a row agree. Kubernetes may replace the files in the middle of a reading, which
    /// could pair an old certificate with a new key.
    pub fn read(files: &Files) -> Result<Self, TlsError> {
        let mut contents = Self::read_once(files)?;
        loop {
            let again = Self::read_once(files)?;
            if again == contents {
                return Ok(contents);
            }
            contents = again;
        }
    }

    fn read_once(files: &Files) -> Result<Self, TlsError> {
        let read = |path: &Path| std::fs::read(path).map_err(|error| TlsError::new(path, error));
        Ok(Self { ca: read(&files.ca)?, cert: read(&files.cert)?, key: read(&files.key)? })
    }
}

/// The TLS configurations for dialing and for accepting.
pub struct Settings {
    pub client: Arc<ClientConfig>,
    pub server: Arc<ServerConfig>,
    pub validity: Validity,
}

/// The period in which peers accept a certificate. Times are in seconds since 1970.
///
/// The dates of intermediate CAs also limit this period. The dates of the root CAs in `ca.crt` do not, since rustls trusts
/// those for as long as they are listed.
#[derive(Clone, Copy, Debug)]
pub struct Validity {
    /// A time at which the certificate is valid. If it was not valid yet when the files were read, this is its first valid
    /// second.
    pub accepted_at_s: u64,
    /// The last second in which the certificate is valid.
    pub expires_at_s: u64,
}

impl Validity {
    /// Finds the period of validity by calling `verify` with different times. Peers use the same verifier, so no rule about
    /// certificate chains is duplicated here.
    fn find(verify: impl Fn(u64) -> Result<(), Error>, chain_len: usize, now_s: u64) -> Result<Self, Error> {
        // Find a time at which the whole chain is valid, by moving to the date that each error names. An error is about one
        // certificate, so this may take a step for each certificate.
        let mut accepted_at_s = now_s;
        for _ in 0..chain_len {
            accepted_at_s = match verify(accepted_at_s) {
                Err(Error::InvalidCertificate(
                    CertificateError::ExpiredContext { not_after: limit, .. }
                    | CertificateError::NotValidYetContext { not_before: limit, .. },
                )) => limit.as_secs(),
                Ok(()) | Err(_) => break,
            };
        }
        verify(accepted_at_s)?;
        // Find the last valid second by binary search. The date in an "expired" error cannot be used instead: the certificate may
        // have several chains to a trusted CA, and stays valid until the last of those chains expires.
        let (mut expires_at_s, mut refused_at_s) = (accepted_at_s, END_OF_TIME_S + 1);
        while expires_at_s + 1 < refused_at_s {
            let middle = expires_at_s.midpoint(refused_at_s);
            if verify(middle).is_ok() {
                expires_at_s = middle;
            } else {
                refused_at_s = middle;
            }
        }
        Ok(Self { accepted_at_s, expires_at_s })
    }
}

impl Settings {
    /// # Errors
    /// If peers would refuse these files for any reason other than their dates.
    pub fn new(contents: &Contents, files: &Files, now_s: u64) -> Result<Self, TlsError> {
        let chain = certificates(&contents.cert, &files.cert)?;
        let key = PrivateKeyDer::from_pem_slice(&contents.key)
            .map_err(|_| TlsError::new(&files.key, "it holds no private key in PEM format"))?;
        let mut roots = RootCertStore::empty();
        for ca in certificates(&contents.ca, &files.ca)? {
            roots.add(ca).map_err(|error| TlsError::new(&files.ca, error))?;
        }
        let provider = Arc::new(provider());
        let roots = Arc::new(roots);
        let in_ca = |error: &dyn std::error::Error| TlsError::new(&files.ca, error);
        let servers = WebPkiServerVerifier::builder_with_provider(roots.clone(), provider.clone())
            .build()
            .map_err(|error| in_ca(&error))?;
        // Do not reveal the names of the CAs to strangers.
        let clients = WebPkiClientVerifier::builder_with_provider(roots, provider.clone())
            .clear_root_hint_subjects()
            .build()
            .map_err(|error| in_ca(&error))?;

        // Verify this pod's certificate as its peers will, at a given time.
        let verify = |at_s| {
            let at = UnixTime::since_unix_epoch(Duration::from_secs(at_s));
            servers.verify_server_cert(&chain[0], &chain[1..], &name(), &[], at)?;
            clients.verify_client_cert(&chain[0], &chain[1..], at).map(drop)
        };
        let validity = Validity::find(verify, chain.len(), now_s)
            .map_err(|error| TlsError::new(&files.cert, explain_own(&error, &files.ca)))?;

        let in_key = |error: Error| {
            if matches!(error, Error::InconsistentKeys(_)) {
                TlsError::new(&files.key, format!("it is not the key of {}", files.cert.display()))
            } else {
                TlsError::new(&files.key, error)
            }
        };
        let mut client = ClientConfig::builder_with_provider(provider.clone())
            .with_protocol_versions(&[&TLS13])
            .expect("the provider has a suite for TLS 1.3")
            .with_webpki_verifier(servers)
            .with_client_auth_cert(chain.clone(), key.clone_key())
            .map_err(in_key)?;
        client.resumption = Resumption::disabled();
        let mut server = ServerConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&TLS13])
            .expect("the provider has a suite for TLS 1.3")
            .with_client_cert_verifier(clients)
            .with_single_cert(chain, key)
            .map_err(in_key)?;
        server.session_storage = Arc::new(NoServerSessionStorage {});
        // Send no session tickets. A link is one-way, and its dialer treats any data after the handshake as an error.
        server.send_tls13_tickets = 0;
        Ok(Self { client: Arc::new(client), server: Arc::new(server), validity })
    }
}

/// Both ends are kassa, so only the cheapest cipher suite and key exchange are offered.
#[must_use]
#[expect(
    deprecated,
    reason = "its list of groups lacks those that withstand quantum computers, and is replaced here"
)]
pub fn provider() -> CryptoProvider {
    CryptoProvider {
        cipher_suites: vec![ring::cipher_suite::TLS13_AES_128_GCM_SHA256],
        kx_groups: vec![ring::kx_group::X25519],
        ..ring::default_provider()
    }
}

pub fn name() -> ServerName<'static> {
    ServerName::try_from(NAME).expect("it is a DNS name")
}

/// Parses a PEM file, which must hold at least one certificate.
fn certificates(pem: &[u8], path: &Path) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    let found: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem).collect();
    let found = found.map_err(|error| TlsError::new(path, format!("it is not in PEM format: {error:?}")))?;
    if found.is_empty() {
        Err(TlsError::new(path, "it holds no certificate in PEM format"))
    } else {
        Ok(found)
    }
}

/// Why peers would refuse this pod's own certificate.
fn explain_own(error: &Error, ca: &Path) -> String {
    let Error::InvalidCertificate(why) = error else { return error.to_string() };
    if is_of_other_ca(why) {
        format!("no CA in {} has signed it", ca.display())
    } else if is_other_name(why) {
        format!("it is not for the name {NAME}, which every pod's certificate must have")
    } else if matches!(why, CertificateError::InvalidPurpose | CertificateError::InvalidPurposeContext { .. })
    {
        "it must be for server and client authentication: each pod is both".to_owned()
    } else if matches!(
        why,
        CertificateError::ExpiredContext { .. } | CertificateError::NotValidYetContext { .. }
    ) {
        "it is never valid at the same time as its intermediate CAs".to_owned()
    } else if kassa_net::trust::is_of_a_ca(why) {
        "it says CA:TRUE, and a pod needs a certificate that a CA has signed: `kassa certs ensure DIR` makes both".to_owned()
    } else {
        error.to_string()
    }
}

/// Whether an untrusted CA has signed the certificate. All CAs that kassa makes have the same name, so rustls mistakes
/// another cluster's CA for the trusted one, and reports a bad signature instead of an unknown issuer.
fn is_of_other_ca(why: &CertificateError) -> bool {
    matches!(why, CertificateError::UnknownIssuer | CertificateError::BadSignature)
}

fn is_other_name(why: &CertificateError) -> bool {
    matches!(why, CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. })
}

/// Explains a TLS error to an operator.
#[expect(clippy::wildcard_enum_match_arm, reason = "the rest says of itself what it is")]
pub fn explain(error: &Error) -> String {
    match error {
        Error::InvalidMessage(_) => "it does not speak TLS: set [tls] on all pods, or on none".to_owned(),
        Error::NoCertificatesPresented => "it shows no certificate".to_owned(),
        Error::AlertReceived(alert) => format!("it refuses this pod's certificate ({alert:?})"),
        Error::InvalidCertificate(why) if is_of_other_ca(why) => {
            "its certificate is of no CA that this pod trusts".to_owned()
        }
        Error::InvalidCertificate(why) if is_other_name(why) => {
            format!("its certificate is not for the name {NAME}")
        }
        error => error.to_string(),
    }
}

/// Checks that a client's certificate is for [`NAME`]. rustls does not check clients' names, and the CA may also sign
/// certificates for other services.
pub fn check_name(chain: Option<&[CertificateDer<'_>]>) -> Result<(), Error> {
    let certificate = chain.and_then(<[_]>::first).ok_or(Error::NoCertificatesPresented)?;
    verify_server_name(&ParsedCertificate::try_from(certificate)?, &name())
}
