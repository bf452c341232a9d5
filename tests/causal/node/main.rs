//! Causal nodes with their files and connections.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

mod fifo;
mod migration;
mod replica;
mod sim;
mod tls;

#[path = "../core/replica/group.rs"]
mod group;

use std::fs;
use std::io::Cursor;
use std::path::Path;

use concord_causal::replay::replay;
use concord_trace::Outcome;

fn assert_conforms(path: &Path, what: &str) {
    let trace = fs::read(path).expect("it was recorded");
    let replayed = replay(&mut Cursor::new(&trace)).expect("memory does not fail");
    let text = String::from_utf8_lossy(&trace);
    assert_eq!(replayed.outcome, Outcome::Conforms, "{what}:\n{text}");
}
