//! Detects timers that keep sending. They violate `quiesces`, although the network is empty between their firings.

use super::execution::MAX_CALM_TIMEOUTS;

/// The number of firings with messages that are never suspected of a livelock, however low `settle_steps` is.
const MIN_ENDLESS_FIRINGS: usize = 1_000;

/// The firings of timers after the liveness properties have first held.
#[derive(Default)]
pub(super) struct Chatter {
    /// The number of firings since the last one with a message.
    silent_firings: usize,
    /// The number of firings with a message since the last firing of a bounded timer.
    sending_firings: usize,
}

impl Chatter {
    pub(super) fn record_firing(&mut self, is_bounded: bool, has_sent: bool) {
        if has_sent {
            self.silent_firings = 0;
            self.sending_firings += 1;
        } else {
            self.silent_firings += 1;
        }
        // `quiesces` is about the time after the last firing of the bounded timers.
        if is_bounded {
            self.sending_firings = 0;
        }
    }

    pub(super) fn has_ended(&self) -> bool {
        self.silent_firings >= MAX_CALM_TIMEOUTS
    }

    pub(super) fn seems_endless(&self) -> bool {
        self.sending_firings >= MIN_ENDLESS_FIRINGS
    }
}
