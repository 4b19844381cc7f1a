//! Writes the configuration of the nginx in front of the pods, and finds the nginx program.
//!
//! nginx spreads requests over the pods. If a pod dies, hangs or turns a request away, nginx repeats the request at another pod.
//! That is safe because every request carries an idempotency key: the client's own, or nginx's `$request_id`, which stays the same
//! over all attempts.
//!
//! If all attempts fail, nginx may say "nothing was done" only if no attempt can have had an effect. An attempt had none if it sent
//! no bytes, or was answered 400, 429 or 503. After any other attempt, nginx answers 504 `outcome_unknown`. The variables
//! `$upstream_status` and `$upstream_bytes_sent` list all attempts in order.

use anyhow::Context;
use kassa_api::problem::{Code, Problem};
use kassa_storage::durable;
use std::collections::BTreeSet;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::Command;

/// In the template, `@name@` stands for a value, and `{{code: detail}}` for an error answer in the pods' format.
const TEMPLATE: &str = include_str!("nginx.conf");
/// The most connections of one worker, to clients and to pods together.
const CONNECTIONS: u64 = 8192;
/// nginx needs about a fifth of the processor time of a sale, so one worker serves this many cores.
const CORES_A_WORKER: usize = 4;
/// The weights of the first two pods if leaders are gathered. A pod gets up to 32 times as many open requests as the next one.
/// With a lower factor, more requests must be forwarded to the leaders. With a higher one, a hung pod collects more requests.
const WEIGHTS: [&str; 2] = ["weight=1024 ", "weight=32 "];
/// The weight of a far pod among the backups. nginx asks those only after the near pods have failed, so the far ones go first.
const FAR_WEIGHT: &str = "weight=1000 ";
/// The configuration that picks the upstream `bulk` for the routes that take many rows.
const BULK_UPSTREAM: &str = r#"    # Forwarding many rows costs much, so bulk requests go to the pod with the leaders until that pod fails.
    map $request $pods_or_bulk {
        default pods;
        "~^POST /(?:v1/(?:orders|items|customers)[ ?]|orders/checkout_many/)" bulk;
    }
    upstream bulk {
@servers@        keepalive 512;
        keepalive_requests 1000000;
        keepalive_timeout 30s;
    }
"#;
/// A cluster in containers has at least this many pods.
pub const CONTAINER_PODS_MIN: usize = 3;
/// The configuration judges this many attempts at pods that were found by DNS. After more attempts, the outcome counts as unknown.
const LOOKED_UP_MAX: usize = 16;
/// The ports of nginx and of the pods in containers.
const CONTAINER_PORT: u16 = 8080;
const CONTAINER_POD_PORT: u16 = 8000;

/// Extra lines for containers, which other machines can reach. IPv6 is enabled by an `include` with a pattern, because nginx has no
/// conditional `listen`, and fails to start if the kernel lacks IPv6.
const OF_CONTAINERS: &str =
    "        # This pattern matches nothing where the kernel has no IPv6, or where that file is missing.
        include /proc/sys/net/ipv[6]/../../../../config/nginx-ipv6.conf;
        # Pods of older releases serve this route of operators on the shops' port too.
        location = /status { internal; error_page 404 = @no_such_path; }
";

/// Includes the file with which nginx finds pods by DNS. Without that file, nginx knows only the pods that are listed by name.
const READY_PODS: &str =
    "        # nginx-start.sh writes this file, by which nginx follows all pods that are ready.
        include /tmp/ready-pods[.]conf;
";
/// Adds a last resort to the fixed list of pods. Docker Compose shares this configuration, and has no such service.
const ANY_POD: &str =
    "        # nginx-start.sh writes this file too. It names the service of all ready pods, since the first three may share a zone.
        include /tmp/any-pod[.]conf;
";
/// nginx ends a request with 502 if the list of pods changes between two attempts. This line retries with a fixed list.
const AGAIN: &str = "error_page 502 = @first_pods; ";
const FIRST_PODS: &str = "        # nginx gives a request up if the list of pods changes between two attempts. This list never changes.
        location @first_pods {
            proxy_pass http://first_pods;
            proxy_read_timeout @read_within@;
            proxy_next_upstream error timeout http_502 http_503 http_504 non_idempotent;
            proxy_intercept_errors on;
            error_page 429 = /.kassa/overloaded;
            error_page 500 502 503 504 = /.kassa/unavailable;
        }
        location @first_pods_for_batch {
            proxy_pass http://first_pods;
            proxy_read_timeout @batch_read_within@;
            proxy_next_upstream error timeout http_502 http_503 http_504 non_idempotent;
            proxy_intercept_errors on;
            error_page 429 = /.kassa/overloaded;
            error_page 500 502 503 504 = /.kassa/unavailable;
        }
";
/// Like [`AGAIN`], for the routes `batch_init`. Their location must repeat all error pages: with one of its own, it inherits none.
const BATCH_AGAIN: &str = "error_page 502 = @first_pods_for_batch; ";
const BATCH_PAGES: &str = "                error_page 413 = /.kassa/body;
                error_page 429 = /.kassa/overloaded;
                error_page 502 = @first_pods_for_batch; error_page 500 502 503 504 = /.kassa/unavailable;
";

/// The settings from which nginx's configuration is generated.
#[derive(Clone, Debug)]
pub struct Front {
    /// The directory for nginx's files.
    pub dir: PathBuf,
    /// The log of errors and failed requests: a path, or `stderr`.
    pub error_log: String,
    /// Whether nginx also listens on IPv6, and keeps `/status` from clients.
    pub is_in_container: bool,
    pub listen: SocketAddr,
    /// `host:port` of each pod. nginx looks a name up once, when it starts.
    pub pods: Vec<String>,
    /// The positions in `pods` of the pods in other regions. nginx asks them only after the near pods have failed.
    pub far_pods: BTreeSet<usize>,
    /// Whether nginx also follows the ready pods of a StatefulSet, by DNS.
    pub looks_up: bool,
    /// Whether nginx prefers the pods in the order of the list, because the first healthy pod leads all shards.
    pub ordered: bool,
    /// Pods beyond the first three may not exist. nginx skips such a pod for this many seconds after a failed attempt. With `None`,
    /// nginx tries these pods only after all others have failed.
    pub absent_s: Option<usize>,
    pub connect_within_ms: u64,
    /// The user and group of the worker processes, if root starts nginx.
    pub worker_user: Option<String>,
    pub open_files_max: u64,
    /// The number of worker processes.
    pub workers: usize,
}

impl Front {
    /// The settings for an nginx on this machine, with all its files in `dir`.
    #[must_use]
    pub fn local(dir: PathBuf, listen: SocketAddr, pods: &[SocketAddr]) -> Self {
        Self {
            error_log: dir.join("error.log").display().to_string(),
            is_in_container: false,
            dir,
            listen,
            pods: pods.iter().map(SocketAddr::to_string).collect(),
            far_pods: BTreeSet::new(),
            looks_up: false,
            ordered: false,
            absent_s: Some(1),
            connect_within_ms: 300,
            worker_user: worker_user(),
            open_files_max: kassa_platform::open_files_max().min(2 * CONNECTIONS),
            workers: std::thread::available_parallelism()
                .map_or(1, |cores| cores.get().div_ceil(CORES_A_WORKER)),
        }
    }

    /// The settings for an nginx in a container that may write only to `/tmp`. Pod n has the host name `kassa-n`.
    #[must_use]
    pub fn in_container(pods: u16) -> Self {
        Self {
            dir: "/tmp".into(),
            error_log: "stderr".into(),
            is_in_container: true,
            listen: SocketAddr::from((Ipv4Addr::UNSPECIFIED, CONTAINER_PORT)),
            pods: (0..pods).map(|pod| format!("kassa-{pod}:{CONTAINER_POD_PORT}")).collect(),
            far_pods: BTreeSet::new(),
            looks_up: false,
            ordered: false,
            // Kubernetes refuses a connection to a missing pod by ICMP, and Linux limits the rate of such messages. So a request
            // that tries a missing pod usually waits for the time-out. This value allows about one such request in two seconds.
            absent_s: Some((2 * usize::from(pods).saturating_sub(CONTAINER_PODS_MIN)).max(1)),
            connect_within_ms: 100,
            worker_user: None,
            open_files_max: 2 * CONNECTIONS,
            // nginx's `auto` counts the cores of the host, and so many workers may not fit into the container's memory.
            workers: 1,
        }
    }

    /// # Errors
    /// If the directory or the configuration file cannot be written.
    pub fn write(&self) -> anyhow::Result<()> {
        durable::create_private_dir(&self.dir)
            .with_context(|| format!("cannot make {}", self.dir.display()))?;
        let file = self.dir.join("nginx.conf");
        let text = format!(
            "# Written by `kassa up`, anew at every start: changes made here are lost.\n{}",
            self.render()
        );
        std::fs::write(&file, text).with_context(|| format!("cannot write {}", file.display()))
    }

    #[must_use]
    pub fn render(&self) -> String {
        // nginx tries each pod up to twice. The location `@refused` may add one attempt, to fetch the body of a 400.
        let further = if self.looks_up { LOOKED_UP_MAX + 1 + self.pods.len() } else { 0 };
        let attempts = 2 * self.pods.len() + 1 + further;
        let skip = |count: usize| format!("(?:[0-9-]+(?:, | : )){{{count}}}");
        let in_doubt = (0..attempts)
            .map(skip)
            .map(|before| format!("        \"~^{before}(?!400|429|503)[0-9].*\\|{before}[1-9]\" 1;\n"));
        // A host name with several addresses can cause more attempts than counted above. The outcome then counts as unknown.
        let in_doubt = in_doubt.chain([format!("        \"~^{}\" 1;\n", skip(attempts))]);
        let user = self.worker_user.as_ref().map(|user| format!("user {user};\n"));
        let if_looks_up = |text: &str| if self.looks_up { text.to_owned() } else { String::new() };
        let first_pods = format!(
            "    upstream first_pods {{\n{}{}{ANY_POD}    }}\n",
            if self.ordered { "        least_conn;\n" } else { "" },
            self.servers(&|_| Some("max_fails=0".to_owned()))
        );
        let (upstream, bulk_upstream) = if self.ordered && !self.is_in_container {
            ("$pods_or_bulk", BULK_UPSTREAM.replace("@servers@", &self.pods_in_order()))
        } else {
            ("pods", String::new())
        };
        // A pod measures a request's age from its arrival. So the way to a far pod is added to nginx's time-outs: otherwise nginx
        // could ask another pod while the first may still serve the request, and a refusal might not stay true.
        let (read_within, batch_read_within) =
            if self.far_pods.is_empty() { ("2s", "15s") } else { ("2500ms", "15500ms") };
        let values = [
            ("@upstream@", upstream.to_owned()),
            ("@bulk_upstream@", bulk_upstream),
            ("@ready_pods@", if_looks_up(READY_PODS)),
            ("@first_upstream@", if_looks_up(&first_pods)),
            ("@recursive@", if_looks_up("            recursive_error_pages on;\n")),
            ("@again@", if_looks_up(AGAIN)),
            ("@batch_again@", if_looks_up(BATCH_AGAIN)),
            ("@batch_pages@", if_looks_up(BATCH_PAGES)),
            ("@first_location@", if_looks_up(FIRST_PODS)),
            ("@user@", user.unwrap_or_default()),
            ("@open_files@", self.open_files_max.to_string()),
            ("@connections@", CONNECTIONS.min(self.open_files_max).to_string()),
            ("@in_doubt@", in_doubt.collect()),
            ("@workers@", self.workers.to_string()),
            ("@pods@", self.pods_by_load()),
            ("@connect_within@", format!("{}ms", self.connect_within_ms)),
            ("@read_within@", read_within.to_owned()),
            ("@batch_read_within@", batch_read_within.to_owned()),
            ("@listen@", self.listen.to_string()),
            ("@container@", if self.is_in_container { OF_CONTAINERS } else { "" }.to_owned()),
        ];
        let conf =
            values.iter().fold(with_answers(TEMPLATE), |conf, (name, value)| conf.replace(name, value));
        self.with_paths(&conf)
    }

    /// A `server` line for each pod, except the pods for which `parameters` returns `None`.
    fn servers(&self, parameters: &dyn Fn(usize) -> Option<String>) -> String {
        let weights = WEIGHTS.into_iter().filter(|_| self.ordered).chain(std::iter::repeat(""));
        let line = |(number, (pod, weight))| {
            Some(format!("        server {pod} {weight}{};\n", parameters(number)?))
        };
        self.pods.iter().zip(weights).enumerate().filter_map(line).collect()
    }

    /// An upstream in which a request goes to the pod that has the fewest in progress, relative to its weight.
    /// Requests pile up at a pod that hangs, so new ones soon go to the other pods.
    fn pods_by_load(&self) -> String {
        let first_round = self.servers(&|number| {
            let left_out_s = if number < CONTAINER_PODS_MIN { 1 } else { self.absent_s? };
            (!self.far_pods.contains(&number)).then(|| format!("max_fails=1 fail_timeout={left_out_s}s"))
        });
        let backups = self.servers(&|number| {
            let weight = if self.far_pods.contains(&number) { FAR_WEIGHT } else { "" };
            Some(format!("{weight}backup max_fails=0"))
        });
        format!("        least_conn;\n{first_round}{backups}")
    }

    /// An upstream in which the first pod gets every request until it fails. `least_conn` would prefer any idle pod, whatever
    /// its weight, and that pod would have to forward the request to the leaders.
    fn pods_in_order(&self) -> String {
        let weights = WEIGHTS.into_iter().chain(std::iter::repeat(""));
        let backups = weights.map(|weight| format!("{weight}backup max_fails=0"));
        let parameters = std::iter::once("max_fails=1 fail_timeout=1s".to_owned()).chain(backups);
        let twice = self.pods.iter().chain(&self.pods);
        twice
            .zip(parameters)
            .map(|(pod, parameters)| format!("        server {pod} {parameters};\n"))
            .collect()
    }

    /// Replaces the placeholders `@dir@` and `@error_log@` by their paths. This is done last and in one pass, because a path may
    /// itself contain text that looks like a placeholder.
    ///
    /// A path may also contain `$`, which nginx cannot escape, and would read as a variable in `access_log`. So the access log
    /// gets no path. It goes to standard error, which nginx redirects to the file of `error_log`. The template selects standard
    /// error by an empty file name, because /dev/stderr cannot be opened if it is a socket, as under systemd.
    fn with_paths(&self, conf: &str) -> String {
        // The template puts each path between double quotes, so escape backslashes and quotes.
        let escaped = |text: &str| text.replace('\\', r"\\").replace('"', "\\\"");
        let (dir, error_log) = (escaped(&self.dir.display().to_string()), escaped(&self.error_log));
        conf.split("@dir@").map(|part| part.replace("@error_log@", &error_log)).collect::<Vec<_>>().join(&dir)
    }
}

/// Replaces each `{{code: detail}}` in the template by a `return` with the body that a pod would send for that error.
fn with_answers(template: &str) -> String {
    let mut parts = template.split("{{");
    let mut conf = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let (answer, rest) = part.split_once("}}").expect("an answer ends");
        let (word, detail) = answer.split_once(": ").expect("an answer has a detail");
        let code = Code::ALL.iter().find(|code| code.word() == word).expect("a code of the contract");
        let (status, body) = (code.status().as_u16(), Problem::new(*code, detail.to_owned()).body());
        let body = String::from_utf8_lossy(&body);
        conf += &format!(
            "add_header Idempotency-Key $key always; add_header Kassa-Request-Id $request_id always; return {status} '{body}';{rest}"
        );
    }
    conf
}

/// An installed nginx program.
#[derive(Clone, Debug)]
pub struct Nginx {
    program: PathBuf,
    /// Whether this nginx has the flag `-e` (since 1.19.5), which names the log for errors before the configuration is read.
    takes_error_log: bool,
}

impl Nginx {
    /// Looks for nginx on the PATH, and then in the `sbin` directory next to each `bin` directory of the PATH.
    ///
    /// Debian installs nginx in `/usr/sbin`, which only root has on the PATH. With an empty PATH, the installed nginx is not
    /// found.
    #[must_use]
    pub fn find() -> Option<Self> {
        let path = std::env::var_os("PATH").unwrap_or_default();
        let bins = std::env::split_paths(&path).filter(|dir| dir.ends_with("bin"));
        let dirs = std::env::split_paths(&path).chain(bins.map(|dir| dir.with_file_name("sbin")));
        let program = dirs.map(|dir| dir.join("nginx")).find(|file| file.is_file())?;
        let help = Command::new(&program).arg("-h").output().ok()?;
        let takes_error_log = String::from_utf8_lossy(&help.stderr).contains("-e filename");
        Some(Self { program, takes_error_log })
    }

    /// Tells the user how to install nginx, or how to put an installed one on the PATH.
    #[must_use]
    pub fn advice() -> String {
        // Distributions install nginx in directories that only root has on the PATH.
        ["/usr/sbin", "/usr/local/sbin"]
            .into_iter()
            .find(|dir| Path::new(dir).join("nginx").is_file())
            .map_or_else(
                || "`apt install nginx`, `dnf install nginx`, `apk add nginx` or `brew install nginx` installs it".to_owned(),
                |dir| format!("there is one in {dir}: `export PATH=$PATH:{dir}`"),
            )
    }

    /// The program and the arguments that run nginx in the foreground, with the configuration of `front`.
    #[must_use]
    pub fn command(&self, front: &Front) -> Vec<String> {
        let text = |path: &Path| path.display().to_string();
        let mut command = vec![text(&self.program), "-p".into(), text(&front.dir)];
        command.extend(["-c".into(), text(&front.dir.join("nginx.conf"))]);
        if self.takes_error_log {
            command.extend(["-e".into(), front.error_log.clone()]);
        }
        command
    }
}

/// If this process runs as root, returns the user `nobody` and its group, for nginx's workers. Without that setting, nginx uses its
/// built-in user, which may not exist.
fn worker_user() -> Option<String> {
    if !rustix::process::geteuid().is_root() {
        return None;
    }
    let groups = std::fs::read_to_string("/etc/group").unwrap_or_default();
    let has = |name: &str| groups.lines().any(|line| line.starts_with(&format!("{name}:")));
    ["nogroup", "nobody"].into_iter().find(|group| has(group)).map(|group| format!("nobody {group}"))
}
