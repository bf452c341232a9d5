//! Tests that `b` catches up with `a` over links that are slow, or whose connections break (spec 6.12).

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use common::proxy::{Link, Proxy};
use concord_adapters::causal::{Config, Node, Options};
use concord_adapters::integrity::OnDamage;
use concord_causal::{FramedRequest, Group, Name, Settings};

use super::{Bench, Running, create, start, wait_until};

/// The size of the mails that `b` lacks.
const MISSING_BYTES: usize = 200_000;

/// Returns a link to `target` whose connections break after `quota` bytes in one direction.
fn breaking(target: SocketAddr, quota: usize) -> Link {
    let link = Link::default();
    link.set_target(Some(target));
    link.set_quota(Some(quota));
    link
}

/// Returns the configuration of a node in the group of `a` and `b`, whose peer is at `address`.
fn config(bench: &mut Bench, name: &'static str, address: SocketAddr) -> Config {
    let mut config = bench.config(name);
    let group = Group::new(["a", "b"].map(Name::new)).expect("a group");
    let me = group.node(name).expect("a member");
    config.settings = Arc::new(Settings::new(group, me));
    config.peers.remove("c");
    for peer in config.peers.values_mut() {
        peer.address = address.to_string();
    }
    config
}

fn start_with_mails(config: Config, mails: usize) -> Running {
    let a = start(config);
    a.submit(create("M"));
    for number in 0..mails {
        a.submit(FramedRequest::Append {
            user: "u".into(),
            mailbox: "M".into(),
            tag: number.to_string().into(),
            content: vec![number as u8; MISSING_BYTES / mails].into(),
        });
    }
    a
}

/// Returns a link that closes every connection at once.
fn dead_end() -> Link {
    Link::default()
}

/// Gives `a` a backlog of `mails` mails, which have [`MISSING_BYTES`] in total, and waits until `b` has it. `b` connects
/// through `to_a`, and `a` through `to_b`.
fn catch_up(mut bench: Bench, mails: usize, to_a: &Link, to_b: &Link) {
    let a = start_with_mails(config(&mut bench, "a", to_b.address()), mails);
    let b = start(config(&mut bench, "b", to_a.address()));
    b.wait_for_clock(&a.clock());
    a.shutdown();
    b.shutdown();
    bench.assert_conforms("b");
}

#[test]
fn backlog_over_breaking_connections_costs_less_than_twice_its_size() {
    let mut bench = Bench::new();
    // Frequent heartbeats would make the traffic depend on the machine's speed.
    bench.limits.pause = Duration::from_millis(100);
    let [to_a, to_b] = ["a", "b"].map(|name| breaking(bench.addresses[name], 64 << 10));
    catch_up(bench, 20, &to_a, &to_b);
    let carried = to_a.bytes() + to_b.bytes();
    assert!(carried < 2 * MISSING_BYTES as u64, "{carried} bytes");
}

#[test]
fn message_that_no_connection_can_carry_arrives_in_pieces() {
    let bench = Bench::new();
    let to_b = breaking(bench.addresses["b"], 12 << 10);
    catch_up(bench, 1, &dead_end(), &to_b);
}

#[test]
fn message_that_takes_longer_than_the_timeout_arrives_over_a_slow_link() {
    let mut bench = Bench::new();
    bench.limits.timeouts.progress = Duration::from_millis(500);
    // At this rate, the message takes a second.
    let rate = Arc::new(AtomicU64::new(MISSING_BYTES as u64));
    let slow = Proxy::throttled(bench.addresses["b"], rate);
    let to_b = Link::default();
    to_b.set_target(Some(slow.address()));
    let to_a = dead_end();
    let a = start_with_mails(config(&mut bench, "a", to_b.address()), 1);
    let b = start(config(&mut bench, "b", to_a.address()));
    // The first message creates the mailbox, and the second is the mail.
    wait_until("ack of b", || a.acked("b") == 2);
    a.shutdown();
    b.shutdown();
    // A sender that timed out on the whole message would have repeated it meanwhile.
    let carried = to_b.bytes();
    assert!(carried < MISSING_BYTES as u64 * 3 / 2, "{carried} bytes");
}

#[test]
fn repair_fetches_a_snapshot_over_breaking_connections() {
    let mut bench = Bench::new();
    let to_a = breaking(bench.addresses["a"], 32 << 10);
    let to_b = dead_end();
    let a = start_with_mails(config(&mut bench, "a", to_b.address()), 4);
    let b = start(config(&mut bench, "b", to_a.address()));
    // One message creates the mailbox, and four are mails.
    wait_until("ack of b", || a.acked("b") == 5);
    b.shutdown();
    let checkpoint = bench.path("b.files/checkpoint");
    let mut bytes = std::fs::read(&checkpoint).expect("a checkpoint");
    // One flipped bit damages the checkpoint, so that `b` must repair its store from `a`.
    bytes[MISSING_BYTES / 2] ^= 1;
    std::fs::write(checkpoint, bytes).expect("it is writable");

    let mut options = Options::default();
    options.on_damage = OnDamage::Repair;
    let b = Node::start_with(config(&mut bench, "b", to_a.address()), &options, |_| {});
    let b = b.expect("a is reachable");
    let status = b.requests().status().expect("b is up");
    assert!(!status.repairing);
    assert_eq!(status.heads, a.requests.status().expect("a is up").heads);
    a.shutdown();
    b.shutdown().expect("nothing failed");
    bench.assert_conforms("b");
}
