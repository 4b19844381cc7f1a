//! On Kubernetes, the `replicas` of the pods' StatefulSet say how many pods are to hold data.
//!
//! Nobody tells a pod why it is stopped. So each pod reads the number again and again, also once it is told to stop. If it
//! is no longer wanted, it serves on until others have all that it has. A number below the copies of each shard is a pause: nothing
//! moves then.

use crate::runtime::Handle;
use anyhow::{Context, bail};
use bytes::Bytes;
use http_body_util::{BodyExt, Empty};
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper::header::{AUTHORIZATION, HOST};
use hyper_util::rt::TokioIo;
use kassa_contract::fail;
use kassa_contract::request::{Op, Outcome, Request};
use kassa_contract::status::Status;
use kassa_protocols::ids::OpId;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{ClientConfig, RootCertStore};
use serde::Deserialize;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep, timeout};
use tokio_rustls::TlsConnector;
use tracing::{info, warn};

/// Where Kubernetes puts what a pod needs to ask the API server.
const ACCOUNT: &str = "/var/run/secrets/kubernetes.io/serviceaccount";
/// How often the number is read.
const EVERY: Duration = Duration::from_secs(2);
const WAIT: Duration = Duration::from_secs(5);
/// A pod that cannot learn whether it is wanted stops after so long. Its data stays on its volume.
const SILENCE_MAX: Duration = Duration::from_secs(60);

/// The StatefulSet of this pod.
#[derive(Clone, Debug)]
pub struct StatefulSet {
    name: String,
    /// This pod's number.
    pod: u8,
    /// Fewer pods than these are a pause.
    least: u8,
    host: String,
    port: u16,
    account: PathBuf,
    provider: Arc<CryptoProvider>,
}

/// It is kept between two questions: a TLS handshake costs the API server several times as much as an answer.
type Connection = SendRequest<Empty<Bytes>>;

#[derive(Deserialize)]
struct Object {
    spec: Spec,
}
#[derive(Deserialize)]
struct Spec {
    replicas: u32,
}

impl StatefulSet {
    /// # Errors
    /// If this is no pod of Kubernetes.
    pub fn new(name: &str, pod: u8, least: u8, provider: CryptoProvider) -> anyhow::Result<Self> {
        let variable = |name: &str| {
            let why = format!("`cluster.statefulset` is for pods on Kubernetes, and {name} is not set here");
            std::env::var(name).map_err(|_| fail::usage(why))
        };
        let (host, port) = (variable("KUBERNETES_SERVICE_HOST")?, variable("KUBERNETES_SERVICE_PORT")?);
        let port =
            port.parse().map_err(|_| fail::usage(format!("KUBERNETES_SERVICE_PORT={port} is no port")))?;
        Ok(Self {
            name: name.to_owned(),
            pod,
            least,
            host,
            port,
            account: ACCOUNT.into(),
            provider: Arc::new(provider),
        })
    }

    /// Tells the cluster how many pods are wanted, whenever it knows another number.
    pub async fn follow(self, handle: Handle) {
        let (mut problem, mut kept) = (String::new(), None);
        loop {
            let now = match self.replicas(&mut kept).await {
                Ok(pods) => {
                    self.tell(&handle, pods).await;
                    String::new()
                }
                Err(error) => format!("{error:#}"),
            };
            if now != problem && !now.is_empty() {
                warn!("the wanted number of pods is not known: {now}");
            }
            problem = now;
            sleep(EVERY).await;
        }
    }

    async fn tell(&self, handle: &Handle, pods: u8) {
        let Some(status) = status(handle) else { return };
        if pods < self.least || status.plan.pods == pods || !status.leads_cluster() {
            return;
        }
        let request = Request::new(Op::Scale(pods.into()), OpId(rand::random()));
        match handle.ask(request, WAIT).await {
            Outcome::Done(_) => info!(pods, "the StatefulSet asks for another number of pods"),
            Outcome::Refused(why) => {
                warn!(pods, ?why, "the StatefulSet asks for a number of pods that is refused");
            }
            Outcome::Overloaded | Outcome::Unavailable | Outcome::Unknown => {}
        }
    }

    /// Serves on until others have all that this pod has, if it is no longer wanted.
    pub async fn leave(&self, handle: &Handle) {
        let mut heard = Instant::now();
        let (mut is_new, mut kept) = (true, None);
        loop {
            match self.replicas(&mut kept).await {
                Ok(pods) if pods < self.least || self.pod < pods => return,
                Ok(pods) => {
                    heard = Instant::now();
                    if std::mem::take(&mut is_new) {
                        info!(pods, "this pod is no longer wanted: its data moves away before it stops");
                    }
                    if status(handle).is_some_and(|it| knows_plan(&it) && !it.plan.is_needed(self.pod)) {
                        info!("others have all data of this pod");
                        return;
                    }
                }
                Err(error) if heard.elapsed() > SILENCE_MAX => {
                    warn!("this pod stops, and does not know whether it is wanted: {error:#}");
                    return;
                }
                Err(_) => {}
            }
            sleep(EVERY / 4).await;
        }
    }

    /// How many pods the StatefulSet asks for. After a failure no connection is `kept`.
    async fn replicas(&self, kept: &mut Option<Connection>) -> anyhow::Result<u8> {
        let asking = async {
            let mut connection = match kept.take().filter(|connection| !connection.is_closed()) {
                Some(connection) => connection,
                None => self.connect().await?,
            };
            let pods = self.read(&mut connection).await?;
            *kept = Some(connection);
            Ok(pods)
        };
        timeout(WAIT, asking).await.context("the API server does not answer")?
    }

    /// A file of the service account. Kubernetes replaces them from time to time.
    fn file(&self, name: &str) -> anyhow::Result<String> {
        let path = self.account.join(name);
        std::fs::read_to_string(&path).with_context(|| format!("{} cannot be read", path.display()))
    }

    async fn connect(&self) -> anyhow::Result<Connection> {
        let mut roots = RootCertStore::empty();
        for certificate in CertificateDer::pem_slice_iter(self.file("ca.crt")?.as_bytes()) {
            roots.add(certificate.context("the CA of the API server cannot be read")?)?;
        }
        let tls = ClientConfig::builder_with_provider(Arc::clone(&self.provider))
            .with_safe_default_protocol_versions()?
            .with_root_certificates(roots)
            .with_no_client_auth();
        let name = ServerName::try_from(self.host.clone())?;
        let stream = TcpStream::connect((self.host.as_str(), self.port)).await?;
        let stream = TlsConnector::from(Arc::new(tls)).connect(name, stream).await?;
        let (connection, driver) = handshake(TokioIo::new(stream)).await?;
        tokio::spawn(driver);
        Ok(connection)
    }

    async fn read(&self, connection: &mut Connection) -> anyhow::Result<u8> {
        let (token, namespace) = (self.file("token")?, self.file("namespace")?);
        let path = format!("/apis/apps/v1/namespaces/{}/statefulsets/{}", namespace.trim(), self.name);
        let request = hyper::Request::get(&path)
            .header(HOST, &self.host)
            .header(AUTHORIZATION, format!("Bearer {}", token.trim()))
            .body(Empty::<Bytes>::new())?;
        connection.ready().await?;
        let response = connection.send_request(request).await?;
        let status = response.status();
        if !status.is_success() {
            bail!("GET {path} gives {status}: the pod's service account must be allowed to read it");
        }
        let body = response.into_body().collect().await?.to_bytes();
        let object: Object =
            serde_json::from_slice(&body).context("the API server's answer is no StatefulSet")?;
        u8::try_from(object.spec.replicas).context("a cluster has 255 pods at the most")
    }
}

/// Whether the pod has the newest plan: one that has just started has an old one, or none.
fn knows_plan(status: &Status) -> bool {
    let mut cluster = status.shards.iter().filter(|shard| shard.module == "cluster");
    cluster.any(|shard| shard.leader.is_some() && shard.applied == shard.committed)
}

/// What the event loop published last.
fn status(handle: &Handle) -> Option<Status> {
    handle.board().newest().map(|(_, figures)| figures.status.clone())
}

#[cfg(test)]
mod tests {
    use super::*;
    use expect_test::{Expect, expect};
    use rustls::ServerConfig;
    use rustls::pki_types::PrivateKeyDer;
    use tempfile::TempDir;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;
    use tokio_rustls::TlsAcceptor;

    /// The API server closes a connection after so many answers. It ends if a pod closes one earlier.
    const ANSWERS: usize = 2;

    /// An API server that always gives the same answer, and the folder of a service account that knows it.
    async fn api_server(status: &'static str, body: &'static str) -> (StatefulSet, TempDir) {
        let made = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
        let account = tempfile::tempdir().unwrap();
        for (name, text) in
            [("ca.crt", made.cert.pem()), ("token", "secret\n".into()), ("namespace", "shop".into())]
        {
            std::fs::write(account.path().join(name), text).unwrap();
        }
        let key = PrivateKeyDer::from_pem_slice(made.signing_key.serialize_pem().as_bytes()).unwrap();
        let provider = Arc::new(crate::fabric::tls::provider());
        let tls = ServerConfig::builder_with_provider(Arc::clone(&provider))
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_no_client_auth()
            .with_single_cert(vec![made.cert.der().clone()], key)
            .unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        tokio::spawn(async move {
            let acceptor = TlsAcceptor::from(Arc::new(tls));
            loop {
                let (stream, _) = listener.accept().await.unwrap();
                let mut stream = acceptor.accept(stream).await.unwrap();
                for _ in 0..ANSWERS {
                    let mut head = Vec::new();
                    while !head.ends_with(b"\r\n\r\n") {
                        let Ok(byte) = stream.read_u8().await else { return };
                        head.push(byte);
                    }
                    let head = String::from_utf8(head).unwrap();
                    let line = "GET /apis/apps/v1/namespaces/shop/statefulsets/kassa HTTP/1.1";
                    assert!(head.starts_with(line), "{head}");
                    assert!(head.contains("authorization: Bearer secret\r\n"), "{head}");
                    let answer = format!("HTTP/1.1 {status}\r\ncontent-length: {}\r\n\r\n{body}", body.len());
                    stream.write_all(answer.as_bytes()).await.unwrap();
                    stream.flush().await.unwrap();
                }
            }
        });
        let account_dir = account.path().to_owned();
        let host = "127.0.0.1".to_owned();
        (
            StatefulSet {
                name: "kassa".into(),
                pod: 4,
                least: 3,
                host,
                port,
                account: account_dir,
                provider,
            },
            account,
        )
    }

    #[tokio::test]
    async fn a_pod_keeps_its_connection_until_the_api_server_closes_it() {
        let body = r#"{"kind": "StatefulSet", "spec": {"serviceName": "fabric", "replicas": 5}}"#;
        let (set, _account) = api_server("200 OK", body).await;
        let mut kept = None;
        for _ in 0..ANSWERS {
            assert_eq!(set.replicas(&mut kept).await.unwrap(), 5);
        }
        let closing = async {
            while !kept.as_ref().unwrap().is_closed() {
                tokio::task::yield_now().await;
            }
        };
        timeout(WAIT, closing).await.unwrap();
        assert_eq!(set.replicas(&mut kept).await.unwrap(), 5);
    }

    #[tokio::test]
    async fn what_keeps_the_number_from_a_pod_is_said() {
        async fn says(status: &'static str, body: &'static str, expected: Expect) {
            let (set, _account) = api_server(status, body).await;
            expected.assert_eq(&format!("{:#}", set.replicas(&mut None).await.unwrap_err()));
        }
        says("403 Forbidden", "", expect!["GET /apis/apps/v1/namespaces/shop/statefulsets/kassa gives 403 Forbidden: the pod's service account must be allowed to read it"]).await;
        says(
            "200 OK",
            "{}",
            expect!["the API server's answer is no StatefulSet: missing field `spec` at line 1 column 2"],
        )
        .await;
        let (mut set, _account) = api_server("200 OK", "").await;
        set.account = "/nowhere".into();
        expect!["/nowhere/ca.crt cannot be read: No such file or directory (os error 2)"]
            .assert_eq(&format!("{:#}", set.replicas(&mut None).await.unwrap_err()));
    }
}
