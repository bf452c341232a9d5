//! Accepts, dials and serves connections.

use std::sync::Arc;

use concord_pullsync::message::Protocol;
use concord_pullsync::wire::{Kind, Message, Reader, frame};
use concord_pullsync::{Address, Real, process};
use socket2::SockRef;
use tokio::io::AsyncWriteExt as _;
use tokio::net::{TcpListener, TcpStream, lookup_host};
use tokio::time::{Instant, sleep, timeout_at};
use tokio::{join, select};

use super::{Event, Shared, census, streams};
use crate::net::Access;
use crate::net::dialer::require_loopback;
use crate::net::sockets::{EVICTION_PAUSE, Sockets};
use crate::net::tls::Peer;
use crate::pullsync::task::boxed;
use crate::pullsync::transport::{
    Connection, Greeting, Opener, Side, TransportError, connect, receive,
};
use crate::threads::locked;

/// The maximum number of other clusters whose refusal is reported.
const MAX_REFUSALS: usize = 100;

/// Accepts connections until the node stops, continuing after errors.
pub(super) async fn accept(shared: Arc<Shared>, listener: TcpListener) {
    let sockets = Sockets::new(shared.limits.connections);
    while let Some(accepted) = shared.stop.run_until_cancelled(listener.accept()).await {
        match accepted {
            Ok((socket, from)) => {
                while sockets.evict().is_continue() {
                    sleep(EVICTION_PAUSE).await;
                }
                let copy = SockRef::from(&socket).try_clone();
                let Ok(permit) = copy.and_then(|copy| sockets.admit_copy(copy.into())) else {
                    continue;
                };
                let welcoming = Arc::clone(&shared);
                shared.connections.spawn(boxed(async move {
                    let shared = welcoming;
                    let served = match establish(&shared, socket, None).await {
                        Ok(connection) => {
                            permit.establish();
                            serve(&shared, connection, None).await
                        }
                        Err(error) => Err(error),
                    };
                    if let Err(error) = &served
                        && !report_refusal(&shared, error)
                    {
                        (shared.tell)(Event::Incoming { from, error });
                    }
                    drop(permit);
                }));
            }
            Err(error) => {
                (shared.tell)(Event::Accept(&error));
                let pause = sleep(shared.limits.pause);
                shared.stop.run_until_cancelled(pause).await;
            }
        }
    }
}

/// Keeps a connection to a peer open, redialling until the node stops. `configured` is its index in the list of peers.
pub(super) async fn dial(shared: Arc<Shared>, configured: usize, peer: String) {
    let limits = &shared.limits;
    let mut pause = limits.pause;
    let mut is_lost = false;
    while !shared.stop.is_cancelled() {
        let dialled = shared.stop.run_until_cancelled(reach(&shared, &peer)).await;
        let ended = match dialled {
            Some(Ok(connection)) => {
                pause = limits.pause;
                is_lost = false;
                serve(&shared, connection, Some(configured)).await
            }
            Some(Err(error)) => Err(error),
            None => return,
        };
        if matches!(ended, Err(TransportError::Itself)) {
            // Here and below, an error of the shell only means that the node has stopped.
            let _ = shared.shell.dialled_itself(configured);
        }
        if let Err(error) = &ended
            && !report_refusal(&shared, error)
            && !is_lost
        {
            let peer = &peer;
            (shared.tell)(Event::Lost { peer, error });
            is_lost = true;
        }
        shared.stop.run_until_cancelled(sleep(pause)).await;
        pause = (2 * pause).min(limits.longest_pause);
    }
}

/// Returns whether `error` is the refusal of another cluster, and reports the first for each name.
fn report_refusal(shared: &Shared, error: &TransportError) -> bool {
    let TransportError::Cluster(error) = error else {
        return false;
    };
    let mut refusals = locked(&shared.refusals);
    if refusals.len() < MAX_REFUSALS && !refusals.contains(error) {
        refusals.push(error.clone());
        (shared.tell)(Event::Refused(error));
    }
    true
}

async fn reach(shared: &Shared, peer: &str) -> Result<Connection, TransportError> {
    let patience = shared.limits.bounds.patience;
    let unnamed = || Peer {
        address: peer.to_owned(),
        server_name: String::new(),
    };
    let peer = Peer::parse(peer).unwrap_or_else(unnamed);
    let end = Instant::now() + patience;
    let found = timeout_at(end, lookup_host(&peer.address)).await;
    let found = found.map_err(|_| TransportError::Late(patience))??;
    let addresses: Vec<_> = found.collect();
    // The name may have resolved to nothing or to other addresses when the node started.
    if shared.identity.is_none() && shared.access == Access::Loopback {
        addresses.iter().try_for_each(require_loopback)?;
    }
    let socket = connect(&addresses, end.saturating_duration_since(Instant::now())).await?;
    establish(shared, socket, Some(&peer)).await
}

/// Performs the handshake on a socket: as the dialler if `peer` is given, and otherwise as the listener.
async fn establish(
    shared: &Shared,
    socket: TcpStream,
    peer: Option<&Peer>,
) -> Result<Connection, TransportError> {
    let bounds = shared.limits.bounds;
    let me = Greeting {
        overlay: shared.overlay,
        cluster: shared.cluster.as_ref(),
    };
    if let Some(identity) = &shared.identity {
        return Connection::authenticate(socket, peer, identity, me, bounds).await;
    }
    let side = peer.map_or(Side::Listener, |_| Side::Dialler);
    Connection::establish_as(socket, side, me, bounds).await
}

/// Serves a connection until it is lost, or the node stops. `configured` is the peer's index, if this node
/// dialled it.
async fn serve(
    shared: &Arc<Shared>,
    mut connection: Connection,
    configured: Option<usize>,
) -> Result<(), TransportError> {
    let peer = connection.peer();
    (shared.tell)(Event::Connected { peer });
    let number = shared.next_number();
    let opener = connection.opener().clone();
    // Streams are accepted meanwhile, because the peer identifies this node too.
    let joining = async move {
        let identifying = async {
            loop {
                match identify(&opener, peer, number).await {
                    Some(identified) => break identified,
                    None => sleep(shared.limits.pause).await,
                }
            }
        };
        // The status lists the peer from now on, and needs its census for that.
        let (mut identified, ()) = join!(identifying, census::refresh(shared, &opener, number));
        identified.configured = configured;
        locked(&shared.openers).insert(number, opener.clone());
        let _ = shared.shell.connected(identified);
        loop {
            sleep(census::PERIOD).await;
            census::refresh(shared, &opener, number).await;
        }
    };
    let accepting = async {
        loop {
            match shared.stop.run_until_cancelled(connection.accept()).await {
                Some(Ok(stream)) => {
                    tokio::spawn(boxed(streams::accepted(Arc::clone(shared), peer, stream)));
                }
                Some(Err(error)) => break Err(error),
                None => break Ok(()),
            }
        }
    };
    let ended = select! {
        ended = accepting => ended,
        never = joining => never,
    };
    // A lost connection's streams may still buffer deliveries, which the disconnection would discard.
    if ended.is_err() {
        connection.opener().drained(shared.limits.bounds).await;
    }
    let _ = shared.shell.disconnected(peer, number);
    locked(&shared.censuses).remove(&number);
    // The close waits until every opener is dropped.
    locked(&shared.openers).remove(&number);
    connection.close().await;
    ended
}

/// Asks the process at the other end of a connection for its latest epoch and its cursors. Returns `None` if the
/// stream fails.
async fn identify(
    opener: &Opener,
    peer: Address,
    number: u64,
) -> Option<process::Connection<Real>> {
    let mut stream = opener.open(Protocol::Cursors).await.ok()?;
    stream.write_all(&frame(&Message::Syn).ok()?).await.ok()?;
    stream.flush().await.ok()?;
    let answer = receive(&mut stream, &mut Reader::default(), Kind::Ack).await;
    // The answer is valid even if the stream cannot be closed.
    let _ = stream.shutdown().await;
    process::Connection::identify(peer, number, answer.ok()?.typed().ok()?)
}
