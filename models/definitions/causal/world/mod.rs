//! `causal/walks`: replicas take every kind of call under all faults of the network and their disks.
//!
//! Each `host` runs the nodes' own `Process`, with its transfers, on a simulated `disk`. `ledger` records happens-before,
//! from which `expected` derives the state of each replica. `process` compares the two after every step, and `recovery`
//! after every start.

mod action;
mod calls;
mod disk;
mod expected;
mod host;
mod journal;
mod ledger;
mod limits;
mod network;
mod process;
mod properties;
mod recovery;
mod transition;
mod view;

use concord_systems::causal::Node;
use concord_systems::causal::process::Parameters;
use concord_systems::causal::replica::transfer::MIN_WINDOW;
use concord_systems::causal::replica::{BACKLOG, Defect};
use serde_json::Value;

use crate::checker::Mark;
use crate::registry::Variant;
use crate::shared::Shared;
use crate::view::{Causal, Events, Observable, Reader};
use crate::world::walks::{self, Sample, Walked};
use crate::world::{Condition, Requirement, Setup, Size, Violation, Witnessed, World};
use action::{Action, CLONE, HostStep, LinkStep, host_name};
use calls::{Element, MAILBOXES};
use host::Host;
use ledger::{Ledger, MAX_MEMBERS, Messages, ids_text};
use network::Link;
use process::Process;
use properties::{EVENTUAL_DELIVERY, LOG_DRAINS, NO_LOSS, SENDS_MISSING};

/// A window that holds about one small message.
const SMALL_WINDOW: usize = 128;

/// A length of the journal that a few updates exceed.
const SMALL_JOURNAL: u64 = 2000;

/// Returns the sampled model of the current core.
pub fn model() -> Sample<impl Observable<Reading = Causal>> {
    walks::model::<Cluster>()
}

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
        "a lost journal or clock file, an outdated checkpoint and a failed read are tried on a copy, as its only damage",
        "a damaged node starts before it fetches from its peers",
        "a damaged entry with valid checksums is the only fault of its disk",
        "at most one member runs twice",
    ];

    fn kind(action: &Action) -> &'static str {
        action.kind()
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
                let index = self
                    .links
                    .iter()
                    .position(|link| (link.dialer, link.listener) == (dialer, listener));
                self.link_step(index.expect("the link exists"), step, witnessed)
            }
        }
    }

    fn displayed(&self) -> Value {
        let first = self.hosts[0]
            .as_ref()
            .expect("the first member is a replica");
        let setup = format!("backlog of {} bytes", first.parameters.backlog);
        let mut fields = vec![
            ("setup".to_owned(), setup.into()),
            ("element".to_owned(), self.element.to_string().into()),
        ];
        for (number, host) in self.each_host() {
            fields.push((host_name(number), host.displayed(&self.ledger)));
        }
        for link in &self.links {
            let name = format!("{}->{}", host_name(link.dialer), host_name(link.listener));
            if let Some(packet) = &link.stray {
                fields.push((format!("stray on {name}"), packet.text(&self.ledger).into()));
            }
            if let Some(packet) = &link.in_flight {
                fields.push((name, packet.text(&self.ledger).into()));
            } else if link.is_cut {
                fields.push((name, "cut".into()));
            }
        }
        crate::readable::parts(fields)
    }

    fn mark(action: &Action) -> Option<Mark> {
        action.mark()
    }

    fn read(&self, nodes: &mut Reader<'_, Causal>) {
        view::read(self, nodes);
    }

    fn events(&self, action: &Action, events: &mut Events) {
        view::events(self, *action, events);
    }
}

impl Walked for Cluster {
    const NAME: &'static str = "causal/walks";
    const WALKS: u64 = 380;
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
    const VARIANTS: &'static [Variant] = &[
        Variant::mutant(
            "no_relay",
            &[SENDS_MISSING.name],
            "A replica sends only its own messages, so those of a dead member never spread.",
        ),
        Variant::mutant(
            "damage_as_torn_tail",
            &[NO_LOSS.name],
            "Recovery takes the first invalid entry for a torn tail, and drops all later entries.",
        ),
    ];

    fn initial(setup: &Setup) -> Vec<Self> {
        let replicas = setup.size("replicas");
        let small = setup.size("backlog_bytes");
        let mut all = Vec::new();
        for members in 2..=replicas {
            all.push(Self::new(setup, members, BACKLOG));
            all.push(Self::new(setup, members, small));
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
            self.host_actions(number, host, actions);
        }
        for link in &self.links {
            self.link_actions(link, actions);
        }
    }

    fn is_current(&self) -> bool {
        true
    }
}

impl Cluster {
    /// Returns a group whose hosts have not yet started.
    fn new(setup: &Setup, members: usize, backlog: usize) -> Self {
        let settings = super::replica_settings(members);
        let mut cluster = Self {
            hosts: Default::default(),
            links: Vec::new(),
            ledger: Shared::default(),
            starts: [0; MAX_MEMBERS],
            element: Element { mailbox: 0, tag: 1 },
            aim: 0,
            max_messages: setup.size("messages"),
        };
        let mut parameters = Parameters {
            backlog,
            defect: setup.variant.map(|name| match name {
                "no_relay" => Defect::NoRelay,
                _ => Defect::DamageAsTornTail,
            }),
            ..Parameters::NODE
        };
        if backlog < BACKLOG {
            parameters.spare_bytes = SMALL_JOURNAL;
        }
        // Some groups have all the limits of nodes, and some transfer long backlogs through small windows.
        let has_node_limits = backlog == BACKLOG && members.is_multiple_of(2);
        let min_window = if has_node_limits {
            MIN_WINDOW
        } else {
            SMALL_WINDOW
        };
        let replicas = settings.len();
        for (number, settings) in settings.into_iter().enumerate() {
            cluster.hosts[number] = Some(Shared::new(Host {
                settings,
                parameters,
                min_window,
                process: None,
                idle_disk: Shared::default(),
                backup: None,
                is_dead: false,
            }));
        }
        for number in 0..replicas {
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
        Some([self.process(link.dialer)?, self.process(link.listener)?]).filter(|_| !link.is_cut)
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
                    "{} at {} never settles with {} at {}",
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
            let log = process.as_ref().map_or(0, |process| process.log);
            if log != 0 && settings.group.peers(settings.me).all(is_reached) {
                return Err(format!(
                    "{} still keeps {}",
                    host_name(number),
                    self.ledger.text(log)
                ));
            }
        }
        Ok(())
    }
}
