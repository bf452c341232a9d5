//! Tests of queries whose arguments a proof cannot make up.

use concord_prove::{Verdict, provable};

use crate::solvers::{assert_forms_agree, run_undecided};
use crate::{assert_report, proof, variant};

#[provable]
#[variant(panics, "A query with a `'static` result panics.", { "lamp" } => { panic!() })]
mod lamp {
    use concord_prove::prelude::*;

    #[derive(Clone, Default, PartialEq)]
    pub struct Lamp(bool);

    #[derive(Clone, Default, PartialEq)]
    pub struct Tree(Map<u8, Tree>);

    #[derive(Clone, Default, PartialEq)]
    pub enum Level {
        Low,
        #[default]
        High,
    }

    type Label = &'static str;

    impl Lamp {
        pub fn name(&self, _: &'_ u8) -> &'static str {
            "lamp"
        }
        pub fn labelled(&self, _: &'static str, _: &'static u8) {}
        pub fn leaked(&'static self) {}
        pub fn recursive(&self, _: &Tree) {}
        pub fn levelled(&self, _: &Map<u8, Level>) {}
        pub fn borrowing(&self, _: Label, _: &mut [u8], _: Option<&u8>, _: &&u8) {}
        pub fn wide(&self, _: i128, _: [u8; 2], _: (u8,)) {}
    }

    pub trait Lookup {
        type Index;
        fn at(&self, index: Self::Index);
    }

    impl Lookup for Lamp {
        type Index = u8;
        fn at(&self, _: <Self>::Index) {}
    }

    impl StateMachine for Lamp {
        type Op = bool;

        fn update(&mut self, on: &bool) {
            self.0 = *on;
        }
    }
}

#[test]
fn unsupported_parameter_leaves_only_its_own_query_unchecked() {
    assert_forms_agree(proof::<lamp::Lamp>());
    let report = run_undecided(variant::<lamp::Lamp>("panics"));
    assert_report(&report, Verdict::Violated, "Lamp::name");
}
