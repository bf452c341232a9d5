//! Vectorized operations on arrays of numbers.

use std::hint::black_box;

use multiversion::multiversion;

/// Replaces each value with the maximum of itself and the corresponding element of `others`.
// Uses wider vectors if the processor has them. That takes a quarter of the time, since the narrow ones cannot compare
// 64-bit numbers.
#[multiversion(targets("x86_64+avx2"))]
pub fn raise(values: &mut [u64], others: &[u64]) {
    // Otherwise the compiler emits masked stores for unchanged values, which are slow on some AMD processors.
    let zero = black_box(0);
    for (value, other) in values.iter_mut().zip(others) {
        *value = (*value).max(*other) | zero;
    }
}
