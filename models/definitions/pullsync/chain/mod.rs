//! Models of a chain of pullsync nodes, in which each node pulls chunks from its predecessor.

mod display;
mod forgery;
mod history;
mod network;
mod properties;
mod protocol;
mod repetition;
mod text;
mod variants;
mod view;

use std::sync::Arc;

use concord_systems::pullsync::puller::Worker;
use concord_systems::pullsync::store::Failing;
use concord_systems::pullsync::{Chunk, Mode, Settings, SmallData, Strategies, limits};

use super::ONE_VERSION;
use crate::assumptions::no_duplicate;
use crate::check::Check;
use crate::checker::{Checkable, claims};
use crate::cluster::{ClientProgram, ClusterBounds, Links, Order, Timers};
use crate::predicates::replicas;
use crate::registry::{Budget, Precompiled, VariantOf};
use crate::view::{Observable, Pullsync};

use properties::{Cluster, properties};

pub use forgery::Forgery;
pub use history::History;
pub use protocol::{Body, Call, Chain, End, Ids, Member, Packet, Part, Stream, Tick};

type Bounds = ClusterBounds<Chain>;

/// A chunk of the workloads. Only [`BAD`] has an unverifiable stamp.
const X: Chunk<Ids> = chunk(0x11);
const Y: Chunk<Ids> = chunk(0x12);
const Z: Chunk<Ids> = chunk(0x13);
const W: Chunk<Ids> = chunk(0x14);
const BAD: Chunk<Ids> = chunk(history::UNSTAMPED);
/// The chunk [`BAD`] with a verifiable stamp.
const RESTAMPED: Chunk<Ids> = Chunk { stamp: true, ..BAD };

const fn chunk(address: u8) -> Chunk<Ids> {
    Chunk {
        address,
        data: SmallData::Valid,
        stamp: history::is_stamped(address),
    }
}

/// A call that times out the live worker's exchange.
const EXPIRE: Call = Call::Expire(Worker::Live);

const fn upload(chunk: Chunk<Ids>) -> Call {
    Call::Put(Mode::Upload, chunk)
}

/// Returns the models of a chain of nodes.
pub fn models() -> Vec<Precompiled<impl Checkable>> {
    let model = |name, build: fn(Budget) -> Cluster, variants| {
        Precompiled::new(name, move |budget| checked(build(budget)), variants)
    };
    vec![
        model("pullsync/cancels", cancels, variants::cancels()),
        model("pullsync/restarts", restarts, variants::restarts()),
        model("pullsync/neighbours", neighbours, variants::neighbours()),
        Precompiled::new("pullsync/stores", stores, variants::stores()),
        model("pullsync/forgeries", forgeries, variants::forgeries()),
        model("pullsync/uploaders", uploaders, variants::uploaders()),
        model("pullsync/ruids", ruids, variants::ruids()),
        model("pullsync/requests", requests, variants::requests()),
        model("pullsync/removals", removals, variants::removals()),
        network::model(),
    ]
}

/// Returns the searched model to which users add invariants.
pub fn observed() -> Precompiled<impl Observable<Reading = Pullsync>> {
    let check = |_| {
        let mut bounds = bounds(&[
            (0, &[upload(X), upload(Y)]),
            (0, &[Call::Delete(X.address)]),
        ]);
        bounds.replicas = 2;
        bounds.faults.crashes = 1;
        bounds.faults.data_losses = 1;
        let chain = Chain {
            epochs: true,
            ..chain(2, 2, &[], &[])
        };
        checked(cluster(chain, bounds))
    };
    Precompiled::new("pullsync/search", check, Vec::new())
}

/// Returns the correct chain of a model with these variants.
fn chain(
    nodes: u8,
    max_page: usize,
    held: &[(usize, Mode, Chunk<Ids>)],
    variants: &[VariantOf<Cluster>],
) -> Chain {
    let settings = (0..nodes).map(|overlay| {
        Arc::new(Settings {
            overlay,
            bins: 2,
            max_page,
            pending_cancels: limits::PENDING_CANCELS,
            verifier: (),
            strategies: Strategies::CORRECT,
        })
    });
    let claimed = variants
        .iter()
        .flat_map(|variant| variant.variant().violates);
    Chain {
        settings: settings.collect(),
        held: held.to_vec(),
        forgeries: &[Forgery::Cut],
        epochs: false,
        claimed: claimed.copied().collect(),
        fair: true,
    }
}

fn cluster(chain: Chain, bounds: Bounds) -> Cluster {
    Cluster::new(chain, bounds, |cluster| claims(properties(cluster)))
}

fn checked(cluster: Cluster) -> Check<Cluster> {
    declared(cluster).restriction("only cancels can be lost")
}

fn declared(cluster: Cluster) -> Check<Cluster> {
    let assumption = no_duplicate("a stream delivers no message twice");
    Check::precompiled(cluster)
        .documented(properties)
        .all_assume(assumption)
        .restriction(ONE_VERSION)
        .parameter_fn(
            "replicas",
            |cluster| cluster.bounds.replicas as u64,
            set_replicas,
        )
}

/// Changes the length of the chain, whose new nodes only pull.
fn set_replicas(cluster: &mut Cluster, count: u64) -> Result<(), String> {
    let Cluster {
        protocol, bounds, ..
    } = cluster;
    let callers = bounds.clients.iter().map(|client| client.node);
    let holders = protocol.held.iter().map(|(node, ..)| *node);
    bounds.replicas = replicas(count, &mut callers.chain(holders))?;
    protocol.settings.truncate(bounds.replicas);
    for overlay in protocol.settings.len()..bounds.replicas {
        let mut settings = Settings::clone(&protocol.settings[0]);
        settings.overlay = overlay as u8;
        protocol.settings.push(Arc::new(settings));
    }
    Ok(())
}

/// Returns the model `pullsync/cancels`. Pages hold one chunk. Two chunks exist initially, and one is uploaded later.
/// Streams are cut, an exchange times out, and its cancel may be lost.
fn cancels(budget: Budget) -> Cluster {
    let held = [(0, Mode::Upload, X), (0, Mode::Upload, Y)];
    let mut bounds = bounds(&[(0, &[upload(Z)]), (1, &[EXPIRE])]);
    bounds.faults.damages = 1;
    bounds.faults.losses = 1;
    bounds.never = &["idle"];
    if budget == Budget::Full {
        bounds.faults.damages = 2;
    }
    cluster(chain(3, 1, &held, &variants::cancels()), bounds)
}

/// Returns the model `pullsync/restarts`: the chunks of [`cancels`], in pages of two. A chunk is deleted, a stream is
/// cut, and a node crashes.
fn restarts(budget: Budget) -> Cluster {
    let held = [(0, Mode::Upload, X), (0, Mode::Upload, Y)];
    let mut bounds = bounds(&[(0, &[upload(Z)]), (0, &[Call::Delete(X.address)])]);
    bounds.faults.crashes = 1;
    bounds.never = &["crash_after_reset"];
    if budget == Budget::Full {
        bounds.faults.damages = 1;
    }
    cluster(chain(3, 2, &held, &variants::restarts()), bounds)
}

/// Returns the model `pullsync/neighbours`. Pages hold two chunks. One chunk has an unverifiable stamp, and one is
/// cached at the middle node. A peer leaves and returns, and a put fails.
fn neighbours(budget: Budget) -> Cluster {
    let held = [
        (0, Mode::Upload, X),
        (0, Mode::Upload, BAD),
        (1, Mode::Cache, X),
    ];
    let mut bounds = bounds(&[
        (0, &[upload(Z)]),
        (1, &[Call::Drop, Call::Return]),
        (2, &[Call::Refuse(Failing::Put)]),
    ]);
    let mut chain = chain(3, 2, &held, &variants::neighbours());
    if budget == Budget::Full {
        bounds.faults.damages = 1;
        chain.forgeries = FORGERIES;
    }
    cluster(chain, bounds)
}

/// Returns the check of `pullsync/stores`: two nodes, with pages of two chunks. A chunk with an unverifiable stamp is
/// uploaded again with a verifiable one. A node crashes, and its store is restored to its initial contents.
fn stores(budget: Budget) -> Check<Cluster> {
    let held = [(0, Mode::Upload, X), (0, Mode::Upload, BAD)];
    let uploads = [RESTAMPED, Z].map(upload);
    let mut bounds = bounds(&[(0, &uploads)]);
    bounds.replicas = 2;
    bounds.faults.data_losses = 1;
    if budget == Budget::Full {
        bounds.faults.damages = 1;
    }
    let chain = Chain {
        epochs: true,
        ..chain(2, 2, &held, &variants::stores())
    };
    let mut model = cluster(chain, bounds);
    set_crashes(&mut model, 1);
    let crashes = |model: &Cluster| model.bounds.faults.crashes.into();
    checked(model).parameter_fn("crashes", crashes, |model, count| {
        set_crashes(
            model,
            u8::try_from(count).map_err(|error| error.to_string())?,
        );
        Ok(())
    })
}

/// Sets the maximum number of crashes, and the crash points that are unreachable. A puller resets its interval sets
/// only after its peer has crashed, so interrupting a reset takes a second crash.
fn set_crashes(model: &mut Cluster, count: u8) {
    model.bounds.faults.crashes = count;
    model.bounds.never = match count {
        0 | 1 => &["crash_after_delete", "crash_after_reset"],
        _ => &["crash_after_delete"],
    };
}

/// Returns the model `pullsync/forgeries`. Pages hold two chunks, and a server forges one message.
fn forgeries(_: Budget) -> Cluster {
    let held = [(0, Mode::Upload, X), (0, Mode::Upload, Y)];
    let mut bounds = bounds(&[(0, &[upload(Z)])]);
    bounds.faults.damages = 1;
    let mut chain = chain(3, 2, &held, &variants::forgeries());
    chain.forgeries = FORGERIES;
    cluster(chain, bounds)
}

/// Returns the model `pullsync/uploaders`. Every node uploads, and neighbours upload a common chunk, possibly while it
/// is being fetched. Stores keep epochs. In the full budget, a stream is cut.
fn uploaders(budget: Budget) -> Cluster {
    let held = [(0, Mode::Upload, X), (0, Mode::Upload, Y)];
    let middle = [W, Z].map(upload);
    let mut bounds = bounds(&[(0, &[upload(Z)]), (1, &middle), (2, &[upload(W)])]);
    bounds.never = &["crash_after_delete", "crash_after_reset"];
    if budget == Budget::Full {
        bounds.faults.damages = 1;
    }
    let chain = Chain {
        epochs: true,
        ..chain(3, 2, &held, &variants::uploaders())
    };
    cluster(chain, bounds)
}

/// Returns the model `pullsync/ruids`. The middle node serves two peers. The first peer twice uses the request ID
/// (ruid) of an exchange that the last peer cancels. In the full budget, a node crashes.
fn ruids(budget: Budget) -> Cluster {
    let held = [(1, Mode::Upload, X), (1, Mode::Upload, Y)];
    // The ruid of the last node's first live exchange.
    let ruid = protocol::LIVE | 3;
    let asks = [0, 1].map(|nth| variants::ask(nth, ruid, 1, 4, u64::MAX));
    let mut bounds = bounds(&[(0, &asks), (2, &[EXPIRE])]);
    bounds.never = &["idle", "crash_after_delete", "crash_after_reset"];
    if budget == Budget::Full {
        bounds.faults.crashes = 1;
    }
    cluster(chain(3, 2, &held, &variants::ruids()), bounds)
}

/// Returns the model `pullsync/requests`, with two nodes. The first fails an index scan and sends invalid requests. The
/// second fails to open a stream, and is closed twice.
fn requests(_: Budget) -> Cluster {
    let held = [(0, Mode::Upload, X)];
    let first = [
        Call::Refuse(Failing::Scan),
        variants::ask(0, 7, 257, 1, 2),
        variants::ask(1, 7, 1, 5, 3),
    ];
    let second = [Call::Unreachable, Call::Close, Call::Close];
    let mut bounds = bounds(&[(0, &first), (1, &second)]);
    bounds.replicas = 2;
    bounds.never = &["idle"];
    cluster(chain(2, 1, &held, &variants::requests()), bounds)
}

/// Returns the model `pullsync/removals`. The server deletes its newest chunk, and the puller evicts a chunk.
fn removals(_: Budget) -> Cluster {
    let held = [(0, Mode::Upload, X)];
    let calls = [upload(Z), Call::Delete(Z.address)];
    let mut bounds = bounds(&[(0, &calls), (1, &[Call::Evict(X.address)])]);
    bounds.replicas = 2;
    bounds.never = &["idle"];
    let chain = Chain {
        epochs: true,
        ..chain(2, 1, &held, &variants::removals())
    };
    cluster(chain, bounds)
}

/// The forgeries of a misbehaving server.
const FORGERIES: &[Forgery] = &[
    Forgery::RepeatedHash,
    Forgery::ZeroHash,
    Forgery::TopmostBelow,
    Forgery::TopmostAbove,
    Forgery::TopmostMax,
    Forgery::ShortCursors,
    Forgery::InvalidChunk,
    Forgery::Unsolicited,
];

fn bounds(clients: &[(usize, &[Call])]) -> Bounds {
    Bounds {
        replicas: 3,
        started: true,
        order: Order::Fifo,
        links: Links::InTurn,
        timers: Timers::AfterDelivery,
        clients: ClientProgram::of(clients),
        ..Bounds::default()
    }
}
