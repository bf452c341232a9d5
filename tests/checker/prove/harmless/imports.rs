//! Tests of imported types with outside methods that no provable call reaches.

#![forbid(
    deprecated,
    non_camel_case_types,
    non_snake_case,
    non_upper_case_globals
)]
#![forbid(private_bounds, private_interfaces, unused_qualifications)]

use concord_prove::provable;

use crate::proof;
use crate::solvers::assert_forms_agree;

#[provable]
mod rank {
    use concord_prove::prelude::*;

    #[derive(Clone, PartialEq, PartialOrd)]
    pub struct Rank(pub u8);
}

#[provable]
mod library {
    use concord_prove::prelude::*;

    pub struct Once<T>(pub Option<T>);

    impl<T> Iterator for Once<T> {
        type Item = T;

        fn next(&mut self) -> Option<T> {
            self.0.take()
        }
    }

    impl<T> Once<T> {
        pub fn with(self, _: impl Sized) -> Self {
            self
        }
    }

    #[deprecated]
    pub struct Retired;
}

impl rank::Rank {
    fn lt(&self, _: &Self) {}
    fn with<T>(&self, _: T) {}
}

impl<T> library::Once<T> {
    fn is_some(&self) {}
    // A call on a value prefers the method of `Iterator`, which does not borrow.
    fn last(&self) {}
}

#[provable]
mod plain {
    pub trait Marker {}
    pub struct Marked<'a, T: Marker>(&'a T)
    where
        Self: Sized;
    pub struct Flags([bool]);
}

#[provable]
mod facade {
    pub use super::library::*;
    pub use super::plain::*;
    pub use super::rank::*;

    pub struct Lowest;

    impl Lowest {
        pub fn is_below(a: &Rank, b: &Rank) -> bool {
            PartialOrd::lt(a, b)
        }
    }
}

#[provable]
mod importer {
    use concord_prove::prelude::*;

    use super::facade::{Lowest, Marker, Once as Single, Rank};

    #[derive(Clone, Default, PartialEq)]
    pub struct Highest(u8);

    impl Marker for Highest {}

    impl StateMachine for Highest {
        type Op = u8;

        fn update(&mut self, value: &u8) {
            assert!(Single(Some(true)).with(()).last().is_some());
            assert!(self.0.lt(value) == Lowest::is_below(&Rank(self.0), &Rank(*value)));
            *self = <_>::default();
            self.0 = *value;
        }
    }
}

#[test]
fn outside_method_of_an_imported_type_is_accepted_unless_a_call_reaches_it() {
    assert_forms_agree(proof::<importer::Highest>());
}

#[provable]
mod parts {
    use concord_prove::prelude::*;

    pub const LENGTH: usize = 2;

    #[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
    pub struct Level(pub u8);
    pub type Height = Level;
    pub type Levels = [Level];
    pub struct Lent<'a>(pub &'a Level);

    impl Level {
        pub fn raise(&mut self, value: impl Into<u8>) {
            self.0 = value.into();
        }
    }
}

#[provable]
#[forbid(drop_bounds)]
mod switch {
    #[derive(Clone, Default)]
    pub struct Switch(pub bool);
    pub struct Logged<T>(pub T);
    #[deprecated]
    #[derive(Clone)]
    pub struct Retired;

    pub trait Flip {
        fn flip(&mut self);
    }

    impl Flip for Switch {
        fn flip(&mut self) {
            self.0 = !self.0;
        }
    }

    pub fn flipped() -> Switch {
        let mut switch: Switch = <_>::default();
        Flip::flip(&mut switch);
        switch
    }
}

impl switch::Switch {
    fn flip(&mut self) {}
}

impl<T> Drop for switch::Logged<T> {
    fn drop(&mut self) {}
}

mod private {
    impl super::parts::Level {
        fn max(&self) {}
        fn min(self, _: Self) {}
        fn first<T>(&self, _: T) {}
    }

    #[concord_prove::provable]
    #[allow(elided_lifetimes_in_paths, reason = "a probe must accept such a type")]
    pub mod importer {
        use std::cmp::Ordering;

        use concord_prove::prelude::*;

        use super::super::parts::*;

        #[derive(Clone, Default, PartialEq)]
        pub struct Tank(Height);

        trait Raise {
            fn raise(&mut self) {}
        }

        impl Raise for Level {}

        fn compare(lent: &Lent, levels: &Levels, _: Option<String>) -> Ordering {
            levels.first().cmp(&Some(lent.0))
        }

        impl StateMachine for Tank {
            type Op = List<Level, LENGTH>;

            fn update(&mut self, levels: &Self::Op) {
                for level in levels.iter() {
                    self.0 = Ord::min(self.0.max(*level), Level(9));
                    self.0.raise(level.0.min(9));
                }
            }
        }
    }
}

#[test]
fn private_method_beside_an_importer_is_accepted_unless_a_call_reaches_it() {
    assert_forms_agree(proof::<private::importer::Tank>());
}
