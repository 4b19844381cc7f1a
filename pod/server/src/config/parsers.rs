//! Parsers for the values of a pod's keys. Their errors are phrases, like those of [`kassa_startup::parsers`].

pub use kassa_startup::parsers::{address, millis, number, path, seconds};

use kassa_api::hosts;
use kassa_contract::zone::Zone;
use kassa_fabric::formed::ClusterId;
use kassa_protocols::ids::PodId;
use std::collections::BTreeMap;

/// The most pods in a cluster. The number is limited because a handshake lists all pods, and every pair has a link.
pub const PODS_MAX: u8 = 64;
/// With the setting `pod = "hostname"`, a pod takes its number from the end of its host name, such as 2 from `kassa-2`.
const HOSTNAME: &str = "hostname";
/// The value that means all pods or all replicas, as in `stock.pods = "all"`. It is parsed as `usize::MAX`, and replaced by the
/// real number once all keys are read.
pub const ALL: &str = "all";

pub fn number_or_all(text: &str) -> Result<usize, String> {
    let number = if text == ALL { Some(usize::MAX) } else { text.parse().ok() };
    number.ok_or_else(|| format!("is not a number, or {ALL:?}"))
}

pub fn choice<const N: usize>(of: [&'static str; N]) -> impl Fn(&str) -> Result<String, String> + Clone {
    move |text| {
        if of.contains(&text) { Ok(text.to_owned()) } else { Err(format!("is not {}", of.join(" or "))) }
    }
}

pub fn boolean(text: &str) -> Result<bool, &'static str> {
    text.parse().map_err(|_| "is not true or false")
}

pub(super) fn cluster_id(text: &str) -> Result<ClusterId, &'static str> {
    let id = u128::from_str_radix(text, 16).ok().filter(|_| text.len() == 32);
    id.map(ClusterId).ok_or("is not a cluster's id of 32 hexadecimal digits")
}

pub fn names(text: &str) -> Result<String, String> {
    for name in text.split(',').map(str::trim) {
        // `*` passes here, so that a pattern gets the advice below.
        if name.is_empty() || !name.chars().all(|c| c.is_ascii_alphanumeric() || "-._*".contains(c)) {
            return Err(
                "is not a text of host names without ports, such as \"kassa.example,ops.example\"".to_owned()
            );
        } else if name.contains('*') || !hosts::can_match(name) {
            return Err(format!(
                "has an entry that matches no host, \"{name}\": list each name in full, such as \"kassa.example,ops.example\""
            ));
        }
    }
    Ok(text.to_owned())
}

/// Parses the name of a Kubernetes object (RFC 1123).
pub fn object_name(text: &str) -> Result<String, &'static str> {
    let is_allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || "-.".contains(c);
    let is_name = !text.is_empty() && text.chars().all(is_allowed);
    is_name.then(|| text.to_owned()).ok_or("is not a name in Kubernetes, such as \"kassa\"")
}

/// This alias hides the `Option` from clap, so that the parser [`zone`] can return `None`.
pub type OptionalZone = Option<Zone>;

/// The empty text means no zone, because Kubernetes passes a missing label as an empty variable.
pub fn zone(text: &str) -> Result<OptionalZone, &'static str> {
    let zone = (!text.is_empty()).then(|| text.parse()).transpose();
    zone.map_err(|_| "is not a name of 1 to 63 characters, without spaces or control characters")
}

pub fn url(text: &str) -> Result<hyper::Uri, &'static str> {
    // `Uri` accepts an out-of-range port such as 99999, and then reports no port. So compare the text to see whether the port was
    // really left out.
    let is_reachable = |url: &hyper::Uri| {
        let (Some(host), Some(authority)) = (url.host(), url.authority()) else { return false };
        let has_no_port = authority.as_str().trim_end_matches(':') == host;
        !host.is_empty() && (has_no_port || url.port_u16().is_some_and(|port| port > 0))
    };
    let is_plain = text.starts_with("http://") && !text.contains(['@', '?']);
    let url = text.parse().ok().filter(|url| is_plain && is_reachable(url));
    url.ok_or("is not a plain http URL, such as http://127.0.0.1:4318")
}

/// Parses the address of a web page, in which the office replaces `{id}`.
pub(crate) fn url_template(text: &str) -> Result<String, &'static str> {
    let with_id = |id| reqwest::Url::parse(&text.replace("{id}", id)).ok();
    let is_http = ["http://", "https://"].iter().any(|scheme| text.starts_with(scheme));
    let Some((one, other)) = with_id("a").zip(with_id("b")).filter(|_| is_http) else {
        return Err("is not an http or https URL with {id}, such as https://admin.example/pages/{id}");
    };
    if text.replace("{id}", "").contains(['{', '}']) {
        Err("has a placeholder other than {id}")
    } else if one == other {
        Err("lacks {id}, which the office replaces with the id")
    } else if one.host() != other.host() {
        Err("has {id} in its host name, so an id could lead to another site")
    } else if !one.username().is_empty() || one.password().is_some() {
        Err("has a user name or a password, which every visitor of the office could read")
    } else {
        Ok(text.to_owned())
    }
}

pub fn pod(text: &str) -> Result<PodId, String> {
    if text != HOSTNAME {
        let number = text.parse().ok().filter(|&number| number < PODS_MAX);
        return number
            .map(PodId)
            .ok_or_else(|| format!("is not a pod's number from 0 to {}, or {HOSTNAME:?}", PODS_MAX - 1));
    }
    pod_on(&rustix::system::uname().nodename().to_string_lossy())
}

/// Takes a pod's number from the digits at the end of a host name.
pub fn pod_on(host: &str) -> Result<PodId, String> {
    let digits = &host[host.trim_end_matches(|c: char| c.is_ascii_digit()).len()..];
    let number = digits.parse().ok().filter(|&number| number < PODS_MAX);
    number.map(PodId).ok_or_else(|| {
        format!("is {host:?}, which does not end in a number from 0 to {}, as kassa-2 does", PODS_MAX - 1)
    })
}

pub fn peers(text: &str) -> Result<BTreeMap<PodId, String>, String> {
    let mut peers = BTreeMap::new();
    for entry in text.split(',') {
        let peer = entry.split_once('=').and_then(|(pod, address)| {
            let pod = pod.trim().parse().ok().filter(|&pod| pod < PODS_MAX)?;
            let (host, port) = address.trim().rsplit_once(':')?;
            let is_address = !host.is_empty() && port.parse::<u16>().is_ok_and(|port| port > 0);
            is_address.then(|| (PodId(pod), format!("{host}:{port}")))
        });
        let (pod, address) = peer.ok_or(
            "is not a list of pods and their addresses, such as [{ pod = 0, fabric = \"127.0.0.1:8200\" }]",
        )?;
        if peers.insert(pod, address).is_some() {
            return Err(format!("names pod {} twice", pod.0));
        }
    }
    Ok(peers)
}
