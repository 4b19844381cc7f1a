//! Decides which TLS servers kassa trusts. This applies to S3, to the Kubernetes API, to a `--url` of a command, and to the
//! servers that `kassa webhooks` reads events from and sends them to.
//!
//! A user lists trusted certificates in a file. A server is accepted if its certificate is signed by a listed one, or is itself
//! listed. The second rule is for self-signed certificates from `openssl req -x509`. rustls alone would refuse those, because
//! they say `CA:TRUE` and may have no `subjectAltName`.

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{WebPkiServerVerifier, verify_server_name};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName, TrustAnchor, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, ClientConfig, DigitallySignedStruct, Error, RootCertStore, SignatureScheme};
use std::io;
use std::path::Path;
use std::sync::Arc;

/// The DER encoding of the object identifier 2.5.4.3, which marks the common name (CN) in a certificate's subject.
const COMMON_NAME: [u8; 5] = [6, 3, 0x55, 4, 3];

/// The variable in which users name a file of further certificates to trust.
pub const CERTIFICATES: &str = "SSL_CERT_FILE";

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Trust {
    /// The trusted CAs. There is at least one.
    roots: Vec<TrustAnchor<'static>>,
    named: Vec<CertificateDer<'static>>,
}

impl Trust {
    /// The public CAs that are built in.
    pub fn public() -> Self {
        Self { roots: webpki_roots::TLS_SERVER_ROOTS.to_vec(), named: Vec::new() }
    }

    /// Trusts only the certificates in `pem`. Returns `None` if `pem` has no certificate, or a malformed one.
    pub fn only(pem: &[u8]) -> Option<Self> {
        let named: Vec<_> = CertificateDer::pem_slice_iter(pem).collect::<Result<_, _>>().ok()?;
        let mut roots = RootCertStore::empty();
        named.iter().try_for_each(|certificate| roots.add(certificate.clone())).ok()?;
        (!named.is_empty()).then_some(Self { roots: roots.roots, named })
    }

    /// The public CAs, and the certificates in `file`, which the user has named in [`CERTIFICATES`].
    ///
    /// # Errors
    /// If the file cannot be read, or is no file of certificates.
    pub fn public_and_file(file: &Path) -> Result<Self, String> {
        let named = format!("{CERTIFICATES} {}", file.display());
        let pem = std::fs::read(file).map_err(|why| format!("{named} cannot be read: {why}"))?;
        let trust =
            Self::only(&pem).ok_or_else(|| format!("{named} is no file of certificates in PEM format"))?;
        Ok(trust.and_public())
    }

    pub fn and_public(mut self) -> Self {
        self.roots.extend(Self::public().roots);
        self
    }

    /// Builds a client configuration that allows TLS 1.2 and 1.3, with all default ciphers. This is more lenient than the links
    /// between pods, because outside servers may be old, or in FIPS mode.
    pub fn client_config(self) -> ClientConfig {
        ClientConfig::builder_with_provider(provider().into())
            .with_safe_default_protocol_versions()
            .expect("ring has ciphers for both versions")
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(self.verifier()))
            .with_no_client_auth()
    }

    fn verifier(self) -> Verifier {
        let roots = RootCertStore { roots: self.roots };
        let builder = WebPkiServerVerifier::builder_with_provider(roots.into(), provider().into());
        Verifier { usual: builder.build().expect("there is a root"), named: self.named }
    }
}

#[expect(deprecated, reason = "ring has no post-quantum key exchange, and kassa has no other provider")]
pub fn provider() -> rustls::crypto::CryptoProvider {
    rustls::crypto::ring::default_provider()
}

fn tls_error<'a>(error: &'a (dyn std::error::Error + 'static)) -> Option<&'a Error> {
    // `io::Error::source` skips the error that is wrapped, so `get_ref` is needed.
    error.downcast_ref().or_else(|| match error.downcast_ref::<io::Error>() {
        Some(error) => tls_error(error.get_ref()?),
        None => tls_error(error.source()?),
    })
}

/// Why a server's certificate was refused, if that is the cause of `error`.
pub fn refusal<'a>(error: &'a (dyn std::error::Error + 'static)) -> Option<&'a CertificateError> {
    if let Error::InvalidCertificate(why) = tls_error(error)? { Some(why) } else { None }
}

/// What went wrong in a TLS handshake and what to do, if that is the cause of `error`.
pub fn handshake_failure(error: &(dyn std::error::Error + 'static)) -> Option<String> {
    Some(match refusal(error) {
        Some(why) => format!("the server's certificate is refused ({why}): {}", advice(why, CERTIFICATES)),
        None => {
            format!("the TLS handshake has failed ({}): a pod's own ports take only http", tls_error(error)?)
        }
    })
}

/// Tells the user what to do about a refused certificate. `setting` is where the user names trusted certificates.
pub fn advice(why: &CertificateError, setting: &str) -> String {
    use CertificateError::{ExpiredContext, NotValidForNameContext, NotValidYetContext};
    if matches!(why, NotValidForNameContext { .. }) {
        "the host in the URL must be in the certificate's subjectAltName".to_owned()
    } else if matches!(why, ExpiredContext { .. } | NotValidYetContext { .. }) {
        "check this machine's clock, or renew the server's certificate".to_owned()
    } else if is_webpki_error(why, &webpki::Error::UnsupportedCertVersion) {
        "the server needs a certificate of X.509 version 3: make one with a subjectAltName".to_owned()
    } else {
        format!("name the server's CA, or its self-signed certificate, in {setting}")
    }
}

/// Whether a server's certificate was refused because it is marked as a CA's certificate (`CA:TRUE`), as self-signed ones often
/// are.
pub fn is_of_a_ca(why: &CertificateError) -> bool {
    is_webpki_error(why, &webpki::Error::CaUsedAsEndEntity)
}

fn is_webpki_error(why: &CertificateError, error: &webpki::Error) -> bool {
    matches!(why, CertificateError::Other(other) if other.0.downcast_ref() == Some(error))
}

#[derive(Debug)]
struct Verifier {
    usual: Arc<WebPkiServerVerifier>,
    named: Vec<CertificateDer<'static>>,
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        host: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let is_named = self.named.iter().any(|named| named[..] == certificate[..]);
        match self.usual.verify_server_cert(certificate, intermediates, host, ocsp_response, now) {
            // The standard verifier refuses a server certificate that says `CA:TRUE` or lacks a `subjectAltName`. Accept such a
            // certificate if the user listed it as trusted and it names this host. Its dates are valid, because the verifier
            // checks them before it reports either error.
            Err(Error::InvalidCertificate(why))
                if is_named
                    && (is_of_a_ca(&why)
                        || matches!(why, CertificateError::NotValidForNameContext { .. })) =>
            {
                verify_host(certificate, host).map(|()| ServerCertVerified::assertion())
            }
            verified => verified,
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.usual.verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.usual.verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.usual.supported_verify_schemes()
    }
}

/// Checks that the certificate is valid for `host`. Without a `subjectAltName`, the certificate's common name must match
/// instead.
fn verify_host(certificate: &CertificateDer<'_>, host: &ServerName<'_>) -> Result<(), Error> {
    match verify_server_name(&ParsedCertificate::try_from(certificate)?, host) {
        Err(Error::InvalidCertificate(CertificateError::NotValidForNameContext { presented, .. }))
            if presented.is_empty() && has_common_name(certificate, &host.to_str()) =>
        {
            Ok(())
        }
        verified => verified,
    }
}

fn has_common_name(certificate: &CertificateDer<'_>, host: &str) -> bool {
    let Ok(certificate) = webpki::EndEntityCert::try_from(certificate) else { return false };
    // In DER, the `COMMON_NAME` identifier is followed by one byte for the string's type, one byte for its length, and the name
    // itself.
    certificate.subject().windows(COMMON_NAME.len() + 2 + host.len()).any(|attribute| {
        matches!(attribute.strip_prefix(&COMMON_NAME), Some([_, length, name @ ..])
            if usize::from(*length) == host.len() && name.eq_ignore_ascii_case(host.as_bytes()))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use rcgen::{BasicConstraints, Certificate, CertificateParams, DnType, IsCa, KeyPair, date_time_ymd};

    /// Makes a self-signed certificate like that of `openssl req -x509 -subj /CN=shop.example`.
    fn self_signed(alternative_names: &[&str], last_year: i32) -> Certificate {
        let names: Vec<String> = alternative_names.iter().map(|&name| name.to_owned()).collect();
        let mut params = CertificateParams::new(names).unwrap();
        params.distinguished_name.push(DnType::CommonName, "shop.example");
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.not_after = date_time_ymd(last_year, 1, 1);
        params.self_signed(&KeyPair::generate().unwrap()).unwrap()
    }

    /// Verifies the server certificate `shown` while only `named` is trusted. The error is the advice that a user would see.
    fn verify(named: &Certificate, shown: &Certificate, host: &str) -> Result<(), String> {
        let verifier = Trust::only(named.pem().as_bytes()).unwrap().verifier();
        let host = ServerName::try_from(host).unwrap();
        let verified = verifier.verify_server_cert(shown.der(), &[], &host, &[], UnixTime::now());
        verified.map(drop).map_err(|error| advice(refusal(&io::Error::other(error)).unwrap(), "FILE"))
    }

    #[test]
    fn a_self_signed_certificate_counts_if_it_is_named_current_and_for_the_host() {
        let (usual, bare) = (self_signed(&["127.0.0.1"], 4000), self_signed(&[], 4000));
        assert_eq!(verify(&usual, &usual, "127.0.0.1"), Ok(()));
        assert_eq!(verify(&bare, &bare, "shop.example"), Ok(()));

        let (other, expired) = (self_signed(&["127.0.0.1"], 4000), self_signed(&["127.0.0.1"], 2001));
        for (named, shown, host, advice) in [
            (&usual, &other, "127.0.0.1", "in FILE"),
            (&expired, &expired, "127.0.0.1", "renew"),
            (&usual, &usual, "shop.example", "subjectAltName"),
            (&bare, &bare, "shop.exam", "subjectAltName"),
            (&bare, &bare, "127.0.0.1", "subjectAltName"),
        ] {
            let refused = verify(named, shown, host).unwrap_err();
            assert!(refused.contains(advice), "{host}: {refused}");
        }
    }
}
