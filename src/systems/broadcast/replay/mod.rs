//! Replays broadcaster traces (spec section 7).
//!
//! The core has none of upstream's defects. The interpreter adds those that a trace can show, by operating on the
//! channel between two steps of a call.

use std::io::{self, BufRead, Seek};
use std::num::NonZeroU64;

use concord_base::machine::Machine;
use concord_trace::{Answer, Args, Flaw, Interpreter, Reference, References, Replayed, Vocabulary};
use data_encoding::HEXLOWER;
use serde_json::{Value, json};

use crate::call::NextStep;
use crate::channel::Choices;
use crate::machine::{Call, CallId, Input, Output, State, StateLayout as _};
use crate::message::{Choice, Reason, Receipt, Stop, TOPIC};

type Message = Vec<u8>;

/// The defects of upstream that a replay reproduces.
#[derive(Clone, Copy, Debug)]
struct Defects {
    /// Taking from a closed, empty queue succeeds without a message (B-1).
    returns_no_message: bool,
    /// A Receive call that has found the queue full drops a message even if there is room by then (B-3).
    drops_with_room: bool,
}

const REFERENCES: References<Defects> = References {
    correct: Defects {
        returns_no_message: false,
        drops_with_room: false,
    },
    upstream: Defects {
        returns_no_message: true,
        drops_with_room: true,
    },
    defects: &[
        ("B-1", "a closed, empty queue returns no error", |it| {
            it.returns_no_message = true;
        }),
        ("B-3", "room in the queue does not stop a drop", |it| {
            it.drops_with_room = true;
        }),
    ],
};

/// Replays a trace on the correct implementation.
///
/// # Errors
/// If reading `source` fails.
pub fn replay(source: impl BufRead + Seek) -> io::Result<Replayed> {
    replay_against(source, Reference::Correct)
}

/// Replays a trace on a reference.
///
/// # Errors
/// If reading `source` fails.
pub fn replay_against(source: impl BufRead + Seek, reference: Reference) -> io::Result<Replayed> {
    REFERENCES.replay(source, reference, |words: &Words, defects| {
        Ok(Replay {
            state: State::with_capacity(words.capacity),
            defects,
            open: None,
            outputs: Vec::new(),
        })
    })
}

/// The parser state of a trace: the queue's capacity. Call ids can be reused, so the replay checks them instead.
#[derive(Debug)]
struct Words {
    capacity: NonZeroU64,
}

/// One step of a trace.
#[derive(Debug)]
struct Step(Op);

#[derive(Debug)]
enum Op {
    Receive {
        data: Message,
        choice: Option<Choice>,
    },
    ReceiveBegin {
        id: String,
        data: Message,
        choice: Option<Choice>,
    },
    ReceivePop(String),
    ReceivePush(String),
    Next {
        caller: Option<Reason>,
        choice: Option<Choice>,
    },
    Cancel,
    Broadcast {
        data: Message,
        ok: bool,
    },
    State,
}

const INTAKE: &[(&str, Choice)] = &[("queue", Choice::Queue), ("reject", Choice::Reject)];

const OFFER: &[(&str, Choice)] = &[
    ("data", Choice::Data),
    ("caller", Choice::Caller),
    ("parent", Choice::Parent),
];

const CALLERS: &[(&str, Option<Reason>)] = &[
    ("live", None),
    ("cancelled", Some(Reason::Cancelled)),
    ("expired", Some(Reason::Expired)),
];

const PUBLICATIONS: &[(&str, bool)] = &[("ok", true), ("error", false)];

impl Vocabulary for Words {
    const SYSTEM: &'static str = "broadcast";
    type Step = Step;

    fn configure(config: &Args<'_>) -> Result<Self, Flaw> {
        let capacity = NonZeroU64::new(config.u64("capacity")?)
            .ok_or_else(|| config.flaw("capacity", "0, expected at least 1"))?;
        Ok(Self { capacity })
    }

    fn parse(&mut self, op: &str, args: &Args<'_>) -> Result<Step, Flaw> {
        Ok(Step(match op {
            "receive" => Op::Receive {
                data: args.hex("data")?,
                choice: args.optional_choice("choice", INTAKE)?,
            },
            "receive_begin" => Op::ReceiveBegin {
                id: args.string("id")?.to_owned(),
                data: args.hex("data")?,
                choice: args.optional_choice("choice", INTAKE)?,
            },
            "receive_pop" => Op::ReceivePop(args.string("id")?.to_owned()),
            "receive_push" => Op::ReceivePush(args.string("id")?.to_owned()),
            "next" => Op::Next {
                caller: args.choice("ctx", CALLERS)?,
                choice: args.optional_choice("choice", OFFER)?,
            },
            "cancel" => Op::Cancel,
            "broadcast" => Op::Broadcast {
                data: args.hex("data")?,
                ok: args.choice("publish", PUBLICATIONS)?,
            },
            "state" => Op::State,
            _ => return Err(Args::unknown_op(op)),
        }))
    }
}

/// The call id of the Receive call that stays in progress across trace steps.
const OPEN: CallId = 0;

/// The call id of any call that begins and ends within one trace step.
const BRIEF: CallId = 1;

/// The state of a replay on the reference implementation.
#[derive(Debug)]
struct Replay {
    state: State<Message>,
    defects: Defects,
    /// The trace's name for the unfinished Receive call ([`OPEN`]) and its progress, if there is one.
    open: Option<(String, Stage)>,
    /// A reused buffer, empty between steps.
    outputs: Vec<Output<Message>>,
}

impl Interpreter for Replay {
    type Vocabulary = Words;

    fn perform(&mut self, Step(op): Step) -> Result<Answer, Flaw> {
        match op {
            Op::Receive { data, choice } => self.receive(data, choice),
            Op::ReceiveBegin { id, data, choice } => self.receive_begin(id, data, choice),
            Op::ReceivePop(id) => Ok(self.receive_pop(id)),
            Op::ReceivePush(id) => self.receive_push(&id),
            Op::Next { caller, choice } => self.next(caller, choice),
            Op::Cancel => {
                self.input(Input::Cancel);
                Ok(Answer::Returns(Value::Null))
            }
            Op::Broadcast { data, ok } => self.broadcast(data, ok),
            Op::State => Ok(Answer::Returns(self.describe())),
        }
    }
}

impl Replay {
    fn receive(&mut self, message: Message, choice: Option<Choice>) -> Result<Answer, Flaw> {
        self.input(Input::Receive {
            call: BRIEF,
            message,
        });
        let mut output = self.run(BRIEF, choice)?;
        while let Output::Full(_) | Output::Removed(..) = output {
            output = self.run(BRIEF, None)?;
        }
        Ok(self.received(output, BRIEF))
    }

    fn receive_begin(
        &mut self,
        id: String,
        message: Message,
        choice: Option<Choice>,
    ) -> Result<Answer, Flaw> {
        let call = if self.open.is_none() { OPEN } else { BRIEF };
        self.input(Input::Receive { call, message });
        match self.run(call, choice)? {
            Output::Full(_) => {
                self.open = Some((id, Stage::BeforeRemoval));
                Ok(Answer::Returns(json!("full")))
            }
            output => Ok(self.received(output, call)),
        }
    }

    fn receive_pop(&mut self, id: String) -> Answer {
        if self.stage(&id) != Some(Stage::BeforeRemoval) {
            return Answer::Fails("no_such_receive");
        }
        self.open = Some((id, Stage::BeforeAppend));
        if self.defects.drops_with_room {
            // The call stays before its removal, and later finds room.
            return hex(self.state.channel_mut().remove_oldest());
        }
        self.input(Input::Advance {
            call: OPEN,
            choice: None,
        });
        match self.outputs.pop() {
            Some(Output::Removed(_, removed)) => hex(Some(removed)),
            // The queue has room by now, so the call has appended its message and removed none.
            None => hex(None),
            other => unreachable!("R4 answers {other:?}"),
        }
    }

    fn receive_push(&mut self, id: &str) -> Result<Answer, Flaw> {
        if self.stage(id) != Some(Stage::BeforeAppend) {
            return Ok(Answer::Fails("no_such_receive"));
        }
        self.open = None;
        match self.run(OPEN, None)? {
            Output::Received(..) => Ok(Answer::Returns(json!("queued"))),
            other => unreachable!("R5 and R6 answer {other:?}"),
        }
    }

    fn next(&mut self, caller: Option<Reason>, choice: Option<Choice>) -> Result<Answer, Flaw> {
        self.input(Input::Next { call: BRIEF });
        if let Some(reason) = caller {
            let call = BRIEF;
            self.input(Input::Signal { call, reason });
        }
        let channel = self.state.channel();
        let mut cases = self.state.choices(BRIEF);
        let mut choice = choice;
        // Taking from a closed, empty queue is a case that a trace may name. Without B-1, it reports the cancellation.
        if channel.is_closed() && channel.is_empty() {
            cases = cases.with(Choice::Data, self.defects.returns_no_message);
            if choice == Some(Choice::Data) && !self.defects.returns_no_message {
                choice = Some(Choice::Parent);
            }
        }
        let answer = match choice.or(cases.only()) {
            None if cases.is_empty() => Answer::Fails("would_block"),
            Some(case) if cases.contains(case) => self.select(case),
            _ => return Err(undecided(choice, cases)),
        };
        self.state.remove_call(BRIEF);
        Ok(answer)
    }

    /// Lets the current Next call take a case that is ready.
    fn select(&mut self, case: Choice) -> Answer {
        if case == Choice::Data && self.state.channel().is_empty() {
            return hex(None);
        }
        loop {
            // A trace may report the cancellation while messages are pending (B-4). The core's last step would take one.
            if let Some(Call::Next(next, _)) = self.state.call(BRIEF)
                && next.at() == NextStep::Unlock
            {
                self.state.channel_mut().unlock();
                return Answer::Fails(code(Stop::Ended));
            }
            self.input(Input::Advance {
                call: BRIEF,
                choice: Some(case),
            });
            match self.outputs.pop() {
                Some(Output::Taken(_, Ok(taken))) => return hex(Some(taken.message)),
                Some(Output::Taken(_, Err(stop))) => return Answer::Fails(code(stop)),
                Some(_) => return Answer::Fails("would_block"),
                None => {}
            }
        }
    }

    fn broadcast(&mut self, message: Message, ok: bool) -> Result<Answer, Flaw> {
        let call = BRIEF;
        self.input(Input::Broadcast { call, message });
        self.run(call, None)?;
        self.input(Input::Published { call, ok });
        match self.outputs.pop() {
            Some(Output::Broadcast(_, true)) => Ok(Answer::Returns(json!(TOPIC))),
            Some(Output::Broadcast(_, false)) => Ok(Answer::Fails("publish_failed")),
            other => unreachable!("a publication that ended answers {other:?}"),
        }
    }

    fn describe(&self) -> Value {
        let channel = self.state.channel();
        let counts = channel.counts();
        json!({
            "cancelled": channel.is_cancelled(),
            "closed": channel.is_closed(),
            "dropped": counts.dropped,
            "pending": channel.pending().len(),
            "rejected": counts.rejected,
        })
    }

    fn input(&mut self, input: Input<Message>) {
        self.state.step(input, &mut self.outputs);
    }

    /// Advances a call until it produces an output. `choice` must be a possible case, and can be omitted if there is
    /// only one.
    fn run(&mut self, call: CallId, choice: Option<Choice>) -> Result<Output<Message>, Flaw> {
        let mut possible = Choices::default();
        loop {
            let cases = self.state.choices(call);
            if !cases.is_empty() {
                possible = cases;
            }
            self.input(Input::Advance { call, choice });
            let Some(output) = self.outputs.pop() else {
                continue;
            };
            let impossible = choice.is_some_and(|choice| !possible.contains(choice));
            if impossible || matches!(output, Output::Undecided(_)) {
                return Err(undecided(choice, possible));
            }
            return Ok(output);
        }
    }

    fn received(&mut self, output: Output<Message>, call: CallId) -> Answer {
        let receipt = match output {
            Output::Received(_, Receipt::Queued) => "queued",
            Output::Received(_, Receipt::DroppedOldest) => "dropped_oldest",
            Output::Received(_, Receipt::Rejected) => "rejected",
            _ => {
                self.input(Input::Withdraw { call });
                return Answer::Fails("would_block");
            }
        };
        Answer::Returns(json!(receipt))
    }

    /// Returns the progress of the unfinished Receive call, if the trace named it `id`.
    fn stage(&self, id: &str) -> Option<Stage> {
        let (name, stage) = self.open.as_ref()?;
        (name == id).then_some(*stage)
    }
}

/// The progress of an unfinished Receive call between two trace steps.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Stage {
    /// The call has yet to remove the oldest message (R4).
    BeforeRemoval,
    /// The call has yet to append its message (R5).
    BeforeAppend,
}

fn hex(message: Option<Message>) -> Answer {
    Answer::Returns(json!(message.map(|message| HEXLOWER.encode(&message))))
}

fn code(stop: Stop) -> &'static str {
    match stop {
        Stop::Caller(Reason::Expired) => "deadline_exceeded",
        Stop::Caller(Reason::Cancelled) | Stop::Ended => "context_canceled",
    }
}

fn undecided(choice: Option<Choice>, possible: Choices) -> Flaw {
    let named = |choice| {
        let mut names = INTAKE.iter().chain(OFFER);
        let found = names.find(|(_, named)| *named == choice);
        found.expect("every case has a name").0
    };
    let found = choice.map_or("missing".into(), |choice| format!("\"{}\"", named(choice)));
    let possible: Vec<&str> = possible.iter().map(named).collect();
    let wanted = match possible.as_slice() {
        [] => "none, as no case is possible here".into(),
        cases => format!("a case possible here: {}", cases.join(", ")),
    };
    Flaw::of("args.choice", format!("{found}, expected {wanted}"))
}
