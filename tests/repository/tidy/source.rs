//! What a Rust file names and defines, read with `syn`.

use proc_macro2::{TokenStream, TokenTree};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use syn::visit::{self, Visit};
use syn::{Attribute, ItemImpl, ItemMod, ItemStruct, ItemUse, Macro, Meta, Type, UseTree, Visibility};

pub fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// All Rust files under `folder`, by their path in the project.
pub fn files(folder: &str) -> Vec<PathBuf> {
    let (mut found, mut open) = (Vec::new(), vec![root().join(folder)]);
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

/// Paths into the file's own crate begin with `crate`, however the file writes them.
#[derive(Default)]
pub struct Source {
    /// Such as `crate::node::pod`.
    pub module: String,
    pub paths: BTreeSet<String>,
    pub paths_in_tests: BTreeSet<String>,
    /// The names that `use` brings into the module, with their paths.
    pub imports: BTreeMap<String, String>,
    /// The types that have an inherent `impl` here.
    pub implemented: BTreeSet<String>,
    /// For each struct, the visibility of its fields.
    pub fields: BTreeMap<String, Vec<Visibility>>,
    pub macros: BTreeSet<String>,
    submodules: BTreeSet<String>,
    /// The inline modules around the item that is being read.
    inline: Vec<String>,
    is_in_tests: bool,
}

impl Source {
    pub fn read(file: &Path) -> Self {
        let inner = file.with_extension("");
        let parts = inner.iter().map(|part| part.to_str().unwrap()).skip_while(|part| *part != "src").skip(1);
        let parts = parts.filter(|part| !["mod", "lib", "main"].contains(part));
        let module = ["crate"].into_iter().chain(parts).collect::<Vec<_>>().join("::");
        Self::parse(module, &fs::read_to_string(root().join(file)).unwrap())
    }

    fn parse(module: String, text: &str) -> Self {
        let file = syn::parse_file(text).unwrap_or_else(|error| panic!("{module}: {error}"));
        let name =
            |item: &syn::Item| if let syn::Item::Mod(it) = item { Some(it.ident.to_string()) } else { None };
        let mut source =
            Self { module, submodules: file.items.iter().filter_map(name).collect(), ..Self::default() };
        source.visit_file(&file);
        source
    }

    /// Notes a path, and gives its absolute form.
    fn note(&mut self, segments: &[String]) -> String {
        let mut path = Vec::new();
        if ["self", "super"].contains(&segments[0].as_str())
            || segments.len() > 1 && self.submodules.contains(&segments[0])
        {
            path.extend(self.module.split("::").chain(self.inline.iter().map(String::as_str)));
        }
        for segment in segments {
            match segment.as_str() {
                "super" => drop(path.pop()),
                "self" => {}
                name => path.push(name),
            }
        }
        let path = path.join("::");
        if self.is_in_tests { &mut self.paths_in_tests } else { &mut self.paths }.insert(path.clone());
        path
    }

    fn read_use(&mut self, mut prefix: Vec<String>, tree: &UseTree) {
        let (last, name) = match tree {
            UseTree::Path(it) => {
                return self.read_use([prefix, vec![it.ident.to_string()]].concat(), &it.tree);
            }
            UseTree::Group(it) => {
                return it.items.iter().for_each(|tree| self.read_use(prefix.clone(), tree));
            }
            UseTree::Glob(_) => return drop(self.note(&prefix)),
            UseTree::Name(it) => (&it.ident, &it.ident),
            UseTree::Rename(it) => (&it.ident, &it.rename),
        };
        prefix.push(last.to_string());
        let path = self.note(&prefix);
        if self.inline.is_empty() && !self.submodules.contains(&name.to_string()) {
            self.imports.insert(name.to_string(), path);
        }
    }

    /// `syn` leaves the arguments of macros and attributes as tokens.
    fn read_tokens(&mut self, tokens: TokenStream) {
        let (mut path, mut colons) = (Vec::new(), 0);
        for token in tokens {
            match token {
                TokenTree::Ident(name) => {
                    path.truncate(if colons == 2 { path.len() } else { 0 });
                    path.push(name.to_string());
                    colons = 0;
                    if path.len() > 1 {
                        self.note(&path);
                    }
                }
                TokenTree::Punct(it) if it.as_char() == ':' => colons += 1,
                TokenTree::Punct(it) if it.as_char() == '!' => {
                    self.macros.extend(std::mem::take(&mut path).pop())
                }
                TokenTree::Group(group) => self.read_tokens(group.stream()),
                TokenTree::Punct(_) | TokenTree::Literal(_) => path.clear(),
            }
        }
    }
}

fn is_for_tests(attributes: &[Attribute]) -> bool {
    attributes.iter().any(
        |it| matches!(&it.meta, Meta::List(it) if it.path.is_ident("cfg") && it.tokens.to_string() == "test"),
    )
}

impl Visit<'_> for Source {
    fn visit_item_mod(&mut self, item: &ItemMod) {
        let was_in_tests = self.is_in_tests;
        self.is_in_tests |= is_for_tests(&item.attrs);
        self.inline.push(item.ident.to_string());
        visit::visit_item_mod(self, item);
        self.inline.pop();
        self.is_in_tests = was_in_tests;
    }

    fn visit_item_use(&mut self, item: &ItemUse) {
        self.read_use(Vec::new(), &item.tree);
    }

    fn visit_path(&mut self, path: &syn::Path) {
        if path.segments.len() > 1 {
            self.note(&path.segments.iter().map(|it| it.ident.to_string()).collect::<Vec<_>>());
        }
        visit::visit_path(self, path);
    }

    /// `pub(in path)` imports nothing.
    fn visit_visibility(&mut self, _: &Visibility) {}

    fn visit_macro(&mut self, call: &Macro) {
        self.macros.extend(call.path.segments.last().map(|it| it.ident.to_string()));
        self.read_tokens(call.tokens.clone());
        visit::visit_macro(self, call);
    }

    fn visit_meta_list(&mut self, list: &syn::MetaList) {
        self.read_tokens(list.tokens.clone());
        visit::visit_meta_list(self, list);
    }

    fn visit_item_impl(&mut self, item: &ItemImpl) {
        if let (None, Type::Path(it), false) = (&item.trait_, &*item.self_ty, self.is_in_tests) {
            self.implemented.extend(it.path.segments.last().map(|it| it.ident.to_string()));
        }
        visit::visit_item_impl(self, item);
    }

    fn visit_item_struct(&mut self, item: &ItemStruct) {
        self.fields.insert(item.ident.to_string(), item.fields.iter().map(|it| it.vis.clone()).collect());
        visit::visit_item_struct(self, item);
    }
}

#[test]
fn no_path_is_missed_and_none_is_made_up() {
    let text = r#"
        //! axum::Router in a comment.
        mod inner;
        use crate::{api, node::{self, Node as Pod}};
        #[cfg(test)]
        mod tests {
            use super::super::Testing;
        }
        use super::super::fabric::Links;
        fn f() -> tokio::net::TcpListener {
            inner::g("fjall::Database");
            assert!(std::time::Instant::now() > println!());
        }
    "#;
    let source = Source::parse("crate::a::b".to_owned(), text);
    let paths =
        ["a::b::inner::g", "api", "fabric::Links", "node", "node::Node"].map(|it| format!("crate::{it}"));
    let foreign = ["std::time", "std::time::Instant", "std::time::Instant::now", "tokio::net::TcpListener"];
    assert_eq!(source.paths, paths.into_iter().chain(foreign.map(String::from)).collect());
    assert_eq!(source.paths_in_tests, ["crate::a::Testing".to_owned()].into());
    assert_eq!(source.imports["Pod"], "crate::node::Node");
    assert_eq!(source.macros, ["assert", "println"].map(String::from).into());
}
