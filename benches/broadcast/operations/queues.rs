//! The queues of published crates as drop-oldest channels. None counts its losses for the consumer, except tokio's.

use std::sync::Mutex;
use std::thread;

use crossbeam_queue::ArrayQueue;
use tokio::sync::broadcast::{self, error::TryRecvError};

use crate::baselines::{Channel, Message};

/// A drop-oldest queue between threads.
pub(crate) trait Queue: Send + Sync + 'static {
    fn new(capacity: usize) -> Self;

    fn send(&self, message: Message);

    /// Returns a consumer, which waits for a message in each call.
    fn consumer(&self) -> impl FnMut() -> Message;
}

impl<C: Channel> Queue for C {
    fn new(capacity: usize) -> Self {
        Self::of(capacity)
    }

    fn send(&self, message: Message) {
        self.receive(message);
    }

    fn consumer(&self) -> impl FnMut() -> Message {
        || self.next().expect("it is open")
    }
}

/// It cannot wait, so its consumer yields and polls. On busy cores, that is cheaper than any wake-up.
pub(crate) struct Array(pub(crate) ArrayQueue<Message>);

impl Queue for Array {
    fn new(capacity: usize) -> Self {
        Self(ArrayQueue::new(capacity))
    }

    fn send(&self, message: Message) {
        self.0.force_push(message);
    }

    fn consumer(&self) -> impl FnMut() -> Message {
        || loop {
            match self.0.pop() {
                Some(message) => return message,
                None => thread::yield_now(),
            }
        }
    }
}

pub(crate) struct Flume(flume::Sender<Message>, pub(crate) flume::Receiver<Message>);

impl Queue for Flume {
    fn new(capacity: usize) -> Self {
        let (sender, receiver) = flume::bounded(capacity);
        Self(sender, receiver)
    }

    fn send(&self, message: Message) {
        while self.0.try_send(message).is_err() {
            let _ = self.1.try_recv();
        }
    }

    fn consumer(&self) -> impl FnMut() -> Message {
        || self.1.recv().expect("it is open")
    }
}

pub(crate) struct AsyncChannel(
    async_channel::Sender<Message>,
    pub(crate) async_channel::Receiver<Message>,
);

impl Queue for AsyncChannel {
    fn new(capacity: usize) -> Self {
        let (sender, receiver) = async_channel::bounded(capacity);
        Self(sender, receiver)
    }

    fn send(&self, message: Message) {
        self.0.force_send(message).expect("it is open");
    }

    fn consumer(&self) -> impl FnMut() -> Message {
        || self.1.recv_blocking().expect("it is open")
    }
}

/// A second receiver would get every message again, so there is one consumer at a time. It locks only once.
pub(crate) struct Tokio(
    broadcast::Sender<Message>,
    Mutex<broadcast::Receiver<Message>>,
);

impl Queue for Tokio {
    fn new(capacity: usize) -> Self {
        let (sender, receiver) = broadcast::channel(capacity);
        Self(sender, Mutex::new(receiver))
    }

    fn send(&self, message: Message) {
        self.0.send(message).expect("it has a receiver");
    }

    fn consumer(&self) -> impl FnMut() -> Message {
        let mut receiver = self.1.lock().expect("no consumer panics");
        move || loop {
            // `blocking_recv` sets up a wait even if a message is pending.
            let message = match receiver.try_recv() {
                Err(TryRecvError::Empty) => receiver.blocking_recv().ok(),
                result => result.ok(),
            };
            if let Some(message) = message {
                return message;
            }
        }
    }
}
