//! Connections and their streams. Each stream delivers in order, and different streams overtake each other.

use concord_checker::cluster::letter;
use concord_model_harness::story;
use concord_model_harness::world::{Violation, Witnessed, require};
use concord_pullsync::error::Reason;
use concord_pullsync::message::Protocol;
use concord_pullsync::process::{Connection, Input, Opening};
use concord_pullsync::wire::Kind;
use concord_pullsync::{Message, Output};
use concord_search::model::MarkKind;

use super::Cluster;
use super::action::{Forgery, Lane, Request};
use super::drawing::event;
use super::properties::{EXCHANGES_END, REPAIR_RESTORES};
use super::space::{INVALID, Names, check_codec};

/// The maximum number of broken connections to one peer that a node has yet to notice.
const MAX_LINGERING: usize = 2;

/// The maximum number of packets that two nodes may exchange without becoming silent.
const MAX_PACKETS: usize = 100_000;

/// One direction of a connection.
#[derive(Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct Link {
    /// Whether the nodes can reach each other, and so will connect.
    pub(super) is_reachable: bool,
    pub(super) is_connected: bool,
    /// Whether the sender has learned which process is at the other end.
    pub(super) is_identified: bool,
    /// Whether the sender withholds its deliveries until the connection breaks. No timeout has to end that.
    pub(super) is_stalled: bool,
    pub(super) withheld: Vec<Packet>,
    /// The connection on which the sender has last warned that the receiver is a clone.
    pub(super) warned_on: Option<u64>,
    /// The number of connections so far, which identifies the latest one.
    connections: u32,
    /// The broken connections that the sender has yet to notice.
    pub(super) lingering: Vec<u32>,
    /// The receiver's cursors, up to which the sender's search must find its lost chunks. `None` if a forgery, a bad
    /// record or a new depth may hide chunks from the search.
    pub(super) promised: Option<Vec<u64>>,
    pub(super) packets: Vec<Packet>,
    /// The number of streams that the sender has opened in each lane. Openings in different lanes thus commute.
    opened: [u16; Lane::COUNT],
    /// The number of those streams that belong to earlier connections.
    opened_earlier: [u16; Lane::COUNT],
}

impl Link {
    /// Returns the lanes that have packets, in the order of their oldest ones.
    pub(super) fn lanes(&self) -> impl Iterator<Item = Lane> {
        let mut is_listed = [false; Lane::COUNT];
        let lanes = self.packets.iter().map(Packet::lane);
        lanes.filter(move |lane| !std::mem::replace(&mut is_listed[usize::from(lane.0)], true))
    }
}

/// A connection's number has four bits for the host at its other end, below a serial number.
fn connection_number(host: u8, serial: u32) -> u64 {
    u64::from(serial) << 4 | u64::from(host)
}

pub(super) fn host_of(connection: u64) -> u8 {
    connection as u8 & 0xf
}

#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) enum Packet {
    Open(Opening<Names>),
    Message(u32, Message<Names>),
    End(u32, Reason),
}

/// A stream's ID has four bits each for its lane, its opener and its acceptor, below a serial number.
fn stream_id(serial: u32, lane: Lane, from: u8, to: u8) -> u32 {
    serial << 12 | u32::from(lane.0) << 8 | u32::from(from << 4 | to)
}

pub(super) fn opener(stream: u32) -> u8 {
    (stream >> 4) as u8 & 0xf
}

pub(super) fn serial(stream: u32) -> u32 {
    stream >> 12
}

pub(super) fn lane(stream: u32) -> Lane {
    Lane((stream >> 8) as u8 & 0xf)
}

pub(super) fn other_end(stream: u32, node: u8) -> u8 {
    (stream ^ stream >> 4) as u8 & 0xf ^ node
}

impl Packet {
    pub(super) fn is_open(&self) -> bool {
        matches!(self, Packet::Open(_))
    }

    pub(super) fn lane(&self) -> Lane {
        match self {
            Packet::Open(opening) => Lane::of(opening.opener),
            Packet::Message(stream, ..) | Packet::End(stream, _) => lane(*stream),
        }
    }

    /// Returns whether `sender` withholds this packet from a worker while it stalls.
    fn is_withheld(&self, sender: u8) -> bool {
        let (Packet::Message(stream, Message::Delivery(_)) | Packet::End(stream, Reason::Eof)) =
            self
        else {
            return false;
        };
        opener(*stream) != sender && lane(*stream).has_worker()
    }

    pub(super) fn forgeries(&self) -> &'static [Forgery] {
        use Forgery::*;
        match self {
            Packet::Message(_, Message::Offer { .. }) => {
                &[TopmostBelow, TopmostAbove, RepeatedHash, ZeroHash]
            }
            Packet::Message(_, Message::Delivery(_)) => {
                &[InvalidChunk, Unsolicited, Omitted, Repeated, Overtaken]
            }
            Packet::Message(_, Message::AckWithEpochs { .. }) => {
                &[FewerCursors, MoreCursors, ShortEpochs]
            }
            _ => &[],
        }
    }
}

impl Cluster {
    pub(super) fn link(&self, from: u8, to: u8) -> &Link {
        &self.links[usize::from(from)][usize::from(to)]
    }

    pub(super) fn link_mut(&mut self, from: u8, to: u8) -> &mut Link {
        &mut self.links[usize::from(from)][usize::from(to)]
    }

    pub(super) fn begin_opening(&mut self, node: u8, opening: Opening<Names>) {
        let link = self.link_mut(node, host_of(opening.connection));
        link.packets.push(Packet::Open(opening));
    }

    pub(super) fn perform(&mut self, node: u8, output: Output<Names>) -> Result<(), Violation> {
        let (stream, packet) = match output {
            Output::Send {
                stream,
                mut message,
            } => {
                check_codec(&message, stream as usize >> 8)?;
                let is_downgraded = self.host(node).is_downgraded;
                match &mut message {
                    Message::Offer { fingerprints, .. }
                        if is_downgraded || self.variant == Some("versions_ignored") =>
                    {
                        fingerprints.clear()
                    }
                    Message::AckWithEpochs { cursors, .. } if is_downgraded => {
                        message = Message::ack(cursors.clone(), Vec::new())
                    }
                    _ => {}
                }
                (stream, Packet::Message(stream, message))
            }
            Output::Finish { stream } => (stream, Packet::End(stream, Reason::Eof)),
            Output::Reset { stream } => (stream, Packet::End(stream, Reason::Reset)),
            _ => return Ok(()),
        };
        let peer = other_end(stream, node);
        let is_withheld = self.link(node, peer).is_stalled && packet.is_withheld(node);
        if self.is_carried(stream) && !is_withheld {
            packet.tell_sent(node, peer);
            self.link_mut(node, peer).packets.push(packet);
            return Ok(());
        }
        if !packet.is_bookkeeping() {
            packet.tell_sent(node, peer);
            packet.tell(MarkKind::Lost, node, peer);
        }
        if self.is_carried(stream) {
            self.link_mut(node, peer).withheld.push(packet);
        }
        Ok(())
    }

    /// Drops the streams of the peer with this name, which resets those whose connection is still up.
    pub(super) fn abandon(&mut self, node: u8, name: u8) -> Result<(), Violation> {
        let mut dropped = Vec::new();
        self.host_mut(node).streams.open.retain(|stream, open| {
            dropped.extend((open.peer == name).then_some(*stream));
            open.peer != name
        });
        for peer in self
            .nodes()
            .filter(|peer| self.host(*peer).store.overlay == name)
        {
            let serial = self.link(node, peer).opened[usize::from(Lane::REPAIR.0)];
            let stream = stream_id(serial.into(), Lane::REPAIR, node, peer);
            require!(
                REPAIR_RESTORES,
                self.host(node).process.expects(&stream).is_none(),
                "{} drops its streams to {}, although its repair still waits on one",
                letter(node),
                letter(peer)
            );
        }
        dropped
            .into_iter()
            .try_for_each(|stream| self.perform(node, Output::Reset { stream }))
    }

    /// Returns whether the connection of a stream is still up.
    pub(super) fn is_carried(&self, stream: u32) -> bool {
        let from = opener(stream);
        let opened_on = self.link(from, other_end(stream, from));
        opened_on.is_connected
            && serial(stream) > opened_on.opened_earlier[usize::from(lane(stream).0)].into()
    }

    pub(super) fn stall(&mut self, from: u8, to: u8) {
        event(MarkKind::Fault, from);
        let withheld = self.lose_packets(from, to, |packet| packet.is_withheld(from));
        let link = self.link_mut(from, to);
        link.is_stalled = true;
        link.withheld = withheld;
    }

    pub(super) fn trickle(&mut self, from: u8, to: u8) {
        let link = self.link_mut(from, to);
        let packet = link.withheld.remove(0);
        packet.tell_sent(from, to);
        link.packets.push(packet);
    }

    fn lose_packets(&mut self, from: u8, to: u8, is_lost: impl Fn(&Packet) -> bool) -> Vec<Packet> {
        let packets = &mut self.link_mut(from, to).packets;
        let lost = packets.extract_if(.., |packet| is_lost(packet));
        Vec::from_iter(lost.inspect(|packet| packet.tell(MarkKind::Lost, from, to)))
    }

    /// Returns the request ID for the latest stream of a lane. It collides with those of other nodes, but those of a node
    /// and its clone differ, as random ones do.
    fn ruid(&self, from: u8, to: u8, lane: Lane) -> u32 {
        let is_clone = self.host(from).store.overlay != from;
        let serial = self.link(from, to).opened[usize::from(lane.0)];
        u32::from(is_clone) << 31 | u32::from(serial) << 4 | u32::from(lane.0)
    }

    /// Removes the oldest packet of a lane.
    pub(super) fn take_packet(&mut self, from: u8, to: u8, lane: Lane) -> Packet {
        let packets = &mut self.link_mut(from, to).packets;
        let index = packets.iter().position(|packet| packet.lane() == lane);
        packets.remove(index.expect("the lane has a packet"))
    }

    pub(super) fn deliver(
        &mut self,
        from: u8,
        to: u8,
        packet: Packet,
        witnessed: &mut Witnessed,
    ) -> Result<(), Violation> {
        match packet {
            Packet::Open(opening) => self.finish_opening(from, opening, witnessed),
            Packet::Message(stream, message) => self.receive(from, to, stream, message, witnessed),
            Packet::End(stream, reason) => {
                self.input(to, Input::Ended { stream, reason }, witnessed)
            }
        }
    }

    fn receive(
        &mut self,
        from: u8,
        to: u8,
        stream: u32,
        message: Message<Names>,
        witnessed: &mut Witnessed,
    ) -> Result<(), Violation> {
        let offer = match &message {
            Message::Offer {
                hashes,
                fingerprints,
                ..
            } => Some((hashes.clone(), fingerprints.clone())),
            _ => None,
        };
        // A real node decodes the kind that its process expects. Only a repair does not check that again by itself.
        let is_search = lane(stream) == Lane::REPAIR && opener(stream) == to;
        let kind = if offer.is_some() {
            Kind::Offer
        } else {
            Kind::Delivery
        };
        if is_search && self.host(to).process.expects(&stream) != Some(kind) {
            let reason = Reason::Malformed;
            return self.input(to, Input::Ended { stream, reason }, witnessed);
        }
        let needless = offer
            .as_ref()
            .filter(|_| is_search)
            .map(|(hashes, _)| self.needless_chunks(to, from, hashes));
        self.input(to, Input::Message { stream, message }, witnessed)?;
        match (needless, offer) {
            (Some(needless), _) => self.check_search_want(to, from, stream, &needless),
            (_, Some((_, fingerprints))) => {
                self.check_wanted_versions(to, from, stream, &fingerprints)
            }
            _ => Ok(()),
        }
    }

    /// Returns whether the connection on which a node has asked for a stream is still up.
    pub(super) fn can_open(&self, node: u8, opening: &Opening<Names>) -> bool {
        let peer = host_of(opening.connection);
        let link = self.link(node, peer);
        link.is_connected && connection_number(peer, link.connections) == opening.connection
    }

    fn finish_opening(
        &mut self,
        node: u8,
        opening: Opening<Names>,
        witnessed: &mut Witnessed,
    ) -> Result<(), Violation> {
        let peer = host_of(opening.connection);
        if !self.can_open(node, &opening) {
            return self.input(node, Input::Unopened(opening), witnessed);
        }
        let lane = Lane::of(opening.opener);
        let stream = self.open(node, peer, lane, opening.protocol(), witnessed)?;
        let ruid = self.ruid(node, peer, lane);
        self.input(
            node,
            Input::Opened {
                opening,
                stream,
                ruid,
            },
            witnessed,
        )?;
        self.check_name(node, stream)
    }

    /// Ends the wait for a packet that does not arrive.
    pub(super) fn time_out(
        &mut self,
        from: u8,
        to: u8,
        packet: &Packet,
        witnessed: &mut Witnessed,
    ) -> Result<(), Violation> {
        match *packet {
            Packet::Open(opening) => self.input(from, Input::Unopened(opening), witnessed),
            Packet::Message(stream, ..) | Packet::End(stream, _) => {
                packet.tell(MarkKind::Lost, from, to);
                let reason = Reason::Timeout;
                self.input(to, Input::Ended { stream, reason }, witnessed)
            }
        }
    }

    /// Fails all streams that are being opened on a link.
    pub(super) fn refuse(
        &mut self,
        from: u8,
        to: u8,
        witnessed: &mut Witnessed,
    ) -> Result<(), Violation> {
        event(MarkKind::Fault, from);
        let packets = &mut self.link_mut(from, to).packets;
        for packet in Vec::from_iter(packets.extract_if(.., |packet| packet.is_open())) {
            self.time_out(from, to, &packet, witnessed)?;
        }
        Ok(())
    }

    fn open(
        &mut self,
        from: u8,
        to: u8,
        lane: Lane,
        protocol: Protocol,
        witnessed: &mut Witnessed,
    ) -> Result<u32, Violation> {
        let serial = &mut self.link_mut(from, to).opened[usize::from(lane.0)];
        *serial += 1;
        let stream = stream_id((*serial).into(), lane, from, to);
        self.input(
            to,
            Input::Accepted {
                peer: self.host(from).store.overlay,
                stream,
                protocol,
            },
            witnessed,
        )?;
        Ok(stream)
    }

    /// Delivers the packets that are in flight on a link.
    pub(super) fn flush(
        &mut self,
        from: u8,
        to: u8,
        witnessed: &mut Witnessed,
    ) -> Result<(), Violation> {
        for _ in 0..self.link(from, to).packets.len() {
            // A crash may have emptied the link.
            if !self.link(from, to).packets.is_empty() {
                let packet = self.link_mut(from, to).packets.remove(0);
                if !packet.is_bookkeeping() {
                    packet.tell(MarkKind::Message, from, to);
                }
                story::inner(|| packet.arrival(from, to));
                self.deliver(from, to, packet, witnessed)?;
            }
        }
        Ok(())
    }

    pub(super) fn is_silent(&self, one: u8, other: u8) -> bool {
        self.link(one, other).packets.is_empty() && self.link(other, one).packets.is_empty()
    }

    /// Delivers packets between two nodes until none is left.
    pub(super) fn settle(
        &mut self,
        one: u8,
        other: u8,
        witnessed: &mut Witnessed,
    ) -> Result<(), Violation> {
        self.tell_bookkeeping(other, one);
        self.tell_bookkeeping(one, other);
        let mut rounds = 0;
        let mut packets = 0;
        while !self.is_silent(one, other) {
            // An exchange takes three rounds, and a chunk costs each node at most one bisection. A bug may also
            // multiply the packets of each round.
            require!(
                EXCHANGES_END,
                rounds < 100 * u32::from(self.chunks) && packets < MAX_PACKETS,
                "the exchanges of {} and {} must end, but go on after {rounds} round trips with {packets} messages",
                letter(one),
                letter(other)
            );
            for (from, to) in [(one, other), (other, one)] {
                packets += self.link(from, to).packets.len();
                self.flush(from, to, witnessed)?;
            }
            rounds += 1;
        }
        Ok(())
    }

    /// Connects two nodes, of which the first identifies the second.
    pub(super) fn dial(
        &mut self,
        one: u8,
        other: u8,
        witnessed: &mut Witnessed,
    ) -> Result<(), Violation> {
        let ends = [(one, other), (other, one)];
        for (node, peer) in ends {
            if self.link(node, peer).lingering.len() == MAX_LINGERING {
                self.notice_loss(node, peer, witnessed)?;
            }
        }
        for (node, peer) in ends {
            let link = self.link_mut(node, peer);
            link.is_connected = true;
            link.connections += 1;
            link.opened_earlier = link.opened;
        }
        self.identify(one, other, witnessed)
    }

    /// Tells a node which process is at the other end of a connection, unless a crash has broken that.
    pub(super) fn identify(
        &mut self,
        node: u8,
        peer: u8,
        witnessed: &mut Witnessed,
    ) -> Result<(), Violation> {
        let link = self.link_mut(node, peer);
        if !link.is_connected {
            return Ok(());
        }
        link.is_identified = true;
        let number = connection_number(peer, link.connections);
        let store = &self.host(peer).store;
        let cursors = store.contents.cursors.to_vec();
        let promised = store.damage.is_none().then(|| cursors.clone());
        let mut epochs = store.contents.epochs.to_vec();
        epochs.retain(|_| !self.host(peer).is_downgraded);
        let answer = Message::ack(cursors, epochs);
        let mut connection =
            Connection::identify(store.overlay, number, answer).expect("the answer is valid");
        let host = self.host(node);
        connection.configured = host.configured.iter().position(|other| *other == peer);
        if host.store.contents.is_repairing() {
            self.link_mut(node, peer).promised = promised;
        }
        self.input(node, Input::Connected(connection), witnessed)?;
        self.check_kept_cursors(node, peer, number)
    }

    /// Tells a node that its oldest broken connection to a peer is gone.
    pub(super) fn notice_loss(
        &mut self,
        node: u8,
        peer: u8,
        witnessed: &mut Witnessed,
    ) -> Result<(), Violation> {
        let serial = self.link_mut(node, peer).lingering.remove(0);
        let disconnected = Input::Disconnected {
            peer: self.host(peer).store.overlay,
            connection: connection_number(peer, serial),
        };
        self.input(node, disconnected, witnessed)
    }

    /// Breaks a connection without telling its ends.
    pub(super) fn disconnect(&mut self, one: u8, other: u8) {
        for (from, to) in [(one, other), (other, one)] {
            let link = self.link_mut(from, to);
            link.lingering
                .extend(link.is_connected.then_some(link.connections));
            link.is_connected = false;
            link.is_identified = false;
            link.is_stalled = false;
            link.withheld.clear();
            link.promised = None;
            self.lose_packets(from, to, |packet| !packet.is_open());
        }
    }

    pub(super) fn set_reachable(&mut self, one: u8, other: u8, is_reachable: bool) {
        self.disconnect(one, other);
        self.link_mut(one, other).is_reachable = is_reachable;
        self.link_mut(other, one).is_reachable = is_reachable;
    }

    pub(super) fn drop_links(&mut self, node: u8) {
        for peer in self.nodes() {
            self.disconnect(node, peer);
            let link = self.link_mut(node, peer);
            link.lingering.clear();
            link.warned_on = None;
            link.packets.clear();
        }
    }

    /// Alters the oldest packet of a link that can be forged.
    pub(super) fn forge(&mut self, from: u8, to: u8, forgery: Forgery) {
        event(MarkKind::Fault, from);
        self.excuse_searches();
        let core = self.hosts[usize::from(to)].core();
        let packets = &mut self.links[usize::from(from)][usize::from(to)].packets;
        let index = packets
            .iter()
            .position(|packet| !packet.forgeries().is_empty())
            .expect("the forgery is enabled");
        match forgery {
            Forgery::Overtaken | Forgery::Repeated => {}
            _ => packets[index].tell(MarkKind::Lost, from, to),
        }
        let (head, tail) = packets.split_at_mut(index + 1);
        let Packet::Message(stream, message) = &mut head[index] else {
            return;
        };
        let running = core.exchanges().find(|(other, _)| **other == *stream);
        let range = running.map(|(_, running)| running.exchange.range());
        match (forgery, message) {
            (Forgery::TopmostBelow, Message::Offer { topmost, .. }) => {
                *topmost = range.map_or(0, |(from, _)| from - 1)
            }
            (Forgery::TopmostAbove, Message::Offer { topmost, .. }) => {
                *topmost = range.map_or(0, |(_, to)| to.saturating_add(1))
            }
            (
                Forgery::RepeatedHash,
                Message::Offer {
                    hashes,
                    fingerprints,
                    ..
                },
            ) => {
                hashes.extend(hashes.first().copied());
                fingerprints.extend(fingerprints.first().copied());
            }
            (Forgery::ZeroHash, Message::Offer { hashes, .. }) => hashes.push(0),
            (Forgery::InvalidChunk, Message::Delivery(delivery)) => delivery.data |= INVALID,
            (Forgery::Unsolicited, Message::Delivery(delivery)) => delivery.address = Some(u8::MAX),
            (Forgery::FewerCursors, Message::AckWithEpochs { cursors, .. }) => cursors.truncate(2),
            (Forgery::MoreCursors, Message::AckWithEpochs { cursors, .. }) => cursors.resize(5, 0),
            (Forgery::ShortEpochs, Message::AckWithEpochs { epochs, .. }) => {
                epochs.iter_mut().for_each(|it| it.cursors.truncate(1));
            }
            (Forgery::Omitted, _) => drop(packets.remove(index)),
            (Forgery::Repeated, _) => packets.insert(index, packets[index].clone()),
            (Forgery::Overtaken, _) if !tail.is_empty() => packets.swap(index, index + 1),
            _ => {}
        }
        match forgery {
            Forgery::Overtaken | Forgery::Omitted => {}
            _ => packets[index].tell_sent(from, to),
        }
    }

    /// Sends a whole request that no worker makes, as another implementation may. It reuses a request ID.
    pub(super) fn send_request(
        &mut self,
        from: u8,
        to: u8,
        request: Request,
        witnessed: &mut Witnessed,
    ) -> Result<(), Violation> {
        event(MarkKind::Fault, from);
        let ruid = self.ruid(from, to, Lane::LIVE);
        let next = self.host(to).store.contents.cursors[1] + 1;
        let pull = |bin, from, to, bits: &'static [u8]| {
            vec![
                Message::Ruid { ruid },
                Message::GetRange { bin, from, to },
                Message::Want {
                    bit_vector: bits.into(),
                },
            ]
        };
        let messages = match request {
            Request::BinZero => pull(0, 0, 2, &[0xff; 2]),
            Request::CancelledFirst => {
                // The first cancel may end a handler, and the second then stays pending.
                for _ in 0..2 {
                    let stream = self.open(from, to, Lane::CANCEL, Protocol::Cancel, witnessed)?;
                    let message = Message::Cancel { ruid };
                    let packet = Packet::Message(stream, message);
                    packet.tell_sent(from, to);
                    packet.tell(MarkKind::Message, from, to);
                    self.deliver(from, to, packet, witnessed)?;
                }
                pull(1, next, u64::MAX, &[0xff; 2])
            }
            Request::EarlyWant | Request::ResetAfterWant => pull(1, next, next + 1, &[0xff]),
            Request::ShortWant => pull(1, 1, next, &[]),
            Request::InvalidBin => pull(32, 1, 1, &[]),
            // The lowest byte of this number is a valid bin.
            Request::NegativeBin => pull(-255, 1, 1, &[1]),
            Request::RepeatedWant => {
                let mut messages = pull(1, next, next + 1, &[0xff]);
                messages.push(messages[2].clone());
                messages
            }
            Request::InvertedRange => pull(1, 2, 1, &[]),
            Request::EmptyRange => pull(1, 0, 0, &[]),
            Request::OutOfTurn => vec![Message::Ruid { ruid }; 2],
            Request::RepeatedCancel => {
                for _ in 0..2 {
                    let stream = self.open(from, to, Lane::CANCEL, Protocol::Cancel, witnessed)?;
                    let message = Message::Cancel { ruid };
                    self.perform(from, Output::Send { stream, message })?;
                    self.perform(from, Output::Finish { stream })?;
                }
                return Ok(());
            }
        };
        let stream = self.open(from, to, Lane::FOREIGN, Protocol::Pullsync, witnessed)?;
        for message in messages {
            self.perform(from, Output::Send { stream, message })?;
        }
        match request {
            Request::ResetAfterWant => self.perform(from, Output::Reset { stream }),
            _ => self.perform(from, Output::Finish { stream }),
        }
    }
}
