//! The state of all connections of a cluster, and the rules by which it changes.
//!
//! Invariant: a released end has no queue, and a connection is forgotten once both its ends are released.

use std::collections::VecDeque;

use concord_checker::cluster::letter;
use serde::Serialize;

use super::{Command, Connection, ConnectionEvent, Describe, Move, MoveKind, Name, in_flight_text};
use crate::json::Json;
use crate::step::Event;

const OPENER: usize = 0;
const ACCEPTOR: usize = 1;

/// The connections, sorted by name. Each segment carries a stamp of the type `T`, which the rules ignore.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize)]
pub(crate) struct Streams<T>(Vec<Stream<T>>);

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize)]
struct Stream<T> {
    name: Name,
    /// The end that has opened the connection, and then the one that accepts it.
    ends: [End<T>; 2],
    is_broken: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize)]
struct End<T> {
    node: u8,
    phase: Phase,
    /// The segments in flight to this end, oldest first.
    queue: VecDeque<(ConnectionEvent<Json>, T)>,
    /// Whether the queue drops all segments.
    is_severed: bool,
    has_shut_down: bool,
    has_received_end: bool,
    /// Whether the end eventually learns of a break.
    must_learn: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize)]
enum Phase {
    /// The node is yet to accept the connection.
    Pending,
    Connecting(Connection),
    Open(Connection),
    /// Released by `close`.
    Closed,
    /// Released by a reset or a power loss.
    Aborted,
    /// Released by a crash, or closed before one.
    Crashed,
}

/// The state of the cluster that decides which moves are enabled.
pub(crate) struct Conditions<'a> {
    pub(crate) is_running: &'a dyn Fn(u8) -> bool,
    /// Returns whether the link from one node to another is cut.
    pub(crate) is_cut: &'a dyn Fn(u8, u8) -> bool,
    /// The bit mask of the nodes whose connections can suffer a loss now.
    pub(crate) lossy_nodes: u8,
}

// A derived implementation would need a default stamp.
impl<T> Default for Streams<T> {
    fn default() -> Self {
        Streams(Vec::new())
    }
}

impl<T> Streams<T> {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the sender, the receiver and the stamp of each segment in flight.
    pub(crate) fn segments(&self) -> impl Iterator<Item = (u8, u8, &T)> {
        self.directions().flat_map(|(_, sender, receiver)| {
            let stamps = receiver.queue.iter();
            stamps.map(|(_, stamp)| (sender.node, receiver.node, stamp))
        })
    }

    /// Returns the stamps in each queue of a link.
    pub(crate) fn queues(
        &self,
        from: u8,
        to: u8,
    ) -> impl Iterator<Item = impl Iterator<Item = &T> + Clone> {
        let directions = self.directions();
        let own = directions
            .filter(move |(_, sender, receiver)| (sender.node, receiver.node) == (from, to));
        own.map(|(.., receiver)| receiver.queue.iter().map(|(_, stamp)| stamp))
    }

    /// Returns the stamps of the segments that a node has sent.
    pub(crate) fn stamps_mut(&mut self, from: u8) -> impl Iterator<Item = &mut T> {
        let receivers = self.0.iter_mut().flat_map(|stream| {
            let [opener, acceptor] = &mut stream.ends;
            [
                (opener.node, &mut acceptor.queue),
                (acceptor.node, &mut opener.queue),
            ]
        });
        let queues = receivers.filter(move |(sender, _)| *sender == from);
        queues.flat_map(|(_, queue)| queue).map(|(_, stamp)| stamp)
    }

    /// Returns the text of each segment in flight.
    pub(crate) fn in_flight(&self, describe: Describe<'_>) -> Vec<String> {
        let mut texts = Vec::new();
        for (name, sender, receiver) in self.directions() {
            for (segment, _) in &receiver.queue {
                let segment = segment.text(describe);
                texts.push(in_flight_text(&segment, name, sender.node, receiver.node));
            }
        }
        texts
    }

    /// Returns the sender, the receiver and the body of each message in flight.
    pub(crate) fn data_in_flight(&self) -> impl Iterator<Item = (u8, u8, &Json)> {
        self.directions().flat_map(|(_, sender, receiver)| {
            receiver
                .queue
                .iter()
                .filter_map(|(segment, _)| match segment {
                    ConnectionEvent::Data(body) => Some((sender.node, receiver.node, body)),
                    _ => None,
                })
        })
    }

    /// Returns the name, the sending end and the receiving end of each direction of each connection.
    fn directions(&self) -> impl Iterator<Item = (Name, &End<T>, &End<T>)> {
        self.0.iter().flat_map(|Stream { name, ends, .. }| {
            [(*name, &ends[0], &ends[1]), (*name, &ends[1], &ends[0])]
        })
    }

    /// Returns the enabled moves. Those that deliver or drop a segment come with its stamp.
    pub(crate) fn moves(&self, conditions: &Conditions<'_>) -> Vec<(Move, Option<&T>)> {
        let mut moves = Vec::new();
        for stream in &self.0 {
            for side in [ACCEPTOR, OPENER] {
                let end = &stream.ends[side];
                let connection = match end.phase {
                    Phase::Pending => self.free_accepted(end.node),
                    Phase::Connecting(connection) | Phase::Open(connection) => connection,
                    Phase::Closed | Phase::Aborted | Phase::Crashed => continue,
                };
                for kind in stream.enabled(side, conditions).into_iter().flatten() {
                    let (event, stamp) = match (kind, end.queue.front()) {
                        (MoveKind::Deliver | MoveKind::Lose | MoveKind::Drop, Some(first)) => {
                            (first.0.clone(), Some(&first.1))
                        }
                        (MoveKind::Hangup, _) => (ConnectionEvent::End, None),
                        _ => (ConnectionEvent::Reset, None),
                    };
                    let is_answered =
                        kind == MoveKind::Deliver || stream.awaits_restart(conditions);
                    let is_failed_connect = end.is_connecting() && event == ConnectionEvent::Reset;
                    let enabled = Move {
                        kind,
                        name: stream.name,
                        is_opener: side == OPENER,
                        from: stream.ends[1 - side].node,
                        to: end.node,
                        connection,
                        event,
                        is_refusal: is_failed_connect && is_answered,
                    };
                    moves.push((enabled, stamp));
                }
            }
        }
        moves
    }

    /// Takes an enabled move, and returns the stamp of the segment that it delivers. The node's step follows.
    pub(crate) fn take(&mut self, taken: &Move) -> Option<T> {
        let stream = self.0.iter_mut().find(|it| it.name == taken.name)?;
        let side = if taken.is_opener { OPENER } else { ACCEPTOR };
        let mut stamp = None;
        match taken.kind {
            MoveKind::Lose | MoveKind::Drop => stream.sever(side),
            _ if taken.event == ConnectionEvent::Reset => stream.abandon(side, Phase::Aborted),
            _ => {
                let end = &mut stream.ends[side];
                stamp = end.queue.pop_front().map(|(_, stamp)| stamp);
                end.phase = Phase::Open(taken.connection);
                end.has_received_end = taken.event == ConnectionEvent::End;
            }
        }
        self.forget_released();
        stamp
    }

    /// Carries out the commands of a node's step, which has handled `event`. `stamp` returns the stamp of a new segment
    /// to a node. Fails on a command that the node must not give.
    pub(crate) fn execute(
        &mut self,
        node: u8,
        event: &Event,
        commands: &[Command],
        stamp: &mut dyn FnMut(u8) -> T,
    ) -> Result<(), String> {
        if let Event::Connection {
            connection,
            event: ConnectionEvent::Accept { .. },
            ..
        } = *event
            && !commands.contains(&Command::Reset { connection })
            && let Some((stream, side)) = self.find(node, connection)
        {
            stream.send(side, ConnectionEvent::Connected, stamp);
        }
        for command in commands {
            self.execute_one(node, command, stamp).map_err(|why| {
                let command = Json::new(serde_json::json!(command));
                format!("{} gives the command {command}, but {why}", letter(node))
            })?;
            self.forget_released();
        }
        Ok(())
    }

    fn execute_one(
        &mut self,
        node: u8,
        command: &Command,
        stamp: &mut dyn FnMut(u8) -> T,
    ) -> Result<(), &'static str> {
        let connection = command.connection();
        match (command, self.find(node, connection)) {
            (Command::Connect { .. }, _) if connection.0 % 2 == 1 => {
                return Err("odd numbers are for accepted connections");
            }
            (Command::Connect { .. }, Some(_)) => return Err("that end is in use"),
            (&Command::Connect { to, port, .. }, None) => {
                let from = node.into();
                let stream = self.open(node, connection, to);
                stream.send(OPENER, ConnectionEvent::Accept { from, port }, stamp);
            }
            (_, None) => {
                return Err("it has no such end; `close`, `reset` and a crash release one");
            }
            (Command::Write { .. }, Some((stream, side))) if stream.ends[side].has_shut_down => {
                return Err("that end is shut down");
            }
            (Command::Write { body, .. }, Some((stream, side))) => {
                stream.send(side, ConnectionEvent::Data(body.clone()), stamp);
            }
            (Command::Shutdown { .. }, Some((stream, side))) => stream.shut_down(side, stamp),
            (Command::Close { .. }, Some((stream, side))) => stream.close(side, stamp),
            (Command::Reset { .. }, Some((stream, side))) => stream.reset(side, stamp),
            (Command::Keepalive { .. }, Some((stream, side))) => {
                stream.ends[side].must_learn = true;
            }
        }
        Ok(())
    }

    /// Breaks the connections that a node has opened or accepted.
    pub(crate) fn crash(&mut self, node: u8) {
        self.release_all(node, Phase::Crashed);
    }

    /// Breaks the connections of a node such that no other end sees a hang-up.
    pub(crate) fn lose_power(&mut self, node: u8) {
        self.release_all(node, Phase::Aborted);
    }

    /// Returns whether a fault has made a queue of a move's connection drop its segments, and both ends still exist.
    pub(crate) fn is_severed(&self, enabled: &Move) -> bool {
        // Every other cause of a break releases an end.
        self.0.iter().any(|stream| {
            stream.name == enabled.name
                && stream.is_broken
                && !stream.ends.iter().any(End::is_released)
        })
    }

    /// Returns whether a move keeps its end from getting all segments of a crashed process, and then a hang-up.
    pub(crate) fn prevents_hangup(&self, enabled: &Move) -> bool {
        let side = if enabled.is_opener { OPENER } else { ACCEPTOR };
        !matches!(enabled.kind, MoveKind::Deliver | MoveKind::Hangup)
            && self
                .0
                .iter()
                .any(|stream| stream.name == enabled.name && stream.awaits_hangup(side))
    }

    fn release_all(&mut self, node: u8, phase: Phase) {
        for stream in &mut self.0 {
            for side in [OPENER, ACCEPTOR] {
                let end = &stream.ends[side];
                // The data of an end that was closed may still have been in the node's buffers.
                if end.node == node && end.phase == Phase::Closed {
                    stream.is_broken = true;
                    stream.ends[side].phase = phase;
                } else if end.node == node && end.connection().is_some() {
                    stream.abandon(side, phase);
                }
            }
        }
        self.forget_released();
    }

    /// Adds a connection without segments.
    fn open(&mut self, node: u8, connection: Connection, to: u8) -> &mut Stream<T> {
        let mut name = Name {
            opener: node,
            number: 0,
        };
        let mut index = self.0.partition_point(|stream| stream.name < name);
        while self.0.get(index).is_some_and(|stream| stream.name == name) {
            name.number += 1;
            index += 1;
        }
        let stream = Stream {
            name,
            ends: [
                End::new(node, Phase::Connecting(connection)),
                End::new(to, Phase::Pending),
            ],
            is_broken: false,
        };
        self.0.insert(index, stream);
        &mut self.0[index]
    }

    /// Returns the connection of a node's end, and the index of that end.
    fn find(&mut self, node: u8, connection: Connection) -> Option<(&mut Stream<T>, usize)> {
        self.0.iter_mut().find_map(|stream| {
            let side = stream
                .ends
                .iter()
                .position(|end| end.is(node, connection))?;
            Some((stream, side))
        })
    }

    /// Returns the lowest odd number that no end of a node has.
    fn free_accepted(&self, node: u8) -> Connection {
        let mut free = Connection(1);
        while self.0.iter().any(|it| it.ends[ACCEPTOR].is(node, free)) {
            free.0 += 2;
        }
        free
    }

    fn forget_released(&mut self) {
        self.0.retain(|it| !it.ends.iter().all(End::is_released));
    }
}

impl<T> Stream<T> {
    /// Returns whether the connection waits to be accepted by a node that is down.
    fn awaits_restart(&self, conditions: &Conditions<'_>) -> bool {
        let acceptor = &self.ends[ACCEPTOR];
        acceptor.phase == Phase::Pending && !(conditions.is_running)(acceptor.node)
    }

    /// Returns whether an end can see a hang-up once its queue is empty.
    fn awaits_hangup(&self, side: usize) -> bool {
        let end = &self.ends[side];
        let awaits_end = matches!(end.phase, Phase::Open(_)) && !end.has_received_end;
        self.ends[1 - side].phase == Phase::Crashed && awaits_end
    }

    /// Returns the kinds of the moves that are enabled at an end that is not released.
    fn enabled(&self, side: usize, conditions: &Conditions<'_>) -> [Option<MoveKind>; 4] {
        let end = &self.ends[side];
        let peer = &self.ends[1 - side];
        let is_cut = (conditions.is_cut)(peer.node, end.node);
        let is_obstructed =
            is_cut || (conditions.is_cut)(end.node, peer.node) || self.awaits_restart(conditions);
        let fault = |is_free: bool, free, counted| {
            if is_free || is_obstructed {
                return Some(free);
            }
            (conditions.lossy_nodes & (1 << end.node | 1 << peer.node) != 0).then_some(counted)
        };
        let has_segments = !end.queue.is_empty();
        // A handshake needs both directions, but data does not wait for its acknowledgement.
        let can_arrive = match end.phase {
            Phase::Pending => !is_obstructed,
            _ => !is_cut,
        };
        // TCP sends a reset only once, but it takes a fault to lose it.
        let last = end.queue.back().map(|(segment, _)| segment);
        let awaits_reset = last == Some(&ConnectionEvent::Reset);
        let drop = fault(
            self.is_broken && !awaits_reset,
            MoveKind::Drop,
            MoveKind::Lose,
        );
        let reset = match end.phase {
            Phase::Pending => None,
            // Without a fault, a connect gets its answer before it times out.
            Phase::Connecting(_) if awaits_reset => fault(false, MoveKind::Reset, MoveKind::Break),
            Phase::Connecting(_) if self.is_broken => Some(MoveKind::FairReset),
            _ if self.is_broken && end.must_learn => Some(MoveKind::FairReset),
            _ => fault(self.is_broken, MoveKind::Reset, MoveKind::Break),
        };
        let can_hang_up = self.awaits_hangup(side) && !has_segments;
        [
            (has_segments && can_arrive).then_some(MoveKind::Deliver),
            drop.filter(|_| has_segments),
            reset,
            (can_hang_up && can_arrive).then_some(MoveKind::Hangup),
        ]
    }

    fn send(
        &mut self,
        side: usize,
        segment: ConnectionEvent<Json>,
        stamp: &mut dyn FnMut(u8) -> T,
    ) {
        let peer = &mut self.ends[1 - side];
        if peer.is_released() {
            // TCP answers with a reset, unless this is the orderly end of a closed connection.
            if self.is_broken || matches!(segment, ConnectionEvent::Data(_)) {
                self.notify(side);
            }
        } else if !peer.is_severed {
            peer.queue.push_back((segment, stamp(peer.node)));
        }
    }

    fn shut_down(&mut self, side: usize, stamp: &mut dyn FnMut(u8) -> T) {
        if !std::mem::replace(&mut self.ends[side].has_shut_down, true) {
            self.send(side, ConnectionEvent::End, stamp);
        }
    }

    fn reset(&mut self, side: usize, stamp: &mut dyn FnMut(u8) -> T) {
        let peer = &mut self.ends[1 - side];
        // A refusal discards what the accepting step has written.
        if peer.is_connecting() && !peer.is_next(&ConnectionEvent::Connected) {
            peer.queue.clear();
        }
        self.send(side, ConnectionEvent::Reset, stamp);
        self.abandon(side, Phase::Aborted);
    }

    fn close(&mut self, side: usize, stamp: &mut dyn FnMut(u8) -> T) {
        self.shut_down(side, stamp);
        if self.ends[side].awaits_data() {
            self.is_broken = true;
            self.send(side, ConnectionEvent::Reset, stamp);
        }
        self.ends[side].release(Phase::Closed);
        let peer = &mut self.ends[1 - side];
        if peer.phase == Phase::Pending && !peer.awaits_data() {
            peer.release(Phase::Aborted);
        }
    }

    /// Breaks the connection and releases an end. A handshake that has not finished never does.
    fn abandon(&mut self, side: usize, phase: Phase) {
        self.is_broken = true;
        self.ends[side].release(phase);
        self.ends[1 - side].cancel_if_pending();
    }

    /// Makes the queue of an end drop all segments. Their sender gets no acknowledgement, and so times out.
    fn sever(&mut self, side: usize) {
        let end = &mut self.ends[side];
        end.queue.clear();
        end.is_severed = true;
        end.cancel_if_pending();
        self.notify(1 - side);
    }

    /// Breaks the connection such that an end eventually learns of it.
    fn notify(&mut self, side: usize) {
        self.is_broken = true;
        let end = &mut self.ends[side];
        end.must_learn = !end.is_released();
    }
}

impl<T> End<T> {
    fn new(node: u8, phase: Phase) -> Self {
        End {
            node,
            phase,
            queue: VecDeque::new(),
            is_severed: false,
            has_shut_down: false,
            has_received_end: false,
            must_learn: false,
        }
    }

    fn connection(&self) -> Option<Connection> {
        match self.phase {
            Phase::Connecting(connection) | Phase::Open(connection) => Some(connection),
            Phase::Pending | Phase::Closed | Phase::Aborted | Phase::Crashed => None,
        }
    }

    fn is(&self, node: u8, connection: Connection) -> bool {
        self.node == node && self.connection() == Some(connection)
    }

    fn is_connecting(&self) -> bool {
        matches!(self.phase, Phase::Connecting(_))
    }

    fn is_next(&self, segment: &ConnectionEvent<Json>) -> bool {
        self.queue
            .front()
            .is_some_and(|(first, _)| first == segment)
    }

    fn is_released(&self) -> bool {
        matches!(self.phase, Phase::Closed | Phase::Aborted | Phase::Crashed)
    }

    fn awaits_data(&self) -> bool {
        let mut segments = self.queue.iter();
        segments.any(|(segment, _)| matches!(segment, ConnectionEvent::Data(_)))
    }

    fn release(&mut self, phase: Phase) {
        *self = End::new(self.node, phase);
    }

    fn cancel_if_pending(&mut self) {
        if self.phase == Phase::Pending {
            self.release(Phase::Aborted);
        }
    }
}
