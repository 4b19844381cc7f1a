//! [`kassa_client::place`], with the laboratory's targets.

use crate::http::Target;
use kassa_client::place;
use std::path::Path;

pub use place::DATA_DEFAULT;

/// See [`place::shop`].
pub fn shop(urls: &[String], data: Option<&Path>) -> anyhow::Result<Vec<Target>> {
    Ok(place::shop(urls, data)?.into_iter().map(Target::try_from).collect::<Result<_, _>>()?)
}

/// See [`place::operators`].
pub fn operators(urls: &[String], data: Option<&Path>) -> anyhow::Result<Vec<Target>> {
    Ok(place::operators(urls, data)?.into_iter().map(Target::try_from).collect::<Result<_, _>>()?)
}
