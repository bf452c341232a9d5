//! Prepares saves, splits and syncs without running them, so that each meets even a short-lived state of the store.

use concord_catalog::delta::Delta;
use concord_catalog::machine::StateLayout as _;
use concord_catalog::{Call, SavePlan, SplitPlan, durable};

use super::action::{Event, Fault};
use super::cluster::Cluster;
use super::faulty_store::{FaultyStore, PendingFault};
use super::generator::Generator;
use super::properties::{CALLS_MATCH, Checked, compare};
use super::queries::coded;
use super::reference::store::mutations;

impl Cluster {
    pub(super) fn check_plans(&mut self, random: &mut Generator) -> Checked {
        let calls = [Event::Save, Event::Split].map(|event| self.call(event, random));
        let [Some(Call::Save { expected, routes }), Some(split)] = calls else {
            unreachable!("both events are calls");
        };
        let store = &*self.core.store_mut();
        let settings = &self.config.settings;
        let catalog = &self.catalog;
        let version = self.table.version;
        let now = catalog.store.last_ts;

        let actual = coded(SavePlan::prepare(store, settings, expected, routes.clone()));
        let batch = catalog
            .plan_save(expected, routes)
            .map(|plan| mutations(&plan.batch));
        compare!(
            CALLS_MATCH,
            actual.map(|plan| plan.mutations().to_vec()),
            batch,
            "the batch of a save"
        );

        if let Call::Split {
            expected,
            route_id,
            key,
        } = split
        {
            let actual = coded(SplitPlan::prepare(
                store, settings, expected, route_id, &key,
            ));
            let expected = catalog.plan_split(expected, route_id, key);
            compare!(
                CALLS_MATCH,
                actual.map(|plan| plan.children().0.id),
                expected.map(|plan| plan.children[0].id),
                "the first id for a split of #{route_id}"
            );
        }
        if catalog.level == 1 {
            return Ok(());
        }

        let delta = Delta::new(random.near(&[version]).min(u64::MAX - 1), Vec::new());
        let actual = coded(durable::delta_mutations(store, now, &delta, settings).map(drop));
        compare!(
            CALLS_MATCH,
            actual,
            catalog.append_delta(&mut Vec::new(), now, delta.version, Vec::new()),
            "the result of logging delta {}",
            delta.version
        );

        // The save commits on a copy of the store, after a sync has chosen its read timestamp.
        let mut copy = (**store).clone();
        let race = PendingFault {
            fault: Fault::Race,
            reads: 1 + random.below(3),
        };
        let racing = FaultyStore::new(
            &mut copy,
            batch.is_ok().then_some(race),
            batch.unwrap_or_default(),
        );
        let cursor = random.near(&[version.saturating_sub(2), catalog.floor(now).unwrap_or(0)]);
        compare!(
            CALLS_MATCH,
            coded(durable::changes_since(&racing, cursor, 6, settings)),
            catalog.changes_since(cursor, 6),
            "the log after version {cursor}, read during a commit,"
        );
        Ok(())
    }
}
