//! The counter's world: whole nodes count, replicate and fail, and a plain map checks each of their steps.
//!
//! Each node runs the real `Process` on a simulated store, with budgets of a few entries. Where a real node has a timer
//! or another thread, such as for a publication or the end of a fold, a walk or a search chooses the moment.

mod action;
mod clients;
mod deployment;
mod disk;
mod events;
mod hosts;
#[cfg(feature = "all")]
pub mod log;
mod network;
mod node;
mod posts;
mod presets;
mod process;
mod properties;
mod reads;
mod recovery;
mod reference;
mod search;
mod sessions;
mod storage;
mod store;
mod trials;
mod view;

use std::hash::{Hash, Hasher};

use action::{Action, LinkStep, NodeStep, Route};
use concord_checker::registry::Variant;
use concord_counter::transfer::{Message, Reply};
use concord_model_harness::shared::Shared;
use concord_model_harness::story;
use concord_model_harness::view::{Events, Observable, Reader};
use concord_model_harness::world::walks::{self, PathHash, Sample, Walked};
use concord_model_harness::world::{
    Condition, Requirement, Setup, Size, Violation, Witnessed, World,
};
use concord_search::model::MarkKind;
use concord_search::readable::counted;
pub(super) use deployment::NAMES;
use deployment::{Deployment, Feature, MAX_KEYS};
use events::Told;
use hosts::Host;
use network::{Lane, Traffic};
use node::Node;
use posts::History;
pub use presets::{observed, presets};
use properties::{CONVERGENCE, COUNTED_EXACTLY_ONCE, Halt, Outcome, REPAIR_ENDS};
use reference::Versions;
use serde_json::{Map, Value};
use store::Store;

use super::host::Table;
use crate::reading::Counter;

/// Returns the sampled model of counter nodes.
pub fn model() -> Sample<impl Observable<Reading = Counter>> {
    walks::model::<Cluster>()
}

/// Returns the sampled model to which users add properties.
#[inline]
pub fn observed_walks() -> Sample<impl Observable<Reading = Counter>> {
    walks::observed::<Cluster>()
}

pub(super) fn entries_text(table: &Table) -> String {
    Versions(Shared::new(table.clone())).to_string()
}

pub(super) fn message_text(message: &Message) -> String {
    match message {
        Message::Merge { entries, depth } if entries.is_empty() => match depth {
            Some(depth) => format!("\"all sent\" at depth {depth}"),
            None => "no entries".to_owned(),
        },
        Message::Merge { entries, .. } => Versions::of(entries).abridged(),
        _ if sessions::report(message).is_some() => "list of sources".to_owned(),
        Message::Compare(ranges) if ranges.iter().all(|range| range.len == 0) => {
            "digest of all entries".to_owned()
        }
        Message::Compare(ranges) => format!("digests of {}", counted(ranges.len(), "key range")),
    }
}

pub(super) fn reply_text(reply: &Reply) -> String {
    let different = reply.iter().filter(|differs| **differs).count();
    match (different, reply.len()) {
        (_, 0) => "ack".to_owned(),
        (0, _) => "\"equal\"".to_owned(),
        (_, 1) => "\"different\"".to_owned(),
        (_, all) => format!("\"{different} of {all} differ\""),
    }
}

#[derive(Clone)]
struct Cluster {
    /// The identity of a walk's state, which costs less than a hash of its nodes. A search has none.
    path: Option<PathHash>,
    deployment: Deployment,
    nodes: Vec<Shared<Node>>,
    hosts: Vec<Shared<Host>>,
    /// The two lanes of each link, side by side.
    lanes: Vec<Lane>,
    history: Shared<History>,
    /// The node that gets the calls and the faults of a walk.
    turn: usize,
    /// The number of [rounds](Action::Round) so far.
    rounds: usize,
    shows_steps: bool,
    is_reversed: bool,
    /// Whether the last step was [`Action::Settle`].
    is_settled: bool,
    /// Whether a full mesh has caught up, and has had neither a fault nor a pass since.
    is_steady: bool,
    told: Told,
}

impl PartialEq for Cluster {
    fn eq(&self, other: &Self) -> bool {
        self.identity() == other.identity()
    }
}

impl Eq for Cluster {}

impl Hash for Cluster {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.identity().hash(hasher);
    }
}

impl World for Cluster {
    type Action = Action;
    type Reading = Counter;

    const INVARIANTS: &'static [Requirement] = properties::INVARIANTS;
    const GOALS: &'static [(Requirement, Condition<Self>)] = &[
        (CONVERGENCE, Self::has_converged),
        (REPAIR_ENDS, Self::is_repaired),
    ];
    const WITNESSES: &'static [(&'static str, &'static str)] = properties::WITNESSES;
    const RESTRICTIONS: &'static [&'static str] = &[
        "the database is simulated, and each of its transactions is atomic",
        "messages are never encoded, so a large message arrives whole and not in pieces",
        "a power failure keeps one of a few fixed selections of the unsynced writes",
        "damage destroys one entry or flips one of a few bits of the log, and a node finds it when it starts",
        "a node counts as complete once it has heard from peers over as many hops as there are nodes",
        "rare calls, such as scans, rollbacks, migrations and counts through handles, are only tried with fixed arguments",
    ];

    fn kind(action: &Action) -> &'static str {
        action.kind_and_text().0
    }

    fn is_choice(action: &Action) -> bool {
        matches!(Self::kind(action), "turn" | "deploy")
    }

    fn fair_group(action: &Action) -> Option<u32> {
        match *action {
            Action::Node(node, NodeStep::Start | NodeStep::Commit | NodeStep::Publish) => {
                Some(node as u32)
            }
            Action::Link(
                _,
                LinkStep::Break(_)
                | LinkStep::Cut
                | LinkStep::Heal
                | LinkStep::Lag
                | LinkStep::Stall
                | LinkStep::Expire
                | LinkStep::ResetSender
                | LinkStep::ResetReceiver,
            ) => None,
            Action::Link(Route { from, to, lane }, _) => Some((from << 8 | to << 4 | lane) as u32),
            Action::Settle | Action::Run => Some(0),
            _ => None,
        }
    }

    fn step(&mut self, action: Action, witnessed: &mut Witnessed) -> Result<(), Violation> {
        if let Some(path) = &mut self.path {
            path.push(action);
        }
        self.is_settled = false;
        self.told.is_exchange = matches!(
            action,
            Action::Settle | Action::CatchUp | Action::Run | Action::Link(_, LinkStep::Drain)
        );
        let outcome = self.take(action, witnessed);
        self.tell_rest();
        match outcome.and_then(|()| self.inspect()) {
            Ok(()) => {}
            Err(Halt::Violated(violation)) => return Err(violation),
            Err(halt @ (Halt::Killed | Halt::Failed)) => {
                let killed = self
                    .nodes
                    .iter()
                    .position(|node| node.storage.store.file.is_killed);
                let killed = killed.expect("a process was killed");
                if matches!(halt, Halt::Failed)
                    && let Err(Halt::Violated(violation)) = self.nodes[killed]
                        .try_after_failure()
                        .map_err(|halt| halt.after("a failed write"))
                {
                    story::outcome(&format_args!("but a write of {} fails", NAMES[killed]));
                    story::event(MarkKind::Fault, &NAMES[killed]);
                    return Err(violation);
                }
                story::outcome(&format_args!("but {} crashes midway", NAMES[killed]));
                self.stop(killed, MarkKind::Crash);
                witnessed.record("killed_in_step", true);
            }
        }
        Ok(())
    }

    fn displayed(&self) -> Value {
        let mut parts = Map::new();
        let mut show =
            |name: &str, part: &str, text: String| parts.insert([name, part].concat(), text.into());
        show("deployment", "", self.deployment.to_string());
        for node in &self.nodes {
            let store = &node.storage.store;
            let status = match (node.is_running, node.replica.is_repairing()) {
                (false, _) => "down",
                (true, true) => "repairing",
                (true, false) => "running",
            };
            let name = node.name();
            show(name, "", status.to_owned());
            show(name, " staged", node.staged.to_string());
            show(
                name,
                " unpublished",
                node.committed.beyond(&node.published).to_string(),
            );
            show(name, " table", node.published.to_string());
            show(name, " database", store.database.entries.to_string());
            show(name, " log", store.log_text());
        }
        for lane in &self.lanes {
            let Some(connection) = &lane.connection else {
                continue;
            };
            let traffic = match &connection.traffic {
                Traffic::Idle | Traffic::Lost => "idle".to_owned(),
                Traffic::Reply(reply) => reply_text(reply),
                Traffic::Merged(..) => "the reply waits for a sync".to_owned(),
                Traffic::Message(incoming) => incoming
                    .next_slice()
                    .map_or_else(|| "reply".to_owned(), message_text),
            };
            show(
                &lane.route.to_string(),
                "",
                traffic + if connection.is_broken { ", broken" } else { "" },
            );
        }
        parts.into()
    }

    fn describe(&self, action: &Action) -> Option<String> {
        view::describe(self, *action)
    }

    fn read(&self, nodes: &mut Reader<'_, Counter>) {
        view::read(self, nodes);
    }

    fn events(&self, action: &Action, events: &mut Events) {
        view::events(self, *action, events);
    }
}

impl Walked for Cluster {
    const NAME: &'static str = "counter/walks";
    const WALKS: u64 = 100;
    const OBSERVED_WALKS: u64 = 600;
    const DEPTH: usize = 400;
    const SIZES: &'static [Size] = &[
        Size {
            name: "replicas",
            default: 5,
            range: 2..=5,
        },
        Size {
            name: "keys",
            default: 6,
            range: 1..=MAX_KEYS as u64,
        },
    ];
    const KINDS: &'static [(&'static str, u32)] = action::KINDS;
    const VARIANTS: &'static [Variant] = &[Variant::mutant(
        "evicted_total_forgotten",
        &[COUNTED_EXACTLY_ONCE.name],
        "A lookup in the database misses the node's own entries, so it counts from zero after an eviction.",
    )];
    const ORDINARY: Option<&'static str> = Some(
        "amounts are 1 to 3, and every node runs the current release with its default durability",
    );
    const OBSERVED_SIZES: &'static [(&'static str, u64)] = &[("keys", 2)];

    fn initial(setup: &Setup) -> Vec<Self> {
        let walked = |deployment| Self {
            path: Some(PathHash::new(deployment)),
            ..Self::new(deployment)
        };
        Deployment::all(setup).into_iter().map(walked).collect()
    }

    fn actions(&self, actions: &mut Vec<Action>) {
        actions.push(Action::CatchUp);
        // Relays omit nothing until they have caught up, and many keys would take too long to count one by one.
        if self.hosts[0].starts == 0
            && !self.deployment.audience.is_observed
            && matches!(
                self.deployment.feature,
                Feature::Flapping | Feature::ManyKeys
            )
        {
            return;
        }
        for node in self.living() {
            self.node_actions(node, actions);
        }
        self.link_actions(actions);
        if !self.is_settled {
            actions.push(Action::Settle);
        }
    }

    fn observed_kinds() -> &'static [(&'static str, u32)] {
        &action::OBSERVED_KINDS
    }
}

impl Cluster {
    /// Returns the path of a walk, or else every part that the steps of a search depend on.
    fn identity(&self) -> impl Eq + Hash {
        let Self {
            path,
            deployment,
            nodes,
            hosts,
            lanes,
            history,
            turn: _,
            rounds,
            shows_steps,
            is_reversed,
            is_settled: _,
            is_steady,
            told: _,
        } = self;
        let flags = (shows_steps, is_reversed, is_steady);
        let parts = (flags, rounds, deployment, nodes, hosts, lanes, history);
        (path, path.is_none().then_some(parts))
    }

    fn new(deployment: Deployment) -> Self {
        let mut nodes = Vec::new();
        let mut lanes = Vec::new();
        for from in 0..deployment.nodes {
            let store = match (deployment.feature, from) {
                (Feature::Upgrade, 0 | 1) => Store::of_earlier_release(from),
                _ => Store::new(),
            };
            // This process never runs. The first start replaces it.
            let Ok(node) = Node::open(from, deployment, 0, None, store) else {
                unreachable!("a new store has no fault")
            };
            nodes.push(Shared::new(node));
            for to in 0..deployment.nodes {
                if deployment.requires(from, to) || deployment.requires(to, from) {
                    lanes.extend([0, 1].map(|lane| Lane::new(Route { from, to, lane })));
                }
            }
        }
        Self {
            path: None,
            deployment,
            hosts: vec![Shared::default(); nodes.len()],
            nodes,
            lanes,
            history: Shared::default(),
            turn: 0,
            rounds: 0,
            shows_steps: false,
            is_reversed: false,
            is_settled: false,
            is_steady: false,
            told: Told::default(),
        }
    }

    fn take(&mut self, action: Action, witnessed: &mut Witnessed) -> Outcome {
        match action {
            Action::Node(node, step) => self.step_node(node, step, witnessed)?,
            Action::Link(route, step) => self.step_link(self.lane(route), step, witnessed)?,
            Action::Settle => self.settle(witnessed)?,
            Action::CatchUp => self.catch_up(witnessed)?,
            Action::Run => self.run(witnessed)?,
            Action::Round => self.serve_round(witnessed)?,
            Action::Deploy(topology, feature) => {
                *self = Self::new(Deployment {
                    topology,
                    feature,
                    ..self.deployment
                });
            }
            Action::Reverse => self.is_reversed = true,
            Action::ShowSteps => self.shows_steps = true,
        }
        Ok(())
    }

    fn lane(&self, route: Route) -> usize {
        let lane = self.lanes.iter().position(|lane| lane.route == route);
        lane.expect("the route exists")
    }

    fn settle(&mut self, witnessed: &mut Witnessed) -> Outcome {
        self.drain(0..self.lanes.len(), witnessed)?;
        self.is_steady =
            self.is_full_mesh() && self.nodes.iter().all(|node| node.bypassed.is_empty());
        self.is_settled = true;
        Ok(())
    }

    fn has_converged(&self) -> Result<(), String> {
        for link in self
            .lanes
            .chunks(2)
            .filter(|link| link.iter().all(|lane| !lane.is_cut))
        {
            let Route { from, to, .. } = link[0].route;
            let missing = self.nodes[from].committed.beyond(&self.nodes[to].committed);
            if !missing.is_empty() {
                let [from, to] = [NAMES[from], NAMES[to]];
                return Err(format!(
                    "{to} should get {missing} from its peer {from}, but never does"
                ));
            }
        }
        // A search has already inspected each quiet state.
        if self.path.is_none() {
            return Ok(());
        }
        for node in self.nodes.iter().filter(|node| node.is_running) {
            if let Err(Halt::Violated(violation)) = node.clone().read_all() {
                return Err(violation.text);
            }
        }
        Ok(())
    }

    fn is_repaired(&self) -> Result<(), String> {
        if self.lanes.iter().any(|lane| lane.is_cut) {
            return Ok(());
        }
        for node in self.nodes.iter().filter(|node| node.is_running) {
            let name = node.name();
            if !node.replica.is_complete() {
                return Err(format!(
                    "{name} should become complete, but waits for its peers for ever"
                ));
            }
            if node.replica.is_repairing() && node.required().next().is_some() {
                return Err(format!(
                    "{name} is complete and should end its repair, but never does"
                ));
            }
        }
        Ok(())
    }
}
