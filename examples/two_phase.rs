//! A space of any size, to try disks and checkpoints: each manager of two-phase commit makes it six times as large.
//!
//! `cargo run --release --example two_phase -- check --bound managers=10 --memory 1G --checkpoint run`

use std::io;
use std::process::ExitCode;

use common::classics::two_phase::TwoPhase;
use concord::models::registry::{System, family};
use mimalloc::MiMalloc;

#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

const SYSTEM: System = System {
    name: "two_phase",
    summary: "resource managers that all commit or all abort",
    models: || {
        vec![family(
            "two_phase/commit",
            |_| TwoPhase::new(7),
            |_| vec![],
            vec![],
        )]
    },
    replay: |_| Err(io::Error::other("it has no traces")),
    not_expressible: &[],
};

fn main() -> ExitCode {
    concord::cli::main(&[SYSTEM])
}
