//! The model that shows upstream's open defects on the reference core, `causal::replay::State`, which nodes do not run.

mod calls;
mod display;
mod history;
mod properties;
mod protocol;
mod variants;

use std::sync::Arc;

use calls::{create, send_empty};
use concord_checker::Check;
use concord_checker::cluster::{ClientProgram, ClusterBounds, Faults, Timers};
use concord_checker::registry::{Budget, Precompiled};
use concord_search::model::{Assumption, Checkable, claims};
use properties::{Cluster, properties};
use protocol::Causal;

use super::settings;

/// Returns the model `causal/framed`.
pub fn model() -> Precompiled<impl Checkable> {
    Precompiled::new("causal/framed", framed, variants::all())
}

type Bounds = ClusterBounds<Causal>;

/// Returns the check of `causal/framed`. One node submits an operation and an opaque payload, and a second node submits
/// an operation. The full budget allows a second crash, also during recovery.
fn framed(budget: Budget) -> Check<Cluster> {
    let first = [create("M", "t1"), send_empty("store")];
    let mut bounds = Bounds {
        replicas: MEMBERS,
        started: true,
        timers: Timers::AfterDelivery,
        clients: ClientProgram::of(&[(0, &first), (1, &[create("M", "t2")])]),
        faults: Faults {
            crashes: 1,
            losses: 1,
            duplicates: 1,
            ..Faults::default()
        },
        never: NEVER_WITH_ONE_CRASH,
        ..Bounds::default()
    };
    if budget == Budget::Full {
        allow_crashes(&mut bounds, 2);
        bounds.faults.duplicates = 0;
    }
    let group = Causal {
        settings: settings(MEMBERS, 0).map(Arc::new).collect(),
        fair: true,
    };
    let cluster = Cluster::new(group, bounds, |cluster| claims(properties(cluster)));
    declared(cluster).documented(properties)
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
    // The log keeps every retransmission of a blocked message (spec 6.3), and a step has at most 255 effects.
    let short_logs = Assumption::always(
        "no receive log grows to 200 messages",
        |cluster: &Cluster, state| cluster.images(state).all(|it| it.receive_log.len() < 200),
    );
    let check = Check::precompiled(cluster)
        .all_assume(short_logs.broken_by(&["one_way_links"]))
        .restriction("a running node applies messages in the step in which it receives them");
    check.parameter_fn(
        "crashes",
        |cluster| cluster.bounds.faults.crashes.into(),
        |cluster, count| {
            let count = u8::try_from(count).map_err(|error| error.to_string())?;
            allow_crashes(&mut cluster.bounds, count);
            Ok(())
        },
    )
}
