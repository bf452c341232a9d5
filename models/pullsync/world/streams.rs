//! A node's open streams. They follow only the core's inputs and outputs, so they assume nothing about its decisions.

use concord_base::map::FlatMap;
use concord_model_harness::world::{Violation, require};
use concord_pullsync::error::Reason;
use concord_pullsync::message::Purpose;
use concord_pullsync::{Input, Message, Output};

use super::host::Observed;
use super::properties::{FETCHED_FROM_ONE_PEER, SLOW_PEER_ISOLATED, TOPMOST_BACKED};
use super::space::{Names, show_peer};
use super::wording::{show_entries, show_range};
use crate::names;

/// The number of timer periods for which a puller must wait for a chunk before it asks a second peer.
pub(super) const TIMEOUT_PERIODS: u8 = 4;

/// A timer's periods are counted only this far, so that an endless wait soon becomes a cycle, which violates the goals.
const MAX_PERIODS: u8 = 4 * TIMEOUT_PERIODS;

#[derive(Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct Streams {
    pub(super) open: FlatMap<u32, Stream>,
    /// The highest ID whose offer the node has answered, by peer and bin.
    answered: FlatMap<(u8, u8), u64>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Stream {
    /// The name under which the core knows the other end.
    pub(super) peer: u8,
    /// The bin and the range that the peer has requested.
    request: Option<(u8, u64, u64)>,
    pub(super) has_want: bool,
    pub(super) has_timer: bool,
    /// The number of times that the timer has fired.
    pub(super) periods: u8,
    /// The bin that the node has requested.
    pub(super) pulled: Option<u8>,
    /// The chunks that the peer has offered, and the topmost ID of that offer.
    pub(super) offered: Vec<u8>,
    pub(super) topmost: u64,
    /// The chunks that the node has wanted. It stores them when the stream ends.
    pub(super) wanted: Vec<u8>,
    /// The chunks that the node has wanted, and has not received.
    awaited: Vec<u8>,
}

impl Streams {
    pub(super) fn follow(&mut self, input: &Input<Names>) {
        match *input {
            Input::Accepted { peer, stream, .. } | Input::Opened { peer, stream, .. } => {
                let pulled = match *input {
                    Input::Opened {
                        purpose: Purpose::Pull { bin, .. },
                        ..
                    } => Some(bin),
                    _ => None,
                };
                let opened = Stream {
                    peer,
                    pulled,
                    ..Stream::default()
                };
                self.open.insert(stream, opened);
            }
            Input::Message {
                stream,
                message: Message::GetRange { bin, from, to },
            } => self.change(stream, |open| open.request = Some((bin as u8, from, to))),
            Input::Message {
                stream,
                message: Message::Want { .. },
            } => self.change(stream, |open| open.has_want = true),
            Input::Message {
                stream,
                message:
                    Message::Offer {
                        topmost,
                        ref hashes,
                        ..
                    },
            } => self.change(stream, |open| {
                open.offered.clone_from(hashes);
                open.topmost = topmost;
            }),
            Input::Message {
                stream,
                message: Message::Delivery(ref delivery),
            } => self.change(stream, |open| {
                open.awaited
                    .retain(|address| Some(*address) != delivery.address);
            }),
            Input::Idle { stream } => self.change(stream, |open| {
                open.has_timer = false;
                open.periods = MAX_PERIODS.min(open.periods + 1);
            }),
            Input::Ended {
                stream,
                reason: Reason::Reset,
            } => {
                self.open.remove(&stream);
            }
            _ => {}
        }
    }

    fn change(&mut self, stream: u32, change: impl FnOnce(&mut Stream)) {
        if let Some(open) = self.open.get_mut(&stream) {
            change(open);
        }
    }

    /// Follows the outputs, and checks the offers and the wants among them.
    pub(super) fn check(&mut self, seen: &Observed<'_>) -> Result<(), Violation> {
        for output in seen.outputs {
            match *output {
                Output::Arm { stream } => {
                    self.check_wait(stream)?;
                    self.change(stream, |open| open.has_timer = true);
                }
                Output::Finish { stream } | Output::Reset { stream } => {
                    self.open.remove(&stream);
                }
                Output::Send {
                    stream,
                    message:
                        Message::Offer {
                            topmost,
                            ref hashes,
                            ..
                        },
                } => {
                    if let Some(request) = self.open.get(&stream).and_then(|open| open.request) {
                        check_offer(request, topmost, hashes, seen)?;
                    }
                }
                Output::Send {
                    stream,
                    message: Message::Want { ref bit_vector },
                } => self.check_want(stream, bit_vector, seen)?,
                _ => {}
            }
        }
        Ok(())
    }

    /// Checks that an offer whose answer waits for a timer is not the first one of its IDs.
    fn check_wait(&self, stream: u32) -> Result<(), Violation> {
        if let Some(own) = self.open.get(&stream)
            && let Some(bin) = own.pulled
        {
            require!(
                SLOW_PEER_ISOLATED,
                self.answered.get(&(own.peer, bin)) >= Some(&own.topmost),
                "the first offer of ID {} in bin {bin} of {} must be answered at once, but is deferred",
                own.topmost,
                show_peer(own.peer)
            );
        }
        Ok(())
    }

    fn check_want(
        &mut self,
        stream: u32,
        bits: &[u8],
        seen: &Observed<'_>,
    ) -> Result<(), Violation> {
        let Some(own) = self.open.get(&stream) else {
            return Ok(());
        };
        let mut wanted = Vec::new();
        for (index, address) in own.offered.iter().enumerate() {
            let mut others = self.open.values().filter(|other| other.peer != own.peer);
            if (bits.get(index / 8)).is_some_and(|byte| byte >> (index % 8) & 1 == 1) {
                require!(
                    FETCHED_FROM_ONE_PEER,
                    own.periods >= TIMEOUT_PERIODS
                        || !others.any(|other| other.awaited.contains(address)),
                    "#{address} is wanted from {}, although another peer is delivering it",
                    show_peer(own.peer)
                );
                wanted.push(*address);
            } else {
                require!(
                    SLOW_PEER_ISOLATED,
                    wanted.contains(address)
                        || seen.store.contents.is_indexed(*address)
                        || seen.store.contents.history.deleted.contains(address)
                        || others.any(|other| other.wanted.contains(address)),
                    "#{address} is not wanted from {}, although no other peer is delivering it",
                    show_peer(own.peer)
                );
            }
        }
        if let Some(bin) = own.pulled {
            let answered = self.answered.or_default((own.peer, bin));
            *answered = own.topmost.max(*answered);
        }
        self.change(stream, |open| {
            open.awaited.clone_from(&wanted);
            open.wanted = wanted;
        });
        Ok(())
    }
}

fn check_offer(
    (bin, from, to): (u8, u64, u64),
    topmost: u64,
    hashes: &[u8],
    seen: &Observed<'_>,
) -> Result<(), Violation> {
    let contents = &seen.store.contents;
    let covered = contents
        .entries_from(bin, from)
        .take_while(|(id, _)| *id <= topmost);
    let stays = |address: &u8| !seen.removes(*address);
    let is_exact = covered
        .map(|(_, address)| address)
        .filter(stays)
        .eq(hashes.iter().copied().filter(stays));
    let cursor = contents.cursors.get(usize::from(bin)).map_or(0, |id| *id);
    require!(
        TOPMOST_BACKED,
        is_exact
            && (from..=to.min(cursor)).contains(&topmost)
            && hashes.len() <= seen.core.settings().max_page,
        "the offer for {} has {{{}}} up to ID {topmost}, but bin {bin} holds {} with the cursor {cursor}, and a page \
        has at most {} chunks",
        show_range(from, to),
        names::chunks(hashes),
        show_entries(contents.entries(bin)),
        seen.core.settings().max_page
    );
    Ok(())
}
