//! Tests of code that the lazy form of a record must accept.

use concord_prove::{Verdict, provable};

use crate::solvers::{assert_forms_agree, run_undecided};
use crate::{assert_report, proof};

/// Declares a module with a record that has a lazy form, the body of its `update`, and further items.
macro_rules! door {
    ($name:ident, |$door:ident| $update:block $($item:item)*) => {
        #[provable]
        mod $name {
            use concord_prove::prelude::*;

            #[derive(Clone, Copy, Default, PartialEq)]
            pub struct Door { open: bool, locked: bool, lit: bool, alarm: Option<bool> }

            const SHUT: Door = Door { open: false, locked: false, lit: false, alarm: None };

            fn step($door: &mut Door) $update

            impl StateMachine for Door {
                type Op = bool;

                fn update(&mut self, lit: &bool) {
                    self.lit = *lit;
                    step(self);
                }
            }

            $($item)*
        }
    };
}

door!(matched, |door| {
    door.open = matches!(*door, SHUT);
});
door!(asserted, |door| {
    assert!(matches!(*door, SHUT));
});
door!(nested, |door| { if let Hall::EMPTY = Hall::One((*door, true)) { door.open = true; } }
    #[derive(Clone, PartialEq)]
    enum Hall { One((Door, bool)), Two(Door, Door) }
    impl Hall { const EMPTY: Self = Self::One((Door { lit: true, ..SHUT }, true)); }
);

#[test]
fn record_is_matched_against_a_constant() {
    assert_forms_agree(proof::<matched::Door>());
    assert_forms_agree(proof::<nested::Door>());
    let report = run_undecided(proof::<asserted::Door>());
    assert_report(&report, Verdict::Violated, "op = true) panics");
}

door!(constant, |door| { door.open = IS_LIT || const { SHUT.locked } || door.ajar().open; }
    const IS_LIT: bool = SHUT.lit;
    impl Door {
        fn ajar(&self) -> &'static Self { &Self { open: true, locked: false, lit: false, alarm: None } }
    }
);
door!(assigned, |door| { let lit; Door { lit, .. } = !*door; door.locked = lit; }
    impl std::ops::Not for Door {
        type Output = Self;
        fn not(self) -> Self { Self::Output { open: !self.open, ..self } }
    }
);
door!(borrowed, |door| {
    door.alarm.replace(*door == SHUT);
});
door!(moved, |door| { let (a, b) = (Knock(door.lit), Knock(true)); door.open = a + b; }
    struct Knock(bool);
    impl std::ops::Add for Knock {
        type Output = bool;
        fn add(self, other: Self) -> bool { self.0 == other.0 }
    }
);
door!(functional, |door| { let hall = Hall { front: *door }; door.open = hall.front.merge(SHUT); }
    #[derive(Clone, PartialEq)]
    struct Hall { front: Door }
    impl Door { fn merge(self, other: Self) -> bool { self.lit || other.lit } }
);
door!(extending, |door| { door.open = Gate::is_wide(); }
    use super::matched::Door as Gate;
    impl Gate { fn is_wide() -> bool { true } }
);

#[test]
fn lazy_form_accepts_constants_borrows_and_moves() {
    assert_forms_agree(proof::<constant::Door>());
    assert_forms_agree(proof::<assigned::Door>());
    assert_forms_agree(proof::<borrowed::Door>());
    assert_forms_agree(proof::<moved::Door>());
    assert_forms_agree(proof::<functional::Door>());
    assert_forms_agree(proof::<extending::Door>());
}
