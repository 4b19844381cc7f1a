//! Who may know whom: what ARCHITECTURE.md says of the parts, read off the source itself.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking, and this file is nothing else")]

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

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

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// All Rust files under `folder`, by their path in the project.
fn files(folder: &str) -> Vec<PathBuf> {
    let mut found = Vec::new();
    let mut open = vec![root().join(folder)];
    while let Some(dir) = open.pop() {
        for entry in fs::read_dir(&dir).unwrap_or_else(|error| panic!("{}: {error}", dir.display())) {
            let path = entry.unwrap().path();
            if path.is_dir() {
                open.push(path);
            } else if path.extension().is_some_and(|end| end == "rs") {
                found.push(path.strip_prefix(root()).unwrap().to_owned());
            }
        }
    }
    assert!(!found.is_empty(), "{folder} has no files");
    found.sort();
    found
}

fn paths_of(file: &Path) -> BTreeSet<String> {
    paths(&code(&fs::read_to_string(root().join(file)).unwrap()))
}

/// Source text without comments, and with its string literals emptied.
fn code(source: &str) -> String {
    let mut out = String::new();
    let mut rest = source;
    while let Some(first) = rest.chars().next() {
        let raw = rest.strip_prefix('r').map(|behind| behind.len() - behind.trim_start_matches('#').len());
        let skipped = if rest.starts_with("//") {
            rest.find('\n').unwrap_or(rest.len())
        } else if rest.starts_with("'\"'") || rest.starts_with("'\\'") {
            3
        } else if let Some(hashes) = raw.filter(|hashes| rest[1 + hashes..].starts_with('"')) {
            let end = format!("\"{}", "#".repeat(hashes));
            let behind = hashes + 2;
            rest[behind..].find(&end).map_or(rest.len(), |at| behind + at + end.len())
        } else if first == '"' {
            let mut escaped = false;
            let end = rest[1..].find(|c| {
                let ends = c == '"' && !escaped;
                escaped = c == '\\' && !escaped;
                ends
            });
            end.map_or(rest.len(), |at| at + 2)
        } else {
            out.push(first);
            rest = &rest[first.len_utf8()..];
            // The last letter of a name is not the mark of a raw string.
            if first.is_alphanumeric() || first == '_' {
                let name = rest.find(|c: char| !c.is_alphanumeric() && c != '_').unwrap_or(rest.len());
                if !(first == 'r' && name == 0) {
                    out.push_str(&rest[..name]);
                    rest = &rest[name..];
                }
            }
            continue;
        };
        rest = &rest[skipped..];
    }
    out
}

/// Every path in the code, such as `crate::node::Node`; groups in braces are taken apart.
fn paths(code: &str) -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    // What stands before each open brace, if that is a group of paths.
    let mut prefixes: Vec<Option<String>> = Vec::new();
    let mut path = String::new();
    let prefix = |prefixes: &[Option<String>]| prefixes.last().cloned().flatten().unwrap_or_default();
    let mut chars = code.chars().peekable();
    while let Some(c) = chars.next() {
        match c {
            c if c.is_alphanumeric() || c == '_' => {
                if !path.is_empty() && !path.ends_with("::") {
                    path.clear();
                }
                path.push(c);
                while let Some(&next) = chars.peek().filter(|c| c.is_alphanumeric() || **c == '_') {
                    path.push(next);
                    chars.next();
                }
                found.insert(prefix(&prefixes) + &path);
            }
            ':' if chars.peek() == Some(&':') => {
                chars.next();
                path.push_str("::");
            }
            '{' => {
                let group = path.ends_with("::").then(|| prefix(&prefixes) + &path);
                prefixes.push(group);
                path.clear();
            }
            '}' => {
                prefixes.pop();
                path.clear();
            }
            c if c.is_whitespace() => {}
            _ => path.clear(),
        }
    }
    found
}

fn begins_with(path: &str, beginning: &str) -> bool {
    // The part itself may also be reached from a folder below it.
    let from_root = path.replace("super::", "");
    let is_it = |path: &str| {
        path.strip_prefix(beginning).is_some_and(|rest| rest.is_empty() || rest.starts_with("::"))
    };
    is_it(path) || (path.starts_with("super::super::") && is_it(&format!("crate::{from_root}")))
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

/// A module of a crate, as the way to it from the crate's root.
type Module = Vec<String>;

fn modules(folder: &str) -> BTreeMap<Module, PathBuf> {
    let mut modules = BTreeMap::new();
    for file in files(folder) {
        let inner = file.strip_prefix(folder).unwrap().with_extension("");
        let mut path: Module = inner.iter().map(|part| part.to_str().unwrap().to_owned()).collect();
        if path.iter().any(|part| part == "tests") || path == ["main"] {
            continue;
        }
        path.pop_if(|last| last == "mod" || last == "lib");
        modules.insert(path, file);
    }
    modules
}

/// The code of a file without its tests.
fn product(file: &Path) -> String {
    let source = fs::read_to_string(root().join(file)).unwrap();
    code(source.split("#[cfg(test)]").next().unwrap())
}

/// The module that a path in the module `here` leads to, and what it names there.
fn lead(path: &str, here: &Module, modules: &BTreeMap<Module, PathBuf>) -> Option<(Module, Option<String>)> {
    let mut parts = path.split("::").peekable();
    let mut module = match parts.next()? {
        "crate" => Module::new(),
        "self" => here.clone(),
        "super" => here[..here.len().checked_sub(1)?].to_vec(),
        _ => return None,
    };
    while parts.next_if_eq(&"super").is_some() {
        module.pop()?;
    }
    module.extend(parts.map(str::to_owned));
    let mut name = None;
    while !modules.contains_key(&module) {
        name = Some(module.pop()?);
    }
    Some((module, name))
}

/// The names that a module re-exports, with the modules that define them.
fn exports(here: &Module, text: &str, modules: &BTreeMap<Module, PathBuf>) -> BTreeMap<String, Module> {
    let mut exports = BTreeMap::new();
    for (at, _) in text.match_indices(" use ").filter(|(at, _)| text[..*at].ends_with(['b', ')'])) {
        let statement = text[at + " use ".len()..].split(';').next().unwrap();
        for path in paths(statement) {
            let local = !["crate", "super", "self"].contains(&path.split("::").next().unwrap());
            let path = if local { format!("self::{path}") } else { path };
            if let Some((module, Some(name))) =
                lead(&path, here, modules).filter(|(module, _)| module != here)
            {
                exports.insert(name, module);
            }
        }
    }
    exports
}

/// Which modules of a crate import which others. A module and those within it may know each other.
fn imports(folder: &str) -> BTreeMap<Module, BTreeSet<Module>> {
    let modules = modules(folder);
    let texts: BTreeMap<&Module, String> = modules.iter().map(|(path, file)| (path, product(file))).collect();
    let exports: BTreeMap<&Module, _> =
        texts.iter().map(|(path, text)| (*path, exports(path, text, &modules))).collect();
    let of = |(here, text): (&&Module, &String)| {
        let named = paths(text).into_iter().filter_map(|path| lead(&path, here, &modules));
        let defined = named.map(|(module, name)| {
            name.and_then(|name| exports[&module].get(&name).cloned()).unwrap_or(module)
        });
        let others = defined.filter(|module| !module.starts_with(here) && !here.starts_with(module));
        ((*here).clone(), others.collect())
    };
    texts.iter().map(of).collect()
}

#[test]
fn no_files_import_each_other_in_a_ring() {
    let pod = ["node", "pod"].map(str::to_owned).to_vec();
    let copying = ["node", "copying"].map(str::to_owned).to_vec();
    assert!(imports("src")[&copying].contains(&pod), "imports are not found");
    for folder in ["src", "contract/src", "lab/src", "protocols/src", "storage/src"] {
        let imports = imports(folder);
        for first in imports.keys() {
            let mut open: Vec<(&Module, Vec<String>)> = vec![(first, vec![first.join("::")])];
            let mut seen = BTreeSet::new();
            while let Some((module, way)) = open.pop() {
                for next in &imports[module] {
                    assert!(next != first, "{folder}: {} → {}", way.join(" → "), first.join("::"));
                    if seen.insert(next) {
                        open.push((next, [&way[..], &[next.join("::")]].concat()));
                    }
                }
            }
        }
    }
}

/// `eprintln!` panics where stderr cannot be written: a log on a full disk, a pipe that nobody reads.
#[test]
fn nothing_is_said_in_a_way_that_can_fail() {
    for folder in ["src", "contract/src", "lab/src", "storage/src"] {
        for file in files(folder) {
            let text = code(&fs::read_to_string(root().join(&file)).unwrap());
            for call in ["eprintln!", "eprint!", "println!", "print!"] {
                assert!(!text.contains(call), "{} calls {call}", file.display());
            }
        }
    }
}

#[test]
fn the_reader_of_paths_misses_none() {
    let source = r##"
        //! axum in a comment, and `tokio::spawn`.
        use crate::{api, node::{self, Node}};
        use std::{fs, time::{Duration, Instant}};
        use super::super::fabric::Links;
        fn f(x: &str) -> tokio :: net::TcpListener {
            // kassa_storage::Store
            let quote = '"';
            let text = "fjall::Database \" hyper::server";
            let raw = r#"axum::Router "quoted" "#;
            var_r("std::net");
            std::time::Instant::now()
        }
    "##;
    let found = paths(&code(source));
    for path in [
        "crate::api",
        "crate::node::self",
        "crate::node::Node",
        "std::fs",
        "std::time::Instant",
        "super::super::fabric::Links",
        "tokio::net::TcpListener",
        "std::time::Instant::now",
    ] {
        assert!(found.contains(path), "{path} in {found:#?}");
    }
    for name in ["axum", "kassa_storage", "fjall", "hyper", "tokio::spawn", "std::net"] {
        assert!(!found.iter().any(|path| begins_with(path, name)), "{name} in {found:#?}");
    }
    assert!(begins_with("super::super::fabric::Links", "crate::fabric"));
    assert!(!begins_with("crate::nodes", "crate::node"));
}
