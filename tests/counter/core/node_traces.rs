//! Tests traces of running nodes: the required contents of a store after a crash, and the required counts.

use std::io::Cursor;

use concord_counter::replay::replay;
use concord_trace::Outcome;

const A: &str = "00000000000000000000000000000001";
const B: &str = "00000000000000000000000000000002";

fn header() -> String {
    r#"{"trace":"concord/1","system":"counter","config":{"nodes":["a"],"profile":"node"}}"#.into()
}

fn step(op: &str, args: &str, result: &str) -> String {
    let args = [r#""node":"a""#, args].join(if args.is_empty() { "" } else { "," });
    format!(r#"{{"op":"{op}","args":{{{args}}},{result}}}"#)
}

const NULL: &str = r#""returns":null"#;
const CRASHED: &str = r#""fails":"crashed""#;

/// An entry of counter `k`.
fn entry(node: &str, generation: &str, total: u64, priority: u64) -> String {
    let key = format!("/STATS/incr/k/{node}/{generation}");
    format!(r#"{{"key":"{key}","value":"{total:016x}","priority":{priority}}}"#)
}

fn start(generation: &str, durable: bool, entries: &[String]) -> String {
    let entries = entries.join(",");
    let args = format!(r#""generation":"{generation}","durable":{durable},"entries":[{entries}]"#);
    step("start", &args, NULL)
}

fn count(times: usize) -> Vec<String> {
    vec![step("increment", r#""key":"/k""#, NULL); times]
}

fn read(value: u64) -> String {
    step("read", r#""key":"k""#, &format!(r#""returns":{value}"#))
}

fn verdict(steps: impl IntoIterator<Item = String>) -> String {
    let mut lines = vec![header()];
    lines.extend(steps);
    let replayed = replay(Cursor::new(lines.join("\n"))).expect("reading from memory");
    match replayed.outcome {
        Outcome::Conforms => format!("conforms after {} steps", replayed.steps),
        Outcome::Diverges(found) => format!("diverges at line {}: {}", found.line, found.actual),
        Outcome::Unusable { line, flaw } => format!("unusable at line {line}: {flaw}"),
    }
}

#[test]
fn incarnation_starts_from_stored_and_merged_counts() {
    let mut steps = vec![start(A, true, &[entry("b", B, 3, 9)])];
    steps.extend(count(2));
    steps.push(read(5));
    let merged = format!(
        r#""entries":[{},{}]"#,
        entry("b", B, 4, 12),
        entry("b", B, 2, 7)
    );
    steps.push(step("merge", &merged, NULL));
    steps.push(read(6));
    steps.push(step("decrement", r#""key":"k""#, NULL));
    steps.push(read(5));
    assert_eq!(verdict(steps.clone()), "conforms after 8 steps");
    steps.push(read(6));
    assert!(
        verdict(steps).starts_with("diverges at line 10"),
        "one more"
    );
}

/// Returns a trace of two increments, a crash during a third, and a restart on a store whose total is `held`.
fn after_a_crash(durable: bool, held: u64) -> String {
    let mut steps = vec![start(A, durable, &[])];
    steps.extend(count(2));
    steps.push(step("increment", r#""key":"k","fault":"crash""#, CRASHED));
    let held = (held > 0).then(|| entry("a", A, held, 3));
    steps.push(start(B, durable, held.as_slice()));
    verdict(steps)
}

#[test]
fn recovered_count_lies_between_durable_and_counted() {
    let conforms = "conforms after 5 steps";
    assert!(after_a_crash(true, 1).contains("counts_lost"));
    assert_eq!(after_a_crash(true, 2), conforms);
    assert_eq!(after_a_crash(true, 3), conforms);
    assert!(after_a_crash(true, 4).contains("counts_invented"));
    assert_eq!(after_a_crash(false, 0), conforms);
    assert_eq!(after_a_crash(false, 3), conforms);
    assert!(after_a_crash(false, 4).contains("counts_invented"));
}

#[test]
fn deferred_amounts_are_durable_only_after_a_commit() {
    let verdict_for = |commits: bool, held| {
        let mut steps = vec![
            start(A, true, &[]),
            step("increment", r#""key":"k","by":5,"deferred":true"#, NULL),
            read(5),
        ];
        steps.extend(commits.then(|| step("commit", "", NULL)));
        steps.extend([
            step("crash", "", NULL),
            start(B, true, &[entry("a", A, held, 1)]),
        ]);
        verdict(steps)
    };
    assert!(verdict_for(false, 0).starts_with("conforms"));
    assert!(verdict_for(true, 5).starts_with("conforms"));
    assert!(verdict_for(true, 4).contains("counts_lost"));
    assert!(verdict_for(false, 6).contains("counts_invented"));
}

#[test]
fn commit_and_graceful_shutdown_make_counts_durable() {
    for ending in ["commit", "close"] {
        let mut steps = vec![start(A, false, &[])];
        steps.extend(count(2));
        steps.push(step(ending, "", NULL));
        if ending == "commit" {
            steps.push(step("crash", "", NULL));
        }
        let mut whole = steps.clone();
        whole.push(start(A, false, &[entry("a", A, 2, 5)]));
        whole.extend(count(1));
        whole.push(read(3));
        assert!(verdict(whole).starts_with("conforms"));
        steps.push(start(A, false, &[entry("a", A, 1, 4)]));
        assert!(verdict(steps).contains("counts_lost"), "{ending}");
    }
}

#[test]
fn remote_counts_are_lost_only_with_the_store() {
    let told = [
        start(A, true, &[entry("b", B, 3, 9)]),
        step("crash", "", NULL),
    ];
    let restarts = |between: &[String], entries: &[String]| {
        let steps = told.iter().chain(between).cloned();
        verdict(steps.chain([start(B, true, entries)]))
    };
    assert!(restarts(&[], &[]).contains("counts_lost"));
    assert!(restarts(&[], &[entry("b", B, 2, 8)]).contains("counts_lost"));
    assert!(restarts(&[], &[entry("b", B, 5, 20)]).starts_with("conforms"));
    let lost = [step("lose_data", "", NULL)];
    assert!(restarts(&lost, &[]).starts_with("conforms"));
}

#[test]
fn requests_require_a_running_node() {
    let stopped = r#""fails":"not_running""#;
    let steps = ["commit", "merge", "crash"].map(|op| {
        let args = if op == "merge" { r#""entries":[]"# } else { "" };
        step(op, args, stopped)
    });
    assert_eq!(verdict(steps), "conforms after 3 steps");
    assert!(verdict([step("sync", "", NULL)]).contains("sync"));
}
