//! Models of the core that nodes run, `transfer::Replica`: state transfer, resuming and repair (spec
//! section 12).
//!
//! Increment number `i` adds `2^i`. The sum on a disk is therefore a set of increments, and one that is lost or counted
//! twice changes that set. A node restarts within the step that stops it: until it connects again, its peers cannot
//! tell the difference. A decrement is an increment of its counter's second sum.

pub mod cache;
mod connections;
pub mod crdt;
mod damage;
mod display;
pub(super) mod host;
pub mod network;
mod properties;
mod transition;
mod variants;
mod view;

use concord_systems::counter::transfer::{Config, Defect};
use serde::Serialize;
use serde_json::Value;

use crate::check::Check;
use crate::checker::{self, Bound, Bounds, Checkable, Claim, Mark};
use crate::predicates::{possible_kinds, replicas, requested};
use crate::registry::{Budget, Precompiled, VariantOf};
use crate::view::{Counter, Observable};

use host::{DECREMENTS, NAMES, generation};
use properties::{fairness, properties};
use transition::{Action, Cluster, LinkStep, NodeStep};

/// The state-transfer model: a chain or a mesh of counter nodes with its workload and fault budgets.
#[derive(Clone, Debug)]
struct Transfer {
    /// The number of nodes.
    nodes: u8,
    /// The node and the key of each increment.
    calls: Vec<(u8, u8)>,
    /// The number of each node's increments that are on its disk in the initial state.
    stored: u8,
    /// The number of entries per page.
    page_len: u8,
    faults: Faults,
    /// The number of nodes that can stop. They are the first nodes of the chain.
    faulty_nodes: u8,
    /// Whether the model has the bound `damages`.
    has_damage: bool,
    /// Whether nodes count through their cache, compare summaries before a pass, and split large messages.
    has_summaries: bool,
    /// Whether each entry is a coarse range of its own. Otherwise a table is so small that a pass compares none.
    has_coarse_ranges: bool,
    /// Whether every node is a peer of every other, and all have caught up in the initial state.
    is_mesh: bool,
    /// Whether a transfer continues after its connection has ended, and a mesh bypasses that link.
    has_weak_links: bool,
    is_fair: bool,
    defect: Option<Defect>,
    driver_bug: Option<DriverBug>,
}

/// The maximum number of faults of each kind.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize)]
struct Faults {
    crashes: u8,
    closes: u8,
    data_losses: u8,
    restores: u8,
    disconnects: u8,
    #[serde(skip_serializing_if = "is_zero")]
    damages: u8,
    /// The connections of the first node that end forever.
    #[serde(skip_serializing_if = "is_zero")]
    cuts: u8,
    /// The links of the first node that stay open, but may never finish a message.
    #[serde(skip_serializing_if = "is_zero")]
    slowdowns: u8,
}

fn is_zero<N: Copy + Into<u64>>(number: &N) -> bool {
    (*number).into() == 0
}

/// A seeded bug in the code that drives the core.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum DriverBug {
    PeersByName,
    SecretKept,
    DamageTrusted,
    RepairInMemory,
    LagIgnored,
    LostMessageAcknowledged,
}

/// Returns the models of state transfer without summaries.
pub fn transfers() -> [Precompiled<impl Checkable>; 5] {
    [
        model("counter/transfer", transfer, variants::transfer()),
        model("counter/relay", relay, variants::relay()),
        model("counter/backups", backups, variants::backups()),
        model("counter/damage", damage, variants::damage()),
        model("counter/repair", repair, variants::repair()),
    ]
}

/// Returns the models of state transfer with summaries.
pub fn reconnections() -> [Precompiled<impl Checkable>; 6] {
    [
        model("counter/reconnect", reconnect, variants::reconnect()),
        model("counter/mesh", mesh, variants::mesh()),
        model("counter/decrements", decrements, variants::decrements()),
        model("counter/restores", restores, variants::restores()),
        model("counter/breaks", breaks, variants::breaks()),
        model("counter/bypass", bypass, variants::bypass()),
    ]
}

/// Returns the searched model to which users add invariants.
pub fn observed() -> Precompiled<impl Observable<Reading = Counter>> {
    let build = |_| {
        let mut model = Transfer::new(2, &[(1, DECREMENTS), (0, 0), (0, 0)]);
        model.has_summaries = true;
        model.page_len = 3;
        model.faulty_nodes = 1;
        model.faults.crashes = 1;
        model.faults.data_losses = 1;
        model
    };
    model("counter/search", build, Vec::new())
}

fn model(
    name: &'static str,
    build: fn(Budget) -> Transfer,
    variants: Vec<VariantOf<Transfer>>,
) -> Precompiled<Transfer> {
    let check = move |budget| {
        Check::precompiled(build(budget))
            .documented(properties)
            .parameter_fn("writers", Transfer::writers, Transfer::set_writers)
            .parameter_fn("replicas", |model| model.nodes.into(), Transfer::set_nodes)
            .parameter_fn(
                "faulty_nodes",
                |model| model.faulty_nodes.into(),
                Transfer::set_faulty_nodes,
            )
    };
    Precompiled::new(name, check, variants).with_typed_search()
}

/// Returns the model of two nodes whose transfers take several pages and can be interrupted.
fn transfer(budget: Budget) -> Transfer {
    let mut model = Transfer::new(2, &[(0, 0), (0, 1)]);
    model.faults.crashes = 1;
    model.faults.data_losses = 1;
    if budget == Budget::Full {
        model.calls.push((0, 0));
        model.faults.disconnects = 1;
    }
    model
}

/// Returns the model of two nodes that skip the pass of a new connection if their summaries are equal.
fn reconnect(budget: Budget) -> Transfer {
    let mut model = Transfer::new(2, &[(0, 0), (0, 1), (0, 0)]);
    model.has_summaries = true;
    model.has_coarse_ranges = true;
    model.stored = 2;
    model.page_len = 3;
    model.faults.disconnects = 1;
    if budget == Budget::Full {
        model.calls.push((1, 0));
        model.faults.crashes = 1;
    }
    model
}

/// Returns the model of three nodes that are all peers, and relay only what the writer does not send itself. The writer
/// can lose one connection forever, or both, which is its death.
fn mesh(budget: Budget) -> Transfer {
    let mut model = Transfer::new(3, &[(0, 0)]);
    model.is_mesh = true;
    model.has_summaries = true;
    model.page_len = 3;
    model.faults.cuts = 2;
    if budget == Budget::Full {
        model.faults.disconnects = 1;
    }
    model
}

/// Returns the model of two nodes whose transfers continue where a connection has ended.
fn breaks(budget: Budget) -> Transfer {
    let mut model = reconnect(Budget::Quick);
    model.has_weak_links = true;
    if budget == Budget::Full {
        model.faults.disconnects = 2;
    }
    model
}

/// Returns the model of a mesh in which a link of the writer becomes arbitrarily slow, and may recover.
fn bypass(budget: Budget) -> Transfer {
    let mut model = mesh(Budget::Quick);
    model.has_weak_links = true;
    model.faults.cuts = 0;
    model.faults.slowdowns = if budget == Budget::Full { 2 } else { 1 };
    model
}

/// Returns the model in which one node decrements a key, another increments it, and either finds a damaged entry.
fn decrements(budget: Budget) -> Transfer {
    let mut model = Transfer::new(2, &[(0, DECREMENTS), (1, 0)]);
    model.has_summaries = true;
    model.has_damage = true;
    model.page_len = 3;
    model.faults.damages = 1;
    model.has_coarse_ranges = budget == Budget::Full;
    model
}

/// Returns the model in which a node that decrements, and compares summaries, is restored from a backup.
fn restores(budget: Budget) -> Transfer {
    let mut model = backups(Budget::Quick);
    model.calls = vec![(0, DECREMENTS); 2];
    model.has_summaries = true;
    model.stored = 1;
    model.faults.closes = u8::from(budget == Budget::Full);
    model
}

/// Returns the model of three writers in a chain, in which the middle node relays between the outer two.
fn relay(budget: Budget) -> Transfer {
    let mut model = Transfer::new(3, &[(0, 0), (1, 0), (2, 0)]);
    model.stored = 1;
    model.page_len = 3;
    if budget == Budget::Full {
        model.faults.crashes = 1;
    }
    model
}

/// Returns the model in which a node that resumes its generation can be restored from a backup.
fn backups(budget: Budget) -> Transfer {
    let mut model = Transfer::new(2, &[(0, 0), (0, 0)]);
    model.page_len = 3;
    model.faulty_nodes = 1;
    model.faults.closes = 1;
    model.faults.restores = 1;
    if budget == Budget::Full {
        model.calls.push((0, 0));
        model.faults.closes = 2;
    }
    model
}

/// Returns the model in which a node that counts and resumes its generation finds a damaged entry.
fn damage(budget: Budget) -> Transfer {
    let mut model = Transfer::new(2, &[(0, 0), (0, 0)]);
    model.has_damage = true;
    model.page_len = 3;
    model.faulty_nodes = 1;
    model.faults.damages = 1;
    model.faults.closes = 1;
    if budget == Budget::Full {
        model.faults.crashes = 1;
    }
    model
}

/// Returns the model in which two nodes find damaged entries, also both at once or during a repair. With the full
/// budget, a lost increment may survive only at a third node.
fn repair(budget: Budget) -> Transfer {
    let mut model = Transfer::new(2, &[]);
    model.has_damage = true;
    model.page_len = 3;
    model.faults.damages = 2;
    if budget == Budget::Full {
        (model.nodes, model.stored, model.calls) = (3, 1, vec![(0, 0)]);
    } else {
        three_entries(&mut model);
    }
    model
}

/// Replaces the cluster with two nodes that store three entries, so that one can separate two lost ranges.
fn three_entries(model: &mut Transfer) {
    (model.nodes, model.stored, model.calls) = (2, 2, vec![(0, 0), (0, 1), (1, 1)]);
}

impl Transfer {
    fn new(nodes: u8, calls: &[(u8, u8)]) -> Self {
        Self {
            nodes,
            calls: calls.to_vec(),
            stored: 0,
            page_len: 1,
            faults: Faults::default(),
            faulty_nodes: nodes,
            has_damage: false,
            has_summaries: false,
            has_coarse_ranges: false,
            is_mesh: false,
            has_weak_links: false,
            is_fair: true,
            defect: None,
            driver_bug: None,
        }
    }

    /// Returns the number of hops within which a complete node has caught up: the greatest distance of two nodes.
    fn max_depth(&self) -> u8 {
        if self.is_mesh {
            1
        } else {
            (self.nodes - 1).max(1)
        }
    }

    fn has_bypasses(&self) -> bool {
        self.is_mesh && self.has_weak_links
    }

    fn depth_restriction(&self) -> String {
        let usual = Config::new("", generation(0)).max_depth;
        format!(
            "completeness depth {} (nodes use {usual})",
            self.max_depth()
        )
    }

    fn neighbors(&self, node: u8) -> impl Iterator<Item = u8> {
        let reach = if self.is_mesh { self.nodes } else { 1 };
        (0..self.nodes).filter(move |other| (1..=reach).contains(&node.abs_diff(*other)))
    }

    /// Returns the key and the amount of each increment of a node, in order.
    fn amounts(&self, node: u8) -> impl Iterator<Item = (u8, u64)> {
        let calls = self.calls.iter().enumerate();
        calls.filter_map(move |(index, (of, key))| (*of == node).then_some((*key, 1 << index)))
    }

    /// Returns the sum of the increments that are on a disk in the initial state.
    fn stored_sum(&self) -> u64 {
        let stored = (0..self.nodes).flat_map(|node| self.amounts(node).take(self.stored.into()));
        stored.map(|(_, amount)| amount).sum()
    }

    /// Returns the sum of all increments of a key.
    fn sum_of_key(&self, key: u8) -> u64 {
        let amounts = (0..self.nodes).flat_map(|node| self.amounts(node));
        amounts
            .filter_map(|(counted, amount)| (counted == key).then_some(amount))
            .sum()
    }

    fn writers(&self) -> u64 {
        (0..self.nodes)
            .filter(|node| self.amounts(*node).next().is_some())
            .count() as u64
    }

    /// Adds or removes nodes without calls. If every node could fail, so can the new ones.
    fn set_nodes(&mut self, count: u64) -> Result<(), String> {
        let callers = &mut self.calls.iter().map(|(node, _)| usize::from(*node));
        let nodes = replicas(count, callers)? as u8;
        if self.faulty_nodes >= self.nodes.min(nodes) {
            self.faulty_nodes = nodes;
        }
        self.nodes = nodes;
        Ok(())
    }

    fn set_faulty_nodes(&mut self, count: u64) -> Result<(), String> {
        let count = (1..=self.nodes).find(|allowed| u64::from(*allowed) == count);
        self.faulty_nodes = count.ok_or_else(|| format!("expected 1 to {}", self.nodes))?;
        Ok(())
    }

    /// Replaces the workload with one increment per writer, and adds nodes as needed.
    fn set_writers(&mut self, writers: u64) -> Result<(), String> {
        if !(1..=NAMES.len() as u64).contains(&writers) {
            return Err(format!("1 to {}", NAMES.len()));
        }
        if writers != self.writers() {
            let writers = writers as u8;
            self.nodes = self.nodes.max(writers);
            self.calls = (0..writers).map(|node| (node, 0)).collect();
        }
        Ok(())
    }
}

impl Checkable for Transfer {
    fn bounds(&self) -> Bounds {
        let faults = self.faults;
        let mut bounds = checker::bounds([
            ("replicas", self.nodes),
            ("calls", self.calls.len() as u8),
            ("stored_calls", self.stored),
            ("page_entries", self.page_len),
            ("faulty_nodes", self.faulty_nodes),
            ("crashes", faults.crashes),
            ("closes", faults.closes),
            ("data_losses", faults.data_losses),
            ("restores", faults.restores),
            ("disconnects", faults.disconnects),
        ]);
        if self.has_damage {
            bounds.extend(checker::bounds([("damages", faults.damages)]));
        }
        if self.is_mesh {
            bounds.extend(checker::bounds([("cuts", faults.cuts)]));
        }
        if self.has_bypasses() {
            bounds.extend(checker::bounds([("slowdowns", faults.slowdowns)]));
        }
        bounds
    }

    fn changeable(&mut self) -> Vec<(&'static str, Bound<'_>)> {
        let has_bypasses = self.has_bypasses();
        let faults = &mut self.faults;
        let mut bounds = vec![
            ("page_entries", Bound::number(&mut self.page_len)),
            ("crashes", Bound::number(&mut faults.crashes)),
            ("closes", Bound::number(&mut faults.closes)),
            ("data_losses", Bound::number(&mut faults.data_losses)),
            ("restores", Bound::number(&mut faults.restores)),
            ("disconnects", Bound::number(&mut faults.disconnects)),
        ];
        if self.has_damage {
            bounds.push(("damages", Bound::number(&mut faults.damages)));
        }
        if self.is_mesh {
            bounds.push(("cuts", Bound::number(&mut faults.cuts)));
        }
        if has_bypasses {
            bounds.push(("slowdowns", Bound::number(&mut faults.slowdowns)));
        }
        bounds
    }

    fn kinds(&self) -> Vec<&'static str> {
        let Faults {
            crashes,
            closes,
            data_losses,
            restores,
            disconnects,
            damages,
            cuts,
            slowdowns,
        } = self.faults;
        let has_links = self.nodes > 1;
        let stops = crashes > 0 || closes > 0 || data_losses > 0 || restores > 0 || damages > 0;
        let increments = self.calls.len() > self.stored_sum().count_ones() as usize;
        possible_kinds(&[
            ("increment", increments),
            ("connect", !self.is_mesh || stops || disconnects > 0),
            ("heartbeat", true),
            ("send", has_links),
            ("deliver", has_links),
            (
                "deliver_late",
                has_links && (stops || disconnects > 0 || cuts > 0),
            ),
            ("cut", cuts > 0),
            ("slow_down", slowdowns > 0),
            ("notice_lag", slowdowns > 0),
            ("speed_up", slowdowns > 0),
            (
                "end_bypass",
                self.has_bypasses() && self.faults != Faults::default(),
            ),
            ("disconnect", disconnects > 0),
            ("crash", crashes > 0),
            ("close", closes > 0),
            ("lose_data", data_losses > 0),
            ("backup", restores > 0),
            ("restore", restores > 0),
            ("damage", damages > 0),
        ])
    }

    fn knows(&self, kind: &str) -> bool {
        let fair = fairness(self);
        fair.weak.contains(&kind) || fair.strong.contains(&kind) || self.kinds().contains(&kind)
    }

    fn requested_faults(&self) -> Vec<(&'static str, Vec<&'static str>)> {
        let faults = self.faults;
        requested(&[
            ("crashes", faults.crashes, &["crash"]),
            ("closes", faults.closes, &["close"]),
            ("data_losses", faults.data_losses, &["lose_data"]),
            ("restores", faults.restores, &["restore"]),
            ("damages", faults.damages, &["damage"]),
            ("disconnects", faults.disconnects, &["disconnect"]),
            ("cuts", faults.cuts, &["cut"]),
            ("slowdowns", faults.slowdowns, &["slow_down"]),
        ])
    }

    fn restrictions(&self, _: &dyn Fn(&str) -> bool) -> Vec<String> {
        let has_links = self.nodes > 1;
        let has_faults = self.faults != Faults::default();
        let has_spared_nodes = has_faults && self.faulty_nodes < self.nodes;
        // Each call adds at most one entry. A coarse range ends with its page, and a pass skips a sole range.
        let has_one_range = !self.has_coarse_ranges && self.calls.len() <= self.page_len.into();
        let restrictions = possible_kinds(&[
            ("one message in flight per connection", has_links),
            ("replies arrive at once", has_links),
            ("commits are published at once", true),
            (
                "no summaries before a pass",
                has_links && !self.has_summaries,
            ),
            (
                "no coarse ranges in a pass",
                has_links && self.has_summaries && has_one_range,
            ),
            ("the nodes have caught up at the start", self.is_mesh),
            (
                "only the first node's connections are cut",
                self.faults.cuts > 0,
            ),
            (
                "only the first node's connections are slow",
                self.faults.slowdowns > 0,
            ),
            ("nodes restart at once", has_faults),
            ("damage is found at once", self.faults.damages > 0),
            (
                "only the first node fails",
                has_spared_nodes && self.faulty_nodes == 1,
            ),
            (
                "only the first nodes fail",
                has_spared_nodes && self.faulty_nodes > 1,
            ),
        ]);
        let restrictions = restrictions.into_iter().map(str::to_owned);
        restrictions.chain([self.depth_restriction()]).collect()
    }

    fn kind_of(&self, action: &Action) -> &'static str {
        match action {
            Action::Increment { .. } => "increment",
            Action::Link { step, .. } => match step {
                LinkStep::Connect => "connect",
                LinkStep::Send => "send",
                LinkStep::Deliver => "deliver",
                LinkStep::DeliverLate => "deliver_late",
                LinkStep::Disconnect => "disconnect",
                LinkStep::Cut => "cut",
                LinkStep::SlowDown => "slow_down",
                LinkStep::NoticeLag => "notice_lag",
                LinkStep::SpeedUp => "speed_up",
                LinkStep::EndBypass => "end_bypass",
            },
            Action::Node { step, .. } => match step {
                NodeStep::Crash => "crash",
                NodeStep::Close => "close",
                NodeStep::LoseData => "lose_data",
                NodeStep::Backup | NodeStep::CloseAndBackup => "backup",
                NodeStep::Restore => "restore",
                NodeStep::Damage(_) | NodeStep::CloseAndDamage(_) => "damage",
            },
            Action::Heartbeat => "heartbeat",
        }
    }

    fn instance_of(&self, action: &Action) -> u64 {
        match *action {
            Action::Link { from, to, .. } => 1 << 16 | u64::from(from) << 8 | u64::from(to),
            _ => 0,
        }
    }

    fn describe(&self, action: &Action) -> String {
        display::describe(self, action)
    }

    fn mark(&self, action: &Action) -> Option<Mark> {
        display::mark(self, action)
    }

    fn readable(&self, cluster: &Cluster) -> Value {
        display::readable(cluster)
    }

    fn views(&self, cluster: &Cluster) -> Vec<(String, String)> {
        let hosts = cluster.hosts.iter();
        hosts
            .map(|host| (host.name().to_owned(), host.cached_sum.to_string()))
            .collect()
    }

    fn claims(&self) -> Vec<Claim<Self>> {
        checker::claims(properties(self))
    }
}
