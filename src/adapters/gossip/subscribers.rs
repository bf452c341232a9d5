//! The subscribers of this node, each with its outgoing queue.

use std::collections::BTreeMap;
use std::io::{self, BufReader, ErrorKind, Write as _};
use std::net::TcpStream;
use std::sync::{Arc, Condvar, Mutex, PoisonError};
use std::time::{Duration, Instant};

use super::losses::{POSITION, Published};
use super::{ALIVE, HEARTBEAT, STALL, zmtp};
use crate::net::sockets::{Permit, shut_down};
use crate::threads::{locked, spawn};

/// The size of a subscriber's queue, in bytes, above which publications block.
const ROOM: usize = 4 << 20;

/// The maximum memory for one subscriber's topics, in bytes.
const MAX_TOPIC_BYTES: usize = 1 << 20;

/// The maximum size of one write, in bytes.
const SLICE: usize = 64 << 10;

/// The interval at which a blocked writer checks whether its subscriber is too slow.
const TICK: Duration = Duration::from_millis(50);

/// The timeout of one write. Windows cannot use a socket again after a timeout.
const WRITE_TIMEOUT: Duration = if cfg!(windows) { STALL } else { TICK };

pub(super) struct Subscribers {
    state: Mutex<State>,
    /// Notified when a queue or the set of subscribers changes, and on close.
    changed: Condvar,
}

#[derive(Default)]
struct State {
    queues: BTreeMap<u64, Queue>,
    next: u64,
    published: Published,
    is_closed: bool,
}

#[derive(Default)]
struct Queue {
    topics: Vec<Vec<u8>>,
    topic_bytes: usize,
    wants_heartbeats: bool,
    /// Whether the subscriber has asked for positions, as only this transport does.
    is_native: bool,
    /// The queued messages, framed and concatenated.
    waiting: Vec<u8>,
    /// Whether the writer has taken bytes that it has not yet written.
    is_writing: bool,
    /// How long other subscribers have waited for publications since this one last caught up.
    delay: Duration,
}

impl Queue {
    /// Returns whether the subscriber takes this topic. ZeroMQ subscribes to prefixes, and this transport to whole topics.
    fn wants(&self, topic: &[u8]) -> bool {
        self.topics.iter().any(|wanted| {
            topic.starts_with(wanted) && (!self.is_native || topic.len() == wanted.len())
        })
    }

    /// Handles a request: byte 1 and a topic to subscribe, byte 0 and a topic to unsubscribe. Returns whether the
    /// subscriber is still within its limits.
    fn handle(&mut self, request: &[u8], published: &Published) -> bool {
        let size = |topic: &[u8]| size_of::<Vec<u8>>() + topic.len();
        match request {
            [1, topic @ ..] if topic == POSITION => self.is_native = true,
            [1, topic @ ..] if topic == ALIVE => {
                self.wants_heartbeats = true;
                // Send a heartbeat immediately, which turns on the subscriber's timeout.
                self.answer(&zmtp::message(&[ALIVE]));
            }
            [0, topic @ ..] if topic == ALIVE => self.wants_heartbeats = false,
            [1, topic @ ..] => {
                self.topics.push(topic.to_vec());
                self.topic_bytes += size(topic);
                if self.is_native
                    && let Some(position) = published.position(topic)
                {
                    self.answer(&zmtp::message(&[&position.encode()]));
                }
            }
            [0, topic @ ..] => {
                if let Some(at) = self.topics.iter().position(|known| known == topic) {
                    self.topics.swap_remove(at);
                    self.topic_bytes -= size(topic);
                }
            }
            _ => {}
        }
        self.topic_bytes <= MAX_TOPIC_BYTES
    }

    /// Queues the answer to a request, unless the queue is full, which a peer that never reads could otherwise grow.
    fn answer(&mut self, answer: &[u8]) {
        if !self.is_full() {
            self.waiting.extend(answer);
        }
    }

    fn is_full(&self) -> bool {
        self.waiting.len() > ROOM
    }

    /// Returns whether the subscriber has got everything, and waits for more.
    fn is_idle(&self) -> bool {
        !self.topics.is_empty() && self.waiting.is_empty() && !self.is_writing
    }
}

impl State {
    /// Accounts for the time that a write to a subscriber took. Returns whether the subscriber may stay connected.
    fn charge(&mut self, number: u64, time: Duration) -> bool {
        let is_blocked = self.queues.values().any(Queue::is_full);
        let delays_others = is_blocked && self.queues.values().any(Queue::is_idle);
        let Some(queue) = self.queues.get_mut(&number) else {
            return false;
        };
        if !delays_others {
            return true;
        }
        // A subscriber pays even while only another's queue is full. Otherwise several slow ones would take turns.
        queue.delay += time;
        !queue.is_full() || queue.delay + TICK < STALL
    }

    /// Notes that a subscriber's writer has written all that it took.
    fn finish_writing(&mut self, number: u64) {
        if let Some(queue) = self.queues.get_mut(&number) {
            queue.is_writing = false;
            if queue.waiting.is_empty() {
                queue.delay = Duration::ZERO;
            }
        }
    }
}

impl Subscribers {
    pub(super) fn new(incarnation: u64) -> Self {
        Self {
            state: Mutex::new(State {
                published: Published::new(incarnation),
                ..State::default()
            }),
            changed: Condvar::new(),
        }
    }

    /// Returns the number of subscribers that a publication on this topic would reach.
    pub(super) fn count(&self, topic: &str) -> u64 {
        let state = locked(&self.state);
        let queues = state.queues.values();
        queues.filter(|queue| queue.wants(topic.as_bytes())).count() as u64
    }

    /// Queues a message for all matching subscribers, then waits until there is room for the next. Returns `false` if
    /// closed before or during the call.
    pub(super) fn publish(&self, topic: &str, message: &[u8]) -> bool {
        let framed = zmtp::message(&[topic.as_bytes(), message]);
        let mut state = locked(&self.state);
        if state.is_closed {
            return false;
        }
        state.published.record(topic.as_bytes());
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
            !state.is_closed && queues.any(Queue::is_full)
        };
        let waited = self.changed.wait_while(state, is_full);
        !waited.unwrap_or_else(PoisonError::into_inner).is_closed
    }

    /// Refuses further publications, and waits up to [`STALL`] until the queued messages are written.
    pub(super) fn close(&self) {
        let mut state = locked(&self.state);
        state.is_closed = true;
        // A subscriber that reads this far has missed nothing, so this publisher's successor need not report a loss.
        for queue in state.queues.values_mut().filter(|queue| queue.is_native) {
            queue.waiting.extend(zmtp::message(&[POSITION]));
        }
        self.changed.notify_all();
        let has_subscribers = |state: &mut State| !state.queues.is_empty();
        drop(
            self.changed
                .wait_timeout_while(state, STALL, has_subscribers),
        );
    }

    /// Serves a subscriber until it disconnects or is too slow, or the transport is closed.
    pub(super) fn serve(
        self: &Arc<Self>,
        mut socket: TcpStream,
        permit: &Permit,
    ) -> io::Result<()> {
        zmtp::shake_hands(&mut socket, "XPUB", ["SUB", "XSUB"])?;
        permit.establish();
        socket.set_read_timeout(None)?;
        socket.set_write_timeout(Some(WRITE_TIMEOUT))?;
        let hearing = Arc::clone(self);
        let from = socket.try_clone()?;
        let number = {
            let mut state = locked(&self.state);
            state.next += 1;
            let number = state.next;
            state.queues.insert(number, Queue::default());
            number
        };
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

    /// Reads a subscriber's requests until it disconnects or exceeds a limit.
    fn hear(&self, number: u64, from: &TcpStream) {
        let mut from = BufReader::new(from);
        let reply = |pong: &[u8]| self.reply(number, pong);
        while let Ok(frame) = zmtp::receive(&mut from, zmtp::MAX_CONTROL, reply) {
            // One lock covers a subscription and its position, so no publication comes between them.
            let state = &mut *locked(&self.state);
            if state.is_closed {
                continue;
            }
            let Some(queue) = state.queues.get_mut(&number) else {
                return;
            };
            if !queue.handle(&frame.body, &state.published) {
                return;
            }
            self.changed.notify_all();
        }
    }

    /// Queues the reply to a heartbeat. A full queue needs none, because any traffic counts as a sign of life.
    fn reply(&self, number: u64, pong: &[u8]) {
        let mut state = locked(&self.state);
        if let Some(queue) = state.queues.get_mut(&number) {
            queue.answer(pong);
            self.changed.notify_all();
        }
    }

    /// Writes a subscriber's queue until no more will come, or the subscriber is too slow.
    fn write(&self, number: u64, socket: &mut TcpStream) -> io::Result<()> {
        while let Some(waiting) = self.next(number) {
            let mut rest = waiting.as_slice();
            let mut checked = Instant::now();
            // A socket's own timeout is no measure of a stall, because it restarts after each partial write.
            let mut progressed = checked;
            while !rest.is_empty() {
                let written = match socket.write(&rest[..rest.len().min(SLICE)]) {
                    Ok(written) => written,
                    Err(error) => match error.kind() {
                        ErrorKind::WouldBlock | ErrorKind::Interrupted => 0,
                        _ => return Err(error),
                    },
                };
                rest = &rest[written..];
                let now = Instant::now();
                if written > 0 {
                    progressed = now;
                }
                let may_stay = locked(&self.state).charge(number, now - checked);
                if !may_stay || now - progressed >= STALL {
                    return Err(ErrorKind::TimedOut.into());
                }
                checked = now;
            }
        }
        Ok(())
    }

    /// Waits for the next bytes to write, which may be a heartbeat. Returns `None` when no more will come.
    fn next(&self, number: u64) -> Option<Vec<u8>> {
        let is_idle = |state: &mut State| {
            let queue = state.queues.get(&number);
            !state.is_closed && queue.is_some_and(|queue| queue.waiting.is_empty())
        };
        let mut state = locked(&self.state);
        state.finish_writing(number);
        let waited = self.changed.wait_timeout_while(state, HEARTBEAT, is_idle);
        let (mut state, _) = waited.unwrap_or_else(PoisonError::into_inner);
        let is_closed = state.is_closed;
        let queue = state.queues.get_mut(&number)?;
        let waiting = std::mem::take(&mut queue.waiting);
        queue.is_writing = true;
        if waiting.is_empty() {
            let alive = queue.wants_heartbeats.then(|| zmtp::message(&[ALIVE]));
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

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    /// Returns subscribers, numbered from 0, with queues of these sizes. Those with an empty queue are idle.
    fn subscribers(sizes: &[usize]) -> State {
        let queue = |&size: &usize| Queue {
            topics: vec![Vec::new()],
            waiting: vec![0; size],
            is_writing: size > 0,
            ..Queue::default()
        };
        State {
            queues: (0..).zip(sizes.iter().map(queue)).collect(),
            ..State::default()
        }
    }

    fn resize(state: &mut State, number: u64, size: usize) {
        state.queues.get_mut(&number).unwrap().waiting = vec![0; size];
    }

    #[test]
    fn delays_add_up_until_the_subscriber_catches_up() {
        for (left, may_stay) in [(1, false), (0, true)] {
            let mut state = subscribers(&[ROOM + 1, 0]);
            assert!(state.charge(0, STALL - SECOND));
            resize(&mut state, 0, left);
            state.finish_writing(0);
            resize(&mut state, 0, ROOM + 1);
            assert_eq!(state.charge(0, SECOND), may_stay);
        }
    }

    #[test]
    fn slow_subscribers_use_up_their_time_together() {
        let mut state = subscribers(&[ROOM + 1, ROOM, 0]);
        assert!(state.charge(1, STALL), "it blocks no publication yet");
        assert!(!state.charge(0, STALL));
        state.queues.remove(&0);
        resize(&mut state, 1, ROOM + 1);
        assert!(!state.charge(1, Duration::ZERO));
    }

    #[test]
    fn slow_subscriber_stays_while_nobody_waits_for_it() {
        for sizes in [&[ROOM + 1][..], &[ROOM + 1, 1], &[ROOM, 0]] {
            let mut state = subscribers(sizes);
            assert!(state.charge(0, 10 * STALL), "{sizes:?}");
            assert_eq!(state.queues[&0].delay, Duration::ZERO);
        }
    }
}
