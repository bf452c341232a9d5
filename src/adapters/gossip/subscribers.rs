//! The subscribers of this node, each with its outgoing queue.

use std::collections::BTreeMap;
use std::io::{self, BufReader, ErrorKind, Write as _};
use std::net::TcpStream;
use std::sync::{Arc, Condvar, Mutex, PoisonError};
use std::time::{Duration, Instant};

use super::{ALIVE, HEARTBEAT, STALL, zmtp};
use crate::net::sockets::shut_down;
use crate::threads::{locked, spawn};

/// The size of a subscriber's queue, in bytes, above which publications block.
const ROOM: usize = 4 << 20;

/// The maximum size of one write, in bytes.
const SLICE: usize = 64 << 10;

/// The interval at which a blocked writer checks whether its subscriber is too slow.
const TICK: Duration = Duration::from_millis(50);

/// The timeout of one write. Windows cannot use a socket again after a timeout.
const WRITE_TIMEOUT: Duration = if cfg!(windows) { STALL } else { TICK };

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
    /// Whether the writer has taken bytes that it has not yet written.
    is_writing: bool,
    /// How long other subscribers have waited for publications since this one last caught up.
    delay: Duration,
}

impl Queue {
    fn wants(&self, topic: &[u8]) -> bool {
        self.topics.iter().any(|wanted| topic.starts_with(wanted))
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
        if state.is_closed {
            return false;
        }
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
        self.changed.notify_all();
        let has_subscribers = |state: &mut State| !state.queues.is_empty();
        drop(
            self.changed
                .wait_timeout_while(state, STALL, has_subscribers),
        );
    }

    /// Serves a subscriber until it disconnects or is too slow, or the transport is closed.
    pub(super) fn serve(self: &Arc<Self>, mut socket: TcpStream) -> io::Result<()> {
        zmtp::shake_hands(&mut socket, "XPUB", ["SUB", "XSUB"])?;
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
            && !queue.is_full()
        {
            queue.waiting.extend(pong);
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
            delay: Duration::ZERO,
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
