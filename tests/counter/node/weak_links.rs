//! Nodes on links that break or are slow (CTR-43, CTR-44).

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};

use common::proxy::{Link, Proxy};
use common::served::until;
use concord_counter::Direction;
use tempfile::TempDir;

use super::node::{KEY, add, reads, start};

/// Commits about 200 kB of entries, followed by an increment of [`KEY`].
fn count_many(node: &concord_adapters::counter::Node) {
    let mut requests = node.requests();
    for number in 0..400 {
        let staged = requests.stage(Direction::Incr, &format!("/{number:0400}"), 1);
        staged.expect("the node runs");
    }
    requests.flush().expect("the node runs");
    add(node, 1);
}

#[test]
fn node_catches_up_over_connections_that_break() {
    let folder = TempDir::new().expect("a folder");
    let a = start(folder.path(), "a", &[]);
    count_many(&a);
    let link = Link::default();
    link.set_target(Some(a.address()));
    link.set_quota(Some(12 << 10));
    let b = start(folder.path(), "b", &[("a", link.address())]);
    reads(&b, 1);
    assert!(link.bytes() < 400_000, "{}", link.bytes());
    for node in [a, b] {
        node.shutdown().expect("the store is intact");
    }
}

#[test]
fn mesh_of_nodes_relays_only_while_a_link_is_slow() {
    let folder = TempDir::new().expect("a folder");
    let c = start(folder.path(), "c", &[]);
    let b = start(folder.path(), "b", &[("c", c.address())]);
    let rate = Arc::new(AtomicU64::new(u64::MAX));
    let proxy = Proxy::throttled(c.address(), Arc::clone(&rate));
    let a = start(
        folder.path(),
        "a",
        &[("b", b.address()), ("c", proxy.address())],
    );
    let await_direct_transfer = || {
        until(|| {
            let before = b.traffic().entries_sent();
            for _ in 0..3 {
                add(&a, 1);
                reads(&b, a.counter().read(KEY));
                reads(&c, a.counter().read(KEY));
            }
            match b.traffic().entries_sent() - before {
                0 => Ok(()),
                relayed => Err(format!("b has relayed {relayed} entries")),
            }
        });
    };
    await_direct_transfer();
    let before = b.traffic().entries_sent();
    rate.store(1000, SeqCst);
    count_many(&a);
    reads(&c, a.counter().read(KEY));
    // The slow link alone could also deliver the entries before that wait times out.
    until(|| {
        let has_relayed = b.traffic().entries_sent() > before;
        has_relayed
            .then_some(())
            .ok_or("b has relayed nothing".to_owned())
    });
    rate.store(u64::MAX, SeqCst);
    await_direct_transfer();
    for node in [a, b, c] {
        node.shutdown().expect("the store is intact");
    }
}
