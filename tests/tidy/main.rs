//! Who may know whom: what ARCHITECTURE.md says of the parts, read off the source itself.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking, and this file is nothing else")]

mod source;

use source::{Source, files, root};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

/// A part of the workspace, and the beginnings of paths that may not occur in its code.
struct Rule {
    folder: &'static str,
    forbidden: &'static [&'static str],
}

const PURE: &[&str] = &[
    "tokio",
    "hyper",
    "hyper_util",
    "axum",
    "fjall",
    "kassa_storage",
    "rand",
    "std::fs",
    "std::net",
    "std::thread",
    "Instant::now",
    "SystemTime",
    "std::time::Instant",
    "std::time::SystemTime",
];
const ABOVE_CHECKOUT: &[&str] =
    &["crate::api", "crate::operator", "crate::cli", "crate::runtime", "crate::fabric", "crate::node"];
const ABOVE_NODE: &[&str] =
    &["crate::api", "crate::operator", "crate::cli", "crate::runtime", "crate::fabric"];
/// How processes and commands speak and end.
const ENDS: &[&str] = &["kassa_contract::exit", "kassa_contract::fail", "kassa_contract::print"];
const HTTP: &[&str] = &["axum", "hyper", "hyper_util", "http_body_util"];

const RULES: &[Rule] = &[
    Rule { folder: "protocols/src", forbidden: PURE },
    Rule { folder: "protocols/src", forbidden: &["kassa"] },
    Rule { folder: "storage/src", forbidden: &["kassa", "kassa_protocols", "tokio", "hyper", "axum"] },
    Rule { folder: "protocols/src/paxos", forbidden: &["crate::eventual"] },
    Rule { folder: "protocols/src/eventual", forbidden: &["crate::paxos"] },
    Rule { folder: "contract/src", forbidden: PURE },
    Rule { folder: "lab/src", forbidden: HTTP },
    Rule { folder: "lab/src", forbidden: &["fjall", "kassa_storage"] },
    Rule { folder: "src/modules", forbidden: ENDS },
    Rule { folder: "src/node", forbidden: ENDS },
    Rule { folder: "src/modules", forbidden: PURE },
    Rule { folder: "src/modules", forbidden: &["crate::checkout"] },
    Rule { folder: "src/modules", forbidden: ABOVE_CHECKOUT },
    Rule { folder: "src/checkout", forbidden: ENDS },
    Rule { folder: "src/checkout", forbidden: PURE },
    Rule { folder: "src/checkout", forbidden: ABOVE_CHECKOUT },
    Rule { folder: "src/books", forbidden: ENDS },
    Rule { folder: "src/books", forbidden: PURE },
    Rule { folder: "src/books", forbidden: ABOVE_NODE },
    Rule { folder: "src/books", forbidden: &["crate::backup"] },
    Rule { folder: "src/backup", forbidden: ENDS },
    Rule { folder: "src/backup", forbidden: PURE },
    Rule { folder: "src/backup", forbidden: ABOVE_CHECKOUT },
    Rule { folder: "src/backup", forbidden: &["object_store"] },
    Rule { folder: "src/recovery", forbidden: ENDS },
    Rule { folder: "src/recovery", forbidden: PURE },
    Rule { folder: "src/recovery", forbidden: ABOVE_CHECKOUT },
    Rule { folder: "src/node", forbidden: &["crate::books", "crate::backup"] },
    Rule { folder: "src/modules", forbidden: &["crate::books", "crate::backup"] },
    Rule { folder: "src/node", forbidden: PURE },
    Rule { folder: "src/node", forbidden: ABOVE_NODE },
    Rule { folder: "src/runtime", forbidden: HTTP },
    Rule { folder: "src/runtime", forbidden: &["crate::api", "crate::operator", "crate::cli"] },
    Rule { folder: "src/fabric", forbidden: HTTP },
    Rule {
        folder: "src/fabric",
        forbidden: &[
            "kassa_storage",
            "fjall",
            "crate::api",
            "crate::operator",
            "crate::cli",
            "crate::runtime",
            "crate::node",
            "crate::modules",
        ],
    },
    Rule {
        folder: "src/api",
        forbidden: &["kassa_storage", "fjall", "crate::fabric", "crate::cli", "crate::operator"],
    },
    Rule { folder: "src/operator", forbidden: &["kassa_storage", "fjall", "crate::fabric", "crate::cli"] },
    Rule { folder: "src/cli", forbidden: &["fjall"] },
];

/// Files and folders that name storage or the fabric: the commands that read or make the directories of pods, the one that makes
/// certificates for links, and the files that pass on what storage knows of failpoints and of litter.
const MAY_READ_DISKS: [&str; 8] = [
    "src/cli/certs/make.rs",
    "src/cli/check.rs",
    "src/cli/convert",
    "src/cli/data",
    "src/cli/recover.rs",
    "src/cli/up/admission.rs",
    "src/failpoint.rs",
    "src/litter.rs",
];

/// The folders of the node. Each may know only those before it.
const NODE: [&str; 10] =
    ["config", "io", "group", "shards", "router", "wal", "health", "disks", "placement", "pod"];

fn begins_with(path: &str, beginning: &str) -> bool {
    path.strip_prefix(beginning).is_some_and(|rest| rest.is_empty() || rest.starts_with("::"))
}

/// All paths that a file names, also in its tests.
fn paths_of(file: &Path) -> BTreeSet<String> {
    let source = Source::read(file);
    source.paths.into_iter().chain(source.paths_in_tests).collect()
}

fn breaches(rule: &Rule) -> Vec<String> {
    let mut breaches = Vec::new();
    for file in files(rule.folder) {
        for path in paths_of(&file) {
            if rule.forbidden.iter().any(|beginning| begins_with(&path, beginning)) {
                breaches.push(format!("{} names {path}", file.display()));
            }
        }
    }
    breaches
}

#[test]
fn each_part_knows_only_those_below_it() {
    let breaches: Vec<String> = RULES.iter().flat_map(breaches).collect();
    assert!(breaches.is_empty(), "{breaches:#?}");
}

#[test]
fn one_command_reads_disks_and_one_opens_them() {
    for file in files("src") {
        let shown = file.display().to_string();
        let serves = shown.starts_with("src/runtime/") || shown.starts_with("src/cli/serve");
        let may = serves || MAY_READ_DISKS.iter().any(|part| shown.starts_with(part));
        for path in paths_of(&file) {
            assert!(may || !begins_with(&path, "kassa_storage"), "{shown} names {path}");
            assert!(
                may || shown.starts_with("src/fabric/") || !begins_with(&path, "crate::fabric"),
                "{shown} names {path}"
            );
        }
    }
}

#[test]
fn only_the_command_line_knows_the_laboratory() {
    for file in files("src").into_iter().filter(|file| !file.starts_with("src/cli")) {
        for path in paths_of(&file) {
            assert!(!begins_with(&path, "kassa_lab"), "{} names {path}", file.display());
        }
    }
}

#[test]
fn only_the_conversion_knows_the_types_of_an_earlier_release() {
    for file in
        files("src").into_iter().filter(|file| !file.display().to_string().starts_with("src/cli/convert"))
    {
        for path in paths_of(&file) {
            let is_format = ["kassa_e732328", "kassa_e732328::FORMAT"].contains(&path.as_str());
            assert!(is_format || !begins_with(&path, "kassa_e732328"), "{} names {path}", file.display());
        }
    }
}

#[test]
fn only_the_two_ports_and_the_command_line_know_http() {
    for file in files("src") {
        let may = ["src/api", "src/operator", "src/cli"].iter().any(|part| file.starts_with(part));
        for path in paths_of(&file) {
            let http = HTTP.iter().any(|name| begins_with(&path, name));
            assert!(may || !http, "{} names {path}", file.display());
        }
    }
}

#[test]
fn protocols_and_storage_depend_on_nothing_of_the_workspace() {
    for member in ["protocols", "storage"] {
        let text = fs::read_to_string(root().join(member).join("Cargo.toml")).unwrap();
        let manifest: toml::Table = toml::from_str(&text).unwrap();
        for section in ["dependencies", "dev-dependencies", "build-dependencies"] {
            for (name, how) in manifest.get(section).and_then(toml::Value::as_table).into_iter().flatten() {
                assert!(!name.starts_with("kassa") && how.get("path").is_none(), "{member}: {name}");
                let io = ["tokio", "fjall", "hyper", "axum"].contains(&name.as_str());
                assert!(member == "storage" || !io, "{member}: {name}");
            }
        }
    }
}

/// The product's modules in a crate, by their paths.
fn modules(folder: &str) -> BTreeMap<String, Source> {
    let sources =
        files(folder).into_iter().filter(|file| !file.ends_with("main.rs")).map(|file| Source::read(&file));
    sources.filter(|it| !it.module.contains("::tests")).map(|it| (it.module.clone(), it)).collect()
}

/// The module that defines what `path` names.
fn home<'a>(path: &str, modules: &'a BTreeMap<String, Source>) -> Option<&'a str> {
    let (module, source) = modules.iter().rfind(|(module, _)| begins_with(path, module))?;
    let name = path[module.len()..].split("::").nth(1);
    match name.and_then(|name| source.imports.get(name)) {
        Some(imported) => home(imported, modules),
        None => Some(module),
    }
}

/// Which modules of a crate import which others. A module and those within it may know each other.
fn imports(modules: &BTreeMap<String, Source>) -> BTreeMap<&str, BTreeSet<&str>> {
    let of = |source: &Source| {
        let homes = source.paths.iter().filter_map(|path| home(path, modules));
        homes.filter(|it| !begins_with(it, &source.module) && !begins_with(&source.module, it)).collect()
    };
    modules.iter().map(|(module, source)| (module.as_str(), of(source))).collect()
}

#[test]
fn no_files_import_each_other_in_a_ring() {
    for folder in ["src", "contract/src", "lab/src", "protocols/src", "storage/src"] {
        let modules = modules(folder);
        let imports = imports(&modules);
        assert!(imports.values().any(|it| !it.is_empty()), "{folder}: no import is found");
        for first in imports.keys() {
            let (mut open, mut seen) = (vec![vec![*first]], BTreeSet::new());
            while let Some(way) = open.pop() {
                for next in &imports[way.last().unwrap()] {
                    assert!(next != first, "{folder}: {} → {first}", way.join(" → "));
                    open.extend(seen.insert(next).then(|| [&way[..], &[next]].concat()));
                }
            }
        }
    }
}

/// The place in [`NODE`] of the folder that holds the module.
fn layer(module: &str) -> Option<usize> {
    let folder = module.strip_prefix("crate::node::")?.split("::").next().unwrap();
    Some(NODE.iter().position(|it| *it == folder).unwrap_or_else(|| panic!("give {folder} a place in NODE")))
}

#[test]
fn each_folder_of_the_node_imports_only_those_before_it() {
    let modules = modules("src");
    let imports = imports(&modules);
    assert!(imports["crate::node::router"].contains("crate::node::shards"));
    for (module, imported) in imports.iter().filter(|(module, _)| layer(module).is_some()) {
        for other in imported {
            assert!(layer(other) <= layer(module), "{module} imports {other}");
        }
    }
}

/// A method can be called without an import. If a later folder gave methods to a type of an earlier one, the earlier folder could
/// call into the later one unseen.
#[test]
fn a_type_of_the_node_has_its_methods_in_its_own_folder() {
    let modules = modules("src");
    for (module, source) in &modules {
        for name in &source.implemented {
            let home = home(&format!("{module}::{name}"), &modules).unwrap();
            assert_eq!(layer(home), layer(module), "{module} has methods of {name}, which is of {home}");
        }
    }
}

#[test]
fn the_node_only_puts_its_parts_together() {
    let modules = modules("src");
    let files: Vec<_> =
        modules.iter().filter(|(_, it)| it.implemented.contains("Node")).map(|(it, _)| it).collect();
    assert!((1..=3).contains(&files.len()), "{files:?}");
    assert!(modules["crate::node::pod"].fields["Node"].len() <= 15);
    let parts =
        ["Node", "Outbox", "Routes", "Group", "Service", "Shards", "Router", "Wal", "RollbackCheck", "Pace"];
    for name in parts.into_iter().chain([
        "Readiness",
        "DiskRegistry",
        "Refills",
        "Reconciler",
        "Sending",
        "Receiving",
    ]) {
        let of_node = modules.iter().filter(|(module, _)| layer(module).is_some());
        let fields = of_node.filter_map(|(_, it)| it.fields.get(name)).next().unwrap();
        assert!(
            fields.iter().all(|it| matches!(it, syn::Visibility::Inherited)),
            "{name} has a field that is not private"
        );
    }
}

/// `eprintln!` panics where stderr cannot be written: a log on a full disk, a pipe that nobody reads.
#[test]
fn nothing_is_said_in_a_way_that_can_fail() {
    for file in ["src", "contract/src", "lab/src", "storage/src"].into_iter().flat_map(files) {
        let macros = Source::read(&file).macros;
        for call in ["eprintln", "eprint", "println", "print"] {
            assert!(!macros.contains(call), "{} calls {call}!", file.display());
        }
    }
}
