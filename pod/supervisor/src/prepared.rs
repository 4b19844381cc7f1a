//! The types with which `kassa compare` and `kassa torture` ask for a new local cluster. The root crate passes these commands a
//! [`Prepare`] function, which sets the cluster up as `kassa up` does.

use crate::children::Spec;
use std::fs::File;
use std::path::PathBuf;
use std::pin::Pin;

/// The settings of a new cluster. Its data directory is emptied first, if an earlier test was the last to use it. If the directory
/// may hold a shop, the cluster gets another one, which [`Prepared::data`] names.
#[derive(Clone, Debug)]
pub struct Wanted {
    pub pods: u16,
    /// The most pods that the cluster may grow to.
    pub room: u16,
    pub http_port: u16,
    /// The port of the nginx in front. `None` means the default port, or no nginx if none is installed.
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
    /// The pods that start only if the cluster grows.
    pub later: Vec<Spec>,
    pub front: Option<PreparedFront>,
    /// The lock of the data directory, which is held until this file is dropped.
    pub lock: File,
}

/// The nginx in front of the pods.
#[derive(Debug)]
pub struct PreparedFront {
    pub port: u16,
    pub spec: Spec,
}

pub type Preparing = Pin<Box<dyn Future<Output = anyhow::Result<Prepared>>>>;

/// A function that writes the files of a new cluster and finds its ports.
pub type Prepare = fn(Wanted) -> Preparing;
