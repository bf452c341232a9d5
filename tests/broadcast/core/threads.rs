//! Tests an inbox with real threads, and several connected broadcasters.

use std::convert::Infallible;
use std::future::Future;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::pin;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Wake, Waker};
use std::thread::{self, Thread};

use common::sized;
use concord_broadcast::{Broadcaster, CAPACITY, Dequeued, PubSub, Receipt, Stop, TOPIC};

use super::inbox::inbox_of;

/// Unparks the thread that waits for a future.
struct Unpark(Thread);

impl Wake for Unpark {
    fn wake(self: Arc<Self>) {
        self.0.unpark();
    }
}

/// The future must be `Send`, as for `tokio::spawn`.
fn block_on<F: Future + Send>(future: F) -> F::Output {
    let mut future = pin!(future);
    let waker = Waker::from(Arc::new(Unpark(thread::current())));
    loop {
        match future.as_mut().poll(&mut Context::from_waker(&waker)) {
            Poll::Ready(result) => return result,
            Poll::Pending => thread::park(),
        }
    }
}

/// Consumes until the inbox stops, and returns the messages and the number of missed ones.
fn drain<M>(mut next: impl FnMut() -> Result<Dequeued<M>, Stop>) -> (Vec<M>, u64) {
    let mut messages = Vec::new();
    let mut missed = 0;
    loop {
        match next() {
            Ok(taken) => {
                missed += taken.missed;
                messages.push(taken.message);
            }
            Err(stop) => {
                assert_eq!(stop, Stop::Ended);
                return (messages, missed);
            }
        }
    }
}

/// Checks BRC-S4, S5, S6 and L2 with two consumers, one of which is a task.
#[test]
fn every_message_is_received_once_in_order_or_counted_as_dropped() {
    const SENDERS: u64 = 4;
    let each = sized(20_000, 80_000);
    for capacity in [1, 3, 100] {
        let inbox = inbox_of::<(u64, u64)>(capacity);
        let inbox = &inbox;
        let consumed = thread::scope(|scope| {
            let thread = scope.spawn(|| drain(|| inbox.blocking_take()));
            let task = scope.spawn(|| drain(|| block_on(inbox.take())));
            let senders: Vec<_> = (0..SENDERS)
                .map(|sender| {
                    scope.spawn(move || {
                        for number in 0..each {
                            assert_ne!(inbox.receive((sender, number)), Receipt::Rejected);
                        }
                    })
                })
                .collect();
            for sender in senders {
                sender.join().expect("it ends");
            }
            inbox.cancel();
            [thread, task].map(|consumer| consumer.join().expect("it ends"))
        });
        for (messages, _) in &consumed {
            for sender in 0..SENDERS {
                let own = messages.iter().filter(|(from, _)| *from == sender);
                assert!(own.is_sorted_by(|earlier, later| earlier < later));
            }
        }
        let mut all: Vec<_> = consumed.iter().flat_map(|(messages, _)| messages).collect();
        let returned = all.len() as u64;
        all.sort_unstable();
        all.dedup();
        assert_eq!(all.len() as u64, returned, "taken twice");

        let counts = inbox.counts();
        assert_eq!((counts.returned, counts.rejected), (returned, 0));
        assert_eq!(counts.received, SENDERS * each);
        assert_eq!(counts.received, returned + counts.dropped);
        // Every loss was reported to a consumer, because the last message was taken.
        let missed: u64 = consumed.iter().map(|(_, missed)| missed).sum();
        assert_eq!(missed, counts.dropped);
    }
}

/// A publisher that signals its start and then waits for permission to continue. It panics if the channel closes.
struct Slow {
    began: Sender<()>,
    leave: Mutex<Receiver<()>>,
}

impl PubSub<u32> for Slow {
    type Error = Infallible;

    fn subscribe(&self, _: &str, _: Box<dyn Fn(u32) + Send + Sync>) -> Result<(), Infallible> {
        Ok(())
    }

    fn publish(&self, _: &str, _: u32) -> Result<(), Infallible> {
        self.began.send(()).expect("the test listens");
        let leave = self.leave.lock().expect("one publication at a time");
        leave.recv().expect("the test gives leave");
        Ok(())
    }
}

/// Returns a broadcaster of capacity 1, a channel that signals a publication's start, and one that lets it continue.
fn slow() -> (Broadcaster<Slow, u32>, Receiver<()>, Sender<()>) {
    let (began, begins) = channel();
    let (leaves, leave) = channel();
    let leave = Mutex::new(leave);
    let slow = Slow { began, leave };
    (Broadcaster::new(slow, inbox_of(1)), begins, leaves)
}

/// Checks spec requirement BRC-L3.
#[test]
fn blocked_publication_does_not_block_the_inbox() {
    let (broadcaster, begins, leaves) = slow();
    thread::scope(|scope| {
        let publication = scope.spawn(|| broadcaster.broadcast(1));
        begins.recv().expect("it begins");
        let inbox = broadcaster.inbox();
        assert_eq!(inbox.receive(1), Receipt::Queued);
        assert_eq!(inbox.receive(2), Receipt::DroppedOldest);
        let taken = inbox.blocking_take().map(|taken| taken.message);
        assert_eq!(taken, Ok(2));
        inbox.cancel();
        assert_eq!(inbox.blocking_take(), Err(Stop::Ended));
        assert!(!publication.is_finished());
        leaves.send(()).expect("it listens");
        assert_eq!(publication.join().expect("it ends"), Ok(()));
    });
}

#[test]
fn a_publisher_that_panics_leaves_the_broadcaster_usable() {
    let (broadcaster, _begins, leaves) = slow();
    drop(leaves);
    let panicked = catch_unwind(AssertUnwindSafe(|| broadcaster.broadcast(1)));
    assert!(panicked.is_err());
    assert_eq!(broadcaster.inbox().receive(1), Receipt::Queued);
    broadcaster.inbox().cancel();
    assert!(broadcaster.inbox().blocking_take().is_ok());
    assert_eq!(broadcaster.inbox().blocking_take(), Err(Stop::Ended));
}

type Handler = Box<dyn Fn(Arc<str>) + Send + Sync>;

/// An in-memory transport that delivers each message to the handlers of its topic.
#[derive(Default)]
struct Hub {
    handlers: Mutex<Vec<(usize, String, Handler)>>,
}

/// One member's connection to the hub.
struct Member {
    hub: Arc<Hub>,
    number: usize,
    /// Whether the member also receives its own messages.
    echo: bool,
}

impl PubSub<Arc<str>> for Member {
    type Error = &'static str;

    fn subscribe(&self, topic: &str, handler: Handler) -> Result<(), Self::Error> {
        let mut handlers = self.hub.handlers.lock().expect("no handler panics");
        if handlers.iter().any(|(member, ..)| *member == self.number) {
            return Err("subscribed already");
        }
        handlers.push((self.number, topic.to_owned(), handler));
        Ok(())
    }

    fn publish(&self, topic: &str, message: Arc<str>) -> Result<(), Self::Error> {
        if message.is_empty() {
            return Err("nothing to publish");
        }
        let handlers = self.hub.handlers.lock().expect("no handler panics");
        for (member, subscribed, handler) in &*handlers {
            if subscribed == topic && (self.echo || *member != self.number) {
                handler(Arc::clone(&message));
            }
        }
        Ok(())
    }
}

fn member(hub: &Arc<Hub>, number: usize, echo: bool) -> Member {
    let hub = Arc::clone(hub);
    Member { hub, number, echo }
}

fn pending<P>(broadcaster: &Broadcaster<P, Arc<str>>) -> Vec<String> {
    let inbox = broadcaster.inbox();
    inbox.inspect(|channel| {
        channel
            .pending()
            .map(|message| message.to_string())
            .collect()
    })
}

/// Checks spec requirements BRC-1, BRC-3 and BRC-4.
#[test]
fn hub_members_receive_messages_on_their_topic() {
    for echo in [false, true] {
        let hub = Arc::new(Hub::default());
        let [a, b, c] = [0, 1, 2].map(|number| {
            let broadcaster = Broadcaster::subscribe(member(&hub, number, echo), CAPACITY);
            broadcaster.expect("it subscribes for the first time")
        });
        assert_eq!(a.broadcast("x".into()), Ok(()));
        assert_eq!(pending(&a).len(), usize::from(echo));
        assert_eq!(
            (pending(&b), pending(&c)),
            (vec!["x".into()], vec!["x".into()])
        );

        let other = member(&hub, 9, echo);
        assert_eq!(
            other.publish("/warpnet/stats/crdt/1.0.0", "y".into()),
            Ok(())
        );
        assert_eq!(pending(&b), ["x"]);
        assert_eq!(other.publish(TOPIC, "z".into()), Ok(()));
        assert_eq!(pending(&b), ["x", "z"]);

        // The cancellation affects only b, which can still publish.
        b.inbox().cancel();
        assert_eq!(a.broadcast("late".into()), Ok(()));
        assert_eq!(pending(&b), ["x", "z"]);
        assert_eq!(b.inbox().counts().rejected, 1);
        let taken = drain(|| b.inbox().blocking_take());
        assert_eq!(taken, (vec!["x".into(), "z".into()], 0));
        assert_eq!(b.broadcast("w".into()), Ok(()));
        assert_eq!(pending(&c), ["x", "z", "late", "w"]);
        assert_eq!(b.broadcast("".into()), Err("nothing to publish"));
        assert_eq!(pending(&c).len(), 4);
    }
}

#[test]
fn a_transport_that_cannot_subscribe_is_reported() {
    let hub = Arc::new(Hub::default());
    let first = Broadcaster::subscribe(member(&hub, 0, false), CAPACITY);
    let second = Broadcaster::subscribe(member(&hub, 0, false), CAPACITY);
    assert_eq!(second.err(), Some("subscribed already"));
    let other = member(&hub, 1, false);
    assert_eq!(other.publish(TOPIC, "x".into()), Ok(()));
    assert_eq!(
        first.map(|first| pending(&first)).ok(),
        Some(vec!["x".to_owned()])
    );
}
