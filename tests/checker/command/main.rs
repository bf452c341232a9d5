//! Tests that no flag of the command line turns a violation into a pass.

#![allow(clippy::unwrap_used, reason = "a test may panic")]

mod bounds;
mod reports;
mod rerun;

use std::ffi::OsString;

use concord_checker::Check;
use concord_checker::check::Named;
use concord_cli::{Console, command_with};
use serde::{Deserialize, Serialize};
use stateright::Model;

/// A queue that takes `items` items, and drops those beyond its `capacity`.
#[derive(Clone, Copy)]
struct Queue {
    items: u32,
    capacity: u32,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum Offer {
    Push,
    Drop,
}

impl Model for Queue {
    /// The number of items offered so far.
    type State = u32;
    type Action = Offer;

    fn init_states(&self) -> Vec<u32> {
        vec![0]
    }

    fn actions(&self, offered: &u32, actions: &mut Vec<Offer>) {
        let action = if *offered < self.capacity {
            Offer::Push
        } else {
            Offer::Drop
        };
        actions.extend((*offered < self.items).then_some(action));
    }

    fn next_state(&self, offered: &u32, _: Offer) -> Option<u32> {
        Some(offered + 1)
    }
}

fn queue(items: u32, capacity: u32) -> Check<Queue> {
    Check::new(Queue { items, capacity })
        .parameter("items", |queue| &mut queue.items)
        .parameter("capacity", |queue| &mut queue.capacity)
}

/// Runs the command, asserts its exit code, and returns its output followed by its diagnostics.
#[track_caller]
fn command(models: &[Named], arguments: &str, code: u8) -> String {
    let words = ["queues"].into_iter().chain(arguments.split_whitespace());
    let mut output = Vec::new();
    let mut errors = Vec::new();
    let mut console = Console {
        input: &mut std::io::empty(),
        output: &mut output,
        errors: &mut errors,
        width: None,
        interrupt: Default::default(),
        owns_process: false,
    };
    let found = command_with(models.to_vec(), words.map(OsString::from), &mut console);
    let text = String::from_utf8([output, errors].concat()).unwrap();
    assert_eq!(found, code, "{arguments}\n{text}");
    text
}

#[track_caller]
fn assert_contains(text: &str, part: &str) {
    assert!(text.contains(part), "no `{part}` in:\n{text}");
}
