//! Tests that generated code neither allows nor triggers a lint that a crate may forbid.

use concord_prove::{Verdict, provable};

use crate::solvers::{assert_forms_agree, run_undecided};
use crate::{assert_report, proof, variant};

#[provable]
#[variant(panics, "A deprecated query panics.", { self.a && self.b } => { self.a.then_some(true).unwrap() })]
#[forbid(
    deprecated,
    drop_bounds,
    non_camel_case_types,
    non_snake_case,
    non_upper_case_globals
)]
#[forbid(let_underscore_drop, unstable_name_collisions, unused_results)]
mod strict {
    use concord_prove::prelude::*;

    #[derive(Clone, Default, PartialEq)]
    pub struct Tagged<T>(T);

    #[deprecated]
    #[derive(Clone)]
    pub struct Retired;

    pub trait Blink {
        const RATE: usize;
        fn blink(&self);
    }

    #[derive(Clone, Default, PartialEq)]
    pub struct Lamps {
        a: bool,
        b: bool,
        c: bool,
        d: bool,
    }

    impl Lamps {
        #[deprecated]
        pub fn both(&self) -> Vec<bool> {
            vec![self.a && self.b]
        }
    }

    impl StateMachine for Lamps {
        type Op = bool;

        fn update(&mut self, on: &bool) {
            self.a = *on;
        }
    }
}

#[provable]
#[deny(warnings)]
mod exempted {
    use concord_prove::prelude::*;

    #[expect(
        non_camel_case_types,
        non_snake_case,
        reason = "the symbolic form must keep this"
    )]
    #[derive(Clone, PartialEq)]
    pub struct lower {
        Upper: u8,
    }

    /// The integers have an unstable method of this name.
    pub trait Divide {
        fn div_floor(self);
    }
}

#[test]
fn deprecated_query_is_checked_where_its_use_is_forbidden() {
    assert_forms_agree(proof::<strict::Lamps>());
    let report = run_undecided(variant::<strict::Lamps>("panics"));
    assert_report(&report, Verdict::Violated, "Lamps::both");
}
