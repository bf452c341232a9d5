//! The baselines: two textbook buffers, whose vector clocks are arrays. Neither has incarnations, nor checks its input.

use std::collections::BTreeMap;
use std::ops::Deref;

use serde::{Deserialize, Serialize};

pub(crate) const QUEUES: &str = "textbook buffer with a queue for each sender";
pub(crate) const LIST: &str = "textbook buffer with a rescanned list";

/// A message. Its clock counts the message itself.
#[derive(Clone, PartialEq, Hash, Serialize, Deserialize)]
pub(crate) struct Message<C = Vec<u64>> {
    pub(crate) sender: usize,
    pub(crate) clock: C,
    pub(crate) payload: usize,
}

impl<C: Deref<Target = [u64]>> Message<C> {
    pub(crate) fn seq(&self) -> u64 {
        self.clock[self.sender]
    }

    fn is_ready(&self, clock: &[u64]) -> bool {
        let mut entries = self.clock.iter().zip(clock).enumerate();
        self.seq() == clock[self.sender] + 1
            && entries.all(|(member, (theirs, ours))| theirs <= ours || member == self.sender)
    }
}

/// A buffer that looks only at the first waiting message of each sender.
#[derive(Clone, PartialEq, Hash, Serialize, Deserialize)]
pub(crate) struct Queues<C = Vec<u64>> {
    pub(crate) clock: Vec<u64>,
    pub(crate) queues: Vec<BTreeMap<u64, Message<C>>>,
    pub(crate) waiting: usize,
}

impl<C: Deref<Target = [u64]>> Queues<C> {
    pub(crate) fn new(members: usize) -> Self {
        Self {
            clock: vec![0; members],
            queues: (0..members).map(|_| BTreeMap::new()).collect(),
            waiting: 0,
        }
    }

    pub(crate) fn receive<P: From<usize>>(&mut self, message: Message<C>) -> Vec<P> {
        if !message.is_ready(&self.clock) {
            if message.seq() > self.clock[message.sender] {
                let twin = self.queues[message.sender].insert(message.seq(), message);
                self.waiting += usize::from(twin.is_none());
            }
            return Vec::new();
        }
        self.clock[message.sender] += 1;
        let (mut payloads, mut before) = (first_of(message.payload, self.waiting), 0);
        while self.waiting > 0 && before < payloads.len() {
            before = payloads.len();
            for (sender, queue) in self.queues.iter_mut().enumerate() {
                while let Some(first) = queue.first_entry()
                    && first.get().is_ready(&self.clock)
                {
                    payloads.push(first.remove().payload.into());
                    self.clock[sender] += 1;
                    self.waiting -= 1;
                }
            }
        }
        payloads
    }
}

/// A buffer that scans all waiting messages after each delivery, which is faster while they are few.
#[derive(Clone, PartialEq, Hash, Serialize, Deserialize)]
pub(crate) struct List<C = Vec<u64>> {
    pub(crate) clock: Vec<u64>,
    pub(crate) waiting: Vec<Message<C>>,
}

impl<C: Deref<Target = [u64]>> List<C> {
    pub(crate) fn new(members: usize) -> Self {
        Self {
            clock: vec![0; members],
            waiting: Vec::new(),
        }
    }

    pub(crate) fn receive<P: From<usize>>(&mut self, message: Message<C>) -> Vec<P> {
        if !message.is_ready(&self.clock) {
            if message.seq() > self.clock[message.sender] {
                self.waiting.push(message);
            }
            return Vec::new();
        }
        self.clock[message.sender] += 1;
        let (mut payloads, mut before) = (first_of(message.payload, self.waiting.len()), 0);
        while before < payloads.len() {
            before = payloads.len();
            let mut place = 0;
            while let Some(message) = self.waiting.get(place) {
                if message.is_ready(&self.clock) {
                    self.clock[message.sender] += 1;
                    payloads.push(self.waiting.swap_remove(place).payload.into());
                } else if message.seq() <= self.clock[message.sender] {
                    self.waiting.swap_remove(place);
                } else {
                    place += 1;
                }
            }
        }
        payloads
    }
}

/// Starts the result of a delivery with as much room as `CausalBuffer` reserves.
fn first_of<P: From<usize>>(payload: usize, waiting: usize) -> Vec<P> {
    let mut payloads = Vec::with_capacity(1 + waiting.min(15));
    payloads.push(payload.into());
    payloads
}
