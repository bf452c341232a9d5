//! Tests that all code that can run is proved, or named as unproved.

use concord_prove::{Proof, Verdict, provable};

use crate::command::command;
#[cfg(unix)]
use crate::solvers::run_undecided;
use crate::{assert_contains, assert_report, proof, variant};

#[provable]
#[variant(underflows, "A query underflows in one state.", { self.0 / 2 } => { if self.0 == 77_777 { self.0 - 88_888 } else { self.0 } })]
#[variant(divides_by_zero, "A query panics for a small argument.", { self.0 / (*parts).max(1) } => { self.0 / *parts })]
#[variant(rare_argument, "A query panics for a rare argument.", { self.0 / (*parts).max(1) } => { self.0 / u64::from(*parts != 77_777) })]
#[variant(trait_overflows, "A method of a trait overflows.", { i128::from(self.0) + i128::from(offset) } => { i128::from(self.0 + u64::from(offset)) })]
mod queried {
    use concord_prove::prelude::*;

    #[derive(Clone, Default, PartialEq)]
    pub struct Cell(u64);

    #[allow(dead_code, reason = "only the prover looks at these")]
    impl Cell {
        pub fn half(&self) -> u64 {
            self.0 / 2
        }

        pub fn share(&self, parts: &u64) -> u64 {
            self.0 / (*parts).max(1)
        }

        /// # Panics
        ///
        /// If the cell is zero.
        pub fn before(&self) -> u64 {
            self.0 - 1
        }

        pub fn digits(&self) -> usize {
            let mut rest = self.0;
            let mut digits = 0;
            while rest > 0 {
                rest /= 10;
                digits += 1;
            }
            digits
        }

        pub fn is_in(&self, values: &[u64]) -> bool {
            values.contains(&self.0)
        }

        pub fn test(&self, predicate: impl Fn(u64) -> bool) -> bool {
            predicate(self.0)
        }

        pub fn reset(&mut self) {
            self.0 = 0;
        }

        pub fn store(&mut self, value: u64) {
            self.0 = value;
        }
    }

    #[allow(dead_code, reason = "only the prover calls it")]
    pub trait Shift {
        fn shifted(&self, offset: u8) -> i128;
    }

    impl Shift for Cell {
        fn shifted(&self, offset: u8) -> i128 {
            i128::from(self.0) + i128::from(offset)
        }
    }

    impl From<u64> for Cell {
        fn from(value: u64) -> Self {
            Self(value)
        }
    }

    impl StateMachine for Cell {
        type Op = u64;

        fn update(&mut self, value: &u64) {
            self.store(*value);
        }
    }
}

#[test]
#[ignore = "needs z3"]
fn functions_that_a_proof_does_not_run_are_named() {
    let cell = proof::<queried::Cell>();
    let message = "not checked: the query `Cell::digits` is not proved: it has too many paths";
    assert_report(&cell.run(), Verdict::Unknown, message);
    let report = cell.allow("unproved:Cell::digits").run();
    report.assert_proved();
    let restrictions = [
        "proved only as this proof calls them: `Cell::store`",
        "not covered by this proof: `Cell::before`, `Cell::is_in`, `Cell::test`, `Cell::reset`, \
         `<Cell as From>::from`",
    ];
    assert_eq!(report.restrictions(), restrictions);
}

#[test]
#[ignore = "needs z3"]
fn queries_are_proved() {
    for (name, verdict, part) in [
        (
            "underflows",
            Verdict::Violated,
            "Cell::half(state = Cell(77777)) panics",
        ),
        (
            "trait_overflows",
            Verdict::Violated,
            "<Cell as Shift>::shifted(",
        ),
        ("divides_by_zero", Verdict::Violated, "parts = 0) panics"),
        ("rare_argument", Verdict::Violated, "parts = 77777) panics"),
    ] {
        assert_report(&variant::<queried::Cell>(name).run(), verdict, part);
    }
}

#[test]
#[ignore = "needs z3"]
fn panic_for_a_rare_argument_cannot_be_allowed_and_reruns() {
    let folder = tempfile::tempdir().unwrap();
    let found = folder.path().display();
    let broken = || Proof::new::<queried::rare_argument::Cell>("cell");
    let arguments = format!("prove --allow unproved:Cell::share --out {found}");
    command(broken(), &arguments, 1);
    let confirmed = command(broken(), &format!("rerun {found}"), 0);
    assert_contains(&confirmed, "confirmed");
}

#[provable]
#[variant(hinted, "An invariant rules out the state.", { true } => { self.0 <= 9 })]
mod capped {
    use concord_prove::prelude::*;

    #[derive(Clone, Default, PartialEq)]
    pub struct Level(u64);

    impl Level {
        #[allow(dead_code, reason = "only the prover calls it")]
        pub fn room(&self) -> u64 {
            9 - self.0
        }
    }

    impl StateMachine for Level {
        type Op = u64;

        fn update(&mut self, value: &u64) {
            self.0 = (*value).min(9);
        }

        fn invariant(&self) -> bool {
            true
        }
    }
}

#[test]
#[ignore = "needs z3"]
fn query_that_may_panic_is_an_omission_until_a_hint_proves_it() {
    let report = proof::<capped::Level>().run();
    assert_report(&report, Verdict::Unknown, "it may panic or overflow");
    assert_eq!(report.omissions()[0].name, "unproved:Level::room");
    variant::<capped::Level>("hinted").run().assert_proved();
}

/// Declares a module with a maximum `Inner`, and `Outer`, which merges it by this statement.
macro_rules! nested {
    ($name:ident, |$ours:ident, $theirs:ident| $merge:expr $(, $item:item)*) => {
        #[provable]
        mod $name {
            use concord_prove::prelude::*;

            #[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
            pub struct Inner(pub u64);

            #[derive(Clone, Default, PartialEq)]
            pub struct Outer(Inner);

            impl StateBased for Outer {
                type Id = u64;
                type Op = u64;

                fn update(&mut self, _: u64, value: &u64) {
                    self.merge(&Self(Inner(*value)));
                }

                fn merge(&mut self, other: &Self) {
                    let $ours = &mut self.0;
                    let $theirs = other.0;
                    $merge;
                }
            }

            $($item)*
        }
    };
}

nested!(
    hidden_by_std,
    |ours, theirs| ours.0 += ours.0.max(theirs.0).abs_diff(ours.0),
    #[allow(dead_code, reason = "the method of `std` hides it")]
    trait Distance {
        fn abs_diff(self, other: Self) -> Self;
    },
    impl Distance for u64 {
        fn abs_diff(self, other: Self) -> Self {
            self - other
        }
    }
);

#[test]
#[cfg(unix)]
fn method_of_the_integers_that_hides_a_proved_one_is_an_error() {
    // The hiding method is correct, so no comparison of results could notice it.
    let report = run_undecided(proof::<hidden_by_std::Outer>());
    assert_contains(report.error().unwrap(), "`abs_diff` of the native integers");
}

#[provable]
mod bounded {
    use concord_prove::prelude::*;

    pub trait Part {}
    impl Part for u64 {}

    #[derive(Clone, Default, PartialEq)]
    pub struct Whole<T: Part>(pub T);
}

nested!(
    unprobed,
    |ours, theirs| ours.0 = ours.0.max(Whole(theirs.0).part()),
    use super::bounded::Whole;,
    trait Split { fn part(&self) -> u64; },
    impl Split for Whole<u64> { fn part(&self) -> u64 { self.0 } }
);

#[test]
#[ignore = "needs z3"]
fn method_that_neither_a_probe_nor_a_reservation_guards_is_an_omission() {
    let report = proof::<unprobed::Outer>().run();
    assert_report(&report, Verdict::Unknown, "unproved:Whole");
}

#[provable]
mod extended {
    use concord_prove::prelude::*;

    #[derive(Clone, Default, PartialEq)]
    pub struct Items(Set<u64>);

    impl StateBased for Items {
        type Id = u64;
        type Op = u64;

        fn update(&mut self, _: u64, item: &u64) {
            self.0.insert(*item);
        }

        fn merge(&mut self, other: &Self) {
            self.0.merge(&other.0);
        }
    }
}

#[allow(dead_code, reason = "only the prover looks at these")]
impl extended::Items {
    fn merge(&mut self) {}
    fn insert<T>(&mut self, _: T) {}
}

impl Drop for extended::Items {
    fn drop(&mut self) {}
}

#[test]
#[ignore = "needs z3"]
fn outside_method_that_no_proved_code_calls_is_only_named() {
    let items = proof::<extended::Items>();
    let message = "not proved for the `Drop` of `Items`";
    assert_report(&items.run(), Verdict::Unknown, message);
    let report = items.allow("unproved:Items::drop").run();
    report.assert_proved();
    let unproved = "not covered by this proof: `Items::merge` outside of the module, `Items::drop` outside of the module";
    assert_eq!(report.restrictions(), [unproved]);
}

#[provable]
#[variant(lossy, "A clone loses one rare value.", { Self(self.0) } => { Self(if self.0 == 77_777 { 0 } else { self.0 }) })]
mod cloned {
    use concord_prove::prelude::*;

    #[derive(Default, PartialEq)]
    pub struct Count(u64);

    impl Clone for Count {
        fn clone(&self) -> Self {
            Self(self.0)
        }
    }

    #[derive(Clone, Default, PartialEq)]
    pub struct Counts(Map<u64, Count>);

    impl StateMachine for Counts {
        type Op = u64;

        fn update(&mut self, value: &u64) {
            self.0.set(0, Count(*value));
            assert!(self.0.get(0).0 == *value);
        }
    }
}

#[test]
#[ignore = "needs z3"]
fn handwritten_clone_of_a_map_value_is_proved() {
    proof::<cloned::Counts>().run().assert_proved();
    assert!(!variant::<cloned::Counts>("lossy").is_inductive());
}

#[provable]
mod assumed {
    use concord_prove::prelude::*;

    use super::extended::Items;

    #[derive(Clone, Default, PartialEq, serde::Serialize)]
    pub struct Inbox {
        #[serde(skip)]
        items: Items,
    }

    trait Clear {
        fn clear(&mut self);
    }

    impl Clear for Items {
        fn clear(&mut self) {
            *self = Self::default();
        }
    }

    impl StateMachine for Inbox {
        type Op = ();

        fn update(&mut self, (): &()) {
            assert!(vec![true].capacity() > 0);
            self.items.clear();
        }
    }
}

#[test]
#[ignore = "needs z3"]
fn unchecked_assumptions_are_restrictions() {
    let inbox = proof::<assumed::Inbox>().allow("no_change");
    let report = inbox.allow("unproved:Items::drop").run();
    for part in [
        "the `serde` attributes of `Inbox` lose no data",
        "no trait that is implemented elsewhere hides a proved method",
        "how `std` implements `capacity`",
    ] {
        assert_report(&report, Verdict::Proved, part);
    }
}

/// Stands for a provable module of a crate that is built without overflow checks.
mod unchecked {
    use concord_prove::prelude::__prove::Module;
    pub use concord_prove::prelude::__summary;

    static MODULE: Module = Module {
        functions: &[],
        reservations: &[],
        unprobed: &[],
        called: &[],
        assumptions: &[],
        probes: Vec::new,
        overflow: || u8::MAX.wrapping_add(1),
    };

    pub fn call() {
        MODULE.enter(0, &[]);
    }

    pub mod symbolic {
        pub use super::call;
    }
}

#[provable]
mod imports {
    use concord_prove::prelude::*;

    use super::queried::Cell;
    use super::unchecked::call;

    #[derive(Clone, Default, PartialEq)]
    pub struct Wrapper<T>(Cell, T);

    impl StateMachine for Wrapper<u8> {
        type Op = u64;

        fn update(&mut self, value: &u64) {
            call();
            self.0.store(*value);
        }
    }
}

#[test]
#[ignore = "needs z3"]
fn imported_modules_add_their_restrictions() {
    let wrapper = proof::<imports::Wrapper<u8>>();
    assert_report(&wrapper.run(), Verdict::Unknown, "no_overflow_checks");
    let wrapper = wrapper.allow("no_overflow_checks");
    let report = wrapper.run();
    report.assert_proved();
    assert_contains(
        &report.to_string(),
        "not covered by this proof: `Cell::half`",
    );
    let strict = wrapper.strict().run();
    assert_report(&strict, Verdict::Unknown, "allows no warning");
}

#[provable]
mod recursive {
    use concord_prove::prelude::*;

    #[derive(Clone, Default, PartialEq)]
    pub struct Tree(Map<u64, Tree>);

    impl StateMachine for Tree {
        type Op = ();

        fn update(&mut self, (): &()) {}
    }
}

#[test]
#[cfg(unix)]
fn recursive_type_is_an_error() {
    assert_contains(
        run_undecided(proof::<recursive::Tree>()).error().unwrap(),
        "contains itself",
    );
}
