//! Runs random programs through the interpreter, and checks its results against the invariants of spec 8.

use concord_trace::Outcome;
use proptest::prelude::*;
use proptest::sample::{Index, select};
use serde_json::{Value, json};

use super::{run, trace, verdict};

const NODES: [&str; 3] = ["a", "b", "c"];

type Clock = [u64; NODES.len()];

/// A step of one node. A peer is given by its distance from that node.
#[derive(Clone, Debug)]
enum Step {
    Submit(&'static str, [&'static str; 2]),
    /// Flushes to a peer. The transfers can then arrive at any time, and any number of times.
    Flush(usize),
    Receive(Index),
    /// Flushes to a peer, which stores and confirms everything.
    Transfer(usize),
    Apply(Option<u64>),
    /// Joins the state of a peer into the node's own.
    Join(usize),
}

/// One of the crash points of a step, and the number of bytes that a torn write leaves.
type Crash = Option<(Index, u64)>;

fn step() -> impl Strategy<Value = (usize, Step, Crash)> {
    let op = select(&["create", "append", "store", "expunge", "delete"][..]);
    // With two tags, most operations conflict.
    let tags = prop::array::uniform2(select(&["x", "y"][..]));
    let step = prop_oneof![
        4 => (op, tags).prop_map(|(op, tags)| Step::Submit(op, tags)),
        1 => (1..NODES.len()).prop_map(Step::Flush),
        1 => any::<Index>().prop_map(Step::Receive),
        3 => (1..NODES.len()).prop_map(Step::Transfer),
        3 => prop::option::of(1..3_u64).prop_map(Step::Apply),
        1 => (1..NODES.len()).prop_map(Step::Join),
    ];
    let crash = prop::option::weighted(0.2, (any::<Index>(), 1..60_u64));
    (0..NODES.len(), step, crash)
}

/// A trace with the interpreter's own results, and the history that these imply.
#[derive(Default)]
struct Recording {
    profile: &'static str,
    steps: Vec<Value>,
    clocks: [Clock; NODES.len()],
    /// The stamps of each node's messages.
    stamps: [Vec<Clock>; NODES.len()],
    /// The transfers that were ever sent to each node.
    sent: [Vec<Value>; NODES.len()],
}

impl Recording {
    fn text(&self) -> String {
        let lines = Vec::from_iter(self.steps.iter().map(Value::to_string));
        trace(self.profile, &lines.join("\n"))
    }

    /// Appends a step, and returns its result, which is null if it fails. A divergence reveals that result.
    fn record(&mut self, op: &str, args: Value) -> Value {
        self.steps
            .push(json!({"op": op, "args": args, "fails": "unknown"}));
        let divergence = match run(&self.text()).outcome {
            Outcome::Diverges(divergence) => divergence,
            other => panic!("{op} {args} does not diverge: {other:?}"),
        };
        assert_eq!(divergence.line, self.steps.len() as u64 + 1);
        let mut step = divergence.actual;
        let result = step["returns"].clone();
        step["op"] = op.into();
        step["args"] = args;
        self.steps.pop();
        self.steps.push(step);
        result
    }

    /// Records an operation of a node. After a crash, the node recovers and the result is null.
    fn call(&mut self, node: usize, op: &str, mut args: Value, crash: Crash) -> Value {
        args["node"] = NODES[node].into();
        let Some((point, bytes)) = crash else {
            return self.record(op, args);
        };
        let point = point.get(match op {
            "receive" => &["receive_torn", "receive_after_log"][..],
            "apply_ready" => &["apply_before_state", "apply_after_state"],
            "ack" => &["ack_before_truncate"],
            _ => &["send_torn", "send_after_log", "send_after_state"],
        });
        let during = json!({"op": op, "args": args});
        let crash = json!({"point": point, "bytes": bytes, "during": during});
        self.call(node, "crash", crash, None);
        let recovered = clock(&self.call(node, "recover", json!({}), None));
        assert!(covers(recovered, self.clocks[node]), "clock_monotone");
        if recovered[node] > self.clocks[node][node] {
            self.stamps[node].push(recovered);
        }
        self.clocks[node] = recovered;
        Value::Null
    }

    fn take(&mut self, node: usize, step: Step, crash: Crash) {
        match step {
            Step::Submit(op, [old, new]) => {
                // Each operation of each profile ignores the arguments of the others.
                let args = json!({
                    "user": "u", "mailbox": "M", "tag": new, "rmv_tag": old, "add_tag": new,
                    "value": old, "new_value": new, "content": "00", "contents": "00",
                });
                let submitted = self.call(node, op, args, crash);
                if !submitted.is_null() {
                    self.clocks[node][node] += 1;
                    assert_eq!(clock(&submitted), self.clocks[node], "stamp_unique");
                    self.stamps[node].push(self.clocks[node]);
                }
            }
            Step::Flush(distance) | Step::Transfer(distance) => {
                let peer = (node + distance) % NODES.len();
                let flushed = self.call(node, "flush", json!({"peer": NODES[peer]}), None);
                let wires = flushed["wire"].as_array().expect("a flush succeeds");
                self.sent[peer].extend_from_slice(wires);
                if matches!(step, Step::Transfer(_)) {
                    for wire in wires {
                        self.call(peer, "receive", json!({"wire": wire}), None);
                    }
                    let ack = json!({"peer": NODES[peer], "seq": flushed["upto"]});
                    self.call(node, "ack", ack, crash);
                }
            }
            Step::Receive(_) if self.sent[node].is_empty() => {}
            Step::Receive(index) => {
                let args = json!({"wire": index.get(&self.sent[node])});
                self.call(node, "receive", args, crash);
            }
            Step::Apply(limit) => {
                let result = self.call(node, "apply_ready", json!({"limit": limit}), crash);
                if let Some(applied) = result["applied"].as_array() {
                    for message in applied {
                        self.check_delivery(node, message);
                    }
                    assert_eq!(clock(&result), self.clocks[node], "clock_is_delivered");
                }
            }
            Step::Join(distance) => {
                let peer = (node + distance) % NODES.len();
                let holdings = self.call(peer, "holdings", json!({}), None);
                let joined = self.call(node, "join", json!({"holdings": holdings["wire"]}), None);
                let own = self.clocks[node];
                let theirs = self.clocks[peer];
                self.clocks[node] = std::array::from_fn(|member| own[member].max(theirs[member]));
                assert_eq!(
                    clock(&joined),
                    self.clocks[node],
                    "a join merges the clocks"
                );
            }
        }
    }

    fn check_delivery(&mut self, node: usize, message: &Value) {
        let sender = NODES.iter().position(|name| message[0] == *name);
        let sender = sender.expect("the sender is a member");
        let clock = &mut self.clocks[node];
        clock[sender] += 1;
        assert_eq!(message[1], clock[sender], "exactly_once and no_gap");
        let stamp = self.stamps[sender][clock[sender] as usize - 1];
        assert!(covers(*clock, stamp), "causal_order");
    }

    /// Delivers every message everywhere, and checks that the nodes then agree.
    fn check_convergence(&mut self) {
        for node in 0..NODES.len() {
            for distance in 1..NODES.len() {
                self.take(node, Step::Transfer(distance), None);
            }
        }
        let submitted = self.stamps.each_ref().map(|stamps| stamps.len() as u64);
        for node in 0..NODES.len() {
            self.take(node, Step::Apply(None), None);
            assert_eq!(self.clocks[node], submitted, "eventual_delivery");
        }
        let sets = [0, 1, 2].map(|node| self.call(node, "orset", json!({"user": "u"}), None));
        assert!(sets.iter().all(|set| *set == sets[0]), "convergence");
        assert_eq!(
            self.record("converged", json!({})),
            json!({"clocks": true, "orset": true, "receive_logs_empty": true, "send_logs_empty": true})
        );
    }
}

fn clock(result: &Value) -> Clock {
    NODES.map(|name| result["clock"][name].as_u64().expect("it has a clock"))
}

fn covers(clock: Clock, other: Clock) -> bool {
    clock.iter().zip(other).all(|(own, other)| *own >= other)
}

/// Changes one of the innermost values.
fn alter(value: &mut Value, index: Index) {
    let mut parts = match value {
        Value::Array(items) => Vec::from_iter(items),
        Value::Object(members) => Vec::from_iter(members.values_mut()),
        _ => Vec::new(),
    };
    if parts.is_empty() {
        *value = value.as_u64().map_or(json!("altered"), |it| json!(it + 1));
    } else {
        let chosen = index.index(parts.len());
        alter(parts.swap_remove(chosen), index);
    }
}

proptest! {
    #![proptest_config(common::cases(100))]

    #[test]
    fn random_program_keeps_the_invariants_and_diverges_at_an_altered_result(
        profile in select(&["text", "framed"][..]),
        program in prop::collection::vec(step(), 0..40),
        [line, part] in any::<[Index; 2]>(),
    ) {
        let mut recording = Recording { profile, ..Recording::default() };
        for (node, step, crash) in program {
            recording.take(node, step, crash);
        }
        recording.check_convergence();
        let steps = recording.steps.len();
        prop_assert_eq!(verdict(&recording.text()), format!("conforms {steps}"));

        let line = line.index(steps);
        let step = &mut recording.steps[line];
        let result = if step["fails"].is_null() { "returns" } else { "fails" };
        alter(&mut step[result], part);
        let expected = format!("diverges {} {}", line + 2, step["op"].as_str().expect("it is a name"));
        prop_assert_eq!(verdict(&recording.text()), expected);
    }
}
