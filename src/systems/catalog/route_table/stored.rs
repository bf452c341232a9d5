//! The serialized form of a table.
//!
//! A table is a list, and bincode and postcard could not tell an older list from one with a further field. So the largest
//! id is stored as an entry that no older list can have.

use bytes::Bytes;
use serde::de::Error as _;
use serde::ser::SerializeSeq as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{RouteTable, largest_id_in};
use crate::route::Route;

/// Returns the entry for the id of a removed route. It has no group, and contains no key.
fn tombstone(id: u64) -> Route {
    Route::new(id, Bytes::new(), Some(Bytes::new()), 0)
}

/// Serializes the table as the list of its routes. If the route with the largest id was removed, a last entry has that id,
/// the group 0, and an empty start and end.
impl Serialize for RouteTable {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let is_removed = largest_id_in(self.routes()) < self.largest_id;
        let tombstone = is_removed.then(|| tombstone(self.largest_id));
        let mut list = serializer.serialize_seq(Some(self.len + usize::from(is_removed)))?;
        for route in self.routes().chain(&tombstone) {
            list.serialize_element(route)?;
        }
        list.end()
    }
}

/// Validates the routes like [`RouteTable::new`].
impl<'de> Deserialize<'de> for RouteTable {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut routes = Vec::<Route>::deserialize(deserializer)?;
        let removed = routes.pop_if(|last| *last == tombstone(last.id));
        let mut table = Self::new(routes).map_err(D::Error::custom)?;
        if let Some(Route { id, .. }) = removed {
            if id <= table.largest_id {
                return Err(D::Error::custom(format_args!(
                    "the last entry has the removed id {id}, expected an id above {}",
                    table.largest_id
                )));
            }
            table.largest_id = id;
        }
        Ok(table)
    }
}
