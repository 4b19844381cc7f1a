//! The listed types as serde-reflection traces them.

use super::types::{self, Encoding, Shape};
use serde_reflection::{ContainerFormat, Format, Named, Registry, Tracer, TracerConfig, VariantFormat};
use std::collections::BTreeMap;

pub struct Schema {
    /// By the types' paths in the sources.
    pub registry: Registry,
    /// The path in the registry of each listed type, by its name in the list.
    pub listed: BTreeMap<&'static str, String>,
}

/// One line for each struct and for each variant. A struct in JSON has a line for each field, since it may get more.
pub fn lines() -> Vec<String> {
    [Encoding::Postcard, Encoding::Json].map(|encoding| Schema::trace(encoding).lines(encoding)).concat()
}

impl Schema {
    pub fn trace(encoding: Encoding) -> Self {
        // With zeros, the tracer would make up the currency that announces an extended `Listing`.
        let config = TracerConfig::default().default_u8_value(1);
        let mut tracer = Tracer::new(config.is_human_readable(encoding == Encoding::Json));
        let mut listed = BTreeMap::new();
        for it in types::all().into_iter().filter(|it| it.encoding == encoding) {
            let Shape::Traced { trace, .. } = it.shape else { continue };
            let Format::TypeName(path) = trace(&mut tracer) else {
                panic!("{} is no struct or enum", it.path)
            };
            listed.insert(it.name, path);
        }
        let registry =
            tracer.registry().unwrap_or_else(|error| panic!("list each enum in types.rs: {error}"));
        Self { registry, listed }
    }

    fn lines(&self, encoding: Encoding) -> Vec<String> {
        let mut by_name = BTreeMap::new();
        for (path, container) in &self.registry {
            let name = self.name(path);
            let other = by_name.insert(name, container);
            assert!(
                other.is_none(),
                "two types are called {name}: list the new one in types.rs under another name"
            );
        }
        by_name.into_iter().flat_map(|(name, container)| self.container(name, container, encoding)).collect()
    }

    fn name<'a>(&'a self, path: &'a str) -> &'a str {
        let listed = self.listed.iter().find(|(_, listed)| *listed == path);
        listed.map_or_else(|| path.rsplit("::").next().unwrap(), |(name, _)| name)
    }

    fn container(&self, name: &str, container: &ContainerFormat, encoding: Encoding) -> Vec<String> {
        let is_json = encoding == Encoding::Json;
        let kind = if is_json { "json" } else { "struct" };
        match container {
            ContainerFormat::UnitStruct => vec![format!("{kind} {name}")],
            ContainerFormat::NewTypeStruct(inner) => vec![format!("{kind} {name}({})", self.format(inner))],
            ContainerFormat::TupleStruct(parts) => vec![format!("{kind} {name}{}", self.tuple(parts))],
            ContainerFormat::Struct(fields) if is_json => {
                fields.iter().map(|field| format!("json {name}.{}", self.field(field))).collect()
            }
            ContainerFormat::Struct(fields) => vec![format!("struct {name} {}", self.fields(fields))],
            ContainerFormat::Enum(variants) if is_json => {
                variants.values().map(|variant| format!("json {name}::{}", self.variant(variant))).collect()
            }
            ContainerFormat::Enum(variants) => variants
                .iter()
                .map(|(number, it)| format!("enum {name} {number} {}", self.variant(it)))
                .collect(),
        }
    }

    fn variant(&self, Named { name, value }: &Named<VariantFormat>) -> String {
        match value {
            VariantFormat::Unit => name.clone(),
            VariantFormat::NewType(inner) => format!("{name}({})", self.format(inner)),
            VariantFormat::Tuple(parts) => format!("{name}{}", self.tuple(parts)),
            VariantFormat::Struct(fields) => format!("{name} {}", self.fields(fields)),
            VariantFormat::Variable(_) => unreachable!("the registry is complete"),
        }
    }

    fn fields(&self, fields: &[Named<Format>]) -> String {
        format!("{{ {} }}", fields.iter().map(|field| self.field(field)).collect::<Vec<_>>().join(", "))
    }

    fn field(&self, Named { name, value }: &Named<Format>) -> String {
        format!("{name}: {}", self.format(value))
    }

    fn tuple(&self, parts: &[Format]) -> String {
        format!("({})", parts.iter().map(|part| self.format(part)).collect::<Vec<_>>().join(", "))
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "the others are primitives")]
    fn format(&self, format: &Format) -> String {
        match format {
            Format::TypeName(path) => self.name(path).to_owned(),
            Format::Option(inner) => format!("Option<{}>", self.format(inner)),
            Format::Seq(inner) => format!("[{}]", self.format(inner)),
            Format::Map { key, value } => format!("Map<{}, {}>", self.format(key), self.format(value)),
            Format::Tuple(parts) => self.tuple(parts),
            Format::TupleArray { content, size } => format!("[{}; {size}]", self.format(content)),
            primitive => format!("{primitive:?}").to_lowercase(),
        }
    }
}
