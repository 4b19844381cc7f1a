//! A new cluster for a command that measures or breaks it. `kassa up` knows how one is made.

use crate::children::Spec;
use std::fs::File;
use std::path::PathBuf;
use std::pin::Pin;

/// What the cluster is to be like. Its directory is emptied first, if kassa made it.
#[derive(Clone, Debug)]
pub struct Wanted {
    pub pods: u16,
    /// It may grow to so many.
    pub room: u16,
    pub http_port: u16,
    /// The port of the nginx in front; none for the usual one, if there is an nginx.
    pub nginx: Option<u16>,
    pub data: PathBuf,
    /// Configuration that all pods share.
    pub config: Option<PathBuf>,
    pub tls: bool,
}

/// A cluster that is ready to be started: its files are written, and its ports are free.
#[derive(Debug)]
pub struct Prepared {
    pub data: PathBuf,
    pub http_ports: Vec<u16>,
    pub operator_ports: Vec<u16>,
    pub pods: Vec<Spec>,
    /// Those that may come later.
    pub later: Vec<Spec>,
    pub front: Option<PreparedFront>,
    /// Nobody else uses the directory for as long as this lives.
    pub lock: File,
}

/// The nginx in front of it.
#[derive(Debug)]
pub struct PreparedFront {
    pub port: u16,
    pub spec: Spec,
}

pub type Preparing = Pin<Box<dyn Future<Output = anyhow::Result<Prepared>>>>;

/// How a cluster is made.
pub type Prepare = fn(Wanted) -> Preparing;
