//! The steps of the world.

use std::fmt::{self, Display};
use std::sync::LazyLock;

use concord_checker::cluster::letter;
use concord_model_harness::violation::joined;
use concord_search::readable::counted;
use serde::{Deserialize, Serialize};

use super::calls::{Element, Operation};
use super::journal::{Damage, Tear};

/// The action kinds of the walks, with their weights. The faults of a disk are enabled only while its host is down.
pub(super) const KINDS: &[(&str, u32)] = &[
    ("select", 50),
    ("aim", 12),
    ("create", 50),
    ("delete", 25),
    ("append", 40),
    ("expunge", 25),
    ("store", 25),
    ("send", 25),
    ("send_opaque", 5),
    ("exchange", 120),
    ("request", 120),
    ("deliver", 260),
    ("deliver_late", 8),
    ("deliver_stray", 25),
    ("malformed", 2),
    ("disconnect", 12),
    ("duplicate", 12),
    ("cut", 8),
    ("heal", 4),
    ("expire", 2),
    ("checkpoint", 4),
    ("interrupt_checkpoint", 5),
    ("close", 4),
    ("crash", 12),
    ("restart", 20),
    ("fork", 12),
    ("fail_sync", 10),
    ("fail_operation", 8),
    ("start", 160),
    ("lose_power", 60),
    ("tear", 100),
    ("scan_copies", 20),
    ("damage", 70),
    ("lose_checkpoint", 15),
    ("lose_disk", 25),
    ("backup", 15),
    ("restore", 70),
    ("clone", 3),
    ("accept_loss", 20),
    ("die", 3),
];

/// The kinds of a user's walks. The faults of a disk also strike running hosts there, so they are drawn less often.
pub(super) static OBSERVED_KINDS: LazyLock<Vec<(&str, u32)>> = LazyLock::new(|| {
    let own = [
        ("lose_power", 8),
        ("tear", 10),
        ("damage", 8),
        ("lose_checkpoint", 2),
        ("lose_disk", 4),
        ("restore", 10),
        ("die", 1),
    ];
    [KINDS, &own].concat()
});

/// The number of the host that runs a second process under some member's name.
pub(super) const CLONE: usize = super::ledger::MAX_MEMBERS;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Action {
    /// Chooses the element of the following calls, so that concurrent calls often conflict.
    Select(Element),
    /// Chooses the number of operations on files that precede the following failures. One choice for all hosts keeps
    /// the list of actions short.
    Aim(u8),
    Host(usize, HostStep),
    /// A step on the connection that the first host dials to the second.
    Link(usize, usize, LinkStep),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum HostStep {
    /// A call on the selected element.
    Call(Operation),
    CallOn(Operation, Element),
    /// Discards the transfers of silent peers.
    Expire,
    Checkpoint,
    /// Begins a checkpoint that fails at the aimed operation.
    InterruptCheckpoint,
    InterruptCheckpointAfter(u8),
    Close,
    Crash,
    /// A crash, a start and a call. Such shortcuts make histories with many incarnations common.
    Restart,
    /// A restart from the backup, or else from an empty disk.
    Fork,
    FailSync,
    /// Lets the aimed operation fail, counted from now on.
    FailOperation,
    FailAfter(u8),
    /// Lets the environment refuse the next write.
    FailEnvironment,
    Start,
    /// A start whose disk fails after this number of operations.
    InterruptStartAfter(u8),
    /// Undoes the unsynced changes that the bits select.
    LosePower(u8),
    /// Tears the journal entry that has this number of later ones.
    Tear(usize, Tear),
    /// Damages the journal entry that has this number of later ones.
    Damage(usize, Damage),
    ScanCopies,
    /// Like `ScanCopies`, but with every layout of the copied entries.
    ScanAllCopies,
    /// Checks a fixed sample that depends on no state, so only one script takes this step.
    TryRareInputs,
    LoseCheckpoint,
    LoseDisk,
    Backup,
    Restore,
    Clone,
    AcceptLoss,
    Die,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum LinkStep {
    /// A request with all its answers, which keeps walks short.
    Exchange,
    /// An exchange over connections that each break after one piece, while the listener's own connection is broken.
    WeakExchange,
    /// An exchange in which a whole period of expiry passes during each round trip.
    SlowExchange,
    Request,
    DeliverRequest,
    DeliverReply,
    /// Delivers a reply so late that the window shrinks.
    DeliverLateReply,
    DeliverStray,
    Malformed,
    Duplicate,
    /// Breaks the connection. Its packet may still arrive.
    Disconnect,
    /// Breaks the connection, and loses its packet.
    Lose,
    Cut,
    Heal,
}

impl HostStep {
    /// Returns whether this is a fault of the disk or the machine, which kills a running process first.
    pub(super) fn needs_stop(self) -> bool {
        use HostStep::*;
        matches!(
            self,
            LosePower(_) | Tear(..) | Damage(..) | LoseCheckpoint | LoseDisk | Restore | Die
        )
    }
}

/// The lane of the steps that need no running process, such as a backup.
pub(super) const OPERATOR: &str = "operator";
/// The lane of the faults of connections.
pub(super) const NETWORK: &str = "network";

/// Returns the name of a host, which is also that of its lane.
pub(super) fn host_name(host: usize) -> impl Display {
    fmt::from_fn(move |f| match host {
        CLONE => f.write_str("clone"),
        _ => letter(host as u8).fmt(f),
    })
}

impl Action {
    pub(super) fn kind(self) -> &'static str {
        match self {
            Self::Select(_) => "select",
            Self::Aim(_) => "aim",
            Self::Host(_, step) => match step {
                HostStep::Call(operation) | HostStep::CallOn(operation, _) => operation.name(),
                HostStep::Checkpoint => "checkpoint",
                HostStep::Expire => "expire",
                HostStep::InterruptCheckpoint | HostStep::InterruptCheckpointAfter(_) => {
                    "interrupt_checkpoint"
                }
                HostStep::Close => "close",
                HostStep::FailOperation | HostStep::FailAfter(_) => "fail_operation",
                HostStep::FailEnvironment => "fail_environment",
                HostStep::InterruptStartAfter(_) => "interrupt_start",
                HostStep::LosePower(_) => "lose_power",
                HostStep::Crash => "crash",
                HostStep::FailSync => "fail_sync",
                HostStep::Start => "start",
                HostStep::Tear(..) => "tear",
                HostStep::Damage(..) => "damage",
                HostStep::LoseCheckpoint => "lose_checkpoint",
                HostStep::ScanCopies | HostStep::ScanAllCopies => "scan_copies",
                HostStep::TryRareInputs => "malformed",
                HostStep::Restart => "restart",
                HostStep::Fork => "fork",
                HostStep::LoseDisk => "lose_disk",
                HostStep::Backup => "backup",
                HostStep::Restore => "restore",
                HostStep::Clone => "clone",
                HostStep::AcceptLoss => "accept_loss",
                HostStep::Die => "die",
            },
            Self::Link(_, _, step) => match step {
                LinkStep::Exchange => "exchange",
                LinkStep::WeakExchange => "weak_exchange",
                LinkStep::SlowExchange => "expire",
                LinkStep::Request => "request",
                LinkStep::DeliverRequest | LinkStep::DeliverReply => "deliver",
                LinkStep::DeliverLateReply => "deliver_late",
                LinkStep::DeliverStray => "deliver_stray",
                LinkStep::Malformed => "malformed",
                LinkStep::Duplicate => "duplicate",
                LinkStep::Disconnect => "disconnect",
                LinkStep::Lose => "lose",
                LinkStep::Cut => "cut",
                LinkStep::Heal => "heal",
            },
        }
    }
}

impl Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Select(element) => write!(f, "later calls concern {element}"),
            Self::Aim(count) => write!(f, "later disk failures come after {}", operations(count)),
            Self::Host(host, step) => step.describe(&host_name(host), f),
            Self::Link(dialer, listener, step) => {
                let dialer = host_name(dialer);
                let listener = host_name(listener);
                let link = format_args!("the connection from {dialer} to {listener}");
                match step {
                    LinkStep::Exchange => write!(f, "{dialer} exchanges updates with {listener}"),
                    LinkStep::WeakExchange => write!(
                        f,
                        "{dialer} exchanges updates with {listener} over connections that each break after one piece"
                    ),
                    LinkStep::SlowExchange => write!(
                        f,
                        "{dialer} exchanges updates with {listener} so slowly that both look for silent peers after each reply"
                    ),
                    LinkStep::Request => write!(f, "{dialer} sends a request to {listener}"),
                    LinkStep::DeliverRequest => {
                        write!(f, "{listener} receives the request of {dialer}")
                    }
                    LinkStep::DeliverReply => {
                        write!(f, "{dialer} receives the reply of {listener}")
                    }
                    LinkStep::DeliverLateReply => {
                        write!(f, "{dialer} receives the reply of {listener} late")
                    }
                    LinkStep::DeliverStray => write!(f, "an old packet of {link} arrives"),
                    LinkStep::Malformed => {
                        write!(
                            f,
                            "{NETWORK} delivers malformed copies of the packet on {link}"
                        )
                    }
                    LinkStep::Duplicate => write!(f, "{NETWORK} duplicates the packet on {link}"),
                    LinkStep::Disconnect => write!(f, "{NETWORK} breaks {link}"),
                    LinkStep::Lose => write!(f, "{NETWORK} breaks {link} and loses its packet"),
                    LinkStep::Cut => write!(f, "{NETWORK} no longer lets {dialer} dial {listener}"),
                    LinkStep::Heal => write!(f, "{NETWORK} lets {dialer} dial {listener} again"),
                }
            }
        }
    }
}

fn operations(count: u8) -> String {
    counted(count.into(), "operation")
}

impl HostStep {
    fn describe(self, host: &dyn Display, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let failing = |count| format!("a disk that fails after {}", operations(count));
        let entry = |age: usize| format!("entry {} from the end of its journal", age + 1);
        let text = match self {
            Self::Backup => return write!(f, "{OPERATOR} backs up the disk of {host}"),
            Self::Clone => {
                let clone = host_name(CLONE);
                return write!(f, "{OPERATOR} copies {host} to a second host, {clone}");
            }
            Self::ScanCopies | Self::ScanAllCopies => {
                return write!(
                    f,
                    "{OPERATOR} recovers torn and damaged copies of the files of {host}"
                );
            }
            Self::TryRareInputs => return write!(f, "{OPERATOR} gives new replicas rare inputs"),
            Self::Call(operation) => &format!("gets the call `{}`", operation.name()),
            Self::CallOn(operation, element) => &format!("is asked to {}", operation.text(element)),
            Self::InterruptCheckpointAfter(count) => {
                &format!("writes a checkpoint on {}", failing(count))
            }
            Self::InterruptStartAfter(count) => &format!("starts on {}", failing(count)),
            Self::FailAfter(count) => &format!("has {}", failing(count)),
            Self::Tear(age, tear) => {
                &format!("loses power, so that {} {}", entry(age), tear.text())
            }
            Self::Damage(age, damage) => {
                &format!("is damaged, so that {} {}", entry(age), damage.text())
            }
            Self::InterruptCheckpoint => "writes a checkpoint on a failing disk",
            Self::FailOperation => "has a failing disk",
            Self::LosePower(u8::MAX) => "loses power and all unsynced changes",
            Self::LosePower(mask) => {
                let lost = joined((1..=8).filter(|nth| mask.rotate_left(*nth) & 1 == 1), ", ");
                &format!("loses power and the unsynced changes {lost} of every 8")
            }
            Self::Expire => "discards the transfers of silent peers",
            Self::Close => "shuts down",
            Self::Checkpoint => "writes a checkpoint",
            Self::Crash => "crashes",
            Self::FailSync => "will crash after its next append",
            Self::FailEnvironment => "will fail to record its next write",
            Self::Start => "starts",
            Self::LoseCheckpoint => "loses its checkpoint",
            Self::Restart => "crashes, restarts and is asked to add an element",
            Self::Fork => {
                "crashes, restarts from its backup or an empty disk, and is asked to add an element"
            }
            Self::LoseDisk => "loses its disk",
            Self::Restore => "is restored from its backup",
            Self::AcceptLoss => "restarts to end its repair by accepting the loss",
            Self::Die => "stays down forever",
        };
        write!(f, "{host} {text}")
    }
}
