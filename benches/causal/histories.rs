//! Generates the messages that a group sends, and their arrival order.

use std::sync::Arc;

use concord_causal::replica::{Replica, Store, Update};
use concord_causal::{FramedRequest, Group, Node, Settings};
use rand::seq::SliceRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

/// The maximum number of other members' messages that a sender has not delivered yet.
const IN_FLIGHT: usize = 10;

/// The messages of a group, as they arrive at a member that sends nothing.
pub(crate) struct Arrivals {
    /// The receiver, before the first message.
    pub(crate) receiver: Replica,
    /// One update for each message.
    pub(crate) updates: Vec<Update>,
}

impl Arrivals {
    /// Generates a history with random senders, which arrives in send order.
    pub(crate) fn new(members: usize, messages: usize) -> Self {
        let group = Group::new((0..members).map(|member| format!("node-{member:03}").into()));
        let group = group.expect("the names are valid");
        // Each sender, with the number of messages that it has received.
        let senders = group.peers(Node(0)).map(|node| (replica(&group, node), 0));
        let mut senders: Vec<_> = senders.collect();
        let mut random = ChaCha8Rng::seed_from_u64(1);
        let mut updates: Vec<Update> = Vec::with_capacity(messages);
        for number in 0..messages {
            let (sender, received) = &mut senders[random.random_range(0..members - 1)];
            let in_flight = random.random_range(0..=IN_FLIGHT);
            while *received + in_flight < number {
                let applied = sender.apply(updates[*received].clone());
                applied.expect("a member sent it");
                *received += 1;
            }
            let submitted = sender.submit(&FramedRequest::Send(Box::default()));
            updates.push(submitted.expect("it has no precondition").1.update);
        }
        Self {
            receiver: replica(&group, Node(0)),
            updates,
        }
    }

    /// Shuffles the messages within windows of this size.
    pub(crate) fn shuffled(mut self, window: usize) -> Self {
        let mut random = ChaCha8Rng::seed_from_u64(1);
        for window in self.updates.chunks_mut(window) {
            window.shuffle(&mut random);
        }
        self
    }
}

fn replica(group: &Group, me: Node) -> Replica {
    let settings = Settings::new(group.clone(), me);
    let store = Store::new(&settings);
    Replica::new(Arc::new(settings), store, 1)
}
