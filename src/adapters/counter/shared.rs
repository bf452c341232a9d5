//! A durable counter that threads share: live counts in memory, committed in groups.
//!
//! Claim: nothing that a completed commit covers is lost by a crash, and reads contain every
//! increment counted here and every sub-counter merged. How much a crash may cost is
//! [`Durability`]. Source: `docs/spec/counter.md` sections 3 and 4 with grouped commits (models
//! `counter/grouped`, `counter/deferred`).

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock};
use std::time::Duration;

use concord_systems::counter::shell::{GroupCommit, Handle, Live, LocalHandle, Reader, Writer};
use concord_systems::counter::{
    Acknowledged, DataKey, Direction, Generation, Space, Strategies, Text,
};
use concord_systems::merkle::driver::Backend;
use concord_systems::merkle::{self, Block, Disk, Exchanged, Write};
use redb::{ReadTransaction, WriteTransaction};

use super::archive::Entries;
use super::commit::{Commit, CommitError, Timer};
use super::durable::Counter;
use super::exchange::{Progress, Source, fetched};
use super::failure::{CallError, OpenError};
use super::network::{Address, Ids, Network};
use super::writer::SharedWriter;
use crate::database::Database;
use crate::database::schema::Flaw;
use crate::error::Error;
use crate::merkle::MerkleTables;
use crate::threads::locked;

/// What a crash may cost.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Durability {
    /// An increment returns once it is durable: nothing that returned is lost. Increments of many
    /// threads share one sync.
    EachIncrement,
    /// Increments return at once and are committed so often: a crash loses at most what was counted
    /// since the last commit that ended began.
    Every(Duration),
    /// Increments return at once and are committed by [`SharedCounter::commit`] only: a crash loses
    /// what was counted since the last one that ended began.
    OnDemand,
}

/// A counter open for all threads of a process; one process life.
///
/// Dropped without [`SharedCounter::close`] it commits once more and says nothing if that fails.
pub struct SharedCounter<B, N>
where
    B: Backend<Disk<Ids>, Write<Ids>>,
{
    live: Live,
    core: Arc<Mutex<Core<B, N>>>,
    /// Held by the announcement or repair under way, of which there is one at a time.
    exchange: Mutex<()>,
    commit: Arc<Commit<B::Error>>,
    durability: Durability,
    timer: Option<Timer<B::Error>>,
    /// Set if readers know every key; else they know those that somebody asked for.
    knows_all: OnceLock<()>,
}

/// What is locked while blocks are written or merged.
struct Core<B, N>
where
    B: Backend<Disk<Ids>, Write<Ids>>,
{
    counter: Counter<B>,
    network: N,
    /// Counts for [`SharedCounter::count_with`].
    writer: Writer,
}

impl<N: Network + Send + 'static> SharedCounter<Database<MerkleTables<Ids>>, N> {
    /// Opens the counter in this file, or makes one, with a fresh generation (CTR-5, CTR-12).
    ///
    /// # Errors
    /// See [`OpenError`].
    pub fn open(
        path: impl AsRef<Path>,
        node: &str,
        network: N,
        durability: Durability,
    ) -> Result<Self, OpenError> {
        let counter = Counter::open_with(path.as_ref(), node, GROUPED)?;
        Ok(Self::around(counter, network, durability))
    }

    /// The same with the generation of the store (CTR-21): see [`Counter::resume`].
    ///
    /// # Errors
    /// See [`OpenError`].
    pub fn resume(
        path: impl AsRef<Path>,
        node: &str,
        network: N,
        durability: Durability,
    ) -> Result<Self, OpenError> {
        let counter = Counter::open_with(path.as_ref(), node, GROUPED.resuming())?;
        Ok(Self::around(counter, network, durability))
    }

    /// Counts one and makes it durable together with what `beside` writes to the same file: a crash leaves both or
    /// neither.
    pub(crate) fn count_with(
        &self,
        direction: Direction,
        key: &DataKey,
        beside: impl FnOnce(&WriteTransaction) -> Result<(), redb::Error>,
    ) -> Result<(), CallError> {
        let mut core = self.locked();
        let Core {
            counter,
            network,
            writer,
        } = &mut *core;
        // Nobody syncs in between, as that takes the same lock.
        counter.write_beside(beside)?;
        match direction {
            Direction::Incr => writer.increment(key.as_str()),
            Direction::Decr => writer.decrement(key.as_str()),
        }
        let total = self.live.total(key, direction);
        counter.commit(&[((direction, key.clone()), total)], network)
    }

    /// Makes durable what `beside` writes to the same file.
    pub(crate) fn keep_beside(
        &self,
        beside: impl FnOnce(&WriteTransaction) -> Result<(), redb::Error>,
    ) -> Result<(), CallError> {
        self.locked().counter.keep_beside(beside)
    }

    /// Reads from the same file.
    pub(crate) fn read_beside<T>(
        &self,
        read: impl FnOnce(&ReadTransaction) -> Result<T, Flaw>,
    ) -> Result<T, Error> {
        self.locked().counter.disk().read(read)
    }
}

const GROUPED: Strategies = Strategies::grouped(Acknowledged::Flushed);

impl<B, N> SharedCounter<B, N>
where
    B: Backend<Disk<Ids>, Write<Ids>> + Send + 'static,
    N: Network + Send + 'static,
{
    /// Opens the counter on any disk. The generation must never have been used before.
    ///
    /// # Errors
    /// If the node id is not fit or the disk cannot be read.
    pub fn on(
        disk: B,
        node: &str,
        generation: Generation,
        network: N,
        durability: Durability,
    ) -> Result<Self, OpenError<B::Error>> {
        let counter = Counter::with(disk, node, generation, GROUPED)?;
        Ok(Self::around(counter, network, durability))
    }

    fn around(counter: Counter<B>, network: N, durability: Durability) -> Self {
        let live = Live::new();
        let is_whole = !counter.has_archive();
        let core = Arc::new(Mutex::new(Core {
            counter,
            network,
            writer: live.writer(),
        }));
        let commit = Arc::new(committing(&core, live.clone()));
        let timer = match durability {
            Durability::Every(period) => Some(Timer::start(&commit, period)),
            Durability::EachIncrement | Durability::OnDemand => None,
        };
        let shared = Self {
            live,
            core,
            exchange: Mutex::new(()),
            commit,
            durability,
            timer,
            knows_all: OnceLock::new(),
        };
        if is_whole {
            let known = shared.know_all();
            known.expect("an image in memory can be read");
        }
        shared
    }

    /// Lets readers know every key, as long as nothing is counted: memory then grows with the keys of the store. What is
    /// merged later they see no sooner than the end of the exchange.
    pub(crate) fn know_all(&self) -> Result<(), B::Error> {
        let core = self.locked();
        let mut sums = BTreeMap::<DataKey, [u64; 2]>::new();
        for (full, entry) in core.counter.entries()? {
            if let Some((direction, key)) = Text::<Address>::counter_of(&full) {
                let sum = &mut sums.entry(key).or_default()[direction as usize];
                *sum = sum.wrapping_add(Ids::decode(&entry.value));
            }
        }
        for (key, sums) in sums {
            self.live.load(&key, sums);
        }
        // Nobody else has it yet.
        let _ = self.knows_all.set(());
        Ok(())
    }

    /// Looks the sums of a key up, unless readers know it.
    fn know(&self, name: &str) -> Result<Reader, CallError<B::Error>> {
        if let Some(reader) = self.live.loaded(name) {
            return Ok(reader);
        }
        let key = DataKey::new(name);
        if self.knows_all.get().is_none() {
            // Sums are told under the lock that guards the entries.
            let mut core = self.locked();
            let others = core.counter.others(&key)?;
            self.live.load(&key, others);
        }
        Ok(self.live.reader(&key))
    }

    /// Whether a failure has stopped it: reads still have every count, and nothing is kept any more.
    pub fn is_stopped(&self) -> bool {
        self.locked().counter.is_stopped()
    }

    /// Why the first commit failed that [`Durability::Every`] made: nobody waits for those.
    pub fn failure(&self) -> Option<&CallError<B::Error>> {
        let CommitError(error) = self.timer.as_ref()?.failure.get()?;
        Some(error)
    }

    /// All entries, by key.
    pub(crate) fn entries(&self) -> Result<Entries, B::Error> {
        self.locked().counter.entries()
    }

    /// To count by name, for one thread.
    pub fn writer(&self) -> SharedWriter<B> {
        let waits = self.durability == Durability::EachIncrement;
        SharedWriter {
            writer: self.live.writer(),
            commit: waits.then(|| Arc::clone(&self.commit)),
        }
    }

    /// To count one direction of a counter at the cost of one atomic addition, for one thread. It
    /// waits for nothing: with [`Durability::EachIncrement`] call [`SharedCounter::commit`].
    ///
    /// # Panics
    /// As [`SharedCounter::read`].
    pub fn handle(&self, key: &str, direction: Direction) -> Handle {
        self.reader(key);
        self.live.handle(&DataKey::new(key), direction)
    }

    /// The same for one thread that shares it with no other, at a fraction of the time.
    ///
    /// # Panics
    /// As [`SharedCounter::read`].
    pub fn local_handle(&self, key: &str, direction: Direction) -> LocalHandle {
        self.reader(key);
        self.live.local_handle(&DataKey::new(key), direction)
    }

    /// To read one counter without looking it up.
    ///
    /// # Panics
    /// As [`SharedCounter::read`].
    pub fn reader(&self, key: &str) -> Reader {
        let known = self.know(key);
        known.unwrap_or_else(|error| panic!("{error}"))
    }

    /// The value of a counter (CTR-9), with everything counted here, committed or not. The first read of a key looks it up
    /// in the database, and waits for a commit under way.
    ///
    /// # Panics
    /// If the database cannot be read then: [`SharedCounter::try_read`] says so instead.
    pub fn read(&self, key: &str) -> u64 {
        self.reader(key).value()
    }

    /// As [`SharedCounter::read`].
    ///
    /// # Errors
    /// If the database cannot be read.
    pub fn try_read(&self, key: &str) -> Result<u64, CallError<B::Error>> {
        self.know(key).map(|reader| reader.value())
    }

    /// Returns once everything this thread counted before is durable. Threads that call it meanwhile
    /// share one sync.
    ///
    /// # Errors
    /// See [`CommitError`].
    pub fn commit(&self) -> Result<(), CommitError<B::Error>> {
        self.commit.wait()
    }

    /// The generation of this process life.
    pub fn generation(&self) -> Generation {
        self.locked().counter.generation()
    }

    /// What the re-announcement timer should announce now (section 6).
    pub fn announcements(&self) -> Vec<Address> {
        self.locked().counter.announcements()
    }

    /// The bytes of a stored block, for a peer that asks.
    pub fn block(&self, address: &Address) -> Option<Vec<u8>> {
        self.locked().counter.block(address)
    }

    /// Takes in an announcement (CTR-18), fetching from the peers what is missing here. Commits go on meanwhile,
    /// except while the network fetches.
    ///
    /// # Errors
    /// If the database failed, or did so earlier.
    pub fn receive(&self, announced: &[Address]) -> Result<Exchanged<Ids>, CallError<B::Error>> {
        self.receive_by(announced, |block| self.locked().network.fetch(block))
    }

    /// The same with blocks that `fetch` gets from the peers, while nobody waits for it.
    ///
    /// # Errors
    /// As [`SharedCounter::receive`].
    pub fn receive_by(
        &self,
        announced: &[Address],
        mut fetch: impl FnMut(&Address) -> Option<Vec<u8>>,
    ) -> Result<Exchanged<Ids>, CallError<B::Error>> {
        let input = merkle::Input::Announced(announced.to_vec());
        self.exchange(input, &mut fetch, |_, tell| tell())
    }

    /// Whether [`SharedCounter::repair`] should run: at start-up and hourly (CTR-20).
    pub fn needs_repair(&self) -> bool {
        self.locked().counter.needs_repair()
    }

    /// Fetches what is missing below the heads (CTR-20).
    ///
    /// # Errors
    /// As [`SharedCounter::receive`].
    pub fn repair(&self) -> Result<Exchanged<Ids>, CallError<B::Error>> {
        self.repair_by(|block| self.locked().network.fetch(block))
    }

    /// The same with blocks that `fetch` gets from the peers, while nobody waits for it.
    ///
    /// # Errors
    /// As [`SharedCounter::receive`].
    pub fn repair_by(
        &self,
        mut fetch: impl FnMut(&Address) -> Option<Vec<u8>>,
    ) -> Result<Exchanged<Ids>, CallError<B::Error>> {
        self.exchange(merkle::Input::Repair, &mut fetch, |_, tell| tell())
    }

    /// The heads, ascending.
    pub fn heads(&self) -> Vec<Address> {
        self.locked().counter.heads()
    }

    /// The bytes of a stored block and of blocks below it, nearest first: at most so many, none if it is not here.
    pub fn blocks_below(&self, address: &Address, most: usize) -> Vec<Vec<u8>> {
        self.locked().counter.blocks_below(address, most)
    }

    /// Runs an announcement or repair to its end. `witness` is shown what was merged, and lets readers see it.
    pub(crate) fn exchange(
        &self,
        mut input: merkle::Input<Ids>,
        from: &mut impl Source,
        witness: impl FnOnce(&[Arc<Block<Ids>>], &dyn Fn()),
    ) -> Result<Exchanged<Ids>, CallError<B::Error>> {
        let _exchange = locked(&self.exchange);
        let (exchanged, merged) = loop {
            let mut core = self.locked();
            match core.counter.advance(input, from)? {
                Progress::Fetch(address) => {
                    drop(core);
                    input = fetched(address, from.fetch(&address));
                }
                Progress::Ended(exchanged) => {
                    let merged = core.counter.merged(&exchanged);
                    core.counter.release();
                    core.counter.refuse_outdated(&merged)?;
                    break (exchanged, merged);
                }
            }
        };
        witness(&merged, &|| {
            let keys = merged.iter();
            let keys = keys.filter_map(|block| Text::<Address>::counter_of(&block.key));
            self.tell(keys.map(|(_, key)| key).collect());
        });
        Ok(exchanged)
    }

    /// Tells readers what others counted of these keys, as far as they know them.
    fn tell(&self, keys: BTreeSet<DataKey>) {
        let mut core = self.locked();
        for key in keys {
            if self.knows_all.get().is_none() && self.live.loaded(key.as_str()).is_none() {
                continue;
            }
            // A failure stops the counter, and its next call says so.
            if let Ok(others) = core.counter.others(&key) {
                self.live.load(&key, others);
            }
        }
    }

    /// Ignores poisoning: a thread that panics leaves the core at the end of a step.
    fn locked(&self) -> MutexGuard<'_, Core<B, N>> {
        locked(&self.core)
    }
}

impl<N> SharedCounter<Database<MerkleTables<Ids>>, N> {
    /// Commits what was counted and lets go of the file (CTR-15), which is closed once no
    /// [`SharedWriter`] is left that waits for commits: such a one still commits. What other writers
    /// and handles count from now on is committed by nobody.
    ///
    /// # Errors
    /// If the last counts could not be committed.
    pub fn close(mut self) -> Result<(), CommitError> {
        self.timer = None;
        self.commit.wait()
    }
}

impl<B: Backend<Disk<Ids>, Write<Ids>>, N> Drop for SharedCounter<B, N> {
    fn drop(&mut self) {
        self.timer = None;
        // Whoever wants to know calls `close`.
        let _ = self.commit.wait();
    }
}

impl<B: Backend<Disk<Ids>, Write<Ids>>, N> fmt::Debug for SharedCounter<B, N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut fields = f.debug_struct("SharedCounter");
        fields
            .field("durability", &self.durability)
            .finish_non_exhaustive()
    }
}

/// A commit writes through the core.
fn committing<B, N>(core: &Arc<Mutex<Core<B, N>>>, live: Live) -> Commit<B::Error>
where
    B: Backend<Disk<Ids>, Write<Ids>> + Send + 'static,
    N: Network + Send + 'static,
{
    let core = Arc::clone(core);
    GroupCommit::new(
        live,
        Box::new(move |counted| {
            let mut core = locked(&core);
            let Core {
                counter, network, ..
            } = &mut *core;
            let committed = counter.commit(counted, network);
            committed.map_err(|error| CommitError(Arc::new(error)))
        }),
    )
}
