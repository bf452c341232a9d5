//! Pairs each number, string and length in the `Debug` text of one state with a write of its `Hash`.
//!
//! Names and discriminants are only collected, because one state does not always show which names are variants.

use std::fmt::{self, Display};
use std::hash::Hash;

use super::text::TOO_DEEP;
use super::variants::{Name, Run, TOO_MANY_WRITES};
use super::writes::Write;
use crate::fingerprint::hash;
use crate::readable::debug::{Group, Part, unquoted};

/// The deepest nesting that is compared. Each level takes stack, and scans its text once more.
const MAX_DEPTH: usize = 64;

/// Compares the text with the writes, and returns the names and discriminants that remain to be checked.
pub(super) fn compare(text: &str, writes: &[Write]) -> Result<Vec<Run>, String> {
    let mut matcher = Matcher {
        writes,
        names: Vec::new(),
        runs: Vec::new(),
    };
    let mut result = matcher.value(text, Path::default());
    if result.is_ok() && matcher.take().is_some() {
        result = Err(TOO_MANY_WRITES.into());
    }
    // An enum that writes an integer for its variant shifts the later writes. Blame it, and not the next field.
    for run in &matcher.runs {
        run.variants(|name| name.is_variant)?;
    }
    result.map(|()| matcher.runs)
}

/// The way from the state to one of its values.
#[derive(Clone, Copy, Default)]
struct Path<'a> {
    place: u64,
    depth: usize,
    /// The innermost named field.
    field: Option<&'a str>,
    /// The innermost name of a struct or variant, which errors use if no field has a name.
    owner: Option<&'a str>,
}

impl Path<'_> {
    fn child(self, step: impl Hash) -> Self {
        Path {
            place: hash(&(self.place, step)),
            depth: self.depth + 1,
            ..self
        }
    }

    fn require(self, is_written: bool) -> Result<(), String> {
        if !is_written {
            return Err(format!("it omits or changes {self}"));
        }
        Ok(())
    }
}

impl Display for Path<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.field, self.owner) {
            (Some(field), _) => write!(f, "the field `{field}`"),
            (None, Some(owner)) => write!(f, "a field of `{owner}`"),
            (None, None) => write!(f, "a part of the state"),
        }
    }
}

struct Matcher<'a> {
    /// The writes that have no counterpart in the text yet.
    writes: &'a [Write],
    /// The names since the last write that was taken.
    names: Vec<Name>,
    runs: Vec<Run>,
}

impl<'a> Matcher<'a> {
    /// Takes the next write that is not a discriminant, which ends a run.
    fn take(&mut self) -> Option<&'a Write> {
        let mut run = Run {
            names: std::mem::take(&mut self.names),
            discriminants: Vec::new(),
        };
        while let [Write::Discriminant(discriminant), rest @ ..] = self.writes {
            run.discriminants.push(*discriminant);
            self.writes = rest;
        }
        if !run.names.is_empty() || !run.discriminants.is_empty() {
            self.runs.push(run);
        }
        self.writes.split_off_first()
    }

    fn expect(&mut self, write: Write, path: Path<'_>) -> Result<(), String> {
        path.require(self.take() == Some(&write))
    }

    fn value(&mut self, text: &str, path: Path<'_>) -> Result<(), String> {
        if path.depth > MAX_DEPTH {
            return Err(TOO_DEEP.into());
        }
        let Some(group) = Group::read(text) else {
            return self.scalar(text, path);
        };
        let has_keys = group.parts.iter().any(|part| part.key.is_some());
        match (group.head, group.open) {
            ("", b'[') if !has_keys => self.list(&group.parts, path),
            ("", b'{') => self.set_or_map(&group.parts, path),
            ("", b'(') if !has_keys => self.fields(&group, path),
            (name, b'(') if is_identifier(name) && !has_keys => self.named(&group, path),
            (name, b'{') if is_identifier(name) && group.is_keyed() => self.named(&group, path),
            _ => Err(not_derived(text, path)),
        }
    }

    fn named(&mut self, group: &Group<'_>, path: Path<'_>) -> Result<(), String> {
        let is_variant = matches!(group.head, "Some" | "Ok" | "Err");
        self.push_name(group.head, is_variant, path);
        let owner = Some(group.head);
        self.fields(group, Path { owner, ..path })
    }

    fn push_name(&mut self, text: &str, is_variant: bool, path: Path<'_>) {
        self.names.push(Name {
            text: text.into(),
            place: path.place,
            is_variant,
            location: path.to_string(),
        });
    }

    fn fields(&mut self, group: &Group<'_>, path: Path<'_>) -> Result<(), String> {
        for (position, part) in group.parts.iter().enumerate() {
            let field = part.key.or(path.field);
            let child = path.child((group.head, position));
            self.value(part.value, Path { field, ..child })?;
        }
        Ok(())
    }

    fn list(&mut self, elements: &[Part<'_>], path: Path<'_>) -> Result<(), String> {
        self.expect(Write::Usize(elements.len()), path)?;
        // A slice of integers writes its memory at once.
        if let [Write::Bytes(bytes), rest @ ..] = self.writes
            && elements
                .first()
                .is_some_and(|first| integer(first.value).is_some())
        {
            self.writes = rest;
            return path.require(is_memory_of(bytes, elements));
        }
        let path = path.child("element");
        elements
            .iter()
            .try_for_each(|element| self.value(element.value, path))
    }

    fn set_or_map(&mut self, entries: &[Part<'_>], path: Path<'_>) -> Result<(), String> {
        // Without a length, an element can move to an adjacent set and leave the writes as they are.
        if self.take() != Some(&Write::Usize(entries.len())) {
            return Err(format!(
                "a set or map in {path} is hashed without its length, as stateright's hashable sets are"
            ));
        }
        for entry in entries {
            if let Some(key) = entry.key {
                self.value(key, path.child("key"))?;
            }
            self.value(entry.value, path.child("element"))?;
        }
        Ok(())
    }

    fn scalar(&mut self, text: &str, path: Path<'_>) -> Result<(), String> {
        if integer(text).is_some() {
            path.require(self.take().is_some_and(|write| write.is_integer(text)))
        } else if let Ok(flag) = text.parse::<bool>() {
            self.expect(Write::Unsigned(flag.into()), path)
        } else if is_identifier(text) {
            self.unit(text, path);
            Ok(())
        } else if text.starts_with("PhantomData<") && text.ends_with('>') {
            Ok(())
        } else if text.starts_with('"')
            && let Some(string) = unquoted(text)
        {
            if !string.is_empty() {
                self.expect(Write::Bytes(string.into_bytes()), path)?;
            }
            // A string ends with a byte that UTF-8 never uses.
            self.expect(Write::Unsigned(0xff), path)
        } else if let Some(character) = unquoted(text).and_then(|it| it.parse::<char>().ok()) {
            self.expect(Write::Unsigned(character.into()), path)
        } else {
            self.range(text, path)
        }
    }

    /// Matches a name without fields.
    fn unit(&mut self, name: &str, path: Path<'_>) {
        let ordering = match name {
            "Less" => Some(Write::I8(-1)),
            "Equal" => Some(Write::I8(0)),
            "Greater" => Some(Write::I8(1)),
            _ => None,
        };
        let is_value = |write: &&Write| !matches!(write, Write::Discriminant(_));
        // Each name since the last value accounts for one discriminant at most.
        let mut ahead = self.writes.iter().take(self.names.len() + 1);
        if ordering.is_some_and(|ordering| ahead.find(is_value) == Some(&ordering)) {
            self.take();
        } else {
            // A unit struct writes nothing, but then looks exactly like an omitted enum that has not changed yet.
            self.push_name(name, true, path);
        }
    }

    fn range(&mut self, text: &str, path: Path<'_>) -> Result<(), String> {
        // Dots alone stand for fields that `Debug` hides.
        let Some((start, end)) = text.split_once("..").filter(|_| text != "..") else {
            return Err(not_derived(text, path));
        };
        let inclusive_end = end.strip_prefix('=');
        for bound in [start, inclusive_end.unwrap_or(end)] {
            if !bound.is_empty() {
                self.value(bound, path.child("bound"))?;
            }
        }
        // A `RangeInclusive` also writes whether it is exhausted.
        if inclusive_end.is_some() && !start.is_empty() {
            self.expect(Write::Unsigned(0), path)?;
        }
        Ok(())
    }
}

fn not_derived(text: &str, path: Path<'_>) -> String {
    match path.field {
        Some(_) => format!("`Debug` is not derived in {path}"),
        None => format!(
            "`Debug` is not derived near `{:.40}`",
            text.lines().next().unwrap_or(text)
        ),
    }
}

fn is_identifier(text: &str) -> bool {
    text.starts_with(|first: char| first.is_alphabetic() || first == '_')
        && text.chars().all(|it| it.is_alphanumeric() || it == '_')
}

/// Parses an integer of any type into its bits, with the sign extended.
fn integer(text: &str) -> Option<u128> {
    let signed = || text.parse().ok().map(i128::cast_unsigned);
    text.parse().ok().or_else(signed)
}

/// Returns whether `bytes` holds all of `elements`, which is not empty, as integers of one size.
fn is_memory_of(bytes: &[u8], elements: &[Part<'_>]) -> bool {
    let size = bytes.len() / elements.len();
    if !matches!(size, 1 | 2 | 4 | 8 | 16) || size * elements.len() != bytes.len() {
        return false;
    }
    bytes.chunks(size).zip(elements).all(|(bytes, element)| {
        let mut extended = [if element.value.starts_with('-') {
            0xff
        } else {
            0
        }; 16];
        extended[..size].copy_from_slice(bytes);
        if cfg!(target_endian = "big") {
            extended[..size].reverse();
        }
        integer(element.value) == Some(u128::from_le_bytes(extended))
    })
}
