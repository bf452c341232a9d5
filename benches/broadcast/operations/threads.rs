//! Times producers and blocking consumers on busy cores, by the CPU time that they spend together on a sent message.

use std::hint::spin_loop;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use support::rounds::timed;
use support::survey::Survey;
use support::{Times, median};

use crate::baselines::message;
use crate::queues::Queue;
use crate::{CAPACITIES, TOKIO, for_each_queue};

/// Enough for a sample to span time slices.
const MESSAGES: u64 = 200_000;
const ROUNDS: usize = 5;

/// The message that ends a consumer.
const LAST: u64 = u64::MAX;

#[derive(Clone, Copy)]
struct Load {
    producers: u64,
    consumers: usize,
    capacity: usize,
}

pub(crate) fn survey(survey: &mut Survey) {
    for (producers, consumers) in [(1, 1), (2, 1), (4, 1), (2, 16)] {
        for capacity in CAPACITIES {
            let name =
                format!("{producers} to {consumers} threads on busy cores, capacity {capacity}");
            let load = Load {
                producers,
                consumers,
                capacity,
            };
            survey.row_measured(&name, || on_busy_cores(|| measure(load)));
        }
    }
}

/// Runs `work` beside one spinning thread for each core.
fn on_busy_cores<T>(work: impl FnOnce() -> T) -> T {
    let is_done = Arc::new(AtomicBool::new(false));
    let cores = thread::available_parallelism().map_or(1, usize::from);
    // These threads are not scoped, so that a failed assertion ends the process.
    let spinners = Vec::from_iter((0..cores).map(|_| {
        let is_done = Arc::clone(&is_done);
        thread::spawn(move || {
            while !is_done.load(Ordering::Relaxed) {
                spin_loop();
            }
        })
    }));
    let result = work();
    is_done.store(true, Ordering::Relaxed);
    for spinner in spinners {
        spinner.join().expect("it only spins");
    }
    result
}

fn measure(load: Load) -> Times {
    let queues = for_each_queue!(sample as fn(Load) -> Duration).into_iter();
    // Tokio's broadcast would give every message to each consumer, so it is comparable only with one consumer.
    let queues = queues.filter(|(name, _)| *name != TOKIO || load.consumers == 1);
    let mut queues = Vec::from_iter(queues.map(|(name, sample)| (name, sample, Vec::new())));
    for _ in 0..ROUNDS {
        for (_, sample, times) in &mut queues {
            times.push(sample(load).as_nanos() as f64 / MESSAGES as f64);
        }
    }
    queues
        .into_iter()
        .map(|(name, _, times)| (name, median(times).expect("there are rounds")))
        .collect()
}

/// Returns the CPU time of all producers and consumers, which is that of the process without the spinning threads.
fn sample<Q: Queue>(load: Load) -> Duration {
    let queue = &Q::new(load.capacity);
    let produce = |producer| {
        for number in 1..=MESSAGES / load.producers {
            queue.send([producer, number, 0]);
        }
    };
    let consume = || {
        let mut take = queue.consumer();
        let mut latest = vec![0; load.producers as usize];
        while let [producer, number, _] = take()
            && producer != LAST
        {
            assert!(number > latest[producer as usize], "out of order");
            latest[producer as usize] = number;
        }
    };
    thread::scope(|scope| {
        let join = |thread: thread::ScopedJoinHandle<'_, Duration>| thread.join().expect("it ends");
        let consumers =
            Vec::from_iter((0..load.consumers).map(|_| scope.spawn(move || timed(consume))));
        let producers =
            (0..load.producers).map(|producer| scope.spawn(move || timed(|| produce(producer))));
        let sending: Duration = Vec::from_iter(producers).into_iter().map(join).sum();
        (0..load.consumers).for_each(|_| queue.send(message(LAST)));
        sending + consumers.into_iter().map(join).sum()
    })
}
