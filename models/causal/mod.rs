//! Models of causal broadcast: a group of nodes on a simulated cluster, in the text and framed wire profiles.

mod history;
mod incarnations;
mod variants;

mod calls;
mod crdt;
mod delivery;
mod display;
pub mod oracle;
mod properties;
mod protocol;
mod records;
mod replicas;
mod scenarios;
mod text;
mod wire;
pub mod workload;

use std::sync::Arc;

use concord_systems::causal::{Clock, Group, Profile, Settings, Strategies, trace};
use concord_systems::replay::Replayed;

use crate::check::{Check, model_with};
use crate::checker::claims;
use crate::cluster::{ClientProgram, ClusterBounds, Faults, Timers};
use crate::lockstep;
use crate::registry::{Budget, NotExpressible, Source, Subject, System};

use properties::{Cluster, properties};

pub use protocol::{Applies, Call, Causal, Packet, Tick, Wire};

/// Causal's entry in the registry.
pub const SYSTEM: System = System {
    name: "causal",
    summary: "Reliable causal broadcast with vector clocks, and an OR-set that is replicated \
        over it",
    models,
    replay,
    not_expressible: NOT_EXPRESSIBLE,
};

fn models() -> Vec<Box<dyn Subject>> {
    let models = [
        model_with("causal/text", text, variants::text()),
        model_with("causal/framed", framed, variants::framed()),
        model_with(
            "causal/text_operations",
            text_operations,
            variants::text_operations(),
        ),
        model_with(
            "causal/framed_operations",
            framed_operations,
            variants::framed_operations(),
        ),
        model_with(
            "causal/incarnations",
            incarnations::check,
            incarnations::variants(),
        ),
        lockstep::model::<delivery::Delivery>(),
        lockstep::model::<wire::Wire>(),
        crdt::model(),
    ];
    let models = models
        .into_iter()
        .chain(scenarios::models())
        .chain(replicas::models());
    models.map(Into::into).collect()
}

fn replay(source: &mut dyn Source) -> std::io::Result<Replayed> {
    trace::replay(source)
}

const NOT_EXPRESSIBLE: &[NotExpressible] = &[
    NotExpressible {
        id: "D13",
        reason: "A race between threads of one process, which the core's atomic steps cannot \
            express. loom finds the deadlock (self_signal).",
    },
    NotExpressible {
        id: "D14",
        reason: "A lock cycle between threads of one process. loom finds the deadlock \
            (lock_cycle).",
    },
    NotExpressible {
        id: "D15",
        reason: "A client stalls while its call holds a lock, but calls are atomic in a model. \
            loom finds the deadlock (silent_client).",
    },
    NotExpressible {
        id: "D21",
        reason: "Open connections belong to the transport, which is not modeled. An adapter test \
            counts file descriptors.",
    },
    NotExpressible {
        id: "D22",
        reason: "Read and handshake errors belong to the transport, which is not modeled. \
            Adapter tests send garbage and abort handshakes.",
    },
    NotExpressible {
        id: "D23",
        reason: "Socket error messages belong to the transport, which is not modeled. The \
            adapter retries on every error, and the cluster test cuts connections at arbitrary \
            points.",
    },
    NotExpressible {
        id: "D24",
        reason: "Closing a node while threads wait or write. loom finds the thread that waits \
            forever (silent_close).",
    },
    NotExpressible {
        id: "D30",
        reason: "The models treat a failed write as a crash, so there is no in-memory state to \
            roll back.",
    },
    NotExpressible {
        id: "D32",
        reason: "A lock is not released on an error path. The core has a single owner and no \
            locks.",
    },
    NotExpressible {
        id: "D34",
        reason: "A model requires deterministic steps. A test of the core checks that equal runs \
            produce equal bytes.",
    },
    NotExpressible {
        id: "D35",
        reason: "One lock is missing and another is not released. The core has a single owner \
            and no locks.",
    },
];

type Bounds = ClusterBounds<Causal>;

/// Returns a correct group of `members` nodes whose clock entries all start at `preset`.
fn group(profile: Profile, members: usize, preset: u64) -> Causal {
    let names = (0..members as u8).map(|node| crate::cluster::letter(node).to_string().into());
    let group = Group::new(names).expect("letters are distinct legal names");
    let settings = group.nodes().map(|me| {
        Arc::new(Settings {
            profile,
            group: group.clone(),
            me,
            initial: Clock::from_entries(vec![preset; members]),
            strategies: Strategies::CORRECT,
        })
    });
    Causal {
        settings: settings.collect(),
        applies: Applies::AtOnce,
        fair: true,
    }
}

/// Returns the check of `causal/text`. One node submits an operation and an opaque payload, and a second node submits
/// an operation.
fn text(budget: Budget) -> Check<Cluster> {
    use calls::text::{create, send};
    let mut group = group(Profile::Text, MEMBERS, 0);
    let mut bounds = bounds(&[create("M", "t1"), send("?")], &[create("M", "t2")]);
    if budget == Budget::Full {
        // Any other step may come between receiving and applying.
        group.applies = Applies::Anytime;
        bounds.faults.losses = 0;
    }
    check(group, bounds)
}

/// Returns the check of `causal/framed`, which has the workload of [`text()`]. The full budget allows a second crash,
/// also during recovery.
fn framed(budget: Budget) -> Check<Cluster> {
    use calls::framed::{create, send_empty};
    let mut bounds = bounds(
        &[create("M", "t1"), send_empty("store")],
        &[create("M", "t2")],
    );
    if budget == Budget::Full {
        allow_crashes(&mut bounds, 2);
        bounds.faults.duplicates = 0;
    }
    check(group(Profile::Framed, MEMBERS, 0), bounds)
}

fn bounds(first: &[Call], second: &[Call]) -> Bounds {
    Bounds {
        replicas: MEMBERS,
        started: true,
        timers: Timers::AfterDelivery,
        clients: ClientProgram::of(&[(0, first), (1, second)]),
        faults: Faults {
            crashes: 1,
            losses: 1,
            duplicates: 1,
            ..Faults::default()
        },
        never: NEVER_WITH_ONE_CRASH,
        ..Bounds::default()
    }
}

const MEMBERS: usize = 3;
const FAULTY: &str = "crash_between_faulty_writes";
/// A crash in recovery requires an earlier crash.
const NEVER_WITH_ONE_CRASH: &[&str] = &[FAULTY, "crash_in_recovery"];

/// Sets the maximum number of crashes, and updates the action kinds that are declared unreachable.
const fn allow_crashes(bounds: &mut Bounds, count: u8) {
    bounds.faults.crashes = count;
    // Variants with a faulty strategy declare no kind unreachable.
    if count > 0 && !bounds.never.is_empty() {
        bounds.never = match count {
            1 => NEVER_WITH_ONE_CRASH,
            _ => &[FAULTY],
        };
    }
}

/// Returns the check of a cluster. `--bound crashes` also updates the action kinds that are declared unreachable.
fn declared(cluster: Cluster) -> Check<Cluster> {
    Check::declared(cluster).parameter_fn(
        "crashes",
        |cluster| cluster.bounds.faults.crashes.into(),
        |cluster, count| {
            let count = u8::try_from(count).map_err(|error| error.to_string())?;
            allow_crashes(&mut cluster.bounds, count);
            Ok(())
        },
    )
}

/// Returns the check of a correct group within these bounds.
fn check(group: Causal, bounds: Bounds) -> Check<Cluster> {
    let cluster = Cluster::new(group, bounds, |cluster| claims(properties(cluster)));
    declared(cluster).documented(properties)
}

/// Returns a fault-free check of every text-profile operation except copy. Only the full budget includes delete.
fn text_operations(budget: Budget) -> Check<Cluster> {
    use calls::text::{append, create, delete, expunge, rename, send, store};
    let first = [
        create("M", "t1"),
        append("M", "m", "t2"),
        store("M", "m", "n", "t3"),
        rename("M", "N", "t4", "t5"),
    ];
    let mut second = vec![create("M", "u1"), append("M", "m", "u2"), expunge("M", "m")];
    if budget == Budget::Full {
        second.push(delete("M"));
    }
    second.push(send("?"));
    operations(Profile::Text, &first, &second)
}

/// Returns a fault-free check of every framed-profile operation. Only the full budget includes delete.
fn framed_operations(budget: Budget) -> Check<Cluster> {
    use calls::framed::{append, create, delete, expunge, send_empty, store};
    let mut first = vec![create("M", "t1"), append("M", "t2"), store("M", "t2", "t3")];
    let mut second = vec![
        create("M", "u1"),
        append("M", "u2"),
        expunge("M", "t2", "u3"),
    ];
    if budget == Budget::Full {
        first.push(delete("M"));
        second.push(store("M", "u2", "u4"));
    }
    second.push(send_empty("store"));
    operations(Profile::Framed, &first, &second)
}

/// Returns the check of two correct nodes, each with a client.
fn operations(profile: Profile, first: &[Call], second: &[Call]) -> Check<Cluster> {
    let bounds = Bounds {
        replicas: 2,
        started: true,
        timers: Timers::AfterDelivery,
        clients: ClientProgram::of(&[(0, first), (1, second)]),
        // Nodes apply messages on arrival, and no crash leaves any behind.
        never: &["apply"],
        ..Bounds::default()
    };
    let cluster = Cluster::new(group(profile, 2, 0), bounds, |cluster| {
        claims(properties::of_operations(cluster))
    });
    declared(cluster).documented(properties::of_operations)
}
