//! Tests `CausalBuffer` against a rescan of whole causal pasts, its laws, and its stored form.

use std::collections::BTreeSet;

use common::{assert_distinct, assert_refused, assert_round_trip, cases, check_law};
use concord_systems::causal::{BufferError, CausalBuffer, Node, Stamped};
use fuzzer::Fuzzer;
use proptest::prelude::*;
use proptest::sample::Index;

const MEMBERS: usize = 3;

/// The payload of a message is its position among all sent messages.
type Buffer = CausalBuffer<usize>;

fn buffer<T>(me: usize) -> CausalBuffer<T> {
    CausalBuffer::new(Node(me as u16), MEMBERS, 0)
}

#[derive(Clone, Debug)]
enum Step {
    Send,
    Receive(Index),
    Backup,
    Restore,
    Reload,
}

fn steps() -> impl Strategy<Value = Vec<(usize, Step)>> {
    let step = prop_oneof![
        4 => Just(Step::Send),
        12 => any::<Index>().prop_map(Step::Receive),
        1 => Just(Step::Backup),
        1 => Just(Step::Restore),
        1 => Just(Step::Reload),
    ];
    prop::collection::vec((0..MEMBERS, step), 0..100)
}

/// A sent message, and all messages that its sender had delivered.
struct Sent {
    stamped: Stamped<usize>,
    past: BTreeSet<usize>,
}

/// A buffer that knows the whole past of each message.
#[derive(Clone, Default)]
struct Twin {
    delivered: BTreeSet<usize>,
    waiting: BTreeSet<usize>,
}

impl Twin {
    /// Returns the messages that become deliverable, or `None` if there is no room to wait.
    fn receive(&mut self, message: usize, sent: &[Sent], limit: usize) -> Option<BTreeSet<usize>> {
        let before = self.delivered.clone();
        let is_new = !before.contains(&message) && !self.waiting.contains(&message);
        if is_new && !sent[message].past.is_subset(&before) && self.waiting.len() >= limit {
            return None;
        }
        self.waiting.extend(is_new.then_some(message));
        // Causes were sent earlier, so one ascending pass suffices.
        self.waiting.retain(|waiting| {
            let is_ready = sent[*waiting].past.is_subset(&self.delivered);
            self.delivered.extend(is_ready.then_some(*waiting));
            !is_ready
        });
        Some(&self.delivered - &before)
    }
}

proptest! {
    #![proptest_config(cases(500))]

    #[test]
    fn buffers_deliver_each_message_once_and_as_soon_as_its_past(steps in steps(), limit in 0..8_usize) {
        let mut members = [0, 1, 2].map(|me| (buffer(me).with_limit(limit), Twin::default()));
        let mut backups = members.clone();
        let mut sent: Vec<Sent> = Vec::new();
        for (time, (me, step)) in (1..).zip(steps) {
            let (buffer, twin) = &mut members[me];
            match step {
                Step::Send => {
                    let stamped = assert_round_trip(&buffer.send(sent.len()));
                    let past = twin.delivered.clone();
                    twin.delivered.insert(sent.len());
                    sent.push(Sent { stamped, past });
                }
                Step::Receive(_) if sent.is_empty() => {}
                Step::Receive(index) => {
                    let message = &index.get(&sent).stamped;
                    let mut seen = twin.delivered.clone();
                    let before = buffer.clone();
                    let result = buffer.receive(message.clone());
                    let Some(expected) = twin.receive(*message.payload(), &sent, limit) else {
                        prop_assert_eq!(result, Err(BufferError::Full(message.clone())));
                        prop_assert_eq!(&*buffer, &before);
                        continue;
                    };
                    let delivered = result?;
                    for payload in &delivered {
                        prop_assert!(sent[*payload].past.is_subset(&seen) && seen.insert(*payload));
                    }
                    prop_assert_eq!(BTreeSet::from_iter(delivered), expected);
                }
                Step::Backup => backups[me] = members[me].clone(),
                Step::Restore => {
                    members[me] = backups[me].clone();
                    members[me].0.restart(time);
                }
                Step::Reload => *buffer = assert_round_trip(buffer),
            }

            let (buffer, twin) = &members[me];
            let ids = Vec::from_iter(twin.delivered.iter().map(|it| sent[*it].stamped.id()));
            let count = |member| ids.iter().filter(|id| id.member == Node(member)).count() as u64;
            prop_assert_eq!(buffer.clock().entries(), [0, 1, 2].map(count));
            prop_assert_eq!(&BTreeSet::from_iter(buffer.waiting().map(|it| *it.payload())), &twin.waiting);
            for message in buffer.waiting() {
                let lacking = &sent[*message.payload()].past - &twin.delivered;
                let lacking = Vec::from_iter(lacking.iter().map(|it| sent[*it].stamped.id()));
                let missing = buffer.missing(message);
                prop_assert!(!missing.is_empty() && missing.iter().all(|id| lacking.contains(id)));
            }
        }
    }
}

/// Returns the messages of members 1 and 2. Each choice says who sends, and whether it first catches up.
fn conversation(choices: &[(bool, bool)]) -> Vec<Stamped<usize>> {
    let mut senders: [Buffer; 2] = [1, 2].map(buffer);
    let mut sent: Vec<Stamped<usize>> = Vec::new();
    for &(is_second, catches_up) in choices {
        let sender = &mut senders[usize::from(is_second)];
        for message in sent.iter().filter(|_| catches_up) {
            sender.receive(message.clone()).expect("there is no limit");
        }
        sent.push(sender.send(sent.len()));
    }
    sent
}

/// Returns a buffer after these arrivals, and the payloads that it has delivered, sorted.
fn after<'a>(arrivals: impl Iterator<Item = &'a Stamped<usize>>) -> (Buffer, Vec<usize>) {
    let mut buffer = buffer(0);
    let received = arrivals.flat_map(|it| buffer.receive(it.clone()).expect("there is no limit"));
    let mut delivered = Vec::from_iter(received);
    delivered.sort_unstable();
    (buffer, delivered)
}

#[test]
fn order_and_repetition_of_arrivals_do_not_matter() {
    check_law(|(choices, picks): (Vec<(bool, bool)>, Vec<usize>)| {
        let sent = conversation(&choices);
        let picks = picks.iter().filter_map(|pick| pick.checked_rem(sent.len()));
        let once_in_order = BTreeSet::from_iter(picks.clone()).into_iter();
        after(picks.map(|pick| &sent[pick])) == after(once_in_order.map(|pick| &sent[pick]))
    });
}

#[test]
fn every_message_is_delivered_once_all_have_arrived() {
    check_law(|choices: Vec<(bool, bool)>| {
        let (buffer, delivered) = after(conversation(&choices).iter().rev());
        buffer.waiting().next().is_none() && delivered.into_iter().eq(0..choices.len())
    });
}

#[test]
fn message_from_outside_the_group_is_refused() {
    let from_stranger = CausalBuffer::new(Node(3), 4, 0).send(0);
    let mut member = CausalBuffer::new(Node(1), 4, 0);
    assert_eq!(member.receive(from_stranger.clone()), Ok(vec![0]));
    let mut ours = buffer(0);
    for message in [from_stranger, member.send(1)] {
        assert_eq!(
            ours.receive(message.clone()),
            Err(BufferError::UnknownMember(message))
        );
        assert_eq!(ours, buffer(0));
    }
}

#[test]
fn outdated_copy_refuses_its_own_future_until_it_restarts() {
    let question = buffer(0).send("question");
    let mut peer = buffer(1);
    assert_eq!(peer.receive(question.clone()), Ok(vec!["question"]));
    let answer = peer.send("answer");

    let mut outdated = buffer(0);
    for message in [&question, &answer] {
        let refused = BufferError::ReusedIncarnation(message.clone());
        assert_eq!(outdated.receive(message.clone()), Err(refused));
    }
    outdated.restart(1);
    assert_eq!(outdated.receive(answer), Ok(vec![]));
    assert_eq!(outdated.receive(question), Ok(vec!["question", "answer"]));
}

#[test]
#[should_panic(expected = "a restart needs a new incarnation")]
fn restart_with_the_current_incarnation_is_refused() {
    buffer::<()>(0).restart(0);
}

#[test]
fn error_names_the_message_and_returns_it() {
    /// A payload that implements no trait.
    struct Opaque;
    let mut sender = buffer(1);
    let [_, second] = [Opaque, Opaque].map(|payload| sender.send(payload));
    let error = buffer(0)
        .with_limit(0)
        .receive(second)
        .err()
        .expect("there is no room");
    let text = (&error as &dyn std::error::Error).to_string();
    assert_eq!(
        text,
        "message 2 of member 1 was refused: it would have to wait, and the buffer is full"
    );
    assert_eq!(error.into_message().id().seq, 2);
}

#[test]
fn buffers_differ_by_identity_limit_and_messages() {
    let sent = conversation(&[(false, false); 2]);
    assert_distinct(&[
        buffer(0),
        buffer(1),
        CausalBuffer::new(Node(0), MEMBERS, 1),
        buffer(0).with_limit(1),
        after(sent[..1].iter()).0,
        after(sent[1..].iter()).0,
    ]);
}

/// Returns a buffer that has sent in two incarnations, and holds one message back.
fn sample() -> Buffer {
    let mut sample = buffer(0).with_limit(5);
    _ = sample.send(10);
    sample.restart(7);
    _ = sample.send(11);
    let late = conversation(&[(false, false), (true, true)]).remove(1);
    assert_eq!(sample.receive(late), Ok(vec![]));
    sample
}

#[test]
fn stored_form_is_stable() {
    insta::assert_json_snapshot!(assert_round_trip(&sample()));
    assert_round_trip(sample().clock());
}

#[test]
fn invalid_stored_form_is_refused() {
    let cause = "\"causes\":[{\"member\":1,\"seq\":1";
    assert_refused(
        &sample(),
        &[
            ["\"limit\":5,", "", "missing field `limit`"],
            ["\"me\":0", "\"me\":3", "must belong to a group"],
            [
                "\"members\":3",
                "\"members\":1000000000000",
                "must belong to a group",
            ],
            ["\"members\":3", "\"members\":2", "outside the group"],
            ["\"last\":1", "\"last\":0", "inconsistent"],
            [
                "\"last\":2",
                "\"last\":18446744073709551615",
                "inconsistent",
            ],
            [
                "\"incarnation\":0}]}",
                "\"incarnation\":9}]}",
                "inconsistent",
            ],
            [
                cause,
                "\"causes\":[{\"member\":0,\"seq\":1",
                "no cause to wait for",
            ],
            [
                cause,
                "\"causes\":[{\"member\":1,\"seq\":0",
                "cannot have the causes",
            ],
            [
                cause,
                "\"causes\":[{\"member\":2,\"seq\":1",
                "cannot have the causes",
            ],
        ],
    );
}

#[test]
fn fuzz_stored_form() {
    let stored = serde_json::to_vec(&sample()).expect("it serializes");
    let arrivals = conversation(&[(false, false)]);
    Fuzzer::new([stored]).run(|bytes| {
        let Ok(decoded) = serde_json::from_slice::<Buffer>(bytes) else {
            return false;
        };
        // Whatever is accepted must also work.
        let mut buffer = assert_round_trip(&decoded);
        _ = buffer.receive(arrivals[0].clone());
        _ = buffer.send(0);
        true
    });
}
