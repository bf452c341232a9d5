//! Tests that a check ends, and that it ends with a report.

#![allow(clippy::unwrap_used, reason = "a test that panics says what is wrong")]

#[cfg(target_os = "linux")]
mod address_space;
mod decided;
mod destructors;
mod runaway;
#[cfg(unix)]
mod stuck;
mod timeouts;

use stateright::Model;

/// A binary tree with the states from 1 up to this number.
struct Tree(u64);

const ENDLESS: Tree = Tree(u64::MAX);

impl Model for Tree {
    type State = u64;
    type Action = u64;

    fn init_states(&self) -> Vec<u64> {
        vec![1]
    }

    fn actions(&self, _: &u64, actions: &mut Vec<u64>) {
        actions.extend([0, 1]);
    }

    fn next_state(&self, state: &u64, bit: u64) -> Option<u64> {
        Some(2 * state + bit).filter(|next| *next <= self.0)
    }
}
