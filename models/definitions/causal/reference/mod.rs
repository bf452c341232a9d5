//! Models of the reference core, `causal::State`, in the text and framed wire profiles. Nodes do not run this core.

pub mod crdt;
pub mod delivery;
mod history;
mod properties;
pub(super) mod protocol;
pub mod scenarios;
mod variants;

use concord_systems::causal::Profile;

use super::{Applies, Call, Causal, calls, group};
use crate::check::{Assumption, Check};
use crate::checker::{Checkable, claims};
use crate::cluster::{ClientProgram, ClusterBounds, Faults, Timers};
use crate::registry::{Budget, Precompiled};
use properties::{Cluster, properties};

/// Returns the models of both profiles, with faults and with every operation.
pub fn models() -> [Precompiled<impl Checkable>; 4] {
    [
        Precompiled::new("causal/text", text, variants::text()),
        Precompiled::new("causal/framed", framed, variants::framed()),
        Precompiled::new(
            "causal/text_operations",
            text_operations,
            variants::text_operations(),
        ),
        Precompiled::new(
            "causal/framed_operations",
            framed_operations,
            variants::framed_operations(),
        ),
    ]
}

type Bounds = ClusterBounds<Causal>;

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
    let applies = cluster.protocol.applies;
    // The log keeps every retransmission of a blocked message (spec 6.3), and a step has at most 255 effects.
    let short_logs = Assumption::always(
        "no receive log grows to 200 messages",
        |cluster: &Cluster, state| cluster.images(state).all(|it| it.receive_log.len() < 200),
    );
    let mut check =
        Check::precompiled(cluster).all_assume(short_logs.broken_by(&["one_way_links"]));
    if applies == Applies::AtOnce {
        check = check.restriction("received messages are applied at once");
    }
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
