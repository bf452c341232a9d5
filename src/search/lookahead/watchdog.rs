//! Ends the optimism of a search whose descents run away.
//!
//! Deep states can be far larger and slower than any that a breadth-first search would reach before it stops. These
//! measurements depend on the machine, but they only select the search, and not its result.

use std::sync::Mutex;
use std::time::{Duration, Instant};

use super::TURN;
use crate::memory::resident_bytes;

/// The depth from which a descent is taken to be endless.
const MAX_DEPTH: u32 = 1 << 14;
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
        }
    }

    pub(super) fn begin_turn(&mut self, states: usize, elapsed: Duration) {
        // A turn may include the growth of the visited set, whose cost rises with the search's.
        self.deadline = Instant::now() + self.max_turn + elapsed / 4;
        self.max_bytes = states
            .saturating_mul(BYTES_PER_STATE)
            .saturating_add(self.initial_bytes + MAX_GROWTH);
    }

    /// Returns whether a descent at this depth has become too long, too slow or too large.
    pub(super) fn is_runaway(&self, depth: u32) -> bool {
        let now = Instant::now();
        if depth >= MAX_DEPTH || now > self.deadline {
            return true;
        }
        let Ok(mut next) = self.next_measurement.try_lock() else {
            return false;
        };
        if now < *next {
            return false;
        }
        let is_too_large = resident_bytes() > self.max_bytes;
        // After an excess, the measurement stays due, so that the other threads end too.
        if !is_too_large {
            *next = now + MEASUREMENT_INTERVAL;
        }
        is_too_large
    }
}
