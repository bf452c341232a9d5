//! The timers and messages of a live cluster, among which a saved step is sought after a change of the code.

use concord_search::simulator::{Event, EventKind, Pending};

use super::execution::Cluster;

/// The maximum number of listed messages on one link. Heartbeats pile up behind a message that waits.
const MAX_MESSAGES: usize = 256;

impl Cluster {
    pub(super) fn pending_events(&self) -> Vec<Pending> {
        let mut pending = Vec::new();
        for (node, host) in (0..).zip(&self.hosts) {
            for timer in host.timers() {
                let kind = timer
                    .duration
                    .map_or(EventKind::Timer, |_| EventKind::Timeout);
                pending.push(Pending {
                    event: Event {
                        name: timer.name.as_deref().map(Into::into),
                        ..Event::new(kind, node)
                    },
                    text: String::new(),
                    deadline: host.clock.deadline_of(timer),
                });
            }
            for peer in 0..self.count() {
                for packet in self.network.link(peer, node).iter().take(MAX_MESSAGES) {
                    pending.push(Pending {
                        event: Event::with_message(EventKind::Deliver, node, peer, packet.stamp.id),
                        text: packet.body.text().to_owned(),
                        deadline: packet.stamp.deadline,
                    });
                }
            }
        }
        for (event, _) in self.moves() {
            let mut segments = self.network.streams.segments();
            let segment = segments.find(|(from, to, stamp)| {
                (*from, *to, stamp.id) == (event.peer, event.node, event.messages[0])
            });
            let deadline = segment.and_then(|(.., stamp)| stamp.deadline);
            pending.push(Pending {
                event,
                text: String::new(),
                deadline,
            });
        }
        pending
    }
}
