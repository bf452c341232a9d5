//! Tests the shell of a causal node under loom.

mod closing;
mod handover;
mod requests;
mod wakes;

#[path = "../../../src/systems/causal/shell/mod.rs"]
#[allow(dead_code, unused_imports, reason = "each case takes what it needs")]
pub(crate) mod shell;

#[allow(dead_code, reason = "each case takes what it needs")]
mod small_node;

use std::num::NonZeroUsize;

use loom::thread::{self, JoinHandle};

use crate::sync::Arc;

use shell::{Owner, Shell};
use small_node::Request;

const DEADLOCK: &str = "deadlock";

/// Returns a node with two senders and a queue for `limit` requests.
fn node(limit: usize) -> (Arc<Shell<Request>>, Owner<Request>) {
    let limit = NonZeroUsize::new(limit).expect("the queue has room");
    let (shell, owner) = Shell::new(limit, 2);
    (Arc::new(shell), owner)
}

/// Spawns a thread that holds the shell while it runs. The last holder to exit closes the shell.
fn routine<T: 'static>(
    shell: &Arc<Shell<Request>>,
    run: impl FnOnce(&Shell<Request>) -> T + 'static,
) -> JoinHandle<T> {
    let shell = Arc::clone(shell);
    thread::spawn(move || run(&shell))
}

fn joined<T>(thread: JoinHandle<T>) -> T {
    thread.join().expect("a panic ends the case")
}
