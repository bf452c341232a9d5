//! Opens a counter's file, and chooses the generation (the unique writer id) under which the process writes.

use std::path::Path;

use concord_systems::counter::Generation;

use super::archive::Store;
use super::failure::OpenError;
use super::ticket;

/// A counter's file, and the generation under which this process writes to it.
pub(super) struct Opened {
    pub(super) store: Store,
    pub(super) generation: Generation,
    /// Whether an earlier process wrote under `generation`.
    pub(super) is_resumed: bool,
    /// The generation that the store records, if resuming was requested.
    pub(super) recorded: Option<Generation>,
}

/// Opens or creates a counter's file. The generation is fresh (CTR-5), unless `resume` is set and this process can
/// prove that it owns the stored generation (CTR-21).
pub(super) fn open(path: &Path, node: &str, resume: bool) -> Result<Opened, OpenError> {
    // These come first, so that their failure leaves no file behind (C-13).
    fit(node).map_err(OpenError::Node)?;
    let mut fresh = [0; 16];
    getrandom::fill(&mut fresh).map_err(OpenError::Random)?;
    let store = Store::open_working(path).map_err(OpenError::Database)?;
    let (recorded, is_resumed) = match resume {
        true => ticket::redeem(&store).map_err(OpenError::Database)?,
        false => (None, false),
    };
    Ok(Opened {
        store,
        generation: recorded.filter(|_| is_resumed).unwrap_or(Generation(fresh)),
        is_resumed,
        recorded,
    })
}

/// Checks that a node id is a valid key segment. The error is the id.
pub(super) fn fit(node: &str) -> Result<(), String> {
    if matches!(node, "" | "." | "..") || node.contains('/') {
        return Err(node.to_owned());
    }
    Ok(())
}
