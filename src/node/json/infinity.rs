//! Keeps infinite numbers in the views that properties compare. JSON would turn both signs into null, like `None`.

use serde::{Serialize, Serializer, ser};
use serde_json::Value;

use super::{Json, map_scalars};

const INFINITY: &str = "$infinity";
const NEGATIVE_INFINITY: &str = "-$infinity";

/// A value that is serialized with a string for each infinite number, or a serializer that writes these strings.
pub(crate) struct Marked<T>(pub(crate) T);

impl Json {
    /// Returns whether the value may have the string of an infinite number.
    pub(crate) fn has_infinity(&self) -> bool {
        self.text().contains(INFINITY)
    }

    /// Returns the JSON that the value has without [`Marked`].
    pub(crate) fn unmarked(&self) -> Self {
        if !self.has_infinity() {
            return self.clone();
        }
        let is_mark = |scalar: &Value| scalar == INFINITY || scalar == NEGATIVE_INFINITY;
        let replace = |scalar: &Value| is_mark(scalar).then_some(Value::Null);
        Json::new(map_scalars(self, &replace))
    }
}

fn mark(number: f64) -> Option<&'static str> {
    match number {
        f64::INFINITY => Some(INFINITY),
        f64::NEG_INFINITY => Some(NEGATIVE_INFINITY),
        _ => None,
    }
}

impl<T: Serialize + ?Sized> Serialize for Marked<&T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.0.serialize(Marked(serializer))
    }
}

/// Implements the methods of a serializer for values without parts.
macro_rules! scalars {
    ($($method:ident($($name:ident: $type:ty),*)),*) => {$(
        fn $method(self, $($name: $type),*) -> Result<S::Ok, S::Error> {
            self.0.$method($($name),*)
        }
    )*};
}

/// Implements the methods of a serializer that begin a value with parts.
macro_rules! compounds {
    ($($method:ident($($name:ident: $type:ty),*) -> $compound:ident),*) => {$(
        type $compound = Marked<S::$compound>;

        fn $method(self, $($name: $type),*) -> Result<Self::$compound, S::Error> {
            self.0.$method($($name),*).map(Marked)
        }
    )*};
}

type Name = &'static str;

impl<S: Serializer> Serializer for Marked<S> {
    type Ok = S::Ok;
    type Error = S::Error;

    scalars! {
        serialize_i8(value: i8), serialize_i16(value: i16), serialize_i32(value: i32),
        serialize_i64(value: i64), serialize_i128(value: i128),
        serialize_u8(value: u8), serialize_u16(value: u16), serialize_u32(value: u32),
        serialize_u64(value: u64), serialize_u128(value: u128),
        serialize_bool(value: bool), serialize_char(value: char),
        serialize_str(value: &str), serialize_bytes(value: &[u8]),
        serialize_none(), serialize_unit(), serialize_unit_struct(name: Name),
        serialize_unit_variant(name: Name, index: u32, variant: Name)
    }

    compounds! {
        serialize_seq(length: Option<usize>) -> SerializeSeq,
        serialize_tuple(length: usize) -> SerializeTuple,
        serialize_tuple_struct(name: Name, length: usize) -> SerializeTupleStruct,
        serialize_tuple_variant(name: Name, index: u32, variant: Name, length: usize) -> SerializeTupleVariant,
        serialize_map(length: Option<usize>) -> SerializeMap,
        serialize_struct(name: Name, length: usize) -> SerializeStruct,
        serialize_struct_variant(name: Name, index: u32, variant: Name, length: usize) -> SerializeStructVariant
    }

    fn serialize_f32(self, value: f32) -> Result<S::Ok, S::Error> {
        match mark(value.into()) {
            Some(mark) => self.0.serialize_str(mark),
            None => self.0.serialize_f32(value),
        }
    }

    fn serialize_f64(self, value: f64) -> Result<S::Ok, S::Error> {
        match mark(value) {
            Some(mark) => self.0.serialize_str(mark),
            None => self.0.serialize_f64(value),
        }
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Result<S::Ok, S::Error> {
        self.0.serialize_some(&Marked(value))
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(
        self,
        name: Name,
        value: &T,
    ) -> Result<S::Ok, S::Error> {
        self.0.serialize_newtype_struct(name, &Marked(value))
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        name: Name,
        index: u32,
        variant: Name,
        value: &T,
    ) -> Result<S::Ok, S::Error> {
        self.0
            .serialize_newtype_variant(name, index, variant, &Marked(value))
    }
}

/// Implements one of serde's traits for the parts of a value.
macro_rules! parts {
    ($trait:ident, $($method:ident($($name:ident)?)),+) => {
        impl<S: ser::$trait> ser::$trait for Marked<S> {
            type Ok = S::Ok;
            type Error = S::Error;

            $(fn $method<T: Serialize + ?Sized>(&mut self, $($name: Name,)? value: &T) -> Result<(), S::Error> {
                self.0.$method($($name,)? &Marked(value))
            })+

            fn end(self) -> Result<S::Ok, S::Error> {
                self.0.end()
            }
        }
    };
}

parts!(SerializeSeq, serialize_element());
parts!(SerializeTuple, serialize_element());
parts!(SerializeTupleStruct, serialize_field());
parts!(SerializeTupleVariant, serialize_field());
parts!(SerializeMap, serialize_key(), serialize_value());
parts!(SerializeStruct, serialize_field(name));
parts!(SerializeStructVariant, serialize_field(name));
