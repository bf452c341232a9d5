//! A cluster whose nodes pull several bins from several peers. `pullsync/walks` samples it under every call and every
//! fault at once, and the [`presets`] search it.
//!
//! A node is the `Process` that real nodes run, on the simulated `tables`. The invariants read
//! only these tables and the core's inputs and outputs. Two oracles also compare each input's effects with the expected
//! ones: `serving` for incoming streams, and `pulling` for workers and writes. Nothing else reads their state, so a
//! walk can go on after they have disagreed.

mod action;
mod deferral;
mod drawing;
mod enabled;
mod eviction;
mod exchange;
mod host;
mod network;
pub mod presets;
mod properties;
mod pulling;
mod repair;
mod restart;
mod search;
mod serving;
mod space;
mod store;
mod streams;
mod tables;
mod versions;
mod view;
mod wording;

use action::{Action, Call, Fault, Focus, Publication, Restart};
use concord_checker::cluster::letter;
use concord_checker::registry::Variant;
use concord_model_harness::shared::Shared;
use concord_model_harness::view::{Events, Observable, Reader};
use concord_model_harness::world::walks::{self, Sample, Walked};
use concord_model_harness::world::{
    Audience, Condition, Requirement, Setup, Size, Violation, Witnessed, World,
};
use concord_pullsync::error::Reason;
use concord_pullsync::process::Input;
use concord_search::model::MarkKind;
use drawing::event;
use host::Host;
use network::Link;
use properties::{
    EVENTUAL_REPLICATION, SEALED_IMPLIES_PRESENT, STREAMS_END, UPLOADS_KEPT, VERSIONS_CONVERGE,
};
use serde_json::{Map, Value};

use crate::names;
use crate::reading::Pullsync;

const SNAPSHOT_TRUSTED: Variant = Variant::mutant(
    "snapshot_trusted",
    &[SEALED_IMPLIES_PRESENT.name],
    "A copy of a running store vouches for its IDs, although peers may have sealed them after their chunks were removed.",
);

/// Returns the sampled model of a pullsync cluster.
pub fn model() -> Sample<impl Observable<Reading = Pullsync>> {
    walks::model::<Cluster>()
}

/// Returns the sampled model to which users add properties.
#[inline]
pub fn observed_walks() -> Sample<impl Observable<Reading = Pullsync>> {
    walks::observed::<Cluster>()
}

#[derive(Clone, PartialEq, Eq, Hash)]
struct Cluster {
    hosts: Vec<Shared<Host>>,
    /// The links by sender and receiver.
    links: Vec<Shared<Vec<Link>>>,
    focus: Focus,
    /// The injected faults that have yet to strike.
    faults: Vec<Fault>,
    /// The number of each node's retries since the last write, call or fault.
    futile_retries: [u8; 5],
    /// The number of different chunks.
    chunks: u8,
    latest_chunk: u8,
    latest_epoch: u64,
    /// Whether a search notices a broken connection last, instead of first.
    notices_late: bool,
    /// Whether a search ends an eviction last, instead of first.
    evicts_late: bool,
    variant: Option<&'static str>,
    audience: Audience,
}

impl Cluster {
    /// Returns a ring of unconnected nodes, with the chunks and the seeded bug of a setup.
    fn new(replicas: u8, max_page: usize, setup: &Setup) -> Self {
        let host = |node| Shared::new(Host::new(node, max_page));
        let mut cluster = Cluster {
            hosts: (0..replicas).map(host).collect(),
            links: vec![Shared::new(vec![Link::default(); replicas.into()]); replicas.into()],
            focus: Focus::Node(0),
            faults: Vec::new(),
            futile_retries: Default::default(),
            chunks: setup.size("chunks"),
            latest_chunk: 0,
            latest_epoch: 0,
            notices_late: false,
            evicts_late: false,
            variant: setup.variant,
            audience: setup.audience(),
        };
        for node in 0..replicas {
            cluster.start(node, Restart::Clean);
            cluster.set_reachable(node, (node + 1) % replicas, true);
        }
        cluster
    }

    /// Starts a node of an initial state. A bug that this reveals is reported at a later restart.
    fn start(&mut self, node: u8, restart: Restart) {
        let _ = self.restart(node, restart);
    }

    /// Replaces the third node of a ring by a copy of the running first one.
    fn with_clone(mut self) -> Self {
        self.host_mut(2).store = self.host(0).store.clone();
        self.set_reachable(2, 0, false);
        self.start(2, Restart::Kill);
        self
    }

    fn nodes(&self) -> std::ops::Range<u8> {
        0..self.hosts.len() as u8
    }

    /// Returns each node with each other one.
    fn pairs(&self) -> impl Iterator<Item = (u8, u8)> + use<> {
        let nodes = self.nodes();
        let with_others = move |one| {
            let others = nodes.clone().filter(move |other| *other != one);
            others.map(move |other| (one, other))
        };
        self.nodes().flat_map(with_others)
    }

    fn host(&self, node: u8) -> &Host {
        &self.hosts[usize::from(node)]
    }

    fn host_mut(&mut self, node: u8) -> &mut Host {
        &mut self.hosts[usize::from(node)]
    }
}

impl World for Cluster {
    type Action = Action;
    type Reading = Pullsync;

    const INVARIANTS: &'static [Requirement] = properties::INVARIANTS;
    const GOALS: &'static [(Requirement, Condition<Self>)] = &[
        (EVENTUAL_REPLICATION, Self::is_replicated),
        (VERSIONS_CONVERGE, Self::versions_converge),
        (STREAMS_END, Self::streams_end),
    ];
    const WITNESSES: &'static [(&'static str, &'static str)] = &[
        (
            "chunks_pulled",
            "A node stored the chunks of a page, and sealed its range.",
        ),
        (
            "sealed_around_gap",
            "A node sealed IDs above one that it has not sealed.",
        ),
        (
            "exchange_cancelled",
            "A node cancelled an exchange that had failed.",
        ),
        (
            "chunk_withheld",
            "A server did not deliver a chunk that it had offered.",
        ),
        (
            "several_bins_reset",
            "A peer's cursors made a node delete the sets of several bins.",
        ),
        (
            "crashed_between_writes",
            "A node crashed between two writes of one input.",
        ),
        (
            "bad_page_bisected",
            "A page of several IDs had a bad record.",
        ),
        ("payload_replaced", "A pulled payload replaced another one."),
        (
            "page_postponed",
            "An exchange fetched some chunks, and left others to another peer.",
        ),
        (
            "deferred_then_fetched",
            "An exchange waited for another peer, and then fetched chunks itself.",
        ),
        ("cancel_overtook", "A cancel arrived before its request."),
        ("alias_pulled", "A node opened a stream to a clone's alias."),
        (
            "confirmed_chunk_evicted",
            "A node evicted a chunk that a peer keeps as an upload.",
        ),
        (
            "repair_ended",
            "A node searched all its peers for lost chunks.",
        ),
    ];
    const RESTRICTIONS: &'static [&'static str] = &[
        "a store has four bins, and one byte each stands for a chunk's data and its stamp",
        "the tasks and the connections of a node are simulated without TLS, and a stream carries whole messages",
        "the database is simulated, each transaction is atomic, and damage destroys whole records",
        "a node learns in one step which process is at the other end of a connection",
        "a real node exits after any error of its store, but a simulated one only if the error stops a topology change",
        "a forged offer never omits a chunk",
        "a node stays down only after a crash",
        "when a node asks whether it may evict chunks, all its peers answer in one step",
    ];

    fn kind(action: &Action) -> &'static str {
        action.kind()
    }

    fn is_choice(action: &Action) -> bool {
        matches!(action, Action::Focus(_))
    }

    fn fair_group(action: &Action) -> Option<u32> {
        match *action {
            Action::Reopen(node)
            | Action::Resume(node)
            | Action::EndEviction(node)
            | Action::Idle(node)
            | Action::Retry(node) => Some(node.into()),
            Action::Settle(node, peer)
            | Action::Connect(node, peer)
            | Action::Identify(node, peer)
            | Action::Notice(node, peer) => Some((node << 4 | peer).into()),
            _ => None,
        }
    }

    fn step(&mut self, action: Action, witnessed: &mut Witnessed) -> Result<(), Violation> {
        if !matches!(
            action,
            Action::Retry(_) | Action::Deliver(..) | Action::Settle(..) | Action::Idle(_)
        ) {
            self.futile_retries = Default::default();
        }
        match action {
            Action::Call(node, call) => self.call(node, call, witnessed)?,
            Action::Restart(node, restart) => self.restart(node, restart)?,
            Action::Reopen(node) => self.restart(node, Restart::Clean)?,
            Action::Resume(node) => {
                event(MarkKind::Start, node);
                self.host_mut(node).is_down = false;
            }
            Action::EndEviction(node) => self.end_eviction(node, witnessed)?,
            Action::Idle(node) => {
                let stream = self.timer(node).expect("a timer runs");
                self.input(node, Input::Idle { stream }, witnessed)?;
            }
            Action::Retry(node) => {
                self.futile_retries[usize::from(node)] += 1;
                self.input(node, Input::Retry, witnessed)?;
            }
            Action::EarlyRetry(node) => self.input(node, Input::Retry, witnessed)?,
            Action::Expire(node) => {
                event(MarkKind::Fault, node);
                let newest = self.host(node).core().exchanges().last();
                let stream = *newest.expect("an exchange runs").0;
                self.input(
                    node,
                    Input::Ended {
                        stream,
                        reason: Reason::Timeout,
                    },
                    witnessed,
                )?;
            }
            Action::Focus(focus) => self.focus = focus,
            Action::Inject(fault) => self.faults.push(fault),
            Action::Deliver(from, to, lane) => {
                let packet = self.take_packet(from, to, lane);
                self.tell_arrival(from, to, &packet);
                self.deliver(from, to, packet, witnessed)?;
            }
            Action::Timeout(from, to, lane) => {
                let packet = self.take_packet(from, to, lane);
                if packet.is_open() {
                    event(MarkKind::Fault, from);
                }
                self.time_out(from, to, &packet, witnessed)?;
            }
            Action::Refuse(from, to) => self.refuse(from, to, witnessed)?,
            Action::Flush(from, to) => {
                self.tell_bookkeeping(from, to);
                self.flush(from, to, witnessed)?;
            }
            Action::Settle(one, other) => self.settle(one, other, witnessed)?,
            Action::Connect(one, other) => {
                self.dial(one, other, witnessed)?;
                self.identify(other, one, witnessed)?;
            }
            Action::Dial(one, other) => self.dial(one, other, witnessed)?,
            Action::Identify(node, peer) => self.identify(node, peer, witnessed)?,
            Action::Stall(from, to) => self.stall(from, to),
            Action::Trickle(from, to) => self.trickle(from, to),
            Action::Disconnect(one, other) => {
                self.tell_both(MarkKind::Fault, one, other);
                self.disconnect(one, other);
            }
            Action::Notice(node, peer) => self.notice_loss(node, peer, witnessed)?,
            Action::Partition(one, other) => {
                self.tell_both(MarkKind::Fault, one, other);
                self.set_reachable(one, other, false);
            }
            Action::Join(one, other) => {
                self.tell_both(MarkKind::Local, one, other);
                self.set_reachable(one, other, true);
            }
            Action::Forge(from, to, forgery) => self.forge(from, to, forgery),
            Action::Request(from, to, request) => {
                self.send_request(from, to, request, witnessed)?
            }
        }
        Ok(())
    }

    fn displayed(&self) -> Value {
        let mut state = Map::new();
        for (node, host) in (0..).zip(&self.hosts) {
            let mut show = |key: &str, value: String| {
                state.insert(format!("{} {key}", letter(node)), value.into())
            };
            let contents = &host.store.contents;
            show(
                "settings",
                format!(
                    "pages of {}, depth {}",
                    host.core().settings().max_page,
                    host.process.depth()
                ),
            );
            if host.store.overlay != node {
                show("clone of", letter(host.store.overlay).into());
            }
            for bin in (0..space::BINS).filter(|bin| contents.cursors[usize::from(*bin)] > 0) {
                show(
                    &format!("bin {bin}"),
                    wording::show_entries(contents.entries(bin)),
                );
            }
            for chunk in &contents.chunks {
                let version = contents.summary(chunk);
                if version != versions::Summary::new(space::PAYLOAD, [0]) {
                    show(&format!("chunk #{}", chunk.address), version.to_string());
                }
            }
            for ((peer, bin), sealed) in contents.sets.iter() {
                show(
                    &format!("sealed in bin {bin} of {}", space::show_peer(*peer)),
                    format!("{{{}}}", names::ids(&sealed.ids)),
                );
            }
        }
        state.into()
    }

    fn describe(&self, action: &Action) -> Option<String> {
        self.describe_action(*action)
    }

    fn read(&self, nodes: &mut Reader<'_, Pullsync>) {
        view::read(self, nodes);
    }

    fn events(&self, action: &Action, events: &mut Events) {
        view::events(*action, events);
    }
}

impl Walked for Cluster {
    const NAME: &'static str = "pullsync/walks";
    const WALKS: u64 = 180;
    const OBSERVED_WALKS: u64 = 650;
    const DEPTH: usize = 300;
    const SIZES: &'static [Size] = &[
        Size {
            name: "chunks",
            default: 40,
            range: 4..=250,
        },
        Size {
            name: "max_page",
            default: 10,
            range: 4..=50,
        },
        Size {
            name: "replicas",
            default: 5,
            range: 2..=5,
        },
    ];
    const KINDS: &'static [(&'static str, u32)] = action::KINDS;
    const VARIANTS: &'static [Variant] = &[
        SNAPSHOT_TRUSTED,
        Variant::mutant(
            "versions_ignored",
            &[VERSIONS_CONVERGE.name],
            "A puller never wants an address that it holds, so it misses a payload that is published later.",
        ),
        Variant::mutant(
            "stamp_replaced",
            &[UPLOADS_KEPT.name],
            "The stamp of a second batch replaces the first one, so peers that accept only the first reject the chunk.",
        ),
    ];
    const ORDINARY: Option<&'static str> = Some(
        "clients upload up to four chunks at once, each with one payload and one stamp, and no node changes its depth \
        or the batches that it accepts",
    );

    fn initial(setup: &Setup) -> Vec<Self> {
        let mut all = Vec::new();
        for replicas in 2..=setup.size("replicas") {
            let cluster = |max_page| Cluster::new(replicas, max_page, setup);
            all.push(cluster(3));
            // A walk of a small cluster gets further on each link, so most configurations are small.
            if replicas <= 3 {
                all.extend([1, 2, setup.size("max_page"), 4].map(cluster));
            }
            if replicas == 3 && !setup.audience().is_observed {
                all.extend([2, 4].map(|max_page| cluster(max_page).with_clone()));
            }
        }
        all
    }

    fn actions(&self, actions: &mut Vec<Action>) {
        self.list_actions(actions);
        if self.audience.is_ordinary {
            actions.retain(|action| action.is_ordinary());
        }
        // Most other events delay a variant's counterexample, or reveal the bug of another variant.
        let is_relevant: fn(&Action) -> bool = match self.variant {
            None => return,
            Some("snapshot_trusted") => |action| matches!(action.kind(), "backup" | "restore"),
            Some("versions_ignored") => |action| {
                matches!(
                    action,
                    Action::Call(_, Call::Upload(1) | Call::Republish(_, Publication::Newer))
                )
            },
            Some(_) => |action| matches!(action, Action::Call(_, Call::UploadPaidTwice)),
        };
        actions.retain(|action| Self::fair_group(action).is_some() || is_relevant(action));
    }

    fn observed_kinds() -> &'static [(&'static str, u32)] {
        &action::OBSERVED_KINDS
    }
}
