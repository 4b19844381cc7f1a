//! Tests which certificates pods accept, and how pods reload them.

use super::*;
use crate::LinkError;
use crate::formed::Formed;
use crate::handshake::{self, Duplex};
use crate::hello::{Hello, Reply, Terms};
use kassa_protocols::ids::{DiskId, PodId};
use kassa_protocols::timeline::Timelines;
use rcgen::{
    BasicConstraints, CertificateParams, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    PKCS_ECDSA_P256_SHA256,
};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime, pem::PemObject};
use rustls::{ClientConfig, DigitallySignedStruct, SignatureScheme};
use std::path::Path;
use tempfile::TempDir;
use tokio::net::TcpListener;

/// A CA, and the directory of the pods that trust it.
pub struct Cluster {
    pub dir: TempDir,
    issuer: Issuer<'static, KeyPair>,
    ca: String,
}

/// The start and the end of a certificate's validity, in days from now.
const VALID: (i64, i64) = (-1, 100);
const EXPIRED: (i64, i64) = (-3, -1);
const DAY_S: i64 = 24 * 60 * 60;

/// The time `days` from now, in seconds since 1970.
fn in_days(days: i64) -> u64 {
    seconds(SystemTime::now()).saturating_add_signed(days * DAY_S)
}

fn valid(mut params: CertificateParams, (from, to): (i64, i64)) -> CertificateParams {
    let time = |days| rcgen::date_time_ymd(1970, 1, 1) + Duration::from_secs(in_days(days));
    (params.not_before, params.not_after) = (time(from), time(to));
    params
}

/// The days until the certificate expires, rounded to the nearest day.
fn days_left(tls: &Tls) -> i64 {
    (tls.status().expires_at_s.cast_signed() - in_days(0).cast_signed() + DAY_S / 2).div_euclid(DAY_S)
}

impl Cluster {
    /// Creates a CA, and a valid certificate for its pods.
    pub fn new() -> Self {
        Self::with_ca(VALID)
    }

    fn with_ca(days: (i64, i64)) -> Self {
        let key = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256).unwrap();
        let mut params = valid(CertificateParams::default(), days);
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let ca = params.self_signed(&key).unwrap().pem();
        let cluster = Self { dir: tempfile::tempdir().unwrap(), issuer: Issuer::new(params, key), ca };
        std::fs::write(cluster.dir.path().join("ca.crt"), &cluster.ca).unwrap();
        cluster.sign(NAME, VALID);
        cluster
    }

    pub fn files(&self) -> Files {
        Files::named_in(self.dir.path())
    }

    pub fn tls(&self) -> Arc<Tls> {
        Arc::new(Tls::open(self.files()).unwrap())
    }

    /// Gives the pods another certificate.
    fn sign(&self, name: &str, days: (i64, i64)) {
        self.sign_by(&self.issuer, "", name, days);
    }

    /// Gives the pods a certificate that an intermediate CA has signed. The chain in the file has one certificate of that CA
    /// for each period of validity in `ca_days`.
    fn sign_by_intermediate(&self, days: (i64, i64), ca_days: &[(i64, i64)]) {
        let key = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256).unwrap();
        let mut params = CertificateParams::default();
        params.distinguished_name.push(rcgen::DnType::CommonName, "intermediate");
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        let issue = |&days| valid(params.clone(), days).signed_by(&key, &self.issuer).unwrap().pem();
        let chain: String = ca_days.iter().map(issue).collect();
        self.sign_by(&Issuer::new(params, key), &chain, NAME, days);
    }

    fn sign_by(&self, issuer: &Issuer<'_, KeyPair>, chain: &str, name: &str, days: (i64, i64)) {
        let mut params = valid(CertificateParams::new(vec![name.to_owned()]).unwrap(), days);
        params.extended_key_usages =
            vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        let key = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256).unwrap();
        let certificate = params.signed_by(&key, issuer).unwrap();
        std::fs::write(self.files().key, key.serialize_pem()).unwrap();
        std::fs::write(self.files().cert, certificate.pem() + chain).unwrap();
    }

    /// A TLS client that accepts any server. If `shows` is true, the client presents this cluster's pod certificate.
    fn stranger(&self, shows: bool) -> TlsConnector {
        let provider = Arc::new(provider());
        let builder = ClientConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&rustls::version::TLS13])
            .unwrap()
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(Credulous));
        let config = if shows {
            let certificate = CertificateDer::from_pem_file(self.files().cert).unwrap();
            let key = PrivateKeyDer::from_pem_file(self.files().key).unwrap();
            builder.with_client_auth_cert(vec![certificate], key).unwrap()
        } else {
            builder.with_no_client_auth()
        };
        Arc::new(config).into()
    }
}

#[derive(Debug)]
struct Credulous;

impl ServerCertVerifier for Credulous {
    fn verify_server_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        Ok(ServerCertVerified::assertion())
    }
    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        Ok(HandshakeSignatureValid::assertion())
    }
    fn verify_tls13_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        Ok(HandshakeSignatureValid::assertion())
    }
    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        vec![SignatureScheme::ECDSA_NISTP256_SHA256]
    }
}

async fn connection() -> (TcpStream, TcpStream) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let dialed = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
    (dialed, listener.accept().await.unwrap().0)
}

/// Runs a handshake, and sends one byte each way. Returns the client's and the server's result: "good", or the error's text.
async fn meet(
    client: impl Future<Output = Result<Box<dyn Duplex>, LinkError>>,
    server: &Tls,
    accepted: TcpStream,
) -> (String, String) {
    let talk = async |stream: Result<Box<dyn Duplex>, LinkError>| {
        let mut stream = stream?;
        stream.write_all(b"x").await?;
        stream.flush().await?;
        Ok::<u8, LinkError>(stream.read_u8().await?)
    };
    let server = async {
        Ok::<_, LinkError>(server.accept(accepted).await.map(|stream| Box::new(stream) as Box<dyn Duplex>)?)
    };
    let (client, server) =
        tokio::join!(async { talk(client.await).await }, async { talk(server.await).await });
    let said =
        |result: Result<u8, LinkError>| result.map_or_else(|error| error.to_string(), |_| "good".to_owned());
    (said(client), said(server))
}

/// Connects two pods with these certificates. Returns the client's and the server's result: "good", or the error's text.
async fn link(client: &Tls, server: &Tls) -> (String, String) {
    let (dialed, accepted) = connection().await;
    let client =
        async { Ok(client.connect(dialed).await.map(|stream| Box::new(stream) as Box<dyn Duplex>)?) };
    meet(client, server, accepted).await
}

#[tokio::test]
async fn strangers_are_refused_before_anything_that_they_say_is_read() {
    let (ours, other) = (Cluster::new(), Cluster::new());
    let server = ours.tls();
    let refused = async |client: TlsConnector| {
        let (dialed, accepted) = connection().await;
        let name = ServerName::try_from(NAME).unwrap();
        let client = async {
            Ok(client.connect(name, dialed).await.map(|stream| Box::new(stream) as Box<dyn Duplex>)?)
        };
        meet(client, &server, accepted).await
    };
    let good = refused(ours.stranger(true)).await;
    assert_eq!(good, ("good".to_owned(), "good".to_owned()), "or the others are refused for another reason");

    let (told, why) = refused(ours.stranger(false)).await;
    assert_eq!(
        (told.as_str(), why.as_str()),
        ("it refuses this pod's certificate (CertificateRequired)", "it shows no certificate")
    );
    let (told, why) = refused(other.stranger(true)).await;
    assert_eq!(
        (told.as_str(), why.as_str()),
        (
            "it refuses this pod's certificate (DecryptError)",
            "its certificate is of no CA that this pod trusts"
        )
    );
    ours.sign("www.example.com", VALID);
    let (told, why) = refused(ours.stranger(true)).await;
    assert_ne!(told, "good");
    assert_eq!(why, "its certificate is not for the name fabric.kassa");
    ours.sign(NAME, EXPIRED);
    let (told, why) = refused(ours.stranger(true)).await;
    assert_eq!(told, "it refuses this pod's certificate (CertificateExpired)");
    assert!(why.contains("expired"), "{why}");
}

/// A pod of another cluster passes TLS if its certificate is from the same CA. The cluster id in its hello then gets it
/// refused.
#[tokio::test]
async fn a_pod_of_another_cluster_is_refused_by_its_hello() {
    let cluster = Cluster::new();
    let tls = cluster.tls();
    let hello = |pod: u8, disks: [u128; 2]| Hello {
        pod: PodId(pod),
        disk: DiskId(disks[usize::from(pod)]),
        boot: 1,
        dial: 1,
        terms: Terms::default(),
        formed: Some(Formed::new((0..).map(PodId).zip(disks.map(DiskId)).collect())),
        timelines: Timelines::default(),
        takes_part: true,
    };
    let (dialed, accepted) = connection().await;
    let within = Duration::from_secs(20);
    let accepter = async {
        let (mut stream, _, theirs) = handshake::hear(accepted, Some(&tls), within).await.unwrap();
        let refusal = hello(0, [10, 11]).check(&theirs).unwrap_err().to_string();
        handshake::answer(&mut *stream, &Reply::Refused(refusal), within).await.unwrap();
    };
    let theirs = hello(1, [90, 91]);
    let dialer = handshake::introduce(dialed, PodId(0), &theirs, Some(&tls));
    let (dialed, ()) = tokio::join!(dialer, accepter);
    let why = dialed.unwrap_err().to_string();
    assert!(why.starts_with("it refuses this pod: it belongs to another cluster"), "{why}");
}

#[tokio::test]
async fn a_pod_tells_nothing_to_one_that_only_listens_like_a_peer() {
    let (ours, other) = (Cluster::new(), Cluster::new());
    let (client, impostor) = (ours.tls(), other.tls());
    assert_eq!(link(&client, &ours.tls()).await.0, "good");
    assert_eq!(link(&client, &impostor).await.0, "its certificate is of no CA that this pod trusts");
    ours.sign(NAME, EXPIRED);
    let (why, told) = link(&client, &ours.tls()).await;
    assert!(why.contains("expired"), "{why}");
    assert_eq!(told, "it refuses this pod's certificate (CertificateExpired)");
}

#[tokio::test]
async fn new_files_count_for_the_next_link_and_bad_ones_do_not() {
    let (ours, next) = (Cluster::new(), Cluster::new());
    let (changed, stays) = (ours.tls(), ours.tls());
    let good = ("good".to_owned(), "good".to_owned());
    let use_files_of = |cluster: &Cluster, names: &[&str]| {
        for name in names {
            std::fs::copy(cluster.dir.path().join(name), ours.dir.path().join(name)).unwrap();
        }
        changed.read_again();
        changed.status().problem.unwrap_or_default()
    };
    // The new CA alone is rejected, because that CA has not signed the pod's current certificate.
    let problem = use_files_of(&next, &["ca.crt"]);
    assert!(problem.contains("tls.crt: no CA in ") && problem.contains("has signed it"), "{problem}");
    assert_eq!(link(&changed, &stays).await, good, "the former ones stay in use");
    let problem = use_files_of(&next, &["tls.crt"]);
    assert!(problem.contains("tls.key: it is not the key of "), "{problem}");
    assert_eq!(link(&stays, &changed).await, good);

    // The key completes the new set of files. Pods of the former CA are now refused in both directions.
    assert_eq!(use_files_of(&next, &["tls.key"]), "");
    assert_eq!(link(&changed, &next.tls()).await, good);
    assert_eq!(link(&next.tls(), &changed).await, good);
    assert_ne!(link(&changed, &stays).await.0, "good");
    assert_ne!(link(&stays, &changed).await.1, "good");

    next.sign(NAME, EXPIRED);
    let problem = use_files_of(&next, &["tls.crt", "tls.key"]);
    assert!(problem.ends_with("tls.crt: it has expired"), "{problem}");
    std::fs::write(changed.files.cert.clone(), "-----BEGIN").unwrap();
    changed.read_again();
    assert!(changed.status().problem.unwrap().contains("tls.crt: it "));
    std::fs::remove_file(&changed.files.cert).unwrap();
    changed.read_again();
    assert!(changed.status().problem.unwrap().contains("No such file"));
    assert_eq!(link(&changed, &changed).await, good);
}

#[test]
fn a_certificate_that_comes_early_is_taken_once_it_is_valid() {
    let cluster = Cluster::new();
    let tls = cluster.tls();
    // The certificate is valid from day 1, but its intermediate CA only from day 2.
    cluster.sign_by_intermediate((1, 300), &[(2, 400)]);
    let started_early = cluster.tls();
    for (tls, days) in [(tls, 100), (started_early, 300)] {
        tls.read_again_at(in_days(1));
        assert!(tls.status().problem.unwrap().contains("tls.crt: it is not valid before "));
        assert_eq!(days_left(&tls), days);
        tls.read_again_at(in_days(2));
        assert_eq!((tls.status().problem, days_left(&tls)), (None, 300));
    }
}

#[test]
fn a_pod_warns_once_a_day_from_14_days_before_its_certificate_expires() {
    let cluster = Cluster::new();
    let tls = cluster.tls();
    let expires_at_s = tls.status().expires_at_s;
    let warning =
        |hour: i64| tls.current.lock().due_warning(expires_at_s.saturating_add_signed(hour * 3_600));
    let warned: Vec<_> = (-30 * 24..48).filter_map(|hour| Some((hour, warning(hour)?))).collect();
    assert!(warned.iter().map(|it| it.0).eq((-14 * 24 + 1..48).step_by(24)), "{warned:?}");
    for (hour, text) in warned {
        assert!(text.contains(if hour < 0 { "expires on" } else { "expired on" }), "{text}");
    }

    // Each new certificate is judged by its own date, also on the day of a warning.
    for (days, is_warned) in [(10, true), (12, true), (300, false)] {
        cluster.sign(NAME, (-1, days));
        tls.take_files(in_days(0)).unwrap();
        assert_eq!(tls.current.lock().due_warning(in_days(0)).is_some(), is_warned, "{days}");
    }
}

#[test]
fn a_clock_that_is_set_back_blames_only_a_certificate_that_is_not_valid_yet() {
    let cluster = Cluster::new();
    cluster.sign(NAME, (-5, 100));
    let tls = cluster.tls();
    tls.read_again_at(in_days(-1));
    assert_eq!((tls.status().problem, days_left(&tls)), (None, 100));

    tls.read_again_at(in_days(-6));
    let problem = tls.status().problem.unwrap();
    let (_, named) = problem.split_once("tls.crt: it is not valid before ").unwrap();
    let named = httpdate::parse_http_date(named.trim_end_matches(", and counts from then on")).unwrap();
    assert!(seconds(named) <= in_days(-5), "not the certificate's own date: {problem}");
}

#[tokio::test]
async fn the_expiry_is_when_peers_stop_to_accept_the_certificate() {
    let cluster = Cluster::new();
    let peer = cluster.tls();
    for (intermediates, days) in [
        (&[(-9, 200)][..], 100),
        (&[(-9, 5)], 5),
        (&[(-9, 5), (-9, 50)], 50),
        (&[(-9, 50), (-9, 5)], 50),
        (&[(-9, -2)], -2),
    ] {
        cluster.sign_by_intermediate((-5, 100), intermediates);
        let tls = cluster.tls();
        assert_eq!(days_left(&tls), days, "{intermediates:?}");
        assert_eq!(link(&peer, &tls).await.0 == "good", days > 0, "{intermediates:?}");
    }
    let of_expired_ca = Cluster::with_ca(EXPIRED).tls();
    assert_eq!(link(&of_expired_ca, &of_expired_ca).await.0, "good", "the date of a listed CA ends no trust");
    assert_eq!(days_left(&of_expired_ca), 100);
}

#[test]
fn files_that_no_peer_would_accept_are_refused_at_the_start() {
    let cluster = Cluster::new();
    let why = || Tls::open(cluster.files()).map(drop).unwrap_err().to_string();
    cluster.sign("kassa-0.kassa-fabric", VALID);
    assert!(why().contains("it is not for the name fabric.kassa"), "{}", why());
    let write = |path: &Path, text: &str| std::fs::write(path, text).unwrap();
    cluster.sign(NAME, VALID);
    write(&cluster.files().key, "no key");
    assert!(why().ends_with("tls.key: it holds no private key in PEM format"), "{}", why());
    cluster.sign(NAME, VALID);
    write(&cluster.files().ca, "");
    assert!(why().ends_with("ca.crt: it holds no certificate in PEM format"), "{}", why());
    // A pod starts even with an expired certificate, since it can load a newer one while it runs.
    let late = Cluster::new();
    late.sign(NAME, EXPIRED);
    assert!(late.tls().status().expires_at_s < seconds(SystemTime::now()));
}

#[tokio::test]
async fn a_link_outlives_its_keys() {
    let cluster = Cluster::new();
    let (dialed, accepted) = connection().await;
    let tls = cluster.tls();
    let (client, server) = tokio::join!(tls.connect(dialed), tls.accept(accepted));
    let ((mut stream, session), mut server) = (client.unwrap().into_inner(), server.unwrap());
    let mut sealer = Sealer::new(session);
    for length in [1, 5, 70_000, 3] {
        let frame = vec![7; length];
        stream.write_all(sealer.seal(&frame).unwrap()).await.unwrap();
        let mut heard = vec![0; length];
        server.read_exact(&mut heard).await.unwrap();
        assert!(heard == frame);
        // Rotate the keys, as rustls does by itself after sixteen million records.
        sealer.session.refresh_traffic_keys().unwrap();
    }
}
