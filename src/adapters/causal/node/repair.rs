//! Fetches the messages that damage destroyed, before the node changes its directory (spec 6.11).
//!
//! A message that depends on a lost one cannot be delivered, so a node without peers could answer almost nothing. It
//! refuses to start instead, and the operator keeps every option.

use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use concord_causal::Node as Member;
use concord_causal::process::recovery::Recovered;
use concord_causal::replica::transfer::{Connection, MIN_WINDOW, Transfers};
use concord_causal::replica::{Replica, journal};

use super::super::error::{StoreError, described};
use super::super::replica::{cluster_of, fresh_incarnation};
use super::super::tls::{Outgoing, malformed};
use super::Config;
use super::sender::{LinkError, Progress, introduce, round_trip};
use crate::ClusterName;

/// The time after which no further attempt to reach a peer begins.
const TIMEOUT: Duration = Duration::from_secs(2);

const RETRY_DELAY: Duration = Duration::from_millis(100);

/// Adds the messages of all reachable peers to the recovered store, in memory. Returns whether all peers supplied
/// theirs.
///
/// # Errors
/// If no peer is reachable, or if all are and the store still lacks messages that it once had.
pub(super) fn fetch(config: &Config, found: &mut Recovered) -> Result<bool, StoreError> {
    let settings = &config.settings;
    let store = found.store.clone();
    let mut replica = Replica::new(Arc::clone(settings), store, fresh_incarnation()?);
    let unrepaired = |reason| StoreError::Unrepaired {
        damages: found.damages.iter().map(described).collect(),
        reason,
    };
    let cluster = cluster_of(found);
    let cluster = cluster.as_ref();
    let start = Instant::now();
    let is_complete = loop {
        let peers = settings.group.peers(settings.me);
        let results = Vec::from_iter(peers.map(|peer| pull(config, cluster, &mut replica, peer)));
        if results.iter().any(Result::is_ok) {
            break results.iter().all(|result| matches!(result, Ok(true)));
        }
        if start.elapsed() >= TIMEOUT {
            let errors = results.into_iter().filter_map(Result::err);
            let errors = Vec::from_iter(errors.map(|error| error.to_string())).join("; ");
            return Err(unrepaired(format!("no peer is reachable ({errors})")));
        }
        thread::sleep(RETRY_DELAY);
    };
    let floor = found.header.repair.as_ref();
    let missing = floor.map_or(0, |floor| journal::shortfall(replica.store(), floor));
    if is_complete && missing > 0 {
        return Err(unrepaired(format!(
            "at least {missing} messages are lost or depend on lost ones, and no peer has them"
        )));
    }
    found.store = replica.store().clone();
    Ok(is_complete)
}

/// Fetches the messages of one peer. Returns whether the replica has all that the peer reported.
fn pull(
    config: &Config,
    cluster: Option<&ClusterName>,
    replica: &mut Replica,
    peer: Member,
) -> Result<bool, LinkError> {
    let mut transfers = Transfers::default();
    // A peer that has begun a transfer is dialed again until it has been silent for as long as a connection may be.
    let mut last_piece: Option<Instant> = None;
    loop {
        let mut progress = Progress::None;
        let result = exchange(
            config,
            cluster,
            replica,
            &mut transfers,
            peer,
            &mut progress,
        );
        if result.is_ok() || progress == Progress::Rejection {
            return result;
        }
        if progress == Progress::Piece {
            last_piece = Some(Instant::now());
        } else if last_piece.is_some_and(|time| time.elapsed() < config.limits.timeouts.progress) {
            thread::sleep(RETRY_DELAY);
        } else {
            return result;
        }
    }
}

/// Continues [`pull`] on a new connection.
fn exchange(
    config: &Config,
    cluster: Option<&ClusterName>,
    replica: &mut Replica,
    transfers: &mut Transfers,
    peer: Member,
    progress: &mut Progress,
) -> Result<bool, LinkError> {
    let settings = &config.settings;
    let name = settings.group.name(peer);
    let timeouts = config.limits.timeouts;
    let (mut outgoing, ()) =
        Outgoing::dial(&config.identity, &config.peers[name], timeouts, |_| Ok(()))?;
    introduce(&mut outgoing, settings, name, cluster)?;
    let mut state = Connection::new(peer, MIN_WINDOW);
    let mut next = Some(transfers.request(replica, &state));
    while let Some(request) = next {
        let reply = round_trip(
            settings,
            &config.limits,
            &mut outgoing,
            &mut state,
            &request,
            progress,
        )?;
        let received = transfers.receive(replica, reply, state.window());
        if received.is_err() {
            *progress = Progress::Rejection;
        }
        (_, next) = received.map_err(|error| malformed(&error))?;
    }
    outgoing.close();
    Ok(!replica.store().is_behind(peer))
}
