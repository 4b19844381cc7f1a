//! Scales the cluster with its Kubernetes StatefulSet. The StatefulSet's field `replicas` says how many pods should hold data.
//!
//! Kubernetes does not tell a pod why it is stopped. So each pod polls `replicas`, also after TERM. A pod that is no longer
//! wanted keeps serving until its shards have moved to other pods. If `replicas` is below the number of copies of each shard, the
//! cluster is being paused, and nothing moves.
//!
//! While the API server does not answer, a stopping pod looks at two counts: the last `replicas` that it read, and the number of
//! pods that the cluster itself has recorded. If either count is too low to include this pod, Kubernetes will not start the pod
//! again. So the pod waits for its shards to move, for as long as its grace period allows.

use crate::config::Config;
use anyhow::{Context, anyhow};
use kassa_contract::request::{Op, Outcome, Request};
use kassa_contract::status::Status;
use kassa_net::http;
use kassa_net::trust::Trust;
use kassa_protocols::ids::{OpId, PodId};
use kassa_runtime::Handle;
use kassa_runtime::metrics::PodMetrics;
use kassa_terminal::fail;
use parking_lot::Mutex;
use reqwest::{Client, StatusCode};
use serde::Deserialize;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};
use tracing::{info, warn};

/// How often the StatefulSet's `replicas`, the wanted number of pods, is read from the Kubernetes API server.
const EVERY: Duration = Duration::from_secs(2);
const WAIT: Duration = Duration::from_secs(5);
/// The time-out of the first request to the API server after TERM. It is short, since a pod that is only restarting must soon
/// hand over the shards that it leads.
const WAIT_AT_STOP: Duration = Duration::from_secs(1);

/// The StatefulSet of this pod.
#[derive(Clone, Debug)]
pub struct StatefulSet {
    name: String,
    /// This pod's number.
    pod: u8,
    /// The fewest pods that the cluster can shrink to, which is the number of copies of each shard. Scaling the StatefulSet below
    /// this counts as a pause: pods stop and keep their data.
    least: u8,
    host: String,
    port: u16,
    account: PathBuf,
    /// All clones share this value.
    last_read: Arc<LastRead>,
}

/// The StatefulSet's `replicas` as last read from the API server, with the time of the question.
///
/// A stopping pod asks in two loops. So the answer to an earlier question may arrive last, and must not hide a scale-down.
#[derive(Debug, Default)]
struct LastRead(Mutex<Option<(Instant, u8)>>);

impl LastRead {
    fn record(&self, asked_at: Instant, pods: u8) {
        let mut last = self.0.lock();
        *last = (*last).max(Some((asked_at, pods)));
    }

    fn pods(&self) -> Option<u8> {
        self.0.lock().map(|(_, pods)| pods)
    }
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
    /// If the environment lacks a valid address of the API server, as it does outside Kubernetes.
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

    /// Polls the StatefulSet for ever, and scales the cluster whenever `replicas` differs from the number of pods that the
    /// cluster group has recorded.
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

    /// Whether this pod is stopping because the StatefulSet was scaled below the number of copies of each shard. That pauses
    /// the cluster, and no data moves.
    pub fn is_paused(&self) -> bool {
        self.last_read.pods().is_some_and(|pods| pods < self.least && pods <= self.pod)
    }

    /// If a scale-down removes this pod, waits until its shards have moved to other pods. Gives `true` if the pod has left the
    /// cluster or the whole cluster is being deleted, so that nothing depends on the pod any more.
    pub async fn move_data_away(&self, handle: &Handle) -> bool {
        // The cluster never shrinks below `least` pods, one for each copy of a shard. Kubernetes removes the highest numbers
        // first, so a pod numbered below `least` never has to move its data away.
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
                    self.last_read.pods().is_some_and(|pods| self.is_beyond(pods))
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

    /// Whether scaling to `pods` pods removes this pod from the cluster. Scaling below `least`, the number of copies of each
    /// shard, only pauses the cluster and removes no pod.
    fn is_beyond(&self, pods: u8) -> bool {
        (self.least..=self.pod).contains(&pods)
    }

    /// Whether all pods numbered below `least`, the cluster's minimum size, are stopping or down. No scale-down removes those
    /// pods, so the whole cluster must be stopping, and no pod is left to take this pod's data.
    fn first_pods_stop(&self, figures: &PodMetrics) -> bool {
        let mut first = figures.status.peers.iter().filter(|peer| peer.pod < self.least);
        first.all(|peer| !peer.up || figures.node.told_to_stop.contains(&PodId(peer.pod)))
    }

    /// Reads how many pods the StatefulSet asks for.
    ///
    /// `kept` holds the connection between two calls, since a TLS handshake costs the API server several times as much as an answer.
    /// A failure empties `kept`, so the next call reads the CA's certificate again.
    async fn replicas(&self, kept: &mut Option<Client>, wait: Duration) -> anyhow::Result<u8> {
        let asked_at = Instant::now();
        let asking = async {
            let client = match kept.take() {
                Some(client) => client,
                None => self.client().await?,
            };
            let pods = self.read(&client).await?;
            *kept = Some(client);
            self.last_read.record(asked_at, pods);
            Ok(pods)
        };
        timeout(wait, asking).await.context("the API server does not answer")?
    }

    /// Reads a file of the service account. The content is not cached, because Kubernetes replaces these files from time to
    /// time. Another thread reads it, since a volume that hangs must not stop the links.
    async fn file(&self, name: &str) -> anyhow::Result<String> {
        let path = self.account.join(name);
        tokio::fs::read_to_string(&path).await.with_context(|| format!("{} cannot be read", path.display()))
    }

    async fn client(&self) -> anyhow::Result<Client> {
        let trust = Trust::only(self.file("ca.crt").await?.as_bytes());
        let tls = trust.context("the CA of the API server cannot be read")?.client_config();
        Ok(http::builder(tls).build()?)
    }

    async fn read(&self, client: &Client) -> anyhow::Result<u8> {
        let (token, namespace) = (self.file("token").await?, self.file("namespace").await?);
        let path = format!("/apis/apps/v1/namespaces/{}/statefulsets/{}", namespace.trim(), self.name);
        let host = if self.host.contains(':') { format!("[{}]", self.host) } else { self.host.clone() };
        let request = client.get(format!("https://{host}:{}{path}", self.port)).bearer_auth(token.trim());
        let response = request.send().await.map_err(|error| anyhow!("{}", http::cause(&error)))?;
        let status = response.status();
        if !status.is_success() {
            return Err(Unread { path, status }.into());
        }
        let body = response.bytes().await?;
        let object: Object =
            serde_json::from_slice(&body).context("the API server's answer is no StatefulSet")?;
        u8::try_from(object.spec.replicas).context("a cluster has 255 pods at the most")
    }
}

/// Whether the pod's replica of the cluster group is up to date, so that the pod knows which pods should hold which shards. A
/// pod that has just started may not know that yet.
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

    /// The number of answers after which the mock API server closes a connection. If the client closes earlier, the mock stops
    /// serving.
    const ANSWERS: usize = 2;

    /// Starts a mock API server that always gives the same answer. Returns a `StatefulSet` that reads from the mock, and the
    /// directory with the service account's files.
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
                for number in 1..=ANSWERS {
                    let mut head = Vec::new();
                    while !head.ends_with(b"\r\n\r\n") {
                        let Ok(byte) = stream.read_u8().await else { return };
                        head.push(byte);
                    }
                    let head = String::from_utf8(head).unwrap();
                    let line = "GET /apis/apps/v1/namespaces/shop/statefulsets/kassa HTTP/1.1";
                    assert!(head.starts_with(line), "{head}");
                    assert!(head.contains("authorization: Bearer secret\r\n"), "{head}");
                    let close = if number == ANSWERS { "connection: close\r\n" } else { "" };
                    let answer =
                        format!("HTTP/1.1 {status}\r\n{close}content-length: {}\r\n\r\n{body}", body.len());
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
        for _ in 0..=ANSWERS {
            assert_eq!(set.replicas(&mut kept, WAIT).await.unwrap(), 5);
        }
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

    #[test]
    fn a_late_answer_to_an_earlier_question_is_ignored() {
        let (last_read, start) = (LastRead::default(), Instant::now());
        last_read.record(start + EVERY, 3);
        last_read.record(start, 4);
        assert_eq!(last_read.pods(), Some(3));
        last_read.record(start + 2 * EVERY, 2);
        assert_eq!(last_read.pods(), Some(2));
    }
}
