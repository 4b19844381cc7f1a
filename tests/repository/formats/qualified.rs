//! Tells a deserializer the full path of each type instead of its name.
//!
//! serde-reflection knows types by their names alone, and would take `paxos::Message` and the `Message` around it for one.

use serde::de::{DeserializeSeed, Deserializer, EnumAccess, MapAccess, SeqAccess, VariantAccess, Visitor};
use std::any::type_name;
use std::fmt;

/// Wraps a seed, and then everything that serde hands on.
#[derive(Clone)]
pub struct Qualified<T>(pub T);

type Names = &'static [&'static str];

impl<'de, S: DeserializeSeed<'de>> DeserializeSeed<'de> for Qualified<S> {
    type Value = S::Value;
    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<S::Value, D::Error> {
        self.0.deserialize(Qualified(deserializer))
    }
}

macro_rules! plain {
    ($($method:ident)*) => {$(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, D::Error> {
            self.0.$method(visitor)
        }
    )*};
}

macro_rules! nested {
    ($($method:ident($($argument:ident: $kind:ty)?))*) => {$(
        fn $method<V: Visitor<'de>>(self, $($argument: $kind,)? visitor: V) -> Result<V::Value, Self::Error> {
            self.0.$method($($argument,)? Qualified(visitor))
        }
    )*};
}

macro_rules! named {
    ($($method:ident($($argument:ident: $kind:ty)?))*) => {$(
        fn $method<V: Visitor<'de>>(self, _: &'static str, $($argument: $kind,)? visitor: V) -> Result<V::Value, D::Error> {
            self.0.$method(type_name::<V::Value>(), $($argument,)? Qualified(visitor))
        }
    )*};
}

impl<'de, D: Deserializer<'de>> Deserializer<'de> for Qualified<D> {
    type Error = D::Error;
    plain! {
        deserialize_any deserialize_ignored_any deserialize_identifier deserialize_unit deserialize_bool deserialize_char
        deserialize_i8 deserialize_i16 deserialize_i32 deserialize_i64 deserialize_i128 deserialize_f32 deserialize_f64
        deserialize_u8 deserialize_u16 deserialize_u32 deserialize_u64 deserialize_u128
        deserialize_str deserialize_string deserialize_bytes deserialize_byte_buf
    }
    nested! { deserialize_option() deserialize_seq() deserialize_map() deserialize_tuple(length: usize) }
    named! {
        deserialize_unit_struct() deserialize_newtype_struct() deserialize_tuple_struct(length: usize)
        deserialize_struct(fields: Names) deserialize_enum(variants: Names)
    }
    fn is_human_readable(&self) -> bool {
        self.0.is_human_readable()
    }
}

impl<'de, V: Visitor<'de>> Visitor<'de> for Qualified<V> {
    type Value = V::Value;
    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.expecting(formatter)
    }
    fn visit_unit<E: serde::de::Error>(self) -> Result<V::Value, E> {
        self.0.visit_unit()
    }
    fn visit_none<E: serde::de::Error>(self) -> Result<V::Value, E> {
        self.0.visit_none()
    }
    fn visit_some<D: Deserializer<'de>>(self, inner: D) -> Result<V::Value, D::Error> {
        self.0.visit_some(Qualified(inner))
    }
    fn visit_newtype_struct<D: Deserializer<'de>>(self, inner: D) -> Result<V::Value, D::Error> {
        self.0.visit_newtype_struct(Qualified(inner))
    }
    fn visit_seq<A: SeqAccess<'de>>(self, access: A) -> Result<V::Value, A::Error> {
        self.0.visit_seq(Qualified(access))
    }
    fn visit_map<A: MapAccess<'de>>(self, access: A) -> Result<V::Value, A::Error> {
        self.0.visit_map(Qualified(access))
    }
    fn visit_enum<A: EnumAccess<'de>>(self, access: A) -> Result<V::Value, A::Error> {
        self.0.visit_enum(Qualified(access))
    }
}

impl<'de, A: SeqAccess<'de>> SeqAccess<'de> for Qualified<A> {
    type Error = A::Error;
    fn next_element_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, A::Error> {
        self.0.next_element_seed(Qualified(seed))
    }
}

impl<'de, A: MapAccess<'de>> MapAccess<'de> for Qualified<A> {
    type Error = A::Error;
    fn next_key_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, A::Error> {
        self.0.next_key_seed(Qualified(seed))
    }
    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, A::Error> {
        self.0.next_value_seed(Qualified(seed))
    }
}

impl<'de, A: EnumAccess<'de>> EnumAccess<'de> for Qualified<A> {
    type Error = A::Error;
    type Variant = Qualified<A::Variant>;
    fn variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<(S::Value, Self::Variant), A::Error> {
        self.0.variant_seed(seed).map(|(value, variant)| (value, Qualified(variant)))
    }
}

impl<'de, A: VariantAccess<'de>> VariantAccess<'de> for Qualified<A> {
    type Error = A::Error;
    fn unit_variant(self) -> Result<(), A::Error> {
        self.0.unit_variant()
    }
    fn newtype_variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<S::Value, A::Error> {
        self.0.newtype_variant_seed(Qualified(seed))
    }
    nested! { tuple_variant(length: usize) struct_variant(fields: Names) }
}
