//! Extracts messages, deliveries and crashes from the traces of nodes.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{BufRead, BufReader};
use std::path::Path;

use bytes::Bytes;
use concord::systems::causal::framed::unframe;
use concord::systems::causal::replica::Update;
use data_encoding::HEXLOWER;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use serde_json::Value;

use super::group::{Home, concord, text};

/// A message id: the sender's name and its sequence number.
pub(super) type Id = (String, u64);

/// The facts extracted from one node's trace.
#[derive(Default)]
pub(super) struct Evidence {
    pub(super) steps: u64,
    pub(super) shutdowns: u64,
    /// The number of crashes at each crash point.
    pub(super) crashes: BTreeMap<String, u64>,
    /// The number of deliveries of each message, according to the results.
    pub(super) delivered: BTreeMap<Id, u64>,
    /// Deliveries by snapshots and by interrupted updates, which no result lists.
    pub(super) delivered_unseen: u64,
    /// The number of updates that carried a snapshot.
    pub(super) snapshots: u64,
    /// The bodies of all frames that the node submitted or received.
    pub(super) frames: Vec<Bytes>,
    /// Whether the latest update was interrupted or had a snapshot.
    may_hide: bool,
}

impl Evidence {
    pub(super) fn read(home: &Home, name: &str) -> Self {
        let trace = File::open(home.trace(name)).expect("the node made it");
        let mut evidence = Self::default();
        let mut last = Value::Null;
        for line in BufReader::new(trace).lines().skip(1) {
            let line = line.expect("it can be read");
            // The node may still be writing the last line.
            let Ok(step) = serde_json::from_str::<Value>(&line) else {
                break;
            };
            if last["op"] == "shutdown" {
                let found = (&step["op"], &step["returns"]["discarded"]);
                assert_eq!(
                    found,
                    (&"recover".into(), &0.into()),
                    "after a shutdown: {step}"
                );
            }
            evidence.add(&step);
            last = step;
        }
        evidence
    }

    /// Adds the message of each submit that took effect but was killed before its result.
    ///
    /// If both peers got such a message in a snapshot, no trace has its frame. The replay computes it: given the submit
    /// with a wrong result in place of the crash, it reports the right one.
    pub(super) fn with_interrupted_submits(mut self, home: &Home, name: &str) -> Self {
        let trace = fs::read_to_string(home.trace(name)).expect("the node made it");
        let copy = home.path(&format!("interrupted-{name}.jsonl"));
        let mut start = 0;
        for line in trace.split_inclusive('\n') {
            let step: Value = serde_json::from_str(line).expect("every step is JSON");
            if let Some("send_after_log" | "send_after_state") = step["args"]["point"].as_str() {
                let mut submit = step["args"]["during"].clone();
                submit["returns"] = Value::Null;
                fs::write(&copy, format!("{}{submit}", &trace[..start])).expect("there is space");
                self.add_frames(&replayed(&copy)["divergence"]["reference"]["returns"]["wire"]);
            }
            start += line.len();
        }
        self
    }

    /// Returns the number of crashes that interrupted an operation.
    pub(super) fn crashes_within(&self) -> u64 {
        let points = self.crashes.iter();
        let within = points.filter(|(point, _)| *point != "idle");
        within.map(|(_, times)| times).sum()
    }

    fn add(&mut self, step: &Value) {
        self.steps += 1;
        let (args, returns) = (&step["args"], &step["returns"]);
        match step["op"].as_str().expect("every step has one") {
            "shutdown" => self.shutdowns += 1,
            "crash" => self.add_crash(args),
            "update" => {
                assert!(step.get("fails").is_none(), "nobody sends nonsense: {step}");
                self.add_update(args);
                for delivery in returns["applied"].as_array().expect("a list") {
                    assert_eq!(delivery[2], "ok", "{step}");
                    let sender = delivery[0].as_str().expect("a name").to_owned();
                    let seq = delivery[1].as_u64().expect("a number");
                    *self.delivered.entry((sender, seq)).or_default() += 1;
                }
                self.add_unseen(step);
            }
            "recover" => self.add_unseen(step),
            "create" | "delete" | "append" | "expunge" | "store" if !returns.is_null() => {
                self.add_frames(&returns["wire"]);
            }
            _ => {}
        }
    }

    /// Counts the deliveries that only the step's clock shows.
    fn add_unseen(&mut self, step: &Value) {
        let clock = step["returns"]["clock"]
            .as_object()
            .expect("a clock")
            .iter();
        let of_peers = clock.filter(|(name, _)| step["args"]["node"] != **name);
        let total: u64 = of_peers.filter_map(|(_, count)| count.as_u64()).sum();
        let known = self.delivered.len() as u64 + self.delivered_unseen;
        assert!(total == known || (total > known && self.may_hide), "{step}");
        self.delivered_unseen += total - known;
        self.may_hide = false;
    }

    fn add_crash(&mut self, args: &Value) {
        let point = args["point"].as_str().expect("a point");
        *self.crashes.entry(point.to_owned()).or_default() += 1;
        if args["during"]["op"] == "update" {
            self.may_hide = true;
            self.add_update(&args["during"]["args"]);
        }
    }

    fn add_update(&mut self, args: &Value) {
        let update = Update::from_bytes(&bytes(&args["wire"])).expect("nodes record updates");
        self.snapshots += u64::from(update.has_snapshot());
        self.may_hide |= update.has_snapshot();
        self.frames.extend_from_slice(update.messages());
    }

    fn add_frames(&mut self, wire: &Value) {
        let frames = unframe(&bytes(wire)).expect("nodes send frames");
        // A slice would keep the whole bulk in memory.
        let frames = frames.iter().map(|frame| Bytes::copy_from_slice(frame));
        self.frames.extend(frames);
    }
}

/// Decodes a JSON string of hexadecimal digits.
pub(super) fn bytes(hex: &Value) -> Bytes {
    let hex = hex.as_str().expect("hexadecimal digits");
    let bytes = HEXLOWER.decode(hex.as_bytes());
    bytes.expect("hexadecimal digits").into()
}

/// Replays a trace and returns the JSON report.
pub(super) fn replayed(trace: &Path) -> Value {
    let ran = concord(&["replay", "causal", "--format", "json", text(trace)]);
    serde_json::from_slice(&ran.stdout).unwrap_or_else(|error| panic!("{error}: {ran:?}"))
}

/// Copies a trace with one number altered in a result near the middle, and returns the altered line's number.
pub(super) fn altered(trace: &Path, copy: &Path, rng: &mut ChaCha8Rng) -> u64 {
    let trace = fs::read_to_string(trace).expect("the node made it");
    let mut lines: Vec<String> = trace.lines().map(str::to_owned).collect();
    let first = rng.random_range(lines.len() / 3..lines.len() / 2);
    for (at, line) in lines.iter_mut().enumerate().skip(first) {
        let mut step: Value = serde_json::from_str(line).expect("every step is JSON");
        let mut found = Vec::new();
        numbers(&mut step["returns"], &mut found);
        if !found.is_empty() {
            let number = found.swap_remove(rng.random_range(0..found.len()));
            *number = (number.as_u64().expect("no number is negative") + 1).into();
            *line = step.to_string();
            fs::write(copy, lines.join("\n")).expect("there is space");
            return at as u64 + 1;
        }
    }
    panic!("no result behind line {first} has a number");
}

fn numbers<'a>(value: &'a mut Value, found: &mut Vec<&'a mut Value>) {
    if value.is_number() {
        return found.push(value);
    }
    match value {
        Value::Array(items) => items.iter_mut().for_each(|item| numbers(item, found)),
        Value::Object(map) => map.values_mut().for_each(|item| numbers(item, found)),
        _ => {}
    }
}
