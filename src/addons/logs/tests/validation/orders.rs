//! Tests partially ordered logs against an oracle that tries every permutation of their lines.

use fuzzer::sized;
use rand::seq::SliceRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};
use stateright::Model;

use super::{Conformance, Dial, Log, dial, judged};
use concord_checker::Check;

/// Returns whether some order of the remaining lines that respects `precedes` is a behavior of the `Dial` model.
fn has_order(
    lines: &[Value],
    precedes: &[Vec<bool>],
    rest: &[usize],
    at: u32,
    hidden: u16,
    most: u16,
) -> bool {
    let mut firsts = rest
        .iter()
        .filter(|line| rest.iter().all(|other| !precedes[*other][**line]));
    rest.is_empty()
        || hidden > 0 && at < 3 && has_order(lines, precedes, rest, at + 1, hidden - 1, most)
        || firsts.any(|&first| {
            let (line, rest) = (
                &lines[first],
                Vec::from_iter(rest.iter().copied().filter(|it| *it != first)),
            );
            let targets = match line["op"].as_str().unwrap() {
                "tick" => vec![at + 1],
                "set" => [0, 2].into_iter().filter(|to| *to != at).collect(),
                _ => vec![at],
            };
            let fits = |to: &u32| *to <= 3 && line.get("value").is_none_or(|value| value == to);
            targets
                .into_iter()
                .filter(fits)
                .any(|to| has_order(lines, precedes, &rest, to, most, most))
        })
}

fn random_lines(random: &mut ChaCha8Rng) -> Vec<Value> {
    let line = |_| {
        let op = ["tick", "tick", "set", "read"][random.random_range(0..4)];
        let mut line = json!({ "op": op, "node": random.random_range(0..3), "key": random.random_range(0..2) });
        if op == "read" || random.random_bool(0.3) {
            line["value"] = random.random_range(0..3).into();
        }
        line
    };
    (0..7).map(line).collect()
}

const RULES: &str = "
    [[line]]
    when.op = 'read'
    state = '$value'
    [[line]]
    when.value = 'none'
    kind = '$op|kinds'
    [[line]]
    kind = '$op|kinds'
    after = '$value'
    [tables.kinds]
    tick = 'Tick'
    set = 'Set'";

/// Asserts that the breadth-first and depth-first searches agree with the oracle on random logs. `write` returns the
/// text of a log and its happens-before relation.
fn agree(head: &str, write: impl Fn(&mut Vec<Value>, &mut ChaCha8Rng) -> (String, Vec<Vec<bool>>)) {
    let seeds = sized(200, 800);
    let mut verdicts = [0; 2];
    for seed in 0..seeds {
        let mut random = ChaCha8Rng::seed_from_u64(seed);
        let (mut lines, most, has_keys) = (
            random_lines(&mut random),
            (seed % 3 / 2) as u16,
            seed % 4 == 0,
        );
        lines.truncate(random.random_range(3..=7));
        let (text, mut precedes) = write(&mut lines, &mut random);
        let all = 0..lines.len();
        for (via, from, to) in all
            .clone()
            .flat_map(|via| (0..49).map(move |pair| (via, pair / 7, pair % 7)))
        {
            if from.max(to) < lines.len() {
                precedes[from][to] |= precedes[from][via] && precedes[via][to];
            }
        }
        let expected = (0..2).all(|key| {
            let part = Vec::from_iter(
                all.clone()
                    .filter(|line| !has_keys || lines[*line]["key"] == key),
            );
            has_order(&lines, &precedes, &part, 0, most, most)
        });
        let mapping = format!(
            "{head}\n{}\n{RULES}",
            if has_keys { "key = '$key'" } else { "" }
        );
        let log = Log::default()
            .text("log", text.clone())
            .mapped(mapping.parse().unwrap())
            .hidden(["Tick"], most);
        for log in [Log::depth_first(log.clone()), log.exhaustive()] {
            let found = judged(log);
            let verdict = if expected {
                Conformance::Conforms
            } else {
                Conformance::Refused
            };
            assert_eq!(found.verdict, verdict, "seed {seed}:\n{text}\n{found}");
        }
        verdicts[usize::from(expected)] += 1;
    }
    assert!(
        verdicts.iter().all(|count| *count > seeds / 8),
        "{verdicts:?}"
    );
}

fn relation(lines: &[Value], precedes: impl Fn(usize, usize) -> bool) -> Vec<Vec<bool>> {
    let row = |from| {
        (0..lines.len())
            .map(|to| from != to && precedes(from, to))
            .collect()
    };
    (0..lines.len()).map(row).collect()
}

fn json_lines(lines: &[Value]) -> String {
    lines.iter().map(|line| format!("{line}\n")).collect()
}

#[test]
fn the_lines_of_each_node_keep_their_order() {
    agree("node = '$node'", |lines, _| {
        let precedes = relation(lines, |from, to| {
            from < to && lines[from]["node"] == lines[to]["node"]
        });
        (json_lines(lines), precedes)
    });
}

#[test]
fn vector_clocks_define_the_order() {
    for (head, has_nodes) in [
        ("clock = '$vc'", false),
        ("clock = '$vc'\nnode = '$node'", true),
    ] {
        agree(head, |lines, random| {
            // Any vectors define a partial order, whether or not a run could produce them.
            let clocks = Vec::from_iter(
                lines
                    .iter()
                    .map(|_| [0; 3].map(|_| random.random_range(0..3))),
            );
            for (line, clock) in lines.iter_mut().zip(&clocks) {
                let entries = ["x", "y", "z"]
                    .into_iter()
                    .zip(*clock)
                    .filter(|(_, time)| *time > 0);
                line["vc"] = entries.collect();
            }
            let precedes = relation(lines, |from, to| match clocks[from] == clocks[to] {
                true => from < to && (!has_nodes || lines[from]["node"] == lines[to]["node"]),
                false => (0..3).all(|entry| clocks[from][entry] <= clocks[to][entry]),
            });
            (json_lines(lines), precedes)
        });
    }
}

#[test]
fn parents_and_the_times_of_one_host_define_the_order() {
    agree("format = 'otlp'", |lines, random| {
        let (mut now, mut spans) = (1, Vec::new());
        for index in 0..lines.len() {
            now += random.random_range(0..3);
            let parent =
                (index > 0 && random.random_bool(0.3)).then(|| random.random_range(0..index));
            spans.push((now, now + random.random_range(0..4), parent));
        }
        let exports = lines.iter().zip(&spans).enumerate().map(|(index, (line, (start, end, parent)))| {
            let attribute = |(key, value): (&String, &Value)| match value {
                Value::String(_) => json!({ "key": key, "value": { "stringValue": value } }),
                _ => json!({ "key": key, "value": { "intValue": value } }),
            };
            let (id, skew) = (|index| format!("{:016x}", index + 1), [50, 0, 20][line["node"].as_u64().unwrap() as usize]);
            let span = json!({
                "traceId": "1".repeat(32), "spanId": id(index), "parentSpanId": parent.map(id).unwrap_or_default(),
                "startTimeUnixNano": start + skew, "endTimeUnixNano": end + skew,
                "attributes": Vec::from_iter(line.as_object().unwrap().iter().map(attribute)),
            });
            let host = json!({ "key": "host.name", "value": { "stringValue": line["node"].to_string() } });
            json!({ "resourceSpans": [{ "resource": { "attributes": [host] }, "scopeSpans": [{ "spans": [span] }] }] })
        });
        let mut exports = Vec::from_iter(exports);
        exports.shuffle(random);
        let precedes = relation(lines, |from, to| {
            spans[to].2 == Some(from)
                || lines[from]["node"] == lines[to]["node"] && spans[from].1 < spans[to].0
        });
        (json_lines(&exports), precedes)
    });
}

fn by_node(lines: impl Iterator<Item = Value>) -> Log {
    let log = Log::default().text("log", json_lines(&Vec::from_iter(lines)));
    log.mapped("node = '$node'".parse().unwrap())
}

#[test]
fn refusal_skips_equivalent_orders() {
    let last = || json!({ "node": "last", "state": 99 });
    // Each has 2^40 cuts.
    let reads = (0..80).map(|line| json!({ "node": line % 40, "state": 0 }));
    let steps = (0..40).map(|node| json!({ "node": node, "kind": "Tick" }));
    for (log, lines) in [
        (by_node(reads.chain([last()])), 80),
        (by_node(steps.chain([last()])), 40),
    ] {
        let found = Check::new(Dial(50)).observed_by(log).unwrap();
        assert_eq!(
            (found.verdict, found.lines, found.exhaustive),
            (Conformance::Refused, lines, false)
        );
    }
}

#[test]
#[ignore = "long"]
fn validation_stops_at_the_first_matching_path() {
    let log = by_node((0..3_000).map(|line| json!({ "node": line / 100, "kind": "Tick" })));
    let specification = || Check::new(Dial(u32::MAX)).max_states(5_000);
    let found = specification().observed_by(log.clone()).unwrap();
    assert_eq!(found.to_string(), "log: conforms, 3000 lines explained\n");
    let counted = specification().observed_by(log.exhaustive()).unwrap();
    assert_eq!(counted.verdict, Conformance::Inconclusive);
}

/// A model of a bit set, in which each step sets one bit or none.
struct Bits;

impl Model for Bits {
    type State = u32;
    type Action = u32;

    fn init_states(&self) -> Vec<u32> {
        vec![0]
    }

    fn actions(&self, _: &u32, masks: &mut Vec<u32>) {
        masks.extend((0..32).map(|bit| 1 << bit).chain([0]));
    }

    fn next_state(&self, bits: &u32, mask: u32) -> Option<u32> {
        Some(bits | mask)
    }
}

#[test]
fn depth_first_validation_backtracks_from_a_wrong_choice() {
    // Either all steps make progress or none does, and only the last line tells.
    for last in [0, u32::MAX] {
        let lines = (0..32)
            .map(|_| json!({ "node": 0, "kind": "*" }))
            .chain([json!({ "node": 0, "state": last })]);
        Check::new(Bits)
            .observed_by(Log::depth_first(by_node(lines)))
            .unwrap()
            .assert_conforms();
    }
}

#[test]
fn symmetry_reduces_logs_that_give_only_kinds() {
    let check = || {
        let bits = Check::new(Bits).line_constraint(|_, line, _, bits| {
            line.fields["ones"]
                .as_u64()
                .is_none_or(|ones| ones == u64::from(bits.count_ones()))
        });
        bits.representative(|bits| u32::MAX.unbounded_shr(bits.count_zeros()))
    };
    let log = |last| {
        by_node(
            (0..16)
                .map(|_| json!({ "node": 0, "kind": "*" }))
                .chain([last]),
        )
        .symmetric()
    };
    let verdict = |ones| {
        check()
            .observed_by(Log::depth_first(log(
                json!({ "node": 0, "kind": "*", "ones": ones }),
            )))
            .unwrap()
            .verdict
    };
    assert_eq!(
        [verdict(17), verdict(18)],
        [Conformance::Conforms, Conformance::Refused]
    );
    assert!(
        check()
            .observed_by(log(json!({ "node": 0, "state": 1 })))
            .unwrap_err()
            .why
            .contains("only kinds")
    );
    let undeclared = Check::new(Bits).observed_by(log(json!({ "ignore": true })));
    assert_eq!(
        undeclared.unwrap_err().why,
        "it declares no interchangeable nodes"
    );
}

#[test]
fn refusal_names_its_partition_key() {
    let lines = [("x", 1), ("y", 1), ("y", 3), ("x", 2)]
        .map(|(key, after)| json!({ "k": key, "kind": "Tick", "after": after }));
    let log = Log::default()
        .text("log", json_lines(&lines))
        .mapped("key = '$k'".parse().unwrap());
    let found = dial().validate(&log).unwrap();
    assert_eq!(
        (found.key.as_deref(), found.refusal.unwrap().place.line),
        (Some("y"), 3)
    );
}
