//! `kassa nginx-config`: prints the configuration of the nginx in front of the pods.

use super::up;
use super::up::nginx::{CONTAINER_PODS_MIN, Front};
use anyhow::Context;
use clap::{Args, ValueEnum};
use kassa_client::place::DATA_DEFAULT;
use kassa_contract::text::escape_lines;
use kassa_maintenance::data::layout;
use kassa_terminal::{fail, print, shell};
use std::collections::BTreeSet;

/// The default number of pods for Docker Compose.
const CONTAINERS: u16 = 6;
/// A far pod is up to 300 ms away, and a connection takes one round trip.
const CONNECT_TO_FAR_POD_WITHIN_MS: u64 = 500;

#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Example:
  kassa nginx-config --for kubernetes > k8s/base/nginx.conf
  kassa nginx-config --for compose --pods 3 --far 1,2

This configuration makes nginx repeat a request at another pod when one dies or stops. Without that, clients see errors.
In containers, nginx listens on port 8080 and finds pod N as kassa-N:8000. On Kubernetes, that holds for the first three pods,
and k8s/base/nginx-start.sh makes nginx find the others by DNS. nginx also listens on IPv6, if the machine has IPv6 and
k8s/base/nginx-ipv6.conf is in /config.")]
pub struct NginxConfigArgs {
    /// Where nginx runs
    #[arg(long = "for", value_enum, default_value_t = Place::Up)]
    place: Place,
    /// How many pods nginx knows, including pods that do not run yet [default: 3 for `kassa up`, 6 for compose; on Kubernetes all
    /// that are ready]
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..=i64::from(layout::PODS_MAX)))]
    pods: Option<u16>,
    /// The numbers of the pods in other regions, with `--for compose`. nginx asks them when the near pods fail. Without this flag,
    /// it reaches no pod that is over 100 ms away
    #[arg(long, value_delimiter = ',', value_name = "POD,…")]
    far: Vec<usize>,
    /// How many worker processes nginx runs [default: one for every four cores for `kassa up`, else 1]
    #[arg(long, value_parser = clap::value_parser!(u8).range(1..))]
    workers: Option<u8>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Place {
    /// Beside `kassa up` with its default ports
    Up,
    /// In a container, or on a machine of its own
    Compose,
    /// In a pod of `k8s/base`
    Kubernetes,
    /// In a pod of `k8s/overlays/minikube`, where leaders gather on the first pod
    Minikube,
}

/// Prints the configuration.
///
/// # Errors
/// If `--far` does not fit the other flags, if the current directory no longer exists, or if its path cannot be printed.
pub fn run(args: &NginxConfigArgs) -> anyhow::Result<()> {
    if !args.far.is_empty() && args.place != Place::Compose {
        return Err(fail::usage(
            "--far needs `--for compose`, which is also for an nginx on a machine of its own",
        )
        .into());
    }
    let on_kubernetes = match args.pods {
        Some(pods) => Front::in_container(pods),
        None => Front { looks_up: true, ..Front::in_container(CONTAINER_PODS_MIN.try_into()?) },
    };
    let front = match args.place {
        Place::Up => {
            let data = std::path::absolute(DATA_DEFAULT).context("cannot tell the current directory")?;
            if data.to_str().is_none_or(|text| escape_lines(text) != text) {
                return Err(fail::usage(format!(
                    "cannot print the path {}: it has a control character, or is not UTF-8\nrun this in another directory",
                    shell::path(&data)
                ))
                .into());
            }
            let ports: Vec<u16> = (0..args.pods.unwrap_or(layout::PODS_DEFAULT))
                .map(|pod| up::HTTP_PORT_DEFAULT + pod)
                .collect();
            up::proxy::front(&data, up::HTTP_PORT_DEFAULT - up::NGINX_BELOW, &ports, true)
        }
        Place::Compose => for_compose(args.pods.unwrap_or(CONTAINERS), args.far.iter().copied().collect())?,
        Place::Kubernetes => on_kubernetes,
        Place::Minikube => Front {
            ordered: true,
            absent_s: None,
            // minikube has one node, so connecting is fast. Keep the time-out short, since a request to a pod that has just stopped
            // waits this long.
            connect_within_ms: 25,
            ..on_kubernetes
        },
    };
    let front = Front { workers: args.workers.map_or(front.workers, usize::from), ..front };
    print::line("# Printed by `kassa nginx-config`: change it there.");
    print::line(front.render().trim_end());
    Ok(())
}

fn for_compose(pods: u16, far_pods: BTreeSet<usize>) -> anyhow::Result<Front> {
    let front = Front::in_container(pods);
    let Some(&highest) = far_pods.last() else { return Ok(front) };
    if highest >= front.pods.len() {
        return Err(fail::usage(format!(
            "--far names pod {highest}, but the last pod that nginx knows is pod {}\npods are numbered from 0: correct --far, or raise --pods",
            pods - 1
        ))
        .into());
    }
    if far_pods.len() == front.pods.len() {
        return Err(fail::usage(
            "--far names every pod, but nginx needs a near one\nleave the nearest pod out of --far",
        )
        .into());
    }
    Ok(Front { far_pods, connect_within_ms: CONNECT_TO_FAR_POD_WITHIN_MS, ..front })
}
