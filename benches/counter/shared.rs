//! The counts that threads share, as a `SharedCounter` keeps them in memory.

use std::hint::black_box;
use std::sync::Mutex;

use concord_counter::DataKey;
use concord_counter::shell::{Live, ThreadWriter};
use support::Times;
use support::pairs::{Pairs, TOGETHER};

use super::baselines::{BareMap, CounterMap, NO_PANIC};
use super::workload::{BATCH, Counters, Workload, keys};

/// The number of increments of each thread in a sample.
const PER_THREAD: usize = 5 * BATCH;

/// One thread's access to shared counts.
pub(crate) struct Shared {
    live: Live,
    writer: ThreadWriter,
}

impl Shared {
    pub(crate) fn new(live: Live) -> Self {
        let writer = live.writer();
        Self { live, writer }
    }
}

impl Counters for Shared {
    #[inline]
    fn increment(&mut self, key: &str) {
        self.writer.increment(key).expect("the key is valid");
    }

    fn value(&mut self, key: &str) -> u64 {
        self.live.read(&DataKey::new(key))
    }
}

/// Times two threads that increment the same keys: through their writers, in one locked map, and in a bare map each.
pub(crate) fn two_threads(size: usize, [ours, peer, limit]: [&'static str; 3]) -> Times {
    let keys = keys(size);
    let live = Live::new();
    let writers = [(); 2].map(|()| Workload::new(Shared::new(live.clone()), size).counters);
    let locked = Mutex::new(Workload::new(CounterMap::<false>::default(), size).counters);
    let bare = [(); 2].map(|()| Workload::new(BareMap::default(), size).counters);

    let mut pairs = Pairs::new(TOGETHER);
    add(&mut pairs, ours, &keys, writers, Shared::increment);
    add(&mut pairs, limit, &keys, bare, BareMap::increment);
    let mut measured = pairs.measure();
    // A thread that waits for the lock gives up its core. So the required share of time on a core is 0, and every sample
    // counts.
    let mut pairs = Pairs::new(0.0);
    add(&mut pairs, peer, &keys, [&locked; 2], |map, key| {
        map.lock().expect(NO_PANIC).increment(key)
    });
    measured.append(&mut pairs.measure());
    measured
}

/// Adds two threads that each pass the next keys to `increment`, with a state of their own.
fn add<'a, T: Send + 'a>(
    pairs: &mut Pairs<'a>,
    name: &'static str,
    keys: &'a [String],
    states: [T; 2],
    increment: impl Fn(&mut T, &str) + Sync + 'a,
) {
    let threads = states.map(|state| Box::new(Mutex::new((state, keys.iter().cycle()))));
    pairs.add(name, 2 * PER_THREAD as u64, move |thread| {
        let mut guard = threads[thread].lock().expect(NO_PANIC);
        let mut keys = guard.1.clone();
        for key in keys.by_ref().take(PER_THREAD) {
            increment(black_box(&mut guard.0), key);
        }
        guard.1 = keys;
    });
}
