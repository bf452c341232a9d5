//! Implements `Checkable` for the threads: bounds, action kinds, and the display of steps and states.

use concord_broadcast::Stop;
use concord_broadcast::machine::{CallId, StateLayout as _};
use concord_model_harness::story;
use concord_search::model::{self, Bound, Bounds, Checkable, Claim, Lane, Mark};
use concord_search::readable;
use serde_json::Value;

use super::oracle::{self, Fate};
use super::properties;
use super::scenarios::Call;
use super::threads::{Action, End, Process, Threads};
use super::{QUEUE, narration};

const KINDS: [&str; 10] = [
    "begin_receive",
    "receive",
    "begin_next",
    "next",
    "begin_broadcast",
    "broadcast",
    "publication_ends",
    "publication_sticks",
    "cancel",
    "signal",
];

impl Checkable for Threads {
    fn bounds(&self) -> Bounds {
        let count = |is: fn(&Call) -> bool| {
            let calls = self.programs.iter().flat_map(|program| &program.calls);
            calls.filter(|call| is(call)).count() as u64
        };
        model::bounds([
            ("capacity", self.capacity.get()),
            ("pending", self.pending.len() as u64),
            ("threads", self.programs.len() as u64),
            ("messages", count(|call| matches!(call, Call::Receive(_)))),
            ("consumers", count(|call| matches!(call, Call::Next))),
            (
                "publishers",
                count(|call| matches!(call, Call::Broadcast(_))),
            ),
            ("cancellations", count(|call| matches!(call, Call::Cancel))),
            ("signals", count(|call| matches!(call, Call::Signal(_)))),
        ])
    }

    fn may_terminate(&self, process: &Process) -> bool {
        process.threads.iter().all(|thread| thread.end.is_some())
    }

    fn kinds(&self) -> Vec<&'static str> {
        let mut kinds = KINDS.to_vec();
        kinds.retain(|kind| *kind != "signal" || self.has_signals());
        kinds
    }

    fn knows(&self, kind: &str) -> bool {
        KINDS.contains(&kind)
    }

    fn kind_of(&self, action: &Action) -> &'static str {
        match action {
            Action::Begin(thread) => {
                // All calls of one thread are of one kind.
                match self.programs[usize::from(*thread)].calls[0] {
                    Call::Receive(_) => "begin_receive",
                    Call::Next => "begin_next",
                    Call::Broadcast(_) => "begin_broadcast",
                    Call::Cancel => "cancel",
                    Call::Signal(_) => "signal",
                }
            }
            Action::Receive(..) => "receive",
            Action::Next(..) => "next",
            Action::Broadcast(_) => "broadcast",
            Action::Published(_) => "publication_ends",
            Action::Stuck(_) => "publication_sticks",
        }
    }

    fn instance_of(&self, action: &Action) -> u64 {
        action.thread().into()
    }

    fn describe(&self, action: &Action) -> String {
        let step = match action {
            Action::Begin(thread) => match self.programs[usize::from(*thread)].calls[0] {
                Call::Receive(_) => "calls Receive",
                Call::Next => "calls Next",
                Call::Broadcast(_) => "calls Broadcast",
                Call::Cancel => "cancels the broadcaster",
                Call::Signal(other) => &format!("signals {} to give up", self.name(other)),
            },
            Action::Receive(_, step, choice) => narration::receive_text(*step, *choice),
            Action::Next(_, step, choice) => narration::next_text(*step, *choice),
            Action::Broadcast(_) => "begins to publish",
            Action::Published(_) => "has published",
            Action::Stuck(_) => "blocks forever while it publishes",
        };
        format!("{} {step}", self.name(action.thread()))
    }

    fn describe_step(&self, process: &Process, action: &Action) -> Option<String> {
        let mut text = self.describe(action);
        if let Action::Begin(thread) = *action
            && let Some(message) = self.message(process, thread.into())
        {
            text += &format!(" with message {message}");
        }
        Some(story::step_text(self, process, action, Some(text)))
    }

    /// A thread gets its lane with its first step, because most take none in a counterexample.
    fn lanes(&self, _: &Process) -> Vec<Lane> {
        let name = QUEUE.to_owned();
        vec![Lane { name, runs: true }]
    }

    fn marks(&self, states: &[Process], actions: &[Action]) -> Vec<Vec<Mark>> {
        story::marks(self, states, actions)
    }

    fn views(&self, process: &Process) -> Vec<(String, String)> {
        vec![narration::queue_view(process.core.channel())]
    }

    fn displayed(&self, process: &Process) -> Value {
        let channel = process.core.channel();
        let threads = (0..)
            .zip(&self.programs)
            .map(|(thread, program)| (program.name, thread_text(process, thread).into()));
        let messages = |fate| oracle::all(&process.history.events, fate).into();
        let parts = [
            (
                "queue",
                format!("{:?}", Vec::from_iter(channel.pending())).into(),
            ),
            ("locked", channel.is_locked().into()),
            ("cancelled", channel.is_cancelled().into()),
            ("closed", channel.is_closed().into()),
            (
                "panic",
                process.core.aborted().map(|abort| abort.to_string()).into(),
            ),
            ("taken", messages(Fate::Taken)),
            ("dropped", messages(Fate::Dropped)),
            ("rejected", messages(Fate::Rejected)),
        ];
        readable::flagged(readable::parts(threads.chain(parts)))
    }

    fn changeable(&mut self) -> Vec<(&'static str, Bound<'_>)> {
        vec![("capacity", Bound::number(&mut self.capacity))]
    }

    fn claims(&self) -> Vec<Claim<Self>> {
        model::claims(properties::properties(self))
    }
}

impl Action {
    pub(super) const fn thread(&self) -> u8 {
        match self {
            Self::Begin(thread)
            | Self::Receive(thread, ..)
            | Self::Next(thread, ..)
            | Self::Broadcast(thread)
            | Self::Published(thread)
            | Self::Stuck(thread) => *thread,
        }
    }
}

/// Describes the queue, such as `the closed queue holds [1, 2]`.
pub(super) fn queue_text(process: &Process) -> String {
    let channel = process.core.channel();
    let state = if channel.is_closed() {
        "closed"
    } else {
        "open"
    };
    format!(
        "the {state} queue holds {:?}",
        Vec::from_iter(channel.pending())
    )
}

/// Describes a thread's position: its call and the next step of that call.
pub(super) fn thread_text(process: &Process, thread: CallId) -> String {
    let text = match process.threads[thread as usize].end {
        Some(End::Done) => "done",
        Some(End::Stopped(Stop::Ended)) => "has seen the end",
        Some(End::Stopped(Stop::Caller(_))) => "has given up",
        Some(End::Stuck) => "publishing forever",
        None => return narration::position(process.core.call(thread)),
    };
    text.to_owned()
}
