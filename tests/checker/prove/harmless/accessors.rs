//! Tests of methods outside of a module that have the name of a trait's method.

use concord_prove::provable;

use crate::proof;
use crate::solvers::assert_forms_agree;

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
    |peak, value| peak.0 = peak.get().max(value).min(9),
    #[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
    pub struct Bounded<K: Key + Copy, const N: usize>(K);,
    impl<T: Copy> Peak<T> where Self: Clone { fn get(&self) -> T { self.0 } },
    impl std::ops::Deref for Gauge { type Target = u8; fn deref(&self) -> &u8 { &self.0.0 } }
);

impl<T> uncalled::Peak<T> {
    fn max(&self) -> &T {
        &self.0
    }
    fn min(self) -> T {
        self.0
    }
}

impl uncalled::Gauge {
    fn max(self) {}
    fn min(&self) {}
}

impl<K: concord_prove::prelude::Key + Copy, const N: usize> uncalled::Bounded<K, N> {
    fn max(&self) {}
}

#[test]
fn outside_accessor_that_no_proved_code_calls_is_accepted() {
    assert_forms_agree(proof::<uncalled::Gauge>());
}

gauge!(
    partial,
    |peak, value| *peak = Ord::max(*peak, Peak(value.min(9).max(peak.0))),
    #[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
    pub struct Last<T>(T);,
    pub type LastFlag = Last<bool>;
);

impl<T: Copy> partial::Peak<T> {
    fn max(&self) -> T {
        self.0
    }
}

impl partial::Peak<u8> {
    fn min(self) {}
}

impl partial::LastFlag {
    fn max(&self) {}
}

#[test]
fn outside_accessor_of_some_instances_is_accepted() {
    assert_forms_agree(proof::<partial::Gauge>());
}

gauge!(ordered, |peak, value| *peak =
    Peak::min(*peak, Peak(9)).max(Peak(value)));

#[test]
fn generic_type_without_an_accessor_keeps_the_methods_of_ord() {
    assert_forms_agree(proof::<ordered::Gauge>());
}
