//! Rules about imports that Cargo cannot enforce: those within a crate, and those about the standard library.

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

/// The crates that the simulator runs. A seed replays only if they have no IO, clock or randomness of their own.
const PURE: [&str; 5] =
    ["protocols/src", "core/contract/src", "core/shop/src", "core/node/src", "core/books/src"];
const IMPURE: &[&str] = &[
    "std::fs",
    "std::io::stderr",
    "std::io::stdout",
    "std::net",
    "std::process",
    "std::thread",
    "Instant::now",
    "SystemTime",
    "std::time::Instant",
    "std::time::SystemTime",
];

const RULES: &[Rule] = &[
    Rule { folder: "protocols/src/paxos", forbidden: &["crate::eventual"] },
    Rule { folder: "protocols/src/eventual", forbidden: &["crate::paxos"] },
    Rule { folder: "pod/server/src/operator", forbidden: &["kassa_storage", "kassa_fabric"] },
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
fn simulated_crates_have_no_io_and_no_clock() {
    let rules = PURE.into_iter().map(|folder| Rule { folder, forbidden: IMPURE });
    let breaches: Vec<String> = rules.flat_map(|rule| breaches(&rule)).collect();
    assert!(breaches.is_empty(), "{breaches:#?}");
}

/// The source folders of the crates that the program is built from, without the frozen readers of earlier releases.
fn shipped() -> Vec<String> {
    let manifest: toml::Table = fs::read_to_string(root().join("Cargo.toml")).unwrap().parse().unwrap();
    let members =
        manifest["workspace"]["default-members"].as_array().unwrap().iter().map(|it| it.as_str().unwrap());
    let folders = members
        .filter(|it| !it.starts_with("tools/releases") && !it.starts_with("tests/"))
        .map(|it| format!("{it}/src").replace("./", ""));
    folders.filter(|folder| root().join(folder).join("lib.rs").exists()).collect()
}

#[test]
fn the_product_uses_the_laboratory_only_to_start_its_commands() {
    let product = shipped().into_iter().filter(|folder| !folder.starts_with("tools/lab/"));
    let uses_lab = |source: &Source| {
        !source.module.contains("::tests") && source.paths.iter().any(|path| begins_with(path, "kassa_lab"))
    };
    let users: Vec<_> =
        product.flat_map(|folder| files(&folder)).filter(|file| uses_lab(&Source::read(file))).collect();
    assert_eq!(users, [Path::new("src/cli/mod.rs")]);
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

/// The two sibling modules that contain `from` and `to`. Neither of these may contain the other.
fn siblings(from: &str, to: &str) -> [String; 2] {
    let shared = from.split("::").zip(to.split("::")).take_while(|(a, b)| a == b).count();
    [from, to].map(|module| module.split("::").take(shared + 1).collect::<Vec<_>>().join("::"))
}

/// A ring of imports, if there is one. A folder imports whatever its files import, so two folders form a ring even if
/// different files make the two imports.
fn ring(imports: &BTreeMap<&str, BTreeSet<&str>>) -> Option<String> {
    let mut edges: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for [from, to] in imports.iter().flat_map(|(from, all)| all.iter().map(move |to| siblings(from, to))) {
        edges.entry(from).or_default().insert(to);
    }
    for first in edges.keys() {
        let (mut open, mut seen) = (vec![(first, first.clone())], BTreeSet::new());
        while let Some((last, way)) = open.pop() {
            for next in edges.get(last).into_iter().flatten() {
                let way = format!("{way} → {next}");
                if next == first {
                    return Some(way);
                }
                open.extend(seen.insert(next).then_some((next, way)));
            }
        }
    }
    None
}

#[test]
fn rings_of_files_and_of_folders_are_found() {
    let of = |edges: [(&str, &str); 2]| ring(&edges.map(|(from, to)| (from, BTreeSet::from([to]))).into());
    assert_eq!(of([("a::x", "a::y"), ("a::y", "a::x")]).unwrap(), "a::x → a::y → a::x");
    assert_eq!(of([("a::x", "b::x"), ("b::y", "a::y")]).unwrap(), "a → b → a");
    assert_eq!(of([("a::x", "b::x"), ("b::x", "b::y")]), None);
}

#[test]
fn no_files_import_each_other_in_a_ring() {
    for folder in shipped() {
        let modules = modules(&folder);
        let imports = imports(&modules);
        assert!(
            modules.len() <= 3 || imports.values().any(|it| !it.is_empty()),
            "{folder}: no import is found"
        );
        assert_eq!(ring(&imports), None, "in {folder}");
    }
}

/// The place in [`NODE`] of the folder that holds the module.
fn layer(module: &str) -> Option<usize> {
    let folder = module.strip_prefix("crate::")?.split("::").next().unwrap();
    Some(NODE.iter().position(|it| *it == folder).unwrap_or_else(|| panic!("give {folder} a place in NODE")))
}

#[test]
fn each_folder_of_the_node_imports_only_those_before_it() {
    let modules = modules("core/node/src");
    let imports = imports(&modules);
    assert!(imports["crate::router"].contains("crate::shards"));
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
    let modules = modules("core/node/src");
    for (module, source) in &modules {
        for name in &source.implemented {
            let home = home(&format!("{module}::{name}"), &modules).unwrap();
            assert_eq!(layer(home), layer(module), "{module} has methods of {name}, which is of {home}");
        }
    }
}

#[test]
fn the_node_only_puts_its_parts_together() {
    let modules = modules("core/node/src");
    let files: Vec<_> =
        modules.iter().filter(|(_, it)| it.implemented.contains("Node")).map(|(it, _)| it).collect();
    assert!((1..=3).contains(&files.len()), "{files:?}");
    assert!(modules["crate::pod"].fields["Node"].len() <= 15);
    let parts = [
        "Node",
        "RoundBuffer",
        "Routes",
        "Group",
        "Service",
        "Shards",
        "Router",
        "Wal",
        "RollbackCheck",
        "FailureDetector",
    ];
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
    for file in shipped().iter().flat_map(|folder| files(folder)) {
        let macros = Source::read(&file).macros;
        for call in ["eprintln", "eprint", "println", "print"] {
            assert!(!macros.contains(call), "{} calls {call}!", file.display());
        }
    }
}
