//! The oracle for a node's incoming streams (spec 3.1 and 8). It follows the core's inputs, and checks its outputs.

use std::fmt::{self, Display};

use concord_base::map::FlatMap;
use concord_model_harness::world::{Violation, Witnessed, require};
use concord_pullsync::error::Reason;
use concord_pullsync::message::Protocol;
use concord_pullsync::space::Delivery;
use concord_pullsync::{Input, Message, Output};

use super::host::Observed;
use super::properties::{ANSWERS_REQUESTS, DELIVERS_WANTED, MATCHES_STORE, REGISTRY_EXACT};
use super::space::{Names, OVERSIZED, show_peer};
use super::wording::{show_messages, show_range};

/// The maximum number of pending cancels per peer.
pub(super) const PENDING_CANCELS: usize = 2;

#[derive(Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct Serving {
    streams: FlatMap<u32, Incoming>,
    pending: [Vec<u32>; 5],
    is_closed: bool,
    /// The streams that the current input has ended, so that the core must forget them.
    gone: Vec<u32>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Incoming {
    peer: u8,
    protocol: Protocol,
    ruid: Option<u32>,
    request: Option<Request>,
    offer: Option<Vec<u8>>,
    want: Option<Vec<u8>>,
    has_timer: bool,
    /// The ending that the current input requires.
    due: Option<Ending>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Request {
    bin: u8,
    from: u64,
    to: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Ending {
    Finish,
    Reset,
}

impl Display for Incoming {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let peer = show_peer(self.peer);
        match (self.protocol, self.request) {
            (_, Some(Request { bin, from, to })) => {
                write!(
                    f,
                    "{peer}'s request for {} in bin {bin}",
                    show_range(from, to)
                )
            }
            (Protocol::Pullsync, _) => write!(f, "{peer}'s request"),
            (Protocol::Cursors, _) => write!(f, "{peer}'s request for the cursors"),
            (Protocol::Cancel, _) => write!(f, "{peer}'s cancel"),
        }
    }
}

fn show_ending(ending: Option<Ending>) -> &'static str {
    match ending {
        None => "left open",
        Some(Ending::Finish) => "ended",
        Some(Ending::Reset) => "reset",
    }
}

impl Serving {
    pub(super) fn follow(&mut self, input: &Input<Names>, witnessed: &mut Witnessed) {
        match *input {
            Input::Accepted {
                peer,
                stream,
                protocol,
            } => {
                self.streams.insert(
                    stream,
                    Incoming {
                        peer,
                        protocol,
                        ruid: None,
                        request: None,
                        offer: None,
                        want: None,
                        has_timer: false,
                        due: None,
                    },
                );
            }
            Input::Message {
                stream,
                ref message,
            } => self.receive(stream, message, witnessed),
            Input::Ended {
                stream,
                reason: Reason::Reset,
            } => self.gone.push(stream),
            Input::Ended { stream, reason } => {
                if let Some(incoming) = self.streams.get_mut(&stream)
                    && (reason != Reason::Eof || incoming.want.is_none())
                {
                    incoming.due = Some(Ending::Reset);
                }
            }
            Input::Idle { stream } => {
                if let Some(incoming) = self.streams.get_mut(&stream) {
                    incoming.has_timer = false;
                }
            }
            Input::Disconnected { peer } => {
                let streams = self
                    .streams
                    .iter()
                    .filter(|(_, incoming)| incoming.peer == peer);
                self.gone.extend(streams.map(|(stream, _)| stream));
                // Streams are accepted under an overlay, never under an alias.
                if let Some(pending) = self.pending.get_mut(usize::from(peer)) {
                    pending.clear();
                }
            }
            Input::Close if !self.is_closed => {
                self.is_closed = true;
                self.pending = Default::default();
                self.streams
                    .change_each(|incoming| incoming.due = incoming.ruid.and(Some(Ending::Reset)));
            }
            _ => {}
        }
    }

    fn receive(&mut self, stream: u32, message: &Message<Names>, witnessed: &mut Witnessed) {
        let Some(mut incoming) = self.streams.remove(&stream) else {
            return;
        };
        let peer = incoming.peer;
        match (incoming.protocol, message) {
            (Protocol::Cursors, Message::Syn) => incoming.due = Some(Ending::Finish),
            (Protocol::Cancel, &Message::Cancel { ruid }) => {
                incoming.due = Some(Ending::Finish);
                let was_running = self.cancel(peer, ruid);
                let pending = &mut self.pending[usize::from(peer)];
                if !was_running && !pending.contains(&ruid) {
                    pending.push(ruid);
                    pending.drain(..pending.len().saturating_sub(PENDING_CANCELS));
                }
            }
            (Protocol::Pullsync, &Message::Ruid { ruid })
                if incoming.ruid.is_none() && !self.is_closed =>
            {
                let pending = &mut self.pending[usize::from(peer)];
                witnessed.record("cancel_overtook", pending.contains(&ruid));
                if pending.contains(&ruid) {
                    pending.retain(|other| *other != ruid);
                    incoming.due = Some(Ending::Reset);
                } else {
                    self.cancel(peer, ruid);
                    incoming.ruid = Some(ruid);
                }
            }
            (
                _,
                &Message::GetRange {
                    bin: bin @ 0..32,
                    from,
                    to,
                },
            ) if incoming.ruid.is_some() && incoming.request.is_none() && from.max(1) <= to => {
                incoming.request = Some(Request {
                    bin: bin as u8,
                    from,
                    to,
                });
            }
            (_, Message::Want { bit_vector })
                if incoming.request.is_some() && incoming.want.is_none() =>
            {
                incoming.want = Some(bit_vector.to_vec())
            }
            _ => incoming.due = Some(Ending::Reset),
        }
        self.streams.insert(stream, incoming);
    }

    /// Requires the reset of a peer's handler, and returns whether there is one.
    fn cancel(&mut self, peer: u8, ruid: u32) -> bool {
        let mut is_found = false;
        self.streams.change_each(|incoming| {
            if (incoming.peer, incoming.ruid) == (peer, Some(ruid)) {
                incoming.due = Some(Ending::Reset);
                is_found = true;
            }
        });
        is_found
    }

    pub(super) fn check(&mut self, seen: &Observed<'_>) -> Result<(), Violation> {
        for stream in self.gone.drain(..) {
            let incoming = self.streams.remove(&stream);
            require!(
                REGISTRY_EXACT,
                seen.core.expects(&stream).is_none(),
                "the handler of {} outlives its stream",
                incoming.map_or("a request".to_owned(), |it| it.to_string())
            );
        }
        let mut result = Ok(());
        self.streams
            .retain(|stream, incoming| match incoming.check(*stream, seen) {
                Ok(ending) => ending.is_none(),
                Err(violation) => {
                    result = Err(violation);
                    true
                }
            });
        result?;
        let server = seen.core.server();
        let running = self
            .streams
            .values()
            .filter(|incoming| incoming.ruid.is_some())
            .count();
        let are_owned = server.registered().all(|(&(peer, ruid), stream)| {
            self.streams
                .get(stream)
                .is_some_and(|incoming| (incoming.peer, incoming.ruid) == (peer, Some(ruid)))
        });
        require!(
            REGISTRY_EXACT,
            are_owned
                && server.registered().count() == running
                && server.handlers().count() == running,
            "{running} handlers should run, each registered under its ruid, but {} run, and the registered ruids are {:?}",
            server.handlers().count(),
            Vec::from_iter(server.registered().map(|((_, ruid), _)| ruid))
        );
        for (peer, expected) in (0..).zip(&self.pending) {
            let pending = server.pending(&peer);
            require!(
                REGISTRY_EXACT,
                pending.iter().eq(expected),
                "the pending cancels of {} have the ruids {pending:?}, expected {expected:?}",
                show_peer(peer)
            );
        }
        Ok(())
    }
}

impl Incoming {
    /// Checks the outputs on this stream, and returns how they have ended it.
    fn check(&mut self, own: u32, seen: &Observed<'_>) -> Result<Option<Ending>, Violation> {
        let mut ending = None;
        let mut replies = Vec::new();
        for output in seen.outputs {
            match output {
                Output::Send { stream, message } if *stream == own && ending.is_none() => {
                    match message {
                        Message::Offer { hashes, .. } => self.follow_offer(hashes)?,
                        Message::Delivery(Delivery {
                            address: Some(address),
                            ..
                        }) if seen.removes(*address) => {}
                        _ => replies.push(message.clone()),
                    }
                }
                Output::Arm { stream } if *stream == own => self.has_timer = true,
                Output::Finish { stream } if *stream == own => ending = Some(Ending::Finish),
                Output::Reset { stream } if *stream == own => ending = Some(Ending::Reset),
                _ => {}
            }
        }
        if let (Some(offer), Some(want)) = (&self.offer, &self.want) {
            self.due = Some(if want.len() * 8 < offer.len() {
                Ending::Reset
            } else {
                Ending::Finish
            });
        }
        require!(
            ANSWERS_REQUESTS,
            ending == self.due || seen.has_failed && ending == Some(Ending::Reset),
            "the stream of {self} must be {}, but is {}",
            show_ending(self.due),
            show_ending(ending)
        );
        match ending {
            Some(Ending::Finish) => self.check_replies(&replies, seen)?,
            None if seen.has_written || seen.stream() == Some(own) => self.check_waiting(seen)?,
            Some(Ending::Reset) => require!(
                REGISTRY_EXACT,
                seen.core.expects(&own).is_none(),
                "the handler of {self} outlives its reset"
            ),
            None => {}
        }
        Ok(ending)
    }

    fn follow_offer(&mut self, hashes: &[u8]) -> Result<(), Violation> {
        require!(
            ANSWERS_REQUESTS,
            self.request.is_some() && self.offer.is_none(),
            "{self} gets a second offer, or one before its get_range"
        );
        self.offer = Some(hashes.to_vec());
        if hashes.is_empty() {
            self.due = Some(Ending::Finish);
        }
        Ok(())
    }

    fn check_replies(
        &self,
        replies: &[Message<Names>],
        seen: &Observed<'_>,
    ) -> Result<(), Violation> {
        let contents = &seen.store.contents;
        if self.protocol == Protocol::Cursors {
            let is_current = match replies {
                [Message::AckWithEpochs { cursors, epochs }] => {
                    *cursors == contents.cursors && *epochs == *contents.epochs
                }
                _ => false,
            };
            require!(
                MATCHES_STORE,
                is_current,
                "the reply must have the store's epochs and its cursors {:?}, but is {}",
                contents.cursors,
                show_messages(replies)
            );
        } else if let (Some(offer), Some(want)) = (&self.offer, &self.want) {
            let mut expected = Vec::new();
            for (index, address) in offer.iter().enumerate() {
                let byte = want.get(index / 8).copied().unwrap_or(0);
                if byte >> (index % 8) & 1 == 1 && !seen.removes(*address) {
                    let chunk = seen.store.read(*address);
                    let chunk = chunk.filter(|chunk| chunk.data != OVERSIZED);
                    let stamps = contents.stamps.get(address).cloned().unwrap_or_default();
                    expected.extend(chunk.map(|chunk| {
                        Message::Delivery(Delivery {
                            stamps,
                            ..chunk.into()
                        })
                    }));
                }
            }
            require!(
                DELIVERS_WANTED,
                replies == expected,
                "the server sends {}, expected {} with all their stamps",
                show_messages(replies),
                show_messages(&expected)
            );
        }
        Ok(())
    }

    /// Checks that a handler waits only for an incomplete page, and that a timer will offer its entries.
    fn check_waiting(&self, seen: &Observed<'_>) -> Result<(), Violation> {
        if let (Some(Request { bin, from, to }), None) = (self.request, &self.offer) {
            let contents = &seen.store.contents;
            let found = contents.entries(bin).filter(|(id, _)| *id >= from).count();
            let cursor = contents.cursors.get(usize::from(bin)).map_or(0, |id| *id);
            let is_incomplete = found < seen.core.settings().max_page && cursor < to;
            require!(
                ANSWERS_REQUESTS,
                is_incomplete && (found == 0 || self.has_timer),
                "{self} must get an offer or a timer for one, but waits with {found} chunks"
            );
        }
        Ok(())
    }
}
