//! What is committed for containers is what the program says.

use std::path::Path;
use std::process::Command;

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

#[test]
fn the_nginx_of_kubernetes_and_compose_is_told_what_kassa_prints() {
    for (place, folder) in [("kubernetes", "base"), ("compose", "base"), ("minikube", "overlays/minikube")] {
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
