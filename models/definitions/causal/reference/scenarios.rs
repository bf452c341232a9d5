//! More workloads for both profiles: three concurrent writers, and input from outside the group.

use concord_systems::causal::Profile;

use super::calls::{framed, text};
use super::properties::{self, Cluster};
use super::{Applies, Bounds, Call, Causal, MEMBERS, bounds, declared, group, variants};
use crate::checker::{Checkable, Stated, claims};
use crate::cluster::{ClientProgram, Faults};
use crate::registry::{Budget, Precompiled};
use crate::subset;

/// Returns the models with three writers, and those with messages from strangers.
pub fn models() -> [Precompiled<impl Checkable>; 4] {
    [
        three_writers("causal/text_three_writers", Profile::Text),
        three_writers("causal/framed_three_writers", Profile::Framed),
        strangers("causal/text_strangers", Profile::Text),
        strangers("causal/framed_strangers", Profile::Framed),
    ]
}

/// Returns a model in which every member creates a mailbox. The names differ, so no call is refused and the three
/// messages can have any causal order.
fn three_writers(name: &'static str, profile: Profile) -> Precompiled<Cluster> {
    let check = move |budget| {
        let writes = [("M", "t1"), ("N", "t2"), ("O", "t3")];
        let [a, b, c] = writes.map(|(mailbox, tag)| [create(profile, mailbox, tag)]);
        let mut bounds = Bounds {
            clients: ClientProgram::of(&[(0, &a), (1, &b), (2, &c)]),
            ..bounds(&[], &[])
        };
        if budget == Budget::Quick {
            bounds.faults = Faults::default();
        }
        let cluster = Cluster::new(group(profile, MEMBERS, 0), bounds, |cluster| {
            claims(writer_properties(cluster))
        });
        declared(cluster).documented(writer_properties)
    };
    Precompiled::new(name, check, variants::three_writers(profile))
}

fn writer_properties(cluster: &Cluster) -> Vec<Stated<Cluster>> {
    const NAMES: &[&str] = &[
        "causal_order",
        "exactly_once",
        "clock_is_delivered",
        "no_loss",
        "ack_honest",
        "convergence",
        "eventual_delivery",
    ];
    let mut all = properties::properties(cluster);
    for property in &mut all {
        // Without faults, no message arrives twice.
        if property.claim.name == "exactly_once" && cluster.bounds.faults == Faults::default() {
            property.witness = Some("concurrent_messages");
        }
    }
    subset::properties(all, NAMES)
}

/// Returns a model in which one member writes while another receives malformed bytes and a message whose clock names a
/// non-member.
fn strangers(name: &'static str, profile: Profile) -> Precompiled<Cluster> {
    let check = move |budget| {
        let opaque = match profile {
            Profile::Text => text::send("?"),
            Profile::Framed => framed::send_empty("store"),
        };
        let writes = [create(profile, "M", "t1"), opaque];
        let input = [variants::garbage(profile), variants::foreign(profile)];
        let mut bounds = bounds(&writes, &input);
        if budget == Budget::Quick {
            bounds.faults = Faults {
                duplicates: 1,
                ..Faults::default()
            };
        }
        let group = Causal {
            applies: Applies::Anytime,
            ..group(profile, MEMBERS, 0)
        };
        let cluster = Cluster::new(group, bounds, |cluster| {
            claims(stranger_properties(cluster))
        });
        declared(cluster).documented(stranger_properties)
    };
    Precompiled::new(name, check, variants::strangers(profile))
}

fn stranger_properties(cluster: &Cluster) -> Vec<Stated<Cluster>> {
    const NAMES: &[&str] = &["no_poison", "log_drains"];
    subset::properties(properties::properties(cluster), NAMES)
}

pub(super) fn create(profile: Profile, mailbox: &str, tag: &str) -> Call {
    match profile {
        Profile::Text => text::create(mailbox, tag),
        Profile::Framed => framed::create(mailbox, tag),
    }
}
