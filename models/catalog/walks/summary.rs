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
        let Ok(Some(info)) =
            store.table_info(level, now, self.known.as_ref().map(|known| &known.id))
        else {
            return Ok(());
        };
        if !is_readable {
            require!(
                STORE_MATCHES,
                self.catalog.routes(now).is_ok(),
                "the summary overlooks an invalid route record"
            );
        } else if let (Some(known), Some(splits)) = (&self.known, info.splits) {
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
        } else {
            // A summary is most likely wrong about the future and the past, so prefer those ids if it issues them.
            for ts in [
                now.saturating_add(1),
                now.saturating_sub(2),
                now.saturating_sub(1),
                now,
            ] {
                if let Ok(Some(info)) = store.table_info(level, ts, None)
                    && let Ok(routes) = self.catalog.routes(ts)
                {
                    self.known = Some(KnownTable {
                        id: info.id,
                        routes,
                    });
                    break;
                }
            }
        }
        Ok(())
    }
}
