//! Spreads the searches that tests share over two threads. The tests that wait for them would leave a core idle.

use std::sync::Mutex;
use std::{iter, panic, thread};

/// Applies `function` to every item, and returns the results in the order of the items.
pub(super) fn map<T: Send, R: Send>(items: Vec<T>, function: impl Fn(T) -> R + Sync) -> Vec<R> {
    let queue = Mutex::new(items.into_iter().enumerate());
    let next = || queue.lock().expect("taking an item cannot panic").next();
    let work = || Vec::from_iter(iter::from_fn(next).map(|(index, item)| (index, function(item))));
    let mut results = thread::scope(|scope| {
        let helper = scope.spawn(work);
        let mut results = work();
        results.extend(
            helper
                .join()
                .unwrap_or_else(|cause| panic::resume_unwind(cause)),
        );
        results
    });
    results.sort_by_key(|(index, _)| *index);
    results.into_iter().map(|(_, result)| result).collect()
}

#[test]
fn results_keep_the_order_of_the_items() {
    // The barrier makes the threads take turns.
    let barrier = std::sync::Barrier::new(2);
    let doubled = map(vec![0, 1, 2, 3], |number| {
        barrier.wait();
        2 * number
    });
    assert_eq!(doubled, [0, 2, 4, 6]);
}
