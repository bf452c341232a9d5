//! Tests that symbolic integers have Rust's semantics. A proof compares every operation with the native one.

use concord_prove::provable;

use crate::proof;
#[cfg(unix)]
use crate::solvers::assert_forms_agree;

macro_rules! arithmetic {
    ($($module:ident $type:ident $narrow:ident;)*) => {$(
        #[provable]
        pub mod $module {
            use concord_prove::prelude::*;

            const SEVEN: $type = 7;

            #[derive(Clone, Default, PartialEq)]
            pub struct Register(Option<$type>);

            #[derive(Clone, PartialEq)]
            pub enum Operator {
                CheckedAdd, CheckedSub, CheckedMul,
                SaturatingAdd, SaturatingSub, SaturatingMul,
                WrappingAdd, WrappingSub, WrappingMul,
                Min, Max, Quotient, Remainder, Narrow, Widen, Compare, Assign,
            }

            impl StateMachine for Register {
                type Op = (Operator, $type, $type);

                fn update(&mut self, (operator, a, b): &Self::Op) {
                    let (a, b) = (*a, *b);
                    let divides = b != 0 && (a != $type::MIN || a == 0);
                    self.0 = match operator {
                        Operator::CheckedAdd => a.checked_add(b),
                        Operator::CheckedSub => a.checked_sub(b),
                        Operator::CheckedMul => a.checked_mul(b),
                        Operator::SaturatingAdd => Some(a.saturating_add(b)),
                        Operator::SaturatingSub => Some(a.saturating_sub(b)),
                        Operator::SaturatingMul => Some(a.saturating_mul(b)),
                        Operator::WrappingAdd => Some(a.wrapping_add(b)),
                        Operator::WrappingSub => Some(a.wrapping_sub(b)),
                        Operator::WrappingMul => Some(a.wrapping_mul(SEVEN)),
                        Operator::Min => Some(a.min(b)),
                        Operator::Max => Some(a.max(b).max(1)),
                        Operator::Quotient => divides.then(|| a / SEVEN),
                        Operator::Remainder => divides.then(|| a % 3),
                        Operator::Narrow => $narrow::try_from(a).ok().map($type::from),
                        Operator::Widen => $type::try_from(i128::from(a) - 2 * i128::from(b)).ok(),
                        Operator::Compare => Some($type::from(a <= b) + 2 * $type::from(3 > a) + 4 * $type::from((a, 1) >= (b, a))),
                        Operator::Assign => (0 < a && a < 10).then(|| {
                            let mut result = a;
                            result *= 3;
                            result -= a + if b == 0 { 1 } else { 0 };
                            result
                        }),
                    };
                }
            }
        }

        #[test]
        #[ignore = "needs z3"]
        fn $type() {
            proof::<$module::Register>().effort(fuzzer::sized(4, 16)).run().assert_proved();
        }
    )*};
}

mod operations_match_native_ones_for {
    use super::*;

    arithmetic! {
        bytes i8 i8;
        unsigned u64 u16;
        signed i64 u8;
    }
}

#[provable]
mod division {
    use concord_prove::prelude::*;

    /// Rust's division rounds towards zero, and that of SMT-LIB does not.
    #[derive(Clone, Default, PartialEq)]
    pub struct Division(i8, i8);

    impl StateMachine for Division {
        type Op = (i8, i8);

        fn update(&mut self, &(a, b): &(i8, i8)) {
            *self = Self(a / b, a % b);
        }

        fn precondition(&self, &(a, b): &(i8, i8)) -> bool {
            b == -3 || b == 2 || b == -1 && a != i8::MIN
        }

        fn effect(&self, &(a, b): &(i8, i8), after: &Self) -> bool {
            after.0 * b + after.1 == a && (after.1 == 0 || (after.1 < 0) == (a < 0))
        }
    }
}

#[test]
#[ignore = "needs z3"]
fn signed_division_rounds_towards_zero() {
    proof::<division::Division>().run().assert_proved();
}

#[test]
#[cfg(unix)]
fn symbolic_arithmetic_agrees_with_native_arithmetic() {
    assert_forms_agree(proof::<operations_match_native_ones_for::bytes::Register>());
    assert_forms_agree(proof::<operations_match_native_ones_for::unsigned::Register>());
    assert_forms_agree(proof::<operations_match_native_ones_for::signed::Register>());
    assert_forms_agree(proof::<division::Division>());
}
