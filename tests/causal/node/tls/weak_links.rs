//! Tests that `b` catches up with `a` over links that are slow, or whose connections break (spec 6.12).

use std::io::{self, Read, Write};
use std::net::{Shutdown, SocketAddr, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::Duration;

use common::proxy::Proxy;
use concord_adapters::causal::{Config, Node, Options};
use concord_adapters::integrity::OnDamage;
use concord_causal::{FramedRequest, Group, Name, Settings};

use super::{Bench, Running, create, start, wait_until};

/// The size of the mails that `b` lacks.
const MISSING_BYTES: usize = 200_000;

#[derive(Clone, Default)]
struct Link {
    /// The number of bytes in one direction after which a connection breaks.
    quota: Option<u64>,
    /// The time that each byte takes.
    byte_time: Duration,
    carried: Arc<AtomicUsize>,
}

impl Link {
    fn breaking(quota: u64) -> Self {
        Self {
            quota: Some(quota),
            ..Self::default()
        }
    }

    fn proxy(&self, target: SocketAddr) -> Proxy {
        let link = self.clone();
        Proxy::new(move |client| {
            let server = TcpStream::connect(target)?;
            let forward = |from: &TcpStream, to: &TcpStream| {
                // The nodes see any error as a closed connection.
                let _ = link.copy(from, to);
                let _ = from.shutdown(Shutdown::Both);
                let _ = to.shutdown(Shutdown::Both);
            };
            thread::scope(|scope| {
                scope.spawn(|| forward(&client, &server));
                forward(&server, &client);
            });
            Ok(())
        })
    }

    fn copy(&self, from: &TcpStream, mut to: &TcpStream) -> io::Result<()> {
        to.set_nodelay(true)?;
        let mut from = from.take(self.quota.unwrap_or(u64::MAX));
        let mut block = [0; 2048];
        loop {
            let count = from.read(&mut block)?;
            if count == 0 {
                return Ok(());
            }
            thread::sleep(self.byte_time * count as u32);
            to.write_all(&block[..count])?;
            self.carried.fetch_add(count, Ordering::SeqCst);
        }
    }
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

fn dead_end() -> Proxy {
    Proxy::new(|_| Ok(()))
}

fn catch_up(mut bench: Bench, mails: usize, to_a: &Proxy, to_b: &Proxy) {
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
    let link = Link::breaking(64 << 10);
    let [to_a, to_b] = ["a", "b"].map(|name| link.proxy(bench.addresses[name]));
    catch_up(bench, 20, &to_a, &to_b);
    let carried = link.carried.load(Ordering::SeqCst);
    assert!(carried < 2 * MISSING_BYTES, "{carried} bytes");
}

#[test]
fn message_that_no_connection_can_carry_arrives_in_pieces() {
    let bench = Bench::new();
    let to_b = Link::breaking(12 << 10).proxy(bench.addresses["b"]);
    catch_up(bench, 1, &dead_end(), &to_b);
}

#[test]
fn message_that_takes_longer_than_the_timeout_arrives_over_a_slow_link() {
    let mut bench = Bench::new();
    bench.limits.timeouts.progress = Duration::from_millis(500);
    let link = Link {
        byte_time: Duration::from_micros(5),
        ..Link::default()
    };
    let to_b = link.proxy(bench.addresses["b"]);
    let to_a = dead_end();
    let a = start_with_mails(config(&mut bench, "a", to_b.address()), 1);
    let b = start(config(&mut bench, "b", to_a.address()));
    wait_until("ack of b", || a.acked("b") == 2);
    a.shutdown();
    b.shutdown();
    // A sender that timed out on the whole message would have repeated it meanwhile.
    let carried = link.carried.load(Ordering::SeqCst);
    assert!(carried < MISSING_BYTES * 3 / 2, "{carried} bytes");
}

#[test]
fn repair_fetches_a_snapshot_over_breaking_connections() {
    let mut bench = Bench::new();
    let to_a = Link::breaking(32 << 10).proxy(bench.addresses["a"]);
    let to_b = dead_end();
    let a = start_with_mails(config(&mut bench, "a", to_b.address()), 4);
    let b = start(config(&mut bench, "b", to_a.address()));
    wait_until("ack of b", || a.acked("b") == 5);
    b.shutdown();
    let checkpoint = bench.path("b.files/checkpoint");
    let mut bytes = std::fs::read(&checkpoint).expect("a checkpoint");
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
