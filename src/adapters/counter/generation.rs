//! Opens a counter's file, and chooses the generation (the unique writer id) under which the process writes.

use std::path::Path;

use concord_counter::Generation;
use concord_merkle::driver::Backend as _;

use super::failure::OpenError;
use super::tables::CounterDatabase;
use super::{migration, ticket};
use crate::cluster::ClusterName;
use crate::database::schema::{read_cluster, write_cluster};
use crate::error::Error;

/// A counter's file, and the generation under which this process writes to it.
pub(super) struct Opened {
    pub(super) store: CounterDatabase,
    pub(super) generation: Generation,
    /// The secret of the hash tables. The generation would not do, since `status` and traces show it.
    pub(super) hash_seed: u128,
    /// Whether an earlier process wrote under `generation`.
    pub(super) is_resumed: bool,
    /// The generation that the store records, if resuming was requested.
    pub(super) recorded: Option<Generation>,
    /// Whether a graceful close issues a ticket.
    pub(super) wants_ticket: bool,
    pub(super) cluster: Option<ClusterName>,
}

/// Opens a counter's file with `open_store`. The generation is fresh (CTR-5), unless `resume` is set and this process
/// can prove that it owns the stored generation (CTR-21).
pub(super) fn open(
    path: &Path,
    node: &str,
    resume: bool,
    cluster: Option<&ClusterName>,
    open_store: &dyn Fn(&Path) -> Result<CounterDatabase, Error>,
) -> Result<Opened, OpenError> {
    // These come first, so that their failure leaves no file behind (C-13).
    fit(node).map_err(OpenError::Node)?;
    let mut random = [[0; 16]; 2];
    getrandom::fill(random.as_flattened_mut()).map_err(OpenError::Random)?;
    let [fresh, hash_seed] = random;
    let mut store = open_store(path).map_err(OpenError::Database)?;
    // This precedes the migration and the redemption, so that a refusal leaves the store and its ticket as they are.
    let cluster = join_cluster(&mut store, cluster)?;
    migration::migrate(&mut store, node).map_err(OpenError::Database)?;
    let wants_ticket = resume && ticket::is_trusted(path);
    let (recorded, is_redeemed) = match resume {
        true => ticket::redeem(&store).map_err(OpenError::Database)?,
        false => (None, false),
    };
    let is_resumed = is_redeemed && wants_ticket;
    Ok(Opened {
        store,
        generation: recorded.filter(|_| is_resumed).unwrap_or(Generation(fresh)),
        hash_seed: u128::from_le_bytes(hash_seed),
        is_resumed,
        recorded,
        wants_ticket,
        cluster,
    })
}

/// Returns the name of the store's cluster, after storing `given` if it has none.
fn join_cluster(
    store: &mut CounterDatabase,
    given: Option<&ClusterName>,
) -> Result<Option<ClusterName>, OpenError> {
    let stored = store.read(read_cluster).map_err(OpenError::Database)?;
    if let (None, Some(given)) = (&stored, given) {
        let written = store.write_by(|to| write_cluster(to, given));
        written
            .and_then(|()| store.sync())
            .map_err(OpenError::Database)?;
    }
    ClusterName::resolve(stored, given).map_err(OpenError::Cluster)
}

/// Checks that a node id is a valid key segment. The error is the id.
pub(super) fn fit(node: &str) -> Result<(), String> {
    if matches!(node, "" | "." | "..") || node.contains('/') {
        return Err(node.to_owned());
    }
    Ok(())
}
