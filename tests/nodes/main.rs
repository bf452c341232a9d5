//! Tests of nodes that run as processes of the `concord` command.

#![allow(clippy::unwrap_used, reason = "a test may panic")]

#[path = "../causal/node/process/mod.rs"]
mod causal;
#[path = "../counter/node/process/mod.rs"]
mod counter;
#[cfg(unix)]
mod operations;
#[path = "../pullsync/node/process/mod.rs"]
mod pullsync;
mod saved;

/// Raises this process's soft limit of open files, which is 256 on macOS, for a test that holds hundreds of sockets.
#[cfg(unix)]
fn allow_many_sockets() {
    use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

    // Tests that run at the same time share the limit, so all ask for the same one.
    const OPEN_FILES: u64 = 4096;

    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let wanted = maximum.unwrap_or(u64::MAX).min(OPEN_FILES);
    if current.is_some_and(|current| current < wanted) {
        let current = Some(wanted);
        setrlimit(Resource::Nofile, Rlimit { current, maximum }).unwrap();
    }
}
