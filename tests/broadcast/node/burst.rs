//! Tests a burst of messages from another process to a consumer that cannot keep up.

use std::env;
use std::fs;
use std::net::{SocketAddr, TcpListener};
use std::thread::{self, sleep};
use std::time::{Duration, Instant};

use common::process::{again, next_line};
use common::{seed, sized};
use concord_adapters::gossip::Gossip;
use concord_broadcast::{Broadcaster, CAPACITY, Inbox, PubSub, Stop, TOPIC};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

/// The environment variable that gives the child process the sender's address and the burst size.
const BURST: &str = "CONCORD_BURST";
/// The name of the test that the child process runs as the slow consumer.
const TEST: &str = "burst::burst_drops_messages_of_a_slow_consumer_in_bounded_memory";
/// The number of messages published after the consumer reports its cancellation.
const LATE: u64 = 10;
/// A timeout that only a hang reaches.
const PATIENCE: Duration = Duration::from_secs(240);

type Message = Vec<u8>;

/// Returns a message of typical size that contains its number.
fn message(number: u64) -> Message {
    let mut bytes = vec![0; 64];
    bytes[..8].copy_from_slice(&number.to_le_bytes());
    bytes
}

fn number(message: &[u8]) -> u64 {
    let number = message[..8].try_into();
    u64::from_le_bytes(number.expect("messages are longer"))
}

/// Consumes messages slowly until the inbox stops, and checks that the gaps match the reported misses.
fn consume_slowly(inbox: &Inbox<Message>) -> u64 {
    let mut rng = ChaCha8Rng::seed_from_u64(seed());
    let mut expected = 0;
    loop {
        match inbox.blocking_take() {
            Ok(taken) => {
                assert_eq!(number(&taken.message), expected + taken.missed);
                expected = number(&taken.message) + 1;
            }
            Err(stop) => {
                assert_eq!(stop, Stop::Ended);
                return expected;
            }
        }
        sleep(Duration::from_micros(rng.random_range(0..2_000)));
    }
}

/// Waits until `count` messages were received.
fn await_received(inbox: &Inbox<Message>, count: u64) {
    let begun = Instant::now();
    while inbox.counts().received < count {
        assert!(begun.elapsed() < PATIENCE, "{inbox:?} of {count}");
        sleep(Duration::from_millis(1));
    }
}

/// Returns the peak resident memory of this process in kB.
fn peak_memory() -> u64 {
    let status = fs::read_to_string("/proc/self/status").expect("tests run on Linux");
    let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
    let peak = peak.and_then(|peak| peak.trim().strip_suffix(" kB"));
    let peak = peak.and_then(|peak| peak.parse().ok());
    peak.expect("Linux tells it in this form")
}

/// Runs the slow consumer, which prints `cancelled` when it is cancelled and its statistics at the end.
fn slow_side(burst: &str) {
    let (sender, size) = burst.split_once(' ').expect("two words");
    let sender: SocketAddr = sender.parse().expect("an address");
    let size: u64 = size.parse().expect("a number");
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let gossip = Gossip::open(listener, [sender], PATIENCE).expect("it listens");
    let broadcaster = Broadcaster::subscribe(gossip, CAPACITY).expect("the sender is there");

    thread::scope(|scope| {
        let inbox = broadcaster.inbox();
        let consumer = scope.spawn(|| consume_slowly(inbox));
        await_received(inbox, size);
        inbox.cancel();
        println!("\ncancelled");
        await_received(inbox, size + LATE);
        let accounted = consumer.join().expect("it learns of the end");
        assert_eq!(accounted, size, "the newest is kept (BRC-S3)");
    });
    broadcaster.publisher().close();

    let (counts, pending) = broadcaster
        .inbox()
        .inspect(|channel| (channel.counts(), channel.pending().len()));
    println!(
        "figures {} {} {} {} {pending} {}",
        counts.received,
        counts.returned,
        counts.dropped,
        counts.rejected,
        peak_memory(),
    );
}

/// The statistics that the slow consumer reports.
#[derive(Debug)]
struct Figures {
    received: u64,
    returned: u64,
    dropped: u64,
    rejected: u64,
    pending: u64,
    /// The peak resident memory in kB.
    peak_memory: u64,
}

impl Figures {
    fn parse(line: &str) -> Option<Self> {
        let numbers = line.strip_prefix("figures ")?.split_whitespace();
        let numbers: Result<Vec<u64>, _> = numbers.map(str::parse).collect();
        match *numbers.ok()? {
            [received, returned, dropped, rejected, pending, peak_memory] => Some(Self {
                received,
                returned,
                dropped,
                rejected,
                pending,
                peak_memory,
            }),
            _ => None,
        }
    }
}

/// Publishes `size` messages at full speed to one slow consumer, then some more after its cancellation.
fn burst(size: u64) -> Figures {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let address = listener.local_addr().expect("it is bound");
    let gossip = Gossip::open(listener, [], PATIENCE).expect("it listens");
    let (mut child, mut said) = again(TEST, BURST, format!("{address} {size}"));
    let mut wait_for = |word: &str| loop {
        let line = next_line(&mut said).unwrap_or_else(|| panic!("the slow side says {word}"));
        if line.starts_with(word) {
            return line;
        }
    };

    assert!(gossip.wait_for_subscribers(TOPIC, 1, PATIENCE));
    let publish = |number| {
        let published = gossip.publish(TOPIC, message(number));
        published.expect("it is open");
    };
    let begun = Instant::now();
    (0..size).for_each(publish);
    let took = begun.elapsed();
    wait_for("cancelled");
    (size..size + LATE).for_each(publish);
    let figures = Figures::parse(&wait_for("figures")).expect("six numbers");
    gossip.close();
    let status = child.wait().expect("it is ours");
    assert!(status.success(), "{status}");
    println!("burst of {size} in {took:.1?}: {figures:?}");
    figures
}

#[test]
fn burst_drops_messages_of_a_slow_consumer_in_bounded_memory() {
    if let Ok(burst) = env::var(BURST) {
        return slow_side(&burst);
    }
    let size = sized(10_000, 40_000);
    let [once, tenfold] = [size, 10 * size].map(|size| {
        let figures = burst(size);
        let accounted = figures.returned + figures.dropped + figures.rejected + figures.pending;
        assert_eq!(figures.received, accounted, "BRC-S6: {figures:?}");
        assert_eq!(figures.received, size + LATE, "the transport is reliable");
        assert_eq!(figures.rejected, LATE, "{figures:?}");
        assert!(figures.returned > 0, "{figures:?}");
        assert!(figures.dropped > 0, "the consumer is slow: {figures:?}");
        figures.peak_memory
    });
    assert!(
        // Much of the peak is file-backed pages.
        tenfold * 4 <= once * 5,
        "{once} kB at {size} messages, {tenfold} kB at ten times that"
    );
}
