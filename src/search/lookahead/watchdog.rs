//! Ends the lookahead of a search that may stop early, if its descents run away.
//!
//! Deep states can be far larger and slower than any that a breadth-first search would reach before it stops. These
//! measurements depend on the machine, but they only select the search, and not its result.

use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use super::TURN;
use crate::memory::resident_bytes;

/// The factor by which deep states may be slower than shallow ones.
const MAX_SLOWDOWN: usize = 32;
/// The time that a turn may lose to other processes.
const MAX_PAUSE: Duration = Duration::from_secs(1);
/// The maximum growth of the process, apart from [`BYTES_PER_STATE`].
const MAX_GROWTH: usize = 256 << 20;
/// A generous estimate of the size of the visited sets and the graph.
const BYTES_PER_STATE: usize = 64;
const MEASUREMENT_INTERVAL: Duration = Duration::from_millis(5);

pub(super) struct Watchdog {
    max_turn: Duration,
    initial_bytes: usize,
    /// The limits of the current turn.
    deadline: Instant,
    max_bytes: usize,
    next_measurement: Mutex<Instant>,
    has_fired: AtomicBool,
}

impl Watchdog {
    /// Starts to watch a search that has found `states` states breadth first in the time `elapsed`.
    pub(super) fn new(states: usize, elapsed: Duration) -> Self {
        let now = Instant::now();
        Watchdog {
            max_turn: MAX_PAUSE + elapsed.mul_f64((MAX_SLOWDOWN * TURN) as f64 / states as f64),
            initial_bytes: resident_bytes(),
            deadline: now,
            max_bytes: 0,
            next_measurement: Mutex::new(now + MEASUREMENT_INTERVAL),
            has_fired: AtomicBool::new(false),
        }
    }

    pub(super) fn begin_turn(&mut self, states: usize, elapsed: Duration) {
        // A turn may include the growth of the visited set, whose cost rises with the search's.
        self.deadline = Instant::now() + self.max_turn + elapsed / 4;
        self.max_bytes = states
            .saturating_mul(BYTES_PER_STATE)
            .saturating_add(self.initial_bytes + MAX_GROWTH);
    }

    /// Returns whether a descent has ever become too slow or too large.
    pub(super) fn has_fired(&self) -> bool {
        self.has_fired.load(Ordering::Relaxed)
    }

    /// Measures the current turn, and returns [`Watchdog::has_fired`].
    pub(super) fn is_runaway(&self) -> bool {
        let now = Instant::now();
        if now > self.deadline || self.is_too_large(now) {
            self.has_fired.store(true, Ordering::Relaxed);
        }
        self.has_fired()
    }

    fn is_too_large(&self, now: Instant) -> bool {
        let Ok(mut next) = self.next_measurement.try_lock() else {
            return false;
        };
        if now < *next {
            return false;
        }
        *next = now + MEASUREMENT_INTERVAL;
        resident_bytes() > self.max_bytes
    }
}
