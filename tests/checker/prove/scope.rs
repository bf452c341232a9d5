//! Tests that no proof is empty, and that a verdict states its true scope.

use concord_prove::{Verdict, provable};

use crate::command::command;
use crate::{assert_contains, assert_report, proof, variant};

#[provable]
#[variant(anonymous, "Replicas have no ids.", { type Id = u64 } => { type Id = () })]
#[variant(two_ids, "There are two ids.", { type Id = u64 } => { type Id = bool })]
#[variant(few_ids, "There are 257 ids.", { type Id = u64 } => { type Id = Option<u8> })]
mod maximum {
    use concord_prove::prelude::*;

    #[derive(Clone, Default, PartialEq)]
    pub struct Maximum(u64);

    impl OpBased for Maximum {
        type Id = u64;
        type Op = u64;
        type Message = u64;

        fn prepare(&self, _: Self::Id, value: &u64) -> u64 {
            *value
        }

        fn apply(&mut self, value: &u64) {
            self.0 = self.0.max(*value);
        }
    }
}

#[test]
#[ignore = "needs z3"]
fn scope_has_the_number_of_ids() {
    for (name, scope) in [
        ("anonymous", "for any number of replicas"),
        ("two_ids", "for up to 2 replicas"),
        ("few_ids", "for up to 257 replicas"),
    ] {
        assert_report(
            &variant::<maximum::Maximum>(name).run(),
            Verdict::Proved,
            scope,
        );
    }
}

#[provable]
#[variant(rarely, "Only two rare values fail to commute.",
    { self.0 = *value } => { self.0 = if *value == 77_777 && self.0 == 88_888 { *value } else { self.0.max(*value) } })]
mod anonymous {
    use concord_prove::prelude::*;

    #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
    pub struct Nobody;

    #[derive(Clone, Default, PartialEq)]
    pub struct Register(u64);

    impl OpBased for Register {
        type Id = Nobody;
        type Op = u64;
        type Message = u64;

        fn prepare(&self, _: Nobody, value: &u64) -> u64 {
            *value
        }

        fn apply(&mut self, value: &u64) {
            self.0 = *value;
        }
    }
}

#[test]
#[ignore = "needs z3"]
fn anonymous_replicas_are_concurrent() {
    for register in [
        proof::<anonymous::Register>(),
        variant::<anonymous::Register>("rarely"),
    ] {
        assert!(!register.is_inductive());
        assert_report(&register.run(), Verdict::Violated, "converges");
    }
}

#[provable]
mod single_writer {
    use concord_prove::prelude::*;

    #[derive(Clone, Default, PartialEq)]
    pub struct Register(u64);

    impl OpBased for Register {
        type Id = u64;
        type Op = u64;
        type Message = u64;

        fn prepare(&self, _: u64, value: &u64) -> u64 {
            *value
        }

        fn apply(&mut self, value: &u64) {
            self.0 = *value;
        }

        fn precondition(&self, me: u64, _: &u64) -> bool {
            me == 1
        }
    }
}

#[provable]
mod primary {
    use concord_prove::prelude::*;

    #[derive(Clone, Default, PartialEq)]
    pub struct Maximum(u64);

    impl StateBased for Maximum {
        type Id = u64;
        type Op = u64;

        fn update(&mut self, _: u64, value: &u64) {
            self.0 = self.0.max(*value);
        }

        fn merge(&mut self, other: &Self) {
            self.0 = self.0.max(other.0);
        }

        fn precondition(&self, me: u64, _: &u64) -> bool {
            me == 1
        }
    }
}

#[test]
#[ignore = "needs z3"]
fn precondition_without_concurrency_limits_the_scope() {
    for register in [
        proof::<single_writer::Register>(),
        proof::<primary::Maximum>(),
    ] {
        let report = register.run();
        assert_report(&report, Verdict::Proved, "for one writer at a time");
        assert_eq!(report.restrictions(), ["clients respect `precondition`"]);
    }
}

#[provable]
#[variant(large_first_operation, "Every operation has more keys than a search tries.",
    { matches!(op, Op::Tick(_)) } => { matches!(op, Op::Tick(keys) if keys.count() > 9) })]
mod late {
    use concord_prove::prelude::*;

    #[derive(Clone, Default, PartialEq)]
    pub struct Timer(u64);

    #[derive(Clone, PartialEq)]
    pub enum Op {
        Tick(Set<u64>),
        Ring,
    }

    impl StateMachine for Timer {
        type Op = Op;

        fn update(&mut self, _: &Op) {
            self.0 = self.0.saturating_add(1);
        }

        fn precondition(&self, op: &Op) -> bool {
            matches!(op, Op::Tick(_)) || self.0 == 1_000
        }
    }
}

#[test]
#[ignore = "needs z3"]
fn operation_that_no_search_reaches_is_an_omission() {
    let timer = proof::<late::Timer>();
    let message = "not checked: no short execution allows `Ring`";
    assert_report(&timer.run(), Verdict::Unknown, message);
    let report = timer.allow("no_action:Ring").strict().run();
    assert_report(&report, Verdict::Proved, "allowed no_action:Ring");
    let late = variant::<late::Timer>("large_first_operation");
    let report = late.allow("no_action:Ring").run();
    assert_report(&report, Verdict::Unknown, "allows any operation");
    assert_eq!(report.omissions()[0].name, "no_update");
}

#[provable]
#[variant(rare_change, "Only one rare operation changes the state.", { self.0.contains(*item) } => { *item == 77_777 })]
mod stuck {
    use concord_prove::prelude::*;

    #[derive(Clone, Default, PartialEq)]
    pub struct Items(Set<u64>);

    impl OpBased for Items {
        type Id = u64;
        type Op = u64;
        type Message = Option<u64>;

        fn prepare(&self, _: u64, item: &u64) -> Option<u64> {
            let is_accepted = self.0.contains(*item);
            (is_accepted && *item > 0).then_some(*item)
        }

        fn apply(&mut self, message: &Option<u64>) {
            if let Some(item) = message {
                self.0.insert(*item);
            }
        }
    }

    #[derive(Clone, Default, PartialEq)]
    pub struct Stateless;

    impl StateMachine for Stateless {
        type Op = u64;

        fn update(&mut self, value: &u64) {
            assert!(*value / 2 <= *value);
        }
    }
}

#[test]
#[ignore = "needs z3"]
fn proof_that_never_leaves_the_initial_state_is_inconclusive_unless_that_is_allowed() {
    for (arguments, code) in [
        ("prove --no-faults", 3),
        ("prove --no-faults --allow no_update", 3),
        ("prove --no-faults --allow no_change --strict", 0),
    ] {
        let output = command(proof::<stuck::Items>(), arguments, code);
        assert_contains(&output, "only the initial state is reachable");
    }
}

#[test]
#[ignore = "needs z3"]
fn rare_change_and_stateless_machine_pass_a_strict_proof() {
    variant::<stuck::Items>("rare_change")
        .strict()
        .run()
        .assert_proved();
    proof::<stuck::Stateless>().strict().run().assert_proved();
}
