//! JSON values that are cheap to copy, compare and hash.

pub(crate) mod infinity;
pub(crate) mod round_trip;

use std::any::Any;
use std::cmp::Ordering;
use std::fmt::{self, Debug, Display};
use std::hash::{Hash, Hasher};
use std::ops::Deref;
use std::sync::Arc;

use concord_search::readable::{cut, visible};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::{Value, json};
use siphasher::sip::SipHasher13;

use crate::Error;
use crate::ordered::Ordered;

/// The maximum number of characters of a value in a message or a step's text.
const MAX_SHOWN: usize = 200;

/// The placeholder in a call that the checker replaces with a unique letter.
const FRESH: &str = "$fresh";

/// A shared JSON value that is compared and hashed by its compact text. Its keys are sorted, unless it comes from
/// [`Json::ordered`].
#[derive(Clone)]
pub struct Json(Arc<Shared>);

struct Shared {
    hash: u64,
    text: String,
    /// The value with sorted keys.
    value: Value,
    /// The value in the order of `text`, if that may differ.
    ordered: Option<Ordered>,
}

impl Json {
    /// Converts a value, and sorts its keys.
    pub fn new(value: impl Into<Value>) -> Self {
        Json::share(value.into(), None)
    }

    /// Converts a value whose order of keys is part of its identity, and is kept when it is serialized.
    pub fn ordered(ordered: &Ordered) -> Self {
        Json::share(json!(ordered), Some(ordered.clone()))
    }

    fn share(mut value: Value, ordered: Option<Ordered>) -> Self {
        value.sort_all_objects();
        let text = match &ordered {
            Some(ordered) => serde_json::to_string(ordered).expect("all keys are strings"),
            None => value.to_string(),
        };
        Json(Arc::new(Shared {
            hash: stable_hash(&text),
            text,
            value,
            ordered,
        }))
    }

    /// Converts a node's view, normalizing `1.0` to `1` because languages print whole numbers differently.
    pub fn view(value: &Value) -> Self {
        Json::new(map_scalars(value, &|scalar| {
            let number = scalar.as_f64().filter(|_| scalar.is_f64())?;
            (number.fract() == 0.0 && number.abs() < 2_f64.powi(53)).then(|| (number as i64).into())
        }))
    }

    /// Returns the value as a [view](Json::view), without a copy if it has no fraction or exponent to normalize.
    #[must_use]
    pub fn into_view(self) -> Self {
        if has_float(&self) {
            Json::view(&self)
        } else {
            self
        }
    }

    /// Returns whether the value may have the placeholder `"$fresh"`.
    pub fn has_fresh(&self) -> bool {
        self.text().contains(FRESH)
    }

    /// Returns the value with each `"$fresh"` replaced.
    pub fn with_fresh(&self, fresh: char) -> Self {
        if !self.has_fresh() {
            return self.clone();
        }
        let replace = |scalar: &Value| (scalar == FRESH).then(|| fresh.to_string().into());
        Json::new(map_scalars(self, &replace))
    }

    /// Returns the first integer in a valid JSON text that does not fit into 64 bits. Its value would look like a float.
    #[must_use]
    pub fn oversized_integer(text: &[u8]) -> Option<String> {
        let mut outside_strings = String::new();
        let mut is_in_string = false;
        let mut bytes = text.iter();
        while let Some(&byte) = bytes.next() {
            match byte {
                b'"' => is_in_string = !is_in_string,
                b'\\' => _ = bytes.next(),
                _ if !is_in_string => outside_strings.push(char::from(byte)),
                _ => {}
            }
        }
        let mut numbers =
            outside_strings.split(|char: char| !char.is_ascii_digit() && !"+-.eE".contains(char));
        let oversized = numbers.find(|number| {
            let is_integer = number.len() > 1 && !number.contains(['.', 'e', 'E']);
            is_integer && number.parse::<i64>().is_err() && number.parse::<u64>().is_err()
        });
        oversized.map(str::to_owned)
    }

    /// Returns the compact text.
    pub fn text(&self) -> &str {
        &self.0.text
    }

    /// Returns the text in a step. It is whole if a report can parse it, to show the fields in which the messages or calls
    /// of a path differ.
    pub(crate) fn step_text(&self) -> String {
        if (self.is_object() || self.is_array()) && visible(self.text()) == self.text() {
            self.text().to_owned()
        } else {
            self.to_string()
        }
    }

    /// Converts the value back to the node's type. `subject` names it in an error.
    pub(crate) fn decode<T: DeserializeOwned + 'static>(&self, subject: &str) -> Result<T, Error> {
        // A node in another process takes the value as it is, which need not be parsed again.
        let mut same = Some(self.clone());
        if let Some(same) = (&mut same as &mut dyn Any).downcast_mut::<Option<T>>() {
            return Ok(same.take().expect("it was just set"));
        }
        T::deserialize(&self.0.value).map_err(|error| {
            Error::Invalid(format!(
                "the node cannot read the {subject} {self}: {error}"
            ))
        })
    }
}

/// Returns a hash that is equal in all processes, as checkpoints require.
///
/// A saved simulation draws its random choices from the hashes of its seeds, so the algorithm must never change.
pub(crate) fn stable_hash(value: &impl Hash) -> u64 {
    let mut hasher = SipHasher13::new();
    value.hash(&mut hasher);
    hasher.finish()
}

/// Returns the start of a text, without control characters.
#[must_use]
pub(crate) fn excerpt(text: &str) -> String {
    visible(&cut(text.chars().take(MAX_SHOWN + 1).collect(), MAX_SHOWN))
}

/// Deserializes a field whose null differs from its absence.
pub(crate) fn present<'de, D: Deserializer<'de>>(field: D) -> Result<Option<Json>, D::Error> {
    Json::deserialize(field).map(Some)
}

fn has_float(value: &Value) -> bool {
    match value {
        Value::Array(elements) => elements.iter().any(has_float),
        Value::Object(fields) => fields.values().any(has_float),
        scalar => scalar.is_f64(),
    }
}

fn map_scalars(value: &Value, replace: &dyn Fn(&Value) -> Option<Value>) -> Value {
    match value {
        Value::Array(elements) => elements.iter().map(|it| map_scalars(it, replace)).collect(),
        Value::Object(fields) => {
            let fields = fields.iter();
            (fields.map(|(name, it)| (name.clone(), map_scalars(it, replace)))).collect()
        }
        scalar => replace(scalar).unwrap_or_else(|| scalar.clone()),
    }
}

impl Deref for Json {
    type Target = Value;

    fn deref(&self) -> &Value {
        &self.0.value
    }
}

impl PartialEq for Json {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0) || self.0.hash == other.0.hash && self.text() == other.text()
    }
}

impl Eq for Json {}

impl Ord for Json {
    fn cmp(&self, other: &Self) -> Ordering {
        self.text().cmp(other.text())
    }
}

impl PartialOrd for Json {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Hash for Json {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        hasher.write_u64(self.0.hash);
    }
}

/// Writes the whole text, because the checker tells fair actions apart by `Debug`.
impl Debug for Json {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.text())
    }
}

/// Writes the start of the text.
impl Display for Json {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&excerpt(self.text()))
    }
}

impl Serialize for Json {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match &self.0.ordered {
            Some(ordered) => ordered.serialize(serializer),
            None => self.0.value.serialize(serializer),
        }
    }
}

impl<'de> Deserialize<'de> for Json {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Value::deserialize(deserializer).map(Json::new)
    }
}
