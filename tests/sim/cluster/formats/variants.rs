//! Finds the variants of enums that a release does not know, at any depth of a value.

use serde::Serialize;
use serde::ser::{self, Serializer};
use std::fmt::{Error, Result};

/// The names of all variants that a release has, by their indexes. The enums' own names are left out, since a schema gives
/// some enums other names than serde does.
pub struct Variants(Vec<Vec<&'static str>>);

impl Variants {
    /// Reads lines such as `enum Locator 1 Ref(Ref)`.
    pub fn of_schema(schema: &'static str) -> Self {
        let mut by_index = vec![Vec::new(); usize::from(u8::MAX)];
        for line in schema.lines() {
            if let ["enum", _, index, name, ..] = line.split([' ', '(']).collect::<Vec<_>>()[..] {
                by_index[index.parse::<usize>().expect("a variant has an index")].push(name);
            }
        }
        Self(by_index)
    }

    pub fn suffice_for(&self, value: &impl Serialize) -> bool {
        value.serialize(self).is_ok()
    }

    fn find(&self, index: u32, name: &str) -> Compound<'_> {
        self.0[index as usize].contains(&name).then_some(self).ok_or(Error)
    }
}

type Compound<'a> = std::result::Result<&'a Variants, Error>;

macro_rules! accept {
    ($($method:ident($($argument:ty),*)),*) => { $(fn $method(self, $(_: $argument),*) -> Result { Ok(()) })* };
}

macro_rules! enter {
    ($($method:ident($($argument:ty),*)),*) => { $(fn $method(self, $(_: $argument),*) -> Compound<'a> { Ok(self) })* };
}

/// Writes nothing, and fails at the first unknown variant.
impl<'a> Serializer for &'a Variants {
    type Ok = ();
    type Error = Error;
    type SerializeSeq = Self;
    type SerializeTuple = Self;
    type SerializeTupleStruct = Self;
    type SerializeTupleVariant = Self;
    type SerializeMap = Self;
    type SerializeStruct = Self;
    type SerializeStructVariant = Self;

    accept! {
        serialize_i8(i8), serialize_i16(i16), serialize_i32(i32), serialize_i64(i64), serialize_i128(i128),
        serialize_u8(u8), serialize_u16(u16), serialize_u32(u32), serialize_u64(u64), serialize_u128(u128),
        serialize_bool(bool), serialize_f32(f32), serialize_f64(f64), serialize_char(char), serialize_str(&str),
        serialize_bytes(&[u8]), serialize_none(), serialize_unit(), serialize_unit_struct(&str)
    }
    enter! {
        serialize_seq(Option<usize>), serialize_map(Option<usize>), serialize_tuple(usize),
        serialize_tuple_struct(&str, usize), serialize_struct(&str, usize)
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Result {
        value.serialize(self)
    }
    fn serialize_newtype_struct<T: Serialize + ?Sized>(self, _: &str, value: &T) -> Result {
        value.serialize(self)
    }
    fn serialize_unit_variant(self, _: &str, index: u32, name: &str) -> Result {
        self.find(index, name).map(drop)
    }
    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        _: &str,
        index: u32,
        name: &str,
        value: &T,
    ) -> Result {
        value.serialize(self.find(index, name)?)
    }
    fn serialize_tuple_variant(self, _: &str, index: u32, name: &str, _: usize) -> Compound<'a> {
        self.find(index, name)
    }
    fn serialize_struct_variant(self, _: &str, index: u32, name: &str, _: usize) -> Compound<'a> {
        self.find(index, name)
    }
    fn is_human_readable(&self) -> bool {
        false
    }
}

macro_rules! visit_parts {
    ($($compound:ident: $($method:ident($($name:ty)?)),+;)*) => {$(
        impl ser::$compound for &Variants {
            type Ok = ();
            type Error = Error;

            $(fn $method<T: Serialize + ?Sized>(&mut self, $(_: $name,)? part: &T) -> Result {
                part.serialize(*self)
            })+
            accept! { end() }
        }
    )*};
}

visit_parts! {
    SerializeSeq: serialize_element();
    SerializeTuple: serialize_element();
    SerializeTupleStruct: serialize_field();
    SerializeTupleVariant: serialize_field();
    SerializeMap: serialize_key(), serialize_value();
    SerializeStruct: serialize_field(&str);
    SerializeStructVariant: serialize_field(&str);
}
