//! The world of causal delivery: replicas take every kind of call under all faults of the network and their disks.
//!
//! Each `host` runs the nodes' own `Process`, with its transfers, on a simulated `disk`. `ledger` records happens-before,
//! from which `expected` derives the state of each replica. `process` compares the two after every step, and `recovery`
//! after every start. `walks` samples the world, and `search` offers its steps to the `presets`.

mod action;
mod calls;
mod disk;
mod expected;
mod host;
mod journal;
mod ledger;
mod limits;
mod network;
mod presets;
mod process;
mod properties;
mod raw;
mod recovery;
mod search;
mod transition;
mod view;
mod walks;

use action::{Action, CLONE, HostStep, LinkStep, host_name};
use calls::Element;
use concord_causal::Node;
use concord_causal::process::Parameters;
use concord_causal::replica::transfer::MAX_WINDOW;
use concord_checker::registry::Variant;
use concord_model_harness::shared::Shared;
use concord_model_harness::view::{Events, Reader, Tally};
use concord_model_harness::world::{Condition, Requirement, Setup, Violation, Witnessed, World};
use host::Host;
use ledger::{Ledger, MAX_MEMBERS, Messages, ids_text};
use network::Link;
pub use presets::{observed, presets};
use process::Process;
use properties::{CAUSAL_DELIVERY, EVENTUAL_DELIVERY, LOG_DRAINS, STAMP_UNIQUE};
use search::Menu;
use serde_json::Value;
use transition::CHECKPOINT_OPERATIONS;
pub use walks::{model, observed_walks};

use crate::reading::Causal;

const FIFO_DELIVERY: Variant = Variant::mutant(
    "fifo_delivery",
    &[CAUSAL_DELIVERY.name],
    "A message waits only for the earlier messages of its sender, so it can overtake its cause.",
);

const REUSED_INCARNATION: Variant = Variant::mutant(
    "reused_incarnation",
    &[STAMP_UNIQUE.name],
    "Every start uses the same incarnation, so a node with an outdated disk reuses the id of a message.",
);

#[derive(Clone, PartialEq, Eq, Hash)]
struct Cluster {
    /// The host of each replica by its member's index, and the one at [`CLONE`].
    hosts: [Option<Shared<Host>>; CLONE + 1],
    links: Vec<Link>,
    ledger: Shared<Ledger>,
    /// The number of incarnations of each member.
    starts: [u64; MAX_MEMBERS],
    /// The element of the next calls.
    element: Element,
    /// The number of operations on files that precede the next failure.
    aim: u8,
    max_messages: usize,
    /// The window with which a connection begins.
    min_window: usize,
    max_window: usize,
    /// The choices of a search. The walks ignore them.
    menu: Menu,
    /// The name of the seeded bug in the code around the process.
    variant: Option<&'static str>,
    is_observed: bool,
}

impl World for Cluster {
    type Action = Action;
    type Reading = Causal;

    const INVARIANTS: &'static [Requirement] = properties::INVARIANTS;
    const GOALS: &'static [(Requirement, Condition<Self>)] = &[
        (EVENTUAL_DELIVERY, Self::has_converged),
        (LOG_DRAINS, Self::has_drained),
    ];
    const WITNESSES: &'static [(&'static str, &'static str)] = properties::WITNESSES;
    const RESTRICTIONS: &'static [&'static str] = &[
        "a lost journal or clock file, an outdated checkpoint and a failed read are each tried alone, on a copy of a disk that only recovers",
        "a node with a damaged disk starts first, and only then fetches the lost messages from its peers",
        "a disk with a damaged journal entry whose checksums are still valid has no other fault",
        "at most one node is copied to a second host, where it runs under the same name",
    ];

    fn kind(action: &Action) -> &'static str {
        action.kind()
    }

    fn is_choice(action: &Action) -> bool {
        matches!(action, Action::Select(_) | Action::Aim(_))
    }

    fn fair_group(action: &Action) -> Option<u32> {
        use LinkStep::{DeliverReply, DeliverRequest, Exchange};
        match *action {
            Action::Host(host, HostStep::Start) => Some(host as u32),
            Action::Link(dialer, listener, Exchange | DeliverRequest | DeliverReply) => {
                Some((dialer * MAX_MEMBERS + listener) as u32)
            }
            _ => None,
        }
    }

    fn step(&mut self, action: Action, witnessed: &mut Witnessed) -> Result<(), Violation> {
        match action {
            Action::Select(element) => {
                self.element = element;
                Ok(())
            }
            Action::Aim(count) => {
                self.aim = count;
                Ok(())
            }
            Action::Host(host, step) => self.host_step(host, step, witnessed),
            Action::Link(dialer, listener, step) => {
                self.link_step(self.link_index(dialer, listener), step, witnessed)
            }
        }
    }

    fn displayed(&self) -> Value {
        let first = self.hosts[0]
            .as_ref()
            .expect("the first member is a replica");
        let setup = format!("backlog of {} bytes", first.parameters.backlog);
        let mut fields = vec![("setup".to_owned(), setup.into())];
        for (number, host) in self.each_host() {
            fields.push((host_name(number).to_string(), host.displayed(&self.ledger)));
        }
        for link in &self.links {
            let name = format!("{}->{}", host_name(link.dialer), host_name(link.listener));
            if let Some(packet) = &link.stray {
                fields.push((
                    format!("old packet on {name}"),
                    packet.text(&self.ledger).into(),
                ));
            }
            if let Some(packet) = &link.in_flight {
                fields.push((name, packet.text(&self.ledger).into()));
            } else if link.is_cut {
                fields.push((name, "cut".into()));
            }
        }
        concord_search::readable::parts(fields)
    }

    fn describe(&self, action: &Action) -> Option<String> {
        let at = |host, step| Some(Action::Host(host, step).to_string());
        match *action {
            Action::Host(host, HostStep::Call(operation)) => {
                at(host, HostStep::CallOn(operation, self.element))
            }
            Action::Host(host, HostStep::FailOperation) => at(host, HostStep::FailAfter(self.aim)),
            Action::Host(host, HostStep::InterruptCheckpoint) => at(
                host,
                HostStep::InterruptCheckpointAfter(self.aim % CHECKPOINT_OPERATIONS),
            ),
            Action::Link(dialer, listener, LinkStep::DeliverStray) => {
                let link = &self.links[self.link_index(dialer, listener)];
                let packet = link.stray.as_ref()?;
                let [from, to] = [link.sender(packet), link.receiver(packet)].map(host_name);
                Some(format!(
                    "{to} receives an old {} of {from}",
                    packet.kind.name()
                ))
            }
            _ => None,
        }
    }

    fn read(&self, nodes: &mut Reader<'_, Causal>) {
        view::read(self, nodes);
    }

    fn events(&self, action: &Action, events: &mut Events) {
        view::events(self, *action, events);
    }
}

impl Cluster {
    /// Returns a group whose hosts have not yet started.
    fn new(setup: &Setup, members: usize, parameters: Parameters, min_window: usize) -> Self {
        let mut cluster = Self {
            hosts: Default::default(),
            links: Vec::new(),
            ledger: Shared::default(),
            starts: [0; MAX_MEMBERS],
            element: Element::FIRST,
            aim: 0,
            max_messages: Messages::BITS as usize,
            min_window,
            max_window: MAX_WINDOW,
            menu: Menu::default(),
            variant: setup.variant,
            is_observed: setup.audience().is_observed,
        };
        for (number, settings) in super::settings(members, 0).enumerate() {
            cluster.hosts[number] = Some(Shared::new(Host {
                settings: settings.of_replica().into(),
                parameters,
                process: None,
                idle_disk: Shared::default(),
                backup: None,
                is_dead: false,
                tally: Tally::default(),
                acknowledged: 0,
            }));
        }
        for number in 0..members {
            cluster.add_links(number, number);
        }
        cluster
    }

    /// Lets a host dial the peers of `member`.
    fn add_links(&mut self, dialer: usize, member: usize) {
        for listener in (0..CLONE).filter(|other| *other != member && self.hosts[*other].is_some())
        {
            self.links.push(Link {
                dialer,
                listener,
                ..Link::default()
            });
        }
    }

    fn link_index(&self, dialer: usize, listener: usize) -> usize {
        let mut links = self.links.iter();
        let index = links.position(|link| (link.dialer, link.listener) == (dialer, listener));
        index.expect("the link exists")
    }

    fn each_host(&self) -> impl Iterator<Item = (usize, &Host)> {
        self.hosts
            .iter()
            .enumerate()
            .filter_map(|(number, host)| Some((number, host.as_deref()?)))
    }

    fn process(&self, host: usize) -> Option<&Process> {
        self.hosts[host].as_ref()?.process.as_deref()
    }

    /// Returns the dialer and the listener of a link, if they can exchange updates.
    fn connected(&self, link: &Link) -> Option<[&Process; 2]> {
        (!link.is_cut).then_some([self.process(link.dialer)?, self.process(link.listener)?])
    }

    fn has_converged(&self) -> Result<(), String> {
        for link in &self.links {
            let Some(ends) = self.connected(link) else {
                continue;
            };
            let [one, other] = ends.map(|process| process.replica().store());
            if link.in_flight.is_some()
                || one.heads() != other.heads()
                || one.sets() != other.sets()
            {
                return Err(format!(
                    "{} with the latest messages {} and {} with {} are connected, but never come to rest with equal messages and elements",
                    host_name(link.dialer),
                    ids_text(one.heads()),
                    host_name(link.listener),
                    ids_text(other.heads())
                ));
            }
        }
        Ok(())
    }

    fn has_drained(&self) -> Result<(), String> {
        for (
            number,
            Host {
                settings, process, ..
            },
        ) in self.each_host()
        {
            let is_reached = |peer: Node| {
                self.links.iter().any(|link| {
                    link.joins(number) && link.joins(peer.index()) && self.connected(link).is_some()
                })
            };
            let Some(process) = process else {
                continue;
            };
            let has_log = process.replica().store().logged().next().is_some();
            if has_log && settings.group.peers(settings.me).all(is_reached) {
                return Err(format!(
                    "{} keeps {} in its log forever, although it is connected to every peer",
                    host_name(number),
                    self.ledger.text(process.log)
                ));
            }
        }
        Ok(())
    }
}
