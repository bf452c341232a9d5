//! The drivers of the Merkle store perform its effects against any backend, one call at a time.

use std::collections::VecDeque;
use std::sync::Arc;

use concord_base::machine::Machine;

use super::message::{Exchanged, Fetched, Input, Output, Patience};
use super::state::Store;
use crate::block::{Block, Ids, Write};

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
