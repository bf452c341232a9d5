//! `counter/links`: every short sequence of delays and breaks on one link, against the rules of CTR-43 to CTR-45.
//!
//! These rules depend on sizes and times, which the world of the other models leaves open.

use std::time::Duration;

use concord_checker::registry::Precompiled;
use concord_counter::Generation;
use concord_counter::transfer::{
    Config, Entries, Incarnation, Lag, Message, Origin, Replica, Version,
};
use concord_model_harness::comparisons::comparison;
use concord_model_harness::lockstep::{self, Comparison, Pair, SeededBug, compare};
use concord_model_harness::shared::Shared;
use concord_search::model::Checkable;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::host::Table;

/// Returns the model `counter/links`.
pub fn model() -> Precompiled<impl Checkable> {
    lockstep::model::<Link>()
}

const PEER: Incarnation = 1;
/// The size of each entry: a key of 8 bytes, its offset and its version.
const ENTRY_BYTES: usize = 8 + size_of::<usize>() + size_of::<Version>();
/// The number of entries that wait, which is more than a search sends.
const QUEUED: usize = 400;
/// An eighth of the 1 KiB of CTR-43, and a sixteenth of its 16 KiB.
const MIN_WINDOW: usize = 128;
const INITIAL_WINDOW: usize = 1_024;
const FAST_WINDOW: usize = 1_100;
/// The seconds for which a suspended transfer waits.
const TIMEOUT: u64 = 60;
/// The seconds between the heartbeats of an idle sender.
const HEARTBEAT: u64 = 5;

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Action {
    Deliver,
    DeliverLate,
    /// The message is lost, and the next connection begins after this many seconds.
    Break(u64),
    /// The receiver waits this many seconds for some bytes.
    Wait(u64),
    /// The receiver works for a second.
    Work,
    Receive(Frame),
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Frame {
    Heartbeat,
    Digests,
    Entries,
    Depth,
}

/// One end of a link.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
enum Link {
    Sender(Sender),
    Receiver(Receiver),
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
struct Sender {
    #[serde(skip)]
    replica: Shared<Replica>,
    window: usize,
    has_been_late: bool,
    has_broken: bool,
    has_expired: bool,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
struct Receiver {
    #[serde(skip)]
    lag: Lag,
    seconds: u64,
    is_next_wait_excused: bool,
    has_had_depth: bool,
}

impl Sender {
    /// Returns a sender that has caught up with its peer, and has then queued many changes.
    fn new() -> Self {
        let mut config = Config::new("a", Generation([1; 16]));
        config.max_pending_bytes = QUEUED * ENTRY_BYTES;
        config.thresholds.min_window /= 8;
        config.thresholds.initial_window /= 16;
        config.thresholds.fast_window = FAST_WINDOW;
        let mut replica = Replica::new(config);
        replica.start_sending_slowly(PEER);
        // The table is empty, so the pass ends with its first message.
        let Ok(_depth) = replica.next_message(PEER, &Table::new());
        replica.replied(PEER, &Vec::new());
        enqueue(&mut replica, QUEUED);
        Self {
            replica: Shared::new(replica),
            window: INITIAL_WINDOW,
            has_been_late: false,
            has_broken: false,
            has_expired: false,
        }
    }

    /// Sends the next message, which must be just full, and returns it with its size.
    fn send(&mut self) -> Result<(Message, usize), String> {
        let Ok(message) = self.replica.next_message(PEER, &Table::new());
        let len = message.as_ref().map_or(0, Message::entry_count);
        compare!(
            "the number of entries in the message",
            len,
            self.window.div_ceil(ENTRY_BYTES)
        );
        let Ok(second) = self.replica.next_message(PEER, &Table::new());
        compare!("the message that follows without a reply", second, None);
        self.window += self.window / 8;
        Ok((message.expect("it has entries"), len * ENTRY_BYTES))
    }

    fn deliver(&mut self, is_late: bool) -> Comparison {
        self.send()?;
        self.replica.replied(PEER, &Vec::new());
        if is_late {
            self.replica.note_late_reply(PEER);
            self.has_been_late = true;
            if self.window > INITIAL_WINDOW {
                self.window = INITIAL_WINDOW.max(self.window / 2);
            }
        }
        self.check_congestion()
    }

    fn lose(&mut self, seconds: u64) -> Comparison {
        let (message, bytes) = self.send()?;
        let is_kept = bytes > MIN_WINDOW && self.window / 2 <= MIN_WINDOW;
        self.window = (self.window / 2).clamp(MIN_WINDOW, INITIAL_WINDOW);
        self.has_broken = true;
        self.has_expired = seconds >= TIMEOUT;

        let replica = &mut *self.replica;
        replica.keep_if_oversized(PEER, &message, bytes);
        replica.suspend_sending("b", PEER, Duration::from_secs(TIMEOUT));
        compare!("the number of receivers", replica.receiver_count(), 0);
        for _ in 0..seconds {
            replica.elapse(Duration::from_secs(1));
        }
        replica.start_sending_slowly(PEER);
        compare!("the number of receivers", replica.receiver_count(), 1);

        let kept = replica.take_kept_message(PEER);
        compare!(
            "the message that stays in flight",
            kept,
            (is_kept && !self.has_expired).then_some(message)
        );
        if kept.is_some() {
            replica.replied(PEER, &Vec::new());
        }
        if self.has_expired {
            let Ok(first) = replica.next_message(PEER, &Table::new());
            compare!(
                "the entries that outlast the timeout",
                first.map(|it| it.entry_count()),
                Some(0)
            );
            return Ok(());
        }
        self.check_congestion()
    }

    /// Only the queue of a fast, unbroken link holds back publications, once it is more than half full (CTR-36).
    fn check_congestion(&self) -> Comparison {
        let is_weak = self.has_broken || (self.has_been_late && self.window < FAST_WINDOW);
        let mut replica = Replica::clone(&self.replica);
        let congestions = [QUEUED / 2, QUEUED / 2 + 1].map(|len| {
            enqueue(&mut replica, len);
            replica.is_congested()
        });
        compare!(
            "whether a half full queue and a fuller one are congested",
            congestions,
            [false, !is_weak]
        );
        Ok(())
    }
}

/// Lets another process send entries, which the replica queues for its peer.
fn enqueue(replica: &mut Replica, len: usize) {
    let origin = Origin {
        node: "c",
        connection: 0,
        incarnation: PEER + 1,
    };
    let version = Version {
        priority: 1,
        total: 1,
    };
    let entries = (0..len).map(|key| (format!("{key:08}"), version)).collect();
    let Ok(_) = replica.receive(
        origin,
        Message::Merge {
            entries,
            depth: None,
        },
        &Table::new(),
    );
}

impl Receiver {
    fn receive(&mut self, frame: Frame) {
        let merge = |depth| Message::Merge {
            entries: Entries::default(),
            depth,
        };
        let message = match frame {
            Frame::Heartbeat => None,
            Frame::Digests => Some(Message::Compare(Vec::new())),
            Frame::Entries => Some(merge(None)),
            Frame::Depth => Some(merge(Some(0))),
        };
        self.lag.note_message(message.as_ref());
        self.is_next_wait_excused = frame != Frame::Entries;
        self.has_had_depth |= frame == Frame::Depth;
        if matches!(frame, Frame::Heartbeat | Frame::Depth) {
            self.seconds = 0;
        }
    }

    fn step(&mut self, action: Action) -> Comparison {
        match action {
            Action::Receive(frame) => self.receive(frame),
            Action::Wait(seconds) => {
                self.lag.note_wait(Duration::from_secs(seconds));
                let excused = HEARTBEAT * u64::from(self.is_next_wait_excused);
                self.seconds += seconds.saturating_sub(excused);
                self.is_next_wait_excused = false;
            }
            Action::Work => {
                self.lag.note_work(Duration::from_secs(1));
                self.seconds = self.seconds.saturating_sub(4);
            }
            _ => unreachable!("the action is one of the sender"),
        }
        compare!(
            format!("whether a lag of {} s is excessive", self.seconds),
            self.lag.is_excessive(),
            self.has_had_depth && self.seconds > HEARTBEAT
        );
        Ok(())
    }
}

impl Pair for Link {
    type Strategies = ();
    type Action = Action;

    const NAME: &str = "counter/links";
    const STATEMENT: &str = comparison!(
        "A message is as large as the window that the earlier delays and breaks have left, a transfer waits exactly for \
         its timeout, and a receiver finds a link slow exactly if its lag exceeds a heartbeat."
    );
    const WITNESS: (&str, &str) = (
        "smallest_window",
        "Breaks have shrunk a window to its minimum.",
    );
    const VARIANTS: &[SeededBug<()>] = &[];
    const SETUPS: &[&str] = &["at the sender", "at the receiver"];
    const KINDS: &[&str] = &["deliver", "break", "wait", "work", "receive"];
    const STEPS: u8 = 6;
    const RESTRICTIONS: &[&str] =
        &["all entries have one size, and the limits of a window are smaller than on a node"];

    fn new(setup: &str, (): ()) -> Result<Self, String> {
        if setup == Self::SETUPS[0] {
            return Ok(Self::Sender(Sender::new()));
        }
        Ok(Self::Receiver(Receiver {
            lag: Lag::new(Duration::from_secs(HEARTBEAT)),
            seconds: 0,
            is_next_wait_excused: true,
            has_had_depth: false,
        }))
    }

    fn actions(&self) -> Vec<Action> {
        use Action::{Break, Deliver, DeliverLate, Receive, Wait, Work};
        match self {
            Self::Sender(sender) if sender.has_expired => Vec::new(),
            Self::Sender(_) => vec![Deliver, DeliverLate, Break(TIMEOUT - 1), Break(TIMEOUT)],
            Self::Receiver(_) => {
                let frames = [
                    Frame::Heartbeat,
                    Frame::Digests,
                    Frame::Entries,
                    Frame::Depth,
                ];
                [
                    &frames.map(Receive)[..],
                    &[Wait(1), Wait(HEARTBEAT), Wait(9), Work],
                ]
                .concat()
            }
        }
    }

    fn kind(action: &Action) -> &'static str {
        match action {
            Action::Deliver | Action::DeliverLate => "deliver",
            Action::Break(_) => "break",
            Action::Wait(_) => "wait",
            Action::Work => "work",
            Action::Receive(_) => "receive",
        }
    }

    fn step(&mut self, action: Action) -> Comparison {
        match (self, action) {
            (Self::Sender(sender), Action::Break(seconds)) => sender.lose(seconds),
            (Self::Sender(sender), _) => sender.deliver(action == Action::DeliverLate),
            (Self::Receiver(receiver), _) => receiver.step(action),
        }
    }

    fn is_witness(&self) -> bool {
        matches!(self, Self::Sender(sender) if sender.window == MIN_WINDOW)
    }

    fn describe(action: &Action) -> String {
        match action {
            Action::Deliver => "a message is answered".to_owned(),
            Action::DeliverLate => "a message is answered late".to_owned(),
            Action::Break(seconds) => {
                format!("a message is lost, and the link is down for {seconds} s")
            }
            Action::Wait(seconds) => format!("the receiver waits for {seconds} s"),
            Action::Work => "the receiver works for 1 s".to_owned(),
            Action::Receive(Frame::Heartbeat) => "a heartbeat arrives".to_owned(),
            Action::Receive(Frame::Digests) => "digests arrive".to_owned(),
            Action::Receive(Frame::Entries) => "entries arrive without a depth".to_owned(),
            Action::Receive(Frame::Depth) => "a depth arrives".to_owned(),
        }
    }

    fn displayed(&self) -> Value {
        match self {
            Self::Sender(sender) => json!(sender),
            Self::Receiver(receiver) => json!(receiver),
        }
    }
}
