//! The run-time switches of the mutants. An environment variable enables one of them.

use std::cell::Cell;
use std::env;
use std::fs::OpenOptions;
use std::io::Write;
use std::sync::atomic::{AtomicU8, Ordering};

const UNKNOWN: u8 = 0;
const OFF: u8 = 1;
const ON: u8 = 2;

static SWITCHES: [AtomicU8; MUTANTS] = [const { AtomicU8::new(UNKNOWN) }; MUTANTS];

/// Returns whether this mutant is enabled.
#[inline]
pub fn is(number: usize) -> bool {
    match SWITCHES[number].load(Ordering::Relaxed) {
        OFF => false,
        ON => true,
        _ => first(number),
    }
}

/// Initializes a mutant's switch from the environment, and records that the mutant was reached.
#[cold]
fn first(number: usize) -> bool {
    let is_on = env::var("CONCORD_MUTANT").is_ok_and(|on| on == number.to_string());
    SWITCHES[number].store(if is_on { ON } else { OFF }, Ordering::Relaxed);
    if let Some(file) = env::var_os("CONCORD_REACHED") {
        let file = OpenOptions::new().append(true).create(true).open(file);
        let line = format!("{number}\n");
        file.and_then(|mut file| file.write_all(line.as_bytes()))
            .expect("the file of reached mutants can be written");
    }
    is_on
}

thread_local! {
    /// The number of running [`Call`]s.
    static DEPTH: Cell<usize> = const { Cell::new(0) };
}

/// A running call of a plain type's public method. It counts as reached unless another such method has made it.
pub struct Call;

impl Call {
    #[inline]
    pub fn begin(number: usize) -> Call {
        if DEPTH.replace(DEPTH.get() + 1) == 0 {
            is(number);
        }
        Call
    }
}

impl Drop for Call {
    #[inline]
    fn drop(&mut self) {
        DEPTH.set(DEPTH.get() - 1);
    }
}

pub use is as is_mutant;

/// Lets provable modules import the switch.
pub mod symbolic {
    pub use super::is_mutant;
}

/// Tells the provable modules that import the switch that it declares no types.
pub mod __summary {
    #[macro_export]
    macro_rules! __append_nothing {
        ($($state:tt)*) => { self::__summary::macros::collect! { $($state)* } };
    }
    pub use __append_nothing as append;

    pub mod macros {}
}
