//! Implements `Checkable` for the threads: bounds, action kinds, and the display of steps and states.

use concord_broadcast::call::{Choice, NextStep, ReceiveStep};
use concord_broadcast::machine::{Broadcast, Call as InCall, CallId, StateLayout as _};
use concord_search::model::{self, Bound, Bounds, Checkable, Claim, Mark, MarkKind};
use concord_search::readable;
use serde_json::Value;

use super::oracle::{self, Fate};
use super::properties;
use super::scenarios::Call;
use super::threads::{Action, End, Process, Threads};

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
        let name = self.programs[usize::from(action.thread())].name;
        let step = match action {
            Action::Begin(thread) => match self.programs[usize::from(*thread)].calls[0] {
                Call::Receive(_) => "calls Receive",
                Call::Next => "calls Next",
                Call::Broadcast(_) => "calls Broadcast",
                Call::Cancel => "cancels",
                Call::Signal(_) => "gives up",
            },
            Action::Receive(_, step, choice) => {
                return format!("{name}: {}", receive(*step, *choice));
            }
            Action::Next(_, step, choice) => return format!("{name}: {}", next(*step, *choice)),
            Action::Broadcast(_) => "goes on to publish",
            Action::Published(_) => "has published",
            Action::Stuck(_) => "publishes for ever",
        };
        format!("{name} {step}")
    }

    fn mark(&self, action: &Action) -> Option<Mark> {
        let program = &self.programs[usize::from(action.thread())];
        Some(Mark::new(MarkKind::Local, program.name))
    }

    fn displayed(&self, process: &Process) -> Value {
        let channel = process.core.channel();
        let threads = (0..)
            .zip(&self.programs)
            .map(|(thread, program)| (program.name, thread_text(self, process, thread).into()));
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
            ("returned", messages(Fate::Taken)),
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
pub(super) fn thread_text(threads: &Threads, process: &Process, thread: CallId) -> String {
    let text = match (
        process.threads[thread as usize].end,
        process.core.call(thread),
    ) {
        (Some(End::Done), _) => "done",
        (Some(End::Stopped(stop)), _) => return format!("stopped with {stop:?}"),
        (Some(End::Stuck), _) => "publishing forever",
        (None, None) => "between calls",
        (None, Some(InCall::Receive(receive))) => {
            let message = threads.message(process, thread).unwrap_or_default();
            return format!("Receive({message}) before {:?}", receive.at());
        }
        (None, Some(InCall::Next(next, _))) if next.is_parked() => "Next, parked",
        (None, Some(InCall::Next(next, _))) => return format!("Next before {:?}", next.at()),
        (None, Some(InCall::Broadcast(Broadcast::Ready(_)))) => "Broadcast before Publish",
        (None, Some(InCall::Broadcast(Broadcast::Publishing))) => "publishing",
    };
    text.to_owned()
}

fn receive(step: ReceiveStep, choice: Option<Choice>) -> &'static str {
    match (step, choice) {
        (ReceiveStep::Lock, _) => "R1 lock",
        (ReceiveStep::TestClosed, _) => "R2 test closed",
        (ReceiveStep::Decide, Some(Choice::Reject)) => "R3 reject",
        (ReceiveStep::Decide, Some(_)) => "R3 append",
        (ReceiveStep::Decide, None) => "R3 full",
        (ReceiveStep::Remove, _) => "R4 remove oldest",
        (ReceiveStep::Append, _) => "R5 append",
        (ReceiveStep::Unlock, _) => "R6 unlock",
    }
}

fn next(step: NextStep, choice: Option<Choice>) -> &'static str {
    match (step, choice) {
        (NextStep::Choose, Some(Choice::Data)) => "N1 data",
        (NextStep::Choose, Some(Choice::Caller)) => "N1 caller",
        (NextStep::Choose, Some(_)) => "N1 parent",
        (NextStep::Choose, None) => "N1 no case",
        (NextStep::Parked, _) => "N1 wait",
        (NextStep::Lock, _) => "N2 lock",
        (NextStep::Close, _) => "N3 close",
        (NextStep::Unlock, _) => "N4 unlock",
    }
}
