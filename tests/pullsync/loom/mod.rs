//! Tests the pullsync shell under loom: the registry on one key, the seals of one set, evictions, events, and the ends
//! of tasks and of the node.

use concord_pullsync::message::Protocol;
pub use concord_pullsync::*;

// The production shell, compiled with loom's primitives.
#[path = "../../../src/systems/pullsync/shell/mod.rs"]
#[allow(dead_code, unused_imports, reason = "each case takes what it needs")]
pub mod shell;

mod closing;
mod endings;
mod events;
mod evictions;
mod registry;
mod seals;
mod waits;

use loom::thread::{self, JoinHandle};

use crate::sync::Arc;

use crate::small_streams::{
    SmallAction, SmallReader, SmallShell, SmallSpace, SmallWriter, actions, node, open,
};

const PEER: u8 = 1;
const RUID: u32 = 7;

/// A node without a driver.
fn server(max_page: usize, chunks: u8) -> Arc<SmallShell> {
    let (shell, driver) = node(max_page, chunks);
    drop(driver);
    Arc::new(shell)
}

fn routine<T: 'static>(
    shell: &Arc<SmallShell>,
    run: impl FnOnce(&SmallShell) -> T + 'static,
) -> JoinHandle<T> {
    let shell = Arc::clone(shell);
    thread::spawn(move || run(&shell))
}

fn joined<T>(thread: JoinHandle<T>) -> T {
    thread.join().expect("a panic ends the case")
}

/// Accepts a pullsync stream from `peer`.
fn accepted(shell: &SmallShell, peer: u8, stream: u32) -> (SmallReader, SmallWriter) {
    let accepted = shell.accepted(peer, (peer, stream), Protocol::Pullsync);
    accepted.expect("the node is open")
}

/// Runs a handler from registration to its end. Returns its actions, and whether it was stopped before it had its
/// range.
fn serve(
    (mut reader, mut writer): (SmallReader, SmallWriter),
    range: Message<SmallSpace>,
) -> (Vec<SmallAction>, bool) {
    let stopped = open(&mut reader, RUID, range).is_err();
    (actions(&mut writer), stopped)
}

/// Asserts that a key is registered exactly if a running handler owns it (`registry_exact`).
fn assert_registered(shell: &SmallShell, expected: &[(u8, u32)]) {
    shell.inspect(|process, _| {
        let server = process.node().server();
        let mut running = Vec::new();
        for (key, stream) in server.registered() {
            let handler = server.handler(stream).expect("it runs");
            assert_eq!((handler.peer, handler.ruid), *key);
            running.push((*key, stream));
        }
        let keys: Vec<_> = running.iter().map(|(key, _)| *key).collect();
        assert_eq!(keys, expected);
        assert_eq!(server.handlers().count(), expected.len());
    });
}
