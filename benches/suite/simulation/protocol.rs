//! The interface through which concord and the controls run the same protocol code.

use serde::Serialize;
use serde::de::DeserializeOwned;

pub(crate) const NODES: usize = 3;
pub(crate) const MAJORITY: usize = NODES / 2 + 1;

/// A seeded bug.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Bug {
    /// Raft: a voter does not compare logs.
    NoLogCheck,
    /// Raft: a candidate counts a vote of an earlier term.
    OldVoteCounts,
    /// Raft: a follower truncates its log even if no entry conflicts.
    AlwaysTruncates,
    /// Raft: a voter compares only the lengths of logs.
    LongestLogWins,
    /// Raft: a follower does not compare the term before the new entries.
    NoPreviousTermCheck,
    /// Raft: a restart forgets the vote.
    VoteNotSaved,
    /// Raft: a leader commits an entry of an earlier term by counting its copies.
    CommitsOldTerm,
    /// Paxos: an acceptor does not raise its promise to a ballot that it accepts.
    AcceptDoesNotPromise,
    /// ABD: a read returns without storing its version at a majority.
    NoWriteBack,
    /// Two-phase commit: a participant that aborts on an inquiry does not log that.
    AbortNotLogged,
    /// Viewstamped Replication: a backup that has missed a view change truncates its log before it has the new one.
    TruncatesBeforeTransfer,
    /// Lease: the holder counts from the arrival of the grants, not from its request.
    LeaseStartsAtGrant,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Timer {
    /// Suspects a failure.
    Timeout,
    /// Sends a heartbeat or a retransmission.
    Tick,
}

impl Timer {
    pub(crate) const ALL: [Timer; 2] = [Timer::Timeout, Timer::Tick];

    /// Returns the duration in milliseconds, given a random number from 0 to 1.
    pub(crate) fn millis(self, jitter: f64) -> f64 {
        match self {
            Timer::Timeout => 150.0 + 150.0 * jitter,
            Timer::Tick => 50.0,
        }
    }
}

/// One node of a protocol. Its default value is a new node.
pub(crate) trait Protocol: Default + 'static {
    const NAME: &str;
    /// Whether the property is that replies never go back to an older version. Otherwise it is [`Protocol::agree`].
    const HAS_VERSIONS: bool = false;
    /// Whether the node reads [`Step::now`]. Only then do its timers have durations under concord.
    const READS_CLOCK: bool = false;

    type Message: Clone + Serialize + DeserializeOwned;
    type View: Serialize + DeserializeOwned;

    /// Handles a call, whose value is unique. A node has at most one open call.
    fn call(&mut self, value: u32, step: &mut Step<Self>);

    fn receive(&mut self, from: usize, message: Self::Message, step: &mut Step<Self>);

    fn fire(&mut self, timer: Timer, step: &mut Step<Self>);

    /// Discards the state that is not on disk.
    fn restart(&mut self, step: &mut Step<Self>);

    /// Returns whether a timer runs in this state.
    fn is_set(&self, timer: Timer) -> bool;

    /// Returns whether a call is worth a step. Only the control `held` gets this hint.
    fn wants_call(&self) -> bool {
        true
    }

    fn view(&self) -> Self::View;

    /// Returns whether the invariant holds for the views of two different nodes.
    fn agree(_one: &Self::View, _other: &Self::View) -> bool {
        true
    }
}

/// Returns whether the views of all running nodes agree.
pub(crate) fn is_safe<P: Protocol>(views: &[Option<P::View>]) -> bool {
    let running = || views.iter().flatten().enumerate();
    running().all(|(node, one)| running().all(|(peer, other)| node == peer || P::agree(one, other)))
}

/// Returns a number above `ballot` that only this node uses.
pub(crate) fn next_ballot(ballot: usize, node: usize) -> usize {
    (ballot / NODES + 1) * NODES + node
}

/// The circumstances and the outputs of one handler.
pub(crate) struct Step<P: Protocol> {
    pub(crate) node: usize,
    /// The node's clock in milliseconds.
    pub(crate) now: f64,
    bug: Option<Bug>,
    pub(crate) sends: Vec<(usize, P::Message)>,
    /// The reply to the open call.
    pub(crate) reply: Option<Reply>,
    /// Whether [`Timer::Timeout`] starts again.
    pub(crate) resets_timeout: bool,
}

/// The version that a call has read or written, if any.
pub(crate) type Reply = Option<usize>;

impl<P: Protocol> Step<P> {
    pub(crate) fn new(node: usize, now: f64, bug: Option<Bug>) -> Self {
        Step {
            node,
            now,
            bug,
            sends: Vec::new(),
            reply: None,
            resets_timeout: false,
        }
    }

    pub(crate) fn has(&self, bug: Bug) -> bool {
        self.bug == Some(bug)
    }

    pub(crate) fn peers(&self) -> impl Iterator<Item = usize> + use<P> {
        let node = self.node;
        (0..NODES).filter(move |peer| *peer != node)
    }

    pub(crate) fn send(&mut self, to: usize, message: P::Message) {
        self.sends.push((to, message));
    }

    pub(crate) fn send_to_peers(&mut self, message: &P::Message) {
        self.peers().for_each(|to| self.send(to, message.clone()));
    }

    /// Sends a message to every node, including this one.
    pub(crate) fn send_to_all(&mut self, message: &P::Message) {
        (0..NODES).for_each(|to| self.send(to, message.clone()));
    }

    pub(crate) fn reply(&mut self, reply: Reply) {
        self.reply = Some(reply);
    }

    /// Returns whether the step has restarted a timer.
    pub(crate) fn resets(&self, timer: Timer) -> bool {
        self.resets_timeout && timer == Timer::Timeout
    }
}
