//! Records the types, variants and fields that a value passes to a serializer. JSON keeps only some of them.

use std::fmt::{self, Display};
use std::hash::{BuildHasher, Hash, Hasher};

use foldhash::fast::{FixedState, FoldHasher};
use serde::{Serialize, Serializer, ser};

use super::Usage;

const NONE: &str = "None";
const SOME: &str = "Some";
const UNIT: &str = "()";
const LIST: &str = "a list";
const MAP: &str = "a map";
const NAN: &str = "NaN";
const INFINITY: &str = "infinity";
const NEGATIVE_INFINITY: &str = "-infinity";

/// The structure of a value in serde's data model, without its numbers and strings.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Shape {
    /// The step from the parent to this part.
    place: Place,
    name: &'static str,
    variant: Option<&'static str>,
    parts: Vec<Shape>,
}

#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
enum Place {
    /// The content of an option or a newtype, which JSON does not wrap.
    #[default]
    Inner,
    Field(&'static str),
    Element,
    Key,
}

/// A part of a value that JSON changes.
pub(super) struct Change {
    path: String,
    before: String,
    after: String,
}

impl Shape {
    /// Returns the first part that JSON turns into null, although it is neither `None` nor a unit.
    pub(super) fn lost_to_null(&self, usage: Usage) -> Option<Change> {
        let is_lost = match self.name {
            SOME | NAN => self.is_null(usage),
            // No call can write an infinite number, so to a consistency level it stands for a missing value.
            INFINITY | NEGATIVE_INFINITY => usage == Usage::Decoded,
            _ => false,
        };
        if is_lost {
            return Some(Change::new(self, &"null"));
        }
        let mut parts = self.parts.iter();
        parts.find_map(|part| Some(part.lost_to_null(usage)?.within(part.place)))
    }

    /// Returns the first part that has another type or other fields in a decoded copy.
    ///
    /// A field with `skip_deserializing` returns as its default in any format. So another tagged variant, another length
    /// or a `None` that JSON has not caused is no change.
    pub(super) fn change(&self, copy: &Shape) -> Option<Change> {
        if (self.name, copy.name) == (SOME, NONE) && !self.is_null(Usage::Decoded) {
            return None;
        }
        if self.name != copy.name {
            return Some(Change::new(self, copy));
        }
        let is_collection = matches!(self.name, LIST | MAP);
        let is_reset =
            self.parts.len() != copy.parts.len() && (self.name == LIST || copy.parts.is_empty());
        if self.variant != copy.variant || is_collection && is_reset {
            return None;
        }
        if !self.places().eq(copy.places()) {
            return Some(Change::new(self, copy));
        }
        let change = first_change(&self.parts, &copy.parts)?;
        if is_collection {
            // A hash table returns in another order.
            return first_change(&self.sorted().parts, &copy.sorted().parts);
        }
        Some(change)
    }

    fn places(&self) -> impl Iterator<Item = Place> {
        self.parts.iter().map(|part| part.place)
    }

    fn sorted(&self) -> Shape {
        let mut parts = Vec::from_iter(self.parts.iter().map(Shape::sorted));
        if matches!(self.name, LIST | MAP) {
            parts.sort_unstable();
        }
        Shape { parts, ..*self }
    }

    fn is_null(&self, usage: Usage) -> bool {
        match &self.parts[..] {
            [part] => self.variant.is_none() && part.place == Place::Inner && part.is_null(usage),
            _ if matches!(self.name, INFINITY | NEGATIVE_INFINITY) => usage != Usage::Compared,
            _ => matches!(self.name, NONE | UNIT | NAN),
        }
    }
}

fn first_change(parts: &[Shape], copies: &[Shape]) -> Option<Change> {
    let mut pairs = parts.iter().zip(copies);
    pairs.find_map(|(part, copy)| Some(part.change(copy)?.within(part.place)))
}

impl Display for Shape {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)?;
        if let Some(variant) = self.variant {
            write!(f, "::{variant}")?;
        }
        match self.places().next() {
            Some(Place::Inner) => write!(f, "({})", self.parts[0]),
            Some(Place::Field(_)) => {
                let fields = Vec::from_iter(self.places().map(|place| place.to_string()));
                write!(f, " with {}", fields.join(", "))
            }
            Some(Place::Key) => write!(f, " of size {}", self.parts.len() / 2),
            Some(Place::Element) | None => Ok(()),
        }
    }
}

impl Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Place::Inner => Ok(()),
            Place::Field(name) => write!(f, ".{name}"),
            Place::Element => f.write_str("[_]"),
            Place::Key => f.write_str(".keys()"),
        }
    }
}

impl Change {
    pub(super) fn new(before: &dyn Display, after: &dyn Display) -> Self {
        Change {
            path: String::new(),
            before: before.to_string(),
            after: after.to_string(),
        }
    }

    fn within(mut self, place: Place) -> Self {
        self.path.insert_str(0, &place.to_string());
        self
    }
}

impl Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.path.is_empty() {
            write!(f, "at `{}`, ", self.path)?;
        }
        write!(f, "{} becomes {}", self.before, self.after)
    }
}

/// A serializer that hashes a value's shape without allocating, and builds the shape only on request.
pub(super) struct Recorder {
    hasher: FoldHasher<'static>,
    /// The part that is being serialized, if the shape is wanted.
    current: Option<Shape>,
}

type Recorded<T = ()> = Result<T, fmt::Error>;

impl Recorder {
    /// Returns a hash of the shape, and of the contents by which an untagged enum selects its variant: the strings and
    /// the ranges of the integers. It is valid only in this process.
    pub(super) fn signature(value: &impl Serialize) -> u64 {
        Recorder::record(value, None).hasher.finish()
    }

    pub(super) fn shape(value: &impl Serialize) -> Shape {
        let recorder = Recorder::record(value, Some(Shape::default()));
        recorder.current.unwrap_or_default()
    }

    fn record(value: &impl Serialize, current: Option<Shape>) -> Self {
        let hasher = FixedState::default().build_hasher();
        let mut recorder = Recorder { hasher, current };
        // The conversion to JSON reports a value that cannot be serialized.
        _ = value.serialize(&mut recorder);
        recorder
    }

    #[inline]
    fn hash_name(&mut self, name: &'static str) {
        // The address is faster to hash than the text.
        self.hasher.write_usize(name.as_ptr().addr());
        self.hasher.write_usize(name.len());
    }

    #[inline]
    fn named(&mut self, name: &'static str) -> &mut Self {
        self.hash_name(name);
        if let Some(shape) = &mut self.current {
            shape.name = name;
        }
        self
    }

    #[inline]
    fn variant(&mut self, name: &'static str, variant: &'static str) -> &mut Self {
        self.hash_name(variant);
        if let Some(shape) = &mut self.current {
            shape.variant = Some(variant);
        }
        self.named(name)
    }

    fn scalar(&mut self, name: &'static str, content: impl Hash) -> Recorded {
        content.hash(&mut self.named(name).hasher);
        Ok(())
    }

    fn float(&mut self, name: &'static str, value: f64) -> Recorded {
        let name = match value {
            f64::INFINITY => INFINITY,
            f64::NEG_INFINITY => NEGATIVE_INFINITY,
            _ if value.is_nan() => NAN,
            _ => name,
        };
        self.scalar(name, ())
    }

    fn part<T: Serialize + ?Sized>(&mut self, place: Place, value: &T) -> Recorded {
        if let Place::Field(name) = place {
            self.hash_name(name);
        }
        let parent = self.current.as_mut().map(std::mem::take);
        value.serialize(&mut *self)?;
        if let Some(parent) = parent {
            self.return_to(parent, place);
        }
        Ok(())
    }

    fn return_to(&mut self, mut parent: Shape, place: Place) {
        let part = self.current.take().unwrap_or_default();
        parent.parts.push(Shape { place, ..part });
        self.current = Some(parent);
    }

    #[inline]
    fn close(&mut self) -> Recorded {
        self.hasher.write_u8(0);
        Ok(())
    }
}

/// Returns a number that is equal for two integers only if they fit into the same integer types.
#[inline]
fn range(value: i128) -> u8 {
    let magnitude = if value < 0 { !value } else { value };
    let bits = (i128::BITS - magnitude.leading_zeros()).max(1) as u8;
    2 * (bits / 8 + bits.div_ceil(8)) + u8::from(value < 0)
}

macro_rules! integers {
    ($($method:ident: $type:ty),*) => {$(
        #[inline]
        fn $method(self, value: $type) -> Recorded {
            self.scalar(stringify!($type), range(value.into()))
        }
    )*};
}

impl Serializer for &mut Recorder {
    type Ok = ();
    type Error = fmt::Error;
    type SerializeSeq = Self;
    type SerializeTuple = Self;
    type SerializeTupleStruct = Self;
    type SerializeTupleVariant = Self;
    type SerializeMap = Self;
    type SerializeStruct = Self;
    type SerializeStructVariant = Self;

    integers!(serialize_i8: i8, serialize_i16: i16, serialize_i32: i32, serialize_i64: i64);
    integers!(serialize_u8: u8, serialize_u16: u16, serialize_u32: u32, serialize_u64: u64);

    fn serialize_i128(self, value: i128) -> Recorded {
        self.scalar("i128", range(value))
    }

    fn serialize_u128(self, value: u128) -> Recorded {
        self.scalar("u128", range(value.try_into().unwrap_or(i128::MAX)))
    }

    fn serialize_bool(self, _: bool) -> Recorded {
        self.scalar("bool", ())
    }

    fn serialize_f32(self, value: f32) -> Recorded {
        self.float("f32", value.into())
    }

    fn serialize_f64(self, value: f64) -> Recorded {
        self.float("f64", value)
    }

    fn serialize_char(self, value: char) -> Recorded {
        self.scalar("char", value)
    }

    fn serialize_str(self, value: &str) -> Recorded {
        self.scalar("a string", value)
    }

    fn serialize_bytes(self, value: &[u8]) -> Recorded {
        self.scalar("bytes", value.len())
    }

    fn serialize_none(self) -> Recorded {
        self.scalar(NONE, ())
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Recorded {
        self.named(SOME).part(Place::Inner, value)
    }

    fn serialize_unit(self) -> Recorded {
        self.scalar(UNIT, ())
    }

    fn serialize_unit_struct(self, name: &'static str) -> Recorded {
        self.serialize_newtype_struct(name, &())
    }

    fn serialize_unit_variant(self, name: &'static str, _: u32, variant: &'static str) -> Recorded {
        self.variant(name, variant).close()
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(
        self,
        name: &'static str,
        value: &T,
    ) -> Recorded {
        self.named(name).part(Place::Inner, value)
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        name: &'static str,
        _: u32,
        variant: &'static str,
        value: &T,
    ) -> Recorded {
        self.variant(name, variant).part(Place::Inner, value)
    }

    fn serialize_seq(self, _: Option<usize>) -> Recorded<Self> {
        Ok(self.named(LIST))
    }

    fn serialize_tuple(self, _: usize) -> Recorded<Self> {
        Ok(self.named("a tuple"))
    }

    fn serialize_tuple_struct(self, name: &'static str, _: usize) -> Recorded<Self> {
        Ok(self.named(name))
    }

    fn serialize_tuple_variant(
        self,
        name: &'static str,
        _: u32,
        variant: &'static str,
        _: usize,
    ) -> Recorded<Self> {
        Ok(self.variant(name, variant))
    }

    fn serialize_map(self, _: Option<usize>) -> Recorded<Self> {
        Ok(self.named(MAP))
    }

    fn serialize_struct(self, name: &'static str, _: usize) -> Recorded<Self> {
        Ok(self.named(name))
    }

    fn serialize_struct_variant(
        self,
        name: &'static str,
        _: u32,
        variant: &'static str,
        _: usize,
    ) -> Recorded<Self> {
        Ok(self.variant(name, variant))
    }
}

/// Implements one of serde's traits for the parts of a value, given the place that each method fills.
macro_rules! compound {
    ($trait:ident, $($method:ident($($name:ident)?) => $place:expr),+) => {
        impl ser::$trait for &mut Recorder {
            type Ok = ();
            type Error = fmt::Error;

            $(fn $method<T: Serialize + ?Sized>(&mut self, $($name: &'static str,)? value: &T) -> Recorded {
                self.part($place, value)
            })+

            fn end(self) -> Recorded {
                self.close()
            }
        }
    };
}

compound!(SerializeSeq, serialize_element() => Place::Element);
compound!(SerializeTuple, serialize_element() => Place::Element);
compound!(SerializeTupleStruct, serialize_field() => Place::Element);
compound!(SerializeTupleVariant, serialize_field() => Place::Element);
compound!(SerializeMap, serialize_key() => Place::Key, serialize_value() => Place::Element);
compound!(SerializeStruct, serialize_field(name) => Place::Field(name));
compound!(SerializeStructVariant, serialize_field(name) => Place::Field(name));
