//! TLS between pods: who may speak on a link at all.
//!
//! Both ends show a certificate that a CA of the cluster has signed for the one name [`NAME`], whatever
//! their addresses are: pods move, and the hello behind it says which pod it is.
//!
//! The files are read again while the pod runs. What they say counts for the links that are made from then
//! on, as client and as server at once. No session is ever resumed: that would let in a peer whose CA is no
//! longer trusted.

mod settings;
#[cfg(test)]
pub(super) mod tests;

use kassa_contract::status::Certificate;
use parking_lot::Mutex;
use rustls::ClientConnection;
use rustls::pki_types::ServerName;
use settings::{Contents, Settings, Validity};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use tokio::io::{AsyncReadExt, AsyncWriteExt, BufReader, copy, sink};
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};
use tokio_rustls::{TlsAcceptor, TlsConnector, client, server};
use tracing::{info, warn};

pub use settings::{TlsError, explain, provider};

/// The name in every pod's certificate.
pub const NAME: &str = "fabric.kassa";
/// How often the files are read again.
const READ_AGAIN_AFTER: Duration = Duration::from_secs(10);
/// What is read from a socket at a time: rustls by itself asks for 4 KiB.
const READ_BYTES: usize = 64 << 10;
/// How much of a refused peer is read, and for how long, so that it gets to read why: a connection that is
/// closed with something unread on it is reset, and the reason lost.
const LINGER_BYTES: u64 = 64 << 10;
const LINGER: Duration = Duration::from_millis(200);
/// Room for encrypted bytes that is kept from one frame to the next.
const SEALED_BYTES_KEPT: usize = 1 << 20;

/// Where a pod's certificates are, in PEM format.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Files {
    /// The CAs whose certificates are accepted.
    pub ca: PathBuf,
    /// This pod's certificate, and what stands between it and the CA.
    pub cert: PathBuf,
    pub key: PathBuf,
}

/// Whether pods that have these three texts as `files` would accept each other.
///
/// # Errors
/// What is wrong with which.
pub fn check(ca: &str, cert: &str, key: &str, files: &Files) -> Result<(), TlsError> {
    Settings::new(&Contents::new(ca, cert, key), files, seconds(SystemTime::now())).map(drop)
}

/// A pod's certificates, as its links use them.
pub struct Tls {
    files: Files,
    current: Mutex<Current>,
}

struct Current {
    settings: Arc<Settings>,
    /// What the settings were made of.
    contents: Contents,
    /// Why the files, as they were read last, are of no use.
    problem: Option<TlsError>,
}

impl Files {
    /// As Kubernetes and cert-manager name them.
    pub fn named_in(dir: &Path) -> Self {
        Self { ca: dir.join("ca.crt"), cert: dir.join("tls.crt"), key: dir.join("tls.key") }
    }
}

impl Tls {
    /// Reads the files. A certificate that has expired or is not valid yet is taken, and warned of: the pod then gets its
    /// links without being started again.
    ///
    /// # Errors
    /// What is wrong with the files.
    pub fn open(files: Files) -> Result<Self, TlsError> {
        let contents = Contents::read(&files)?;
        let settings = Arc::new(Settings::new(&contents, &files, seconds(SystemTime::now()))?);
        let current = Current { settings, contents, problem: None };
        Ok(Self { files, current: Mutex::new(current) })
    }

    /// Follows the files for ever.
    pub async fn follow(self: Arc<Self>) {
        loop {
            let this = self.clone();
            // On a thread of its own, as a volume may hang. An error is a panic, which ends the process.
            let _ = tokio::task::spawn_blocking(move || this.read_again()).await;
            sleep(READ_AGAIN_AFTER).await;
        }
    }

    fn read_again(&self) {
        self.read_again_at(seconds(SystemTime::now()));
    }

    /// Takes what the files hold, if that is good. Files that are not in use are judged anew each time, since time alone
    /// can make them good.
    fn read_again_at(&self, now_s: u64) {
        let problem = self.take_files(now_s).err();
        let mut current = self.current.lock();
        if let Some(error) = problem.as_ref().filter(|_| problem != current.problem) {
            warn!("new certificates are not used: {error}");
        }
        current.problem = problem;
    }

    fn take_files(&self, now_s: u64) -> Result<(), TlsError> {
        let contents = Contents::read(&self.files)?;
        let has_begun = |Validity { accepted_at_s, .. }| {
            if accepted_at_s > now_s {
                Err(TlsError::not_yet_valid(&self.files.cert, accepted_at_s))
            } else {
                Ok(())
            }
        };
        let (is_same, in_use) = {
            let current = self.current.lock();
            (contents == current.contents, current.settings.validity)
        };
        if is_same {
            return has_begun(in_use);
        }
        let settings = Settings::new(&contents, &self.files, now_s)?;
        has_begun(settings.validity)?;
        if settings.validity.expires_at_s <= now_s && in_use.expires_at_s > now_s {
            return Err(TlsError::expired(&self.files.cert));
        }
        info!("new certificates are in use for the links that are made from now on");
        *self.current.lock() = Current { settings: Arc::new(settings), contents, problem: None };
        Ok(())
    }

    #[must_use]
    pub fn status(&self) -> Certificate {
        let current = self.current.lock();
        let problem = current.problem.as_ref().map(ToString::to_string);
        Certificate { expires_at_s: current.settings.validity.expires_at_s, problem }
    }

    /// The dialer's half of the TLS handshake.
    ///
    /// # Errors
    /// If the connection breaks, or the peer is none of the cluster. Whether it takes this pod for one shows
    /// only when it is read from.
    pub async fn connect(&self, stream: TcpStream) -> io::Result<client::TlsStream<TcpStream>> {
        let config = self.current.lock().settings.client.clone();
        let name = ServerName::try_from(NAME).expect("it is a DNS name");
        TlsConnector::from(config).connect(name, stream).await
    }

    /// The accepter's half.
    ///
    /// # Errors
    /// As [`Self::connect`]; nothing of what the peer says behind its certificate has been looked at then.
    pub async fn accept(&self, stream: TcpStream) -> io::Result<server::TlsStream<BufReader<TcpStream>>> {
        let config = self.current.lock().settings.server.clone();
        let stream = BufReader::with_capacity(READ_BYTES, stream);
        match TlsAcceptor::from(config).accept(stream).into_fallible().await {
            Ok(stream) => {
                settings::check_name(stream.get_ref().1.peer_certificates()).map_err(io::Error::other)?;
                Ok(stream)
            }
            Err((error, mut stream)) => {
                let _ = stream.shutdown().await;
                let _ = timeout(LINGER, copy(&mut stream.take(LINGER_BYTES), &mut sink())).await;
                Err(error)
            }
        }
    }
}

fn seconds(time: SystemTime) -> u64 {
    time.duration_since(UNIX_EPOCH).unwrap_or_default().as_secs()
}

/// Encrypts what is written on a dialed link.
#[derive(Debug)]
pub struct Sealer {
    session: ClientConnection,
    sealed: Vec<u8>,
}

impl Sealer {
    pub const fn new(session: ClientConnection) -> Self {
        Self { session, sealed: Vec::new() }
    }

    /// `frame` as it is to go over the wire, behind what was sealed before.
    ///
    /// # Errors
    /// If the session has broken.
    pub fn seal(&mut self, mut frame: &[u8]) -> io::Result<&[u8]> {
        self.sealed.clear();
        self.sealed.shrink_to(SEALED_BYTES_KEPT);
        while !frame.is_empty() {
            // As much as the session takes at a time, so that it is still in the cache when it is copied.
            let taken = self.session.writer().write(frame)?;
            frame = &frame[taken..];
            while self.session.wants_write() {
                self.session.write_tls(&mut self.sealed)?;
            }
        }
        Ok(&self.sealed)
    }
}
