//! Limits the open connections of a server, so that idle clients neither use up descriptors nor lock out others.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use tokio::task::JoinHandle;

/// The average interval at which a full server closes idle connections. It empties a backlog of 128 within a second.
const EVICTION_INTERVAL: Duration = Duration::from_millis(4);

/// The time that a full server waits for an idle connection, while answering another one will make room.
const GRACE: Duration = Duration::from_secs(1);

/// The time since which the server waits for a client's request or close. It is `None` during the response.
#[derive(Clone, Default)]
pub(super) struct Idle(Arc<Mutex<Option<Instant>>>);

impl Idle {
    pub(super) fn start(&self) {
        *self.since() = Some(Instant::now());
    }

    pub(super) fn stop(&self) {
        *self.since() = None;
    }

    fn since(&self) -> MutexGuard<'_, Option<Instant>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A bounded set of open connections, each with its task.
pub(super) struct Connections {
    open: Vec<(Idle, JoinHandle<()>)>,
    maximum: usize,
}

impl Connections {
    pub(super) fn new(maximum: usize) -> Self {
        Self {
            open: Vec::new(),
            maximum,
        }
    }

    /// Waits until there is room for another connection.
    pub(super) async fn make_room(&mut self) {
        loop {
            self.open.retain(|(_, task)| !task.is_finished());
            if self.open.len() < self.maximum {
                return;
            }
            self.evict();
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    }

    /// Starts the task of a connection, and counts it until it ends.
    pub(super) fn spawn<F>(&mut self, task: impl FnOnce(Idle) -> F)
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let idle = Idle::default();
        idle.start();
        self.open.push((idle.clone(), tokio::spawn(task(idle))));
    }

    /// Ends the connection that has been idle longest, unless its request may still be on the way.
    fn evict(&self) {
        let open = self.open.iter();
        let idle = open.filter_map(|(idle, task)| Some(((*idle.since())?, task)));
        let grace = if idle.clone().count() < self.maximum {
            GRACE
        } else {
            EVICTION_INTERVAL * self.maximum as u32
        };
        if let Some((since, oldest)) = idle.min_by_key(|(since, _)| *since)
            && since.elapsed() >= grace
        {
            oldest.abort();
        }
    }
}
