//! Errors in a model that are detected deep inside a search.
//!
//! They unwind, so that the search loop needs no error path. The payload is a string, as that of any panic.

use std::any::Any;
use std::fmt::Display;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};

use super::error::SearchError;
use super::watch;

const INVALID: &str = "invalid model: ";
const PANICKED: &str = "the model panicked in ";

/// The beginning of the message with which a model panics once a loop has exceeded its bound.
pub const ENDLESS: &str = "a loop exceeds its bound: ";

/// Returns whether a panic or an error comes from a loop that has exceeded its bound.
#[must_use]
pub fn is_endless(message: &str) -> bool {
    message.contains(ENDLESS)
}

/// Aborts the search by unwinding, with the reason why the model cannot be checked.
pub fn refuse(why: impl Display) -> ! {
    resume_unwind(Box::new(format!("{INVALID}{why}")))
}

/// Ends the running check with an error instead of a verdict. Call it from a model that cannot continue, for example
/// because a process that it drives has failed. It unwinds, so the program must not abort on panics.
pub fn abort_check(why: impl Display) -> ! {
    refuse(why)
}

/// Returns the reason in a panic message from [`refuse`], or `None` for any other message.
pub fn refusal(message: &str) -> Option<&str> {
    message.strip_prefix(INVALID)
}

/// Runs `call`, which executes the user's model. A panic in it is reported as a panic in the model's `part`.
pub fn in_model<T>(part: &str, call: impl FnOnce() -> T) -> T {
    watch::beat();
    catch_unwind(AssertUnwindSafe(call)).unwrap_or_else(|panic| attribute(part, panic))
}

/// Runs `call`, and converts a panic that the model caused into an error. Other panics keep unwinding.
pub fn catch_mistake<T>(call: impl FnOnce() -> T) -> Result<T, SearchError> {
    let error = |panic: Box<dyn Any + Send>| {
        SearchError::of_panic(&*panic).unwrap_or_else(|| resume_unwind(panic))
    };
    catch_unwind(AssertUnwindSafe(call)).map_err(error)
}

fn attribute(part: &str, panic: Box<dyn Any + Send>) -> ! {
    resume_unwind(match SearchError::of_panic(&*panic) {
        Some(_) => panic,
        None => Box::new(format!("{PANICKED}{part}: {}", panic_message(&*panic))),
    })
}

/// Returns the text of a panic's payload.
pub fn panic_message(panic: &(dyn Any + Send)) -> String {
    let text = panic.downcast_ref::<String>().map(String::as_str);
    let text = text.or_else(|| panic.downcast_ref::<&str>().copied());
    text.unwrap_or("without a message").to_owned()
}

impl SearchError {
    /// Returns the error behind a panic that the model caused. For `concord-cli`; not part of the public API.
    #[doc(hidden)]
    pub fn of_panic(panic: &(dyn Any + Send)) -> Option<Self> {
        let message = panic.downcast_ref::<String>()?;
        let why = refusal(message).or(message.starts_with(PANICKED).then_some(message))?;
        Some(Self::invalid(why))
    }

    /// Creates the error for a model that cannot be checked.
    #[doc(hidden)]
    pub fn invalid(why: impl Into<String>) -> Self {
        SearchError::Invalid { why: why.into() }
    }
}
