//! Finds the solvers that tests need.

use std::process::Command;

/// Returns whether this solver is in `PATH`. With `CONCORD_SOLVERS` set, as in CI, it must be.
pub(crate) fn is_installed(solver: &str) -> bool {
    let is_installed = Command::new(solver).arg("--version").output().is_ok();
    if !is_installed {
        assert!(
            std::env::var_os("CONCORD_SOLVERS").is_none(),
            "{solver} is not in PATH"
        );
        println!("not tested: there is no {solver} in PATH");
    }
    is_installed
}
