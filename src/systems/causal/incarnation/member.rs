//! A node that knows which of its lives it is in.

use bytes::Bytes;
use serde::Serialize;
use thiserror::Error;

use super::Incarnations;
use super::wire::{Greeting, Held, Holdings, Unreadable, Welcome};
use crate::causal::Name;
use crate::causal::clock::Node;
use crate::causal::error::RecoverError;
use crate::causal::message::{Applied, Flushed, Input, Output};
use crate::causal::state::{Settings, State};
use crate::machine::Machine;

/// A node with its incarnations. Whatever it says to a peer begins with a greeting, on each connection.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct Member {
    state: State,
    incarnations: Incarnations,
    /// Peers that welcomed this incarnation on the connection that is open to them, by member.
    welcomed: Vec<bool>,
    /// Peers that ever answered a greeting of this incarnation, by member.
    answered: Vec<bool>,
    /// By member: the incarnation that greeted last.
    speaking: Vec<u64>,
    /// What each member answered since this node learned that it is behind; none unless it is.
    behind: Option<Vec<Answer>>,
    /// The highest own message that anybody was given in this life.
    transferred: u64,
}

/// What a member answered a node that is behind.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
enum Answer {
    /// Nothing yet.
    Awaited,
    /// That it is behind, too.
    EmptyHanded,
    Held {
        /// Its [`Holdings`], as they travelled.
        holdings: Bytes,
        /// The incarnation that it had met.
        met: u64,
    },
}

/// What must be made durable before anything else happens, each atomically.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Save {
    /// All of [`State::disk`] anew, since the node did this.
    Disk(Rejoin),
    /// [`Member::incarnations`].
    Incarnations,
}

/// How a node takes in what others hold. What they hold stands as [`Holdings`] travel.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Rejoin {
    /// In place of its own state, which was lost or set back.
    TakeOver {
        /// Who handed over what.
        peers: Vec<(Node, Bytes)>,
        /// Own messages up to this one are older than the loss.
        common: u64,
    },
    /// Beside its own state: messages that it misses are to be had in no other way.
    Join { holdings: Bytes },
}

/// Why a node cannot go on from what its peers hold.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
#[non_exhaustive]
pub enum TakeOverError {
    /// It already transferred messages under numbers that had been given before.
    #[error(
        "messages up to {transferred} were transferred under numbers that older messages had; \
         the directory was lost or set back, and the first peers that were reached did not know it"
    )]
    Ambiguous {
        /// The last of them.
        transferred: u64,
    },
    /// A message of its former life waits for another that nobody has.
    #[error("own message {seq} waits for a message that no peer has")]
    Missing { seq: u64 },
    /// Nothing can be submitted any more.
    #[error("the clock entry of this node is at its largest value")]
    ClockOverflow,
    /// A peer knows no greetings: it runs a release that hands over nothing.
    #[error("{peer} runs an older release, which hands over nothing")]
    OlderRelease { peer: Name },
    /// A peer hands over something else.
    #[error("what {peer} holds cannot be read: {source}")]
    Unreadable { peer: Name, source: Unreadable },
    /// What results is no state of this node.
    #[error(transparent)]
    Recover(#[from] RecoverError),
}

impl Rejoin {
    /// Whether `peer` handed over the messages of the member `name` up to `last`.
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
    /// As in traces.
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
    /// The node once it has taken in what others hold.
    ///
    /// # Errors
    /// If that is not of this group, or the node cannot go on from it.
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
        // What was just put together has no torn tail and nothing to redo.
        Ok(Self::recover(self.shared_settings(), disk, &mut Vec::new())?.0)
    }
}

impl Member {
    /// Begins another life of a node. Its incarnations are to be made durable before it greets or welcomes
    /// anybody. `incarnation` must never have been used, and is not 0.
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

    /// The node.
    pub const fn state(&self) -> &State {
        &self.state
    }

    /// Its lives.
    pub const fn incarnations(&self) -> &Incarnations {
        &self.incarnations
    }

    /// Whether the node knows that it lost messages, and has not got them back.
    pub const fn is_behind(&self) -> bool {
        self.behind.is_some()
    }

    /// Whether something is to be said to `peer`: a message that it has not confirmed, or a greeting that it never
    /// answered in this life.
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

    /// Whether `peer` is to be greeted before anything else is said to it.
    pub fn must_greet(&self, peer: Node) -> bool {
        match &self.behind {
            None => !self.welcomed[peer.index()] || self.incarnations.owed[peer.index()],
            Some(answers) => answers[peer.index()] == Answer::Awaited,
        }
    }

    /// Whether this incarnation speaks for `peer`: what an earlier one still says comes too late.
    pub fn is_speaking(&self, peer: Node, incarnation: u64) -> bool {
        incarnation != 0 && self.speaking[peer.index()] == incarnation
    }

    /// The answer to an input that the node does not carry out while it is behind: it transfers and applies
    /// nothing. None if it carries the input out.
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

    /// What to say to `peer` first.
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

    /// Answers a greeting. What is to be saved comes before the answer.
    ///
    /// # Errors
    /// If it is none of this group, or its holdings cannot be taken over.
    pub fn greeted(&mut self, greeting: &Greeting) -> Result<(Welcome, Vec<Save>), TakeOverError> {
        let peer = self.peer(&greeting.node)?;
        let present = greeting.incarnations.last().copied().unwrap_or_default();
        if greeting.met != 0 && !self.incarnations.own.contains(&greeting.met) {
            self.fall_behind();
        }
        let met = self.incarnations.met[peer.index()];
        let behind = greeting.is_behind(met, || self.last_of(peer));
        // Until it has caught up nobody speaks for it: not it, and not what is left of its former lives.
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
        // One that is behind counts as met once it has caught up: should it forget that it is, it is told again.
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

    /// Hands `peer` what this node holds, once it is reached, in place of the messages that it has not confirmed: then
    /// they need not be kept. That is to be made durable before they go. False if the peer may be of a release
    /// that cannot take it.
    pub fn owe(&mut self, peer: Node) -> bool {
        let is_known = self.incarnations.met[peer.index()] != 0;
        self.incarnations.owed[peer.index()] |= is_known;
        is_known
    }

    /// The connection to `peer` ended: the next one begins with a greeting.
    pub fn disconnected(&mut self, peer: Node) {
        self.welcomed[peer.index()] = false;
    }

    /// Takes in how `peer` answered the greeting: none if it knows no greetings. What is to be saved comes
    /// before anything else.
    ///
    /// # Errors
    /// If the node is behind and cannot go on from what its peers hold.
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

    /// Goes on from what all peers hold, once all have answered.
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
            // Nobody has anything: the first member begins anew with what it has, and the others follow it.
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
        // Cursors stand at the last message that any peer has.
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

    /// The highest message of `peer` that is here.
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
