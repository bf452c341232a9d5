//! Connections and their streams. Each stream delivers in order, and different streams overtake each other.

use concord_systems::pullsync::{Input, Message, Output, Protocol, Purpose, Reason};

use super::Cluster;
use super::action::{Forgery, Lane, Request};
use super::properties::EXCHANGES_END;
use super::space::{Names, check_codec};
use crate::sampled::{Violation, Witnessed, require};

/// One direction of a connection.
#[derive(Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct Link {
    /// Whether the nodes can reach each other, and so will connect.
    pub(super) is_reachable: bool,
    pub(super) is_connected: bool,
    /// Whether the sender counts the receiver as connected.
    pub(super) is_listed: bool,
    pub(super) packets: Vec<Packet>,
    /// The number of streams that the sender has opened. As a request ID, it collides with those of other nodes.
    opened: u32,
}

#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) enum Packet {
    Open(Purpose),
    Message(u32, Message<Names>),
    End(u32, Reason),
}

/// A stream's ID has four bits each for its lane, its opener and its acceptor, below a serial number.
fn stream_id(serial: u32, lane: Lane, from: u8, to: u8) -> u32 {
    serial << 12 | u32::from(lane.0) << 8 | u32::from(from << 4 | to)
}

fn other_end(stream: u32, node: u8) -> u8 {
    (stream ^ stream >> 4) as u8 & 0xf ^ node
}

impl Packet {
    pub(super) fn is_open(&self) -> bool {
        matches!(self, Packet::Open(_))
    }

    pub(super) fn lane(&self) -> Lane {
        match self {
            Packet::Open(purpose) => Lane::of(*purpose),
            Packet::Message(stream, _) | Packet::End(stream, _) => Lane((stream >> 8) as u8 & 0xf),
        }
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
            Packet::Message(_, Message::AckWithEpochs { .. }) => &[FewerCursors, MoreCursors],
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

    pub(super) fn perform(&mut self, node: u8, output: Output<Names>) -> Result<(), Violation> {
        let (stream, packet) = match output {
            Output::Open { peer, purpose } => {
                self.link_mut(node, peer)
                    .packets
                    .push(Packet::Open(purpose));
                return Ok(());
            }
            Output::Send { stream, message } => {
                check_codec(&message, stream as usize >> 12)?;
                (stream, Packet::Message(stream, message))
            }
            Output::Finish { stream } => (stream, Packet::End(stream, Reason::Eof)),
            Output::Reset { stream } => (stream, Packet::End(stream, Reason::Reset)),
            _ => return Ok(()),
        };
        let link = self.link_mut(node, other_end(stream, node));
        if link.is_connected {
            link.packets.push(packet);
        }
        Ok(())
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
            Packet::Open(_) if !self.link(from, to).is_connected => {
                self.time_out(from, to, &packet, witnessed)
            }
            Packet::Open(purpose) => {
                let stream = self.open(from, to, packet.lane(), purpose.protocol(), witnessed)?;
                let ruid = self.link(from, to).opened;
                self.input(
                    from,
                    Input::Opened {
                        peer: to,
                        purpose,
                        stream,
                        ruid,
                    },
                    witnessed,
                )
            }
            Packet::Message(stream, message) => {
                self.input(to, Input::Message { stream, message }, witnessed)
            }
            Packet::End(stream, reason) => {
                self.input(to, Input::Ended { stream, reason }, witnessed)
            }
        }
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
            Packet::Open(purpose) => {
                self.input(from, Input::Unopened { peer: to, purpose }, witnessed)
            }
            Packet::Message(stream, _) | Packet::End(stream, _) => self.input(
                to,
                Input::Ended {
                    stream,
                    reason: Reason::Timeout,
                },
                witnessed,
            ),
        }
    }

    /// Fails all streams that are being opened on a link.
    pub(super) fn refuse(
        &mut self,
        from: u8,
        to: u8,
        witnessed: &mut Witnessed,
    ) -> Result<(), Violation> {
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
        self.link_mut(from, to).opened += 1;
        let stream = stream_id(self.link(from, to).opened, lane, from, to);
        self.input(
            to,
            Input::Accepted {
                peer: from,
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
        let mut rounds = 0;
        while !self.is_silent(one, other) {
            // An exchange takes three rounds, and a chunk costs each node at most one bisection.
            require!(
                EXCHANGES_END,
                rounds < 100 * u32::from(self.chunks),
                "the exchanges go on after {rounds} round trips"
            );
            self.flush(one, other, witnessed)?;
            self.flush(other, one, witnessed)?;
            rounds += 1;
        }
        Ok(())
    }

    pub(super) fn connect(
        &mut self,
        one: u8,
        other: u8,
        witnessed: &mut Witnessed,
    ) -> Result<(), Violation> {
        let ends = [(one, other), (other, one)];
        for (node, peer) in ends {
            // A new connection makes a node drop its peer and list it again (spec 9.6).
            if self.link(node, peer).is_listed {
                self.notice_loss(node, peer, witnessed)?;
            }
        }
        for (node, peer) in ends {
            let link = self.link_mut(node, peer);
            (link.is_connected, link.is_listed) = (true, true);
        }
        self.report_topology(one, witnessed)?;
        self.report_topology(other, witnessed)
    }

    pub(super) fn notice_loss(
        &mut self,
        node: u8,
        peer: u8,
        witnessed: &mut Witnessed,
    ) -> Result<(), Violation> {
        self.link_mut(node, peer).is_listed = false;
        self.input(node, Input::Disconnected { peer }, witnessed)?;
        self.report_topology(node, witnessed)
    }

    /// Breaks a connection without telling its ends. A stream that is still being opened may use the next connection.
    pub(super) fn disconnect(&mut self, one: u8, other: u8) {
        for (from, to) in [(one, other), (other, one)] {
            let link = self.link_mut(from, to);
            link.is_connected = false;
            link.packets.retain(Packet::is_open);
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
            link.is_listed = false;
            link.packets.clear();
        }
    }

    /// Alters the oldest packet of a link that can be forged.
    pub(super) fn forge(&mut self, from: u8, to: u8, forgery: Forgery) {
        let exchanges = &self.hosts[usize::from(to)].pulling.exchanges;
        let packets = &mut self.links[usize::from(from)][usize::from(to)].packets;
        let index = packets
            .iter()
            .position(|packet| !packet.forgeries().is_empty())
            .expect("the forgery is enabled");
        let (head, tail) = packets.split_at_mut(index + 1);
        let Packet::Message(stream, message) = &mut head[index] else {
            return;
        };
        let range = exchanges.get(stream).map(|exchange| exchange.range);
        match (forgery, message) {
            (Forgery::TopmostBelow, Message::Offer { topmost, .. }) => {
                *topmost = range.map_or(0, |range| range.from - 1)
            }
            (Forgery::TopmostAbove, Message::Offer { topmost, .. }) => {
                *topmost = range.map_or(0, |range| range.to.saturating_add(1))
            }
            (Forgery::RepeatedHash, Message::Offer { hashes, .. }) => {
                hashes.extend(hashes.first().copied())
            }
            (Forgery::ZeroHash, Message::Offer { hashes, .. }) => hashes.push(0),
            (Forgery::InvalidChunk, Message::Delivery(delivery)) => delivery.data = false,
            (Forgery::Unsolicited, Message::Delivery(delivery)) => delivery.address = Some(u8::MAX),
            (Forgery::FewerCursors, Message::AckWithEpochs { cursors, .. }) => cursors.truncate(2),
            (Forgery::MoreCursors, Message::AckWithEpochs { cursors, .. }) => cursors.resize(5, 0),
            (Forgery::Omitted, _) => drop(packets.remove(index)),
            (Forgery::Repeated, _) => packets.insert(index, packets[index].clone()),
            (Forgery::Overtaken, _) if !tail.is_empty() => packets.swap(index, index + 1),
            _ => {}
        }
    }

    /// Sends a whole request that no worker makes, as a repair or another implementation may. It reuses a request ID.
    pub(super) fn send_request(
        &mut self,
        from: u8,
        to: u8,
        request: Request,
        witnessed: &mut Witnessed,
    ) -> Result<(), Violation> {
        let ruid = self.link(from, to).opened;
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
                    self.deliver(from, to, Packet::Open(Purpose::Cancel { ruid }), witnessed)?;
                }
                pull(1, next, u64::MAX, &[0xff; 2])
            }
            Request::EarlyWant | Request::ResetAfterWant => pull(1, next, next + 1, &[0xff]),
            Request::ShortWant => pull(1, 1, next, &[]),
            Request::InvalidBin => pull(32, 1, 1, &[]),
            Request::InvertedRange => pull(1, 2, 1, &[]),
            Request::EmptyRange => pull(1, 0, 0, &[]),
            Request::OutOfTurn => vec![Message::Ruid { ruid }; 2],
            Request::RepeatedCancel => {
                let cancel = Packet::Open(Purpose::Cancel { ruid });
                self.link_mut(from, to)
                    .packets
                    .extend([cancel.clone(), cancel]);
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
