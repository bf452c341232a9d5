//! Runs the reference core on the files of storage format 2, and records its trace.

use std::path::Path;
use std::sync::Arc;

use concord_systems::causal::incarnation::{Greeting, Member, Save, TakeOverError, Welcome};
use concord_systems::causal::trace::live::{self, Look};
use concord_systems::causal::{Disk, Input, LogName, Name, Node, Output, Settings, State};
use concord_systems::machine::Machine as _;
use concord_systems::replay::Answer;

use super::files::{Files, Opened};
use crate::causal::Directory;
use crate::causal::error::StoreError;
use crate::causal::recorder::{Found, Recorder};
use crate::causal::replica::fresh_incarnation;

/// A node of the framed profile that persists each step, and optionally traces it, before returning its result.
///
/// It uses the earlier directory format, whose handshake misses some restored directories (spec 6.8). Production nodes
/// run [`DurableReplica`](crate::causal::DurableReplica).
///
/// A failed write counts as a crash (spec 6.1): drop this value, and open the directory again to continue.
#[derive(Debug)]
pub struct Durable<D> {
    member: Member,
    files: Files<D>,
    recorder: Option<Recorder>,
    outputs: Vec<Output>,
}

impl<D: Directory> Durable<D> {
    /// Recovers the node from its directory (spec 6.6), or initializes an empty one. If `trace` is given, that trace is
    /// continued or created.
    ///
    /// # Errors
    /// If the files cannot be used. Files that this node cannot have written are left unchanged.
    ///
    /// # Panics
    /// If the profile is not the framed one.
    pub fn open(
        directory: D,
        settings: Arc<Settings>,
        trace: Option<&Path>,
    ) -> Result<Self, StoreError> {
        let recorded = trace.map(|path| Recorder::open(path, &settings));
        let mut recorded = recorded.transpose()?;
        let mark = recorded.as_ref().and_then(|(_, past)| past.mark());
        let (mut files, opened) = Files::open(directory, Arc::clone(&settings), mark)?;
        let (incarnations, is_durable) = files.lives()?;
        let found = found(&opened, &settings);
        let is_new = opened.is_new;
        if let Some((recorder, past)) = &mut recorded
            && past.replaced_all(found)
        {
            let disk = opened.disk.clone();
            let state = State::recover(Arc::clone(&settings), disk, &mut Vec::new());
            let state = state.map_err(|source| StoreError::Unrecoverable {
                directory: files.directory().name(),
                source,
            })?;
            recorder.finish(past, &live::rejoined(&state.0))?;
        }
        let discarded = match &mut recorded {
            Some((recorder, past)) => recorder.begin_recovery(past, found, files.mark())?,
            None => None,
        };
        let mut outputs = Vec::new();
        let recovered = State::recover(settings, opened.disk, &mut outputs);
        let (state, mut recovered) = recovered.map_err(|source| {
            let directory = files.directory().name();
            StoreError::Unrecoverable { directory, source }
        })?;
        carry_out(&mut files, &outputs)?;
        let mut recorder = recorded.map(|(recorder, _)| recorder);
        if let (Some(recorder), Some(discarded)) = (&mut recorder, discarded) {
            recovered.discarded = usize::try_from(discarded).unwrap_or(usize::MAX);
            let group = &state.settings().group;
            recorder.end(&live::recovered(group, &recovered))?;
        }
        if !is_durable && !is_new {
            // Rewrite everything, so that no answer depends on data that a power loss could still discard.
            files.checkpoint(state.disk())?;
        }
        let member = Member::new(state, incarnations, fresh_incarnation()?);
        files.save_lives(member.incarnations(), false)?;
        Ok(Self {
            member,
            files,
            recorder,
            outputs,
        })
    }

    pub(in crate::causal) fn into_parts(self) -> (Member, Files<D>, Option<Recorder>) {
        (self.member, self.files, self.recorder)
    }

    /// Returns the state of the node's state machine.
    pub fn state(&self) -> &State {
        self.member.state()
    }

    /// Returns the node's state machine, with its record of incarnations.
    pub fn member(&self) -> &Member {
        &self.member
    }

    /// Returns the node's files.
    pub fn files(&self) -> &Files<D> {
        &self.files
    }

    /// Performs one step, and returns its answer once its writes are durable.
    ///
    /// # Errors
    /// If a write fails.
    ///
    /// # Panics
    /// If a trace is recorded, and the input has the text profile or names a peer outside the group.
    pub fn step(&mut self, input: Input) -> Result<Output, StoreError> {
        let held_back = self.files.guard(|files| {
            if let Some(answer) = self.member.held_back(&input) {
                return Ok(Some(answer));
            }
            if let Some(recorder) = &mut self.recorder {
                let (op, args) = live::step(&self.member.state().settings().group, &input);
                recorder.begin(op, args, files.mark())?;
            }
            self.outputs.clear();
            self.member.step(input, &mut self.outputs);
            carry_out(files, &self.outputs)?;
            if let Some(recorder) = &mut self.recorder {
                let group = &self.member.state().settings().group;
                recorder.end(&live::answer(group, &self.outputs))?;
            }
            Ok(None)
        })?;
        if let Some(answer) = held_back {
            return Ok(answer);
        }
        // With some strategies, writes follow the answer.
        let mut outputs = self.outputs.drain(..);
        let answer = outputs.rfind(|output| !matches!(output, Output::Write(_) | Output::Sync));
        Ok(answer.expect("every path of `State::step` pushes an answer"))
    }

    /// Answers a read-only query of the node's state, and records it in the trace.
    ///
    /// # Errors
    /// If the trace cannot be written.
    pub fn look(&mut self, look: &Look) -> Result<Answer, StoreError> {
        self.files.guard(|_| {
            let answer = look.answer(self.member.state());
            if let Some(recorder) = &mut self.recorder {
                let (op, args) = live::look(look);
                recorder.note(op, args, &answer)?;
            }
            Ok(answer)
        })
    }

    /// Compacts the files if they hold more garbage than live data. Call it between steps, when no caller is waiting.
    ///
    /// # Errors
    /// If a write fails.
    pub fn tidy(&mut self) -> Result<(), StoreError> {
        self.files.tidy(self.member.state().disk())
    }

    /// Writes a checkpoint, which compacts the files. O(size of the state).
    ///
    /// # Errors
    /// If a write fails.
    pub fn checkpoint(&mut self) -> Result<(), StoreError> {
        self.files.checkpoint(self.member.state().disk())
    }

    /// Shuts down gracefully, records the shutdown and writes a checkpoint (spec 6.7).
    ///
    /// # Errors
    /// If a write fails. No data is lost.
    pub fn close(mut self) -> Result<(), StoreError> {
        self.step(Input::Shutdown)?;
        self.checkpoint()?;
        self.files.save_lives(self.member.incarnations(), true)
    }

    /// Answers a peer's greeting (handshake request), after saving the state that the answer depends on.
    ///
    /// # Errors
    /// If a write fails, or the greeting cannot be answered.
    pub fn greeted(&mut self, greeting: &Greeting) -> Result<Welcome, StoreError> {
        let (welcome, saves) = self.in_doubt(|member| member.greeted(greeting))?;
        self.save(&saves)?;
        Ok(welcome)
    }

    /// Handles a peer's handshake reply, which is `None` if the peer does not support the handshake. Returns whether
    /// the node adopted its peers' state.
    ///
    /// # Errors
    /// If a write fails, or the peers' state cannot be adopted.
    pub fn welcomed(&mut self, peer: Node, welcome: Option<&Welcome>) -> Result<bool, StoreError> {
        let saves = self.in_doubt(|member| member.welcomed(peer, welcome))?;
        self.save(&saves)?;
        Ok(saves.iter().any(|save| matches!(save, Save::Disk(_))))
    }

    /// Limits this node's unconfirmed messages to about `limit` bytes. A peer that lags further is later sent the
    /// node's state instead.
    ///
    /// # Errors
    /// If a write fails.
    pub fn relieve(&mut self, limit: u64) -> Result<Relief, StoreError> {
        let bytes = self.files.unconfirmed();
        if bytes <= limit {
            return Ok(Relief::NotDue);
        }
        let record = self.state().record();
        let group = self.state().settings().group.clone();
        let me = self.state().settings().me;
        let own = record.clock.get(me);
        let late = group
            .peers(me)
            .filter(|peer| record.cursors.get(*peer) < own);
        let late: Vec<Node> = late.collect();
        for peer in &late {
            if !self.member.owe(*peer) {
                let peer = group.name(*peer).clone();
                return Ok(Relief::Impossible { peer, bytes });
            }
        }
        self.files.save_lives(self.member.incarnations(), false)?;
        for peer in &late {
            self.step(Input::Ack {
                peer: *peer,
                seq: own,
            })?;
        }
        let late = late.into_iter().map(|peer| group.name(peer).clone());
        Ok(Relief::Given(late.collect()))
    }

    /// Records that the connection to a peer closed.
    pub fn disconnected(&mut self, peer: Node) {
        self.member.disconnected(peer);
    }

    fn in_doubt<T>(
        &mut self,
        change: impl FnOnce(&mut Member) -> Result<T, TakeOverError>,
    ) -> Result<T, StoreError> {
        self.files.guard(|_| Ok(()))?;
        change(&mut self.member).map_err(|source| StoreError::SetBack {
            directory: self.files.directory().name(),
            source,
        })
    }

    fn save(&mut self, saves: &[Save]) -> Result<(), StoreError> {
        self.files.guard(|files| {
            for save in saves {
                match save {
                    Save::Disk(rejoin) => {
                        let state = self.member.state();
                        if let Some(recorder) = &mut self.recorder {
                            let (op, args) = live::rejoin(&state.settings().group, rejoin);
                            recorder.begin(op, args, files.mark())?;
                        }
                        files.replace_image(state.disk())?;
                        if let Some(recorder) = &mut self.recorder {
                            recorder.end(&live::rejoined(state))?;
                        }
                    }
                    Save::Incarnations => files.save_lives(self.member.incarnations(), false)?,
                }
            }
            Ok(())
        })
    }
}

/// The result of limiting the backlog of unconfirmed messages.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Relief {
    /// The backlog is within the limit.
    NotDue,
    /// The backlog was dropped. These peers will get the node's state instead.
    Given(Vec<Name>),
    /// The backlog was kept, because `peer` was never reached and may not accept a state transfer.
    Impossible {
        peer: Name,
        /// The backlog's size in bytes.
        bytes: u64,
    },
}

fn carry_out<D: Directory>(files: &mut Files<D>, outputs: &[Output]) -> Result<(), StoreError> {
    for output in outputs {
        match output {
            Output::Write(write) => files.write(write)?,
            Output::Sync => files.sync()?,
            _ => {}
        }
    }
    Ok(())
}

fn found(opened: &Opened, settings: &Settings) -> Found {
    let tail = |log| opened.disk.log(log).tail().len() as u64;
    match opened.is_new {
        true => Found::New,
        false if opened.disk == Disk::new(settings) => Found::Unused,
        false => Found::Used {
            since: opened.since,
            tails: tail(LogName::Send) + tail(LogName::Receive),
        },
    }
}
