//! Catches panics of the checked code without printing them.

use std::cell::{Cell, RefCell};
use std::panic::{self, AssertUnwindSafe, PanicHookInfo};
use std::sync::Once;

use super::containment;
use super::invalid::{panic_message, refusal};

thread_local! {
    static IS_CATCHING: Cell<bool> = const { Cell::new(false) };
    static LOCATION: RefCell<Option<String>> = const { RefCell::new(None) };
}

/// Returns the result of `call`, or the message and location of its panic. An aborted check keeps unwinding.
///
/// # Errors
///
/// If `call` panics.
pub fn catch_panic<T>(call: impl FnOnce() -> T) -> Result<T, String> {
    install_hook();
    let was_catching = IS_CATCHING.replace(true);
    let result = panic::catch_unwind(AssertUnwindSafe(call));
    IS_CATCHING.set(was_catching);
    result.map_err(|panic| {
        let (message, location) = (panic_message(&*panic), LOCATION.take());
        if refusal(&message).is_some() {
            panic::resume_unwind(panic);
        }
        message + &location.unwrap_or_default()
    })
}

/// Returns whether Rust aborts the process after this panic, because a destructor has panicked during unwinding.
pub fn is_fatal_drop(panic: &PanicHookInfo<'_>) -> bool {
    // `PanicHookInfo::can_unwind` is unstable.
    panic.payload_as_str() == Some("panic in a destructor during cleanup")
}

/// Installs a panic hook that is silent within [`catch_panic`], because a search can hit the same panic thousands of times.
/// All other panics go to the previous hook.
pub(crate) fn install_hook() {
    static INSTALLED: Once = Once::new();
    INSTALLED.call_once(|| {
        let previous = panic::take_hook();
        panic::set_hook(Box::new(move |info| {
            // Before an abort, the hook of the test harness locks the standard streams for good.
            if containment::intercept(info) {
                return;
            }
            if IS_CATCHING.get() && !is_fatal_drop(info) {
                LOCATION.set(info.location().map(|location| format!(" (at {location})")));
            } else {
                previous(info);
            }
        }));
    });
}
