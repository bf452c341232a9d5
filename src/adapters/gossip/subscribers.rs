//! Those who subscribed at this node, each with what waits to be written to it.

use std::collections::BTreeMap;
use std::io::{self, BufReader, Write as _};
use std::net::TcpStream;
use std::sync::{Arc, Condvar, Mutex, PoisonError};
use std::time::Duration;

use super::{ALIVE, HEARTBEAT, STALL, zmtp};
use crate::threads::{locked, spawn};

/// Bytes that may wait for a subscriber before publications wait for it.
const ROOM: usize = 4 << 20;

#[derive(Default)]
pub(super) struct Subscribers {
    state: Mutex<State>,
    /// A message came or was written, a subscriber came or went, or all of it ended.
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
    /// Messages as they are written, one behind the other.
    waiting: Vec<u8>,
}

impl Queue {
    fn wants(&self, topic: &[u8]) -> bool {
        self.topics.iter().any(|wanted| topic.starts_with(wanted))
    }
}

impl Subscribers {
    /// How many there are for exactly this topic.
    pub(super) fn count(&self, topic: &str) -> u64 {
        let state = locked(&self.state);
        let topics = state.queues.values().flat_map(|queue| &queue.topics);
        topics.filter(|found| *found == topic.as_bytes()).count() as u64
    }

    /// Leaves a message for everyone who wants it, and waits until there is room for the next. False if closed before
    /// or meanwhile.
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

    /// Ends publications. What waits is still written.
    pub(super) fn close(&self) {
        locked(&self.state).is_closed = true;
        self.changed.notify_all();
    }

    /// Serves a subscriber until it goes, does not read, or all is closed.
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
            // It also ends the thread that hears.
            let _ = socket.shutdown(std::net::Shutdown::Both);
            let _ = heard.join();
            written
        });
        self.remove(number);
        served
    }

    /// Takes what a subscriber says: 1 and a topic to subscribe, 0 and a topic to end that.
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
                        // At once, so that silence means something from now on.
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
            // One that takes nothing for so long makes this fail.
            socket.write_all(&waiting)?;
        }
        Ok(())
    }

    /// What is to be written next; none when that was all. Says now and then that this node is there.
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

/// Has a connection end by itself if the other side takes nothing, or has gone without a word.
pub(super) fn prepare(socket: &TcpStream, patience: Duration) -> io::Result<()> {
    socket.set_nodelay(true)?;
    socket.set_read_timeout(Some(patience))?;
    socket.set_write_timeout(Some(STALL))?;
    let probes = socket2::TcpKeepalive::new()
        .with_time(2 * HEARTBEAT)
        .with_interval(HEARTBEAT);
    socket2::SockRef::from(socket).set_tcp_keepalive(&probes)
}
