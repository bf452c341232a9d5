//! The steps of `broadcast/walks`.

use std::fmt::{self, Display};

use concord_broadcast::call::{Choice, Reason};
use concord_broadcast::machine::CallId;
use concord_search::readable::counted;
use serde::{Deserialize, Serialize};

use crate::narration::case_text;

/// The action kinds with their weights. Cancellation is permanent, so it must be rare.
pub(super) const KINDS: &[(&str, u32)] = &[
    ("advance", 600),
    ("receive", 150),
    ("next", 100),
    ("broadcast", 10),
    ("published", 20),
    ("signal", 20),
    ("withdraw", 20),
    ("lose", 20),
    ("cancel", 3),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Action {
    pub(super) thread: CallId,
    pub(super) step: Step,
}

/// An input of the core, without its call and its message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Step {
    Advance(Option<Choice>),
    Receive,
    Next,
    Broadcast,
    Published {
        ok: bool,
    },
    Signal(Reason),
    Withdraw,
    /// The transport reports this number of lost messages.
    Lose(u8),
    Cancel,
}

impl Step {
    pub(super) fn kind(self) -> &'static str {
        match self {
            Step::Advance(_) => "advance",
            Step::Receive => "receive",
            Step::Next => "next",
            Step::Broadcast => "broadcast",
            Step::Published { .. } => "published",
            Step::Signal(_) => "signal",
            Step::Withdraw => "withdraw",
            Step::Lose(_) => "lose",
            Step::Cancel => "cancel",
        }
    }
}

impl Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "thread {} ", self.thread)?;
        match self.step {
            Step::Advance(None) => write!(f, "takes a step"),
            Step::Advance(Some(choice)) => write!(f, "selects {}", case_text(choice)),
            Step::Receive | Step::Next | Step::Broadcast => write!(f, "calls {:?}", self.step),
            Step::Published { ok: true } => write!(f, "has published"),
            Step::Published { ok: false } => write!(f, "fails to publish"),
            Step::Signal(reason) => write!(f, "gets the signal `{reason}`"),
            Step::Withdraw => write!(f, "tries to abandon its call"),
            Step::Lose(count) => write!(
                f,
                "reports that the transport has lost {}",
                counted(count.into(), "message")
            ),
            Step::Cancel => write!(f, "cancels the broadcaster"),
        }
    }
}
