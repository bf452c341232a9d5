//! Fetches the chunks that a rebuilt store has lost, and keeps their record until they return (spec 9.7).
//!
//! Pulling is not enough: a peer may hold this node's chunks in bins below the depth, which are not pulled. So a
//! repair lists each peer's whole index with ordinary exchanges, wants only the lost chunks, and seals nothing.

use std::mem;

use super::{Commit, Done, Listing, LossRecord, Losses, Tables};
use crate::bits::BitVector;
use crate::error::Reason;
use crate::message::Message;
use crate::node::Settings;
use crate::space::{Chunk, Space};
use crate::version::Version;
use crate::wire::Kind;

/// A chunk that a peer offers to a repair.
#[derive(Clone, Copy, Debug)]
pub struct Candidate<S: Space> {
    pub address: S::Address,
    /// The higher one of the chunk's bins at the two nodes.
    bin: u8,
    /// The depth of the repairing node.
    depth: u8,
}

impl<S: Space> Candidate<S> {
    /// Returns whether the repair should fetch the chunk, unless the store has indexed it again.
    pub fn is_missed<L: Losses<S>>(&self, losses: &L) -> Result<bool, L::Error> {
        let Some(listing) = losses.loss_record(LossRecord::Repairing)? else {
            return Ok(false);
        };
        // A lost chunk with an unknown address may be any that either node would pull from the other.
        let is_plausible = listing == Listing::Partial && self.bin >= self.depth;
        Ok(is_plausible || losses.lists_lost(&self.address)?)
    }
}

/// Returns whether an absent chunk may be one that the store lost, and that no repair restored.
pub fn is_lost<S: Space, L: Losses<S>>(losses: &L, address: &S::Address) -> Result<bool, L::Error> {
    match losses.loss_record(LossRecord::Unrestored)? {
        None => Ok(false),
        Some(Listing::Partial) => Ok(true),
        Some(Listing::Complete) => losses.lists_lost(address),
    }
}

/// The chunks that a repair did not restore.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Missing {
    /// The number of listed chunks that are absent.
    pub chunks: u64,
    pub listing: Listing,
}

/// The fate of the chunks that a repair has not restored.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum LostChunks {
    /// They stay [lost](is_lost), so clients are never told that they are absent.
    #[default]
    Keep,
    /// They count as absent from now on, as do those of an earlier repair.
    GiveUp,
}

/// Ends a pending repair, and returns its result, or `None` if there is nothing to end.
pub fn end<S: Space, T: Tables<S>>(
    tables: &mut T,
    lost: LostChunks,
) -> Result<Done<Option<Missing>>, T::Error> {
    let accepts_loss = lost == LostChunks::GiveUp;
    let pending = tables.loss_record(LossRecord::Repairing)?;
    let earlier = tables.loss_record(LossRecord::Unrestored)?;
    let Some(listing) = pending.or(earlier.filter(|_| accepts_loss)) else {
        return Ok(Commit::Abort.with(None));
    };
    let mut chunks = 0;
    let mut last = None;
    while let Some(address) = tables.next_lost(last)? {
        chunks += u64::from(!tables.has_chunk(&address)?);
        last = Some(address);
    }
    tables.set_loss_record(LossRecord::Repairing, None)?;
    if accepts_loss || (chunks == 0 && listing == Listing::Complete) {
        tables.set_loss_record(LossRecord::Unrestored, None)?;
        tables.delete_lost_table()?;
    } else {
        tables.set_loss_record(LossRecord::Unrestored, Some(listing))?;
    }
    Ok(Commit::Synced.with(Some(Missing { chunks, listing })))
}

/// The search of one peer's index, with one exchange for each page.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Search<S: Space> {
    cursors: Vec<u64>,
    bin: u8,
    /// The ID up to which `bin` has been searched.
    searched: u64,
    /// The topmost ID of the running exchange, once its offer has arrived.
    topmost: Option<u64>,
    wanted: Vec<S::Address>,
    kept: Vec<Chunk<S>>,
}

/// The effects of a message on the exchange of a [`Search`].
#[derive(Debug)]
pub(super) struct Progress<S: Space> {
    /// The message to send first.
    pub(super) reply: Option<Message<S>>,
    pub(super) page: PageState<S>,
}

/// The state of the exchange of a [`Search`].
#[derive(Debug)]
pub(super) enum PageState<S: Space> {
    Running,
    /// The exchange has ended. Store these chunks, and then call [`Search::advance`].
    Complete(Vec<Chunk<S>>),
    /// The exchange has failed. Its page is requested again.
    Failed,
}

impl<S: Space> Search<S> {
    /// Creates the search of a peer that has reported these cursors.
    pub(super) const fn new(cursors: Vec<u64>) -> Self {
        Self {
            cursors,
            bin: 0,
            searched: 0,
            topmost: None,
            wanted: Vec::new(),
            kept: Vec::new(),
        }
    }

    /// Begins the next exchange, and returns its request for a range. Returns `None` once every bin has been searched.
    pub(super) fn next_request(&mut self) -> Option<Message<S>> {
        while self.searched >= self.cursor()? {
            self.bin += 1;
            self.searched = 0;
        }
        self.topmost = None;
        self.wanted.clear();
        self.kept.clear();
        Some(Message::GetRange {
            bin: self.bin.into(),
            from: self.searched + 1,
            to: self.cursor()?,
        })
    }

    fn cursor(&self) -> Option<u64> {
        let cursor = self.cursors.get(usize::from(self.bin));
        cursor.copied().filter(|_| self.bin < S::BINS)
    }

    /// Returns the kind of the exchange's next message.
    pub(super) const fn expects(&self) -> Kind {
        match self.topmost {
            None => Kind::Offer,
            Some(_) => Kind::Delivery,
        }
    }

    /// Handles the exchange's next message or the end of its stream. A chunk that the peer omits, or that is not
    /// admissible, is skipped.
    pub(super) fn receive<E>(
        &mut self,
        settings: &Settings<S>,
        depth: u8,
        received: Result<Message<S>, Reason>,
        is_missed: impl FnMut(Candidate<S>) -> Result<bool, E>,
    ) -> Result<Progress<S>, E> {
        let mut reply = None;
        let is_valid = match (self.topmost, received) {
            (
                None,
                Ok(Message::Offer {
                    topmost, hashes, ..
                }),
            ) => {
                self.topmost = Some(topmost);
                reply = self.want(&settings.overlay, depth, &hashes, is_missed)?;
                self.searched < topmost && Some(topmost) <= self.cursor()
            }
            (Some(_), Ok(Message::Delivery(delivery))) => {
                let is_delivered = |address: &_| Some(*address) == delivery.address;
                let index = self.wanted.iter().position(is_delivered);
                let chunk = index.map(|index| Chunk {
                    address: self.wanted.swap_remove(index),
                    data: delivery.data,
                    stamp: delivery.stamp,
                });
                if let Some(chunk) = chunk {
                    let mut version = Version {
                        chunk,
                        stamps: delivery.stamps,
                    };
                    if version.show_accepted(&settings.verifier)
                        && S::is_valid(&version.chunk.address, &version.chunk.data)
                    {
                        self.kept.extend(version.into_chunks());
                    }
                }
                index.is_some()
            }
            (Some(_), Err(Reason::Eof)) => {
                self.wanted.clear();
                true
            }
            _ => false,
        };
        let page = match is_valid {
            false => PageState::Failed,
            true if self.wanted.is_empty() => PageState::Complete(mem::take(&mut self.kept)),
            true => PageState::Running,
        };
        Ok(Progress { reply, page })
    }

    /// Selects the lost chunks of an offer. An empty offer gets no reply.
    fn want<E>(
        &mut self,
        overlay: &S::Peer,
        depth: u8,
        hashes: &[S::Address],
        mut is_missed: impl FnMut(Candidate<S>) -> Result<bool, E>,
    ) -> Result<Option<Message<S>>, E> {
        let Ok(mut bits) = BitVector::new(hashes.len()) else {
            return Ok(None);
        };
        for (index, &address) in hashes.iter().enumerate() {
            let bin = self.bin.max(S::bin(overlay, &address));
            if is_missed(Candidate {
                address,
                bin,
                depth,
            })? && !self.wanted.contains(&address)
            {
                self.wanted.push(address);
                bits.set(index).expect("there is a bit for each hash");
            }
        }
        let bit_vector = bits.to_bytes();
        Ok(Some(Message::Want { bit_vector }))
    }

    /// Moves past a complete page, whose chunks have been stored.
    pub(super) fn advance(&mut self) {
        self.searched = self.topmost.unwrap_or(self.searched);
    }
}
