//! Replays one node's log, and collects the events to check against the other logs.
//!
//! A step's effects are read from the core, because a step that a crash interrupts has no result.

use std::io::{self, BufRead, Seek};
use std::sync::Arc;

use bytes::Bytes;
use concord_trace::{Answer, Flaw, Interpreter, Replayed};

use super::history::{Effect, History, Line, Submission, dot_of};
use crate::process::migration::Annotation;
use crate::replay::interpreter::call::Call;
use crate::replay::interpreter::node::{Core, Nodes};
use crate::replay::interpreter::{Op, Replay, Step, Words, replica};
use crate::replay::reference::log::framed_record;
use crate::replay::{Dot, Input, Message, Rejoin, Request, State};
use crate::replica::{BACKLOG, PlainMessage, Replica, Update};
use crate::{Clock, FramedRequest, Node};

/// Replays a log like [`replay`](crate::replay::replay()), and also returns its history if a member takes
/// a step in it. `file` names the log in findings.
///
/// # Errors
/// If reading `source` fails.
pub fn replay(file: &str, source: impl BufRead + Seek) -> io::Result<(Replayed, Option<History>)> {
    let mut recorder = None;
    let replayed = concord_trace::replay(source, |words: &Words| {
        Ok(Recording {
            file,
            words: words.clone(),
            replay: Replay(Nodes::new(words)),
            line: 1,
            recorder: &mut recorder,
        })
    })?;
    let history = recorder.map(|Recorder { mut history, .. }| {
        history.is_closed &= !replayed.is_incomplete();
        history
    });
    Ok((replayed, history))
}

struct Recording<'a> {
    file: &'a str,
    words: Words,
    replay: Replay,
    line: Line,
    recorder: &'a mut Option<Recorder>,
}

impl Interpreter for Recording<'_> {
    type Vocabulary = Words;

    fn set_line(&mut self, line: Line) {
        self.line = line;
    }

    fn perform(&mut self, step: Step) -> Result<Answer, Flaw> {
        let Step(Op::Node {
            node: Some(node),
            call,
        }) = step
        else {
            return self.replay.perform(step);
        };
        let recorder = self.recorder.get_or_insert_with(|| Recorder {
            history: History::new(self.file, &self.words, node),
            offsets: vec![0],
            given_up: None,
            has_transferred: false,
        });
        recorder.history.last_line = self.line;
        let Replay(nodes) = &mut self.replay;
        let before = nodes.core(node).map(|core| PreState::of(core, &call));
        let answer = nodes.call(node, call.clone());
        if node != recorder.history.node {
            recorder.history.other_node.get_or_insert((self.line, node));
        } else if let Answer::Returns(_) = answer {
            recorder.step(call, before, nodes.core(node));
        }
        Ok(answer)
    }
}

/// The parts of a node's state before a step from which the step's new messages and acknowledgements are derived.
#[derive(Default)]
struct PreState {
    sent: usize,
    received: usize,
    cursors: Option<Clock>,
    own: u64,
    /// The message that the step submits if it takes effect. Set only for a replica.
    draft: Option<Arc<Message>>,
}

impl PreState {
    fn of(core: Core<'_>, call: &Call) -> Self {
        match core {
            Core::State(state) => Self {
                sent: state.sent.len(),
                received: state.disk().receive_log.len(),
                cursors: Some(state.record().cursors.clone()),
                ..Self::default()
            },
            Core::Replica(replica) => Self {
                own: core.clock().get(replica.settings().me),
                draft: request_of(call)
                    .and_then(|it| replica.preview(it))
                    .map(|message| Arc::new(message.into())),
                ..Self::default()
            },
        }
    }
}

fn request_of(call: &Call) -> Option<&FramedRequest> {
    match call {
        Call::Input(Input::Submit(Request::Framed(request))) => Some(request),
        Call::Crash { during, .. } => request_of(during.as_ref()?),
        _ => None,
    }
}

struct Recorder {
    history: History,
    /// The cumulative bytes appended to the send log: 0, then one total per record.
    offsets: Vec<usize>,
    /// The node's last sequence number when its send log exceeded [`BACKLOG`]. An ack of that number only drops the
    /// backlog.
    given_up: Option<u64>,
    has_transferred: bool,
}

impl Recorder {
    fn step(&mut self, call: Call, before: Option<PreState>, after: Option<Core<'_>>) {
        match (before, after) {
            (before, Some(Core::Replica(replica))) => {
                self.replica_call(&call, &before.unwrap_or_default(), replica);
            }
            (Some(before), Some(Core::State(state))) => self.call(&call, &before, state),
            // Recovered from a copy, whose send log is back.
            (None, Some(Core::State(state))) => self.submitted(state, 0),
            // The directory is lost.
            (_, None) => {
                self.history.clocks.clear();
                self.history.is_provisional = true;
            }
        }
        let history = &mut self.history;
        if let Some(clock) = after.map(Core::clock)
            && history.clocks.last().is_none_or(|(_, last)| last != clock)
        {
            history.clocks.push((history.last_line, clock.clone()));
        }
        history.is_closed = matches!(call, Call::Shutdown);
        if !matches!(
            call,
            Call::Look(_) | Call::Holdings | Call::Input(Input::Flush { .. })
        ) {
            history.calls.push((history.last_line, call));
        }
    }

    fn call(&mut self, call: &Call, before: &PreState, state: &State) {
        match call {
            Call::Input(Input::Submit(_)) => self.submitted(state, before.sent),
            Call::Input(Input::Flush { peer }) => self.flushed(state, *peer),
            Call::Input(Input::Receive { wire }) => self.received(before, state, wire),
            Call::Input(Input::Ack { peer, .. }) => self.acked(before, state, *peer),
            Call::Crash {
                during: Some(call), ..
            } => self.call(call, before, state),
            Call::Rejoin(Rejoin::TakeOver { .. }) => self.took_over(state),
            Call::Rejoin(Rejoin::Join { .. }) => self.rejoined(state),
            _ => {}
        }
    }

    fn replica_call(&mut self, call: &Call, before: &PreState, replica: &Replica) {
        let store = replica.store();
        let history = &mut self.history;
        match call {
            // Numbers no longer change after a loss.
            Call::Start(_) => history.is_provisional = false,
            Call::Restore(_) => {
                history.clocks.clear();
                history.before.merge(store.clock());
                // A migrated directory may hold messages whose receipt a crash kept out of the trace.
                for id in store.waiting() {
                    let (node, seq) = (id.member, id.seq);
                    history
                        .stored
                        .entry(Dot { node, seq })
                        .or_insert(history.last_line);
                }
            }
            Call::Input(Input::Submit(_)) => {
                if let Some(message) = &before.draft {
                    self.add_submission(Arc::clone(message));
                }
            }
            Call::Update(wire) => {
                if let Ok(update) = Update::from_bytes(wire) {
                    self.updated(before, replica, &update);
                }
            }
            Call::Crash {
                point,
                during: Some(call),
            } if replica::survives(*point) => self.replica_call(call, before, replica),
            _ => {}
        }
    }

    fn updated(&mut self, before: &PreState, replica: &Replica, update: &Update) {
        let (settings, store) = (replica.settings(), replica.store());
        let (node, line) = (self.history.node, self.history.last_line);
        // Either sign shows that an earlier log may have been lost with the directory.
        if update.has_snapshot() && !self.has_transferred {
            self.history.before.merge(store.clock());
        }
        let own = store.clock().get(node);
        if own > before.own {
            self.history.before.set(node, own);
        }
        self.has_transferred |= update.has_snapshot() || !update.messages().is_empty();
        for message in update
            .messages()
            .iter()
            .flat_map(|it| PlainMessage::decode(&settings.group, it))
        {
            self.add_receipt(message.into());
        }
        if update.has_snapshot() {
            self.history.rejoins.push((line, store.clock().clone()));
            let mut highest = Clock::zero(settings.group.size());
            for head in store.heads() {
                highest.set(head.member, head.seq);
            }
            self.mentioned(&highest, node);
        }
        if let Ok(peer) = update.peer(settings) {
            let confirmed = store.heads_of(peer).iter().filter(|it| it.member == node);
            for seq in confirmed.map(|head| head.seq) {
                let dot = Dot { node, seq };
                self.history.effects.push((line, Effect::Ack { peer, dot }));
            }
        }
    }

    fn add_submission(&mut self, message: Arc<Message>) {
        let history = &mut self.history;
        let (dot, line) = (dot_of(&message), history.last_line);
        history.stored.entry(dot).or_insert(line);
        let submissions = history.submissions.entry(dot.seq).or_default();
        submissions.push(Submission {
            message,
            line,
            flushed: None,
        });
    }

    fn add_receipt(&mut self, message: Message) {
        let line = self.history.last_line;
        let (dot, stamp) = (dot_of(&message), message.stamp.clone());
        self.history.stored.entry(dot).or_insert(line);
        self.history.effects.push((line, Effect::Receipt(message)));
        // The stamp orders steps also where the log of the sender is not given.
        self.mentioned(&stamp, dot.node);
    }

    /// Records the entries of the send log from index `first` as new submissions.
    fn submitted(&mut self, state: &State, first: usize) {
        for entry in state.sent.range(first..) {
            self.add_submission(Arc::clone(&entry.message));
            let bytes = framed_record(self.history.words.profile, &entry.record).len();
            self.offsets
                .push(self.offsets[self.offsets.len() - 1] + bytes);
        }
    }

    fn flushed(&mut self, state: &State, peer: Node) {
        let record = state.record();
        for seq in (record.cursors.get(peer)..=record.clock.get(self.history.node)).skip(1) {
            let submissions = self.history.submissions.get_mut(&seq);
            if let Some(latest) = submissions.and_then(|all| all.last_mut()) {
                latest.flushed.get_or_insert(self.history.last_line);
            }
            self.transferred();
        }
    }

    /// Records that the node has sent messages. This makes its sequence numbers final, because a node that knows that
    /// it lost messages sends nothing.
    fn transferred(&mut self) {
        self.has_transferred = true;
        self.history.is_provisional = false;
    }

    fn received(&mut self, before: &PreState, state: &State, wire: &Bytes) {
        let settings = state.settings();
        let (_, records) = settings.records(wire).unwrap_or_default();
        // A crash may have torn the transfer.
        let stored = records
            .iter()
            .take(state.disk().receive_log.len() - before.received);
        let stored = stored.filter(|record| Annotation::read(&settings.group, record).is_none());
        for message in stored.flat_map(|record| settings.message_of(record)) {
            self.add_receipt(message);
        }
    }

    fn acked(&mut self, before: &PreState, state: &State, peer: Node) {
        let (node, record) = (self.history.node, state.record());
        let end = self.offsets.len() - 1;
        if self.offsets[end] - self.offsets[end - before.sent] > BACKLOG {
            self.given_up = Some(record.clock.get(node));
        }
        let cursor = record.cursors.get(peer);
        if self.given_up == Some(cursor) {
            return;
        }
        for seq in (before.cursors.as_ref().map_or(0, |it| it.get(peer))..=cursor).skip(1) {
            let dot = Dot { node, seq };
            self.history
                .effects
                .push((self.history.last_line, Effect::Ack { peer, dot }));
            self.transferred();
        }
    }

    fn took_over(&mut self, state: &State) {
        let (history, record) = (&mut self.history, state.record());
        if !self.has_transferred {
            // The log may have been lost with the directory, and begun anew.
            let mut known = record.clock.clone();
            known.set(history.node, record.cursors.get(history.node));
            history.before.merge(&known);
        }
        history.clocks.clear();
        history.is_provisional = false;
        self.submitted(state, 0);
        self.rejoined(state);
    }

    fn rejoined(&mut self, state: &State) {
        let clock = &state.record().clock;
        self.history
            .rejoins
            .push((self.history.last_line, clock.clone()));
        self.mentioned(clock, self.history.node);
    }

    /// Records that the step depends on the messages that `clock` covers for each peer of `owner`.
    fn mentioned(&mut self, clock: &Clock, owner: Node) {
        let history = &mut self.history;
        for node in history.words.group.peers(owner) {
            let seq = clock.get(node);
            history
                .effects
                .push((history.last_line, Effect::Mention(Dot { node, seq })));
        }
    }
}
