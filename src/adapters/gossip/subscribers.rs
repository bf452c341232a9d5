//! The subscribers of this node, each with its outgoing queue.

use std::collections::BTreeMap;
use std::io::{self, BufReader, Write as _};
use std::net::TcpStream;
use std::sync::{Arc, Condvar, Mutex, PoisonError};
use std::time::Duration;

use super::{ALIVE, HEARTBEAT, STALL, zmtp};
use crate::net::sockets::shut_down;
use crate::threads::{locked, spawn};

/// The size of a subscriber's queue, in bytes, above which publications block.
const ROOM: usize = 4 << 20;

#[derive(Default)]
pub(super) struct Subscribers {
    state: Mutex<State>,
    /// Notified when a queue or the set of subscribers changes, and on close.
    changed: Condvar,
}

#[derive(Default)]
struct State {
    queues: BTreeMap<u64, Queue>,
    next: u64,
    is_closed: bool,
}

#[derive(Default)]
struct Queue {
    topics: Vec<Vec<u8>>,
    /// The queued messages, framed and concatenated.
    waiting: Vec<u8>,
}

impl Queue {
    fn wants(&self, topic: &[u8]) -> bool {
        self.topics.iter().any(|wanted| topic.starts_with(wanted))
    }
}

impl Subscribers {
    /// Returns the number of subscriptions to exactly this topic.
    pub(super) fn count(&self, topic: &str) -> u64 {
        let state = locked(&self.state);
        let topics = state.queues.values().flat_map(|queue| &queue.topics);
        topics.filter(|found| *found == topic.as_bytes()).count() as u64
    }

    /// Queues a message for all matching subscribers, then waits until there is room for the next. Returns `false` if
    /// closed before or during the call.
    pub(super) fn publish(&self, topic: &str, message: &[u8]) -> bool {
        let framed = zmtp::message(&[topic.as_bytes(), message]);
        let mut state = locked(&self.state);
        let mut left = Vec::new();
        for (number, queue) in &mut state.queues {
            if queue.wants(topic.as_bytes()) {
                queue.waiting.extend(&framed);
                left.push(*number);
            }
        }
        self.changed.notify_all();
        let is_full = |state: &mut State| {
            let mut queues = left.iter().filter_map(|number| state.queues.get(number));
            !state.is_closed && queues.any(|queue| queue.waiting.len() > ROOM)
        };
        let waited = self.changed.wait_while(state, is_full);
        !waited.unwrap_or_else(PoisonError::into_inner).is_closed
    }

    /// Refuses further publications. Queued messages are still written.
    pub(super) fn close(&self) {
        locked(&self.state).is_closed = true;
        self.changed.notify_all();
    }

    /// Serves a subscriber until it disconnects or stalls, or the transport is closed.
    pub(super) fn serve(self: &Arc<Self>, mut socket: TcpStream) -> io::Result<()> {
        zmtp::shake_hands(&mut socket, "XPUB", ["SUB", "XSUB"])?;
        socket.set_read_timeout(None)?;
        let number = {
            let mut state = locked(&self.state);
            state.next += 1;
            let number = state.next;
            state.queues.insert(number, Queue::default());
            number
        };
        let (hearing, from) = (Arc::clone(self), socket.try_clone()?);
        let heard = spawn("subscriber", move || {
            hearing.hear(number, &from);
            hearing.remove(number);
        });
        let served = heard.and_then(|heard| {
            let written = self.write(number, &mut socket);
            // This also ends the reader thread.
            shut_down(&socket);
            let _ = heard.join();
            written
        });
        self.remove(number);
        served
    }

    /// Reads a subscriber's requests: byte 1 and a topic to subscribe, byte 0 and a topic to unsubscribe.
    fn hear(&self, number: u64, from: &TcpStream) {
        let mut from = BufReader::new(from);
        while let Ok(frame) = zmtp::receive(&mut from, |pong| self.reply(number, pong)) {
            let mut state = locked(&self.state);
            let (Some(queue), Some((said, topic))) =
                (state.queues.get_mut(&number), frame.body.split_first())
            else {
                continue;
            };
            match said {
                1 => {
                    queue.topics.push(topic.to_vec());
                    if topic == ALIVE.as_bytes() {
                        // Send a heartbeat immediately, which turns on the subscriber's timeout.
                        queue.waiting.extend(zmtp::message(&[topic]));
                        self.changed.notify_all();
                    }
                }
                0 => {
                    let at = queue.topics.iter().position(|known| known == topic);
                    at.map(|at| queue.topics.remove(at));
                }
                _ => {}
            }
        }
    }

    /// Queues the reply to a heartbeat. A full queue needs none, because any traffic counts as a sign of life.
    fn reply(&self, number: u64, pong: &[u8]) {
        let mut state = locked(&self.state);
        if let Some(queue) = state.queues.get_mut(&number)
            && queue.waiting.len() <= ROOM
        {
            queue.waiting.extend(pong);
            self.changed.notify_all();
        }
    }

    fn write(&self, number: u64, socket: &mut TcpStream) -> io::Result<()> {
        while let Some(waiting) = self.next(number) {
            // Times out if the subscriber stalls.
            socket.write_all(&waiting)?;
        }
        Ok(())
    }

    /// Waits for the next bytes to write, which may be a heartbeat. Returns `None` when no more will come.
    fn next(&self, number: u64) -> Option<Vec<u8>> {
        let is_idle = |state: &mut State| {
            let queue = state.queues.get(&number);
            !state.is_closed && queue.is_some_and(|queue| queue.waiting.is_empty())
        };
        let waited = self
            .changed
            .wait_timeout_while(locked(&self.state), HEARTBEAT, is_idle);
        let (mut state, _) = waited.unwrap_or_else(PoisonError::into_inner);
        let is_closed = state.is_closed;
        let queue = state.queues.get_mut(&number)?;
        let waiting = std::mem::take(&mut queue.waiting);
        if waiting.is_empty() {
            let says = queue.wants(ALIVE.as_bytes());
            let alive = says.then(|| zmtp::message(&[ALIVE.as_bytes()]));
            return (!is_closed).then(|| alive.unwrap_or_default());
        }
        self.changed.notify_all();
        Some(waiting)
    }

    fn remove(&self, number: u64) {
        locked(&self.state).queues.remove(&number);
        self.changed.notify_all();
    }
}

/// Sets timeouts and keepalive, so that the connection ends if the peer stalls or disappears.
pub(super) fn prepare(socket: &TcpStream, patience: Duration) -> io::Result<()> {
    socket.set_nodelay(true)?;
    socket.set_read_timeout(Some(patience))?;
    socket.set_write_timeout(Some(STALL))?;
    let probes = socket2::TcpKeepalive::new()
        .with_time(2 * HEARTBEAT)
        .with_interval(HEARTBEAT);
    socket2::SockRef::from(socket).set_tcp_keepalive(&probes)
}
