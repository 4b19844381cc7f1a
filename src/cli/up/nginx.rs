//! The nginx in front: its configuration, and how it is found and started.
//!
//! nginx spreads requests over the pods and sends a request again to another pod when one dies, stops
//! or sheds it. That is safe because every request carries an idempotency key: the client's own, or
//! nginx's `$request_id`, which stays the same over all attempts.
//!
//! What an answer of nginx's own may claim depends on what became of the attempts before it. An attempt
//! that was refused its connection, or was answered 400, 429 or 503, did nothing. After any other the outcome
//! is open: then nginx says 504 `outcome_unknown`, never "nothing was done". `$upstream_status` and
//! `$upstream_bytes_sent` list all attempts in order; no bytes sent means that the pod never saw it.

use anyhow::Context;
use kassa_api::problem::{Code, Problem};
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::Command;

/// In it `@name@` stands for a value, and `{{code: detail}}` for the answer that a pod would give.
const TEMPLATE: &str = include_str!("nginx.conf");
/// Connections a worker may hold: clients' and pods' together.
const CONNECTIONS: u64 = 8192;
/// nginx needs about a fifth of the processor time of a sale, so one worker serves this many cores.
const CORES_A_WORKER: usize = 4;
/// The weights that make nginx nearly always try the first two pods of a list before the others.
const WEIGHTS: [&str; 2] = ["weight=1000000 ", "weight=1000 "];
/// So many pods are always there in containers.
pub const CONTAINER_PODS_MIN: usize = 3;
/// Attempts at so many pods that nginx has looked up are told apart. After more of them, the outcome counts as unknown.
const LOOKED_UP_MAX: usize = 16;
/// Where nginx listens in a container, and where the pods do.
const CONTAINER_PORT: u16 = 8080;
const CONTAINER_POD_PORT: u16 = 8000;

/// Only in containers, which others can reach. nginx has no condition for `listen`, and fails on a family that the kernel lacks.
const OF_CONTAINERS: &str =
    "        # This pattern matches nothing where the kernel has no IPv6, or where that file is missing.
        include /proc/sys/net/ipv[6]/../../../../config/nginx-ipv6.conf;
        # Pods answer it for operators. Shops have no business with it.
        location = /status { internal; error_page 404 = @no_such_path; }
";

/// Where nginx looks pods up, in `upstream pods`. A container without that file has the first pods alone.
const READY_PODS: &str =
    "        # nginx-start.sh writes this file, by which nginx follows all pods that are ready.
        include /tmp/ready-pods[.]conf;
";
/// nginx repeats no request whose list of pods has changed since its first attempt. It ends that request with 502.
const AGAIN: &str = "error_page 502 = @first_pods; ";
const FIRST_PODS: &str = "        # nginx gives a request up if the list of pods changes between two attempts. This list never changes.
        location @first_pods {
            proxy_pass http://first_pods;
            proxy_read_timeout 2s;
            proxy_next_upstream error timeout http_502 http_503 http_504 non_idempotent;
            proxy_intercept_errors on;
            error_page 429 = /.kassa/overloaded;
            error_page 500 502 503 504 = /.kassa/unavailable;
        }
        location @first_pods_for_batch {
            proxy_pass http://first_pods;
            proxy_read_timeout 15s;
            proxy_next_upstream error timeout http_502 http_503 http_504 non_idempotent;
            proxy_intercept_errors on;
            error_page 429 = /.kassa/overloaded;
            error_page 500 502 503 504 = /.kassa/unavailable;
        }
";
/// The same for a batch. A location with an `error_page` of its own inherits none.
const BATCH_AGAIN: &str = "error_page 502 = @first_pods_for_batch; ";
const BATCH_PAGES: &str = "                error_page 413 = /.kassa/body;
                error_page 429 = /.kassa/overloaded;
                error_page 502 = @first_pods_for_batch; error_page 500 502 503 504 = /.kassa/unavailable;
";

/// What the configuration depends on.
#[derive(Clone, Debug)]
pub struct Front {
    /// Where nginx keeps its files.
    pub dir: PathBuf,
    /// For errors and failed requests: a file, or `stderr`.
    pub error_log: String,
    /// Whether nginx also listens on IPv6, and keeps `/status` from clients.
    pub is_in_container: bool,
    pub listen: SocketAddr,
    /// `host:port` of each pod. nginx looks a name up once, when it starts.
    pub pods: Vec<String>,
    /// Whether nginx also follows the ready pods of a StatefulSet, by DNS.
    pub looks_up: bool,
    /// Whether the first pod that answers gets nearly all requests, since leaders gather there.
    pub ordered: bool,
    /// For how many seconds nginx leaves out a pod after the third that has failed. It may not exist. With `None`, nginx asks
    /// these pods only when the others fail.
    pub absent_s: Option<usize>,
    pub connect_within_ms: u64,
    /// The account of the worker, where nginx is started by root.
    pub worker_user: Option<String>,
    pub open_files_max: u64,
    /// The number of worker processes.
    pub workers: usize,
}

impl Front {
    /// On this machine, with all of its files in `dir`.
    #[must_use]
    pub fn local(dir: PathBuf, listen: SocketAddr, pods: &[SocketAddr]) -> Self {
        let open_files = rustix::process::getrlimit(rustix::process::Resource::Nofile).maximum;
        Self {
            error_log: dir.join("error.log").display().to_string(),
            is_in_container: false,
            dir,
            listen,
            pods: pods.iter().map(SocketAddr::to_string).collect(),
            looks_up: false,
            ordered: false,
            absent_s: Some(1),
            connect_within_ms: 300,
            worker_user: worker_user(),
            open_files_max: open_files.unwrap_or(u64::MAX).min(2 * CONNECTIONS),
            workers: std::thread::available_parallelism()
                .map_or(1, |cores| cores.get().div_ceil(CORES_A_WORKER)),
        }
    }

    /// In a container that may write to `/tmp` alone, before pods that each have a name of their own.
    #[must_use]
    pub fn in_container(pods: u16) -> Self {
        Self {
            dir: "/tmp".into(),
            error_log: "stderr".into(),
            is_in_container: true,
            listen: SocketAddr::from((Ipv4Addr::UNSPECIFIED, CONTAINER_PORT)),
            pods: (0..pods).map(|pod| format!("kassa-{pod}:{CONTAINER_POD_PORT}")).collect(),
            looks_up: false,
            ordered: false,
            // Kubernetes refuses a connection to a service without a pod by ICMP, and Linux holds most such messages back.
            // So a request that tries such a pod waits for the time-out. This lets one try in two seconds.
            absent_s: Some((2 * usize::from(pods).saturating_sub(CONTAINER_PODS_MIN)).max(1)),
            connect_within_ms: 100,
            worker_user: None,
            open_files_max: 2 * CONNECTIONS,
            // nginx's `auto` counts the cores of the host, and so many workers may not fit into the container's memory.
            workers: 1,
        }
    }

    /// # Errors
    /// Where the directory or a file in it cannot be written.
    pub fn write(&self) -> anyhow::Result<()> {
        std::fs::create_dir_all(&self.dir).with_context(|| format!("cannot make {}", self.dir.display()))?;
        let file = self.dir.join("nginx.conf");
        let text = format!(
            "# Written by `kassa up`, anew at every start: changes made here are lost.\n{}",
            self.render()
        );
        std::fs::write(&file, text).with_context(|| format!("cannot write {}", file.display()))
    }

    #[must_use]
    pub fn render(&self) -> String {
        // Two rounds over the pods, and one more attempt where an answer of 400 is asked for again.
        let further = if self.looks_up { LOOKED_UP_MAX + 1 + self.pods.len() } else { 0 };
        let attempts = 2 * self.pods.len() + 1 + further;
        let skip = |count: usize| format!("(?:[0-9-]+(?:, | : )){{{count}}}");
        let in_doubt = (0..attempts)
            .map(skip)
            .map(|before| format!("        \"~^{before}(?!400|429|503)[0-9].*\\|{before}[1-9]\" 1;\n"));
        // A name with several addresses makes more attempts than were counted. What those did is not known.
        let in_doubt = in_doubt.chain([format!("        \"~^{}\" 1;\n", skip(attempts))]);
        let user = self.worker_user.as_ref().map(|user| format!("user {user};\n"));
        let if_looks_up = |text: &str| if self.looks_up { text.to_owned() } else { String::new() };
        let first_pods = format!(
            "    upstream first_pods {{\n{}    }}\n",
            self.servers(&|_| Some("max_fails=0".to_owned()))
        );
        let values = [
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
            (
                "@pods@",
                if self.ordered && !self.is_in_container {
                    self.pods_in_order()
                } else {
                    self.pods_by_load()
                },
            ),
            ("@connect_within@", format!("{}ms", self.connect_within_ms)),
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
    fn pods_by_load(&self) -> String {
        let first_round = self.servers(&|number| {
            let left_out_s = if number < CONTAINER_PODS_MIN { 1 } else { self.absent_s? };
            Some(format!("max_fails=1 fail_timeout={left_out_s}s"))
        });
        format!(
            "        least_conn;\n{first_round}{}",
            self.servers(&|_| Some("backup max_fails=0".to_owned()))
        )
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

/// Puts a `return` with the body that a pod would send in the place of each `{{code: detail}}`.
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

/// An nginx that can be started.
#[derive(Clone, Debug)]
pub struct Nginx {
    program: PathBuf,
    /// Whether it knows `-e`, the log for what it says before it has read its configuration (1.19.5).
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

    /// How to come by one.
    #[must_use]
    pub fn advice() -> String {
        // Distributions put it where only root's PATH leads.
        ["/usr/sbin", "/usr/local/sbin"]
            .into_iter()
            .find(|dir| Path::new(dir).join("nginx").is_file())
            .map_or_else(
                || "`apt install nginx`, `dnf install nginx` or `apk add nginx` installs it".to_owned(),
                |dir| format!("there is one in {dir}: `export PATH=$PATH:{dir}`"),
            )
    }

    /// Program and arguments that run it in the foreground with this configuration.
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

/// `nobody`, with its group as this system calls it, where the caller is root; nginx would otherwise
/// look for an account of its own that need not exist.
fn worker_user() -> Option<String> {
    if !rustix::process::geteuid().is_root() {
        return None;
    }
    let groups = std::fs::read_to_string("/etc/group").unwrap_or_default();
    let has = |name: &str| groups.lines().any(|line| line.starts_with(&format!("{name}:")));
    ["nogroup", "nobody"].into_iter().find(|group| has(group)).map(|group| format!("nobody {group}"))
}
