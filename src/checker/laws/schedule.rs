//! Generates and validates schedules: orders of arrival, as indices into a list of updates.

use rand::seq::SliceRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

use super::broken::{Broken, OMITTED, ensure};

/// Returns two schedules for each permutation of `updates` updates: the permutation, and the permutation repeated,
/// which delivers late duplicates. That is `2 * updates!` schedules, so use [`some_orders`] for more than a few
/// updates.
///
/// # Panics
///
/// If `updates` is 21 or more, where the number of permutations overflows.
pub fn every_order(updates: usize) -> impl Iterator<Item = Vec<usize>> {
    let orders = (1..=updates as u64).try_fold(1_u64, u64::checked_mul);
    let orders = orders.unwrap_or_else(|| {
        panic!(
            "{updates} updates have too many orders to enumerate: use `some_orders` for a sample"
        )
    });
    (0..orders).flat_map(move |number| {
        let order = nth_order(number, updates);
        [order.clone(), order.repeat(2)]
    })
}

/// Returns the permutation of `0..updates` with the index `number`. Its digits in the bases `updates`, `updates - 1`, …
/// each select one of the remaining updates.
fn nth_order(mut number: u64, updates: usize) -> Vec<usize> {
    let mut left = Vec::from_iter(0..updates);
    let mut order = Vec::with_capacity(updates);
    while !left.is_empty() {
        let choices = left.len() as u64;
        order.push(left.remove((number % choices) as usize));
        number /= choices;
    }
    order
}

/// Returns random permutations of `updates` updates, each once unchanged and once with duplicates inserted. Use it
/// where [`every_order`] is too large. The result depends only on `updates` and `seed`.
///
/// ```
/// # use concord_checker as concord;
/// use concord::laws::{delivered, some_orders};
///
/// let updates: Vec<u8> = (0..66).collect();
/// let max = |most: &mut u8, update: &u8| *most = (*most).max(*update);
/// delivered(&0, &updates, some_orders(updates.len(), 7).take(100), max)?;
/// # Ok::<(), concord::laws::Broken>(())
/// ```
pub fn some_orders(updates: usize, seed: u64) -> impl Iterator<Item = Vec<usize>> {
    let mut random = ChaCha8Rng::seed_from_u64(seed);
    std::iter::repeat_with(move || {
        let mut order = Vec::from_iter(0..updates);
        order.shuffle(&mut random);
        let mut doubled = order.clone();
        doubled.extend(order.iter().filter(|_| random.random()));
        doubled.shuffle(&mut random);
        [order, doubled]
    })
    .flatten()
}

/// Converts arbitrary numbers, such as those of a property test, to a schedule of `updates` updates.
///
/// Reduces each number modulo `updates`, then appends the missing indices in ascending order.
///
/// ```
/// # use concord_checker as concord;
/// use concord::laws::complete_schedule;
///
/// assert_eq!(complete_schedule(vec![5, 2], 3), [2, 2, 0, 1]);
/// ```
pub fn complete_schedule(mut numbers: Vec<usize>, updates: usize) -> Vec<usize> {
    if updates == 0 {
        return Vec::new();
    }
    numbers.iter_mut().for_each(|at| *at %= updates);
    numbers.extend(omitted(&numbers, updates));
    numbers
}

/// Reduces each number modulo `updates`, and checks that `schedule` then contains every index.
pub(super) fn validate(schedule: &mut [usize], updates: usize) -> Result<(), Broken> {
    schedule.iter_mut().for_each(|at| *at %= updates);
    let omitted = omitted(schedule, updates);
    ensure(
        omitted.is_empty(),
        OMITTED,
        &[("schedule", &schedule), ("omitted", &omitted)],
    )
}

fn omitted(schedule: &[usize], updates: usize) -> Vec<usize> {
    let mut absent = vec![true; updates];
    schedule.iter().for_each(|at| absent[*at] = false);
    (0..updates).filter(|at| absent[*at]).collect()
}
