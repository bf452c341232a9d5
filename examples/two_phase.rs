//! A space of any size, to try disks and checkpoints: each manager of two-phase commit makes it six times as large.
//!
//! `cargo run --release --example two_phase -- check --bound managers=10 --memory 1G --checkpoint run`

use std::process::ExitCode;

use common::classics::two_phase::TwoPhase;
use concord::Check;
use mimalloc::MiMalloc;

#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

fn main() -> ExitCode {
    let check = Check::declared(TwoPhase::new(7));
    concord::command([concord::model("two_phase/commit", check)])
}
