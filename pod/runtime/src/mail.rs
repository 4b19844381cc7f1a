//! The messages with which pods ask each other on behalf of operators, and their encoding as JSON.
//!
//! `kassa-server` sends and answers these messages, but is compiled without optimization, and so is any generic code that it
//! calls. Under load, each trace takes messages to and from every pod. So the functions here are not generic.

use bytes::Bytes;
use kassa_contract::level::Level;
use kassa_node::locate::Entity;
use kassa_protocols::ids::{DiskId, PodId};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use std::collections::BTreeMap;

pub type Json = Box<RawValue>;

/// Encodes a question or an answer. This function alone is generic, so busy code calls it from an optimized crate.
#[must_use]
pub fn json(value: &impl Serialize) -> Json {
    serde_json::value::to_raw_value(value).expect("text and numbers have a JSON form")
}

/// The envelope of a question or an answer.
#[derive(Debug, Serialize, Deserialize)]
pub struct Letter {
    /// An answer has the id of its question.
    pub id: u64,
    pub from: PodId,
    pub to: PodId,
    pub is_answer: bool,
    pub body: Json,
}

impl Letter {
    #[must_use]
    pub fn encode(&self) -> Bytes {
        Box::<str>::from(json(self)).into_boxed_bytes().into()
    }

    /// Returns `None` if `bytes` are not a letter.
    #[must_use]
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        serde_json::from_slice(bytes).ok()
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Question {
    Report { seconds: u64 },
    Locate(Entity),
    Marks { subjects: Vec<u64>, within_us: u64 },
    Trace(String),
    Traced,
    Drain(bool),
    Mark(Level),
    Raise { level: Level, marked: BTreeMap<PodId, DiskId> },
}

impl Question {
    #[must_use]
    pub fn encode(&self) -> Json {
        json(self)
    }

    /// Returns `None` for a question that only a newer version of kassa knows.
    #[must_use]
    pub fn decode(body: &Json) -> Option<Self> {
        serde_json::from_str(body.get()).ok()
    }
}
