//! Assigns ids to actions by `==`, so that each distinct action can have its own fairness constraint.
//!
//! Actions need be neither `Hash` nor `Send`. The hash of their `Debug` text therefore serves as a lookup hint, and
//! each thread has its own copy of the table, which it fills by listing the actions of recorded states again.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fmt::{self, Debug, Write as _};
use std::hash::{Hash, Hasher};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};

use foldhash::fast::FixedState;
use indexmap::IndexMap;

use super::erased::AnyValue;
use super::{Action, Description, State};
use crate::fingerprint::hash;
use crate::identifier::SHARED;
use crate::invalid::refuse;

/// The number of recent actions that are compared by `==` with an action whose `Debug` text is new. Comparing all would
/// take quadratic time.
const WINDOW: usize = 2048;

type Table = IndexMap<u64, Action, FixedState>;

thread_local! {
    /// This thread's copy of each table of action ids, by [`ActionNumbers::id`].
    static COPIES: RefCell<BTreeMap<u64, Table>> = RefCell::default();
}

pub(super) struct ActionNumbers {
    id: u64,
    origins: Mutex<Vec<Origin>>,
    /// Whether two equal actions have had different `Debug` texts.
    is_unstable: AtomicBool,
}

/// The state and list index at which an action was first seen, from which other threads can recreate it. The state is
/// `None` in a memoized search, which assigns ids on one thread.
struct Origin {
    number: u64,
    state: Option<State>,
    position: u32,
}

impl ActionNumbers {
    pub(super) fn new() -> Self {
        static NEXT_ID: AtomicU64 = AtomicU64::new(0);
        ActionNumbers {
            id: NEXT_ID.fetch_add(1, Ordering::Relaxed),
            origins: Mutex::default(),
            is_unstable: AtomicBool::new(false),
        }
    }
}

impl Drop for ActionNumbers {
    fn drop(&mut self) {
        // The other threads have ended with their search.
        let _ = COPIES.try_with(|copies| copies.borrow_mut().remove(&self.id));
    }
}

impl Description<'_> {
    /// Returns an id that only equal actions share. If the action is new, `capture` copies it and its source state.
    pub(super) fn action_number(
        &self,
        action: &dyn AnyValue,
        capture: &dyn Fn() -> (Action, Option<State>),
    ) -> u64 {
        let (hint, numbers) = (hash(&DebugText(action)), &self.action_numbers);
        COPIES.with_borrow_mut(|copies| {
            let table = copies.entry(numbers.id).or_default();
            loop {
                let number = self.look_up(table, hint, action);
                if table.contains_key(&number) {
                    return number;
                }
                let mut origins = numbers
                    .origins
                    .lock()
                    .unwrap_or_else(PoisonError::into_inner);
                if origins.len() == table.len() {
                    let (action, state) = capture();
                    let position = action.position();
                    origins.push(Origin {
                        number,
                        state,
                        position,
                    });
                    table.insert(number, action);
                    return number;
                }
                self.catch_up(table, &origins);
            }
        })
    }

    /// Returns the id of an equal action in `table`, or else an unused id.
    fn look_up(&self, table: &Table, hint: u64, action: &dyn AnyValue) -> u64 {
        let is_equal = |known: &Action| known.value().is_some_and(|known| known.equals(action));
        let mut number = hint;
        while let Some(known) = table.get(&number) {
            if is_equal(known) {
                return number;
            }
            if self.options.is_shared {
                refuse(format_args!(
                    "unequal fair actions have the `Debug` text {action:?}. {SHARED}"
                ));
            }
            number = number.wrapping_add(1);
        }
        let is_unstable = &self.action_numbers.is_unstable;
        let compares_all = self.options.is_exact || is_unstable.load(Ordering::Relaxed);
        let window = if compares_all { table.len() } else { WINDOW };
        let Some((known, _)) = table
            .iter()
            .rev()
            .take(window)
            .find(|(_, known)| is_equal(known))
        else {
            return number;
        };
        if self.options.is_shared || table.len() > window {
            let advice = if self.options.is_shared {
                SHARED
            } else {
                "Use `--exact` or `Check::exact`"
            };
            refuse(format_args!(
                "equal fair actions have different `Debug` texts, such as {action:?}. {advice}"
            ));
        }
        is_unstable.store(true, Ordering::Relaxed);
        *known
    }

    /// Updates this thread's table with the actions to which other threads have assigned ids.
    fn catch_up(&self, table: &mut Table, origins: &[Origin]) {
        for origins in origins[table.len()..].chunk_by(|a, b| a.state == b.state) {
            let state = origins[0].state.as_ref().and_then(State::value);
            let listed = state.map_or_else(Vec::new, |state| self.search().actions(self, state));
            for origin in origins {
                let action = listed.get(origin.position as usize);
                table.insert(origin.number, action.cloned().unwrap_or(Action::Stutter));
            }
        }
    }
}

/// A wrapper that hashes a value's `Debug` text without allocating.
struct DebugText<'a>(&'a dyn Debug);

impl Hash for DebugText<'_> {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        struct Sink<H>(H);

        impl<H: Hasher> fmt::Write for Sink<H> {
            fn write_str(&mut self, text: &str) -> fmt::Result {
                self.0.write(text.as_bytes());
                Ok(())
            }
        }

        // Part of the text is still a valid hint.
        let _ = write!(Sink(hasher), "{:?}", self.0);
    }
}
