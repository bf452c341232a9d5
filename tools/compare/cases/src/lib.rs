//! Runs the cases of `cargo compare`. A case prepares deterministic data, and then takes samples of one hot path.
//!
//! The cases are divided among the programs in `bin`, so that a revision with another API loses only some of them.

use std::hint::black_box;
use std::time::Instant;
use std::{env, io};

use cpu_time::ThreadTime;

/// Runs the case that the program's first argument names. Without an argument, lists the names.
pub fn main(cases: &[(&str, fn())]) {
    // All arguments stay allocated, because the second one pads the heap.
    let arguments = Vec::from_iter(env::args());
    for (name, run) in cases {
        match arguments.get(1) {
            None => println!("{name}"),
            Some(wanted) if wanted == name => run(),
            Some(_) => {}
        }
    }
}

/// Takes samples that each call `operation` with all of `inputs`, `passes` times over.
pub fn sample_each<I, R>(inputs: &[I], passes: usize, mut operation: impl FnMut(&I) -> R) {
    let work = |()| {
        for _ in 0..passes {
            for input in black_box(inputs) {
                black_box(operation(input));
            }
        }
    };
    sample(passes * inputs.len(), || (), work);
}

/// Takes a sample for each line of standard input, and prints its `operations` and its nanoseconds. A sample measures
/// one call of `work`, which should take about half a millisecond, and not `prepare`, which makes its input.
pub fn sample<T>(operations: usize, mut prepare: impl FnMut() -> T, mut work: impl FnMut(T)) {
    // The first call creates the keys and touches the memory.
    work(prepare());
    for _ in io::stdin().lines() {
        let input = prepare();
        let wall = Instant::now();
        let cpu = ThreadTime::now();
        measured(&mut work, input);
        // Windows advances its CPU clocks only every 15.6 ms.
        let time = if cfg!(windows) {
            wall.elapsed()
        } else {
            cpu.elapsed()
        };
        println!("{operations} {}", time.as_nanos());
    }
}

/// Valgrind counts only the instructions inside the function with this name.
#[inline(never)]
fn measured<T>(work: &mut impl FnMut(T), input: T) {
    work(input);
}

/// Returns a deterministic pseudo-random value for `number`.
pub fn scattered(number: u64) -> u64 {
    let mixed = (number + 1).wrapping_mul(0x9E37_79B9_7F4A_7C15);
    (mixed ^ (mixed >> 32)).wrapping_mul(0xD6E8_FEB8_6659_FD93)
}

/// The number of a counter's keys.
pub const KEYS: usize = 1_000;

/// Returns the keys of `valkey-benchmark`, in a scattered order.
pub fn keys() -> Vec<String> {
    let key = |number| format!("counter:{:012}", number * 618_033 % KEYS);
    (0..KEYS).map(key).collect()
}
