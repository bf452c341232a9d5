//! A replay that leaves the history of its node.
//!
//! What a step did is read from the core, not from its result: a step that a crash interrupts has none.

use std::io::{self, BufRead, Seek};
use std::sync::Arc;

use bytes::Bytes;

use super::history::{Effect, History, Line, Submission, dot_of};
use crate::causal::incarnation::Rejoin;
use crate::causal::log::framed_record;
use crate::causal::trace::call::Call;
use crate::causal::trace::node::Nodes;
use crate::causal::trace::{Op, Replay, Step, Words};
use crate::causal::{BACKLOG, Clock, Dot, Input, Node, State};
use crate::replay::{self, Answer, Flaw, Interpreter, Replayed};

/// Replays a log as [`trace::replay`](crate::causal::trace::replay()) does. It has a history if a member takes a step
/// in it; findings call it `file`.
///
/// # Errors
/// Only those of reading `source`.
pub fn replay(file: &str, source: impl BufRead + Seek) -> io::Result<(Replayed, Option<History>)> {
    let mut recorder = None;
    let replayed = replay::replay(source, |words: &Words| {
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

    fn perform(&mut self, step: Step) -> Result<Answer, Flaw> {
        self.line += 1;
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
        let before = nodes.state(node).map(Before::of);
        let answer = nodes.call(node, call.clone());
        if node != recorder.history.node {
            recorder.history.other_node.get_or_insert((self.line, node));
        } else if let Answer::Returns(_) = answer {
            recorder.step(call, before, nodes.state(node));
        }
        Ok(answer)
    }
}

/// Enough of the state before a step to tell what the step added.
struct Before {
    sent: usize,
    received: usize,
    cursors: Clock,
}

impl Before {
    fn of(state: &State) -> Self {
        Self {
            sent: state.sent.len(),
            received: state.disk().receive_log.len(),
            cursors: state.record().cursors.clone(),
        }
    }
}

struct Recorder {
    history: History,
    /// Bytes that were ever appended to the send log: 0, then after each record.
    offsets: Vec<usize>,
    /// The last own message when the send log was beyond [`BACKLOG`].
    given_up: Option<u64>,
    has_transferred: bool,
}

impl Recorder {
    fn step(&mut self, call: Call, before: Option<Before>, after: Option<&State>) {
        match (before, after) {
            (Some(before), Some(state)) => self.call(&call, &before, state),
            // Recovered from a copy, whose send log is back.
            (None, Some(state)) => self.submitted(state, 0),
            // The directory is lost.
            (_, None) => {
                self.history.clocks.clear();
                self.history.is_provisional = true;
            }
        }
        let history = &mut self.history;
        if let Some(clock) = after.map(|state| &state.record().clock)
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

    fn call(&mut self, call: &Call, before: &Before, state: &State) {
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

    /// The entries of the send log from `first` on are new.
    fn submitted(&mut self, state: &State, first: usize) {
        let history = &mut self.history;
        for entry in state.sent.range(first..) {
            let (dot, line) = (dot_of(&entry.message), history.last_line);
            history.stored.entry(dot).or_insert(line);
            history
                .submissions
                .entry(dot.seq)
                .or_default()
                .push(Submission {
                    message: Arc::clone(&entry.message),
                    line,
                    flushed: None,
                });
            let bytes = framed_record(history.words.profile, &entry.record).len();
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

    /// A node that knows that it is behind transfers nothing.
    fn transferred(&mut self) {
        self.has_transferred = true;
        self.history.is_provisional = false;
    }

    fn received(&mut self, before: &Before, state: &State, wire: &Bytes) {
        let settings = state.settings();
        let (_, records) = settings.records(wire).unwrap_or_default();
        // A crash may have torn the transfer.
        let stored = records
            .iter()
            .take(state.disk().receive_log.len() - before.received);
        for message in stored.flat_map(|record| settings.message_of(record)) {
            let line = self.history.last_line;
            let (dot, stamp) = (dot_of(&message), message.stamp.clone());
            self.history.stored.entry(dot).or_insert(line);
            self.history.effects.push((line, Effect::Receipt(message)));
            // The stamp orders steps also where the log of the sender is not given.
            self.mentioned(&stamp, dot.node);
        }
    }

    fn acked(&mut self, before: &Before, state: &State, peer: Node) {
        let (node, record) = (self.history.node, state.record());
        let end = self.offsets.len() - 1;
        if self.offsets[end] - self.offsets[end - before.sent] > BACKLOG {
            self.given_up = Some(record.clock.get(node));
        }
        let cursor = record.cursors.get(peer);
        if self.given_up == Some(cursor) {
            return;
        }
        for seq in (before.cursors.get(peer)..=cursor).skip(1) {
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

    /// The step depends on what `clock` names of the peers of `owner`.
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
