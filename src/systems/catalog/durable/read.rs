//! Reads of the durable catalog (spec 6.1).

use bytes::Bytes;
use concord_base::provable;
use serde::Serialize;

use super::Snapshot;
use crate::codec::{decode_next_route_id, decode_route, decode_version};
use crate::error::Error;
use crate::keys::{self, route as route_key, route_id};
use crate::route::{self, Route};
use crate::settings::Settings;
use crate::store::summary::{TableId, TableInfo};
use crate::store::{KeyRange, Pair, Store};

const ROUTES: KeyRange<'static> = KeyRange::new(keys::ROUTE_PREFIX, Some(keys::ROUTE_END));

/// Returns the catalog version at `ts`, or 0 if there is none (spec 6.1).
///
/// # Errors
/// `InvalidVersionRecord`, or a read error.
pub fn version_at<S: Store>(store: &S, ts: u64) -> Result<u64, Error> {
    record_at(store, keys::VERSION, ts)?.map_or(Ok(0), |raw| decode_version(&raw))
}

/// Returns the catalog version at the last commit timestamp.
///
/// # Errors
/// The errors of [`version_at`].
pub fn version<S: Store>(store: &S) -> Result<u64, Error> {
    version_at(store, store.last_commit_ts()?)
}

/// Returns the routes at `ts` in catalog order, without checking for overlaps (spec 6.1). Takes one scan and O(n log n)
/// time.
///
/// # Errors
/// A read error, or for the first bad record in key order: `InvalidRouteKey`, a decoding error, `RouteKeyIdMismatch`.
pub fn routes_at<S: Store>(store: &S, ts: u64, settings: &Settings) -> Result<Vec<Route>, Error> {
    let pairs = store.scan_at(ROUTES, usize::MAX, ts)?;
    // A store that includes the end of a range (D7) must not harm the catalog.
    let pairs = pairs.iter().filter(|pair| keys::is_route(&pair.key));
    let mut routes = pairs
        .map(|pair| decode_pair(pair, settings))
        .collect::<Result<Vec<_>, _>>()?;
    routes.sort_unstable_by(route::catalog_order);
    Ok(routes)
}

/// Reads the version and the routes at `ts` (spec 6.1).
///
/// # Errors
/// The errors of [`version_at`], then of [`routes_at`].
pub fn snapshot_at<S: Store>(store: &S, ts: u64, settings: &Settings) -> Result<Snapshot, Error> {
    Reading::begin_at(store, ts)?.finish(store, settings)
}

/// Reads the version and the routes at the last commit timestamp, which is fetched once.
///
/// # Errors
/// The errors of [`snapshot_at`].
pub fn snapshot<S: Store>(store: &S, settings: &Settings) -> Result<Snapshot, Error> {
    Reading::begin(store)?.finish(store, settings)
}

/// Returns the next route id at `ts` (spec 6.1): the stored one, which may lag behind the routes (H10), or the largest
/// route id plus one if none is stored.
///
/// # Errors
/// `InvalidNextRouteId`. If no id is stored, an error of [`routes_at`] or `RouteIdOverflow`.
pub fn next_route_id_at<S: Store>(store: &S, ts: u64, settings: &Settings) -> Result<u64, Error> {
    match stored_next_id_at(store, ts)? {
        Some(next) => Ok(next),
        None => route::floor(&routes_at(store, ts, settings)?),
    }
}

/// Returns the next route id at the last commit timestamp.
///
/// # Errors
/// The errors of [`next_route_id_at`].
pub fn next_route_id<S: Store>(store: &S, settings: &Settings) -> Result<u64, Error> {
    next_route_id_at(store, store.last_commit_ts()?, settings)
}

/// A snapshot read between its two atomic steps: the version has been read, the routes have not.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct Reading {
    /// The timestamp of both reads.
    pub read_ts: u64,
    /// The catalog version at `read_ts`.
    pub version: u64,
}

impl Reading {
    /// Starts a snapshot read by reading the catalog version at the last commit timestamp.
    ///
    /// # Errors
    /// The errors of [`version_at`].
    pub fn begin<S: Store>(store: &S) -> Result<Self, Error> {
        Self::begin_at(store, store.last_commit_ts()?)
    }

    /// Starts a snapshot read by reading the catalog version at `ts`.
    ///
    /// # Errors
    /// The errors of [`version_at`].
    pub fn begin_at<S: Store>(store: &S, ts: u64) -> Result<Self, Error> {
        let version = version_at(store, ts)?;
        let read_ts = ts;
        Ok(Self { read_ts, version })
    }

    /// Completes the snapshot by reading the routes at `read_ts`.
    ///
    /// # Errors
    /// The errors of [`routes_at`].
    pub fn finish<S: Store>(self, store: &S, settings: &Settings) -> Result<Snapshot, Error> {
        let routes = routes_at(store, self.read_ts, settings)?;
        Ok(Snapshot {
            version: self.version,
            routes,
            read_ts: self.read_ts,
        })
    }
}

provable!(
    mod catalog_find {
        /// Returns the route with this id at `ts`, if any, and the largest id (0 without routes). Reads all routes only if the
        /// store does not know that all route records are valid.
        ///
        /// # Errors
        /// The errors of [`routes_at`].
        pub(super) fn find_at<S: Store>(
            store: &S,
            id: u64,
            ts: u64,
            settings: &Settings,
        ) -> Result<(Option<Route>, u64), Error> {
            if let Some(info) = table_info(store, ts, None, settings)? {
                let key = route_key(id);
                let found = record_at(store, &key, ts)?.map(|value| Pair { key, value });
                // The limit is 2 for stores that include the end of a range.
                let last = store.reverse_scan_at(ROUTES, 2, ts)?;
                let largest = last.iter().find_map(|pair| route_id(&pair.key));
                // Another thread may have changed routes between the two reads.
                let after = table_info(store, ts, Some(&info.id), settings)?;
                if after.is_some_and(|after| after.splits.is_some()) {
                    let found = found.map(|pair| decode_pair(&pair, settings)).transpose()?;
                    return Ok((found, largest.unwrap_or(0)));
                }
            }
            let routes = routes_at(store, ts, settings)?;
            let largest = routes.iter().map(|route| route.id).max().unwrap_or(0);
            Ok((routes.into_iter().find(|route| route.id == id), largest))
        }
    }
);

/// Returns the store's summary of the routes at `ts`.
///
/// # Errors
/// `ReadTsCompacted`.
fn table_info<S: Store>(
    store: &S,
    ts: u64,
    from: Option<&TableId>,
    settings: &Settings,
) -> Result<Option<TableInfo>, Error> {
    store.table_info(settings.level, ts, from)
}

/// Returns the stored next route id, if there is one.
pub(super) fn stored_next_id_at<S: Store>(store: &S, ts: u64) -> Result<Option<u64>, Error> {
    let record = record_at(store, keys::NEXT_ROUTE_ID, ts)?;
    record.map(|raw| decode_next_route_id(&raw)).transpose()
}

/// Returns the value of a key at `ts`, or `None` if it is absent.
pub(super) fn record_at<S: Store>(store: &S, key: &[u8], ts: u64) -> Result<Option<Bytes>, Error> {
    match store.get_at(key, ts) {
        Ok(value) => Ok(Some(value)),
        Err(Error::KeyNotFound) => Ok(None),
        Err(error) => Err(error),
    }
}

fn decode_pair(pair: &Pair, settings: &Settings) -> Result<Route, Error> {
    let Some(key) = route_id(&pair.key) else {
        let suffix = pair.key.len() - keys::ROUTE_PREFIX.len();
        return Err(Error::InvalidRouteKey { suffix });
    };
    let route = decode_route(&pair.value, settings)?;
    let record = route.id;
    if record != key {
        return Err(Error::RouteKeyIdMismatch { key, record });
    }
    Ok(route)
}
