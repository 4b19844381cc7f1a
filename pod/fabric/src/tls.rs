//! Mutual TLS between pods.
//!
//! Both ends show a certificate that a CA of the cluster has signed for the name [`NAME`]. Addresses are not checked, since pods
//! move. The hello that follows says which pod the peer is.
//!
//! The certificate files are reloaded while the pod runs, and new certificates apply to new links in both directions. TLS
//! sessions are never resumed, since resuming skips the certificate check, and would admit a peer whose CA is no longer trusted.

mod settings;
#[cfg(test)]
pub(super) mod tests;

use kassa_contract::status::Certificate;
use parking_lot::Mutex;
use rustls::ClientConnection;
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
/// Operators are warned if a pod's certificate expires in fewer days than this.
const WARNING_DAYS: u64 = 14;
const DAY_S: u64 = 24 * 60 * 60;
/// How often the certificate files are reloaded.
const READ_AGAIN_AFTER: Duration = Duration::from_secs(10);
/// The size of one read from the socket. rustls alone would read 4 KiB at a time.
const READ_BYTES: usize = 64 << 10;
/// After refusing a TLS handshake, this pod reads and discards the peer's data, up to this many bytes and for up to `LINGER`.
///
/// Closing a connection with unread data resets it, and the peer would never see the reason for the refusal.
const LINGER_BYTES: u64 = 64 << 10;
const LINGER: Duration = Duration::from_millis(200);
/// The most capacity that the encryption buffer keeps from one frame to the next.
const SEALED_BYTES_KEPT: usize = 1 << 20;

/// Where a pod's certificates are, in PEM format.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Files {
    /// The CAs whose certificates are accepted.
    pub ca: PathBuf,
    /// This pod's certificate, followed by any intermediate certificates.
    pub cert: PathBuf,
    pub key: PathBuf,
}

/// Checks that pods with this CA, certificate and key would accept each other. `files` only gives the names for errors.
///
/// # Errors
/// Names the file that is unusable, and the reason.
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
    /// The file contents from which the settings were built.
    contents: Contents,
    /// Why the files could not be used when they were last read.
    problem: Option<TlsError>,
    /// When the log last warned that this certificate expires.
    warned_at_s: Option<u64>,
}

impl Current {
    fn new(settings: Settings, contents: Contents) -> Self {
        Self { settings: Arc::new(settings), contents, problem: None, warned_at_s: None }
    }

    /// Returns a warning once a day, from [`WARNING_DAYS`] before the certificate expires.
    fn due_warning(&mut self, now_s: u64) -> Option<String> {
        let expires_at_s = self.settings.validity.expires_at_s;
        let is_recent = |warned_at_s: u64| warned_at_s.abs_diff(now_s) < DAY_S;
        if expires_at_s.saturating_sub(now_s) >= WARNING_DAYS * DAY_S
            || self.warned_at_s.is_some_and(is_recent)
        {
            return None;
        }
        self.warned_at_s = Some(now_s);
        let (verb, since) = if expires_at_s < now_s { ("expired", "so") } else { ("expires", "and then") };
        Some(format!(
            "this pod's certificate {verb} on {}, {since} other pods refuse its new links: renew it, for example with \
             `kassa certs leaf DIR --replace`, and give the pod the new tls.crt and tls.key",
            settings::date(expires_at_s)
        ))
    }
}

impl Files {
    /// The files in `dir`, with the names that Kubernetes and cert-manager use.
    pub fn named_in(dir: &Path) -> Self {
        Self { ca: dir.join("ca.crt"), cert: dir.join("tls.crt"), key: dir.join("tls.key") }
    }
}

impl Tls {
    /// Loads the certificate files. A certificate that has expired or is not valid yet only causes a warning. The pod then keeps
    /// running, and picks up a valid certificate without a restart.
    ///
    /// # Errors
    /// If a file cannot be read or used.
    pub fn open(files: Files) -> Result<Self, TlsError> {
        let contents = Contents::read(&files)?;
        let settings = Settings::new(&contents, &files, seconds(SystemTime::now()))?;
        Ok(Self { files, current: Mutex::new(Current::new(settings, contents)) })
    }

    /// Reloads the files periodically, for ever.
    pub async fn follow(self: Arc<Self>) {
        loop {
            let this = self.clone();
            // Read on a separate thread, since a volume may hang. The task can fail only by a panic, which ends the process
            // anyway.
            let _ = tokio::task::spawn_blocking(move || this.read_again()).await;
            sleep(READ_AGAIN_AFTER).await;
        }
    }

    fn read_again(&self) {
        self.read_again_at(seconds(SystemTime::now()));
    }

    /// Reloads the certificate files, and uses them for new links if they are valid. Warns if the certificate in use expires soon.
    ///
    /// Files that were rejected before are checked again even if unchanged, since a certificate's start date may have come
    /// meanwhile.
    fn read_again_at(&self, now_s: u64) {
        let problem = self.take_files(now_s).err();
        let mut current = self.current.lock();
        if let Some(error) = problem.as_ref().filter(|_| problem != current.problem) {
            warn!("new certificates are not used: {error}");
        }
        current.problem = problem;
        if let Some(warning) = current.due_warning(now_s) {
            warn!("{warning}");
        }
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
            // If the clock was set back since the files were loaded, they may be valid before `in_use.accepted_at_s` too.
            return has_begun(in_use)
                .or_else(|_| has_begun(Settings::new(&contents, &self.files, now_s)?.validity));
        }
        let settings = Settings::new(&contents, &self.files, now_s)?;
        has_begun(settings.validity)?;
        if settings.validity.expires_at_s <= now_s && in_use.expires_at_s > now_s {
            return Err(TlsError::expired(&self.files.cert));
        }
        info!("new certificates are in use for the links that are made from now on");
        *self.current.lock() = Current::new(settings, contents);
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
    /// If the connection breaks, or the peer has no certificate of the cluster. If the peer refuses this pod's certificate, that
    /// shows only at the first read.
    pub async fn connect(&self, stream: TcpStream) -> io::Result<client::TlsStream<TcpStream>> {
        let config = self.current.lock().settings.client.clone();
        TlsConnector::from(config).connect(settings::name(), stream).await
    }

    /// The accepting half of the TLS handshake.
    ///
    /// # Errors
    /// If the connection breaks, or the peer has no certificate of the cluster. None of the peer's data has been parsed then.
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

    /// Encrypts `frame`. The results must be sent in the order of the calls.
    ///
    /// # Errors
    /// If the session has broken.
    pub fn seal(&mut self, mut frame: &[u8]) -> io::Result<&[u8]> {
        self.sealed.clear();
        self.sealed.shrink_to(SEALED_BYTES_KEPT);
        while !frame.is_empty() {
            // rustls takes only a piece of a large frame at a time. Copy each encrypted piece out at once, while it is still
            // in the processor's cache.
            let taken = self.session.writer().write(frame)?;
            frame = &frame[taken..];
            while self.session.wants_write() {
                self.session.write_tls(&mut self.sealed)?;
            }
        }
        Ok(&self.sealed)
    }
}
