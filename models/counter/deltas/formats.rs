//! The serialized forms of the plain type, in JSON and as binary formats pack them.

use serde::de::DeserializeOwned;
use serde::{Serialize, Serializer};
use serde_json::{Error, Value, value};

/// The bytes that bincode adds to the string of a packed message.
const BINCODE_FRAME: usize = 24;

/// Returns the text form of a value, and its packed form.
pub(super) fn forms(value: &impl Serialize) -> [Value; 2] {
    let forms = [value.serialize(value::Serializer), value.serialize(Binary)];
    forms.map(|form| form.expect("every value has both forms"))
}

pub(super) fn load<T: DeserializeOwned>(form: Value) -> Result<T, String> {
    serde_json::from_value(form).map_err(|error| error.to_string())
}

/// Returns the size of a delta or a summary in a binary format.
pub(super) fn packed_bytes(message: &impl Serialize) -> usize {
    let form = message.serialize(Binary).expect("it has a packed form");
    BINCODE_FRAME + form[0]["writer"].as_str().map_or(0, str::len)
}

/// Writes JSON, but asks a value for the form of binary formats. Its fields get an ordinary serializer.
struct Binary;

type Json = value::Serializer;
type Name = &'static str;

macro_rules! forward {
    ($($method:ident $(<$generic:ident>)? ($($argument:ident: $type:ty),*) -> $output:ident;)*) => {$(
        fn $method$(<$generic: ?Sized + Serialize>)?(self, $($argument: $type),*) -> Result<Self::$output, Error> {
            value::Serializer.$method($($argument),*)
        }
    )*};
}

impl Serializer for Binary {
    type Ok = Value;
    type Error = Error;
    type SerializeSeq = <Json as Serializer>::SerializeSeq;
    type SerializeTuple = <Json as Serializer>::SerializeTuple;
    type SerializeTupleStruct = <Json as Serializer>::SerializeTupleStruct;
    type SerializeTupleVariant = <Json as Serializer>::SerializeTupleVariant;
    type SerializeMap = <Json as Serializer>::SerializeMap;
    type SerializeStruct = <Json as Serializer>::SerializeStruct;
    type SerializeStructVariant = <Json as Serializer>::SerializeStructVariant;

    fn is_human_readable(&self) -> bool {
        false
    }

    forward! {
        serialize_bool(value: bool) -> Ok;
        serialize_i8(value: i8) -> Ok;
        serialize_i16(value: i16) -> Ok;
        serialize_i32(value: i32) -> Ok;
        serialize_i64(value: i64) -> Ok;
        serialize_u8(value: u8) -> Ok;
        serialize_u16(value: u16) -> Ok;
        serialize_u32(value: u32) -> Ok;
        serialize_u64(value: u64) -> Ok;
        serialize_f32(value: f32) -> Ok;
        serialize_f64(value: f64) -> Ok;
        serialize_char(value: char) -> Ok;
        serialize_str(value: &str) -> Ok;
        serialize_bytes(value: &[u8]) -> Ok;
        serialize_none() -> Ok;
        serialize_some<T>(value: &T) -> Ok;
        serialize_unit() -> Ok;
        serialize_unit_struct(name: Name) -> Ok;
        serialize_unit_variant(name: Name, index: u32, variant: Name) -> Ok;
        serialize_newtype_struct<T>(name: Name, value: &T) -> Ok;
        serialize_newtype_variant<T>(name: Name, index: u32, variant: Name, value: &T) -> Ok;
        serialize_seq(len: Option<usize>) -> SerializeSeq;
        serialize_tuple(len: usize) -> SerializeTuple;
        serialize_tuple_struct(name: Name, len: usize) -> SerializeTupleStruct;
        serialize_tuple_variant(name: Name, index: u32, variant: Name, len: usize) -> SerializeTupleVariant;
        serialize_map(len: Option<usize>) -> SerializeMap;
        serialize_struct(name: Name, len: usize) -> SerializeStruct;
        serialize_struct_variant(name: Name, index: u32, variant: Name, len: usize) -> SerializeStructVariant;
    }
}
