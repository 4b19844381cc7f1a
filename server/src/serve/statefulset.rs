//! On Kubernetes, the `replicas` of the pods' StatefulSet say how many pods are to hold data.
//!
//! Nobody tells a pod why it is stopped. So each pod reads the number again and again, also once it is told to stop. If it
//! is no longer wanted, it serves on until others have all that it has. A number below the copies of each shard is a pause: nothing
//! moves then.
//!
//! While the API server does not answer, a pod goes by the last number that it read, and by the cluster's plan. Kubernetes does not
//! start an unwanted pod again, so a pod that either of them calls unwanted waits, for as long as its grace period allows.

use crate::config::Config;
use anyhow::Context;
use bytes::Bytes;
use http_body_util::{BodyExt, Empty};
use hyper::StatusCode;
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper::header::{AUTHORIZATION, HOST};
use hyper_util::rt::TokioIo;
use kassa_contract::fail;
use kassa_contract::request::{Op, Outcome, Request};
use kassa_contract::status::Status;
use kassa_net::trust::Trust;
use kassa_protocols::ids::{OpId, PodId};
use kassa_runtime::Handle;
use kassa_runtime::figures::Figures;
use parking_lot::Mutex;
use rustls::pki_types::ServerName;
use serde::Deserialize;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsConnector;
use tracing::{info, warn};

/// How often the number is read.
const EVERY: Duration = Duration::from_secs(2);
const WAIT: Duration = Duration::from_secs(5);
/// A pod that is told to stop waits this long for a fresh number. It may be wanted, and then has to hand over.
const WAIT_AT_STOP: Duration = Duration::from_secs(1);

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
    /// The last number of replicas that the API server gave. All clones share it.
    last_read: Arc<Mutex<Option<u8>>>,
}

/// The API server has answered, but not with the StatefulSet.
#[derive(Debug, thiserror::Error)]
#[error(
    "GET {path} gives {status}: the StatefulSet must exist, and the pod's service account must be allowed to read it"
)]
struct Unread {
    path: String,
    status: StatusCode,
}

/// Whether the error is what a pod gets after the StatefulSet, its service account or its role was deleted.
fn suggests_deletion(error: &anyhow::Error) -> bool {
    let deleted = [StatusCode::UNAUTHORIZED, StatusCode::FORBIDDEN, StatusCode::NOT_FOUND];
    error.downcast_ref::<Unread>().is_some_and(|unread| deleted.contains(&unread.status))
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
    /// The StatefulSet that the configuration names, if it names one.
    ///
    /// # Errors
    /// If this is no pod of Kubernetes.
    pub fn configured(config: &Config) -> anyhow::Result<Option<Self>> {
        let Some(name) = config.statefulset.clone() else { return Ok(None) };
        let variable = |name: &str| {
            let why = format!("`cluster.statefulset` is for pods on Kubernetes, and {name} is not set here");
            std::env::var(name).map_err(|_| fail::usage(why))
        };
        let (host, port) = (variable("KUBERNETES_SERVICE_HOST")?, variable("KUBERNETES_SERVICE_PORT")?);
        let port =
            port.parse().map_err(|_| fail::usage(format!("KUBERNETES_SERVICE_PORT={port} is no port")))?;
        Ok(Some(Self {
            name,
            pod: config.pod.0,
            least: u8::try_from(config.replicas).unwrap_or(u8::MAX),
            host,
            port,
            account: config.service_account.clone(),
            last_read: Arc::default(),
        }))
    }

    /// Tells the cluster how many pods are wanted, whenever it knows another number.
    pub async fn follow(self, handle: Handle) {
        let (mut problem, mut kept) = (String::new(), None);
        loop {
            let now = match self.replicas(&mut kept, WAIT).await {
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
        let Some((_, figures)) = handle.board().newest() else { return };
        let status = &figures.status;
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

    /// Whether this pod stops because the cluster is to pause.
    pub fn is_paused(&self) -> bool {
        self.last_read.lock().is_some_and(|pods| pods < self.least && pods <= self.pod)
    }

    /// Serves on until others have all that this pod has, if it is no longer wanted. Gives whether the pod has left the cluster, or
    /// the cluster is being removed: nothing can depend on the pod then.
    pub async fn move_data_away(&self, handle: &Handle) -> bool {
        // The first pods keep their data whatever the number is, so they need not ask.
        if self.pod < self.least {
            return false;
        }
        let (mut has_waited, mut kept) = (false, None);
        loop {
            let read = self.replicas(&mut kept, if has_waited { WAIT } else { WAIT_AT_STOP }).await;
            let Some((_, figures)) = handle.board().newest() else { return false };
            let plan = &figures.status.plan;
            let is_unwanted = match &read {
                Ok(pods) => self.is_beyond(*pods),
                Err(_) => {
                    self.last_read.lock().is_some_and(|pods| self.is_beyond(pods))
                        || self.is_beyond(plan.pods)
                }
            };
            if !is_unwanted || self.is_paused() {
                return false;
            }
            if knows_plan(&figures.status) && !plan.is_needed(self.pod) {
                info!("others have all data of this pod");
                return true;
            }
            if read.as_ref().is_err_and(suggests_deletion) && self.first_pods_stop(&figures) {
                info!("the StatefulSet is gone and its pods stop: this pod's data stays on its volume");
                return true;
            }
            if !std::mem::replace(&mut has_waited, true) {
                info!("this pod is no longer wanted: its data moves away before it stops");
            }
            sleep(EVERY / 4).await;
        }
    }

    /// Whether a cluster of so many pods does without this one.
    fn is_beyond(&self, pods: u8) -> bool {
        (self.least..=self.pod).contains(&pods)
    }

    /// Whether the pods that no smaller number removes are all stopping or down. Then nobody is left to take the data.
    fn first_pods_stop(&self, figures: &Figures) -> bool {
        let mut first = figures.status.peers.iter().filter(|peer| peer.pod < self.least);
        first.all(|peer| !peer.up || figures.node.told_to_stop.contains(&PodId(peer.pod)))
    }

    /// How many pods the StatefulSet asks for. After a failure no connection is `kept`.
    async fn replicas(&self, kept: &mut Option<Connection>, wait: Duration) -> anyhow::Result<u8> {
        let asking = async {
            let mut connection = match kept.take().filter(|connection| !connection.is_closed()) {
                Some(connection) => connection,
                None => self.connect().await?,
            };
            let pods = self.read(&mut connection).await?;
            *kept = Some(connection);
            *self.last_read.lock() = Some(pods);
            Ok(pods)
        };
        timeout(wait, asking).await.context("the API server does not answer")?
    }

    /// A file of the service account. Kubernetes replaces them from time to time.
    fn file(&self, name: &str) -> anyhow::Result<String> {
        let path = self.account.join(name);
        std::fs::read_to_string(&path).with_context(|| format!("{} cannot be read", path.display()))
    }

    async fn connect(&self) -> anyhow::Result<Connection> {
        let trust = Trust::only(self.file("ca.crt")?.as_bytes());
        let tls = trust.context("the CA of the API server cannot be read")?.client_config();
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
        let host = if self.host.contains(':') { format!("[{}]", self.host) } else { self.host.clone() };
        let request = hyper::Request::get(&path)
            .header(HOST, format!("{host}:{}", self.port))
            .header(AUTHORIZATION, format!("Bearer {}", token.trim()))
            .body(Empty::<Bytes>::new())?;
        connection.ready().await?;
        let response = connection.send_request(request).await?;
        let status = response.status();
        if !status.is_success() {
            return Err(Unread { path, status }.into());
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

#[cfg(test)]
mod tests {
    use super::*;
    use expect_test::{Expect, expect};
    use rustls::ServerConfig;
    use rustls::pki_types::PrivateKeyDer;
    use rustls::pki_types::pem::PemObject;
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
        let tls = ServerConfig::builder_with_provider(Arc::new(kassa_fabric::tls::provider()))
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
                last_read: Arc::default(),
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
            assert_eq!(set.replicas(&mut kept, WAIT).await.unwrap(), 5);
        }
        let closing = async {
            while !kept.as_ref().unwrap().is_closed() {
                tokio::task::yield_now().await;
            }
        };
        timeout(WAIT, closing).await.unwrap();
        assert_eq!(set.replicas(&mut kept, WAIT).await.unwrap(), 5);
    }

    #[tokio::test]
    async fn what_keeps_the_number_from_a_pod_is_said() {
        async fn says(status: &'static str, body: &'static str, expected: Expect) {
            let (set, _account) = api_server(status, body).await;
            expected.assert_eq(&format!("{:#}", set.replicas(&mut None, WAIT).await.unwrap_err()));
        }
        says("403 Forbidden", "", expect!["GET /apis/apps/v1/namespaces/shop/statefulsets/kassa gives 403 Forbidden: the StatefulSet must exist, and the pod's service account must be allowed to read it"]).await;
        says(
            "200 OK",
            "{}",
            expect!["the API server's answer is no StatefulSet: missing field `spec` at line 1 column 2"],
        )
        .await;
        let (mut set, _account) = api_server("200 OK", "").await;
        set.account = "/nowhere".into();
        expect!["/nowhere/ca.crt cannot be read: No such file or directory (os error 2)"]
            .assert_eq(&format!("{:#}", set.replicas(&mut None, WAIT).await.unwrap_err()));
    }
}
