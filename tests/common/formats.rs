//! The serde formats that every plain type must survive.

use std::error::Error;
use std::fmt::Debug;
use std::fs;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::saved::SAVED;

/// A way to store a value.
#[derive(Clone, Copy, Debug)]
pub enum Format {
    Json,
    /// JSON that JavaScript has parsed and written again.
    JavaScript,
    Toml,
    Cbor,
    MessagePack,
    /// MessagePack with the names of fields.
    NamedMessagePack,
    Postcard,
    Bincode,
}

/// A TOML document is a table, so each value is stored as a field.
#[derive(Serialize, Deserialize)]
struct Document<T> {
    value: T,
}

impl Format {
    pub const ALL: [Self; 8] = [
        Self::Json,
        Self::JavaScript,
        Self::Toml,
        Self::Cbor,
        Self::MessagePack,
        Self::NamedMessagePack,
        Self::Postcard,
        Self::Bincode,
    ];

    /// Stores a value, and loads it as a `U`.
    pub fn reload<U: DeserializeOwned>(self, value: &impl Serialize) -> Result<U, Box<dyn Error>> {
        self.read(&self.write(value)?)
    }

    pub fn write(self, value: &impl Serialize) -> Result<Vec<u8>, Box<dyn Error>> {
        Ok(match self {
            Self::Json => serde_json::to_vec(value)?,
            Self::JavaScript => serde_json::to_vec(&rounded(serde_json::to_value(value)?))?,
            Self::Toml => toml::to_string(&Document { value })?.into_bytes(),
            Self::Cbor => {
                let mut bytes = Vec::new();
                ciborium::into_writer(value, &mut bytes)?;
                bytes
            }
            Self::MessagePack => rmp_serde::to_vec(value)?,
            Self::NamedMessagePack => rmp_serde::to_vec_named(value)?,
            Self::Postcard => postcard::to_vec(value)?,
            Self::Bincode => bincode::serialize(value)?,
        })
    }

    fn read<U: DeserializeOwned>(self, bytes: &[u8]) -> Result<U, Box<dyn Error>> {
        Ok(match self {
            Self::Json | Self::JavaScript => serde_json::from_slice(bytes)?,
            Self::Toml => toml::from_slice::<Document<U>>(bytes)?.value,
            Self::Cbor => ciborium::from_reader(bytes)?,
            Self::MessagePack | Self::NamedMessagePack => rmp_serde::from_slice(bytes)?,
            Self::Postcard => postcard::from_bytes(bytes)?,
            Self::Bincode => bincode::deserialize(bytes)?,
        })
    }
}

/// Returns the values that release 0.2.0 saved as `plain/NAME.json`, and asserts that each binary file has the same ones.
///
/// In every file, the text "end" follows the values. It exposes a reader that consumes too few or too many bytes.
pub fn load_saved<T: DeserializeOwned + PartialEq + Debug>(name: &str) -> T {
    let load = |format: Format, extension: &str| {
        let file = format!("{SAVED}/plain/{name}.{extension}");
        let loaded = format.read(&fs::read(&file).expect(&file));
        let (values, end): (T, String) = loaded.expect(&file);
        assert_eq!(end, "end", "{file}");
        values
    };
    let expected = load(Format::Json, "json");
    for (format, extension) in [
        (Format::Cbor, "cbor"),
        (Format::MessagePack, "msgpack"),
        (Format::NamedMessagePack, "named.msgpack"),
        (Format::Postcard, "postcard"),
        (Format::Bincode, "bincode"),
    ] {
        assert_eq!(load(format, extension), expected, "{format:?}");
    }
    expected
}

/// Asserts that `value`, stored in each format, loads as `expected`.
#[track_caller]
pub fn assert_loads_as<U: DeserializeOwned + PartialEq + Debug>(
    value: &impl Serialize,
    expected: &U,
) {
    for format in Format::ALL {
        match format.reload::<U>(value) {
            Ok(loaded) => assert_eq!(&loaded, expected, "{format:?}"),
            Err(error) => panic!("{format:?}: {error}, for {expected:?}"),
        }
    }
}

/// Rounds each integer to a double.
fn rounded(value: Value) -> Value {
    match value {
        Value::Number(number) => match number.as_u64() {
            // The cast back would saturate, and so hide the rounding of `u64::MAX`.
            Some(integer) if integer as f64 >= u64::MAX as f64 => (integer as f64).into(),
            Some(integer) => (integer as f64 as u64).into(),
            None => number.into(),
        },
        Value::Array(items) => items.into_iter().map(rounded).collect(),
        Value::Object(fields) => {
            let fields = fields.into_iter();
            fields.map(|(name, field)| (name, rounded(field))).collect()
        }
        other => other,
    }
}
