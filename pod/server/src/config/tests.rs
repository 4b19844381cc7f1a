mod reference;

use super::*;
use expect_test::{Expect, expect};
use kassa_protocols::ids::PodId;
use std::path::Path;
use std::time::Duration;

const WHOLE: &str = r#"pod = 1
data = "/tmp/pod-1"
[[peers]]
pod = 0
fabric = "127.0.0.1:8200"
[[peers]]
pod = 1
fabric = "127.0.0.1:8201"
[[peers]]
pod = 2
fabric = "localhost:8202"
"#;

fn read(file: &str, environment: &[(&str, &str)], flags: &[(&str, &str)]) -> Result<Config, Failure> {
    let mut settings = in_file(Path::new("kassa.toml"), file)?;
    let variables = environment.iter().map(|&(name, text)| (name.to_owned(), text.to_owned()));
    settings.extend(Environment::of(variables).settings);
    settings.extend(flags.iter().map(|(key, text)| Setting::new(format!("--set {key}"), key, text)));
    Config::read(settings)
}

fn refused(file: &str, expected: &Expect) {
    expected.assert_eq(&read(file, &[], &[]).unwrap_err().to_string());
}

#[test]
fn a_file_sets_what_it_names_and_defaults_the_rest() {
    let text = WHOLE.to_owned() + "[timing]\nelection_ms = 400\n[stock]\nwrite_quorum = \"all\"\n";
    let config = read(&text, &[], &[]).unwrap();
    assert_eq!(config.pod, PodId(1));
    assert_eq!(config.peers[&PodId(2)], "localhost:8202");
    assert_eq!(config.election, Duration::from_millis(400));
    assert_eq!(config.shards, 24);
    assert_eq!(config.payment_protocol, "paxos");
    assert_eq!(config.stock_protocol, "quorum");
    assert_eq!(config.write_quorum, 3);
    assert_eq!(config.http.to_string(), "127.0.0.1:8000");
}

#[test]
fn flags_win_over_the_environment_and_that_over_the_file() {
    let environment =
        [("KASSA_HTTP", "127.0.0.1:1"), ("KASSA_CLUSTER_SHARDS", "7"), ("KASSA_PORT_8000_TCP", "x")];
    let config = read(WHOLE, &environment, &[("cluster.shards", "9")]).unwrap();
    assert_eq!(config.http.port(), 1);
    assert_eq!(config.shards, 9);
    let alone = [("peers", "0=h:1"), ("pod", "0")];
    let config = read(WHOLE, &[], &alone).unwrap();
    assert_eq!((config.write_quorum, config.payment_pods, config.stock_pods), (1, 1, 1));
    assert_eq!(config.peers, [(PodId(0), "h:1".to_owned())].into());
}

#[test]
fn the_zone_comes_from_the_label_of_kubernetes_unless_the_key_overrides_it() {
    let zone = |file: &str, environment: &[(&str, &str)]| {
        read(&format!("{WHOLE}{file}"), environment, &[]).unwrap().zone.map(|zone| zone.to_string())
    };
    assert_eq!(zone("", &[(ZONE_LABEL, "")]), None);
    assert_eq!(zone("", &[(ZONE_LABEL, "north")]).unwrap(), "north");
    assert_eq!(zone("[cluster]\nzone = 7", &[(ZONE_LABEL, "")]).unwrap(), "7");
    assert_eq!(zone("", &[("KASSA_CLUSTER_ZONE", "rack-1"), (ZONE_LABEL, "north")]).unwrap(), "rack-1");
    assert_eq!(zone("", &[("KASSA_CLUSTER_ZONE", ""), (ZONE_LABEL, "north")]), None);
}

#[test]
fn a_wrong_name_of_a_zone_is_refused() {
    let with = |name: &str| read(WHOLE, &[("KASSA_CLUSTER_ZONE", name)], &[]);
    assert!(with(&"a".repeat(63)).is_ok());
    for name in [&*"a".repeat(64), " ", "rack 1", "north\n"] {
        let why = "is not a name of 1 to 63 characters, without spaces or control characters";
        assert_eq!(
            with(name).unwrap_err().to_string(),
            format!("KASSA_CLUSTER_ZONE: `cluster.zone`: {name:?} {why}")
        );
    }
}

#[test]
fn a_host_name_that_can_match_nothing_is_refused() {
    let with = |name: &str| read(WHOLE, &[("KASSA_API_HOSTS", &format!("ops.example, {name}"))], &[]);
    let (label, name) = (|bytes| "a".repeat(bytes) + ".net", |labels| "a.".repeat(labels) + "net");
    for name in [
        "shop.ts.net",
        "Shop.ts.net.",
        "first_pods",
        "7.example",
        "pod-7",
        "10.0.0.7",
        &label(63),
        &name(125),
    ] {
        assert!(with(name).unwrap().hosts().iter().any(|it| it == name), "{name}");
    }
    for name in [
        ".ts.net",
        "*.ts.net",
        "*",
        ".",
        "ts..net",
        "ts.net..",
        "10.0.0.",
        "10.0.0.256",
        "8100",
        &label(64),
        &name(126),
    ] {
        let why = with(name).unwrap_err().to_string();
        assert!(why.contains(&format!("matches no host, \"{name}\": list each name in full")), "{why}");
    }
    for name in
        ["", "shop.example:80", "https://shop.example", "10.0.0.0/8", "a.example b.example", "bücher.example"]
    {
        assert!(with(name).unwrap_err().to_string().contains("is not a text of host names"), "{name}");
    }
}

#[test]
fn what_is_wrong_is_told_with_its_line() {
    refused(
        "pod = 1\n\n[timing]\nhartbeat_ms = 5\n",
        &expect![
            "kassa.toml, line 4: `timing.hartbeat_ms` is no key; the nearest is `timing.handshake_ms`, and `kassa serve --print-config` shows all of them"
        ],
    );
    refused(
        "pod = 1\ncolour = 1\n",
        &expect![
            "kassa.toml, line 2: `colour` is no key; the nearest is `cluster.confirm`, and `kassa serve --print-config` shows all of them"
        ],
    );
    refused(
        "[colours]\nred = 1\n",
        &expect![
            "kassa.toml, line 2: `colours.red` is no key; the nearest is `tls.key`, and `kassa serve --print-config` shows all of them"
        ],
    );
    refused(
        "timing = 3\n",
        &expect![
            "kassa.toml, line 1: `timing` is no key; the nearest is `timing.dial_max_ms`, and `kassa serve --print-config` shows all of them"
        ],
    );
    refused(
        "pod = \"one\"\n",
        &expect![[r#"kassa.toml, line 1: `pod`: "one" is not a pod's number from 0 to 63, or "hostname""#]],
    );
    refused(
        "[limits]\nmemory_mb = \"many\"\n",
        &expect![[
            r#"kassa.toml, line 2: `limits.memory_mb`: "many" is not a whole number from 0 to 16777216"#
        ]],
    );
    refused(
        "pod = 64\n",
        &expect![[r#"kassa.toml, line 1: `pod`: "64" is not a pod's number from 0 to 63, or "hostname""#]],
    );
    refused(
        "pod = -1\n",
        &expect![[r#"kassa.toml, line 1: `pod`: "-1" is not a pod's number from 0 to 63, or "hostname""#]],
    );
    refused(
        "http = 8000\n",
        &expect![[
            r#"kassa.toml, line 1: `http`: "8000" is not an address to listen on, such as 127.0.0.1:8000"#
        ]],
    );
    refused(
        "http = \"localhost\"\n",
        &expect![[
            r#"kassa.toml, line 1: `http`: "localhost" is not an address to listen on, such as 127.0.0.1:8000"#
        ]],
    );
    refused(
        "[stock]\nprotocol = \"raft\"\n",
        &expect![[r#"kassa.toml, line 2: `stock.protocol`: "raft" is not quorum or paxos"#]],
    );
    refused(
        "peers = [1]\n",
        &expect![[
            r#"kassa.toml, line 1: `peers`: "[1]" is not a list of pods and their addresses, such as [{ pod = 0, fabric = "127.0.0.1:8200" }]"#
        ]],
    );
    refused(
        "peers = \"0=127.0.0.1:1,0=127.0.0.1:2\"\n",
        &expect![[r#"kassa.toml, line 1: `peers`: "0=127.0.0.1:1,0=127.0.0.1:2" names pod 0 twice"#]],
    );
    refused("pod = 1\npod = 2\n", &expect!["kassa.toml, line 2: duplicate key"]);
    refused("pod == 1\n", &expect!["kassa.toml, line 1: extra `=`, expected nothing"]);
    refused("pod = 1\n", &expect!["`data`: it must be set: in the file, by KASSA_DATA, or by --set"]);
}

#[test]
fn what_does_not_go_together_is_refused() {
    let with = |more: &str| WHOLE.replace("pod = 1\ndata", &format!("{more}\ndata"));
    refused(&with("pod = 3"), &expect!["kassa.toml, line 3: `peers`: this pod (3) must be among them"]);
    refused(
        &with("pod = 1\nfabric = \"0.0.0.0:8200\""),
        &expect![
            "kassa.toml, line 2: `fabric`: 0.0.0.0:8200 is not on loopback, so links between pods need TLS: make certificates with `kassa certs ensure DIR`, and name them in [tls] as `ca`, `cert` and `key`"
        ],
    );
    let and = |more: &str| WHOLE.to_owned() + more;
    refused(
        &and("[tls]\nca = \"ca.crt\"\nkey = \"tls.key\"\n"),
        &expect![
            "kassa.toml, line 13: `tls.ca`: `tls.cert` must be set too: TLS needs `ca`, `cert` and `key`"
        ],
    );
    refused(
        &and("[cluster]\nreplicas = 5\n"),
        &expect!["kassa.toml, line 13: `cluster.replicas`: 5 replicas need as many pods, and `peers` has 3"],
    );
    refused(
        &and("[stock]\nwrite_quorum = 1\n"),
        &expect![
            "kassa.toml, line 13: `stock.write_quorum`: 1 of 3 replicas: it must be more than half of them, and at most all"
        ],
    );
    let five = |more: &str| {
        let peers = "peers = \"0=h:1,1=h:2,2=h:3,3=h:4,4=h:5\"\n";
        format!("pod = 1\ndata = \"/tmp/pod-1\"\n{peers}{more}")
    };
    refused(
        &five("[payment]\npods = 2\n"),
        &expect![
            "kassa.toml, line 5: `payment.pods`: 2 of 5 pods: at least 3 must hold the module, as many as `cluster.replicas`, and at most all"
        ],
    );
    refused(
        &five("[stock]\npods = 6\n"),
        &expect![
            "kassa.toml, line 5: `stock.pods`: 6 of 5 pods: at least 3 must hold the module, as many as `cluster.replicas`, and at most all"
        ],
    );
    refused(
        &five("[stock]\npods = \"most\"\n"),
        &expect![[r#"kassa.toml, line 5: `stock.pods`: "most" is not a number, or "all""#]],
    );
    refused(
        &five("[stock]\npods = true\n"),
        &expect![[r#"kassa.toml, line 5: `stock.pods`: "true" is not a number, or "all""#]],
    );
    refused(
        &and("[timing]\nelection_ms = 1\n"),
        &expect![[
            r#"kassa.toml, line 13: `timing.election_ms`: "1" is not a whole number from 100 to 600000"#
        ]],
    );
}

#[test]
fn a_module_may_lie_on_some_of_the_pods() {
    let five = [("peers", "0=h:1,1=h:2,2=h:3,3=h:4,4=h:5")];
    let config = read(WHOLE, &[("KASSA_PAYMENT_PODS", "3"), ("KASSA_STOCK_PODS", "all")], &five).unwrap();
    assert_eq!((config.payment_pods, config.stock_pods), (3, 5));
    let config = read(WHOLE, &[("KASSA_CLUSTER_REPLICAS", "5")], &five).unwrap();
    assert_eq!((config.payment_pods, config.write_quorum), (5, 3), "a majority, if nothing is said");
}

#[test]
fn with_tls_links_may_listen_anywhere() {
    let tls = [("tls.ca", "ca.crt"), ("tls.cert", "tls.crt"), ("tls.key", "tls.key")];
    let config = read(WHOLE, &[("KASSA_FABRIC", "0.0.0.0:8200")], &tls).unwrap();
    assert_eq!(config.tls_ca, Some("ca.crt".into()));
}

#[test]
fn a_link_of_the_office_is_a_web_address_with_an_id() {
    for key in ["office.order_url", "office.customer_url"] {
        for url in ["https://admin.example/orders/{id}", "http://[::1]:81/?q={id}#/{id}"] {
            let config = read(WHOLE, &[], &[(key, url)]).unwrap();
            assert_eq!(config.order_url.xor(config.customer_url).unwrap(), url);
        }
        for (url, cause) in [
            ("javascript:alert({id})", "is not an http or https URL"),
            ("admin.example/{id}", "is not an http or https URL"),
            ("https://admin.example:99999/{id}", "is not an http or https URL"),
            ("https://admin.example/orders", "lacks {id}"),
            ("https://admin.example/{customer}/{id}", "a placeholder other than {id}"),
            ("https://admin.example{id}", "in its host name"),
            ("https://staff:secret@admin.example/{id}", "a password"),
        ] {
            let error = read(WHOLE, &[], &[(key, url)]).unwrap_err().to_string();
            assert!(error.contains(key) && error.contains(cause), "{error}");
        }
    }
}

#[test]
fn a_pod_may_take_its_number_from_its_host() {
    assert_eq!(parsers::pod_on("kassa-12"), Ok(PodId(12)));
    for host in ["kassa", "", "kassa-64", "kassa-99999999999999999999999"] {
        let said = parsers::pod_on(host).unwrap_err();
        assert!(
            said.contains(&format!("is {host:?}, which does not end in a number from 0 to 63")),
            "{said}"
        );
    }
}

#[test]
fn a_bad_flag_or_variable_names_itself() {
    let error = read(WHOLE, &[], &[("pod", "x")]).unwrap_err().to_string();
    expect![[r#"--set pod: `pod`: "x" is not a pod's number from 0 to 63, or "hostname""#]].assert_eq(&error);
    let error = read(WHOLE, &[("KASSA_STOCK_WRITE_QUORUM", "most")], &[]).unwrap_err().to_string();
    expect![[r#"KASSA_STOCK_WRITE_QUORUM: `stock.write_quorum`: "most" is not a number, or "all""#]]
        .assert_eq(&error);
    let error = read(WHOLE, &[], &[("colour", "x")]).unwrap_err().to_string();
    expect!["--set colour: `colour` is no key; the nearest is `cluster.confirm`, and `kassa serve --print-config` shows all of them"]
        .assert_eq(&error);
}

#[test]
fn what_is_printed_is_a_configuration_and_shows_every_key() {
    let printed = print();
    for name in ["pod", "http", "memory_mb", "write_quorum", "ca"] {
        assert!(printed.contains(&format!("{name} =")), "{name} is not shown");
    }
    let flags = [("pod", "0"), ("data", "/tmp/x"), ("peers", "0=h:1,1=h:2,2=h:3")];
    let config = read(&printed, &[], &flags).unwrap();
    let defaults = Config { is_operator_set: true, ..read("", &[], &flags).unwrap() };
    assert_eq!(format!("{config:?}"), format!("{defaults:?}"));
}
