//! Checks `yrs` text under causal delivery within the given bounds, and prints the time.

use std::time::Instant;

use concord_libraries::glue::yrs;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> Result<(), &'static str> {
    let numbers: Result<Vec<_>, _> = std::env::args().skip(1).map(|it| it.parse()).collect();
    let Ok(&[replicas, operations, threads]) = numbers.as_deref() else {
        return Err("usage: text REPLICAS OPERATIONS THREADS");
    };
    let check = yrs::text(0, 0).replicas(replicas).operations(operations);
    let started = Instant::now();
    print!("{}", check.threads(threads).run());
    println!("{:.1} s", started.elapsed().as_secs_f64());
    Ok(())
}
