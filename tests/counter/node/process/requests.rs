//! Requests to a node as a process: amounts, keys, unknown arguments, and pipelining.

#![allow(clippy::unwrap_used, reason = "a test may fail there")]

use std::fs;
use std::io::Write as _;
use std::net::TcpStream;
use std::path::Path;
use std::process::Command;

use crate::counter::peer::framed;
use common::served::{Node, scrape, until};
use concord::adapters::{Durability, Offline, SharedCounter};
use concord::systems::counter::replay::replay;
use concord::systems::counter::transfer::Version;
use concord::systems::counter::{Generation, MAX_AMOUNT};
use concord::systems::replay::Outcome;
use serde_json::{Value, json};
use tempfile::TempDir;

fn command(folder: &Path, arguments: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_concord"));
    command.current_dir(folder);
    command.args(["counter", "node", "--name", "a", "--listen", "127.0.0.1:0"]);
    command
        .args(["--store", "a", "--trace", "trace"])
        .args(arguments);
    command
}

fn start(folder: &Path, arguments: &[&str]) -> (Node, Value) {
    let mut node = Node::start("a", command(folder, arguments), folder.join("errors"));
    let ready = node.ready();
    (node, ready)
}

/// Returns the node's trace, after checking that it conforms.
fn trace(folder: &Path) -> String {
    let trace = fs::read_to_string(folder.join("trace")).unwrap();
    assert_eq!(
        replay(std::io::Cursor::new(&trace)).unwrap().outcome,
        Outcome::Conforms
    );
    trace
}

#[test]
fn amounts_are_counted_and_committed() {
    for durability in ["each", "every=1", "on-demand"] {
        let folder = TempDir::new().unwrap();
        let (mut node, _) = start(folder.path(), &["--durability", durability]);
        node.ask("increment", &json!({"key": "k", "by": 5}));
        assert_eq!(node.ask("read", &json!({"key": "k"})), 5);
        for by in [
            json!(MAX_AMOUNT),
            json!(0),
            json!(1),
            json!(null),
            json!(2.0),
        ] {
            node.ask("increment", &json!({"key": "/k", "by": by}));
        }
        node.ask("decrement", &json!({"key": "k", "by": 3}));
        for by in [json!(-1), json!(1.5), json!("5"), json!(MAX_AMOUNT + 1)] {
            node.tell("increment", &json!({"key": "k", "by": by}));
            let refusal = node.hear();
            assert_eq!(refusal["fails"], "invalid_request", "{by}");
            assert!(
                refusal["message"].as_str().unwrap().contains("args.by"),
                "{refusal}"
            );
        }
        assert_eq!(node.ask("read", &json!({"key": "k"})), MAX_AMOUNT + 6);
        if durability == "each" {
            node.kill();
        } else {
            node.close();
        }
        let (mut node, _) = start(folder.path(), &[]);
        assert_eq!(
            node.ask("read", &json!({"key": "k"})),
            MAX_AMOUNT + 6,
            "{durability}"
        );
        node.close();
        trace(folder.path());
    }
}

/// Returns the message with which the node refuses a request as invalid.
#[track_caller]
fn refusal(node: &mut Node, op: &str, args: &Value) -> String {
    node.tell(op, args);
    let response = node.hear();
    assert_eq!(response["fails"], "invalid_request", "{op} {args}");
    response["message"].as_str().unwrap().to_owned()
}

#[test]
fn unknown_argument_is_refused_and_counts_nothing() {
    let folder = TempDir::new().unwrap();
    let (mut node, _) = start(folder.path(), &[]);
    assert_eq!(
        refusal(&mut node, "increment", &json!({"key": "k", "amount": 5})),
        "args.amount: unknown, expected only key, by; nothing was changed"
    );
    refusal(&mut node, "view", &json!({"tweet": "t", "by": 5}));
    refusal(&mut node, "commit", &json!({"key": null}));
    assert_eq!(node.ask("read", &json!({"key": "k"})), 0);
    assert_eq!(node.ask("tweet_stats", &json!({"tweet": "t"}))["views"], 0);
    node.close();
}

#[test]
fn key_that_is_not_in_normal_form_is_refused_with_that_form() {
    for is_traced in [true, false] {
        let folder = TempDir::new().unwrap();
        let mut command = Command::new(env!("CARGO_BIN_EXE_concord"));
        command.current_dir(folder.path());
        command.args("counter node --name a --listen 127.0.0.1:0 --store a".split(' '));
        command.args(is_traced.then_some("--trace=trace"));
        let mut node = Node::start("a", command, folder.path().join("errors"));
        node.ready();
        // The counter is cached only in the second round.
        for (count, spelling) in [(1, "a/b"), (2, "/a/b")] {
            for key in ["a//b", "a/b/", "//a/b", "/a/./b", "a/c/../b", "../a/b"] {
                for op in ["increment", "decrement", "read"] {
                    let message = refusal(&mut node, op, &json!({"key": key}));
                    assert!(message.contains(r#"normal form "/a/b""#), "{message}");
                }
            }
            node.ask("increment", &json!({"key": spelling}));
            assert_eq!(node.ask("read", &json!({"key": "a/b"})), count);
        }
        for key in ["/", "a.b/..c", "a/..."] {
            node.ask("increment", &json!({"key": key}));
            assert_eq!(node.ask("read", &json!({"key": key})), 1);
        }
        node.close();
        if is_traced {
            trace(folder.path());
        }
    }
}

#[test]
fn longest_ids_fit_into_a_request_in_any_encoding() {
    let folder = TempDir::new().unwrap();
    let (mut node, _) = start(folder.path(), &[]);
    let [root, parent, id] = ["\u{1}", "\u{2}", "\u{3}"].map(|letter| letter.repeat(1 << 16));
    node.ask("reply", &json!({"root": root, "parent": parent, "id": id}));
    node.tell("read", &json!({"key": "k".repeat(2 << 20)}));
    assert_eq!(node.hear()["fails"], "too_large");
    node.close();
}

#[test]
fn overflow_is_refused_and_the_node_keeps_running() {
    let folder = TempDir::new().unwrap();
    let key = format!("/STATS/incr/LIKES/INCR/t/b/{}", Generation([1; 16]));
    let version = Version {
        priority: 1,
        total: u64::MAX,
    };
    let store =
        SharedCounter::open(folder.path().join("a"), "a", Offline, Durability::OnDemand).unwrap();
    store.merge([(key, version)].into_iter().collect()).unwrap();
    store.close().unwrap();
    let (mut node, _) = start(folder.path(), &[]);
    let key = json!({"key": "/LIKES/INCR/t"});
    for (op, args) in [
        ("increment", &key),
        ("like", &json!({"tweet": "t", "user": "u"})),
    ] {
        node.tell(op, args);
        assert_eq!(node.hear()["fails"], "overflow");
    }
    node.ask("decrement", &key);
    assert_eq!(node.ask("read", &key), u64::MAX - 1);
    node.close();
    trace(folder.path());
}

#[test]
fn store_of_another_cluster_is_refused() {
    let folder = TempDir::new().unwrap();
    start(folder.path(), &["--cluster", "x"]).0.close();
    let node = Node::start(
        "a",
        command(folder.path(), &["--cluster", "y"]),
        folder.path().join("errors"),
    );
    node.ends_with(2, "the store belongs to cluster \"x\"");
}

#[test]
fn peer_that_needs_blocks_is_refused_with_the_remedy() {
    let folder = TempDir::new().unwrap();
    let (node, ready) = start(folder.path(), &[]);
    let mut old = TcpStream::connect(ready["listen"].as_str().unwrap()).unwrap();
    let subscription = framed(b"concord-peers/1 listen /warpnet/stats/1.0.0");
    old.write_all(&subscription).unwrap();
    until(|| match node.complaints() {
        said if said.contains("storage format 2") && said.contains("upgrade that node") => Ok(()),
        said => Err(said),
    });
    node.close();
}

#[test]
fn waiting_requests_share_a_commit_and_are_answered_in_order() {
    const ROUNDS: u64 = 200;
    let folder = TempDir::new().unwrap();
    let (mut node, _) = start(folder.path(), &[]);
    let round = |user: u64| {
        let like = json!({"op": "like", "args": {"tweet": "t", "user": user.to_string()}});
        let [increment, read] =
            ["increment", "read"].map(|op| json!({"op": op, "args": {"key": "k"}}));
        format!("{increment}\nnonsense\n{like}\n{read}\n")
    };
    // The blank line at the end must not make the node wait for more.
    node.say(&(1..=ROUNDS).map(round).collect::<String>());
    for count in 1..=ROUNDS {
        assert_eq!(node.hear(), json!({"returns": null}));
        assert_eq!(node.hear()["fails"], "invalid_request");
        assert_eq!(
            [node.hear(), node.hear()],
            [0; 2].map(|_| json!({"returns": count}))
        );
    }
    node.kill();
    let (mut node, _) = start(folder.path(), &[]);
    assert_eq!(node.ask("read", &json!({"key": "k"})), ROUNDS);
    assert_eq!(
        node.ask("like", &json!({"tweet": "t", "user": ROUNDS.to_string()})),
        ROUNDS
    );
    node.close();
    let commits = trace(folder.path()).matches("\"commit\"").count();
    assert!(
        (1..ROUNDS as usize / 4).contains(&commits),
        "{commits} commits"
    );
}

#[test]
fn metrics_report_node_activity() {
    let folder = TempDir::new().unwrap();
    let (mut node, ready) = start(folder.path(), &["--metrics", "127.0.0.1:0"]);
    for _ in 0..3 {
        node.ask("increment", &json!({"key": "k"}));
    }
    let metrics = scrape(&ready);
    for line in [
        "concord_counter_requests_total{operation=\"increment\"} 3",
        "concord_counter_durable_seconds_count 3",
        "concord_counter_announcements_total{outcome=\"sent\"} 3",
        "concord_counter_entries_total{outcome=\"sent\"} 0",
        "concord_counter_peer_version_bytes 0",
    ] {
        assert!(
            metrics.lines().any(|said| said == line),
            "{line}: {metrics}"
        );
    }
    node.close();
}

#[test]
fn metrics_count_updates_merged_by_state_transfer() {
    let folder = TempDir::new().unwrap();
    let (mut a, ready) = start(folder.path(), &["--metrics", "127.0.0.1:0"]);
    let mut command = Command::new(env!("CARGO_BIN_EXE_concord"));
    command.current_dir(folder.path());
    command.args(["counter", "node", "--name", "b", "--listen", "127.0.0.1:0"]);
    let peer = format!("a={}", ready["listen"].as_str().unwrap());
    command.args(["--store", "b", "--peer", &peer]);
    let mut b = Node::start("b", command, folder.path().join("b.err"));
    b.ready();
    for _ in 0..3 {
        b.ask("increment", &json!({"key": "k"}));
    }
    for line in [
        "concord_counter_blocks_total{outcome=\"merged\"} 3",
        "concord_counter_peer_lag_blocks{peer=\"b\"} 0",
    ] {
        until(|| match scrape(&ready) {
            metrics if metrics.lines().any(|found| found == line) => Ok(()),
            metrics => Err(metrics),
        });
    }
    assert_eq!(a.ask("read", &json!({"key": "k"})), 3);
    b.close();
    a.close();
}
