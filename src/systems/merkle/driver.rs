//! Carries out what a store asks for, one call at a time, against any backend.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use crate::machine::Machine;

use super::block::{Block, Ids, Write};
use super::message::{Exchanged, Fetched, Input, Output, Patience};
use super::state::Store;

/// Where a replica's durable state is kept: `D` is its image, `W` one atomic write.
pub trait Backend<D, W> {
    /// Why it failed.
    type Error: std::error::Error + Send + Sync + 'static;

    /// The image as it is on disk now, as a process that starts finds it.
    ///
    /// # Errors
    /// If it cannot be read.
    fn load(&mut self) -> Result<D, Self::Error>;

    /// Carries out one write. It may be lost by a crash of the machine until [`Backend::sync`].
    ///
    /// # Errors
    /// If it cannot be written; nothing of it is then visible.
    fn write(&mut self, write: &W) -> Result<(), Self::Error>;

    /// As [`Backend::write`], where [`Backend::sync`] comes next: both may then be one.
    ///
    /// # Errors
    /// As [`Backend::write`].
    fn write_last(&mut self, write: &W) -> Result<(), Self::Error> {
        self.write(write)
    }

    /// Makes all writes so far durable.
    ///
    /// # Errors
    /// If that cannot be told.
    fn sync(&mut self) -> Result<(), Self::Error>;

    /// Loses everything (CTR-14).
    ///
    /// # Errors
    /// If the old state may still be there.
    fn wipe(&mut self) -> Result<(), Self::Error>;

    /// Atomically and durably removes all blocks, marks and heads, and keeps the entries (CTR-26). Returns `false` if
    /// the backend cannot do that, which is the default.
    ///
    /// # Errors
    /// If the blocks may or may not be removed.
    fn prune(&mut self) -> Result<bool, Self::Error> {
        Ok(false)
    }

    /// Gets the image of a process that stopped between two calls, after its last write: what [`Backend::load`]
    /// would read again. Whether that will give back this very image, and read nothing.
    fn stopped(&mut self, image: D) -> bool {
        drop(image);
        false
    }
}

/// A machine with a replicated store in it.
pub trait Host: Machine {
    /// Identifiers of the store.
    type Ids: Ids;

    /// The store, if the machine has one.
    fn store(&self) -> Option<&Store<Self::Ids>>;

    /// Makes an input for the store one for the machine.
    fn wrap(input: Input<Self::Ids>) -> Self::Input;

    /// An output of the store, or one of the machine itself.
    fn unwrap(output: Self::Output) -> Result<Output<Self::Ids>, Self::Output>;
}

/// Runs `input`, a call say, and carries out whatever the machine asks for until it asks for nothing.
///
/// `address` says where a new block goes, or that it cannot be stored. `carry` does the rest, in
/// order: it writes the block too, as [`Write::Block`], and returns the answer if there is one by now.
///
/// # Errors
/// The first of `carry`; the machine is then of no further use.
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

/// Runs one announcement or repair to its end and says what it achieved.
///
/// `fetch` answers a fetch at once; `carry` makes durable what the store wants durable.
///
/// # Errors
/// The first of `carry`; the machine is then of no further use.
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
                // Whoever answers at once has no one to wait for.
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

/// Steps a machine with `input`, then with each answer to what it puts out.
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

/// What [`exchange`] wants made durable.
#[derive(Debug)]
pub enum Durable<'a, I: Ids> {
    /// One atomic write.
    Write(&'a Write<I>),
    /// All writes so far.
    Sync,
}

/// An address for models: 64 bits mixed from the content of a block, word by word.
pub fn mixed(words: impl IntoIterator<Item = u64>) -> u64 {
    let words = words.into_iter();
    let hash = words.fold(0xcbf2_9ce4_8422_2325_u64, |hash, word| {
        let mixed = (hash ^ word).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        mixed ^ (mixed >> 29)
    });
    hash ^ (hash >> 32)
}

/// Numbers blocks by content in order of first appearance: addresses without hashing.
#[derive(Clone, Debug)]
pub struct Interner<I: Ids<Address = u32>> {
    numbers: BTreeMap<Arc<Block<I>>, u32>,
}

impl<I: Ids<Address = u32>> Interner<I> {
    /// No block yet.
    pub const fn new() -> Self {
        let numbers = BTreeMap::new();
        Self { numbers }
    }

    /// The number of `block`, and whether it is new. O(log n).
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
