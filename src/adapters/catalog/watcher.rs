//! A thread that keeps a shared engine up to date with the durable catalog (spec 10 and 13.5).

use std::io;
use std::num::NonZeroU32;
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use concord_catalog::durable::Syncing;
use concord_catalog::limits::{DEFAULT_BATCH, DEFAULT_INTERVAL};
use concord_catalog::shell::SharedEngine;
use concord_catalog::{Error, Settings, Store};

/// The settings of a [`Watcher`].
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// The pause between two syncs. Zero selects the default of 100 ms.
    pub interval: Duration,
    /// The maximum number of deltas per sync, at level 2. The default is 128.
    pub batch: NonZeroU32,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            interval: DEFAULT_INTERVAL,
            batch: const { NonZeroU32::new(DEFAULT_BATCH as u32).expect("it is not 0") },
        }
    }
}

/// A thread that syncs an engine with a store: immediately, then once per interval. A failed sync is reported and
/// retried at the next interval. Dropping the watcher cancels it and waits for the sync in progress.
#[derive(Debug)]
pub struct Watcher {
    cancel: Option<Sender<()>>,
    thread: Option<JoinHandle<()>>,
}

impl Watcher {
    /// Starts syncing `engine` with `store`. Calls `failed` for every failed sync.
    ///
    /// # Errors
    /// If no thread can be started.
    pub fn start<S: Store + Send + 'static>(
        store: S,
        mut engine: SharedEngine,
        settings: Settings,
        options: Options,
        failed: impl Fn(&Error) + Send + 'static,
    ) -> io::Result<Self> {
        let (cancel, cancelled) = mpsc::channel();
        let interval = match options.interval {
            Duration::ZERO => DEFAULT_INTERVAL,
            interval => interval,
        };
        let watch = move || {
            loop {
                let sync = Syncing::begin(options.batch.get().into());
                if let Err(error) = sync.finish(&store, &mut engine, &settings) {
                    failed(&error);
                }
                match cancelled.recv_timeout(interval) {
                    Err(RecvTimeoutError::Timeout) => {}
                    Ok(()) | Err(RecvTimeoutError::Disconnected) => return,
                }
            }
        };
        let thread = thread::Builder::new().name("catalog-watcher".to_owned());
        Ok(Self {
            cancel: Some(cancel),
            thread: Some(thread.spawn(watch)?),
        })
    }
}

impl Drop for Watcher {
    fn drop(&mut self) {
        self.cancel = None;
        if let Some(thread) = self.thread.take() {
            // A panic in `failed` was already printed by its thread.
            let _ = thread.join();
        }
    }
}
