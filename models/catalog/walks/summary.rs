//! Checks the store's summary of its routes after each write, whether or not an engine is about to rely on it.

use concord_catalog::store::summary::TableId;
use concord_catalog::{Route, Store as _};
use concord_model_harness::world::require;

use super::cluster::Cluster;
use super::properties::{Checked, STORE_MATCHES, compare};
use crate::oracle::sort;

/// An earlier table, with the id that the summary gave it.
#[derive(Clone)]
pub(super) struct KnownTable {
    id: TableId,
    routes: Vec<Route>,
}

impl Cluster {
    /// Checks that the splits that the summary lists lead from the known table to the newest one.
    pub(super) fn check_summary(&mut self, is_readable: bool) -> Checked {
        let store = self.core.store();
        let level = self.config.settings.level;
        let now = self.catalog.store.last_ts;
        let info_at = |ts, known: &Option<KnownTable>| {
            let from = known.as_ref().map(|known| &known.id);
            store.table_info(level, ts, from).ok().flatten()
        };
        let Some(info) = info_at(now, &self.known) else {
            return Ok(());
        };
        if !is_readable {
            require!(
                STORE_MATCHES,
                self.catalog.routes(now).is_ok(),
                "the summary overlooks an invalid route record"
            );
            return Ok(());
        }
        let splits = info.splits.or_else(|| {
            // A summary is most likely wrong about the future and the past, so prefer those ids if it issues them.
            let mut times = [1, -2, -1, 0].into_iter();
            self.known = times.find_map(|offset| {
                let ts = now.saturating_add_signed(offset);
                let id = info_at(ts, &None)?.id;
                let routes = self.catalog.routes(ts).ok()?;
                Some(KnownTable { id, routes })
            });
            info_at(now, &self.known)?.splits
        });
        let (Some(known), Some(splits)) = (&self.known, splits) else {
            return Ok(());
        };
        let mut routes = known.routes.clone();
        for halves in &splits {
            let [left, right] = &**halves;
            compare!(
                STORE_MATCHES,
                left.end.as_ref(),
                Some(&right.start),
                "the end of a summarized left half"
            );
            routes.retain(|route| Some(route.id) != left.parent);
            routes.extend_from_slice(&halves[..]);
        }
        sort(&mut routes);
        compare!(
            STORE_MATCHES,
            routes,
            self.table.routes,
            "the table after the summarized splits"
        );
        self.witnessed.record("splits_summarized", splits.len() > 1);
        Ok(())
    }
}
