//! The signals that end a command in order.

use anyhow::{Context, Result};

/// Calls `handle` on Ctrl-C, on a termination signal, and when the terminal closes: but for that one if whoever
/// started the process has it ignored, as `nohup` does.
pub fn on_signal(handle: impl FnMut() + Send + 'static) -> Result<()> {
    let was_ignored = ignore_hangup();
    ctrlc::set_handler(handle).context("cannot handle signals")?;
    if was_ignored {
        ignore_hangup();
    }
    Ok(())
}

/// Ignores the signal of a terminal that closes. Whether it was ignored before.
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
