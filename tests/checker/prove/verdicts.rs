//! Tests that each verdict is given exactly when it is due.

use std::time::Duration;

use concord_prove::{Verdict, provable};

#[cfg(unix)]
use crate::solvers::run_undecided;
use crate::types::{counter::Counter, impure::Impure};
use crate::{assert_contains, assert_report, proof, variant};

#[test]
#[ignore = "needs z3 and cvc5"]
fn both_solvers_prove_and_refute() {
    for solver in ["z3", "cvc5"] {
        let report = proof::<Counter>().solver(solver).run();
        assert_report(&report, Verdict::Proved, solver);
        let details = report.details();
        assert!(
            details.compared > 300 && details.searched > 500 && details.walked > 100,
            "{report}"
        );
        let report = variant::<Counter>("one_bad_amount").solver(solver).run();
        assert_report(
            &report,
            Verdict::Violated,
            "found by the solver and replayed natively",
        );
        assert_contains(&report.to_string(), "applies 123456789  ← violates");
    }
}

#[test]
#[ignore = "needs z3"]
fn hints_are_proved_and_not_assumed() {
    let false_hint = variant::<Counter>("false_hint");
    assert!(!false_hint.is_inductive());
    assert_report(&false_hint.run(), Verdict::Violated, "violates leads");
}

#[test]
#[ignore = "needs z3"]
fn missing_hint_is_not_inductive_and_shows_the_states() {
    let report = variant::<Counter>("missing_hint")
        .query_timeout(Duration::from_secs(1))
        .run();
    assert_report(&report, Verdict::NotInductive, "an update violates effect");
    let names = Vec::from_iter(
        report
            .details()
            .states
            .iter()
            .map(|(name, _)| name.as_str()),
    );
    assert_eq!(names, ["state", "me", "op", "other"]);
    assert!(report.violation().is_none());
}

#[test]
#[ignore = "needs z3"]
fn closure_with_a_side_effect_is_never_proved() {
    assert!(
        proof::<Impure>().is_inductive(),
        "the solver alone is fooled"
    );
    assert_report(
        &proof::<Impure>().run(),
        Verdict::Violated,
        "found by the bounded search",
    );
    // Three replicas never have four entries.
    let report = variant::<Impure>("rarely").run();
    assert_ne!(report.verdict(), Verdict::Proved);
    assert_contains(
        &report.to_string(),
        "the native and the symbolic form differ on merge(",
    );
}

#[provable]
#[variant(never, "No operation is allowed.", { *self == Self::default() || self.0 > 0 } => { self.0 < self.0 })]
#[variant(never_resets, "One kind of operation is never allowed.", { self.0 == 987_654_321 } => { self.0 == 1 && self.0 == 2 })]
#[variant(unreachable, "Operations are allowed only in unreachable states.", { *self == Self::default() || self.0 > 0 } => { self.0 > 0 })]
#[variant(counts_down, "A loop runs as often as a value says.", { self.0 = value } => { { let mut rest = value; while rest > 0 { rest -= 1; } } })]
#[variant(never_ends, "A loop never ends, for small values too.", { self.0 = value } => { while value == value {} })]
#[variant(overflows, "One value overflows.", { self.0 = value } => { self.0 = if value == 77_777 { value + u64::MAX } else { value } })]
#[variant(panics, "One value panics.", { self.0 = value } => { { assert_ne!(value, 77_777, "unlucky"); self.0 = value } })]
mod cell {
    use concord_prove::prelude::*;

    #[derive(Clone, Default, PartialEq)]
    pub struct Cell(u64);

    #[derive(Clone, PartialEq)]
    pub enum Op {
        Write(u64),
        Reset,
    }

    impl StateMachine for Cell {
        type Op = Op;

        fn update(&mut self, op: &Op) {
            match *op {
                Op::Write(value) => self.0 = value,
                Op::Reset => self.0 = 0,
            }
        }

        fn precondition(&self, op: &Op) -> bool {
            match op {
                Op::Write(_) => *self == Self::default() || self.0 > 0,
                Op::Reset => self.0 == 987_654_321,
            }
        }
    }
}

#[test]
#[ignore = "needs z3"]
fn contradictory_precondition_is_an_error() {
    proof::<cell::Cell>().run().assert_proved();
    for (name, op) in [
        ("never", "any operation"),
        ("unreachable", "any operation"),
        ("never_resets", "`Reset`"),
    ] {
        let report = variant::<cell::Cell>(name).run();
        assert_report(&report, Verdict::Unknown, "contradictory `precondition`");
        assert!(report.error().unwrap().ends_with(op), "{report}");
    }
}

#[test]
#[cfg(unix)]
fn loop_on_a_symbolic_value_is_unknown() {
    for name in ["counts_down", "never_ends"] {
        let report = run_undecided(variant::<cell::Cell>(name));
        assert_report(
            &report,
            Verdict::Unknown,
            "unknown: a loop depends on a symbolic value",
        );
    }
}

#[test]
#[ignore = "needs z3"]
fn overflows_and_panics_are_violations() {
    assert_report(
        &variant::<cell::Cell>("panics").run(),
        Verdict::Violated,
        "unlucky",
    );
    let report = variant::<cell::Cell>("overflows").run();
    assert_ne!(report.verdict(), Verdict::Proved);
    assert_contains(&report.to_string(), "no_overflow");
}

#[provable]
#[variant(breaks_invariant, "One value breaks the invariant.", { self.0.max(*value / 2) } => { self.0.max(*value / 2 + u64::from(*value == 77_777) * (u64::MAX / 2)) })]
mod lone {
    use concord_prove::prelude::*;

    /// A type whose ids are all equal, so that assuming a peer with another id would be contradictory.
    #[derive(Clone, Default, PartialEq)]
    pub struct Lone(u64);

    impl StateBased for Lone {
        type Id = ();
        type Op = u64;

        fn update(&mut self, (): (), value: &u64) {
            self.0 = self.0.max(*value / 2);
        }

        fn merge(&mut self, other: &Self) {
            self.0 = self.0.max(other.0);
        }

        fn invariant(&self) -> bool {
            self.0 <= u64::MAX / 2
        }
    }
}

#[test]
#[ignore = "needs z3"]
fn id_with_one_value_does_not_make_a_proof_vacuous() {
    proof::<lone::Lone>().run().assert_proved();
    assert!(!variant::<lone::Lone>("breaks_invariant").is_inductive());
}

#[provable]
#[variant(panics_off_the_path, "The path without the sum panics.", { return; } => { assert!(self.0.is_empty() || op.0 != 77_777); return; })]
mod guarded {
    use concord_prove::prelude::*;

    /// A sum whose terms would be negative on the path that does not compute it.
    #[derive(Clone, Default, PartialEq)]
    pub struct Guarded(Set<u64>);

    impl StateMachine for Guarded {
        type Op = (u64, u64);

        fn update(&mut self, op: &(u64, u64)) {
            self.0.insert(0);
            if op.0 > op.1 {
                return;
            }
            let mut map = Map::<u64, u64>::default();
            map.set(0, 1);
            let difference = op.1 - op.0;
            assert!(map.sum(|_, _| difference) == i128::from(difference));
        }
    }
}

#[test]
#[ignore = "needs z3"]
fn lemmas_about_a_sum_hide_no_other_path() {
    proof::<guarded::Guarded>().run().assert_proved();
    assert!(!variant::<guarded::Guarded>("panics_off_the_path").is_inductive());
}

#[provable]
mod nonzero_default {
    use concord_prove::prelude::*;

    #[derive(Clone, Default, PartialEq)]
    pub enum Level {
        Low,
        #[default]
        High,
    }

    #[derive(Clone, Default, PartialEq)]
    pub struct Levels(Map<u64, Level>);

    impl StateMachine for Levels {
        type Op = u64;

        fn update(&mut self, key: &u64) {
            self.0.set(*key, Level::Low);
        }
    }
}

#[test]
#[cfg(unix)]
fn map_value_with_a_nonzero_default_is_an_error() {
    let report = run_undecided(proof::<nonzero_default::Levels>());
    assert_contains(
        report.error().unwrap(),
        "Level` cannot be the value of a map",
    );
}
