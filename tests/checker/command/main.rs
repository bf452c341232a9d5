//! Tests that no flag of the command line turns a violation into a pass.

#![allow(clippy::unwrap_used, reason = "a test may panic")]

mod bounds;
mod comparisons;
mod console;
mod cuts;
mod laws;
#[cfg(unix)]
mod links;
mod reports;
mod rerun;
mod sampled;
mod validate;

use concord_checker::Check;
use concord_checker::registry::Named;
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

#[track_caller]
fn command(models: &[Named], arguments: &str, code: u8) -> String {
    console::run_command("queues", models.to_vec(), arguments, code)
}

#[track_caller]
fn assert_contains(text: &str, part: &str) {
    assert!(text.contains(part), "no `{part}` in:\n{text}");
}
