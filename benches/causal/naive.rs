//! The specification's naive delivery algorithm on the vector clocks of `crdts`.

use crdts::{CmRDT as _, Dot, VClock};

use super::histories::Arrivals;

/// Decodes each message and rescans the receive log after each delivery. Returns the number of delivered messages.
pub(crate) fn rescan(arrivals: &Arrivals) -> usize {
    let mut clock = VClock::new();
    let mut log: Vec<(u16, VClock<u16>)> = Vec::new();
    for update in &arrivals.updates {
        let settings = arrivals.receiver.settings();
        let message = settings.message_of(&update.messages()[0]);
        let message = message.expect("a member sent it");
        let entries = (0..).zip(message.stamp.entries());
        let dots = entries.map(|(actor, count)| Dot::new(actor, *count));
        log.push((message.sender.0, dots.collect()));
        while let Some(index) = log.iter().position(|entry| is_deliverable(&clock, entry)) {
            let (sender, _) = log.remove(index);
            clock.apply(clock.inc(sender));
        }
    }
    arrivals.updates.len() - log.len()
}

fn is_deliverable(clock: &VClock<u16>, (sender, stamp): &(u16, VClock<u16>)) -> bool {
    let is_reached = |dot: Dot<&u16>| dot.actor == sender || dot.counter <= clock.get(dot.actor);
    stamp.get(sender) == clock.get(sender) + 1 && stamp.iter().all(is_reached)
}
