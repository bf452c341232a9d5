//! A durable counter: the reference core of `concord_systems::counter` over a database.
//!
//! A bump (an increment or decrement) that returned `Ok` survives a crash of the process or the machine (see the table
//! in section 4 of `docs/spec/counter.md`). Every error says whether the bump was applied. The generation must be fresh
//! (CTR-5), which [`Counter::open`] ensures, or the store's own (CTR-21), which [`Counter::resume`] ensures.

use std::path::Path;
use std::sync::Arc;

use concord_systems::counter::{
    CallId, DataKey, Direction, Generation, Input, Output, State, Strategies,
};
use concord_systems::machine::Machine;
use concord_systems::merkle::driver::{Backend, drive};
use concord_systems::merkle::{self, Disk, Exchanged, Write};

use super::exchange::blocks_below;
use crate::counter::archive::Archive;
use crate::counter::failure::{Applied, CallError, OpenError};
use crate::counter::generation::{self, fit};
use crate::counter::network::{Address, Ids, Network};
use crate::counter::repair::open_intact;
use crate::counter::storage::load_with_blocks;
use crate::counter::ticket;
use crate::database::Database;
use crate::error::Error;
use crate::merkle::MerkleTables;
use crate::merkle::codec::{encode_block, sha256};

/// A durable counter for one thread (spec section 3). Each open starts a new incarnation of the node.
///
/// It writes one block per increment and keeps them all. [`SharedCounter`](crate::SharedCounter) does not.
///
/// An increment that has returned without an error survives a crash of the process and of the machine. Every error
/// reports whether the increment was applied. An increment costs one transaction with two syncs, so prefer
/// `SharedCounter` with [`Durability::EachIncrement`](crate::Durability::EachIncrement).
#[derive(Debug)]
pub struct Counter<B = Database<MerkleTables<Ids>>>
where
    B: Backend<Disk<Ids>, Write<Ids>>,
{
    pub(super) state: State<Ids>,
    pub(super) disk: B,
    calls: CallId,
    /// Whether the database has failed; memory may then be ahead of the disk.
    pub(super) stopped: bool,
    /// The functions that load records from the disk on demand. If `None`, all records stay in memory.
    archive: Option<Archive<B, B::Error>>,
}

impl Counter {
    /// Opens or creates the counter in this file, with a fresh generation (CTR-5, CTR-12).
    ///
    /// # Errors
    /// See [`OpenError`]. A store that is damaged, or whose repair is unfinished, cannot be opened.
    pub fn open(path: impl AsRef<Path>, node: &str) -> Result<Self, OpenError> {
        Self::open_file(path.as_ref(), node, false)
    }

    /// Like [`Counter::open`], but continues the store's generation if that is safe (CTR-21): the store was resumed and
    /// [closed](Counter::close) since the machine started, and no copy of it was resumed since. The store then does not
    /// grow with the number of restarts.
    ///
    /// # Errors
    /// See [`OpenError`]. A store that is damaged, or whose repair is unfinished, cannot be opened.
    pub fn resume(path: impl AsRef<Path>, node: &str) -> Result<Self, OpenError> {
        Self::open_file(path.as_ref(), node, true)
    }

    fn open_file(path: &Path, node: &str, resume: bool) -> Result<Self, OpenError> {
        let opened = generation::open(path, node, resume, None, &open_intact)?;
        let strategies = if opened.wants_ticket {
            Strategies::CORRECT.resuming()
        } else {
            Strategies::CORRECT
        };
        let generation = opened.generation;
        let loaded = load_with_blocks(opened.store, Some(Archive::OF_STORE), generation);
        let (disk, image) = loaded.map_err(OpenError::Database)?;
        let state = State::open(node.into(), generation, image, strategies);
        Ok(Self::new(state, disk, Some(Archive::OF_STORE)))
    }

    /// Closes the counter and its file cleanly (CTR-15).
    ///
    /// # Errors
    /// If closing fails. No acknowledged count is lost.
    pub fn close(mut self) -> Result<(), Error> {
        if self.state.resumes() && !self.stopped {
            ticket::issue(&mut self.disk, self.state.generation())?;
        }
        self.disk.close()
    }
}

impl<B: Backend<Disk<Ids>, Write<Ids>>> Counter<B> {
    /// Opens a counter on a custom storage backend. The generation must never have been used before.
    ///
    /// # Errors
    /// If the node id is invalid or the disk cannot be read.
    pub fn on(disk: B, node: &str, generation: Generation) -> Result<Self, OpenError<B::Error>> {
        fit(node).map_err(OpenError::Node)?;
        let (disk, image) =
            load_with_blocks(disk, None, generation).map_err(OpenError::Database)?;
        Ok(Self::new(
            State::new(node.into(), generation, image),
            disk,
            None,
        ))
    }

    fn new(state: State<Ids>, disk: B, archive: Option<Archive<B, B::Error>>) -> Self {
        Self {
            state,
            disk,
            calls: 0,
            stopped: false,
            archive,
        }
    }

    /// Drops the in-memory records that can be reloaded from the disk.
    pub(super) fn release(&mut self) {
        if self.archive.is_some() {
            self.state.release_records();
        }
    }

    /// Loads from the disk the records that the core needs to handle `input`.
    pub(super) fn supply(&mut self, input: &Input<Ids>) -> Result<(), CallError<B::Error>> {
        let Some(archive) = &self.archive else {
            return Ok(());
        };
        let wanted = self.state.lookups(input);
        if !wanted.is_empty() {
            let records = (archive.records)(&self.disk, &wanted);
            let records = records.map_err(|source| self.stop(Applied::No, source))?;
            self.state.supply(records);
        }
        Ok(())
    }

    /// Loads the sub-counters of the counter `key` from the disk into the core.
    fn supply_counter(&mut self, key: &DataKey) -> Result<(), CallError<B::Error>> {
        if let Some(archive) = &self.archive {
            let records = (archive.counter)(&self.disk, key);
            let records = records.map_err(|source| self.stop(Applied::No, source))?;
            self.state.supply(records);
        }
        Ok(())
    }

    /// Returns the generation under which this process writes.
    pub fn generation(&self) -> Generation {
        self.state.generation()
    }

    /// Increments a counter by one (CTR-8). The key is a path; ids in it should be [escaped](merkle::key::escape).
    ///
    /// # Errors
    /// Each error says whether the increment was applied.
    pub fn increment(
        &mut self,
        key: &str,
        network: &mut impl Network,
    ) -> Result<(), CallError<B::Error>> {
        self.bump(Direction::Incr, key, network)
    }

    /// Decrements a counter by one (CTR-8).
    ///
    /// # Errors
    /// As [`Counter::increment`].
    pub fn decrement(
        &mut self,
        key: &str,
        network: &mut impl Network,
    ) -> Result<(), CallError<B::Error>> {
        self.bump(Direction::Decr, key, network)
    }

    /// Returns the value of a counter (CTR-9, CTR-30).
    ///
    /// # Errors
    /// If the counter was stopped.
    pub fn read(&mut self, key: &str) -> Result<u64, CallError<B::Error>> {
        self.begin()?;
        let key = DataKey::new(key);
        self.supply_counter(&key)?;
        let value = self.state.exact_value(&key);
        self.release();
        Ok(value)
    }

    /// Returns the heads of the block log, in ascending order.
    pub fn heads(&self) -> Vec<Address> {
        self.disk_image().heads.keys().copied().collect()
    }

    /// Returns the heads that the re-announcement timer should announce now (spec section 6).
    pub fn announcements(&mut self) -> Vec<Address> {
        let mut outputs = Vec::new();
        let input = Input::Store(merkle::Input::Reannounce);
        self.state.step(input, &mut outputs);
        let announced = outputs.into_iter().find_map(|output| match output {
            Output::Store(merkle::Output::Announce(heads)) => Some(heads),
            _ => None,
        });
        announced.unwrap_or_default()
    }

    /// Returns the encoding of a stored block, to serve a peer's request.
    pub fn block(&self, address: &Address) -> Option<Vec<u8>> {
        match self.disk_image().blocks.get(address) {
            Some(block) => Some(encode_block(block)),
            None => (self.archive.as_ref()?.block)(&self.disk, address),
        }
    }

    /// Returns up to `most` encoded blocks: the one at `address`, then its ancestors, nearest first. The result is
    /// empty if that block is not stored.
    pub fn blocks_below(&self, address: &Address, most: usize) -> Vec<Vec<u8>> {
        blocks_below(address, most, |address| self.block(address))
    }

    /// Merges announced blocks (CTR-18), fetching missing ones from peers.
    ///
    /// # Errors
    /// If the database fails or has failed before.
    pub fn receive(
        &mut self,
        announced: &[Address],
        network: &mut impl Network,
    ) -> Result<Exchanged<Ids>, CallError<B::Error>> {
        self.exchange(merkle::Input::Announced(announced.to_vec()), network)
    }

    /// Returns whether [`Counter::repair`] should run. Check it at start-up and hourly (CTR-20).
    pub fn needs_repair(&self) -> bool {
        self.state.store().needs_repair()
    }

    /// Fetches the missing ancestors of the heads (CTR-20).
    ///
    /// # Errors
    /// As [`Counter::receive`].
    pub fn repair(
        &mut self,
        network: &mut impl Network,
    ) -> Result<Exchanged<Ids>, CallError<B::Error>> {
        self.exchange(merkle::Input::Repair, network)
    }

    pub(super) fn disk_image(&self) -> &Disk<Ids> {
        self.state.store().disk()
    }

    pub(super) fn begin(&mut self) -> Result<CallId, CallError<B::Error>> {
        if self.stopped {
            return Err(CallError::Stopped);
        }
        self.calls = self.calls.wrapping_add(1);
        Ok(self.calls)
    }

    fn bump(
        &mut self,
        direction: Direction,
        key: &str,
        network: &mut impl Network,
    ) -> Result<(), CallError<B::Error>> {
        let call = self.begin()?;
        let key = DataKey::new(key);
        self.supply_counter(&key)?;
        if self.state.exact_sum(direction, &key) >= u64::MAX.into() {
            return Err(CallError::Overflow);
        }
        let input = Input::Bump {
            call,
            direction,
            key,
            unreadable: false,
        };
        self.call(input, network).map(|_| ())
    }

    /// Runs one call, and performs the core's effects in order.
    fn call(
        &mut self,
        input: Input<Ids>,
        network: &mut impl Network,
    ) -> Result<Option<u64>, CallError<B::Error>> {
        self.supply(&input)?;
        let address = |block: &Arc<_>| Some(sha256(block));
        let mut returned = None;
        let disk = &mut self.disk;
        // No write is observable before the sync, so they are batched.
        let mut writes = Vec::new();
        let done = drive(&mut self.state, input, address, |output| {
            match output {
                Output::Store(merkle::Output::Write(write)) => writes.push(write),
                Output::Store(merkle::Output::Sync) => {
                    let writes = Write::Batch(std::mem::take(&mut writes));
                    let written = disk.write_last(&writes);
                    written.map_err(|source| (Applied::No, source))?;
                    disk.sync().map_err(|source| (Applied::Unknown, source))?;
                }
                Output::Publish { block, .. } => {
                    let ok = network.announce(&[block]).is_ok();
                    return Ok(output.answer(ok));
                }
                Output::Returned { result, .. } => returned = Some(result),
                output => return Ok(output.answer(true)),
            }
            Ok(None)
        });
        done.map_err(|(applied, source)| self.stop(applied, source))?;
        self.release();
        let returned = returned.expect("a call that nobody else holds up returns");
        returned.map_err(CallError::Failed)
    }

    /// Stops the counter after a database failure, and returns the error.
    pub(super) fn stop(&mut self, applied: Applied, source: B::Error) -> CallError<B::Error> {
        self.stopped = true;
        CallError::Database { applied, source }
    }
}
