//! Tests of methods outside of a module that have the name of a trait's method.

use concord_prove::{Verdict, provable};

use crate::solvers::{assert_forms_agree, run_undecided};
use crate::{assert_contains, assert_report, proof};

/// Declares a module with a generic `Peak`, a `Gauge` that raises it by this statement, and further items.
macro_rules! gauge {
    ($name:ident, |$peak:ident, $value:ident| $raise:expr $(, $item:item)*) => {
        #[provable]
        mod $name {
            use concord_prove::prelude::*;

            #[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
            pub struct Peak<T>(pub T);

            #[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
            pub struct Gauge(Peak<u8>);

            impl StateMachine for Gauge {
                type Op = u8;

                fn update(&mut self, &$value: &u8) {
                    let $peak = &mut self.0;
                    $raise;
                }
            }

            $($item)*
        }
    };
}

gauge!(
    uncalled,
    |peak, value| peak.0 = peak.get().max(value).min(9).saturating_add(0),
    #[derive(Clone, PartialEq)]
    pub struct Unnamed<K: Key, const N: usize>(List<K, N>);,
    impl<T: Copy> Peak<T> where Self: Clone { fn get(&self) -> T { self.0 } },
    impl std::ops::Deref for Gauge { type Target = u8; fn deref(&self) -> &u8 { &self.0.0 } }
);

impl<T: Ord> uncalled::Peak<T> {
    fn max(&self) -> &T {
        &self.0
    }
    fn lt(&self, _: T) {}
}

impl uncalled::Peak<u8> {
    fn min(&mut self) {}
}

impl uncalled::Gauge {
    fn max(self) {}
    fn min() {}
    fn saturating_add(&self, _: u8) {}
}

impl<const N: usize> uncalled::Unnamed<u64, N> {
    fn ne(&self) {}
}

#[test]
fn outside_accessor_that_no_proved_code_calls_is_accepted() {
    assert_forms_agree(proof::<uncalled::Gauge>());
}

gauge!(by_value, |peak, value| *peak = (*peak).max(Peak(value)));

impl<T: Ord> by_value::Peak<T> {
    fn max(self, other: Self) -> Self {
        Ord::max(self, other)
    }
}

gauge!(by_reference, |peak, value| *peak =
    *(&*peak).max(&Peak(value)));

impl by_reference::Peak<u8> {
    fn max<'a>(&'a self, other: &'a Self) -> &'a Self {
        Ord::max(self, other)
    }
}

#[test]
fn outside_method_that_hides_one_of_a_generic_type_is_an_error() {
    for gauge in [proof::<by_value::Gauge>(), proof::<by_reference::Gauge>()] {
        assert_contains(
            run_undecided(gauge).error().unwrap(),
            "`max` of the native `Peak`",
        );
    }
}

gauge!(exported, |peak, value| peak.0 = value);

mod elsewhere {
    impl super::exported::Peak<u8> {
        fn max(self, other: Self) -> Self {
            Ord::max(self, other)
        }
    }

    #[concord_prove::provable]
    pub mod importer {
        use concord_prove::prelude::*;

        use super::super::exported::Peak;

        #[derive(Clone, Default, PartialEq)]
        pub struct Gauge(Peak<u8>);

        impl StateMachine for Gauge {
            type Op = u8;

            fn update(&mut self, value: &u8) {
                self.0 = self.0.max(Peak(*value));
            }
        }
    }
}

#[test]
#[ignore = "needs z3"]
fn private_method_that_no_probe_can_see_is_a_restriction() {
    let report = proof::<elsewhere::importer::Gauge>().run();
    assert_report(&report, Verdict::Proved, "no private method of `Peak`");
}
