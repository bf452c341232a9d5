//! Measures the bytes with which a peer catches up over connections that break, against those over one that does not.

use std::fs;
use std::path::Path;
use std::thread::{self, sleep};
use std::time::{Duration, Instant};

use common::proxy::Link;
use common::served::{Node, until};
use serde_json::json;

use super::MIB;
use super::server::{Server, concord_command, link_to, new_folder};

/// The bytes in one direction after which a connection breaks, each with the approximate size of the transfer.
const SIZES: [(usize, u64); 2] = [(64 << 10, MIB), (4 << 20, 12 * MIB)];

/// A transfer is given up after this time, or at this multiple of the bytes of an unbroken one.
const TIMEOUT: Duration = Duration::from_secs(45);
const MAX_RATIO: u64 = 8;

/// The size of a causal message.
const MESSAGE_BYTES: usize = 20_000;

/// Prepares a source, and lets an empty peer catch up with it.
type CatchUp = fn(Trial) -> Traffic;

const ROWS: [(&str, CatchUp); 5] = [
    ("causal backlog", |trial| causal(trial, false)),
    ("causal whole state", |trial| causal(trial, true)),
    ("counter", |trial| {
        let [node] = Server::cluster(&[]);
        counters(trial, &node, trial.size / 64)
    }),
    ("pullsync", pullsync),
    ("Valkey's full sync", |trial| {
        counters(trial, &Server::valkey("everysec"), trial.size / 24)
    }),
];

#[derive(Clone, Copy)]
struct Trial {
    size: u64,
    quota: Option<usize>,
    max_bytes: u64,
}

struct Traffic {
    /// The bytes of both directions together.
    bytes: u64,
    breaks: usize,
    time: Duration,
    is_complete: bool,
}

impl Trial {
    /// Measures the traffic on the links from the start of a peer until it has caught up.
    fn run<P>(
        self,
        links: &[&Link],
        start: impl FnOnce() -> P,
        has_caught_up: impl Fn(&mut P) -> bool,
    ) -> Traffic {
        let total = || links.iter().map(|link| link.bytes()).sum::<u64>();
        let before = total();
        for link in links {
            link.set_quota(self.quota);
        }
        let mut peer = start();
        let begun = Instant::now();
        loop {
            let is_complete = has_caught_up(&mut peer);
            let bytes = total() - before;
            let time = begun.elapsed();
            if is_complete || bytes > self.max_bytes || time > TIMEOUT {
                let breaks = links.iter().flat_map(|link| link.breaks()).count();
                return Traffic {
                    bytes,
                    breaks,
                    time,
                    is_complete,
                };
            }
            sleep(Duration::from_millis(50));
        }
    }
}

pub(crate) fn table() {
    println!(
        "| transfer | breaks after, KiB | unbroken, KiB | broken, KiB | breaks | seconds | ratio |\n|---|---:|---:|---:|---:|---:|---:|"
    );
    for (quota, size) in SIZES {
        // The peers mostly wait to dial again, so the rows run together.
        let rows = ROWS
            .map(|(name, catch_up)| (name, thread::spawn(move || cells(catch_up, quota, size))));
        for (name, row) in rows {
            let cells = row.join().unwrap_or_else(|_| "failed".to_owned());
            println!("| {name} | {} | {cells} |", quota >> 10);
        }
    }
}

fn cells(catch_up: CatchUp, quota: usize, size: u64) -> String {
    let unbroken = catch_up(Trial {
        size,
        quota: None,
        max_bytes: u64::MAX,
    });
    assert!(unbroken.is_complete);
    let broken = catch_up(Trial {
        size,
        quota: Some(quota),
        max_bytes: MAX_RATIO * unbroken.bytes,
    });
    assert!(broken.breaks > 0);
    format!(
        "{} | {} | {} | {:.1} | {}{:.2}",
        unbroken.bytes >> 10,
        broken.bytes >> 10,
        broken.breaks,
        broken.time.as_secs_f64(),
        if broken.is_complete {
            ""
        } else {
            "unfinished at "
        },
        broken.bytes as f64 / unbroken.bytes as f64,
    )
}

fn counters(trial: Trial, source: &Server, keys: u64) -> Traffic {
    source.count(0..keys);
    let link = link_to(source.listen_address());
    trial.run(
        &[&link],
        || source.follower(&link.address().to_string()),
        |peer| peer.has_caught_up() && peer.client().words("DBSIZE") == keys,
    )
}

/// Starts a node with these words as its arguments, and makes `link` lead to it.
fn start(folder: &Path, words: &str, link: &Link) -> Node {
    let mut command = concord_command();
    command
        .current_dir(folder)
        .args(words.split(' '))
        .arg("--listen=127.0.0.1:0");
    let mut node = Node::start("node", command, folder.join("errors"));
    let address = serde_json::from_value(node.ready()["listen"].take());
    link.reset(Some(address.expect("an address")));
    node
}

fn causal(trial: Trial, is_whole_state: bool) -> Traffic {
    let folder = new_folder();
    let mut command = concord_command();
    command
        .current_dir(&folder)
        .args(["causal", "certificates", "--out", "pki", "a", "b"]);
    assert!(
        command
            .output()
            .expect("the program starts")
            .status
            .success()
    );
    let links = [&Link::default(), &Link::default()];
    let start_member = |index: usize, directory: &str| {
        let name = ["a", "b"][index];
        let words = format!(
            "causal node --name {name} --dir {directory} --peer {}={} --ca pki/root.pem --cert pki/{name}.pem --key pki/{name}.key",
            ["b", "a"][index],
            links[1 - index].address(),
        );
        start(folder.path(), &words, links[index])
    };
    let mut source = start_member(0, "source");
    let messages = trial.size / MESSAGE_BYTES as u64;
    for number in 0..messages {
        // Unlike the content of a mail, a name is part of the state.
        let mailbox = format!("{number}{}", "m".repeat(MESSAGE_BYTES));
        source.ask(
            "create",
            &json!({"user": "u", "mailbox": mailbox, "tag": format!("t{number}")}),
        );
    }
    if is_whole_state {
        // The source forgets the messages that the peer has acknowledged. The peer then loses its directory.
        let _peer = start_member(1, "lost");
        until(|| {
            let status = source.ask("status", &json!({}));
            (status["send_log"] == 0)
                .then_some(())
                .ok_or(status.to_string())
        });
        links[1].reset(None);
    }
    trial.run(
        &links,
        || start_member(1, "peer"),
        |peer| peer.ask("clock", &json!({}))["a"] == messages,
    )
}

fn pullsync(trial: Trial) -> Traffic {
    let folder = new_folder();
    let link = Link::default();
    let words = |digit: &str| {
        format!(
            "pullsync node --store {digit} --overlay {}",
            digit.repeat(64)
        )
    };
    let mut source = start(folder.path(), &words("1"), &link);
    let content = Vec::from_iter((0..trial.size / 8).flat_map(u64::to_le_bytes));
    fs::write(folder.path().join("content"), content).expect("a new file");
    source.ask("upload", &json!({"file": "content"}));
    let status = source.ask("status", &json!({}));
    let chunks = status["chunks"].as_u64().expect("a number");
    let words = format!("{} --peer {}", words("3"), link.address());
    trial.run(
        &[&link],
        || start(folder.path(), &words, &Link::default()),
        |peer| peer.ask("status", &json!({}))["chunks"] == chunks,
    )
}
