//! Merges blocks from peers, after an announcement or during a repair.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use concord_systems::counter::{Input, Output};
use concord_systems::machine::Machine as _;
use concord_systems::merkle::driver::Backend;
use concord_systems::merkle::{self, Block, Disk, Exchanged, Fetched, Write};

use super::durable::Counter;
use crate::counter::failure::{Applied, CallError};
use crate::counter::network::{Address, Ids, Network};
use crate::merkle::codec::{decode_block, sha256};

impl<B: Backend<Disk<Ids>, Write<Ids>>> Counter<B> {
    pub(super) fn exchange(
        &mut self,
        mut input: merkle::Input<Ids>,
        network: &mut impl Network,
    ) -> Result<Exchanged<Ids>, CallError<B::Error>> {
        self.begin()?;
        let mut from = |block: &Address| network.fetch(block);
        loop {
            let (writes, progress) = walk(input, &mut from, |input| self.step_store(input))?;
            let is_own = |write: &Write<Ids>| matches!(write, Write::Entry(key, _) if self.state.writes(key));
            let is_outdated = self.state.resumes() && writes.iter().any(is_own);
            if !writes.is_empty() {
                let written = self.disk.write_last(&Write::Batch(writes));
                let written = written.and_then(|()| self.disk.sync());
                written.map_err(|source| self.stop(Applied::Partly, source))?;
            }
            match progress {
                _ if is_outdated => {
                    self.stopped = true;
                    return Err(CallError::Outdated);
                }
                Progress::Fetch(address) => input = fetched(address, from.fetch(&address)),
                Progress::Ended(exchanged) => {
                    self.release();
                    return Ok(exchanged);
                }
            }
        }
    }

    fn step_store(
        &mut self,
        input: merkle::Input<Ids>,
    ) -> Result<Vec<merkle::Output<Ids>>, CallError<B::Error>> {
        let (input, mut outputs) = (Input::Store(input), Vec::new());
        self.supply(&input)?;
        self.state.step(input, &mut outputs);
        let outputs = outputs.into_iter().filter_map(|output| match output {
            Output::Store(output) => Some(output),
            _ => None,
        });
        Ok(outputs.collect())
    }
}

/// Steps an announcement or a repair until it needs a block that must be fetched, or ends. Returns its writes, which
/// must become durable together before they are observable.
pub(crate) fn walk<E>(
    mut input: merkle::Input<Ids>,
    from: &mut impl Source,
    mut step: impl FnMut(merkle::Input<Ids>) -> Result<Vec<merkle::Output<Ids>>, E>,
) -> Result<(Vec<Write<Ids>>, Progress), E> {
    let mut writes = Vec::new();
    loop {
        let mut wanted = None;
        for output in step(input)? {
            match output {
                merkle::Output::Write(write) => writes.push(write),
                merkle::Output::Fetch { address, .. } => wanted = Some(address),
                merkle::Output::Exchanged(exchanged) => {
                    return Ok((writes, Progress::Ended(exchanged)));
                }
                _ => {}
            }
        }
        let address = wanted.expect("an exchange asks for a block, or ends");
        match from.at_hand(&address) {
            Some(bytes) => input = fetched(address, Some(bytes)),
            None => return Ok((writes, Progress::Fetch(address))),
        }
    }
}

/// Returns the bytes of a block and of the blocks below it, nearest first, up to `max_blocks`.
pub(crate) fn blocks_below(
    address: &Address,
    max_blocks: usize,
    find: impl Fn(&Address) -> Option<Vec<u8>>,
) -> Vec<Vec<u8>> {
    let mut found = Vec::new();
    let mut seen = BTreeSet::from([*address]);
    let mut next = VecDeque::from([*address]);
    while found.len() < max_blocks
        && let Some(address) = next.pop_front()
    {
        if let Some(block) = find(&address) {
            let decoded = decode_block::<Ids>(&block);
            let parents = decoded.into_iter().flat_map(|block| block.parents);
            next.extend(parents.filter(|parent| seen.insert(*parent)));
            found.push(block);
        }
    }
    found
}

/// The source of the blocks that an announcement or a repair needs.
pub(crate) trait Source {
    /// Returns a block that is available without waiting.
    fn at_hand(&mut self, _: &Address) -> Option<Vec<u8>> {
        None
    }

    /// Fetches a block from any peer that has it.
    fn fetch(&mut self, block: &Address) -> Option<Vec<u8>>;
}

impl<F: FnMut(&Address) -> Option<Vec<u8>>> Source for F {
    fn fetch(&mut self, block: &Address) -> Option<Vec<u8>> {
        self(block)
    }
}

/// The state in which the processing of an announcement or a repair pauses or ends.
pub(crate) enum Progress {
    /// The block with this address must be fetched before processing continues: see [`fetched`].
    Fetch(Address),
    Ended(Exchanged<Ids>),
}

/// Returns the input that answers [`Progress::Fetch`] with the fetched bytes. A block that does not decode or match its
/// address counts as unavailable.
pub(crate) fn fetched(address: Address, bytes: Option<Vec<u8>>) -> merkle::Input<Ids> {
    let block = bytes.and_then(|bytes| verified(&address, &bytes));
    merkle::Input::Fetched {
        address,
        outcome: block.map_or(Fetched::Unavailable, Fetched::Block),
    }
}

/// Decodes a block, and returns it if its hash is `address`.
fn verified(address: &Address, bytes: &[u8]) -> Option<Arc<Block<Ids>>> {
    let block = decode_block(bytes)?;
    (sha256(&block) == *address).then(|| Arc::new(block))
}
