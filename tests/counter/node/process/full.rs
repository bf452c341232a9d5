//! Nodes as processes whose disk is full.

use std::path::Path;
use std::process::Command;

use common::served::Node;
use serde_json::{Value, json};

/// A node whose files cannot grow beyond 1.2 MB, as on a full disk.
fn confined(folder: &Path, arguments: &[&str]) -> Node {
    let mut command = Command::new("sh");
    let limited = "ulimit -f 2400; exec \"$0\" \"$@\"";
    command.args(["-c", limited, env!("CARGO_BIN_EXE_concord")]);
    start(command, folder, arguments)
}

fn start(mut command: Command, folder: &Path, arguments: &[&str]) -> Node {
    command.current_dir(folder);
    command.args(["counter", "node", "--name", "a", "--store", "a.redb"]);
    command.args(["--listen", "127.0.0.1:0"]).args(arguments);
    let mut node = Node::start("a", command, folder.join("a.err"));
    node.ready();
    node
}

/// Returns a key so long that a few dozen fill the disk.
fn key(number: usize) -> Value {
    json!({"key": format!("/{number}/{}", "k".repeat(30_000))})
}

/// Runs `op` on new keys until it fails, and returns the number of successes and the failure.
fn fill(node: &mut Node, op: &str) -> (usize, Value) {
    let answers = (0..1000).map(|number| {
        node.tell(op, &key(number));
        node.hear()
    });
    let mut answers = answers.enumerate();
    let failed = answers.find(|(_, answer)| answer.get("returns").is_none());
    failed.expect("the disk is full by then")
}

#[test]
fn node_exits_on_a_full_disk_and_recovers_with_space() {
    for durability in ["each", "every=60000", "on-demand"] {
        let folder = tempfile::tempdir().expect("a folder");
        let mut node = confined(folder.path(), &["--durability", durability]);
        let (counted, failure) = fill(&mut node, "increment");
        assert!(counted > 0, "{failure}");
        assert_eq!(failure["fails"], "write_failed", "{failure}");
        let reason = failure["message"].as_str().expect("a reason");
        assert!(
            reason.contains("too large") && reason.contains("open the counter again"),
            "{reason}"
        );
        node.ends_with(70, reason);

        let concord = Command::new(env!("CARGO_BIN_EXE_concord"));
        let mut node = start(concord, folder.path(), &[]);
        for number in 0..counted {
            assert_eq!(node.ask("read", &key(number)), 1);
        }
        node.ask("increment", &key(0));
        assert_eq!(node.ask("read", &key(0)), 2);
        node.close();
    }
}

#[test]
fn node_exits_when_a_background_commit_fails() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut node = confined(folder.path(), &["--durability", "every=1"]);
    for number in 0..100 {
        if node.try_tell("increment", &key(number)).is_err() || node.try_hear().is_none() {
            break;
        }
    }
    node.ends_with(70, "open the counter again");
}

#[test]
fn node_exits_when_its_trace_cannot_be_written() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut node = confined(folder.path(), &["--trace", "a.jsonl"]);
    let (_, failure) = fill(&mut node, "read");
    assert_eq!(failure["fails"], "trace_failed", "{failure}");
    node.ends_with(70, failure["message"].as_str().expect("a reason"));
}
