//! The simplified network, on which earlier releases saved their counterexamples. It only replays those.

use std::sync::Arc;

use concord_checker::Check;
use concord_checker::cluster::{Cause, Cluster, Effect, Order, Protocol as _, Seen, Timers};

use crate::cluster::{Adapter, Call};
use crate::json::Json;
use crate::properties::{self, Features};
use crate::table::Table;
use crate::{Model, Scenario};

/// Returns the check of a scenario on the simplified network.
#[must_use]
pub(crate) fn simplified_check(
    table: &Arc<Table>,
    scenario: &Scenario,
    features: &Features,
) -> Check<Model> {
    let Model {
        protocol: mut nodes,
        mut bounds,
        ..
    } = properties::model(table, scenario, features);
    nodes.is_simplified = true;
    nodes.sighted_type = None;
    if !features.has_offers {
        nodes.any_call = Call::Body(Json::new(1));
    }
    // Each node had a fixed share of the calls.
    if let Some(total) = nodes.max_calls.take() {
        let count = usize::from(nodes.count);
        let share = |node| vec![nodes.any_call.clone(); (total + count - 1 - node) / count];
        bounds.clients = properties::clients((0..count).map(share), 1);
    }
    // Without `order = "fifo"`, each message has a stream of its own.
    bounds.order = Order::Fifo;
    if !scenario.slow_timers && !scenario.fast_timers {
        bounds.timers = Timers::AfterOwnDelivery;
    }
    properties::check_of(Cluster::new(nodes, bounds, |_| Vec::new()), features)
}

impl Adapter {
    /// Returns whether a step would have answered a call, had a crash not cut it short after its write.
    pub(crate) fn would_reply(&self, seen: &Seen<'_, Self>, id: u32) -> bool {
        let mut effects = Vec::new();
        if let (Cause::Event(event), Some(before)) = (seen.cause, seen.before) {
            self.step(&mut before.clone(), event.clone(), &mut effects);
        }
        (effects.iter()).any(|it| matches!(it, Effect::Reply { token, .. } if *token == id))
    }
}
