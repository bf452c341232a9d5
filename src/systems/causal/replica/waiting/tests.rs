//! Compares the list and the sleeping queues with repeated passes over all queues, and counts their work.

use std::cell::Cell;

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::Index;
use proptest::test_runner::RngSeed;

use super::*;
use crate::replica::cursor::Cursor;

#[derive(Clone, Debug, Serialize)]
struct Message {
    id: MessageId,
    past: Vec<MessageId>,
    /// Whether it names its causes, which a message of an earlier release cannot.
    names_causes: bool,
}

/// A message that counts how often it is checked.
struct Counted<'a>(Message, &'a Cell<usize>);

impl Queued for Message {
    fn id(&self) -> MessageId {
        self.id
    }

    fn awaited(&mut self, history: &History) -> Option<MessageId> {
        let past = if self.names_causes {
            &self.past[..]
        } else {
            &[]
        };
        Cursor::default().awaited(self.id, past, history)
    }

    fn satisfied_past(&self, history: &History) -> Option<Cow<'_, Past>> {
        let past = Cow::Borrowed(&self.past[..]);
        history.admits(self.id, &past).then_some(past)
    }
}

impl Queued for Counted<'_> {
    fn id(&self) -> MessageId {
        self.0.id
    }

    fn awaited(&mut self, history: &History) -> Option<MessageId> {
        self.1.set(self.1.get() + 1);
        self.0.awaited(history)
    }

    fn satisfied_past(&self, history: &History) -> Option<Cow<'_, Past>> {
        self.0.satisfied_past(history)
    }
}

fn send(history: &mut History, (member, incarnation): Origin) -> Message {
    let (id, past) = (history.next(member, incarnation), history.heads().to_vec());
    history.append(id, &past);
    let names_causes = incarnation != 0;
    Message {
        id,
        past,
        names_causes,
    }
}

type Passes = SortedMap<Origin, BTreeMap<u64, Message>>;

/// Visits all queues in order, until a pass delivers nothing. Returns the delivered messages.
fn settle_by_passes(queues: &mut Passes, history: &mut History) -> Vec<MessageId> {
    let mut delivered = Vec::new();
    loop {
        let before = delivered.len();
        queues.retain(|_, queue| {
            while let Some(first) = queue.first_entry() {
                let Message { id, past, .. } = first.get();
                if history.admits(*id, past) {
                    history.append(*id, past);
                    delivered.push(*id);
                } else if !history.contains(*id) {
                    return true;
                }
                first.remove();
            }
            false
        });
        if delivered.len() == before {
            return delivered;
        }
    }
}

fn forms(value: &(impl fmt::Debug + Serialize)) -> (String, serde_json::Value) {
    (format!("{value:?}"), serde_json::json!(value))
}

fn waiting<M: Queued>(capacity: usize) -> Waiting<M> {
    Waiting {
        capacity,
        ..Waiting::new()
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    /// Each sender continues from any earlier history, so incarnations fork, and even reuse ids.
    #[test]
    fn order_of_delivery_is_that_of_repeated_passes(
        sends in vec((0..4_u16, 0..3_u64, 0..3_usize), 1..25),
        steps in vec((0..20, any::<Index>()), 0..80),
        capacity in prop_oneof![Just(0), 1..5_usize, Just(32)],
    ) {
        let (mut histories, mut sent) = (vec![History::empty(4)], Vec::new());
        for (member, incarnation, age) in sends {
            let mut history = histories[(histories.len() - 1).saturating_sub(age)].clone();
            sent.push(send(&mut history, (Node(member), incarnation)));
            histories.push(history);
        }
        let (mut waiting, mut passes) = (waiting(capacity), Passes::new());
        let mut history = History::empty(4);
        for (kind, index) in steps {
            let message = index.get(&sent).clone();
            let id = message.id;
            match kind {
                0 => {
                    history = history.union(index.get(&histories)).unwrap_or(history);
                    waiting.wake_all();
                }
                1 | 2 => {
                    waiting.remove(id);
                    passes.or_default(id.origin()).remove(&id.seq);
                }
                3 | 4 if history.admits(id, &message.past) => {
                    history.append(id, &message.past);
                    waiting.wake(id);
                }
                _ => {
                    if waiting.insert(message.clone(), &history) {
                        passes.or_default(id.origin()).insert(id.seq, message);
                    }
                }
            }
            // Several messages can arrive in one update.
            if kind < 12 {
                let expected = settle_by_passes(&mut passes, &mut history.clone());
                let mut delivered = Vec::new();
                waiting.settle(&mut history, |_, _, _| {}, |it| delivered.push(it.id));
                prop_assert_eq!(delivered, expected);
                prop_assert_eq!(forms(&waiting), forms(&passes));
            }
        }
    }
}

/// Returns messages of one member that restarts before each, with incarnations in no order.
fn restarts(count: u64) -> Vec<Message> {
    let mut history = History::empty(1);
    let origin = |number: u64| (Node(0), number.wrapping_mul(0x9e37_79b9_7f4a_7c15));
    (1..=count)
        .map(|it| send(&mut history, origin(it)))
        .collect()
}

#[test]
fn each_message_is_checked_twice_however_many_incarnations_wait() {
    let mut sent = restarts(2_000);
    sent.rotate_left(1);
    let (checks, mut delivered) = (Cell::new(0), 0);
    let (mut waiting, mut history) = (waiting(0), History::empty(1));
    // A node settles after each arrival.
    for message in sent {
        waiting.insert(Counted(message, &checks), &history);
        waiting.settle(&mut history, |_, _, _| {}, |_| delivered += 1);
    }
    assert_eq!((delivered, checks.get()), (2_000, 4_000));
}

#[test]
fn removed_messages_leave_no_growing_trace() {
    let (mut waiting, history) = (waiting(0), History::empty(1));
    let sent = restarts(1_000);
    for pair in sent[1..].windows(2) {
        waiting.insert(pair[1].clone(), &history);
        waiting.remove(pair[0].id);
        assert!(waiting.due.len() + waiting.sleeping.by_cause.len() <= 4);
    }
}
