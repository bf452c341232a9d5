//! The puller's state machine for one exchange: range request, offer, want and deliveries (spec 7).

use std::mem;

use concord_base::map::SortedSet;
use serde::Serialize;

use super::bits::BitVector;
use super::error::{ArgumentError, ExchangeError, StoreError};
use super::limits::{BINS, MAX};
use super::message::Message;
use super::space::{Chunk, Delivery, Space};
use super::version::Version;

/// The puller's side of one exchange on an open stream. It is deterministic, and only reads the storage and the stamp
/// verifier.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub struct Exchange<S: Space> {
    bin: u8,
    from: u64,
    to: u64,
    ruid: u32,
    phase: Phase<S>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
enum Phase<S: Space> {
    /// The exchange waits for the offer.
    Offer,
    /// The exchange waits for deliveries.
    Deliveries(Delivering<S>),
    Ended,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
struct Delivering<S: Space> {
    topmost: u64,
    /// The distinct addresses not yet delivered, in offer order.
    outstanding: Vec<S::Address>,
    /// The accepted chunks in delivery order, each once for each of its stamps.
    kept: Vec<Chunk<S>>,
    /// The addresses whose stamps failed verification, in delivery order.
    rejected: Vec<S::Address>,
}

/// The result of handling an offer.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct Offered {
    /// The bit vector that selects the chunks to request, or `None` if the offer is empty.
    pub want: Option<BitVector>,
    /// The number of wanted hashes, and so of expected deliveries.
    pub count: usize,
    /// The highest bin ID that the offer covers, if no deliveries are expected and the exchange is complete.
    pub topmost: Option<u64>,
}

/// The result of handling a delivery.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub struct Delivered<S: Space> {
    /// Whether the chunk was dropped because its stamp failed verification.
    pub rejected: bool,
    /// The number of deliveries still expected.
    pub remaining: usize,
    /// The completed page, after the last delivery. The exchange succeeds once its chunks are stored.
    pub complete: Option<Complete<S>>,
}

/// The result of an exchange whose deliveries have all arrived.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub struct Complete<S: Space> {
    /// The highest bin ID that the offer covers, and so the end of the range to seal.
    pub topmost: u64,
    /// The accepted chunks in delivery order, to be stored in one put.
    pub kept: Vec<Chunk<S>>,
    /// The addresses whose stamps failed verification, in delivery order.
    pub rejected: Vec<S::Address>,
}

/// The partial result of an exchange whose stream broke (spec 7, rule 8).
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub struct Broken<S: Space> {
    /// The accepted chunks in delivery order, to be stored in one put. No range is sealed.
    pub kept: Vec<Chunk<S>>,
    /// The addresses whose stamps failed verification, in delivery order.
    pub rejected: Vec<S::Address>,
    /// The request ID to cancel at the server.
    pub ruid: u32,
}

impl<S: Space> Exchange<S> {
    /// Starts an exchange, and returns it with the `Ruid` and `GetRange` messages to send. Validates the range before
    /// the bin.
    pub fn open(
        bin: i32,
        from: u64,
        to: u64,
        ruid: u32,
    ) -> Result<(Self, [Message<S>; 2]), ArgumentError> {
        if to == 0 || from > to {
            return Err(ArgumentError::InvalidRange { from, to });
        }
        let number = u8::try_from(bin).ok().filter(|bin| *bin < BINS);
        let exchange = Self {
            bin: number.ok_or(ArgumentError::BinOutOfRange(bin))?,
            from,
            to,
            ruid,
            phase: Phase::Offer,
        };
        let messages = [Message::Ruid { ruid }, Message::GetRange { bin, from, to }];
        Ok((exchange, messages))
    }

    /// Handles the offer (spec 7, rules 4 to 6). `has` returns whether a chunk is in the pull index. Any error ends the
    /// exchange. O(n log n) for n hashes.
    pub fn offer(
        &mut self,
        topmost: u64,
        hashes: &[S::Address],
        has: impl FnMut(&S::Address) -> Result<bool, StoreError>,
    ) -> Result<Offered, ExchangeError> {
        let Phase::Offer = mem::replace(&mut self.phase, Phase::Ended) else {
            return Err(ExchangeError::OutOfTurn);
        };
        self.check_topmost(topmost)?;
        if hashes.is_empty() {
            return Ok(Offered {
                want: None,
                count: 0,
                topmost: Some(topmost),
            });
        }
        if let Some(index) = hashes.iter().position(S::is_zero) {
            return Err(ExchangeError::ZeroAddress(index));
        }
        let wanted = wanted::<S>(hashes, has)?;
        let offered = Offered {
            want: Some(bits(hashes.len(), &wanted)),
            count: wanted.len(),
            topmost: wanted.is_empty().then_some(topmost),
        };
        if !wanted.is_empty() {
            self.phase = Phase::Deliveries(Delivering::new(topmost, hashes, &wanted));
        }
        Ok(offered)
    }

    /// Handles a delivery (spec 7, rule 7). `has` returns whether a chunk is in the pull index. An error ends the
    /// exchange and discards its chunks. O(n) for n outstanding hashes, or O(1) in offer order.
    pub fn delivery(
        &mut self,
        delivery: Delivery<S>,
        has: impl FnOnce(&S::Address) -> Result<bool, StoreError>,
        verifier: &S::Verifier,
    ) -> Result<Delivered<S>, ExchangeError> {
        let Phase::Deliveries(mut delivering) = mem::replace(&mut self.phase, Phase::Ended) else {
            return Err(ExchangeError::OutOfTurn);
        };
        let rejected = delivering.take(delivery, has, verifier)?;
        let remaining = delivering.outstanding.len();
        let complete = if remaining == 0 {
            Some(delivering.complete())
        } else {
            self.phase = Phase::Deliveries(delivering);
            None
        };
        Ok(Delivered {
            rejected,
            remaining,
            complete,
        })
    }

    /// Ends an exchange whose stream broke, and returns the chunks accepted so far (spec 7, rule 8).
    pub fn broken(&mut self) -> Broken<S> {
        let ruid = self.ruid;
        match mem::replace(&mut self.phase, Phase::Ended) {
            Phase::Deliveries(delivering) => Broken {
                kept: delivering.kept,
                rejected: delivering.rejected,
                ruid,
            },
            Phase::Offer | Phase::Ended => Broken {
                kept: Vec::new(),
                rejected: Vec::new(),
                ruid,
            },
        }
    }

    /// Returns the request ID that identifies the exchange at the server.
    pub const fn ruid(&self) -> u32 {
        self.ruid
    }

    /// Returns the requested bin of the server's store, which is below [`BINS`].
    pub const fn bin(&self) -> u8 {
        self.bin
    }

    /// Returns the requested range of bin IDs, inclusive.
    pub const fn range(&self) -> (u64, u64) {
        (self.from, self.to)
    }

    /// Returns whether the exchange has succeeded, failed or been aborted.
    pub const fn is_ended(&self) -> bool {
        matches!(self.phase, Phase::Ended)
    }

    /// Returns whether the offer has arrived and deliveries are expected.
    pub const fn is_delivering(&self) -> bool {
        matches!(self.phase, Phase::Deliveries(_))
    }

    /// Returns the addresses not yet delivered, in offer order.
    pub fn outstanding(&self) -> &[S::Address] {
        match &self.phase {
            Phase::Deliveries(delivering) => &delivering.outstanding,
            Phase::Offer | Phase::Ended => &[],
        }
    }

    /// Returns the accepted chunks, which are not stored yet.
    pub(super) fn kept(&self) -> &[Chunk<S>] {
        match &self.phase {
            Phase::Deliveries(delivering) => &delivering.kept,
            Phase::Offer | Phase::Ended => &[],
        }
    }

    /// Returns the offer's topmost ID, while deliveries are expected.
    pub(super) const fn topmost(&self) -> Option<u64> {
        match &self.phase {
            Phase::Deliveries(delivering) => Some(delivering.topmost),
            Phase::Offer | Phase::Ended => None,
        }
    }

    fn check_topmost(&self, topmost: u64) -> Result<(), ExchangeError> {
        let (from, to) = (self.from, self.to);
        if (from..=to).contains(&topmost) && topmost != MAX {
            Ok(())
        } else {
            Err(ExchangeError::TopmostOutOfRange { topmost, from, to })
        }
    }
}

impl<S: Space> Delivering<S> {
    fn new(topmost: u64, hashes: &[S::Address], wanted: &[usize]) -> Self {
        Self {
            topmost,
            outstanding: wanted.iter().map(|index| hashes[*index]).collect(),
            kept: Vec::new(),
            rejected: Vec::new(),
        }
    }

    /// Marks a chunk as delivered, and keeps it unless its stamp fails verification. Returns whether it was rejected.
    fn take(
        &mut self,
        delivery: Delivery<S>,
        has: impl FnOnce(&S::Address) -> Result<bool, StoreError>,
        verifier: &S::Verifier,
    ) -> Result<bool, ExchangeError> {
        let Delivery {
            address,
            data,
            stamp,
            stamps,
        } = delivery;
        let address = address.ok_or(ExchangeError::UnsolicitedChunk)?;
        let at = self.outstanding.iter().position(|hash| *hash == address);
        self.outstanding
            .remove(at.ok_or(ExchangeError::UnsolicitedChunk)?);
        let chunk = Chunk {
            address,
            data,
            stamp,
        };
        let mut version = Version { chunk, stamps };
        // Nodes that hold an address must agree on its payload, whichever batches have paid for the newer one.
        if !version.show_accepted(verifier) && !has(&address)? {
            self.rejected.push(address);
            return Ok(true);
        }
        if !S::is_valid(&address, &version.chunk.data) {
            return Err(ExchangeError::InvalidChunk);
        }
        self.kept.extend(version.into_chunks());
        Ok(false)
    }

    fn complete(self) -> Complete<S> {
        Complete {
            topmost: self.topmost,
            kept: self.kept,
            rejected: self.rejected,
        }
    }
}

/// Returns the indices of the wanted hashes in ascending order.
fn wanted<S: Space>(
    hashes: &[S::Address],
    mut has: impl FnMut(&S::Address) -> Result<bool, StoreError>,
) -> Result<Vec<usize>, StoreError> {
    let mut seen = SortedSet::new();
    let mut wanted = Vec::new();
    for (index, hash) in hashes.iter().enumerate() {
        let again = seen.insert(*hash, ()).is_some();
        if again || has(hash)? {
            continue;
        }
        wanted.push(index);
    }
    Ok(wanted)
}

fn bits(length: usize, wanted: &[usize]) -> BitVector {
    let mut bits = BitVector::new(length).expect("there is at least one hash");
    for index in wanted {
        bits.set(*index)
            .expect("the index is that of one of the hashes");
    }
    bits
}
