//! Generates the messages that a group sends, and their arrival order.

use concord::systems::causal::{Clock, Message, Node};
use rand::seq::SliceRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

/// Messages of a group, and the order in which they arrive at a node that sends nothing.
pub(crate) struct Arrivals {
    pub(crate) members: usize,
    /// The messages in send order.
    pub(crate) sent: Vec<Message>,
    /// The arrival order, as indices into `sent`.
    pub(crate) order: Vec<usize>,
}

const IN_FLIGHT: usize = 10;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Order {
    /// Messages are shuffled within windows of this size.
    Window(usize),
    Reversed,
}

impl Arrivals {
    /// Generates a history with random senders. Each sender has delivered all messages of the others, except at most
    /// the last [`IN_FLIGHT`].
    pub(crate) fn new(members: usize, messages: usize, order: Order) -> Self {
        let mut random = ChaCha8Rng::seed_from_u64(1);
        let mut sent: Vec<Message> = Vec::with_capacity(messages);
        // For each sender: the number of messages that it has delivered, and its clock.
        let mut known = vec![(0, Clock::zero(members)); members];
        for number in 0..messages {
            let place = random.random_range(0..members);
            let (delivered, clock) = &mut known[place];
            let in_flight = random.random_range(0..=IN_FLIGHT);
            let until = number.saturating_sub(in_flight).max(*delivered);
            for message in &sent[*delivered..until] {
                clock.merge(&message.stamp);
            }
            *delivered = until;
            let sender = Node(u16::try_from(place).expect("groups are small here"));
            clock.set(sender, clock.get(sender) + 1);
            sent.push(Message {
                sender,
                stamp: clock.clone(),
                operation: None,
            });
        }
        let mut places: Vec<usize> = (0..messages).collect();
        match order {
            Order::Window(window) => {
                let windows = places.chunks_mut(window);
                windows.for_each(|window| window.shuffle(&mut random));
            }
            Order::Reversed => places.reverse(),
        }
        Self {
            members,
            sent,
            order: places,
        }
    }
}
