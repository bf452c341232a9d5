//! Two-phase commit as a state space of adjustable size, for trying out disk-backed search and checkpoints. Each
//! resource manager multiplies the number of states by six.
//!
//! `cargo run --release -p concord-examples --example two_phase -- check --bound managers=10 --memory 1G --checkpoint run`

use std::process::ExitCode;

use classics::two_phase::TwoPhase;
use concord::Check;
use mimalloc::MiMalloc;

#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

fn main() -> ExitCode {
    let check = Check::declared(TwoPhase::new(7));
    concord::command([concord::model("two_phase/commit", check)])
}
