//! The `concord` command.

use std::process::ExitCode;

// Compiled here and not in the library, so that programs which only call `concord::command` do not pay for it.
#[cfg(not(feature = "systems"))]
#[allow(unreachable_pub, reason = "with `systems`, the library exports it")]
mod commands;

/// The built-in models allocate in all threads at once, and drop what others allocated.
#[cfg(feature = "systems")]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    #[cfg(target_os = "linux")]
    concord_node::foreign::enable_supervisor();
    #[cfg(feature = "systems")]
    return concord::cli::main(concord::models::SYSTEMS);
    #[cfg(not(feature = "systems"))]
    commands::main(&[])
}
