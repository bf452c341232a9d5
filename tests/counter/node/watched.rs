//! A disk in memory whose syncs a test can observe and break.

#![allow(clippy::unwrap_used, reason = "a test may fail there")]

use std::io;
use std::sync::{Arc, Mutex};

use concord_adapters::{
    BackendError, CounterTables, Database, Durability, SharedCounter, StorageBackend,
};
use concord_counter::Generation;
use concord_counter::transfer::Config;
use concord_merkle::driver::Backend as _;

use crate::simulated::{Flush, Simulated};

#[derive(Clone, Debug)]
pub(super) struct Watched {
    disk: Simulated,
    syncs: Arc<Mutex<Syncs>>,
}

#[derive(Default, Debug)]
struct Syncs {
    count: u64,
    next_failure: Option<fn() -> io::Error>,
}

impl Watched {
    pub(super) fn new() -> Self {
        Self::with_contents(Vec::new())
    }

    fn with_contents(contents: Vec<u8>) -> Self {
        Self {
            disk: Simulated::new(contents, u64::MAX, Flush::Kept),
            syncs: Arc::default(),
        }
    }

    /// Returns a copy with the contents that a power failure would leave.
    pub(super) fn after_power_failure(&self) -> Self {
        Self::with_contents(self.disk.flushed())
    }

    /// Makes one sync fail or panic. Later ones succeed, as `fsync` does after it has dropped the data.
    pub(super) fn fail_next_sync(&self, failure: fn() -> io::Error) {
        self.syncs.lock().unwrap().next_failure = Some(failure);
    }

    pub(super) fn syncs(&self) -> u64 {
        self.syncs.lock().unwrap().count
    }

    /// Returns the sum of all sub-counters that would survive a power failure.
    pub(super) fn durable(&self) -> u64 {
        let entries = self.after_power_failure().database().load().unwrap();
        entries.iter().map(|(_, version)| version.total).sum()
    }

    fn database(&self) -> Database<CounterTables> {
        Database::with_backend("watched", self.clone()).unwrap()
    }

    pub(super) fn open(&self, generation: u8, durability: Durability) -> SharedCounter {
        let config = Config::new("a", Generation([generation; 16]));
        SharedCounter::on(self.database(), config, durability, 1 << 20).unwrap()
    }
}

impl StorageBackend for Watched {
    fn len(&self) -> Result<u64, BackendError> {
        self.disk.len()
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        self.disk.read(offset, out)
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        self.disk.set_len(len)
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        let mut syncs = self.syncs.lock().unwrap();
        syncs.count += 1;
        let failure = syncs.next_failure.take();
        drop(syncs);
        match failure {
            Some(fail) => Err(fail().into()),
            None => self.disk.sync_data(),
        }
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        self.disk.write(offset, data)
    }
}
