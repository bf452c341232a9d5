//! Typed access to the arguments of a trace's steps.

use std::borrow::Cow;
use std::fmt;
use std::ops::RangeInclusive;

use data_encoding::HEXLOWER;
use serde_json::{Map, Value};

use super::Flaw;
use super::line::kind;
use super::number::{INEXACT, whole};

/// A JSON object with typed accessors: a step's `args`, the header's `config`, or an object nested in them.
#[derive(Clone, Debug)]
pub struct Args<'a> {
    /// The object's path in errors: `args`, `args.append`, `args.mails[2]`.
    path: Cow<'static, str>,
    members: &'a Map<String, Value>,
}

/// A reader that records the members that are read, so that [`Args::exactly`] can reject all others.
#[derive(Debug)]
pub struct Exact<'a, 'b> {
    args: &'b Args<'a>,
    known: Vec<&'static str>,
}

impl<'a> Exact<'a, '_> {
    /// Reads the member `name` with `read`, and marks it as known.
    ///
    /// # Errors
    /// If `read` fails.
    pub fn read<T>(
        &mut self,
        name: &'static str,
        read: impl FnOnce(&Args<'a>, &str) -> Result<T, Flaw>,
    ) -> Result<T, Flaw> {
        self.known.push(name);
        read(self.args, name)
    }
}

/// Returns the member `name` of `object`, which must be an object.
pub(crate) fn object<'a>(
    object: &'a Map<String, Value>,
    name: &str,
    path: &str,
) -> Result<&'a Map<String, Value>, Flaw> {
    match object.get(name) {
        Some(Value::Object(members)) => Ok(members),
        Some(other) => Err(unexpected(path.into(), other, "an object")),
        None => Err(Flaw::of(path, "missing, expected an object")),
    }
}

/// Returns the start of a text that an error quotes.
pub fn excerpt(text: &str) -> Cow<'_, str> {
    const MAX_CHARS: usize = 100;
    match text.char_indices().nth(MAX_CHARS) {
        Some((end, _)) => format!("{}...", &text[..end]).into(),
        None => text.into(),
    }
}

fn unexpected(field: String, found: &Value, wanted: &str) -> Flaw {
    let found = match found {
        Value::Number(number) if number.is_f64() && number.as_f64() >= Some(INEXACT) => {
            format!("{number}, which is not exact with fraction or exponent")
        }
        Value::Number(number) => number.to_string(),
        other => kind(other).to_owned(),
    };
    Flaw::of(field, format!("{found}, expected {wanted}"))
}

/// An integer type that arguments can be read as.
pub trait Integer: TryFrom<i128> + PartialOrd + fmt::Display {}

impl<T: TryFrom<i128> + PartialOrd + fmt::Display> Integer for T {}

/// Returns the value as an integer, if it is one within the range.
fn within<T: Integer>(value: &Value, range: &RangeInclusive<T>) -> Option<T> {
    let number = T::try_from(whole(value.as_number()?)?).ok()?;
    range.contains(&number).then_some(number)
}

fn integer_of<T: fmt::Display>(range: &RangeInclusive<T>) -> String {
    format!("an integer from {} to {}", range.start(), range.end())
}

impl<'a> Args<'a> {
    /// Wraps an object's members. Errors refer to the object as `path`.
    pub fn new(path: impl Into<Cow<'static, str>>, members: &'a Map<String, Value>) -> Self {
        let path = path.into();
        Self { path, members }
    }

    /// Returns the path of the member `name`, as errors show it.
    pub fn field(&self, name: &str) -> String {
        format!("{}.{}", self.path, excerpt(name))
    }

    /// Creates a parse error for the member `name`.
    pub fn flaw(&self, name: &str, message: impl Into<String>) -> Flaw {
        Flaw::of(self.field(name), message)
    }

    /// Reads a required member with `read`, which returns `None` unless the member is `wanted`.
    fn get<T>(
        &self,
        name: &str,
        wanted: &str,
        read: impl FnOnce(&'a Value) -> Option<T>,
    ) -> Result<T, Flaw> {
        let Some(value) = self.members.get(name) else {
            return Err(self.flaw(name, format!("missing, expected {wanted}")));
        };
        read(value).ok_or_else(|| unexpected(self.field(name), value, wanted))
    }

    /// Reads a required string.
    ///
    /// # Errors
    /// If the member is missing or not a string.
    pub fn string(&self, name: &str) -> Result<&'a str, Flaw> {
        self.get(name, "a string", Value::as_str)
    }

    /// Reads a required member that is a string or null.
    ///
    /// # Errors
    /// If the member is missing or has another type.
    pub fn nullable_string(&self, name: &str) -> Result<Option<&'a str>, Flaw> {
        self.nullable(name, |args, name| {
            args.get(name, "a string or null", Value::as_str)
        })
    }

    /// Reads a string that may be absent or null.
    ///
    /// # Errors
    /// If the member has another type.
    pub fn optional_string(&self, name: &str) -> Result<Option<&'a str>, Flaw> {
        Ok(self.optional(name, Self::nullable_string)?.flatten())
    }

    /// Reads a required integer from 0 to 2^64-1.
    ///
    /// # Errors
    /// If the member is missing or not an integer in that range.
    pub fn u64(&self, name: &str) -> Result<u64, Flaw> {
        self.integer(name, 0..=u64::MAX)
    }

    /// Reads a required integer within `range`. It may be written `1`, `1.0` or `1e0`.
    ///
    /// # Errors
    /// If the member is missing or not an integer in the range.
    pub fn integer<T: Integer>(&self, name: &str, range: RangeInclusive<T>) -> Result<T, Flaw> {
        self.get(name, &integer_of(&range), |value| within(value, &range))
    }

    /// Reads a required list of integers within `range`.
    ///
    /// # Errors
    /// If the member is missing or not a list, or an item is not an integer in the range.
    pub fn integers<T: Integer>(
        &self,
        name: &str,
        range: RangeInclusive<T>,
    ) -> Result<Vec<T>, Flaw> {
        let items = format!("integers from {} to {}", range.start(), range.end());
        self.list(name, "a list of integers", &items, |item| {
            within(item, &range)
        })
    }

    /// Reads a required member with `read`, or returns `None` if it is null.
    ///
    /// # Errors
    /// If the member is missing, or `read` fails.
    pub fn nullable<T>(
        &self,
        name: &str,
        read: impl FnOnce(&Self, &str) -> Result<T, Flaw>,
    ) -> Result<Option<T>, Flaw> {
        match self.members.get(name) {
            Some(Value::Null) => Ok(None),
            _ => read(self, name).map(Some),
        }
    }

    /// Reads a member with `read`, or returns `None` if it is absent or null.
    ///
    /// # Errors
    /// If `read` fails.
    pub fn optional<T>(
        &self,
        name: &str,
        read: impl FnOnce(&Self, &str) -> Result<T, Flaw>,
    ) -> Result<Option<T>, Flaw> {
        match self.members.get(name) {
            None => Ok(None),
            Some(_) => self.nullable(name, read),
        }
    }

    /// Reads the object with `read`, and rejects any member that `read` did not read.
    ///
    /// # Errors
    /// If `read` fails, or else for the first unknown member.
    pub fn exactly<T>(
        &self,
        read: impl FnOnce(&mut Exact<'a, '_>) -> Result<T, Flaw>,
    ) -> Result<T, Flaw> {
        let known = Vec::new();
        let mut exact = Exact { args: self, known };
        let value = read(&mut exact)?;
        self.only(&exact.known)?;
        Ok(value)
    }

    /// Rejects any member that is not among the `known` ones.
    ///
    /// # Errors
    /// For the first unknown member. The error lists the known ones.
    pub fn only(&self, known: &[&str]) -> Result<(), Flaw> {
        let mut names = self.members.keys();
        let Some(name) = names.find(|name| !known.contains(&name.as_str())) else {
            return Ok(());
        };
        Err(match known {
            [] => self.flaw(name, "unknown, expected no member"),
            _ => self.flaw(name, format!("unknown, expected only {}", known.join(", "))),
        })
    }

    /// Reads a required boolean.
    ///
    /// # Errors
    /// If the member is missing or not a boolean.
    pub fn bool(&self, name: &str) -> Result<bool, Flaw> {
        self.get(name, "a boolean", Value::as_bool)
    }

    /// Reads an unsigned integer within `range` that may be absent or null.
    ///
    /// # Errors
    /// If the member has any other value.
    pub fn optional_u64(
        &self,
        name: &str,
        range: RangeInclusive<u64>,
    ) -> Result<Option<u64>, Flaw> {
        self.optional(name, |args, name| args.integer(name, range))
    }

    /// Reads all members as integers within `range`, in byte order of their names.
    ///
    /// # Errors
    /// If a member is not an integer in the range. The error names the object.
    pub fn all_integers(&self, range: RangeInclusive<i64>) -> Result<Vec<(&'a str, i64)>, Flaw> {
        self.all(&integer_of(&range), |value| within(value, &range))
    }

    /// Reads all members as strings, in byte order of their names.
    ///
    /// # Errors
    /// If a member is not a string. The error names the object.
    pub fn all_strings(&self) -> Result<Vec<(&'a str, &'a str)>, Flaw> {
        self.all("a string", Value::as_str)
    }

    /// Reads all members as objects, in byte order of their names.
    ///
    /// # Errors
    /// If a member is not an object. This error and those of the returned objects name the outer object.
    pub fn all_objects(&self) -> Result<Vec<(&'a str, Self)>, Flaw> {
        self.all("an object", |value| {
            Some(Self::new(self.path.clone(), value.as_object()?))
        })
    }

    fn all<T>(
        &self,
        wanted: &str,
        read: impl Fn(&'a Value) -> Option<T>,
    ) -> Result<Vec<(&'a str, T)>, Flaw> {
        let members = self.members.iter().map(|(name, value)| {
            let unread = || {
                let wanted = format!("{wanted} under \"{}\"", excerpt(name));
                unexpected(self.path.to_string(), value, &wanted)
            };
            Ok((name.as_str(), read(value).ok_or_else(unread)?))
        });
        members.collect()
    }

    /// Reads a required object.
    ///
    /// # Errors
    /// If the member is missing or not an object.
    pub fn object(&self, name: &str) -> Result<Self, Flaw> {
        let path = self.field(name);
        let members = object(self.members, name, &path)?;
        Ok(Self::new(path, members))
    }

    /// Reads an object that may be absent or null.
    ///
    /// # Errors
    /// If the member has another type.
    pub fn optional_object(&self, name: &str) -> Result<Option<Self>, Flaw> {
        self.optional(name, Self::object)
    }

    /// Reads a required list of objects. Errors refer to each object by its index, from 0.
    ///
    /// # Errors
    /// If the member is missing or not a list of objects.
    pub fn objects(&self, name: &str) -> Result<Vec<Self>, Flaw> {
        let objects = self.list(name, "a list of objects", "objects", Value::as_object)?;
        let objects = objects.into_iter().enumerate();
        Ok(objects
            .map(|(at, members)| Self::new(format!("{}[{at}]", self.field(name)), members))
            .collect())
    }

    /// Reads a required list of strings.
    ///
    /// # Errors
    /// If the member is missing or not a list of strings.
    pub fn strings(&self, name: &str) -> Result<Vec<&'a str>, Flaw> {
        self.list(name, "a list of strings", "strings", Value::as_str)
    }

    /// Reads a required list of pairs of integers from -2^63 to 2^63-1. Each pair is a list of two items.
    ///
    /// # Errors
    /// If the member is missing or not a list of such pairs.
    pub fn integer_pairs(&self, name: &str) -> Result<Vec<(i64, i64)>, Flaw> {
        let items = "pairs of integers from -9223372036854775808 to 9223372036854775807";
        let wanted = "a list of pairs of integers";
        let any = i64::MIN..=i64::MAX;
        self.list(name, wanted, items, |item| {
            match item.as_array()?.as_slice() {
                [first, second] => Some((within(first, &any)?, within(second, &any)?)),
                _ => None,
            }
        })
    }

    fn list<T>(
        &self,
        name: &str,
        wanted: &str,
        items: &str,
        read: impl Fn(&'a Value) -> Option<T>,
    ) -> Result<Vec<T>, Flaw> {
        let found = self.get(name, wanted, Value::as_array)?.iter().map(|item| {
            let unread =
                || unexpected(self.field(name), item, &format!("only {items} in the list"));
            read(item).ok_or_else(unread)
        });
        found.collect()
    }

    /// Reads a list of strings, or returns an empty list if the member is absent or null.
    ///
    /// # Errors
    /// If the member has any other value.
    pub fn optional_strings(&self, name: &str) -> Result<Vec<&'a str>, Flaw> {
        Ok(self.optional(name, Self::strings)?.unwrap_or_default())
    }

    /// Reads a required byte string, written as an even number of lower-case hex digits.
    ///
    /// # Errors
    /// If the member is missing or not such a string.
    pub fn hex(&self, name: &str) -> Result<Vec<u8>, Flaw> {
        self.decode(name, self.string(name)?)
    }

    /// Reads a required list of byte strings in hex.
    ///
    /// # Errors
    /// If the member is missing or not a list of such strings.
    pub fn hexes(&self, name: &str) -> Result<Vec<Vec<u8>>, Flaw> {
        let texts = self.strings(name)?.into_iter();
        texts.map(|text| self.decode(name, text)).collect()
    }

    /// Reads a required byte string of `N` bytes in hex.
    ///
    /// # Errors
    /// If the member is missing or not such a string.
    pub fn array<const N: usize>(&self, name: &str) -> Result<[u8; N], Flaw> {
        self.sized(name, self.string(name)?)
    }

    /// Reads a required list of byte strings in hex, of `N` bytes each.
    ///
    /// # Errors
    /// If the member is missing or not a list of such strings.
    pub fn arrays<const N: usize>(&self, name: &str) -> Result<Vec<[u8; N]>, Flaw> {
        let texts = self.strings(name)?.into_iter();
        texts.map(|text| self.sized(name, text)).collect()
    }

    fn sized<const N: usize>(&self, name: &str, text: &str) -> Result<[u8; N], Flaw> {
        let bytes = self.decode(name, text)?;
        bytes.try_into().map_err(|bytes: Vec<u8>| {
            let message = format!("{} bytes, expected {N}", bytes.len());
            self.flaw(name, message)
        })
    }

    fn decode(&self, name: &str, text: &str) -> Result<Vec<u8>, Flaw> {
        HEXLOWER.decode(text.as_bytes()).map_err(|_| {
            let wanted = "an even number of lower-case hex digits";
            self.flaw(name, format!("\"{}\", expected {wanted}", excerpt(text)))
        })
    }

    /// Reads a required string, and returns the value that `choices` maps it to.
    ///
    /// # Errors
    /// If the member is missing or not among `choices`.
    pub fn choice<T: Copy>(&self, name: &str, choices: &[(&str, T)]) -> Result<T, Flaw> {
        let text = self.string(name)?;
        choices
            .iter()
            .find(|(choice, _)| *choice == text)
            .map(|(_, value)| *value)
            .ok_or_else(|| {
                let names: Vec<&str> = choices.iter().map(|(choice, _)| *choice).collect();
                let names = names.join(", ");
                self.flaw(
                    name,
                    format!("\"{}\", expected one of {names}", excerpt(text)),
                )
            })
    }

    /// Reads a string that may be absent or null, and returns the value that `choices` maps it to.
    ///
    /// # Errors
    /// If the member has a value that is not among `choices`.
    pub fn optional_choice<T: Copy>(
        &self,
        name: &str,
        choices: &[(&str, T)],
    ) -> Result<Option<T>, Flaw> {
        self.optional(name, |args, name| args.choice(name, choices))
    }

    /// Returns the parse error for a step whose operation is not in the vocabulary.
    pub fn unknown_op(op: &str) -> Flaw {
        let op = excerpt(op);
        Flaw::of("op", format!("\"{op}\" is not an operation of this system"))
    }
}
