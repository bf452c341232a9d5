//! Tests of causal consistency, and of eventual consistency of registers and key-value stores.

mod oracle;
mod patterns;
mod random;
mod store;

use concord_logs::conformance::Conformance;
use concord_logs::history::*;
use concord_search::limits::{Limits, Stop};
use fuzzer::sized;
use serde_json::Value;

use self::store::Store;
use super::omitted;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Level {
    Causal,
    Eventual { own_writes: bool, monotonic: bool },
}

impl Level {
    const EVENTUAL: [Level; 4] = [
        Level::eventual(false, false),
        Level::eventual(true, false),
        Level::eventual(false, true),
        Level::eventual(true, true),
    ];

    const fn eventual(own_writes: bool, monotonic: bool) -> Self {
        Level::Eventual {
            own_writes,
            monotonic,
        }
    }
}

/// Checks a history that need not end with a final read of each key.
fn check(history: &History, model: Model, level: Level) -> Report {
    let history = history.clone().allow("no_final_read");
    let limits = Limits {
        max_states: Some(100 * history.operations().len() + 1_000_000),
        ..Limits::default()
    };
    let report = match level {
        Level::Causal => history.check_causal(model, Causal::new(), &limits),
        Level::Eventual {
            own_writes,
            monotonic,
        } => {
            let options = Eventual::new().read_your_writes(own_writes);
            history.check_eventual(model, options.monotonic_reads(monotonic), &limits)
        }
    };
    report.unwrap()
}

/// Returns whether the inferred final reads of a report have not converged.
fn has_diverged(report: &Report) -> bool {
    omitted(report).contains(&"no_convergence")
}

/// Parses operations such as `a write x 1; b read x 1 final; c write y 2 info`. They run one after another, except
/// that those after `all;` run at one instant. A final read of another key keeps final reads from being inferred.
fn history(text: &str) -> History {
    let mut history = History::new();
    let mut step = 2;
    let mut now = 0;
    for text in text.split("; ").chain(["z read z null final"]) {
        let [process, function, key, value, flags @ ..] = &Vec::from_iter(text.split(' '))[..]
        else {
            step = 0;
            continue;
        };
        let value: Value = serde_json::from_str(value).unwrap();
        let (argument, result) = match *function {
            "read" => (Value::Null, value),
            _ => (value, Value::Null),
        };
        let mut operation = Operation::new(process, function, argument)
            .key(*key)
            .ok(result);
        operation.is_final = flags == ["final"];
        if flags == ["info"] {
            operation.outcome = Outcome::Info;
        }
        history.push(operation.during(now, now + step / 2));
        now += step;
    }
    history
}

/// Returns the chain of a violation, as in `0 session 1, 1 readfrom 2`.
fn chain(violation: &Violation) -> String {
    let links = violation
        .chain
        .iter()
        .map(|link| format!("{} {:?} {}", link.from, link.relation, link.to));
    Vec::from_iter(links).join(", ").to_lowercase()
}

#[test]
#[rustfmt::skip]
fn violations_name_their_pattern_and_chain() {
    let cases = [
        (Model::Register, "a read x 1", "ThinAirRead", ""),
        (Model::Register, "a read x 1; b write x 1", "FutureRead", ""),
        (Model::Register, "a write x 1; a write y 1; b read y 1; b read x null", "WriteCOInitRead", "0 session 1, 1 readfrom 2, 2 session 3"),
        (Model::Register, "a write x 1; a write y 5; a write x 2; b read x 2; b read x 1", "WriteCORead", "0 session 1, 1 readfrom 2, 2 session 3, 0 readfrom 3"),
        (Model::Register, "all; a read x 1; a write y 1; b read y 1; b write x 1", "CyclicCO", "0 session 1, 1 readfrom 2, 2 session 3, 3 readfrom 0"),
        (Model::Register, "a write x 1; b write x 2; a read x 2; b read x 1", "CyclicCF", "0 session 2, 1 readfrom 2, 0 arbitration 1, 1 session 3, 0 readfrom 3, 1 arbitration 0"),
        (Model::Register, "a write x 1 info; b read x 1; c read x null final", "WriteCOInitRead", "0 readfrom 1, 1 final 2"),
        (Model::Register, "a write x 1; b write x 2; a read x 1 final; b read x 2 final", "DivergentFinalReads", ""),
        (Model::Kv, "a append x 1; b read x [1,1]", "DuplicateRead", ""),
        (Model::Kv, "a append x 1; a append x 2; b read x [2]", "WriteCOInitRead", "0 session 1, 1 readfrom 2"),
        (Model::Set, "a add s 1; b read s [1]; b add s 2; c read s [2]", "WriteCOInitRead", "0 readfrom 1, 1 session 2, 2 readfrom 3"),
        (Model::Set, "a add s 1; a remove s 1; a add t 2; b read t [2]; b read s [1]", "WriteCORead", "0 session 1, 1 session 2, 2 readfrom 3, 3 session 4, 0 readfrom 4"),
        (Model::Set, "a add s 1; b remove s 1; c read s [1]; c read s []; c read s [1]", "NonMonotonicRead", "0 session 1"),
        (Model::Set, "a add s 1; b remove s 1; b read s [1]; c read s [] final", "DivergentReads", "0 readfrom 2, 1 session 2, 0 final 3, 1 final 3"),
        (Model::Set, "a add s 1 info; b remove s 1; b add s 2; a read s [1,2]; c read s [2] final", "DivergentReads", "0 readfrom 3, 1 session 2, 2 readfrom 3, 3 final 4, 2 final 4"),
        (Model::Set, "a add s 1; a add t 2; b remove s 1; b read t [2]; b read s [1]; c read t [2]; c read s []", "DivergentReads", "0 session 1, 1 readfrom 3, 3 session 4, 2 session 4, 1 readfrom 5, 5 session 6, 2 readfrom 6"),
        (Model::Set, "a add s 1; a read s [1,1]", "DuplicateRead", ""),
    ];
    for (model, text, pattern, links) in cases {
        let report = check(&history(text), model, Level::Causal);
        let violation = report.violation.as_ref().expect(text);
        assert_eq!((violation.pattern, &*chain(violation)), (Some(pattern), links), "{text}: {report}");
    }
}

#[test]
#[rustfmt::skip]
fn causal_histories_need_not_be_linearizable() {
    let cases = [
        (Model::Register, "a write x 1; b write y 1; a read y null; b read x null"),
        (Model::Register, "a cas x [null,1]; b cas x [null,2]; a read x 1; b read x 2; a read x 2"),
        (Model::Register, "a write x 1 info; a read x null; a read x 1"),
        (Model::Register, "a write x 1; a write x 2; b write x 1; c read x 2; c read x 1"),
        (Model::Kv, "a append x 1; b append x 2; b read x [2]; b read x [1,2]"),
        // No order of the four updates has this result, but an add-wins set does.
        (Model::Set, "a add s 1; a remove s 2; b add s 2; b remove s 1; a read s [1,2] final"),
        (Model::Set, "a add s 1; a remove s 2; b add s 2; b remove s 1; a read s [] final"),
        // Only the last read shows that `b` has seen the add of `d`.
        (Model::Set, "a add s 1; a add t 2; b remove s 1; d add s 1; b read t [2]; b read s [1]; c read t [2]; c read s []"),
    ];
    for (model, text) in cases {
        check(&history(text), model, Level::Causal).assert_conforms();
    }
}

#[test]
#[rustfmt::skip]
fn session_guarantees_of_registers_are_named() {
    let cases = [
        ("a write x 1; a write x 2; a read x 1", [false, true, false, true], "of read-your-writes"),
        ("a write x 1; b read x 1; b read x null", [false, false, true, true], "of monotonic reads"),
        ("a write x 1; b read x null final", [true; 4], "must see write(\"x\", 1) of process a"),
        ("a write x 1; a write y 1; b read y 1; b read x null", [false; 4], ""),
    ];
    for (text, refusals, message) in cases {
        for (level, is_refused) in Level::EVENTUAL.into_iter().zip(refusals) {
            let report = check(&history(text), Model::Register, level);
            assert_eq!(report.violation.is_some(), is_refused, "{text}: {report}");
            assert!(!is_refused || report.to_string().contains(message), "{report}");
        }
    }
}

#[test]
fn violation_that_needs_an_inferred_final_read_says_so() {
    let stale = [
        Operation::new("a", "write", 1).during(0, 1).ok(()),
        Operation::new("b", "read", ()).during(2, 3).ok(()),
    ];
    let stale = History::from_iter(stale);
    let report = check(&stale, Model::Register, Level::EVENTUAL[0]);
    assert_eq!(report.verdict, Conformance::Refused);
    assert!(
        report.to_string().contains("--only-marked-final"),
        "{report}"
    );
    let report = check(&stale, Model::Register, Level::Causal);
    assert_eq!(report.verdict, Conformance::Inconclusive, "{report}");
    assert!(has_diverged(&report), "{report}");
    let options = Causal::new().only_marked_final(true);
    let report = stale
        .check_causal(Model::Register, options, &Limits::default())
        .unwrap();
    report.assert_conforms();
}

/// Returns a history without a marked final read.
fn unmarked(history: &History) -> History {
    let operations = history
        .operations()
        .iter()
        .filter(|operation| !operation.is_final);
    operations.cloned().collect()
}

/// The histories are those of figure 2 in Bouajjani et al., "On Verifying Causal Consistency".
#[test]
#[rustfmt::skip]
fn verdicts_without_final_reads_are_those_of_causal_convergence() {
    for (text, pattern) in [
        ("a write x 1; b write x 2; a read x 2; b read x 1", Some("CyclicCF")),
        ("a write z 1; a write x 1; a write y 1; b write x 2; b read z null; b read y 1; b read x 2", None),
        ("a write x 1; b write x 2; b read x 1; b read x 2", Some("CyclicCF")),
        ("a write x 1; b write x 2; a read y null; b read y null; a write y 1; b write y 2; a read x 1; b read x 2", None),
        ("a write x 1; a write y 1; b read y 1; b write x 2; c read x 2; c read x 1", Some("WriteCORead")),
    ] {
        let report = check(&unmarked(&history(text)), Model::Register, Level::Causal);
        let found = report.violation.as_ref().and_then(|violation| violation.pattern);
        assert_eq!(found, pattern, "{text}: {report}");
        assert_eq!(has_diverged(&report), pattern.is_none(), "{text}: {report}");
    }
}

#[test]
fn monotonic_reads_alone_leave_the_order_of_writes_open() {
    let history = history("a write x 1; a write x 2; b read x 2; b read x 1");
    let report = check(&history, Model::Register, Level::eventual(false, true));
    report.assert_conforms();
    assert!(report.notes[0].contains("in any order"), "{report}");
    let report = check(&history, Model::Register, Level::eventual(true, true));
    assert_eq!(report.verdict, Conformance::Refused);
}

#[test]
fn operations_outside_their_session_are_reported() {
    let pipelined = History::from_iter([
        Operation::new("a", "write", 1).during(0, 5).ok(()),
        Operation::new("a", "read", ()).during(1, 2).ok(()),
    ]);
    let report = check(&pipelined, Model::Register, Level::Causal);
    assert_eq!(report.verdict, Conformance::Inconclusive, "{report}");
    assert!(
        omitted(&report).contains(&"overlapping_operations"),
        "{report}"
    );
    assert_eq!(report.counts.omitted, 1);
}

#[test]
fn session_guarantees_hold_for_operations_that_overlap_another_key() {
    let history = History::from_iter([
        Operation::new("a", "write", 1).key("x").during(0, 9).ok(()),
        Operation::new("a", "write", 1).key("y").during(1, 2).ok(()),
        Operation::new("a", "read", ()).key("y").during(3, 4).ok(()),
    ]);
    let report = check(&history, Model::Register, Level::Causal);
    let pattern = report.violation.and_then(|violation| violation.pattern);
    assert_eq!(pattern, Some("NotEventuallyConsistent"));
}

#[test]
fn unchecked_cas_mismatches_are_reported() {
    let mut history = history("a write x 1; a read x 1");
    let cas = Operation::new("a", "cas", [1, 2]).key("x");
    history.push(cas.during(20, 21).ok(false));
    for level in [Level::Causal, Level::EVENTUAL[0]] {
        let report = check(&history, Model::Register, level);
        assert_eq!(report.verdict, Conformance::Inconclusive, "{report}");
        assert!(omitted(&report).contains(&"cas_mismatch"), "{report}");
        assert_eq!(report.counts.omitted, 1);
    }
}

#[test]
fn unsupported_operations_and_models_are_errors() {
    for (model, text, why) in [
        (Model::Counter, "a add x 1", "only for registers"),
        (
            Model::Register,
            "a append x 1",
            "unknown function \"append\"",
        ),
        (Model::Kv, "a cas x 1", "expected [old, new]"),
        (Model::Set, "a read x 1", "expected a list or a set"),
    ] {
        let error = history(text).check_causal(model, Causal::new(), &Limits::default());
        let error = error.expect_err(text).to_string();
        assert!(error.contains(why), "{error}");
    }
}

#[test]
fn search_limit_makes_the_check_inconclusive() {
    let limits = Limits {
        max_states: Some(7),
        ..Limits::default()
    };
    let history = history("a write x 1; b write x 1; c read x 1; c read x 1");
    let report = history
        .check_causal(Model::Register, Causal::new(), &limits)
        .unwrap();
    assert_eq!(
        (report.verdict, report.limit),
        (Conformance::Inconclusive, Some(Stop::States))
    );
}

fn stores() -> impl Iterator<Item = Store> {
    let workloads: [(_, &[_]); 4] = [
        (Model::Register, &["read", "read", "write", "cas"]),
        (
            Model::Kv,
            &["read", "read", "read", "append", "append", "write"],
        ),
        (Model::Set, &["read", "add"]),
        (Model::Set, &["read", "read", "contains", "add", "remove"]),
    ];
    workloads.into_iter().flat_map(|(model, functions)| {
        (0..sized(2, 8)).map(move |seed| Store {
            model,
            functions,
            clients: 6,
            operations: 1_000,
            keys: 24,
            values: None,
            unknown: 10 * (seed % 2) as u32,
            max_delay: 20,
            slow_link: 1_000,
            is_causal: true,
            seed,
        })
    })
}

#[test]
fn stores_with_causal_delivery_conform() {
    for store in stores() {
        let history = store.run();
        let levels = Level::EVENTUAL
            .into_iter()
            .filter(|_| store.model != Model::Set);
        for level in levels.chain([Level::Causal]) {
            let report = check(&history, store.model, level);
            assert_eq!(report.verdict, Conformance::Conforms, "{store:?}: {report}");
        }
    }
}

#[test]
fn stores_with_causal_delivery_are_not_refused_before_they_converge() {
    let mut diverged = 0;
    for seed in 0..200 {
        let store = Store {
            clients: 4,
            operations: 40,
            keys: 2,
            seed,
            ..stores().next().unwrap()
        };
        let history = unmarked(&store.run()).allow("no_convergence");
        let report = check(&history, store.model, Level::Causal);
        assert_eq!(report.verdict, Conformance::Conforms, "{store:?}: {report}");
        diverged += usize::from(has_diverged(&report));
    }
    assert!(diverged > 0);
}

#[test]
fn stores_without_causal_delivery_are_refused() {
    let mut refused = Vec::new();
    for store in stores() {
        let store = Store {
            is_causal: false,
            ..store
        };
        let history = store.run();
        let report = check(&history, store.model, Level::Causal);
        refused.push(report.verdict == Conformance::Refused);
        check(&history, store.model, Level::EVENTUAL[0]).assert_conforms();
    }
    // A run need not read the updates that arrive out of order.
    for workload in refused.chunks(sized(2, 8)) {
        let count = workload.iter().filter(|is_refused| **is_refused).count();
        println!("{count} of {} runs were refused", workload.len());
        assert!(2 * count >= workload.len(), "{refused:?}");
    }
}
