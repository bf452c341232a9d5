//! Arrays of numbers, many at a time.

use std::hint::black_box;

use multiversion::multiversion;

/// Raises each value to the other one in its place.
// Wider vectors than the build assumes, if the processor has them: a quarter of the time, as the
// narrow ones cannot compare numbers of 64 bits.
#[multiversion(targets("x86_64+avx2"))]
pub(crate) fn raise(values: &mut [u64], others: &[u64]) {
    // A compiler that sees values stay as they are stores under a mask, which some processors of AMD do slowly.
    let zero = black_box(0);
    for (value, other) in values.iter_mut().zip(others) {
        *value = (*value).max(*other) | zero;
    }
}
