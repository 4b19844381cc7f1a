//! What is committed for containers is what the program says.

use std::path::Path;
use std::process::Command;

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

fn read(file: &str) -> String {
    std::fs::read_to_string(root().join(file)).unwrap_or_else(|error| panic!("{file}: {error}"))
}

/// The files that configure pods.
const OF_PODS: [&str; 4] = [
    "compose.yaml",
    "k8s/base/kassa.yaml",
    "k8s/overlays/minikube/kustomization.yaml",
    "k8s/overlays/production/kassa.yaml",
];

/// The lines of a file that are no comments.
fn settings(file: &str) -> Vec<String> {
    read(file).lines().map(str::trim).filter(|line| !line.starts_with('#')).map(str::to_owned).collect()
}

#[test]
fn the_nginx_of_kubernetes_and_compose_is_told_what_kassa_prints() {
    for (place, folder) in [("kubernetes", "base"), ("minikube", "overlays/minikube")] {
        let file = format!("k8s/{folder}/nginx.conf");
        let printed = Command::new(env!("CARGO_BIN_EXE_kassa"))
            .args(["nginx-config", "--for", place])
            .output()
            .expect("it runs");
        let committed = std::fs::read(root().join(&file)).expect("it is there");
        assert!(
            printed.stdout == committed,
            "{file} is old: `cargo run -- nginx-config --for {place} > {file}`"
        );
    }
}

#[test]
fn the_overlay_without_tokens_opens_no_port_of_the_node() {
    for file in ["k8s/base/nginx.yaml", "k8s/overlays/minikube/kustomization.yaml"] {
        assert!(!read(file).contains("NodePort") && !read(file).contains("LoadBalancer"), "{file}");
    }
}

#[test]
fn a_frozen_pod_is_killed_without_the_long_grace_period() {
    let settings = settings("k8s/base/kassa.yaml");
    let probe = settings.iter().skip_while(|line| *line != "livenessProbe:");
    assert!(
        probe
            .take_while(|line| *line != "resources:")
            .any(|line| line == "terminationGracePeriodSeconds: 10")
    );
}

#[test]
fn pods_listen_on_both_address_families() {
    for file in OF_PODS {
        assert!(!read(file).contains("0.0.0.0"), "{file} listens on IPv4 alone");
    }
}

#[test]
fn images_have_the_version_of_the_program() {
    let version = env!("CARGO_PKG_VERSION");
    for (file, before) in [
        ("Dockerfile", "kassa:"),
        ("compose.yaml", "image: kassa:"),
        ("k8s/README.md", "-t kassa:"),
        ("k8s/overlays/minikube/kustomization.yaml", "newTag: "),
        ("k8s/overlays/production/kustomization.yaml", "newTag: "),
    ] {
        assert!(read(file).contains(&format!("{before}{version}")), "{file} does not name {version}");
    }
}

#[test]
fn all_containers_of_nginx_have_one_image() {
    let images = ["compose.yaml", "k8s/base/nginx.yaml", "k8s/overlays/minikube/certs.yaml"]
        .map(|file| settings(file).into_iter().find(|line| line.starts_with("image: nginxinc/")));
    assert!(images.iter().all(|image| image.is_some() && *image == images[0]), "{images:?}");
}

#[test]
fn minikube_uploads_the_sources_and_no_secrets() {
    let patterns = settings(".dockerignore");
    for pattern in &patterns {
        assert!(!pattern.trim_start_matches('!').starts_with('/'), "minikube does not match {pattern}");
    }
    let has = |wanted: &str| patterns.iter().any(|pattern| pattern == wanted);
    assert!(["target", "tokens", "certs", "kassa-data"].into_iter().all(has), "{patterns:?}");
    assert!(!has("Dockerfile"), "minikube builds from the files that it has uploaded");
}

#[test]
fn compose_builds_the_image_once() {
    let compose = read("compose.yaml");
    let (shared, services) = compose.split_once("\nservices:").expect("it has services");
    assert_eq!([shared, services].map(|part| part.matches("build:").count()), [0, 1]);
}

/// By default a pod's ports are on the loopback of its own container, which no browser and no other container reaches.
#[test]
fn compose_opens_the_operators_port_to_containers_and_to_the_host_alone() {
    let compose = settings("compose.yaml");
    assert!(compose.contains(&r#"KASSA_OPERATOR: "[::]:8100""#.to_owned()));
    let published: Vec<&str> = compose.iter().filter_map(|line| line.strip_prefix("ports: ")).collect();
    assert!(published.contains(&r#"["127.0.0.1:8100:8100"]"#), "{published:?}");
    assert!(published.iter().all(|ports| ports.starts_with(r#"["127.0.0.1:"#)), "{published:?}");
}

/// systemd counts death by HUP as a clean end, which `on-failure` does not restart.
#[test]
fn the_unit_restarts_a_pod_after_hup_but_not_after_term() {
    let unit = settings("packaging/kassa.service");
    for line in ["Restart=on-failure", "RestartForceExitStatus=SIGHUP"] {
        assert!(unit.contains(&line.to_owned()), "{line}");
    }
}

#[test]
fn the_image_has_a_directory_for_temporary_files() {
    let dockerfile = settings("Dockerfile").join("\n");
    assert!(dockerfile.contains("mkdir -m 1777 /out/root/tmp") && dockerfile.contains("\nVOLUME /tmp\n"));
}

/// Git for Windows sets `core.autocrlf` by default.
#[test]
fn a_checkout_with_autocrlf_changes_no_file() {
    let files = [".gitattributes", ".ci/run", "Dockerfile", "k8s/base/nginx-start.sh", "k8s/base/nginx.conf"];
    let repository = tempfile::tempdir().expect("a directory");
    for file in files {
        let copy = repository.path().join(file);
        std::fs::create_dir_all(copy.parent().expect("it has a parent")).expect("a directory");
        std::fs::write(copy, read(file)).expect("it is written");
    }
    for arguments in ["init", "add .", "-c core.autocrlf=true checkout-index --all --prefix=checkout/"] {
        let mut git = Command::new("git");
        git.args(arguments.split(' '))
            .current_dir(&repository)
            .env_remove("GIT_DIR")
            .env_remove("GIT_INDEX_FILE");
        let output = git.output().expect("git runs");
        assert!(output.status.success(), "{output:?}");
    }
    for file in files {
        let checked_out = std::fs::read_to_string(repository.path().join("checkout").join(file));
        assert!(checked_out.expect("it is checked out") == read(file), "{file} has other line endings");
    }
}

#[test]
fn the_storage_engine_has_an_exact_version() {
    assert!(read("Cargo.toml").contains(r#"fjall = { version = "="#));
}

/// The network policy keeps other pods from the operators' port. Only `kubectl port-forward` and `kubectl exec` get there.
#[test]
fn the_manual_reaches_the_operators_port_on_loopback() {
    for file in ["k8s/README.md", "docs/troubleshooting.md"] {
        let text = read(file);
        let urls: Vec<&str> = text.split("--url ").skip(1).collect();
        assert!(!urls.is_empty(), "{file} names no URL");
        for url in urls {
            assert!(url.starts_with("http://127.0.0.1:8100"), "{file}: --url {:?}", url.lines().next());
        }
    }
}
