//! Models of the current core, which nodes run, under restored backups, lost disks, permanent node failures and
//! one-way links (spec 6.9).

pub mod damage;
mod network;
mod properties;
mod protocol;
pub mod transfers;
mod view;
pub mod wire;

use concord_systems::causal::replica::Defect;

use super::calls::framed::{create, delete};
use super::{Call, replica_settings};
use crate::check::Check;
use crate::checker::{Checkable, claims, set_bound};
use crate::cluster::{self, ClientProgram, ClusterBounds, Faults, Timers};
use crate::predicates::replicas;
use crate::registry::{Budget, Precompiled, VariantOf};
use crate::view::{Causal, Observable};
use properties::{Witness, properties};
pub(crate) use protocol::id_text;
use protocol::{Bug, Replicas};

type Cluster = cluster::Cluster<Replicas>;

/// Returns the models of clusters that run the current core.
pub fn models() -> [Precompiled<impl Checkable>; 7] {
    let with_losses = || {
        let reused_incarnation = VariantOf::mutant(
            "reused_incarnation",
            &["convergence", "causal_exactly_once"],
            "Every start uses the same incarnation id, so a node with an outdated disk reuses \
                 a message id.",
            |cluster: &mut Cluster| cluster.protocol.bug = Some(Bug::ReusedIncarnation),
        );
        vec![reused_incarnation, unfair()]
    };
    let relay_variant = VariantOf::mutant(
        "no_relay",
        &["delivered_reaches_all"],
        "A replica sends only its own messages, so those of a dead member never spread.",
        |cluster: &mut Cluster| cluster.protocol.bug = Some(Bug::Core(Defect::NoRelay)),
    );
    let restart_variant = VariantOf::mutant(
        "unsynced_submit",
        &["no_false_alarm"],
        "A node sends its message without a sync, so a crash can lose a message that a peer has.",
        |cluster: &mut Cluster| cluster.protocol.bug = Some(Bug::UnsyncedSubmit),
    );
    let fifo_variant = VariantOf::mutant(
        "fifo_delivery",
        &["causal_exactly_once"],
        "A message waits only for the earlier messages of its sender, so it can overtake its cause.",
        |cluster: &mut Cluster| cluster.protocol.bug = Some(Bug::Core(Defect::FifoDelivery)),
    );
    [
        Precompiled::new("causal/backups", backups, with_losses()),
        Precompiled::new("causal/lost_disks", lost_disks, with_losses()),
        Precompiled::new("causal/relay", relay, vec![relay_variant, unfair()]),
        Precompiled::new("causal/restarts", restarts, vec![restart_variant, unfair()]),
        network::model(),
        Precompiled::new("causal/writers", writers, vec![fifo_variant]),
        Precompiled::new("causal/conflicts", conflicts, vec![unfair()]),
    ]
}

/// Returns the searched model to which users add invariants.
pub fn observed() -> Precompiled<impl Observable<Reading = Causal>> {
    let check = |_| {
        let mut cluster = cluster(3, &[&[create("A", "1")], &[create("B", "2")]], 0, 0);
        cluster.bounds.faults.losses = 1;
        checked(cluster)
    };
    Precompiled::new("causal/search", check, Vec::new())
}

fn unfair() -> VariantOf<Cluster> {
    VariantOf::mutant(
        "unfair",
        &["delivered_reaches_all"],
        "The correct code without fairness: a node may never contact one of its peers.",
        |cluster: &mut Cluster| cluster.protocol.fair = false,
    )
}

/// Returns the check of `causal/backups`: a node is restored from a backup taken at any time. In the full budget, the
/// node also re-adds an element that a peer removes.
fn backups(budget: Budget) -> Check<Cluster> {
    let (first, second) = match budget {
        Budget::Quick => (vec![create("A", "1"), create("B", "2")], vec![]),
        Budget::Full => (
            vec![create("A", "1"), create("B", "2"), create("A", "1")],
            vec![delete("A")],
        ),
    };
    let mut cluster = cluster(2, &[&first, &second], 1, 1).with_backups(1);
    if budget == Budget::Quick {
        // A third call lets the history fork after a common message. Saved counterexamples name their own bound.
        set_bound(&mut cluster, "calls", 3).expect("every cluster has this bound");
    }
    checked(cluster)
}

/// Returns the check of `causal/lost_disks`: disks are lost in a group whose members may never have connected. The full
/// budget has two losses and three writers.
fn lost_disks(budget: Budget) -> Check<Cluster> {
    let a = [create("A", "1"), create("B", "2")];
    let b = [delete("A")];
    let c = [create("A", "1")];
    let mut cluster = match budget {
        Budget::Quick => cluster(3, &[&a], 1, 1),
        Budget::Full => cluster(3, &[&a, &b, &c], 2, 2),
    };
    cluster.protocol.dialers = 1;
    checked(cluster)
}

/// Returns the check of `causal/relay`: a member fails permanently. The full budget adds a one-way link, and a message
/// that depends on the failed member's message.
fn relay(budget: Budget) -> Check<Cluster> {
    let (first, second) = ([create("A", "1")], [create("B", "2")]);
    checked(match budget {
        Budget::Quick => cluster(3, &[&first], 1, 0).with_deaths(1),
        Budget::Full => (cluster(3, &[&first, &second], 1, 0).with_deaths(1)).with_one_way_links(1),
    })
}

/// Returns the check of `causal/restarts`. In the quick budget,
/// one node writes in two incarnations. In the full budget, both nodes write, exchanges overlap, and a message may be
/// lost or duplicated.
fn restarts(budget: Budget) -> Check<Cluster> {
    let mut cluster = match budget {
        Budget::Quick => cluster(2, &[&[create("A", "1"), create("B", "2")]], 1, 0),
        Budget::Full => cluster(2, &[&[create("A", "1")], &[delete("A")]], 1, 0),
    };
    if budget == Budget::Full {
        cluster.bounds.timers = Timers::AfterOwnDelivery;
        cluster.bounds.faults.losses = 1;
        cluster.bounds.faults.duplicates = 1;
    }
    cluster.protocol.witness = Witness::WroteAfterRestart;
    checked(cluster)
}

/// Returns the check of `causal/writers`: a message may depend on that of another member, and reach a third node first.
/// In the full budget, all three nodes write.
fn writers(budget: Budget) -> Check<Cluster> {
    let a = [create("A", "1")];
    let b = [create("B", "2"), delete("A")];
    let mut cluster = match budget {
        Budget::Quick => cluster(3, &[&a, &b], 0, 0),
        Budget::Full => cluster(3, &[&a, &b, &a], 0, 0),
    };
    cluster.protocol.witness = Witness::MessageWaits;
    checked(cluster)
}

/// Returns the check of `causal/conflicts`: two nodes add the same element, one removes it, and either crashes
/// and may lose its disk. The full budget has a second crash.
fn conflicts(budget: Budget) -> Check<Cluster> {
    let (a, b) = ([create("A", "1")], [create("A", "1"), delete("A")]);
    let mut cluster = cluster(2, &[&a, &b], 1 + u8::from(budget == Budget::Full), 1);
    cluster.protocol.witness = Witness::AddSurvives;
    checked(cluster)
}

fn cluster(replicas: usize, programs: &[&[Call]], crashes: u8, data_losses: u8) -> Cluster {
    let programs: Vec<_> = programs.iter().copied().enumerate().collect();
    let bounds = ClusterBounds {
        replicas,
        started: true,
        timers: Timers::AfterDelivery,
        clients: ClientProgram::of(&programs),
        faults: Faults {
            crashes,
            data_losses,
            ..Faults::default()
        },
        ..ClusterBounds::default()
    };
    let protocol = Replicas {
        settings: replica_settings(replicas),
        bug: None,
        dialers: replicas,
        syncs_heads: replicas > 2,
        witness: Witness::OfFaults,
        fair: true,
    };
    Cluster::new(protocol, bounds, |cluster| claims(properties(cluster)))
}

fn checked(cluster: Cluster) -> Check<Cluster> {
    let has_one_dialer = cluster.protocol.dialers == 1;
    let syncs_heads = cluster.protocol.syncs_heads;
    let mut check = Check::precompiled(cluster)
        .documented(properties)
        .parameter_fn(
            "replicas",
            |cluster| cluster.bounds.replicas as u64,
            set_replicas,
        );
    if has_one_dialer {
        check = check.restriction("only the first node opens connections");
    }
    if syncs_heads {
        check = check.restriction("every write is synced");
    }
    check
}

/// Adds or removes members without calls. If every member dialed, so do the new ones.
fn set_replicas(cluster: &mut Cluster, count: u64) -> Result<(), String> {
    let Cluster {
        protocol, bounds, ..
    } = cluster;
    let count = replicas(count, &mut bounds.clients.iter().map(|client| client.node))?;
    if protocol.dialers == bounds.replicas {
        protocol.dialers = count;
    }
    protocol.settings = replica_settings(count);
    bounds.replicas = count;
    Ok(())
}
