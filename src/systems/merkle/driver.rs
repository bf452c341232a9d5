//! Drivers that perform a store's effects against any backend, one call at a time.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use concord_base::machine::Machine;

use super::block::{Block, Ids, Write};
use super::message::{Exchanged, Fetched, Input, Output, Patience};
use super::state::Store;

/// The storage for a replica's durable state: `D` is its image, and `W` one atomic write.
pub trait Backend<D, W> {
    /// A storage error.
    type Error: std::error::Error + Send + Sync + 'static;

    /// Loads the current image from the disk, as a starting process would.
    ///
    /// # Errors
    /// If it cannot be read.
    fn load(&mut self) -> Result<D, Self::Error>;

    /// Applies one write. A machine crash may lose it until [`Backend::sync`].
    ///
    /// # Errors
    /// If it cannot be written; nothing of it is then visible.
    fn write(&mut self, write: &W) -> Result<(), Self::Error>;

    /// Like [`Backend::write`], for a write that [`Backend::sync`] follows directly. The backend may combine the two.
    ///
    /// # Errors
    /// As [`Backend::write`].
    fn write_last(&mut self, write: &W) -> Result<(), Self::Error> {
        self.write(write)
    }

    /// Makes all writes so far durable.
    ///
    /// # Errors
    /// If their durability cannot be confirmed.
    fn sync(&mut self) -> Result<(), Self::Error>;

    /// Erases all data, as the loss of a disk does (CTR-14).
    ///
    /// # Errors
    /// If the old state may still be there.
    fn wipe(&mut self) -> Result<(), Self::Error>;

    /// Offers the backend the in-memory image of a stopped replica, which includes all its writes. Returns whether the
    /// next [`Backend::load`] will return this image without reading the disk.
    fn stopped(&mut self, image: D) -> bool {
        drop(image);
        false
    }
}

/// A state machine that contains a replicated store.
pub trait Host: Machine {
    /// The identifier types of the store.
    type Ids: Ids;

    /// Returns the store, if the machine has one.
    fn store(&self) -> Option<&Store<Self::Ids>>;

    /// Wraps an input of the store as an input of the machine.
    fn wrap(input: Input<Self::Ids>) -> Self::Input;

    /// Unwraps an output of the store, or returns the machine's own output as the error.
    fn unwrap(output: Self::Output) -> Result<Output<Self::Ids>, Self::Output>;
}

/// Steps `machine` with `input`, and performs its effects until none remain.
///
/// `address` returns the address of a new block, or `None` if it cannot be stored. `carry` performs all other effects
/// in order, including the block's [`Write::Block`], and returns the answer if one is available.
///
/// # Errors
/// The first error of `carry`. The machine must not be used afterwards.
pub fn drive<M: Host, E>(
    machine: &mut M,
    input: M::Input,
    mut address: impl FnMut(&Arc<Block<M::Ids>>) -> Option<<M::Ids as Ids>::Address>,
    mut carry: impl FnMut(M::Output) -> Result<Option<M::Input>, E>,
) -> Result<(), E>
where
    M::Output: From<Output<M::Ids>>,
{
    answer_each(machine, input, |output| match M::unwrap(output) {
        Ok(Output::Store(block)) => {
            let address = address(&block);
            if let Some(address) = address {
                carry(Output::Write(Write::Block(address, block)).into())?;
            }
            Ok(Some(M::wrap(Input::Stored(address))))
        }
        Ok(output) => carry(output.into()),
        Err(output) => carry(output),
    })
}

/// Processes one announcement of blocks or one repair to completion, and returns its result.
///
/// `fetch` answers each fetch immediately, and `carry` performs the store's writes and syncs.
///
/// # Errors
/// The first error of `carry`. The machine must not be used afterwards.
pub fn exchange<M: Host, E>(
    machine: &mut M,
    input: Input<M::Ids>,
    mut fetch: impl FnMut(&<M::Ids as Ids>::Address) -> Option<Arc<Block<M::Ids>>>,
    mut carry: impl FnMut(Durable<'_, M::Ids>) -> Result<(), E>,
) -> Result<Option<Exchanged<M::Ids>>, E> {
    let mut achieved = None;
    answer_each(machine, M::wrap(input), |output| {
        match M::unwrap(output) {
            Ok(Output::Write(write)) => carry(Durable::Write(&write))?,
            Ok(Output::Sync) => carry(Durable::Sync)?,
            Ok(Output::Fetch {
                address,
                // Fetches are answered immediately, so timeouts do not matter.
                patience: Patience::Limited | Patience::Endless,
            }) => {
                let found = fetch(&address);
                let outcome = found.map_or(Fetched::Unavailable, Fetched::Block);
                return Ok(Some(M::wrap(Input::Fetched { address, outcome })));
            }
            Ok(Output::Exchanged(exchanged)) => achieved = Some(exchanged),
            Ok(Output::Store(_) | Output::Put(_) | Output::Announce(_)) | Err(_) => {}
        }
        Ok(None)
    })?;
    Ok(achieved)
}

/// Steps a machine with `input`, then with the answer to each of its outputs.
fn answer_each<M: Machine, E>(
    machine: &mut M,
    input: M::Input,
    mut answer: impl FnMut(M::Output) -> Result<Option<M::Input>, E>,
) -> Result<(), E> {
    let mut more = Vec::new();
    machine.step(input, &mut more);
    let mut outputs = VecDeque::from(std::mem::take(&mut more));
    while let Some(output) = outputs.pop_front() {
        if let Some(input) = answer(output)? {
            machine.step(input, &mut more);
            outputs.extend(more.drain(..));
        }
    }
    Ok(())
}

/// A disk operation that [`exchange`] requests.
#[derive(Debug)]
pub enum Durable<'a, I: Ids> {
    /// One atomic write.
    Write(&'a Write<I>),
    /// A sync, which makes all writes so far durable.
    Sync,
}

/// Hashes a block, given as 64-bit words, to a 64-bit address for use in models.
pub fn mixed(words: impl IntoIterator<Item = u64>) -> u64 {
    let words = words.into_iter();
    let hash = words.fold(0xcbf2_9ce4_8422_2325_u64, |hash, word| {
        let mixed = (hash ^ word).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        mixed ^ (mixed >> 29)
    });
    hash ^ (hash >> 32)
}

/// Assigns addresses to blocks without hashing, by numbering distinct blocks in order of first appearance.
#[derive(Clone, Debug)]
pub struct Interner<I: Ids<Address = u32>> {
    numbers: BTreeMap<Arc<Block<I>>, u32>,
}

impl<I: Ids<Address = u32>> Interner<I> {
    /// Creates an empty interner.
    pub const fn new() -> Self {
        let numbers = BTreeMap::new();
        Self { numbers }
    }

    /// Returns the number of `block`, and whether it is new. O(log n).
    pub fn address(&mut self, block: &Arc<Block<I>>) -> (u32, bool) {
        if let Some(number) = self.numbers.get(block) {
            return (*number, false);
        }
        let number = u32::try_from(self.numbers.len());
        let number = number.expect("four thousand million blocks do not fit in memory");
        self.numbers.insert(Arc::clone(block), number);
        (number, true)
    }
}

impl<I: Ids<Address = u32>> Default for Interner<I> {
    fn default() -> Self {
        Self::new()
    }
}
