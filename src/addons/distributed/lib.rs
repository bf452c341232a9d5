//! Distributed search by several processes, built on timely dataflow.
//!
//! All processes run the same code and synchronize in message exchanges. They number states as a single process does,
//! so counts, verdicts and counterexamples are identical. States are never sent: each process recomputes its share of a
//! layer along the replicated spanning tree, and asks each fingerprint's owner whether it is new.

mod budget;
mod components;
mod connection;
mod dataflow;
mod graph;
mod liveness;
mod meeting;
mod owned;
mod search;

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::path::PathBuf;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, PoisonError};

use concord_search::bfs::{Explored, SearchContext};
use concord_search::disk::{self, Disk, Identity, Reloading};
use concord_search::error::SearchError;
use concord_search::fingerprint::Fingerprint;
use concord_search::limits::Stop;
use concord_search::liveness::{Answer, Liveness};
use concord_search::signature::Signer;
use serde::Serialize;
use serde::de::DeserializeOwned;

use dataflow::Dataflow;

/// One process of a distributed search. All processes must run the same checks in the same order, and get the same
/// results.
///
/// Dropping a connected process blocks until the others are dropped too.
///
/// Without a memory limit, a process sizes its tables for [`Disk::DEFAULT_MEMORY`], but may use more. The disk limit
/// applies to each process or worker, and workers share the memory limit. If one disk is full, the run is inconclusive
/// in all processes. To report a liveness violation, each process needs memory for the strongly connected component
/// that has the cycle.
#[derive(Clone)]
pub struct Process {
    index: usize,
    count: usize,
    dataflow: Arc<Mutex<Dataflow>>,
    /// The number of in-process workers that share this operating system process's memory.
    local_workers: usize,
    disk: Option<Disk>,
}

impl Process {
    /// The maximum number of processes in one search.
    pub const MOST: usize = 256;

    /// Joins a distributed search: listens at `hosts[index]`, a `HOST:PORT`, and waits for the other processes for up
    /// to a minute, or until `interrupt` is set. Connections are neither authenticated nor encrypted.
    ///
    /// # Errors
    ///
    /// If `index` is out of range, its address cannot be bound, or another process does not connect.
    pub fn connect(
        hosts: &[String],
        index: usize,
        interrupt: &AtomicBool,
    ) -> Result<Self, SearchError> {
        let sockets = meeting::meet(hosts, index, interrupt)?;
        Ok(Process::new(
            index,
            hosts.len(),
            Dataflow::over(sockets, hosts, index),
        ))
    }

    /// Creates `count` in-process workers, at most [`Process::MOST`]. Each must run on its own thread.
    #[must_use]
    pub fn workers(count: usize) -> Vec<Self> {
        let count = count.clamp(1, Self::MOST);
        let dataflows = Dataflow::within_process(count).into_iter().enumerate();
        dataflows
            .map(|(index, dataflow)| Process {
                local_workers: count,
                ..Process::new(index, count, dataflow)
            })
            .collect()
    }

    fn new(index: usize, count: usize, dataflow: Dataflow) -> Self {
        Process {
            index,
            count,
            dataflow: Arc::new(Mutex::new(dataflow)),
            local_workers: 1,
            disk: None,
        }
    }

    /// Spills the fingerprints that this process owns to `disk` when they outgrow its memory limit, or
    /// [`Disk::DEFAULT_MEMORY`] if it has none. The limits of `disk` apply to each process. Replaces an earlier disk or
    /// checkpoint.
    #[must_use]
    pub fn disk(mut self, disk: &Disk) -> Self {
        self.disk = Some(disk::below(disk, &format!("process-{}", self.index)));
        self
    }

    /// Saves this process's part of a checkpoint under `directory`, which processes may share. The search resumes if
    /// every process finds its part. Shorthand for [`Process::disk`] with [`Disk::checkpoint`].
    #[must_use]
    pub fn checkpoint(self, directory: impl Into<PathBuf>) -> Self {
        self.disk(&Disk::checkpoint(directory))
    }

    /// Returns the number of [workers](Process::workers) that share this process's memory, including this one.
    #[must_use]
    pub fn local_workers(&self) -> usize {
        self.local_workers
    }

    /// Returns this process with its files in the subdirectory `name`, for a follow-up search of the same model.
    #[doc(hidden)]
    pub fn below(&self, name: &str) -> Self {
        Process {
            disk: self.disk.as_ref().map(|disk| disk::below(disk, name)),
            ..self.clone()
        }
    }

    /// Runs `work`. If it fails or panics, notifies the other processes that this one has left, so that they do not
    /// wait.
    fn attend<R>(&self, work: impl FnOnce() -> Result<R, SearchError>) -> Result<R, SearchError> {
        let done = catch_unwind(AssertUnwindSafe(work));
        let is_in_step = match &done {
            Ok(result) => result.is_ok(),
            Err(panic) => panic.is::<ModelPanicked>(),
        };
        if !is_in_step {
            self.dataflow
                .lock()
                .unwrap_or_else(PoisonError::into_inner)
                .leave();
        }
        done.unwrap_or_else(|panic| match panic.downcast::<ModelPanicked>() {
            Ok(panic) => resume_unwind(Box::new(panic.0)),
            Err(panic) => resume_unwind(panic),
        })
    }

    /// Sends one message to each process, and returns the message received from each.
    fn exchange<T: Serialize + DeserializeOwned>(
        &self,
        messages: &[T],
    ) -> Result<Vec<T>, SearchError> {
        self.deliver(messages.iter().map(encode).collect())
    }

    /// Broadcasts one message, and returns the message received from each process.
    fn gather<T: Serialize + DeserializeOwned>(&self, message: &T) -> Result<Vec<T>, SearchError> {
        self.deliver(vec![encode(message); self.count])
    }

    /// Returns whether the condition holds in any process.
    #[doc(hidden)]
    pub fn any(&self, condition: bool) -> Result<bool, SearchError> {
        Ok(self.gather(&condition)?.contains(&true))
    }

    fn deliver<T: DeserializeOwned>(
        &self,
        messages: Vec<bytes::Bytes>,
    ) -> Result<Vec<T>, SearchError> {
        let received = self
            .dataflow
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .exchange(messages)?;
        let decoded = received.iter().enumerate().map(|(process, message)| {
            bincode::deserialize(message).map_err(|error| SearchError::Lost {
                process,
                why: format!("its message cannot be decoded: {error}"),
            })
        });
        decoded.collect()
    }

    /// Returns one empty message list per process.
    fn lists<T>(&self) -> Vec<Vec<T>> {
        (0..self.count).map(|_| Vec::new()).collect()
    }

    /// Returns the index of the process whose visited set holds a fingerprint. It uses other bits than the hash tables
    /// do.
    fn owner(&self, fingerprint: Fingerprint) -> usize {
        (usize::from((fingerprint.low >> 8) as u16) * self.count) >> u16::BITS
    }

    /// Returns a state's *home*: the process that stores its outgoing transitions for liveness checking.
    fn home(&self, state: u32) -> usize {
        (state % self.count as u32) as usize
    }
}

/// Returns whether any process has begun this search in its checkpoint.
pub fn has_begun(
    process: &Process,
    setting: &SearchContext<'_>,
    identity: &Identity,
) -> Result<bool, SearchError> {
    let Some(disk) = process.disk.as_ref().filter(|disk| disk.is_checkpoint()) else {
        return Ok(false);
    };
    process.attend(|| {
        // This exchange must come first, so that a process with another search gets a clear error.
        search::agree_on_search(process, setting, identity)?;
        process.any(disk::has_begun(disk, identity))
    })
}

/// Runs this process's part of a distributed search, and then of the liveness checks.
pub fn search(
    model: &mut dyn Reloading,
    signer: &mut dyn Signer,
    setting: &SearchContext<'_>,
    questions: &[Liveness],
    process: &Process,
    identity: Identity,
) -> Result<(Vec<Answer>, Explored), SearchError> {
    process.attend(|| {
        let explored = search::explore(model, signer, setting, process, identity)?;
        Ok((
            liveness::violations(&explored, questions, setting.clock, process)?,
            explored,
        ))
    })
}

fn encode(message: &impl Serialize) -> bytes::Bytes {
    bincode::serialize(message)
        .expect("messages are numbers and lists")
        .into()
}

/// The panic payload of all processes when the model has panicked in one of them.
struct ModelPanicked(String);

/// The reason why a distributed search ends early in all processes.
enum EarlyExit {
    Limit(Stop),
    Failed(SearchError),
}

impl From<SearchError> for EarlyExit {
    fn from(error: SearchError) -> Self {
        EarlyExit::Failed(error)
    }
}

impl EarlyExit {
    /// Separates a reached limit, which is a result, from a failure, which is an error.
    fn apart<R>(result: Result<R, EarlyExit>) -> Result<Result<R, Stop>, SearchError> {
        match result {
            Ok(result) => Ok(Ok(result)),
            Err(EarlyExit::Limit(stop)) => Ok(Err(stop)),
            Err(EarlyExit::Failed(error)) => Err(error),
        }
    }
}
