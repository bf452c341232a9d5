//! Signal handling for a graceful end.

use anyhow::{Context, Result};
#[cfg(unix)]
use nix::sys::signal::{SigHandler, Signal, signal};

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

/// Lets a write beyond the limit on file sizes fail with an error. By default, SIGXFSZ ends the process without a message.
pub fn report_oversized_files() {
    #[cfg(unix)]
    ignore(Signal::SIGXFSZ);
}

/// Ignores SIGHUP, and returns whether it was already ignored.
#[cfg(unix)]
fn ignore_hangup() -> bool {
    ignore(Signal::SIGHUP)
}

#[cfg(not(unix))]
fn ignore_hangup() -> bool {
    false
}

/// Ignores a signal, and returns whether it was already ignored.
#[cfg(unix)]
#[allow(
    unsafe_code,
    reason = "setting a handler is unsafe since it may run at any time; here none runs"
)]
fn ignore(ignored: Signal) -> bool {
    let before = unsafe { signal(ignored, SigHandler::SigIgn) };
    matches!(before, Ok(SigHandler::SigIgn))
}
