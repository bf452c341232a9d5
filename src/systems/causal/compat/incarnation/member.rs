//! A node that runs the incarnation handshake (spec 6.8).

use bytes::Bytes;
use concord_base::machine::Machine;
use serde::Serialize;
use thiserror::Error;

use super::Incarnations;
use super::wire::{Greeting, Held, Holdings, Unreadable, Welcome};
use crate::Name;
use crate::Settings;
use crate::clock::Node;
use crate::error::RecoverError;
use crate::message::{Applied, Flushed, Input, Output};
use crate::reference::state::State;

/// A node that runs the incarnation handshake. It starts each outgoing connection with a greeting.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct Member {
    state: State,
    incarnations: Incarnations,
    /// For each member, whether it accepted this node's handshake on the current connection.
    welcomed: Vec<bool>,
    /// For each member, whether it has answered any handshake of this node's current incarnation.
    answered: Vec<bool>,
    /// For each member, the incarnation from its latest handshake, or 0 if its transfers are not accepted.
    speaking: Vec<u64>,
    /// Each member's reply to this node's request for state. `None` unless the node knows that it has lost messages.
    behind: Option<Vec<Answer>>,
    /// The highest sequence number of this node's messages that the current incarnation has sent to any peer.
    transferred: u64,
}

/// A member's reply to a request for its state, sent by a node that has lost messages.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
enum Answer {
    /// The member has not replied yet.
    Awaited,
    /// The member has lost messages too, so it has no state to send.
    EmptyHanded,
    Held {
        /// The member's state snapshot, as encoded [`Holdings`].
        holdings: Bytes,
        /// The latest incarnation of this node that the member knows.
        met: u64,
    },
}

/// State that must be saved atomically and durably before the node continues.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Save {
    /// The whole disk image ([`State::disk`]), which was replaced by adopting the state of peers.
    Disk(Rejoin),
    /// The node's record of incarnations ([`Member::incarnations`]).
    Incarnations,
}

/// A way to adopt the state of peers, given as encoded [`Holdings`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Rejoin {
    /// Replaces the node's own state, which was lost or restored from a backup.
    TakeOver {
        /// Each peer with its encoded state snapshot.
        peers: Vec<(Node, Bytes)>,
        /// The sequence number of the last message that the node submitted before it lost its state.
        common: u64,
    },
    /// Joins a peer's state into the node's own, because the missing messages are no longer available.
    Join { holdings: Bytes },
}

/// Why a node cannot adopt its peers' state.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
#[non_exhaustive]
pub enum TakeOverError {
    /// The node already sent messages with reused sequence numbers.
    #[error(
        "messages up to {transferred} were transferred under numbers that older messages had; \
         the directory was lost or set back, and the first peers that were reached did not know it"
    )]
    Ambiguous {
        /// The highest sequence number sent.
        transferred: u64,
    },
    /// A message of an earlier incarnation depends on a message that no peer has.
    #[error("own message {seq} waits for a message that no peer has")]
    Missing { seq: u64 },
    /// The node's own clock entry is at its maximum.
    #[error("the clock entry of this node is at its largest value")]
    ClockOverflow,
    /// A peer runs a release without greetings, so it cannot send its state.
    #[error("{peer} runs an older release, which cannot transfer its state")]
    OlderRelease { peer: Name },
    /// A peer's state snapshot is invalid.
    #[error("cannot decode the state that {peer} sent: {source}")]
    Unreadable { peer: Name, source: Unreadable },
    /// The state that results from the peers' snapshots is invalid for this node.
    #[error(transparent)]
    Recover(#[from] RecoverError),
}

impl Rejoin {
    /// Returns whether the state snapshot from `peer` includes the messages of member `name` up to `last`.
    fn has(&self, peer: Node, name: &str, last: u64) -> bool {
        let Self::TakeOver { peers, .. } = self else {
            return false;
        };
        let held = peers.iter().find(|(holder, _)| *holder == peer);
        let held = held.and_then(|(_, bytes)| Holdings::from_bytes(bytes).ok());
        held.is_some_and(|held| held.clock.get(name).is_some_and(|entry| *entry >= last))
    }
}

impl TakeOverError {
    /// Returns the error code used in traces.
    pub const fn code(&self) -> &'static str {
        match self {
            Self::Ambiguous { .. } => "ambiguous_messages",
            Self::Missing { .. } => "missing_message",
            Self::ClockOverflow => "clock_overflow",
            Self::OlderRelease { .. } | Self::Unreadable { .. } => "unreadable_holdings",
            Self::Recover(_) => "unrecoverable",
        }
    }
}

impl State {
    /// Returns this node's state after it adopts the peers' state snapshots in `rejoin`.
    ///
    /// # Errors
    /// If a snapshot is from another group, or cannot be adopted.
    pub fn rejoined(&self, rejoin: &Rejoin) -> Result<Self, TakeOverError> {
        let settings = self.settings();
        let read = |peer: Option<Node>, bytes: &Bytes| -> Result<Held, TakeOverError> {
            let holdings = Holdings::from_bytes(bytes);
            let held = holdings.and_then(|holdings| holdings.read(settings));
            held.map_err(|source| {
                let peer = peer.map_or_else(
                    || Name::new("a peer"),
                    |peer| settings.group.name(peer).clone(),
                );
                TakeOverError::Unreadable { peer, source }
            })
        };
        let disk = match rejoin {
            Rejoin::TakeOver { peers, common } => {
                let peers = peers.iter();
                let held = peers.map(|(peer, bytes)| Ok((*peer, read(Some(*peer), bytes)?)));
                let held: Vec<(Node, Held)> = held.collect::<Result<_, TakeOverError>>()?;
                self.taken_over(&held, *common)?
            }
            Rejoin::Join { holdings } => self.joined(&read(None, holdings)?)?,
        };
        // A newly built disk has no torn tail and nothing to redo.
        Ok(Self::recover(self.shared_settings(), disk, &mut Vec::new())?.0)
    }
}

impl Member {
    /// Starts an incarnation, whose number must be nonzero and never used before. Save the node's incarnations durably
    /// before it sends or answers a greeting.
    pub fn new(state: State, mut incarnations: Incarnations, incarnation: u64) -> Self {
        let settings = state.settings();
        let members = settings.group.size();
        let last = state.record().clock.get(settings.me);
        incarnations.begin(incarnation, last);
        Self {
            state,
            incarnations,
            welcomed: vec![false; members],
            answered: vec![false; members],
            speaking: vec![0; members],
            behind: None,
            transferred: 0,
        }
    }

    /// Returns the node's state.
    pub const fn state(&self) -> &State {
        &self.state
    }

    /// Returns the record of the node's own incarnations, and of its peers' latest known ones.
    pub const fn incarnations(&self) -> &Incarnations {
        &self.incarnations
    }

    /// Returns whether the node knows that it lost messages and has not yet recovered them.
    pub const fn is_behind(&self) -> bool {
        self.behind.is_some()
    }

    /// Returns whether there is anything to send to `peer`: an unconfirmed message, or a greeting that it has not
    /// answered for this incarnation.
    pub fn has_news(&self, peer: Node) -> bool {
        let record = self.state.record();
        let is_unsent = record.cursors.get(peer) < record.clock.get(self.settings().me);
        match self.behind {
            None => {
                is_unsent || self.incarnations.owed[peer.index()] || !self.answered[peer.index()]
            }
            Some(_) => self.must_greet(peer),
        }
    }

    /// Returns whether the next request to `peer` must be a greeting (handshake request).
    pub fn must_greet(&self, peer: Node) -> bool {
        match &self.behind {
            None => !self.welcomed[peer.index()] || self.incarnations.owed[peer.index()],
            Some(answers) => answers[peer.index()] == Answer::Awaited,
        }
    }

    /// Returns whether `incarnation` is the current one of `peer`. Transfers from earlier ones are stale.
    pub fn is_speaking(&self, peer: Node, incarnation: u64) -> bool {
        incarnation != 0 && self.speaking[peer.index()] == incarnation
    }

    /// Returns the empty answer to a flush or apply input while the node has lost messages and must neither send nor
    /// deliver. Returns `None` if the input is to be executed.
    pub fn held_back(&self, input: &Input) -> Option<Output> {
        if !self.is_behind() {
            return None;
        }
        let record = self.state.record();
        match input {
            Input::Flush { peer } if self.settings().is_peer(*peer) => {
                let upto = record.cursors.get(*peer);
                let wire = Vec::new();
                Some(Output::Flushed(Ok(Flushed { upto, wire })))
            }
            Input::Apply { .. } => Some(Output::Applied(Ok(Applied {
                applied: Vec::new(),
                purged: 0,
                log: self.state.received().count(),
                clock: record.clock.clone(),
            }))),
            _ => None,
        }
    }

    /// Returns the greeting (handshake request) to send to `peer`.
    pub fn greeting(&self, peer: Node) -> Greeting {
        let owes = self.incarnations.owed[peer.index()] && !self.is_behind();
        let settings = self.settings();
        Greeting {
            node: settings.group.name(settings.me).to_string(),
            incarnations: self.incarnations.own.clone(),
            met: self.incarnations.met[peer.index()],
            asks: self.is_behind(),
            holdings: owes.then(|| self.state.holdings()),
            given: match owes {
                true => self.last_own(),
                false => self.transferred.max(self.incarnations.common),
            },
        }
    }

    /// Answers a peer's greeting (handshake request). Perform the returned saves before sending the answer.
    ///
    /// # Errors
    /// If the greeting is from another group, or its state snapshot cannot be adopted.
    pub fn greeted(&mut self, greeting: &Greeting) -> Result<(Welcome, Vec<Save>), TakeOverError> {
        let peer = self.peer(&greeting.node)?;
        let present = greeting.incarnations.last().copied().unwrap_or_default();
        if greeting.met != 0 && !self.incarnations.own.contains(&greeting.met) {
            self.fall_behind();
        }
        let met = self.incarnations.met[peer.index()];
        let behind = greeting.is_behind(met, || self.last_of(peer));
        // Until the peer has caught up, accept transfers from none of its incarnations.
        let speaks = !behind && !greeting.asks;
        self.speaking[peer.index()] = if speaks { present } else { 0 };
        let mut saves = Vec::new();
        let mut took_over = false;
        if let Some(holdings) = &greeting.holdings
            && !self.is_behind()
        {
            let holdings = holdings.to_bytes();
            let rejoin = Rejoin::Join { holdings };
            self.state = self.state.rejoined(&rejoin)?;
            saves.push(Save::Disk(rejoin));
            took_over = true;
        }
        // Record a peer as met only once it has caught up. If it forgets that it is behind, it is then told again.
        if speaks && met != present {
            self.incarnations.meet(peer, present);
            saves.push(Save::Incarnations);
        }
        let hands_over = !speaks && !self.is_behind();
        if hands_over {
            self.transferred = self.last_own();
        }
        let welcome = Welcome {
            incarnation: self.incarnations.present(),
            met,
            behind,
            empty_handed: self.is_behind(),
            holdings: hands_over.then(|| self.state.holdings()),
            took_over,
        };
        Ok((welcome, saves))
    }

    /// Schedules a state snapshot for `peer` in place of the messages that it has not confirmed. They can be dropped
    /// once the incarnations are saved durably. Returns false if the peer's release may not accept snapshots.
    pub fn owe(&mut self, peer: Node) -> bool {
        let is_known = self.incarnations.met[peer.index()] != 0;
        self.incarnations.owed[peer.index()] |= is_known;
        is_known
    }

    /// Records that the connection to `peer` closed. The next one starts with a greeting.
    pub fn disconnected(&mut self, peer: Node) {
        self.welcomed[peer.index()] = false;
    }

    /// Handles the handshake reply of `peer`, which is `None` if the peer does not support the handshake. Perform the
    /// returned saves before continuing.
    ///
    /// # Errors
    /// If the node has lost messages and cannot adopt its peers' state.
    pub fn welcomed(
        &mut self,
        peer: Node,
        welcome: Option<&Welcome>,
    ) -> Result<Vec<Save>, TakeOverError> {
        self.answered[peer.index()] = true;
        let Some(welcome) = welcome else {
            if self.is_behind() {
                let peer = self.settings().group.name(peer).clone();
                return Err(TakeOverError::OlderRelease { peer });
            }
            self.welcomed[peer.index()] = true;
            let is_first = !std::mem::replace(&mut self.incarnations.welcomed, true);
            return Ok(Vec::from_iter(is_first.then_some(Save::Incarnations)));
        };
        if welcome.behind && !self.is_behind() {
            self.fall_behind();
        }
        if let Some(answers) = &mut self.behind {
            answers[peer.index()] = match &welcome.holdings {
                Some(holdings) => Answer::Held {
                    holdings: holdings.to_bytes(),
                    met: welcome.met,
                },
                None if welcome.empty_handed => Answer::EmptyHanded,
                None => Answer::Awaited,
            };
            return self.take_over();
        }
        let before = self.incarnations.clone();
        if !welcome.empty_handed {
            self.incarnations.meet(peer, welcome.incarnation);
        }
        self.incarnations.welcomed = true;
        if welcome.took_over {
            self.transferred = self.last_own();
            self.incarnations.owed[peer.index()] = false;
        }
        self.welcomed[peer.index()] = true;
        let changed = before != self.incarnations;
        Ok(Vec::from_iter(changed.then_some(Save::Incarnations)))
    }

    /// Adopts the peers' state once all have replied.
    fn take_over(&mut self) -> Result<Vec<Save>, TakeOverError> {
        let Some(answers) = &self.behind else {
            return Ok(Vec::new());
        };
        let me = self.settings().me;
        let name = self.settings().group.name(me).clone();
        let peers: Vec<Node> = self.settings().group.peers(me).collect();
        if peers
            .iter()
            .any(|peer| answers[peer.index()] == Answer::Awaited)
        {
            return Ok(Vec::new());
        }
        let held = peers
            .iter()
            .filter_map(|peer| match &answers[peer.index()] {
                Answer::Held { holdings, met } => Some((*peer, holdings.clone(), *met)),
                _ => None,
            });
        let held: Vec<(Node, Bytes, u64)> = held.collect();
        if held.is_empty() {
            // All members are behind. The first one restarts from its own state, and the others adopt it.
            self.behind = (me != Node(0)).then(|| vec![Answer::Awaited; self.welcomed.len()]);
            return Ok(Vec::new());
        }
        let common = self.incarnations.common;
        if self.transferred > common {
            let transferred = self.transferred;
            return Err(TakeOverError::Ambiguous { transferred });
        }
        let lives: Vec<u64> = held.iter().map(|(_, _, met)| *met).collect();
        let from = held.into_iter().map(|(peer, holdings, _)| (peer, holdings));
        let rejoin = Rejoin::TakeOver {
            peers: from.collect(),
            common,
        };
        self.state = self.state.rejoined(&rejoin)?;
        // The cursors are at the last message that any peer has.
        let last = self.state.record().cursors.get(peers[0]);
        self.incarnations.recall(lives);
        self.incarnations.common = last;
        for peer in peers {
            self.incarnations.owed[peer.index()] = !rejoin.has(peer, &name, last);
        }
        self.behind = None;
        self.answered.fill(false);
        Ok(vec![Save::Disk(rejoin), Save::Incarnations])
    }

    fn last_own(&self) -> u64 {
        self.state.record().clock.get(self.settings().me)
    }

    /// Returns the highest sequence number received or delivered from `peer`.
    fn last_of(&self, peer: Node) -> u64 {
        let received = self.state.received().map(|entry| &entry.message);
        let received = received.filter(|message| message.sender == peer);
        let received = received.map(|message| message.seq()).max();
        let delivered = self.state.record().clock.get(peer);
        delivered.max(received.unwrap_or_default())
    }

    fn fall_behind(&mut self) {
        if self.behind.is_none() {
            self.behind = Some(vec![Answer::Awaited; self.welcomed.len()]);
            self.welcomed.fill(false);
        }
    }

    fn peer(&self, name: &str) -> Result<Node, TakeOverError> {
        let node = self.settings().group.node(name);
        let node = node.filter(|node| self.settings().is_peer(*node));
        node.ok_or_else(|| TakeOverError::Unreadable {
            peer: name.into(),
            source: Unreadable::Member(name.to_owned()),
        })
    }

    fn settings(&self) -> &Settings {
        self.state.settings()
    }
}

impl Machine for Member {
    type Input = Input;
    type Output = Output;

    fn step(&mut self, input: Input, outputs: &mut Vec<Output>) {
        if let Some(answer) = self.held_back(&input) {
            return outputs.push(answer);
        }
        self.state.step(input, outputs);
        if let Some(Output::Flushed(Ok(flushed))) = outputs.last()
            && !flushed.wire.is_empty()
        {
            self.transferred = self.transferred.max(flushed.upto);
        }
    }
}
