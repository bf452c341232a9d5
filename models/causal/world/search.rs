//! The steps that a search offers.
//!
//! A walk selects its elements and its failing operations in steps of their own. Here, each step has its arguments.

use concord_causal::process::Parameters;
use concord_causal::process::layout::SPARE_BYTES;
use concord_causal::replica::BACKLOG;
use concord_causal::replica::transfer::{MAX_WINDOW, MIN_WINDOW};
use concord_model_harness::violation::joined;
use concord_model_harness::world::preset::Searched;
use concord_model_harness::world::walks::Walked;
use concord_model_harness::world::{Setup, Size};

use super::action::{Action, CLONE, HostStep, LinkStep};
use super::calls::{Element, Operation};
use super::host::Host;
use super::network::{Kind, Link};
use super::transition::{AIMED_OPERATIONS, CHECKPOINT_OPERATIONS};
use super::{Cluster, properties};

/// The calls, of which the bound `operations` selects the first ones. Those on one mailbox conflict.
const CALLS: [(Operation, Element); 9] = [
    (Operation::Send, Element::FIRST),
    (Operation::Delete, Element::FIRST),
    (Operation::Create, Element::FIRST),
    (Operation::Append, Element { mailbox: 0, tag: 2 }),
    (Operation::Store, Element::FIRST),
    (Operation::Expunge, Element::FIRST),
    (Operation::SendOpaque, Element::FIRST),
    (Operation::Create, Element { mailbox: 1, tag: 1 }),
    (Operation::Create, Element { mailbox: 2, tag: 0 }),
];

/// The bounds that select among the steps.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
pub(super) struct Menu {
    /// The number of leading members that get calls.
    writers: u8,
    operations: u8,
    /// Whether a request and all its answers are one step.
    has_atomic_exchanges: bool,
    /// Whether any budget allows a restore. A backup is of no use otherwise.
    may_restore: bool,
}

impl Searched for Cluster {
    const BOUNDS: &'static [Size] = &[
        Size {
            name: "replicas",
            default: 2,
            range: 2..=5,
        },
        Size {
            name: "writers",
            default: 2,
            range: 1..=5,
        },
        Size {
            name: "operations",
            default: 1,
            range: 1..=CALLS.len() as u64,
        },
        Size {
            name: "atomic_exchanges",
            default: 0,
            range: 0..=1,
        },
        Size {
            name: "window_bytes",
            default: MIN_WINDOW as u64,
            range: 32..=MAX_WINDOW as u64,
        },
        Size {
            name: "max_window_bytes",
            default: MAX_WINDOW as u64,
            range: 32..=MAX_WINDOW as u64,
        },
        Size {
            name: "list_capacity",
            default: Parameters::NODE.list_capacity as u64,
            range: 0..=Parameters::NODE.list_capacity as u64,
        },
        Size {
            name: "backlog_bytes",
            default: BACKLOG as u64,
            range: 0..=BACKLOG as u64,
        },
        Size {
            name: "journal_bytes",
            default: SPARE_BYTES,
            range: 256..=SPARE_BYTES,
        },
    ];
    const PROTOCOL: &'static [&'static str] =
        &["start", "request", "exchange", "deliver", "deliver_stray"];
    const CALLS: &'static [&'static str] = &[
        "create",
        "delete",
        "append",
        "expunge",
        "store",
        "send",
        "send_opaque",
    ];
    const FAULTS: &'static [(&'static str, &'static [&'static str])] = &[
        ("crashes", &["crash"]),
        ("restarts", &["restart"]),
        ("closes", &["close"]),
        ("deaths", &["die"]),
        ("checkpoints", &["checkpoint"]),
        (
            "store_errors",
            &[
                "fail_sync",
                "fail_operation",
                "fail_environment",
                "interrupt_checkpoint",
                "interrupt_start",
            ],
        ),
        ("power_failures", &["lose_power", "tear"]),
        ("damages", &["damage", "lose_checkpoint", "scan_copies"]),
        ("accepted_losses", &["accept_loss"]),
        ("data_losses", &["lose_disk"]),
        ("backups", &["backup"]),
        ("restores", &["restore", "fork"]),
        ("copies", &["clone"]),
        ("losses", &["lose"]),
        ("disconnects", &["disconnect"]),
        ("duplicates", &["duplicate"]),
        ("corruptions", &["malformed"]),
        ("one_way_links", &["cut"]),
        ("weak_links", &["weak_exchange", "deliver_late"]),
        ("expiries", &["expire"]),
    ];
    const RARE_WITNESSES: &'static [(&'static str, &'static str)] = properties::RARE_WITNESSES;

    fn start(setup: &Setup) -> Vec<Self> {
        let parameters = Parameters {
            backlog: setup.size("backlog_bytes"),
            spare_bytes: setup.size("journal_bytes"),
            list_capacity: setup.size("list_capacity"),
        };
        let is_set = |name| setup.size::<u8>(name) > 0;
        let menu = Menu {
            writers: setup.size("writers"),
            operations: setup.size("operations"),
            has_atomic_exchanges: is_set("atomic_exchanges"),
            may_restore: ["restores", "faults", "events"].into_iter().any(is_set),
        };
        let cluster = Self::new(
            setup,
            setup.size("replicas"),
            parameters,
            setup.size("window_bytes"),
        );
        vec![Self {
            menu,
            max_window: cluster.min_window.max(setup.size("max_window_bytes")),
            ..cluster
        }]
    }

    fn restrictions(setup: &Setup) -> Vec<String> {
        let offered = &CALLS[..setup.size("operations")];
        let names = joined(offered.iter().map(|(operation, _)| operation.name()), ", ");
        let calls = match offered.len() {
            1 => "every call adds the same element, while the bound operations=2 also deletes it and operations=9 allows all calls".to_owned(),
            count if count < CALLS.len() => format!("clients make only the calls {names}"),
            _ => "clients use only three mailboxes".to_owned(),
        };
        let is_atomic = setup.size::<u8>("atomic_exchanges") > 0;
        let exchanges = is_atomic
            .then(|| "nothing else happens between a request and its last answer".to_owned());
        let restarts = setup.further_calls(&["restarts", "restores"], "a restart");
        [calls]
            .into_iter()
            .chain(exchanges)
            .chain(restarts)
            .collect()
    }

    /// Only the bound `atomic_exchanges` makes a step coarse.
    fn protocol(&self, _: bool, actions: &mut Vec<Action>) {
        for (number, host) in self.each_host() {
            if host.process.is_none() && !host.is_dead {
                actions.push(Action::Host(number, HostStep::Start));
            }
        }
        let mut offer =
            |link: &Link, step| actions.push(Action::Link(link.dialer, link.listener, step));
        for link in &self.links {
            match link.in_flight.as_ref().map(|packet| packet.kind) {
                Some(Kind::Request) => offer(link, LinkStep::DeliverRequest),
                Some(_) => offer(link, LinkStep::DeliverReply),
                None => {}
            }
        }
        for link in self.links.iter().filter(|link| self.is_due(link)) {
            if self.menu.has_atomic_exchanges {
                offer(link, LinkStep::Exchange);
            } else {
                offer(link, LinkStep::Request);
            }
        }
        // A stray comes last, when it is most outdated.
        for link in self.links.iter().filter(|link| self.has_stray(link)) {
            offer(link, LinkStep::DeliverStray);
        }
    }

    fn disturbances(&self, actions: &mut Vec<Action>) {
        for (number, host) in self.each_host().filter(|(_, host)| !host.is_dead) {
            let mut offer = |step| actions.push(Action::Host(number, step));
            self.host_steps(host, &mut |step| {
                self.add_arguments(number, host, step, &mut offer)
            });
        }
        for link in self
            .links
            .iter()
            .filter(|link| self.connected(link).is_some())
        {
            let mut offer = |step| actions.push(Action::Link(link.dialer, link.listener, step));
            offer(LinkStep::Cut);
            if link.connection.is_some() {
                offer(LinkStep::Disconnect);
            }
            if self.is_unfinished(link) {
                offer(LinkStep::WeakExchange);
                if link.in_flight.is_none() {
                    offer(LinkStep::SlowExchange);
                }
            }
            if let Some(packet) = &link.in_flight {
                offer(LinkStep::Lose);
                offer(LinkStep::Duplicate);
                offer(LinkStep::Malformed);
                if packet.kind != Kind::Request {
                    offer(LinkStep::DeliverLateReply);
                }
            }
        }
    }
}

impl Cluster {
    /// Offers the calls and faults that stand for a step of the walks.
    fn add_arguments(
        &self,
        number: usize,
        host: &Host,
        step: HostStep,
        offer: &mut dyn FnMut(HostStep),
    ) {
        let is_writer = number < self.menu.writers.into() || number == CLONE;
        match step {
            HostStep::Call(_) | HostStep::Restart | HostStep::Fork if !is_writer => {}
            HostStep::Call(operation) => {
                for (known, element) in &CALLS[..self.menu.operations.into()] {
                    if *known == operation {
                        offer(HostStep::CallOn(operation, *element));
                    }
                }
            }
            HostStep::Start => (0..AIMED_OPERATIONS)
                .map(HostStep::InterruptStartAfter)
                .for_each(offer),
            HostStep::InterruptCheckpoint => (0..CHECKPOINT_OPERATIONS)
                .map(HostStep::InterruptCheckpointAfter)
                .for_each(offer),
            HostStep::FailOperation if host.process.is_some() => {
                // A step appends, and then syncs.
                offer(HostStep::FailAfter(0));
                offer(HostStep::FailAfter(1));
                offer(HostStep::FailEnvironment);
            }
            HostStep::FailOperation => {}
            // The copies are made from the entries as they were written, so a fault of the disk adds nothing.
            HostStep::ScanCopies
                if host.disk().journal().is_some_and(|(_, it)| !it.is_intact()) => {}
            HostStep::ScanCopies => offer(HostStep::ScanAllCopies),
            HostStep::Backup if !self.menu.may_restore => {}
            _ => offer(step),
        }
    }

    /// Returns whether a script can take an action.
    pub(super) fn is_enabled(&self, action: Action) -> bool {
        let action = match action {
            Action::Host(host, HostStep::CallOn(operation, _)) => {
                Action::Host(host, HostStep::Call(operation))
            }
            _ => action,
        };
        let mut enabled = Vec::new();
        Walked::actions(self, &mut enabled);
        self.disturbances(&mut enabled);
        enabled.contains(&action)
    }
}
