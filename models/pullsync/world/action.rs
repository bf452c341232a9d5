//! The steps of a cluster.

use std::fmt::{self, Display};
use std::sync::LazyLock;

use concord_checker::cluster::letter;
use concord_pullsync::Mode;
use concord_pullsync::limits::EPOCHS;
use concord_pullsync::message::Purpose;
use concord_pullsync::process::Opener;
use concord_pullsync::puller::Worker;
use serde::{Deserialize, Serialize};

use super::space::{BINS, FOREIGN_BATCH};

/// The action kinds with their weights. A restart discards all exchanges, so it must be rarer than their steps.
pub(super) const KINDS: &[(&str, u32)] = &[
    ("focus", 300),
    ("deliver", 500),
    ("flush", 900),
    ("settle", 250),
    ("connect", 500),
    ("dial", 100),
    ("identify", 500),
    ("notice", 300),
    ("idle", 200),
    ("retry", 100),
    ("early_retry", 100),
    ("upload", 150),
    ("bulk_upload", 15),
    ("put", 60),
    ("republish", 150),
    ("delete", 60),
    ("evict", 50),
    ("end_eviction", 300),
    ("depth", 40),
    ("close", 10),
    ("reopen", 150),
    ("bad_record", 40),
    ("backup", 50),
    ("restart", 20),
    ("crash", 7),
    ("power_loss", 8),
    ("many_restarts", 4),
    ("restore", 50),
    ("lose_store", 12),
    ("salvage", 33),
    ("store_fault", 300),
    ("refuse", 60),
    ("timeout", 50),
    ("stall", 25),
    ("disconnect", 50),
    ("partition", 15),
    ("forge", 80),
    ("request", 150),
];

/// The kinds of a user's walks, in which a node can also die.
pub(super) static OBSERVED_KINDS: LazyLock<Vec<(&str, u32)>> =
    LazyLock::new(|| [KINDS, &[("die", 5)]].concat());

/// A step. Its first number is the acting or sending node, and the second is that node's peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Action {
    Focus(Focus),
    Call(u8, Call),
    Restart(u8, Restart),
    Reopen(u8),
    /// The end of an outage.
    Resume(u8),
    EndEviction(u8),
    Idle(u8),
    Retry(u8),
    /// A retry before the network is silent, which fairness does not require.
    EarlyRetry(u8),
    Expire(u8),
    Inject(Fault),
    Deliver(u8, u8, Lane),
    Timeout(u8, u8, Lane),
    Refuse(u8, u8),
    Flush(u8, u8),
    Settle(u8, u8),
    Connect(u8, u8),
    /// A connection on which only the first node has identified its peer so far.
    Dial(u8, u8),
    Identify(u8, u8),
    Stall(u8, u8),
    /// A stalled node delivers one chunk after all.
    Trickle(u8, u8),
    Disconnect(u8, u8),
    Notice(u8, u8),
    Partition(u8, u8),
    Join(u8, u8),
    Forge(u8, u8, Forgery),
    Request(u8, u8, Request),
}

/// The part of the cluster whose calls and faults are enabled. Listing all of them would take most of a step's time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Focus {
    Node(u8),
    Environment,
}

/// An event at a running node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Call {
    Upload(u8),
    UploadForeign,
    UploadInvalid,
    UploadZero,
    UploadPaidTwice,
    PutLatest(Mode),
    Restamp(Pick),
    Republish(Pick, Publication),
    UploadSeries(Series),
    /// The deletion of a chunk, followed by the upload of its first version.
    Revert(Pick),
    Delete(Pick),
    /// The deletion of a chunk that damage has destroyed.
    DeleteLost,
    /// The first step of an eviction, in which the peers answer.
    Evict,
    Depth(u8),
    Close,
    Damage(Pick, Damage),
    Mend,
    Snapshot,
    /// A chunk that only a backup keeps, because no peer has pulled it before its deletion.
    Mistake,
}

/// The stamp of a chunk's next payload.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Publication {
    Newer,
    Tied,
    /// A newer stamp of the foreign batch.
    Foreign,
}

/// Several versions of the latest chunk in one upload.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Series {
    Rising,
    /// The last version loses against the first, and another address lies between them.
    Falling,
    /// The last version loses only against the merge of the earlier ones.
    Overtaken,
    /// The last version loses, but differs only in trailing zeros.
    Padded,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Pick {
    Oldest,
    Middle,
    Newest,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Damage {
    Corrupt,
    Missing,
    /// The record does not fit into a message.
    Oversized,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Restart {
    Clean,
    Kill,
    /// A crash after which the node stays down.
    Outage,
    PowerLoss,
    Often,
    AcceptBatch,
    SwapBatch,
    /// A restart as an implementation that sends neither epochs nor fingerprints. Only a script takes it.
    Downgrade,
    Upgrade,
    Backup,
    Restore,
    LoseStore,
    /// A rebuild after [`Loss::OldestChunk`].
    Rebuild,
    Salvage(Loss),
    AcceptLoss,
    /// An outage that never ends.
    Death,
}

/// The records that damage destroys in a store.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Loss {
    OldestChunk,
    OldestChunkAndPlaces,
    OldestChunkAndIndex,
    NewestEntry,
    NewestChunkAndEntry,
    Format,
    LostTable,
}

impl Restart {
    /// The number of restarts after which one more makes a store forget the epoch that its peers know.
    pub(super) const OFTEN: usize = EPOCHS - 1;

    pub(super) fn is_clean(self) -> bool {
        use Restart::*;
        matches!(
            self,
            Clean | Backup | AcceptBatch | SwapBatch | AcceptLoss | Often | Downgrade | Upgrade
        )
    }

    pub(super) fn replaces_store(self) -> bool {
        use Restart::*;
        matches!(self, Restore | LoseStore | Rebuild | Salvage(_))
    }
}

/// The failure of a future operation of any node's store.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) struct Fault {
    pub(super) operation: Operation,
    /// The number of such operations that succeed first.
    pub(super) after: u8,
    /// Whether the node crashes before the operation, instead of getting an error.
    pub(super) crashes: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Operation {
    Has,
    Get,
    Scan,
    ReadCursors,
    ReadEpochs,
    ReadPeerEpoch,
    ReadSet,
    Put,
    Delete,
    Seal,
    ResetSets,
    RemoveSet,
    SavePeerEpoch,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Forgery {
    TopmostBelow,
    TopmostAbove,
    RepeatedHash,
    ZeroHash,
    InvalidChunk,
    Unsolicited,
    Omitted,
    Repeated,
    Overtaken,
    FewerCursors,
    MoreCursors,
    ShortEpochs,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Request {
    BinZero,
    EarlyWant,
    ResetAfterWant,
    CancelledFirst,
    ShortWant,
    InvalidBin,
    InvertedRange,
    EmptyRange,
    OutOfTurn,
    RepeatedCancel,
    RepeatedWant,
    NegativeBin,
}

/// The streams of a link that have one purpose. Unlike a stream's ID, a lane keeps its meaning in a shrunk walk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Lane(pub(super) u8);

impl Lane {
    pub(super) const COUNT: usize = 16;
    const FETCH: Self = Lane(0);
    pub(super) const CANCEL: Self = Lane(1);
    /// The live exchanges in bin 1.
    pub(super) const LIVE: Self = Lane(3);
    pub(super) const REPAIR: Self = Lane(14);
    pub(super) const FOREIGN: Self = Lane(15);

    pub(super) fn has_worker(self) -> bool {
        (Lane::CANCEL.0 + 1..Lane::REPAIR.0).contains(&self.0)
    }

    pub(super) fn of(opener: Opener) -> Self {
        match opener {
            Opener::Repair => Lane::REPAIR,
            Opener::Node(Purpose::Fetch) => Lane::FETCH,
            Opener::Node(Purpose::Cancel { .. }) => Lane::CANCEL,
            Opener::Node(Purpose::Pull { bin, worker, .. }) => {
                // The numbers of bin 0 are taken, so it follows the last bin.
                let bin = if bin == 0 { BINS } else { bin };
                Lane(2 * bin + u8::from(worker == Worker::Live))
            }
        }
    }
}

impl Action {
    pub(super) fn kind(self) -> &'static str {
        match self {
            Action::Call(_, call) => match call {
                Call::Upload(..10) => "upload",
                Call::Upload(_) => "bulk_upload",
                Call::UploadForeign
                | Call::UploadPaidTwice
                | Call::PutLatest(_)
                | Call::Restamp(_) => "put",
                Call::Republish(..) | Call::UploadSeries(_) | Call::Revert(_) => "republish",
                Call::UploadInvalid | Call::UploadZero | Call::Damage(..) | Call::Mend => {
                    "bad_record"
                }
                Call::Delete(_) | Call::DeleteLost => "delete",
                Call::Evict => "evict",
                Call::Depth(_) => "depth",
                Call::Close => "close",
                Call::Snapshot | Call::Mistake => "backup",
            },
            Action::Restart(_, Restart::Often) => "many_restarts",
            Action::Restart(_, Restart::Restore) => "restore",
            Action::Restart(_, Restart::LoseStore) => "lose_store",
            Action::Restart(_, Restart::Rebuild | Restart::Salvage(_)) => "salvage",
            Action::Restart(_, Restart::Kill | Restart::Outage) => "crash",
            Action::Restart(_, Restart::PowerLoss) => "power_loss",
            Action::Restart(_, Restart::Death) => "die",
            Action::Restart(..) => "restart",
            Action::Focus(_) => "focus",
            Action::Reopen(_) | Action::Resume(_) => "reopen",
            Action::EndEviction(_) => "end_eviction",
            Action::Idle(_) => "idle",
            Action::Retry(_) => "retry",
            Action::EarlyRetry(_) => "early_retry",
            Action::Inject(_) => "store_fault",
            Action::Deliver(..) => "deliver",
            Action::Expire(_) | Action::Timeout(..) => "timeout",
            Action::Refuse(..) => "refuse",
            Action::Flush(..) => "flush",
            Action::Settle(..) => "settle",
            Action::Connect(..) => "connect",
            Action::Dial(..) => "dial",
            Action::Identify(..) => "identify",
            Action::Stall(..) | Action::Trickle(..) => "stall",
            Action::Disconnect(..) => "disconnect",
            Action::Notice(..) => "notice",
            Action::Partition(..) | Action::Join(..) => "partition",
            Action::Forge(..) => "forge",
            Action::Request(..) => "request",
        }
    }

    /// Returns whether the action needs no large upload, further version or batch, cached chunk or other depth, and
    /// is no rarer form of another fault.
    pub(super) fn is_ordinary(self) -> bool {
        use Call::*;
        match self {
            Action::Call(_, call) => matches!(
                call,
                Upload(..=4)
                    | UploadInvalid
                    | Delete(_)
                    | Evict
                    | Close
                    | Damage(..)
                    | Mend
                    | Snapshot
            ),
            Action::Restart(_, restart) => !matches!(
                restart,
                Restart::Often
                    | Restart::AcceptBatch
                    | Restart::SwapBatch
                    | Restart::Salvage(Loss::OldestChunkAndIndex)
            ),
            Action::Trickle(..)
            | Action::Request(.., Request::RepeatedWant | Request::NegativeBin) => false,
            _ => true,
        }
    }

    /// Returns the acting node and its peer. A local step has its node twice.
    pub(super) fn nodes(self) -> Option<(u8, u8)> {
        use Action::*;
        match self {
            Focus(_) | Inject(_) => None,
            Call(node, _)
            | Restart(node, _)
            | Reopen(node)
            | Resume(node)
            | EndEviction(node)
            | Idle(node)
            | Retry(node)
            | EarlyRetry(node)
            | Expire(node) => Some((node, node)),
            Deliver(node, peer, _)
            | Timeout(node, peer, _)
            | Refuse(node, peer)
            | Flush(node, peer)
            | Settle(node, peer)
            | Connect(node, peer)
            | Dial(node, peer)
            | Identify(node, peer)
            | Stall(node, peer)
            | Trickle(node, peer)
            | Disconnect(node, peer)
            | Notice(node, peer)
            | Partition(node, peer)
            | Join(node, peer)
            | Forge(node, peer, _)
            | Request(node, peer, _) => Some((node, peer)),
        }
    }
}

impl Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (node, peer) = self.nodes().unwrap_or_default();
        let node = letter(node);
        let peer = letter(peer);
        match self {
            Action::Focus(Focus::Node(node)) => {
                write!(f, "the next calls and restarts happen at {}", letter(*node))
            }
            Action::Focus(Focus::Environment) => {
                write!(f, "the next faults happen in the stores and the network")
            }
            Action::Call(_, call) => write!(f, "{node} {call}"),
            Action::Restart(_, restart) => write!(f, "{node} {restart}"),
            Action::Reopen(_) => write!(f, "{node} ends its shutdown, and restarts"),
            Action::Resume(_) => write!(f, "{node} starts again"),
            Action::EndEviction(_) => write!(f, "{node} evicts the chunks that its peers keep"),
            Action::Idle(_) => write!(f, "{node}'s idle timer fires"),
            Action::Retry(_) | Action::EarlyRetry(_) => write!(f, "{node}'s retry timer fires"),
            Action::Expire(_) => write!(f, "{node} times out in an exchange"),
            Action::Inject(fault) => write!(f, "{fault}"),
            Action::Deliver(.., lane) => {
                write!(f, "{peer} receives {node}'s next message ({lane})")
            }
            Action::Timeout(.., lane) => {
                write!(f, "{node}'s next message to {peer} ({lane}) is lost")
            }
            Action::Refuse(..) => write!(f, "{node} fails to open its streams to {peer}"),
            Action::Flush(..) => write!(f, "{peer} receives all messages in flight from {node}"),
            Action::Settle(..) => {
                write!(f, "{node} and {peer} exchange messages until none is left")
            }
            Action::Connect(..) => write!(f, "{node} and {peer} connect"),
            Action::Dial(..) => {
                write!(f, "{node} connects to {peer}, which has yet to identify it")
            }
            Action::Identify(..) => write!(f, "{node} identifies the process of {peer}"),
            Action::Stall(..) => write!(f, "{node} stops delivering chunks to {peer}"),
            Action::Trickle(..) => write!(
                f,
                "{node} sends {peer} one of the messages that it has withheld"
            ),
            Action::Disconnect(..) => write!(f, "the connection of {node} and {peer} breaks"),
            Action::Notice(..) => {
                write!(f, "{node} notices that a connection to {peer} has broken")
            }
            Action::Partition(..) => write!(f, "the network separates {node} from {peer}"),
            Action::Join(..) => write!(f, "the network lets {node} and {peer} reach each other"),
            Action::Forge(.., forgery) => write!(
                f,
                "{node} tampers with its reply to {peer}, so that {forgery}"
            ),
            Action::Request(.., request) => {
                write!(f, "{node} opens a stream to {peer}, and sends {request}")
            }
        }
    }
}

impl Display for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Call::Upload(1) => write!(f, "receives an upload"),
            Call::Upload(count) => write!(f, "receives {count} uploads"),
            Call::UploadForeign => write!(f, "receives 2 uploads of batch {FOREIGN_BATCH}"),
            Call::UploadInvalid => write!(f, "receives an upload with invalid data"),
            Call::UploadZero => write!(f, "receives an upload with the zero address"),
            Call::PutLatest(Mode::Upload) => write!(f, "receives the latest upload again"),
            Call::PutLatest(Mode::Sync) => {
                write!(f, "stores the latest chunk as if it had pulled it")
            }
            Call::PutLatest(Mode::Cache) => write!(f, "caches the latest chunk"),
            Call::Restamp(pick) => write!(f, "receives its {pick} chunk with another stamp"),
            Call::UploadPaidTwice => write!(f, "receives an upload with stamps of two batches"),
            Call::Republish(pick, stamp) => {
                write!(
                    f,
                    "receives its {pick} chunk with another payload and {stamp}"
                )
            }
            Call::Revert(pick) => write!(
                f,
                "deletes its {pick} chunk, and receives its first version"
            ),
            Call::UploadSeries(_) => {
                write!(f, "receives several versions of the latest chunk at once")
            }
            Call::DeleteLost => write!(f, "deletes a chunk that it has lost"),
            Call::Delete(pick) => write!(f, "deletes its {pick} chunk"),
            Call::Evict => write!(
                f,
                "asks whether it may evict its oldest, middle and newest chunks"
            ),
            Call::Depth(depth) => write!(f, "sets its depth to {depth}"),
            Call::Close => write!(f, "begins to shut down"),
            Call::Damage(pick, damage) => write!(f, "now reads its {pick} chunk as {damage}"),
            Call::Mistake => write!(
                f,
                "receives 4 uploads, is backed up while it runs, and deletes one"
            ),
            Call::Mend => write!(f, "reads its damaged chunk intact again"),
            Call::Snapshot => write!(f, "is backed up while it runs"),
        }
    }
}

impl Display for Restart {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Restart::Clean => "shuts down and restarts",
            Restart::Kill => "crashes and restarts",
            Restart::Outage => "crashes",
            Restart::Death => "dies",
            Restart::PowerLoss => "crashes, and restarts without its unsynced writes",
            Restart::Often => return write!(f, "restarts {} times", Restart::OFTEN),
            Restart::AcceptBatch => {
                return write!(f, "restarts, and now accepts batch {FOREIGN_BATCH} too");
            }
            Restart::SwapBatch => "restarts, and now accepts the other one of the batches 1 and 2",
            Restart::Downgrade => "restarts as an implementation without epochs and fingerprints",
            Restart::Upgrade => "restarts as an implementation with epochs and fingerprints",
            Restart::Backup => "shuts down, is backed up, and restarts",
            Restart::Restore => "restarts from its backup",
            Restart::LoseStore => "restarts with an empty store",
            Restart::Rebuild => return write!(f, "{}", Restart::Salvage(Loss::OldestChunk)),
            Restart::Salvage(loss) => {
                return write!(f, "loses {loss}, rebuilds its store, and restarts");
            }
            Restart::AcceptLoss => "restarts, and gives up its lost chunks",
        })
    }
}

impl Display for Loss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Loss::OldestChunk => "its oldest chunk",
            Loss::OldestChunkAndPlaces => "its oldest chunk and its index by address",
            Loss::OldestChunkAndIndex => "its oldest chunk and its index by ID",
            Loss::NewestEntry => "its cursors and its newest chunk's ID",
            Loss::NewestChunkAndEntry => "its cursors and any trace of its newest chunk",
            Loss::Format => "the record of its store's format",
            Loss::LostTable => "its table of lost chunks",
        })
    }
}

impl Display for Lane {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Lane::FETCH => write!(f, "cursors"),
            Lane::CANCEL => write!(f, "cancel"),
            Lane::REPAIR => write!(f, "repair"),
            Lane::FOREIGN => write!(f, "odd request"),
            Lane(lane) if lane % 2 == 0 => write!(f, "historical, bin {}", lane / 2 % BINS),
            Lane(lane) => write!(f, "live, bin {}", lane / 2 % BINS),
        }
    }
}

impl Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.crashes {
            write!(
                f,
                "some node will crash before its store can {}",
                self.operation
            )?;
        } else {
            write!(f, "some store will fail to {}", self.operation)?;
        }
        match self.after {
            0 => Ok(()),
            1 => write!(f, ", after one such operation has succeeded"),
            count => write!(f, ", after {count} such operations have succeeded"),
        }
    }
}

impl Display for Pick {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Pick::Oldest => "oldest",
            Pick::Middle => "middle",
            Pick::Newest => "newest",
        })
    }
}

impl Display for Publication {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Publication::Newer => "a newer stamp",
            Publication::Tied => "an equally new stamp",
            Publication::Foreign => "a newer stamp of batch 2",
        })
    }
}

impl Display for Damage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Damage::Corrupt => "corrupt",
            Damage::Missing => "missing",
            Damage::Oversized => "too large for a message",
        })
    }
}

impl Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Operation::Has => "look up a chunk",
            Operation::Get => "read a chunk",
            Operation::Scan => "scan a bin",
            Operation::ReadCursors => "read its cursors",
            Operation::ReadEpochs => "read its epochs",
            Operation::ReadPeerEpoch => "read a peer's epoch",
            Operation::ReadSet => "read the sealed IDs of a bin",
            Operation::Put => "write chunks",
            Operation::Delete => "delete a chunk",
            Operation::Seal => "seal IDs",
            Operation::ResetSets => "unseal several bins",
            Operation::RemoveSet => "unseal one bin",
            Operation::SavePeerEpoch => "save a peer's epoch",
        })
    }
}

impl Display for Forgery {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Forgery::TopmostBelow => "the offer ends below the requested IDs",
            Forgery::TopmostAbove => "the offer ends above the requested IDs",
            Forgery::RepeatedHash => "the offer repeats a chunk",
            Forgery::ZeroHash => "the offer has the zero address",
            Forgery::InvalidChunk => "the delivery has invalid data",
            Forgery::Unsolicited => "the delivery has an unwanted chunk",
            Forgery::Omitted => "the delivery is omitted",
            Forgery::Repeated => "the delivery is repeated",
            Forgery::Overtaken => "the next message overtakes the delivery",
            Forgery::FewerCursors => "the ack has too few cursors",
            Forgery::MoreCursors => "the ack has too many cursors",
            Forgery::ShortEpochs => "the ack's epochs have a cursor only for bin 0",
        })
    }
}

impl Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Request::BinZero => "a request for bin 0",
            Request::EarlyWant => "a request whose want does not wait for the offer",
            Request::ResetAfterWant => "a request with an early want, and resets its stream",
            Request::CancelledFirst => "a request that it has already cancelled",
            Request::ShortWant => "a request whose want is too short",
            Request::InvalidBin => "a request for a bin that does not exist",
            Request::InvertedRange => "a request for an inverted range",
            Request::EmptyRange => "a request for an empty range",
            Request::OutOfTurn => "a request that repeats its ruid",
            Request::RepeatedWant => "a request with two early wants",
            Request::NegativeBin => "a request for a negative bin",
            Request::RepeatedCancel => "the same cancel twice",
        })
    }
}
