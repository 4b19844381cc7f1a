//! The nginx of compose and Kubernetes, with its addresses and paths turned into those of a test.

use crate::surface::shop::{SMALL, sell, status_code};
use kassa_testkit::{Plan, Process, ask, eventually, find_program, has_ipv6, kassa, run, scratch};
use std::net::{Ipv6Addr, TcpStream};

#[test]
fn it_listens_on_each_family_that_there_is_hides_the_status_and_logs_only_failures() {
    let Some(nginx) = find_program("nginx") else { return };
    let has_ipv6 = has_ipv6();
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
            include_str!("../../../k8s/base/nginx-ipv6.conf").replace("[::]:8080", &format!("[::1]:{front}"));
        std::fs::write(dir.path().join("nginx-ipv6.conf"), ipv6).unwrap();
        pod.wait_ready();

        let mut command = kassa();
        command
            .args(["run-with-parent", &std::process::id().to_string(), "--"])
            .arg(&nginx)
            .args(["-e", "stderr", "-c"]);
        command.arg(dir.path().join("nginx.conf"));
        let nginx = Process::start_parent(command, front);
        eventually("nginx listens", || ask(front, "GET", "/healthz").is_some());
        sell(front);
        assert_eq!(TcpStream::connect((Ipv6Addr::LOCALHOST, front)).is_ok(), has_ipv6 && family == "ipv[6]");
        for request in ["GET /status", "GET /status?x", "GET //status", "POST /replace/0"] {
            assert_eq!(status_code(front, request, ""), 404, "{request}");
        }

        pod.kill();
        assert_eq!(status_code(front, "GET /stock/find/1", ""), 503);

        nginx.wait_line("\"GET /stock/find/1 HTTP/1.1\" id ");
        assert_eq!(nginx.lines_with("connect() failed"), 0, "{:?}", nginx.lines());
    }
}
