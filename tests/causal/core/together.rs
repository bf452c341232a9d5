//! Tests checking the logs of several nodes of storage formats 1 and 2 together (spec 11.5). The tests act as the network.

use std::io::Cursor;

use concord_causal::replay::replay;
use concord_causal::replay::together::{self, Rule};
use concord_trace::Outcome;
use serde_json::{Value, json};

/// The log of one member.
struct Member {
    name: &'static str,
    log: String,
}

impl Member {
    fn new(name: &'static str) -> Self {
        let config = json!({"profile": "framed", "nodes": ["a", "b", "c"]});
        let header = json!({"trace": "concord/1", "system": "causal", "config": config});
        Self {
            name,
            log: format!("{header}\n"),
        }
    }

    /// Logs a step with the result that the interpreter gives it, and returns that result.
    fn step(&mut self, op: &str, mut args: Value) -> Value {
        args["node"] = self.name.into();
        let mut step = json!({"op": op, "args": args, "returns": "unknown"});
        let replayed = replay(Cursor::new(format!("{}{step}\n", self.log)));
        let Outcome::Diverges(mut divergence) = replayed.expect("it is in memory").outcome else {
            panic!("{op} is invalid");
        };
        let result = divergence
            .actual
            .get_mut("returns")
            .expect("the step succeeds");
        step["returns"] = result.take();
        self.log += &format!("{step}\n");
        step["returns"].take()
    }

    fn lose_directory(mut self) -> Self {
        self.step("crash", json!({"point": "idle"}));
        self.step("lose_data", json!({}));
        self.step("recover", json!({}));
        self
    }

    fn create(&mut self, mailbox: &str) -> Value {
        self.step(
            "create",
            json!({"user": "u", "mailbox": mailbox, "tag": "t"}),
        )["wire"]
            .take()
    }

    fn receive(&mut self, wire: Value) {
        self.step("receive", json!({ "wire": wire }));
    }

    fn deliver(&mut self, wire: Value) {
        self.receive(wire);
        self.step("apply_ready", json!({}));
    }

    fn ack(&mut self, peer: &Self, seq: u64) {
        self.step("ack", json!({"peer": peer.name, "seq": seq}));
    }

    fn holdings(&mut self) -> Value {
        self.step("holdings", json!({}))["wire"].take()
    }

    fn transfer(&mut self, peer: &mut Self) {
        let flushed = self.step("flush", json!({"peer": peer.name}));
        for wire in flushed["wire"].as_array().expect("a list") {
            peer.deliver(wire.clone());
        }
        self.ack(peer, flushed["upto"].as_u64().expect("a number"));
    }

    fn log(&self) -> String {
        self.log.clone()
    }
}

fn group() -> [Member; 3] {
    ["a", "b", "c"].map(Member::new)
}

/// Asserts that each log conforms alone, and returns the rule that they break together, if any.
fn broken(logs: &[String]) -> Option<Rule> {
    let histories = logs.iter().filter_map(|log| {
        let (replayed, history) =
            together::replay("log", Cursor::new(log)).expect("it is in memory");
        let expected = if replayed.steps == 0 {
            "inconclusive"
        } else {
            "conforms"
        };
        assert_eq!(replayed.verdict(), expected, "{replayed:?}");
        history
    });
    let judged = together::judge(&Vec::from_iter(histories));
    judged.err().map(|finding| finding.rule)
}

#[test]
fn a_message_must_be_received_as_it_was_submitted() {
    let [mut a, mut b, _] = group();
    a.create("real");
    b.receive(Member::new("a").create("forged"));
    assert_eq!(broken(&[a.log(), b.log()]), Some(Rule::Submitted));
    assert_eq!(broken(&[b.log()]), None);
}

#[test]
fn blank_lines_count_in_the_places_of_a_finding() {
    let [mut a, mut b, _] = group();
    a.create("real");
    b.receive(Member::new("a").create("forged"));
    let logs = [a.log(), b.log()];
    let lines = |line_end| {
        let histories = logs.iter().filter_map(|log| {
            let log = Cursor::new(log.replace('\n', line_end));
            together::replay("log", log).expect("it is in memory").1
        });
        let finding = together::judge(&Vec::from_iter(histories)).expect_err("it is forged");
        Vec::from_iter(finding.places.iter().map(|place| place.line))
    };
    let spaced = lines("\n").into_iter().map(|line| 2 * line - 1);
    assert_eq!(lines("\n \n"), Vec::from_iter(spaced));
}

#[test]
fn sets_are_compared_without_the_sender_log() {
    let [mut a, mut b, mut c] = group();
    b.deliver(a.create("real"));
    c.deliver(Member::new("a").create("forged"));
    c.create("later");
    assert_eq!(broken(&[b.log(), c.log()]), Some(Rule::EqualSets));
}

#[test]
fn an_ack_needs_the_receipt_of_every_message_up_to_it() {
    let [mut a, mut b, _] = group();
    a.create("lost");
    b.receive(a.create("second"));
    a.ack(&b, 2);
    assert_eq!(broken(&[a.log(), b.log()]), Some(Rule::Complete));
    b.step("shutdown", json!({}));
    assert_eq!(broken(&[a.log(), b.log()]), Some(Rule::Received));
}

#[test]
fn ack_before_receipt_is_a_causality_cycle() {
    let [mut a, mut b, _] = group();
    let (of_a, of_b) = (a.create("of a"), b.create("of b"));
    a.ack(&b, 1);
    a.receive(of_b);
    b.ack(&a, 1);
    b.receive(of_a);
    assert_eq!(broken(&[a.log(), b.log()]), Some(Rule::Acyclic));
}

#[test]
fn stamps_reveal_a_cycle_through_a_node_without_a_log() {
    let [mut a, mut b, _] = group();
    b.deliver(Member::new("a").create("question"));
    a.receive(b.create("answer"));
    a.create("question");
    assert_eq!(broken(&[a.log()]), Some(Rule::Acyclic));
}

#[test]
fn sequence_number_reuse_without_take_over_is_detected() {
    let [mut a, mut b, _] = group();
    a.create("before");
    a.transfer(&mut b);
    let mut a = a.lose_directory();
    a.create("after");
    assert_eq!(broken(&[a.log(), b.log()]), None, "it may still take over");
    a.transfer(&mut b);
    assert_eq!(broken(&[a.log(), b.log()]), Some(Rule::EqualSets));
}

/// The logs of a group in which `a` takes over after `lose`, and `c` joins.
fn take_over(lose: fn(Member) -> Member) -> [String; 3] {
    let [mut a, mut b, mut c] = group();
    a.create("before");
    a.transfer(&mut b);
    b.create("of b");
    b.transfer(&mut a);
    a.create("lost for good");
    let mut a = lose(a);
    a.create("after");
    let peers = json!({"b": b.holdings(), "c": c.holdings()});
    a.step("take_over", json!({"peers": peers, "common": 0}));
    a.transfer(&mut b);
    c.step("join", json!({"holdings": a.holdings()}));
    a.transfer(&mut c);
    [a.log(), b.log(), c.log()]
}

#[test]
fn a_take_over_conforms_whether_the_log_was_lost_too_or_not() {
    assert_eq!(broken(&take_over(Member::lose_directory)), None);
    assert_eq!(broken(&take_over(|lost| Member::new(lost.name))), None);
}

#[test]
fn truncated_log_is_at_worst_incomplete() {
    let whole = take_over(Member::lose_directory);
    let mut incomplete = 0;
    for (at, log) in whole.iter().enumerate() {
        // A log that ends before the loss cannot show that a sequence number is reused.
        let loss = log.find("lose_data").unwrap_or(0);
        for (end, _) in log.match_indices('\n').filter(|(end, _)| *end > loss) {
            let mut logs = whole.clone();
            logs[at].truncate(end);
            let rule = broken(&logs);
            assert!(
                matches!(rule, None | Some(Rule::Complete)),
                "{rule:?}: {}",
                logs[at]
            );
            incomplete += usize::from(rule.is_some());
        }
    }
    assert!(incomplete > 0);
}

#[test]
#[ignore = "long: the log needs 256 MiB"]
fn dropping_a_backlog_needs_no_receipts_at_full_size() {
    let [mut a, mut b, c] = group();
    a.create("m");
    for tag in 0..8 {
        let content = "00".repeat(8 << 20);
        a.step(
            "append",
            json!({"user": "u", "mailbox": "m", "tag": tag.to_string(), "content": content}),
        );
    }
    a.ack(&b, 9);
    a.ack(&c, 9);
    b.step("shutdown", json!({}));
    assert_eq!(broken(&[a.log(), b.log()]), None);
}
