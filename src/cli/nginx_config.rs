//! `kassa nginx-config`: the configuration of the nginx in front of the pods, wherever it runs.

use super::up::{self, layout, nginx::Front};
use anyhow::Context;
use clap::{Args, ValueEnum};
use kassa_contract::print;
use kassa_lab::place::DATA_DEFAULT;

/// As many as `k8s/base` has addresses for.
const CONTAINERS: u16 = 6;

#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Example:
  kassa nginx-config --for kubernetes --pods 9 > k8s/base/nginx.conf

It lets nginx send a request again to another pod when one dies or stops: with another configuration clients see errors.
In containers nginx listens on port 8080 and finds pod N as kassa-N:8000. It listens on IPv6 too if the machine has IPv6
and k8s/base/nginx-ipv6.conf is in /config.")]
pub struct NginxConfigArgs {
    /// Where nginx runs
    #[arg(long = "for", value_enum, default_value_t = Place::Up)]
    place: Place,
    /// How many pods it may spread requests over, whether they are there or not [default: 16 beside `kassa up`, else 6]
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..=i64::from(layout::PODS_MAX)))]
    pods: Option<u16>,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Place {
    /// Beside `kassa up` with its default ports
    Up,
    /// In a container of `compose.yaml`
    Compose,
    /// In a pod of `k8s/base`
    Kubernetes,
    /// In a pod of `k8s/overlays/minikube`, where leaders gather on the first pod
    Minikube,
}

/// Prints it.
///
/// # Errors
/// Where the current directory is gone.
pub fn run(args: &NginxConfigArgs) -> anyhow::Result<()> {
    let front = match args.place {
        Place::Up => {
            let data = std::path::absolute(DATA_DEFAULT).context("cannot tell the current directory")?;
            let ports: Vec<u16> =
                (0..args.pods.unwrap_or(layout::PODS_MAX)).map(|pod| up::HTTP_PORT_DEFAULT + pod).collect();
            up::front(&data, up::HTTP_PORT_DEFAULT - up::NGINX_BELOW, &ports)
        }
        Place::Compose | Place::Kubernetes => Front::in_container(args.pods.unwrap_or(CONTAINERS)),
        Place::Minikube => Front {
            ordered: true,
            absent_s: None,
            // On one node no network lies between nginx and a pod. Requests to a pod that has just stopped wait this long.
            connect_within_ms: 25,
            ..Front::in_container(args.pods.unwrap_or(CONTAINERS))
        },
    };
    print::line("# Printed by `kassa nginx-config`: change it there.");
    print::line(front.render().trim_end());
    Ok(())
}
