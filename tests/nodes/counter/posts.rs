//! Likes, retweets, replies and views of posts on running nodes.

#![allow(clippy::unwrap_used, reason = "a test may fail there")]

use std::process::Command;

use common::served::{Node, until};
use serde_json::{Value, json};
use tempfile::TempDir;

struct Pair {
    folder: TempDir,
    nodes: Vec<Node>,
}

impl Pair {
    fn new() -> Self {
        let folder = TempDir::new().unwrap();
        let mut pair = Self {
            folder,
            nodes: Vec::new(),
        };
        let (first, address) = pair.start("a", None);
        let (second, _) = pair.start("b", Some(&address));
        pair.nodes.extend([first, second]);
        pair
    }

    fn start(&self, name: &'static str, listens_to: Option<&str>) -> (Node, String) {
        let mut command = Command::new(env!("CARGO_BIN_EXE_concord"));
        command.current_dir(self.folder.path());
        command.args(["counter", "node", "--name", name, "--listen", "127.0.0.1:0"]);
        command.args(["--store", name, "--trace", &format!("{name}.jsonl")]);
        if let Some(address) = listens_to {
            command.args(["--peer", &format!("a={address}")]);
        }
        let mut node = Node::start(name, command, self.folder.path().join("complaints"));
        let address = node.ready()["listen"].as_str().unwrap().to_owned();
        (node, address)
    }

    fn ask(&mut self, node: usize, op: &str, args: Value) -> Value {
        self.nodes[node].ask(op, &args)
    }
}

fn stats(likes: u64, replies: u64, retweets: u64, views: u64) -> Value {
    json!({"likes": likes, "replies": replies, "retweets": retweets, "views": views})
}

#[test]
fn post_statistics_include_counts_of_all_nodes() {
    let mut pair = Pair::new();
    let like = |user: &str| json!({"tweet": "t1", "user": user});
    assert_eq!(pair.ask(0, "like", like("u1")), 1);
    assert_eq!(pair.ask(0, "like", like("u1")), 1, "once for each user");
    assert_eq!(pair.ask(0, "like", like("u2")), 2);
    assert_eq!(pair.ask(0, "unlike", like("u3")), 2, "u3 never liked it");
    assert_eq!(pair.ask(0, "unlike", like("u1")), 1);
    let retweet = json!({"tweet": "t1", "author": "u9", "by": "u1"});
    assert_eq!(pair.ask(0, "retweet", retweet), "t1");
    let reply = json!({"root": "t1", "parent": "t1", "id": "r1"});
    pair.ask(0, "reply", reply.clone());
    pair.ask(0, "view", json!({"tweet": "t1"}));
    pair.ask(0, "view", json!({"tweet": "t1"}));
    pair.ask(0, "view", json!({"tweet": "t1/x"}));
    let tweet = json!({"tweet": "t1"});
    assert_eq!(pair.ask(0, "tweet_stats", tweet.clone()), stats(1, 1, 1, 2));

    pair.ask(1, "like", like("u1"));
    for node in 0..2 {
        until(|| match pair.ask(node, "tweet_stats", tweet.clone()) {
            found if found == stats(2, 1, 1, 2) => Ok(()),
            other => Err(format!("{other}")),
        });
    }

    // The record of each user's actions survives a kill.
    pair.nodes.remove(0).kill();
    let (node, _) = pair.start("a", None);
    pair.nodes.insert(0, node);
    assert_eq!(pair.ask(0, "like", like("u2")), 2);
    pair.ask(0, "delete_reply", reply.clone());
    pair.nodes[0].tell("delete_reply", &reply);
    assert_eq!(pair.nodes[0].hear()["fails"], "not_found");
    pair.nodes[0].tell("like", &like(""));
    assert_eq!(pair.nodes[0].hear()["fails"], "empty_user_id");
    assert_eq!(pair.ask(0, "tweet_stats", tweet), stats(2, 0, 1, 2));
    pair.nodes.into_iter().for_each(Node::close);
}

#[test]
fn foreign_trace_file_is_rejected_unmodified() {
    let folder = TempDir::new().unwrap();
    let file = folder.path().join("notes.txt");
    for text in ["my notes", "my notes\n", "{\"trace\":\"concord/1\"}\n"] {
        std::fs::write(&file, text).unwrap();
        let mut command = Command::new(env!("CARGO_BIN_EXE_concord"));
        command.args(["counter", "node", "--name", "a", "--listen", "127.0.0.1:0"]);
        command.arg("--store").arg(folder.path().join("a"));
        command.arg("--trace").arg(&file);
        let refused = command.output().unwrap();
        assert!(!refused.status.success());
        let complaint = String::from_utf8(refused.stderr).unwrap();
        assert!(complaint.contains("notes.txt"), "{complaint}");
        assert_eq!(std::fs::read_to_string(&file).unwrap(), text);
    }
}
