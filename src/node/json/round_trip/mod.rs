//! Refuses the values of a node in Rust that JSON would change.
//!
//! The values need not implement `PartialEq`, so a value is compared with its decoded copy by [`Shape`].

mod saved;
mod shape;

use std::any::{Any, TypeId, type_name};
use std::cell::RefCell;
use std::hash::BuildHasher;
use std::mem::discriminant;
use std::sync::Arc;

use concord_search::panics::catch_panic;
use foldhash::fast::FixedState;
use foldhash::{HashMap, HashSet};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

pub(crate) use self::saved::SavedValues;
use self::shape::{Change, Recorder, Shape};
use crate::Error;
use crate::json::Json;

/// The maximum sizes of the two caches. An original is as large as its value.
const MAX_INTACT: usize = 1 << 14;
const MAX_ORIGINALS: usize = 1 << 8;

thread_local! {
    /// The signatures of recent values that JSON has kept.
    static INTACT: RefCell<HashSet<(Signature, Usage)>> = RefCell::default();
    static ORIGINALS: RefCell<HashMap<Signature, Arc<Original>>> = RefCell::default();
}

/// The way in which a check uses a value's JSON.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
pub(crate) enum Usage {
    /// No verdict depends on the conversion.
    #[default]
    Unread,
    /// A consistency level gives the JSON its meaning, whatever the type is.
    Interpreted,
    /// A property compares the JSON, so no other value may have that JSON. Its infinite numbers are
    /// [marked](super::infinity::Marked).
    Compared,
    /// A handler or a predicate gets the decoded value.
    Decoded,
}

/// The usage of each kind of value. The default suits a program, whose values already are JSON.
#[derive(Clone, Copy, Default)]
pub(crate) struct Usages {
    pub(crate) offered_calls: Usage,
    pub(crate) replies: Usage,
    pub(crate) views: Usage,
}

/// A summary of a value that is cheap to compute. Values with equal signatures have equal shapes.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct Signature {
    type_id: TypeId,
    /// A hash of the outermost variant, which an untagged enum hides from a serializer.
    variant: u64,
    shape: u64,
}

impl Signature {
    fn of<T: Serialize>(value: &T) -> Self {
        Signature {
            type_id: typeid::of::<T>(),
            variant: FixedState::default().hash_one(discriminant(value)),
            shape: Recorder::signature(value),
        }
    }
}

/// The description of a value before its conversion to JSON.
pub(crate) struct Original {
    signature: Signature,
    type_name: &'static str,
    shape: Shape,
    /// Describes a decoded copy, if that has the type of this value.
    describe: fn(&dyn Any) -> Option<Arc<Original>>,
}

impl Original {
    pub(crate) fn of<T: Serialize>(value: &T) -> Arc<Self> {
        let signature = Signature::of(value);
        Original::cached(signature, &|| Original {
            signature,
            type_name: type_name::<T>(),
            shape: Recorder::shape(value),
            describe: Original::of_any::<T>,
        })
    }

    fn cached(signature: Signature, create: &dyn Fn() -> Self) -> Arc<Self> {
        ORIGINALS.with_borrow_mut(|known| {
            if known.len() == MAX_ORIGINALS {
                known.clear();
            }
            Arc::clone(known.entry(signature).or_insert_with(|| Arc::new(create())))
        })
    }

    #[allow(
        unsafe_code,
        reason = "`downcast_ref` needs `T: 'static`, which `Context::save` does not require"
    )]
    fn of_any<T: Serialize>(copy: &dyn Any) -> Option<Arc<Self>> {
        if copy.type_id() != typeid::of::<T>() {
            return None;
        }
        // SAFETY: The copy's type is `T` with all lifetimes `'static`. An implementation of `Serialize` for shorter
        // lifetimes is generic over them, so it also applies to the copy. The result borrows nothing.
        let copy = unsafe { &*std::ptr::from_ref(copy).cast::<T>() };
        Some(Original::of(copy))
    }

    /// Checks that the value is unchanged if its JSON is read as a `T`. `subject` names it in the error.
    pub(crate) fn check_as<T: DeserializeOwned + 'static>(
        &self,
        json: &Json,
        subject: &str,
    ) -> Result<(), Error> {
        let copy = decode::<T>(json).and_then(|copy| (self.describe)(&copy));
        self.check_copy(copy.as_deref(), json, subject, Usage::Decoded)
    }

    /// Checks a value that is never decoded.
    pub(crate) fn check_nulls(
        &self,
        json: &Json,
        subject: &str,
        usage: Usage,
    ) -> Result<(), Error> {
        self.check_copy(None, json, subject, usage)
    }

    /// Compares the value with a copy of its own type. Without one, only the parts that become null are known to change.
    fn check_copy(
        &self,
        copy: Option<&Self>,
        json: &Json,
        subject: &str,
        usage: Usage,
    ) -> Result<(), Error> {
        let change = copy.map_or_else(|| self.shape.lost_to_null(usage), |copy| self.change(copy));
        let Some(change) = change else {
            return Ok(());
        };
        Err(Error::Invalid(format!(
            "JSON changes the {subject} {json} of type `{}`: {change}\n  use a type whose values all differ in JSON, such as an enum with tags",
            self.type_name
        )))
    }

    fn change(&self, copy: &Self) -> Option<Change> {
        if self.signature == copy.signature {
            return None;
        }
        // The variants of a `Cow` stand for one value.
        let has_other_variant = self.signature.variant != copy.signature.variant
            && !self.type_name.starts_with("alloc::borrow::Cow<");
        let other_variant = has_other_variant.then(|| Change::new(&"its variant", &"another one"));
        self.shape.change(&copy.shape).or(other_variant)
    }
}

/// Checks that JSON keeps as much of a value as its usage needs. `subject` names it in the error.
pub(crate) fn check<T: Serialize + DeserializeOwned>(
    value: &T,
    json: &Json,
    subject: &str,
    usage: Usage,
) -> Result<(), Error> {
    if usage == Usage::Unread {
        return Ok(());
    }
    let signature = Signature::of(value);
    check_once((signature, usage), &|| {
        let copy = decode::<T>(json);
        if copy.as_ref().map(Signature::of) == Some(signature) {
            return Ok(());
        }
        let is_relevant = |copy: &T| match usage {
            Usage::Unread | Usage::Interpreted => false,
            // An untagged enum would read the mark back as a string.
            Usage::Compared if json.has_infinity() => false,
            Usage::Compared => serde_json::to_value(copy).is_ok_and(|again| again == **json),
            Usage::Decoded => true,
        };
        let copy = copy.filter(is_relevant).as_ref().map(Original::of);
        Original::of(value).check_copy(copy.as_deref(), json, subject, usage)
    })
}

/// Runs a check unless it has recently passed for this signature. Decoding every value would slow walks down.
fn check_once(key: (Signature, Usage), check: &dyn Fn() -> Result<(), Error>) -> Result<(), Error> {
    if INTACT.with_borrow(|intact| intact.contains(&key)) {
        return Ok(());
    }
    check()?;
    INTACT.with_borrow_mut(|intact| {
        if intact.len() == MAX_INTACT {
            intact.clear();
        }
        intact.insert(key);
    });
    Ok(())
}

/// Returns the decoded copy of a value. A failure is reported only where a handler or a predicate needs the copy.
fn decode<T: DeserializeOwned>(json: &Value) -> Option<T> {
    catch_panic(|| T::deserialize(json).ok()).ok()?
}
