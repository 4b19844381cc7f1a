//! The nginx of compose and Kubernetes, with its addresses and paths turned into those of a test.

use crate::pods::{Plan, Pod, ask, eventually, kassa, scratch};
use crate::shop::{SMALL, run, sell, status_code};
use kassa::cli::up::nginx::Nginx;
use std::net::{Ipv6Addr, TcpListener, TcpStream};
use std::process::Stdio;

#[test]
fn it_listens_on_each_family_that_there_is_hides_the_status_and_logs_only_failures() {
    if Nginx::find().is_none() {
        return eprintln!("no nginx on the PATH: nothing tested");
    }
    let has_ipv6 = TcpListener::bind((Ipv6Addr::LOCALHOST, 0)).is_ok();
    // The second time, the kernel's directory for IPv6 is missing.
    for (place, family) in [("kubernetes", "ipv[6]"), ("minikube", "ipv[0]")] {
        let dir = scratch();
        let plan = Plan::new(dir.path(), 1, &SMALL);
        let (mut pod, front, nobody) = (plan.start(0), plan.http(0) + 8, plan.http(0) + 9);
        let here = dir.path().display();
        let mut conf = run(kassa().args(["nginx-config", "--for", place])).printed;
        conf = conf.replace("\"/tmp/", &format!("\"{here}/")).replace("/../config/", &format!("/..{here}/"));
        conf = conf.replace("0.0.0.0:8080", &format!("127.0.0.1:{front}")).replace("ipv[6]", family);
        for number in 0..6 {
            let port = if number == 0 { pod.http } else { nobody };
            conf = conf.replace(&format!("kassa-{number}:8000"), &format!("127.0.0.1:{port}"));
        }
        std::fs::write(dir.path().join("nginx.conf"), conf).unwrap();
        let ipv6 =
            include_str!("../../k8s/base/nginx-ipv6.conf").replace("[::]:8080", &format!("[::1]:{front}"));
        std::fs::write(dir.path().join("nginx-ipv6.conf"), ipv6).unwrap();
        pod.wait_ready();

        let mut command = kassa();
        command.args([
            "run-with-parent",
            &std::process::id().to_string(),
            "--",
            "nginx",
            "-e",
            "stderr",
            "-c",
        ]);
        command.arg(dir.path().join("nginx.conf")).stderr(Stdio::piped());
        let nginx = Running(Some(Pod::start(command, front)));
        eventually("nginx listens", || ask(front, "GET", "/healthz").is_some());
        sell(front);
        assert_eq!(TcpStream::connect((Ipv6Addr::LOCALHOST, front)).is_ok(), has_ipv6 && family == "ipv[6]");
        for request in ["GET /status", "GET /status?x", "GET //status", "POST /replace/0"] {
            assert_eq!(status_code(front, request, ""), 404, "{request}");
        }

        pod.kill();
        assert_eq!(status_code(front, "GET /stock/find/1", ""), 503);
        let nginx = nginx.0.as_ref().unwrap();
        nginx.wait_line("\"GET /stock/find/1 HTTP/1.1\" id ");
        assert_eq!(nginx.lines_with("connect() failed"), 0, "{:?}", nginx.lines());
    }
}

/// nginx takes its worker along only on TERM.
struct Running(Option<Pod>);

impl Drop for Running {
    fn drop(&mut self) {
        self.0.take().map(Pod::terminate);
    }
}
