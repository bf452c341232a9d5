//! Owns a running node, and starts it again when it has found damage.
//!
//! A repair thus takes the same path as the recovery from a crash: the node drops all state, and opens its store again.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use serde_json::Value;

use super::health::Health;
use super::metrics::Metric;

/// The maximum number of restarts within [`RESTART_WINDOW`]. A disk that needs more is failing.
const MAX_RESTARTS: usize = 10;

const RESTART_WINDOW: Duration = Duration::from_secs(60);

/// Shuts down a node that runs in the background, gracefully.
pub(super) type Shutdown = Box<dyn FnOnce() -> Result<()> + Send>;

type Gather = Box<dyn Fn() -> Vec<Metric> + Send>;

/// The parts of a started node. The store must be released once all are dropped.
pub(super) struct Running<H> {
    /// The content of the first response line.
    pub(super) ready: Value,
    pub(super) handler: H,
    pub(super) gather: Gather,
    pub(super) shutdown: Shutdown,
}

struct Starter<H> {
    start: Box<dyn Fn() -> Result<Running<H>> + Send>,
    restarts: Vec<Instant>,
}

/// A node and the means to start it again. Locks are taken in the order of the fields.
pub(super) struct Supervisor<H> {
    /// `None` once the node has ended.
    handler: Mutex<Option<H>>,
    /// `None` once a shutdown has begun.
    shutdown: Mutex<Option<Shutdown>>,
    starter: Mutex<Starter<H>>,
    gather: Mutex<Option<Gather>>,
    pub(super) health: Arc<Health>,
}

impl<H: Send + 'static> Supervisor<H> {
    /// Starts a node. Also returns the content of its first response line.
    pub(super) fn start(
        health: Arc<Health>,
        start: impl Fn() -> Result<Running<H>> + Send + 'static,
    ) -> Result<(Arc<Self>, Value)> {
        let (stopped, stops) = mpsc::channel();
        health.on_stop(move || stopped.send(()).unwrap_or_default());
        let running = start()?;
        let supervisor = Arc::new(Self {
            handler: Mutex::new(Some(running.handler)),
            shutdown: Mutex::new(Some(running.shutdown)),
            starter: Mutex::new(Starter {
                start: Box::new(start),
                restarts: Vec::new(),
            }),
            gather: Mutex::new(Some(running.gather)),
            health,
        });
        // A thread that serves a peer may find damage while no request arrives.
        let weak = Arc::downgrade(&supervisor);
        thread::spawn(move || {
            for supervisor in stops.iter().map_while(|()| weak.upgrade()) {
                drop(supervisor.handler());
            }
        });
        Ok((supervisor, running.ready))
    }

    /// Locks the node's handler, after starting the node again if it has found damage.
    pub(super) fn handler(&self) -> MutexGuard<'_, Option<H>> {
        let mut handler = lock(&self.handler);
        if self.health.is_stopped()
            && let Err(error) = self.restart(&mut handler)
        {
            self.health.abort(&format_args!("{error:#}"));
        }
        handler
    }

    fn restart(&self, handler: &mut Option<H>) -> Result<()> {
        let mut shutdown = lock(&self.shutdown);
        let Some(shut_down) = shutdown.take() else {
            return Ok(());
        };
        *shutdown = Some(Box::new(|| Ok(())));
        let mut starter = lock(&self.starter);
        *lock(&self.gather) = None;
        if let Err(error) = shut_down() {
            self.health.count_failed_commit();
            diagnose!("warning: writes that were not yet durable may be lost: {error}");
        }
        *handler = None;
        self.health.clear_stopped();
        starter
            .restarts
            .retain(|restart| restart.elapsed() < RESTART_WINDOW);
        starter.restarts.push(Instant::now());
        ensure!(
            starter.restarts.len() <= MAX_RESTARTS,
            "found damage more than {MAX_RESTARTS} times in a minute; check the disk"
        );
        let running = (starter.start)()?;
        diagnose!("note: opened the store again");
        *handler = Some(running.handler);
        *shutdown = Some(running.shutdown);
        *lock(&self.gather) = Some(running.gather);
        Ok(())
    }

    /// Returns the function that shuts the node down, unless a shutdown has already begun.
    pub(super) fn take_shutdown(&self) -> Option<Shutdown> {
        lock(&self.shutdown).take()
    }

    pub(super) fn is_shutting_down(&self) -> bool {
        lock(&self.shutdown).is_none()
    }

    /// Drops the handler and the source of metrics, which keep the store open.
    pub(super) fn release(&self) {
        *lock(&self.handler) = None;
        *lock(&self.gather) = None;
    }

    pub(super) fn metrics(&self) -> Vec<Metric> {
        // The lock also lets only one scrape at a time open the store's directory, which takes a descriptor.
        let gather = lock(&self.gather);
        let mut metrics = gather.as_ref().map_or_else(Vec::new, |gather| gather());
        metrics.extend(self.health.metrics());
        metrics
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
