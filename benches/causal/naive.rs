//! The specification's naive delivery algorithm on the vector clocks of `crdts`.

use concord_causal::replica::PlainMessage;
use crdts::{CmRDT as _, Dot, VClock};

use super::histories::Arrivals;

/// The sender of a message, and its stamp.
pub(crate) type Message = (u16, VClock<u16>);

/// Decodes the messages one at a time.
pub(crate) fn decoded(arrivals: &Arrivals) -> impl Iterator<Item = Message> {
    arrivals.updates.iter().map(|update| {
        let settings = arrivals.receiver.settings();
        let message = PlainMessage::decode(&settings.group, &update.messages()[0]);
        let message = message.expect("a member sent it");
        let entries = (0..).zip(message.stamp.entries());
        let dots = entries.map(|(actor, count)| Dot::new(actor, *count));
        (message.sender.0, dots.collect())
    })
}

/// Rescans the receive log after each message and each delivery. Returns the number of delivered messages.
pub(crate) fn rescan(messages: impl IntoIterator<Item = Message>) -> usize {
    let mut clock = VClock::new();
    let mut log = Vec::new();
    let mut delivered = 0;
    for message in messages {
        log.push(message);
        while let Some(index) = log.iter().position(|entry| is_deliverable(&clock, entry)) {
            let (sender, _) = log.remove(index);
            clock.apply(clock.inc(sender));
            delivered += 1;
        }
    }
    delivered
}

fn is_deliverable(clock: &VClock<u16>, (sender, stamp): &Message) -> bool {
    let is_reached = |dot: Dot<&u16>| dot.actor == sender || dot.counter <= clock.get(dot.actor);
    stamp.get(sender) == clock.get(sender) + 1 && stamp.iter().all(is_reached)
}
