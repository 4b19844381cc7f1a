//! Both sides of a connection's handshake: first TLS, if it is configured, and then the exchange of hellos.

use super::frame::{self, FrameError};
use super::hello::{HELLO_BYTES_MAX, Hello, Refusal, Reply, shortened};
use super::tls::{self, Sealer, Tls};
use bytes::BytesMut;
use kassa_protocols::ids::PodId;
use kassa_protocols::timeline::Timelines;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::io;
use std::mem::discriminant;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

/// Why a link could not be made, or has ended.
#[derive(Debug, thiserror::Error)]
pub enum LinkError {
    #[error("{0}")]
    Io(io::Error),
    #[error("{}", tls::explain(.0))]
    Tls(rustls::Error),
    #[error("{0}")]
    Frame(#[from] FrameError),
    /// This pod refuses the peer. The second field has the peer's record of how far each pod's disk has been written, which
    /// is the evidence if a disk turns out to be an old copy.
    #[error("it is refused: {0}")]
    Refused(Refusal, Box<Timelines>),
    #[error("it refuses this pod: {0}")]
    RefusedByPeer(String),
    #[error("no address of it is known")]
    NoAddress,
    #[error("it has just started, and does not take part yet")]
    Starts,
    #[error("it closed the connection")]
    Closed,
    #[error("it was silent for {} ms", .0.as_millis())]
    Silent(Duration),
    #[error("it took nothing for {} ms", .0.as_millis())]
    Stalled(Duration),
    #[error("over {0} bytes wait to be sent")]
    Overflow(usize),
    #[error("this pod has no room for its frames")]
    InboxFull,
    #[error("a later link of the same pod took its place")]
    Superseded,
    #[error("its own link to this pod broke")]
    OtherHalfBroke,
    #[error("its disk was replaced")]
    Replaced,
    #[error("it was started again")]
    Restarted,
}

impl From<io::Error> for LinkError {
    fn from(error: io::Error) -> Self {
        match error.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>()) {
            Some(inner) => Self::Tls(inner.clone()),
            None => Self::Io(error),
        }
    }
}

impl LinkError {
    /// The kind of the error, by which repeated warnings are recognized and suppressed. Details are left out, since an
    /// outsider could vary them to flood the log.
    pub fn kind(&self) -> String {
        let frame = if let Self::Frame(error) = self { Some(discriminant(error)) } else { None };
        let tls = if let Self::Tls(error) = self { Some(discriminant(error)) } else { None };
        format!("{:?} {frame:?} {tls:?}", discriminant(self))
    }
}

/// Something to read from and to write to: a connection with TLS or without.
pub trait Duplex: AsyncRead + AsyncWrite + Unpin + Send {}

impl<T: AsyncRead + AsyncWrite + Unpin + Send> Duplex for T {}

/// An outgoing connection whose handshake has succeeded.
#[derive(Debug)]
pub struct Dialed {
    pub stream: TcpStream,
    /// Encrypts the data for `stream`. `None` if TLS is off.
    pub sealer: Option<Sealer>,
    pub theirs: Hello,
}

/// The dialer's side of the handshake. Sends `hello`, and checks that the reply comes from `peer` and is acceptable.
///
/// # Errors
/// If either side refuses the other, or the connection breaks.
pub async fn introduce(
    mut stream: TcpStream,
    peer: PodId,
    hello: &Hello,
    tls: Option<&Tls>,
) -> Result<Dialed, LinkError> {
    stream.set_nodelay(true)?;
    let Some(tls) = tls else {
        let theirs = exchange(&mut stream, peer, hello).await?;
        return Ok(Dialed { stream, sealer: None, theirs });
    };
    let mut stream = tls.connect(stream).await?;
    let theirs = exchange(&mut stream, peer, hello).await?;
    let (stream, session) = stream.into_inner();
    Ok(Dialed { stream, sealer: Some(Sealer::new(session)), theirs })
}

async fn exchange(stream: &mut dyn Duplex, peer: PodId, hello: &Hello) -> Result<Hello, LinkError> {
    write(stream, hello).await?;
    // The peer sends nothing after its reply, since a link is one-way. So a temporary read buffer loses no bytes.
    let theirs = match read(stream, &mut BytesMut::new()).await? {
        Reply::Welcome(theirs) => theirs,
        Reply::Refused(why) => return Err(LinkError::RefusedByPeer(shortened(&why))),
    };
    if theirs.pod != peer {
        let why = Refusal::WrongPod { theirs: theirs.pod, expected: peer };
        return Err(LinkError::Refused(why, Box::default()));
    }
    match hello.check(&theirs) {
        Ok(()) => Ok(theirs),
        Err(why) => Err(LinkError::Refused(why, Box::new(theirs.timelines))),
    }
}

/// The accepting side of the handshake. Checks the dialer's certificate, if TLS is on, and reads its hello. The returned buffer
/// has any bytes that followed the hello.
///
/// # Errors
/// If the dialer shows no certificate of the cluster, or sends no valid hello `within` this time.
pub async fn hear(
    stream: TcpStream,
    tls: Option<&Tls>,
    within: Duration,
) -> Result<(Box<dyn Duplex>, BytesMut, Hello), LinkError> {
    stream.set_nodelay(true)?;
    let silent = |_| LinkError::Silent(within);
    let mut stream: Box<dyn Duplex> = match tls {
        Some(tls) => Box::new(timeout(within, tls.accept(stream)).await.map_err(silent)??),
        None => Box::new(stream),
    };
    let mut buffer = BytesMut::new();
    let heard = timeout(within, read(&mut *stream, &mut buffer)).await.map_err(silent)?;
    if let Err(error @ LinkError::Frame(_)) = &heard {
        // Reply even to an unreadable hello. The reply's header has this pod's format version, so a dialer of any release
        // can report a mismatch.
        let _ = answer(&mut *stream, &Reply::Refused(error.to_string()), within).await;
        let _ = timeout(within, stream.shutdown()).await;
    }
    Ok((stream, buffer, heard?))
}

/// Answers a hello.
///
/// # Errors
/// If the reply cannot be written `within` this time.
pub async fn answer(stream: &mut dyn Duplex, reply: &Reply, within: Duration) -> Result<(), LinkError> {
    timeout(within, write(stream, reply)).await.unwrap_or(Err(LinkError::Silent(within)))
}

async fn write<T: Serialize>(stream: &mut dyn Duplex, value: &T) -> Result<(), LinkError> {
    let mut bytes = Vec::new();
    frame::encode(value, &mut bytes)?;
    stream.write_all(&bytes).await?;
    Ok(stream.flush().await?)
}

async fn read<T: DeserializeOwned>(stream: &mut dyn Duplex, buffer: &mut BytesMut) -> Result<T, LinkError> {
    loop {
        if let Some(payload) = frame::split(buffer, HELLO_BYTES_MAX)? {
            return Ok(frame::decode(&payload)?);
        }
        if stream.read_buf(buffer).await? == 0 {
            return Err(LinkError::Closed);
        }
    }
}
