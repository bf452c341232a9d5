//! Signal handling for graceful shutdown.

use anyhow::{Context, Result};

/// Calls `handle` on SIGINT, SIGTERM and SIGHUP. SIGHUP stays ignored if the parent process ignored it, as `nohup`
/// does.
pub fn on_signal(handle: impl FnMut() + Send + 'static) -> Result<()> {
    let was_ignored = ignore_hangup();
    ctrlc::set_handler(handle).context("cannot handle signals")?;
    if was_ignored {
        ignore_hangup();
    }
    Ok(())
}

/// Ignores SIGHUP, and returns whether it was already ignored.
#[cfg(unix)]
#[allow(
    unsafe_code,
    reason = "setting a handler is unsafe since it may run at any time; here none runs"
)]
fn ignore_hangup() -> bool {
    use nix::sys::signal::{SigHandler, Signal, signal};
    let before = unsafe { signal(Signal::SIGHUP, SigHandler::SigIgn) };
    matches!(before, Ok(SigHandler::SigIgn))
}

#[cfg(not(unix))]
fn ignore_hangup() -> bool {
    false
}
