//! Checks with a per-thread counting allocator that hot paths do not allocate and that restarts do not copy.

mod broadcast;
mod causal;
mod counter;
mod parsers;
mod pullsync;
mod restarts;

/// Asserts that `call` does not allocate after one warm-up call.
fn allocates_nothing(what: &str, mut call: impl FnMut()) {
    let calls = common::sized(20, 1_000);
    call();
    let allocated = allocation_counter::measure(|| (0..calls).for_each(|_| call()));
    assert_eq!(allocated.count_total, 0, "{what}: {allocated:?}");
}

#[test]
#[should_panic(expected = "a box")]
fn allocation_check_detects_an_allocation() {
    allocates_nothing("a box", || drop(std::hint::black_box(Box::new(1))));
}
