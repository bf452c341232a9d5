//! Transfers that continue after a broken connection (spec 6.12).
//!
//! A snapshot, or messages that exceed the connection's window, are taken out of their update and divided into *parts*.
//! Each following update carries a *piece* of the current part, from the offset that the peer's last packet named.
//! The receiver applies a part once it is complete.
//!
//! Guarantee: a transfer ends if connections that carry one piece recur, and a break costs only the pieces in flight.
//! Assumption: two parts with the same 64-bit digest are equal. Nothing here is durable, and safety depends on none of
//! it, because a replica accepts any of its peer's messages and snapshots at any time.
//!
//! Models: `causal/transfers`, `causal/pieces`, `causal/snapshots`, `causal/rejoins`, `causal/backlogs`, `causal/walks`.

mod connection;
mod inbox;
mod outbox;
mod packet;

use std::mem;

use bytes::Bytes;
pub use connection::{Connection, MAX_WINDOW, MIN_WINDOW, Pace};
use inbox::Inbox;
use outbox::Outbox;
pub use packet::Packet;
use packet::Trailer;
use serde::Serialize;

use super::wire::Kind;
use super::{Commit, Replica, Update, UpdateError};
use crate::{Node, Submitted, framed};

/// The unfinished transfers between a replica and its peers.
#[derive(Clone, Default, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct Transfers {
    /// The channel of the most recently heard process is last.
    channels: Vec<Channel>,
}

/// The transfers from and to one process. Clones of a member would displace each other's parts in a shared channel.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
struct Channel {
    peer: Node,
    incarnation: u64,
    inbox: Inbox,
    outbox: Outbox,
    /// Whether a piece is in flight on the connection that this replica dialed. Replies would only duplicate it.
    is_pushing: bool,
    /// Whether the process was heard since the last call of [`Transfers::expire`].
    is_heard: bool,
}

impl Transfers {
    /// Returns the request that begins an exchange on a connection that this replica dialed.
    pub fn request(&mut self, replica: &Replica, connection: &Connection) -> Packet {
        let peer = connection.peer;
        let window = connection.window();
        let channel = self.latest(peer, connection.incarnation);
        let is_sending = (channel.as_ref()).is_some_and(|channel| !channel.outbox.is_empty());
        // Only the reply tells what a new connection's peer lacks, or where a transfer continues.
        let may_offer = connection.has_answered() && !is_sending;
        let update = if may_offer {
            replica.offer(peer)
        } else {
            replica.probe(peer)
        };
        let mut request = Packet::new(update, window);
        if let Some(channel) = channel {
            channel.inbox.acknowledge(&mut request.trailer);
            if may_offer {
                channel.load(replica, &mut request, &Trailer::default());
            }
        }
        request
    }

    /// Handles a request or reply like [`Replica::receive`]. `window` is that of the connection for a reply, and the
    /// maximum that the peer may ask for in a request.
    ///
    /// # Errors
    /// If the packet is malformed or from another group. The replica does not change.
    pub fn receive(
        &mut self,
        replica: &mut Replica,
        packet: Packet,
        mut window: usize,
    ) -> Result<(Option<Commit>, Option<Packet>), UpdateError> {
        let Packet { update, trailer } = packet;
        let peer = update.peer(replica.settings())?;
        let incarnation = update
            .incarnation()
            .ok_or(UpdateError::Inconsistent("sender"))?;
        let kind = update.kind()?;
        // The channel is taken out, so that the peer's messages are not queued for itself, and an error discards it.
        let mut channel = self.take(peer, incarnation);
        let commit = replica.apply(channel.inbox.receive(update, &trailer)?)?;
        self.follow_commit(replica, commit.as_ref());
        if kind == Kind::Request {
            window = window.min(trailer.window as usize);
        } else {
            channel.is_pushing = false;
        }
        let answer = channel.answer(replica, kind, &trailer, window);
        self.channels.push(channel);
        Ok((commit, answer))
    }

    /// Queues a message that the replica submitted behind every snapshot in transfer.
    pub fn submitted(&mut self, replica: &Replica, submitted: &Submitted) {
        if let Ok((record, _)) = framed::first_frame(&submitted.wire) {
            self.follow(replica, &[submitted.wire.slice(record)]);
        }
    }

    /// Records that the connection dialed to `peer` has ended, so that the peer's connection may carry the transfer.
    pub fn disconnected(&mut self, peer: Node) {
        for channel in &mut self.channels {
            channel.is_pushing &= channel.peer != peer;
        }
    }

    /// Returns the encoded part of which a packet that was just made has a piece, so that a model can name it.
    #[doc(hidden)]
    pub fn part_of(&self, packet: &Packet) -> Option<&Bytes> {
        let mut channels = self.channels.iter();
        channels.find_map(|channel| channel.outbox.part_with(packet.trailer.digest))
    }

    /// Returns the size of the messages in each queue, so that a model can check their limit.
    #[doc(hidden)]
    pub fn queued_bytes(&self) -> impl Iterator<Item = usize> {
        let channels = self.channels.iter();
        channels.map(|channel| channel.outbox.queue().iter().map(Bytes::len).sum())
    }

    /// Returns whether a transfer to `peer` is unfinished.
    pub fn is_sending(&self, peer: Node) -> bool {
        let mut channels = self.channels.iter();
        channels.any(|channel| channel.peer == peer && !channel.outbox.is_empty())
    }

    /// Discards the transfers of the processes that were not heard since the previous call.
    pub fn expire(&mut self) {
        self.channels.retain(|channel| channel.is_heard);
        for channel in &mut self.channels {
            channel.is_heard = false;
        }
    }

    fn follow_commit(&mut self, replica: &Replica, commit: Option<&Commit>) {
        if let Some(commit) = commit {
            self.follow(replica, commit.update.messages());
        }
    }

    fn follow(&mut self, replica: &Replica, records: &[Bytes]) {
        for channel in &mut self.channels {
            channel.outbox.follow(replica, records);
        }
    }

    /// Returns the index of the channel of an incarnation of `peer`, by default of the one that was heard last.
    fn position(&self, peer: Node, incarnation: Option<u64>) -> Option<usize> {
        self.channels.iter().rposition(|channel| {
            channel.peer == peer && incarnation.is_none_or(|number| number == channel.incarnation)
        })
    }

    fn latest(&mut self, peer: Node, incarnation: Option<u64>) -> Option<&mut Channel> {
        let index = self.position(peer, incarnation)?;
        Some(&mut self.channels[index])
    }

    /// Removes and returns the channel of a process that was just heard, or returns a new one.
    fn take(&mut self, peer: Node, incarnation: u64) -> Channel {
        if let Some(index) = self.position(peer, Some(incarnation)) {
            self.channels[index].is_heard = true;
            return self.channels.remove(index);
        }
        let mut channel = Channel {
            peer,
            incarnation,
            inbox: Inbox::default(),
            outbox: Outbox::default(),
            is_pushing: false,
            is_heard: true,
        };
        // A restarted peer inherits the buffers, so that they can still serve and do not pile up.
        if let Some(previous) = self.latest(peer, None) {
            mem::swap(&mut channel.inbox, &mut previous.inbox);
            mem::swap(&mut channel.outbox, &mut previous.outbox);
        }
        channel
    }
}

impl Channel {
    /// Returns the answer to a packet that the replica has applied, or `None` if the exchange ends.
    fn answer(
        &mut self,
        replica: &Replica,
        kind: Kind,
        theirs: &Trailer,
        window: usize,
    ) -> Option<Packet> {
        let has_piece = !theirs.piece.is_empty();
        let is_behind = replica.store.is_behind(self.peer);
        if !has_piece && !is_behind {
            // The part may have become obsolete, because another peer was faster.
            self.inbox = Inbox::default();
        }
        self.outbox.advance(replica, self.peer, theirs, window);
        let update = match replica.answer_kind(self.peer, kind) {
            Some(kind) => self.update(replica, kind, has_piece),
            None if has_piece && is_behind => replica.probe(self.peer),
            None => return None,
        };
        let mut answer = Packet::new(update, window);
        self.inbox.acknowledge(&mut answer.trailer);
        self.load(replica, &mut answer, theirs);
        Some(answer)
    }

    /// Returns an update with the messages that the peer lacks, unless they have to wait for a transfer.
    fn update(&self, replica: &Replica, kind: Kind, is_receiving: bool) -> Update {
        let store = &replica.store;
        // An incarnation that has yet to arrive hides which messages the peer has, which could cost a snapshot.
        if self.outbox.is_empty() && (!is_receiving || store.knows_incarnations_of(self.peer)) {
            return replica.answer(self.peer, kind);
        }
        store.update_for(&replica.settings, replica.incarnation, self.peer, kind)
    }

    /// Begins a transfer if the packet's update needs one, and adds the piece that follows the peer's acknowledgment.
    fn load(&mut self, replica: &Replica, packet: &mut Packet, theirs: &Trailer) {
        let window = packet.trailer.window as usize;
        let update = &mut packet.update;
        let size: usize = update.messages().iter().map(Bytes::len).sum();
        // Even a small snapshot needs the messages that are written while it travels.
        if update.has_snapshot() || size > window {
            self.outbox = Outbox::take_from(replica, update);
            self.outbox.advance(replica, self.peer, theirs, window);
        }
        if update.is_request() {
            self.is_pushing = !self.outbox.is_empty();
        } else if self.is_pushing {
            return;
        }
        self.outbox.add_piece(theirs, &mut packet.trailer);
    }
}
