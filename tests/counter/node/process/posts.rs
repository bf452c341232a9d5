//! Likes, retweets, replies and views of posts on running nodes.

#![allow(clippy::unwrap_used, reason = "a test may fail there")]

use std::net::TcpListener;
use std::process::Command;

use common::served::{Node, until};
use serde_json::{Value, json};
use tempfile::TempDir;

const ADD: [&str; 3] = ["like", "retweet", "reply"];
const REMOVE: [&str; 3] = ["unlike", "unretweet", "delete_reply"];

struct Pair {
    folder: TempDir,
    nodes: Vec<Node>,
}

impl Pair {
    fn new() -> Self {
        let mut pair = Self::stopped();
        pair.restart(true);
        pair
    }

    fn stopped() -> Self {
        Self {
            folder: TempDir::new().unwrap(),
            nodes: Vec::new(),
        }
    }

    /// Kills the nodes, and starts them with or without a connection.
    fn restart(&mut self, is_connected: bool) {
        for node in self.nodes.drain(..) {
            node.kill();
        }
        let (first, address) = self.start("a", None);
        let (second, _) = self.start("b", is_connected.then_some(&address));
        self.nodes.extend([first, second]);
    }

    /// Waits until both nodes have caught up, and have these statistics of the post `t`.
    fn await_stats(&mut self, expected: &Value) {
        for node in 0..2 {
            until(|| {
                let status = self.ask(node, "status", json!({}));
                let found = self.ask(node, "tweet_stats", json!({"tweet": "t"}));
                let has_caught_up = status["complete"] == true && status["hears"] != json!([]);
                if has_caught_up && found == *expected {
                    Ok(())
                } else {
                    Err(format!("{found}, {status}"))
                }
            });
        }
    }

    /// Adds or removes a like, a retweet and a reply on the post `t`.
    fn act(&mut self, node: usize, ops: [&str; 3]) {
        self.ask(node, ops[0], json!({"tweet": "t", "user": "u:/"}));
        let mut retweet = json!({"tweet": "t", "by": "u:/"});
        let mut reply = json!({"root": "root", "parent": "t", "id": "r"});
        if ops == ADD {
            retweet["author"] = "author".into();
        } else {
            reply["parent"] = "another post".into();
        }
        self.ask(node, ops[1], retweet);
        self.ask(node, ops[2], reply);
    }

    /// Stops the nodes, and replays their traces.
    fn close(self) {
        self.nodes.into_iter().for_each(Node::close);
        let mut command = Command::new(env!("CARGO_BIN_EXE_concord"));
        command.args(["replay", "counter", "a.jsonl", "b.jsonl"]);
        let output = command.current_dir(&self.folder).output().unwrap();
        assert!(output.status.success(), "{output:?}");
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

    fn refusal(&mut self, node: usize, op: &str, args: &Value) -> Value {
        self.nodes[node].tell(op, args);
        self.nodes[node].hear()["fails"].clone()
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
    assert_eq!(pair.refusal(0, "unlike", &like("u3")), "not_found");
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

    pair.ask(1, "like", like("u3"));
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
    assert_eq!(pair.refusal(0, "delete_reply", &reply), "not_found");
    assert_eq!(pair.refusal(0, "like", &like("")), "empty_user_id");
    assert_eq!(pair.ask(0, "tweet_stats", tweet), stats(2, 0, 1, 2));
    pair.close();
}

#[test]
fn action_with_an_empty_id_is_refused_like_its_removal() {
    let mut pair = Pair::new();
    let retweet = |tweet, by| json!({"tweet": tweet, "author": "author", "by": by});
    let reply = json!({"root": "t", "parent": "t", "id": ""});
    for (op, args, error) in [
        ("retweet", retweet("t", ""), "empty_tweet_or_user_id"),
        ("retweet", retweet("", "u"), "empty_tweet_or_user_id"),
        ("reply", reply, "empty_reply_ids"),
    ] {
        assert_eq!(pair.refusal(0, op, &args), error, "{op} {args}");
    }
    pair.await_stats(&stats(0, 0, 0, 0));
    pair.close();
}

#[test]
fn concurrent_actions_count_once_and_are_taken_back_once() {
    let mut pair = Pair::stopped();
    for (ops, count) in [(ADD, 1), (REMOVE, 0), (ADD, 1)] {
        pair.restart(false);
        (0..2).for_each(|node| pair.act(node, ops));
        pair.restart(true);
        pair.await_stats(&stats(count, count, count, 0));
    }
    pair.close();
}

#[test]
fn action_wins_against_a_concurrent_removal() {
    let mut pair = Pair::new();
    pair.act(0, ADD);
    pair.await_stats(&stats(1, 1, 1, 0));
    pair.restart(false);
    pair.act(0, ADD);
    for ops in [REMOVE, ADD, REMOVE, ADD, REMOVE] {
        pair.act(1, ops);
    }
    pair.restart(true);
    pair.await_stats(&stats(1, 1, 1, 0));
    pair.close();
}

#[test]
fn actions_survive_the_loss_of_their_store() {
    let mut pair = Pair::new();
    pair.act(0, ADD);
    pair.await_stats(&stats(1, 1, 1, 0));
    pair.nodes.remove(0).kill();
    std::fs::remove_file(pair.folder.path().join("a")).unwrap();
    pair.restart(true);
    pair.await_stats(&stats(1, 1, 1, 0));
    pair.act(0, REMOVE);
    pair.await_stats(&stats(0, 0, 0, 0));
    pair.close();
}

#[test]
fn likes_of_an_earlier_release_keep_their_counts_and_are_taken_back_anywhere() {
    let mut pair = Pair::stopped();
    let saved = TempDir::new().unwrap();
    common::saved::unpack("counter/format6", saved.path());
    let folder = pair.folder.path().to_owned();
    let restore = |name: &str| {
        for (from, to) in [(".redb", ""), (".jsonl", ".jsonl")] {
            let from = saved.path().join(format!("{name}{from}"));
            std::fs::copy(from, folder.join(format!("{name}{to}"))).unwrap();
        }
    };
    restore("a");
    restore("b");
    pair.restart(true);
    pair.await_stats(&stats(4, 0, 0, 0));
    // The tables have the first like of each node, and the log has its second.
    let like = |user: &str| json!({"tweet": "t", "user": user});
    assert_eq!(pair.ask(0, "like", like("b1")), 4);
    assert_eq!(pair.ask(0, "unlike", like("b1")), 3);
    pair.ask(1, "unlike", like("a2"));
    pair.await_stats(&stats(2, 0, 0, 0));

    // A second migration of the same store brings back no like, and takes back none twice.
    pair.nodes.remove(0).kill();
    restore("a");
    pair.restart(true);
    pair.await_stats(&stats(2, 0, 0, 0));
    until(|| match pair.ask(0, "status", json!({})) {
        status if status["complete"] == true => Ok(()),
        status => Err(status.to_string()),
    });
    assert_eq!(pair.ask(0, "unlike", like("a2")), 2);
    assert_eq!(pair.ask(0, "like", like("a2")), 3);
    pair.close();
}

#[test]
fn like_of_an_earlier_release_is_not_taken_back_before_the_node_has_caught_up() {
    let mut pair = Pair::stopped();
    let folder = pair.folder.path();
    common::saved::unpack("counter/format6", folder);
    std::fs::rename(folder.join("b.redb"), folder.join("b")).unwrap();
    let silent_peer = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = silent_peer.local_addr().unwrap().to_string();
    let (node, _) = pair.start("b", Some(&address));
    pair.nodes.push(node);
    let like = |user: &str| json!({"tweet": "t", "user": user});
    assert_eq!(pair.refusal(0, "unlike", &like("b1")), "catching_up");
    assert_eq!(pair.ask(0, "like", like("new")), 5);
    assert_eq!(pair.ask(0, "unlike", like("new")), 4);
    assert_eq!(pair.refusal(0, "unlike", &like("new")), "not_found");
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
