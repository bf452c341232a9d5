//! Compares the order of deliveries with the literal scan of spec 6.4, which skips no waiting entry.

use concord_causal::framed::{Msg, frame};
use proptest::prelude::*;
use proptest::sample::select;
use serde_json::{Value, json};

use super::{conforms, connection, hex};

/// The members that send to node c.
const SENDERS: [&str; 2] = ["a", "b"];

#[derive(Clone, Copy, Debug)]
struct Message {
    sender: usize,
    stamp: [u32; 2],
}

impl Message {
    /// Encodes a transfer of this message, with an opaque payload.
    fn wire(self, profile: &str) -> String {
        let sender = SENDERS[self.sender];
        let [a, b] = self.stamp;
        if profile == "text" {
            return connection(&format!("{sender}|a:{a};b:{b}|x"));
        }
        let msg = Msg {
            replica: sender.into(),
            vclock: [("a".into(), a), ("b".into(), b)].into(),
            ..Msg::default()
        };
        hex(frame(&msg.encode()))
    }
}

/// Generates any stamp, so that different messages often have the same sender and number.
fn message() -> impl Strategy<Value = Message> {
    (0..2_usize, 1..4_u32, 0..3_u32).prop_map(|(sender, seq, dependency)| {
        let mut stamp = [dependency; 2];
        stamp[sender] = seq;
        Message { sender, stamp }
    })
}

#[derive(Default)]
struct Receiver {
    clock: [u32; 2],
    log: Vec<Message>,
}

impl Receiver {
    /// Scans the log until it has delivered `limit` messages or all entries wait. Returns the result of `apply_ready`.
    fn apply(&mut self, profile: &str, limit: usize) -> Value {
        let mut applied = Vec::new();
        let mut purged = 0;
        let mut position = 0;
        while applied.len() < limit
            && let Some(found) = self.find(position).or_else(|| self.find(0))
        {
            let Message { sender, stamp } = self.log.remove(found);
            if stamp[sender] > self.clock[sender] {
                self.clock[sender] += 1;
                applied.push(json!([SENDERS[sender], stamp[sender], "opaque"]));
            } else {
                purged += 1;
            }
            // The text profile restarts at the oldest entry after each removal, whereas the framed profile goes on with the
            // next.
            position = if profile == "text" { 0 } else { found };
        }
        let clock = json!({"a": self.clock[0], "b": self.clock[1], "c": 0});
        json!({"applied": applied, "purged": purged, "log": self.log.len(), "clock": clock})
    }

    /// Returns the first position from `start` on whose message is deliverable or a duplicate.
    fn find(&self, start: usize) -> Option<usize> {
        (start..self.log.len()).find(|position| {
            let Message { sender, stamp } = self.log[*position];
            let other = 1 - sender;
            let next = self.clock[sender] + 1;
            stamp[sender] < next || (stamp[sender] == next && stamp[other] <= self.clock[other])
        })
    }
}

proptest! {
    #![proptest_config(common::cases(1_000))]

    #[test]
    fn messages_are_delivered_and_purged_in_the_order_of_the_scan(
        profile in select(&["text", "framed"][..]),
        rounds in prop::collection::vec((prop::collection::vec(message(), 0..8), 1..6_usize), 1..6),
    ) {
        let mut receiver = Receiver::default();
        let mut steps = Vec::new();
        for (messages, limit) in rounds {
            for message in messages {
                receiver.log.push(message);
                let stored = json!({"log": receiver.log.len(), "stored": 1});
                steps.push(format!("c receive wire=\"{}\" -> {stored}", message.wire(profile)));
            }
            steps.push(format!("c apply_ready limit={limit} -> {}", receiver.apply(profile, limit)));
        }
        conforms(profile, &steps.join("\n"));
    }
}
