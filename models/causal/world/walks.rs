//! `causal/walks`: groups of realistic sizes, with every call and every fault enabled at once.

use concord_causal::process::Parameters;
use concord_causal::replica::BACKLOG;
use concord_causal::replica::transfer::MIN_WINDOW;
use concord_checker::registry::Variant;
use concord_model_harness::view::Observable;
use concord_model_harness::world::walks::{self, Sample, Walked};
use concord_model_harness::world::{Setup, Size};

use super::action::{self, Action};
use super::calls::{Element, MAILBOXES};
use super::ledger::{MAX_MEMBERS, Messages};
use super::{Cluster, REUSED_INCARNATION, transition};
use crate::reading::Causal;

/// A window that holds about one small message.
const SMALL_WINDOW: usize = 128;

/// A length of the journal that a few updates exceed.
const SMALL_JOURNAL: u64 = 2000;

/// Returns the sampled model of the current core.
pub fn model() -> Sample<impl Observable<Reading = Causal>> {
    walks::model::<Cluster>()
}

/// Returns the sampled model to which users add properties.
#[inline]
pub fn observed_walks() -> Sample<impl Observable<Reading = Causal>> {
    walks::observed::<Cluster>()
}

impl Walked for Cluster {
    const NAME: &'static str = "causal/walks";
    const WALKS: u64 = 150;
    const OBSERVED_WALKS: u64 = 380;
    const DEPTH: usize = 250;
    const SIZES: &'static [Size] = &[
        Size {
            name: "replicas",
            default: 5,
            range: 2..=MAX_MEMBERS as u64,
        },
        Size {
            name: "messages",
            default: 64,
            range: 1..=Messages::BITS as u64,
        },
        Size {
            name: "backlog_bytes",
            default: 500,
            range: 0..=BACKLOG as u64,
        },
    ];
    const KINDS: &'static [(&'static str, u32)] = action::KINDS;
    const VARIANTS: &'static [Variant] = &[REUSED_INCARNATION];

    fn initial(setup: &Setup) -> Vec<Self> {
        let small = Parameters {
            backlog: setup.size("backlog_bytes"),
            spare_bytes: SMALL_JOURNAL,
            list_capacity: 2,
        };
        let mut all = Vec::new();
        for members in 2..=setup.size::<usize>("replicas") {
            // Some groups have all the limits of nodes, and some transfer long backlogs through small windows.
            let window = if members.is_multiple_of(2) {
                MIN_WINDOW
            } else {
                SMALL_WINDOW
            };
            for (parameters, window) in [(Parameters::NODE, window), (small, SMALL_WINDOW)] {
                all.push(Self {
                    max_messages: setup.size("messages"),
                    ..Self::new(setup, members, parameters, window)
                });
            }
        }
        all
    }

    fn actions(&self, actions: &mut Vec<Action>) {
        let elements = (0..MAILBOXES.len()).flat_map(Element::all_of);
        // One of mailbox and tag stays, so that a mailbox gets several tags.
        let near = elements.filter(|other| {
            (other.mailbox == self.element.mailbox) != (other.tag == self.element.tag)
        });
        actions.extend(near.map(Action::Select));
        actions.extend((0..transition::AIMED_OPERATIONS).map(Action::Aim));
        for (number, host) in self.each_host().filter(|(_, host)| !host.is_dead) {
            self.host_steps(host, &mut |step| actions.push(Action::Host(number, step)));
        }
        for link in &self.links {
            self.link_actions(link, actions);
        }
    }

    fn observed_kinds() -> &'static [(&'static str, u32)] {
        &action::OBSERVED_KINDS
    }
}
