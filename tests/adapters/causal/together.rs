//! Tests checking the logs of several nodes together (spec 11.5). Real nodes record them, and the tests act as the
//! network.

use std::fs;
use std::io::Cursor;

use bytes::Bytes;
use concord_adapters::causal::{Durable, Folder, Relief};
use concord_systems::causal::trace::together::{self, Rule};
use concord_systems::causal::{FramedRequest, Input, Node, Output, Request};
use tempfile::TempDir;

use super::members::settings;

struct Member {
    name: &'static str,
    node: Durable<Folder>,
    home: TempDir,
}

impl Member {
    fn new(name: &'static str) -> Self {
        Self::open(name, tempfile::tempdir().expect("a folder"))
    }

    fn open(name: &'static str, home: TempDir) -> Self {
        let folder = Folder::open(home.path().join("node")).expect("nobody uses it");
        let node = Durable::open(folder, settings(name), Some(&home.path().join("log")));
        let node = node.expect("the files are usable");
        Self { name, node, home }
    }

    fn lose_directory(self) -> Self {
        drop(self.node);
        fs::remove_dir_all(self.home.path().join("node")).expect("it is there");
        Self::open(self.name, self.home)
    }

    fn me(&self) -> Node {
        self.node.state().settings().me
    }

    fn step(&mut self, input: Input) -> Output {
        self.node.step(input).expect("no write fails")
    }

    fn submit(&mut self, request: FramedRequest) -> Bytes {
        match self.step(Input::Submit(Request::Framed(request))) {
            Output::Submitted(Ok(submitted)) => submitted.wire,
            other => panic!("{other:?}"),
        }
    }

    fn create(&mut self, mailbox: &str) -> Bytes {
        let (user, mailbox, tag) = ("u".into(), mailbox.into(), "t".into());
        self.submit(FramedRequest::Create { user, mailbox, tag })
    }

    fn receive(&mut self, wire: Bytes) {
        self.step(Input::Receive { wire });
    }

    fn deliver(&mut self, wire: Bytes) {
        self.receive(wire);
        self.step(Input::Apply { limit: None });
    }

    fn ack(&mut self, peer: &Self, seq: u64) {
        let peer = peer.me();
        self.step(Input::Ack { peer, seq });
    }

    fn greet(&mut self, peer: &mut Self) {
        let welcome = peer.node.greeted(&self.node.member().greeting(peer.me()));
        let welcomed = self
            .node
            .welcomed(peer.me(), Some(&welcome.expect("a member")));
        welcomed.expect("nothing is lost for good");
    }

    fn transfer(&mut self, peer: &mut Self) {
        let Output::Flushed(Ok(flushed)) = self.step(Input::Flush { peer: peer.me() }) else {
            panic!("{} is a peer", peer.name);
        };
        flushed.wire.into_iter().for_each(|wire| peer.deliver(wire));
        self.ack(peer, flushed.upto);
    }

    fn log(&self) -> String {
        fs::read_to_string(self.home.path().join("log")).expect("the node made it")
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
    b.step(Input::Shutdown);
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
    a.greet(&mut b);
    a.greet(&mut c);
    a.create("before");
    a.transfer(&mut b);
    b.create("of b");
    b.transfer(&mut a);
    a.create("lost for good");
    let mut a = lose(a);
    a.create("after");
    a.greet(&mut b);
    a.greet(&mut c);
    for peer in [&mut b, &mut c] {
        a.greet(peer);
        a.transfer(peer);
    }
    assert!(a.log().contains("take_over") && c.log().contains("join"));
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
fn dropping_a_backlog_needs_no_receipts() {
    let [mut a, mut b, mut c] = group();
    a.greet(&mut b);
    a.greet(&mut c);
    a.create("m");
    for tag in 0..8 {
        a.submit(FramedRequest::Append {
            user: "u".into(),
            mailbox: "m".into(),
            tag: tag.to_string().into(),
            content: vec![0; 8 << 20].into(),
        });
    }
    assert!(matches!(a.node.relieve(64 << 20), Ok(Relief::Given(_))));
    b.step(Input::Shutdown);
    assert_eq!(broken(&[a.log(), b.log()]), None);
}
