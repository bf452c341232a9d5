//! Tests `CausalBuffer` against a rescan of whole causal pasts, its laws, and its stored form.

use std::collections::BTreeSet;

use common::formats::{Format, assert_loads_as};
use common::{assert_distinct, assert_refused, assert_round_trip, cases, check_law};
use concord_causal::{
    BufferError, CausalBuffer, Clock, Gap, MessageId, Node, SavedBuffer, Stamped,
};
use fuzzer::Fuzzer;
use proptest::prelude::*;
use proptest::sample::Index;
use rand::SeedableRng as _;
use rand::seq::SliceRandom as _;
use rand_chacha::ChaCha8Rng;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::json;

const MEMBERS: usize = 3;

/// The payload of a message is its position among all sent messages.
type Buffer = CausalBuffer<usize>;

fn buffer<T>(me: usize) -> CausalBuffer<T> {
    CausalBuffer::new(Node(me as u16), MEMBERS, 0)
}

fn saved<T: Serialize + DeserializeOwned>(buffer: &CausalBuffer<T>) -> SavedBuffer<T> {
    Format::Json.reload(buffer).expect("its own form is valid")
}

#[derive(Clone, Debug)]
enum Step {
    Send,
    Receive(Index),
    /// Discards the waiting messages whose payloads have this remainder modulo 3.
    Discard(usize),
    Backup,
    Restore,
    Reload,
}

fn steps() -> impl Strategy<Value = Vec<(usize, Step)>> {
    let step = prop_oneof![
        4 => Just(Step::Send),
        12 => any::<Index>().prop_map(Step::Receive),
        1 => (0..3_usize).prop_map(Step::Discard),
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
    /// Returns the messages that become deliverable.
    fn receive(&mut self, message: usize, sent: &[Sent]) -> BTreeSet<usize> {
        let before = self.delivered.clone();
        if !before.contains(&message) {
            self.waiting.insert(message);
        }
        // Causes were sent earlier, so one ascending pass suffices.
        self.waiting.retain(|waiting| {
            let is_ready = sent[*waiting].past.is_subset(&self.delivered);
            self.delivered.extend(is_ready.then_some(*waiting));
            !is_ready
        });
        &self.delivered - &before
    }

    /// Returns the last message of each incarnation, unless its member had that message when it began another.
    fn heads(&self, sent: &[Sent]) -> Vec<MessageId> {
        let id = |message: usize| sent[message].stamped.id();
        let origin = |message: usize| (id(message).member, id(message).incarnation);
        let is_first = |it: usize| {
            sent[it]
                .past
                .iter()
                .all(|cause| origin(*cause) != origin(it))
        };
        let hides = |later: usize, message: usize| {
            sent[later].past.contains(&message)
                && id(later).member == id(message).member
                && (origin(later) == origin(message) || is_first(later))
        };
        let delivered = || self.delivered.iter().copied();
        let heads = delivered().filter(|it| !delivered().any(|later| hides(later, *it)));
        Vec::from_iter(BTreeSet::from_iter(heads.map(id)))
    }
}

/// Three buffers with their twins, and all messages that they have sent.
struct World {
    members: [(Buffer, Twin); MEMBERS],
    backups: [(Buffer, Twin); MEMBERS],
    sent: Vec<Sent>,
    limit: usize,
    /// Whether some member has continued from a backup.
    may_have_forked: bool,
}

impl World {
    /// Takes the steps, and compares each with the twins.
    fn after(steps: Vec<(usize, Step)>, limit: usize) -> Self {
        let members = [0, 1, 2].map(|me| (buffer(me).with_limit(limit), Twin::default()));
        let mut world = Self {
            backups: members.clone(),
            members,
            sent: Vec::new(),
            limit,
            may_have_forked: false,
        };
        for (time, (me, step)) in (1_u64..).zip(steps) {
            // Incarnations are distinct, large and in no order.
            world.step(me, step, time.wrapping_mul(0x9e37_79b9_7f4a_7c15));
            world.check(me);
        }
        world
    }

    fn step(&mut self, me: usize, step: Step, incarnation: u64) {
        let (buffer, twin) = &mut self.members[me];
        match step {
            Step::Send => {
                let stamped = assert_round_trip(&buffer.send(self.sent.len()));
                let past = twin.delivered.clone();
                twin.delivered.insert(self.sent.len());
                self.sent.push(Sent { stamped, past });
            }
            Step::Receive(_) if self.sent.is_empty() => {}
            Step::Receive(index) => self.receive(me, index.index(self.sent.len())),
            Step::Discard(remainder) => {
                buffer.retain_waiting(|message| message.payload() % 3 != remainder);
                twin.waiting.retain(|message| message % 3 != remainder);
            }
            Step::Backup => self.backups[me] = self.members[me].clone(),
            Step::Restore => {
                self.members[me] = self.backups[me].clone();
                self.members[me].0.restart(incarnation);
                self.may_have_forked = true;
            }
            Step::Reload => {
                let loaded = assert_round_trip(&saved(buffer)).restart(incarnation);
                buffer.restart(incarnation);
                assert_eq!(loaded.as_ref(), Ok(&*buffer));
                *buffer = loaded.expect("the incarnation is new");
            }
        }
    }

    fn receive(&mut self, me: usize, message: usize) {
        let ((buffer, twin), sent) = (&mut self.members[me], &self.sent);
        let mut seen = twin.delivered.clone();
        let expected = twin.receive(message, sent);
        let mut copy = buffer.clone();
        let result = buffer.receive(sent[message].stamped.clone());
        let mut payloads = Vec::new();
        let called = copy.receive_with(sent[message].stamped.clone(), |id, payload| {
            assert_eq!(id, sent[payload].stamped.id());
            payloads.push(payload);
        });
        assert_eq!((&called.map(|()| payloads), &copy), (&result, &*buffer));
        if twin.waiting.len() > self.limit {
            let Err(BufferError::Full(back)) = result else {
                panic!("{result:?} exceeds the limit");
            };
            assert!(twin.waiting.remove(back.payload()));
            let needs_it = |kept: &usize| sent[*kept].past.contains(back.payload());
            assert!(self.may_have_forked || !twin.waiting.iter().any(needs_it));
            return;
        }
        let delivered = result.expect("there is room");
        for payload in &delivered {
            assert!(sent[*payload].past.is_subset(&seen) && seen.insert(*payload));
        }
        assert_eq!(BTreeSet::from_iter(delivered), expected);
    }

    /// Returns the messages that a member asks a peer for.
    fn requested(&self, me: usize, peer: usize) -> BTreeSet<usize> {
        let gaps = self.members[me].0.gaps(self.members[peer].0.heads());
        let is_in_gap = |id| gaps.iter().any(|gap| gap.contains(id));
        let messages = 0..self.sent.len();
        messages
            .filter(|it| is_in_gap(self.sent[*it].stamped.id()))
            .collect()
    }

    /// Returns the messages that a member lacks to deliver its waiting ones, and all that a peer has delivered.
    fn lacking(&self, me: usize, peer: usize) -> BTreeSet<usize> {
        let twin = &self.members[me].1;
        let mut wanted = self.members[peer].1.delivered.clone();
        wanted.extend(twin.waiting.iter().flat_map(|it| &self.sent[*it].past));
        &(&wanted - &twin.delivered) - &twin.waiting
    }

    fn check(&self, me: usize) {
        let ((buffer, twin), sent) = (&self.members[me], &self.sent);
        let ids = Vec::from_iter(twin.delivered.iter().map(|it| sent[*it].stamped.id()));
        let count = |member| ids.iter().filter(|id| id.member == Node(member)).count() as u64;
        assert_eq!(buffer.clock().entries(), [0, 1, 2].map(count));
        assert_eq!(buffer.heads(), twin.heads(sent));
        for id in sent.iter().map(|it| it.stamped.id()) {
            assert_eq!(buffer.has_delivered(id), ids.contains(&id));
        }
        let waiting = BTreeSet::from_iter(buffer.waiting().map(|it| *it.payload()));
        assert_eq!(waiting, twin.waiting);
        for message in buffer.waiting() {
            let lacking = &sent[*message.payload()].past - &twin.delivered;
            let lacking = Vec::from_iter(lacking.iter().map(|it| sent[*it].stamped.id()));
            let missing = buffer.missing(message);
            assert!(!missing.is_empty() && missing.iter().all(|id| lacking.contains(id)));
        }
        for peer in 0..MEMBERS {
            let (requested, lacking) = (self.requested(me, peer), self.lacking(me, peer));
            if self.may_have_forked {
                assert_eq!(requested.is_disjoint(&lacking), lacking.is_empty());
            } else {
                assert_eq!(requested, lacking);
            }
        }
    }
}

proptest! {
    #![proptest_config(cases(500))]

    #[test]
    fn buffers_deliver_each_message_once_and_as_soon_as_its_past(steps in steps(), limit in 0..8_usize) {
        World::after(steps, limit);
    }

    #[test]
    fn buffers_without_forks_name_exactly_what_they_lack(mut steps in steps(), limit in 0..30_usize) {
        steps.retain(|(_, step)| !matches!(step, Step::Restore));
        World::after(steps, limit);
    }

    /// Forks included. A full buffer forgets what it hands back, so the gaps must not rely on it.
    #[test]
    fn one_answer_in_the_order_of_the_log_catches_up_at_any_limit(steps in steps(), limit in 0..4_usize) {
        let mut world = World::after(steps, limit);
        let (requested, twin) = (world.requested(0, 1), &world.members[0].1);
        prop_assert!(requested.is_superset(&world.lacking(0, 1)));
        prop_assert!(requested.is_disjoint(&twin.delivered) && requested.is_disjoint(&twin.waiting));
        let gaps = world.members[0].0.gaps(world.members[1].0.heads());
        for id in world.sent.iter().map(|it| it.stamped.id()) {
            prop_assert!(gaps.iter().filter(|gap| gap.contains(id)).count() <= 1);
        }
        for message in &requested & &world.members[1].1.delivered {
            world.receive(0, message);
        }
        prop_assert!(world.members[0].1.delivered.is_superset(&world.members[1].1.delivered));
    }

    /// The answers arrive in reverse, and whatever is handed back is dropped.
    #[test]
    fn asking_for_the_gaps_catches_up_with_a_peer(steps in steps(), limit in 0..8_usize) {
        let mut world = World::after(steps, limit);
        for _ in 0..2 * world.sent.len() {
            for message in world.requested(0, 1).into_iter().rev() {
                world.receive(0, message);
            }
        }
        let [(ours, twin), (_, theirs), _] = &world.members;
        prop_assert!(twin.delivered.is_superset(&theirs.delivered) && twin.waiting.is_empty());
        prop_assert_eq!(ours.gaps(world.members[1].0.heads()), []);
    }

    /// Each member first receives a prefix of all messages, so that the members have many in common.
    #[test]
    fn delivered_by_all_is_the_intersection_of_the_reports(steps in steps(), ends: [Index; MEMBERS]) {
        let mut world = World::after(steps, usize::MAX);
        let count = world.sent.len();
        for (me, end) in ends.iter().enumerate() {
            (0..end.index(count + 1)).for_each(|message| world.receive(me, message));
        }
        let reporters = world.members.clone();
        let reports = reporters.each_ref().map(|(buffer, _)| buffer.heads());
        let [a, b, c] = reporters.each_ref().map(|(_, twin)| &twin.delivered);
        let common = &(a & b) & c;
        let accepted = |buffer: &Buffer, sent: &[Sent]| {
            let is_common = buffer.delivered_by_all(&reports);
            BTreeSet::from_iter((0..count).filter(|it| is_common(sent[*it].stamped.id())))
        };
        for (buffer, twin) in world.members.iter().chain(&world.backups) {
            prop_assert!(accepted(buffer, &world.sent).is_subset(&(&common & &twin.delivered)));
        }
        (0..count).for_each(|message| world.receive(0, message));
        prop_assert_eq!(accepted(&world.members[0].0, &world.sent), common);
    }

    #[test]
    fn values_survive_every_format(steps in steps(), limit in prop_oneof![0..8_usize, Just(usize::MAX)]) {
        let world = World::after(steps, limit);
        let [(ours, _), (theirs, _), _] = &world.members;
        assert_loads_as(ours, &saved(ours));
        assert_loads_as(&saved(ours), &saved(ours));
        assert_survives(ours.clock().clone());
        assert_survives(ours.heads().to_vec());
        assert_survives(ours.gaps(theirs.heads()));
        assert_survives(world.sent.last().map(|it| it.stamped.clone()));
    }

    #[test]
    fn extreme_values_survive_every_format(
        incarnation in prop_oneof![Just(0), Just(u64::MAX), any::<u64>()],
        count in prop_oneof![Just(1 << 53), Just(u64::MAX / 2 - 3), 1..u64::MAX / 4],
        payload in prop_oneof![Just(None), Just(Some(String::new())), Just(Some("ü".repeat(3_000)))],
    ) {
        let first = json!({"member": 1, "seq": 1, "incarnation": incarnation});
        let delivered = [json!({"first": first, "last": count, "parents": []})];
        let stored = json!({"me": 1, "members": MEMBERS, "incarnation": incarnation, "delivered": delivered, "waiting": []});
        let loaded: SavedBuffer<Option<String>> = serde_json::from_value(stored)?;
        assert_loads_as(&loaded, &loaded);
        let mut sender = loaded.restart(!incarnation)?;
        let message = sender.send(payload);
        let mut receiver = CausalBuffer::new(Node(0), MEMBERS, incarnation);
        receiver.receive(message.clone())?;
        assert_loads_as(&receiver, &saved(&receiver));
        assert_survives(receiver.gaps(sender.heads()));
        assert_survives(message);
        assert_survives(Clock::from_entries([0, count, incarnation]));
        assert_survives(Clock::zero(0));
    }
}

#[track_caller]
fn assert_survives<T: Serialize + DeserializeOwned + PartialEq + std::fmt::Debug>(value: T) {
    assert_loads_as(&value, &value);
}

/// Returns a chat of members 1 and 2, and the heads at its end. The writer restarts before every `period`th message.
fn chat(messages: usize, period: usize) -> (Vec<Stamped<usize>>, Vec<MessageId>) {
    let mut members: [Buffer; 2] = [1, 2].map(buffer);
    let log = (0..messages).map(|number| {
        let writer = usize::from(number % 3 == 0);
        if number % period == 0 {
            members[writer].restart((number as u64 + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15));
        }
        let message = members[writer].send(number);
        assert_eq!(
            members[1 - writer].receive(message.clone()),
            Ok(vec![number])
        );
        message
    });
    (log.collect(), members[0].heads().to_vec())
}

/// Asks for the gaps until none is left, and returns the number of round trips. `arrange` orders each answer.
fn round_trips(
    buffer: &mut Buffer,
    (log, heads): &(Vec<Stamped<usize>>, Vec<MessageId>),
    mut arrange: impl FnMut(&mut Vec<Stamped<usize>>),
    retries: bool,
) -> usize {
    for trips in 0..100 {
        let gaps = buffer.gaps(heads);
        if gaps.is_empty() {
            assert!(log.iter().all(|it| buffer.has_delivered(it.id())));
            return trips;
        }
        let mut answer = log.clone();
        answer.retain(|message| gaps.iter().any(|gap| gap.contains(message.id())));
        arrange(&mut answer);
        loop {
            let offered = answer.len();
            let errors = answer.into_iter().filter_map(|it| buffer.receive(it).err());
            answer = errors.map(BufferError::into_message).collect();
            if !retries || answer.len() == offered {
                break;
            }
        }
    }
    panic!("the buffer does not catch up");
}

#[test]
fn chat_catches_up_after_a_thousand_lost_messages() {
    let mut random = ChaCha8Rng::seed_from_u64(1);
    for chat in [1, 7, usize::MAX].map(|period| chat(1_000, period)) {
        for order in ["sent", "reversed", "shuffled"] {
            let mut arrange = |answer: &mut Vec<_>| match order {
                "reversed" => answer.reverse(),
                "shuffled" => answer.shuffle(&mut random),
                _ => {}
            };
            let limited = || buffer(0).with_limit(64);
            assert_eq!(round_trips(&mut buffer(0), &chat, &mut arrange, false), 1);
            assert_eq!(round_trips(&mut limited(), &chat, &mut arrange, true), 1);
            // Each round trip delivers at least the first message of its answer and a full buffer.
            let most = if order == "sent" {
                1
            } else {
                1_000_usize.div_ceil(65)
            };
            assert!(round_trips(&mut limited(), &chat, &mut arrange, false) <= most);
        }
    }
}

#[test]
fn lost_branch_of_a_fork_takes_one_round_trip() {
    for (restarts, limit) in [(1, 0), (1, 64), (50, 0), (50, usize::MAX)] {
        let mut original = buffer(1);
        let mut restored = original.clone();
        let mut log = Vec::from_iter((0..200).map(|number| original.send(number)));
        let mut receiver = after(log.iter()).0.with_limit(limit);
        for number in 0..100 {
            if number < restarts {
                restored.restart(number as u64 + 1);
            }
            log.push(restored.send(200 + number));
        }
        let branch = (log, restored.heads().to_vec());
        let gaps = receiver.gaps(&branch.1);
        assert!(!gaps.iter().any(|gap| gap.contains(branch.0[0].id())));
        assert_eq!(round_trips(&mut receiver, &branch, |_| {}, false), 1);
    }
}

#[test]
fn reloaded_buffer_gets_its_own_later_messages_back_and_loses_no_new_one() {
    let (mut ours, mut peer) = (buffer(0), buffer(1));
    let file = saved(&ours);
    let forgotten = ours.send(1);
    assert_eq!(peer.receive(forgotten.clone()), Ok(vec![1]));
    let mut ours = file.restart(1).expect("the incarnation is new");
    assert_eq!(peer.receive(ours.send(2)), Ok(vec![2]));
    let log = (vec![forgotten], peer.heads().to_vec());
    assert_eq!(round_trips(&mut ours, &log, |_| {}, false), 1);
    assert_eq!(ours.heads(), peer.heads());
}

#[test]
fn delivered_by_all_needs_a_report_of_each_member_and_survives_any_heads() {
    let mut ours = buffer(0);
    let [id, _] = [0, 1].map(|payload| ours.send(payload).id());
    let [mut highest, mut stranger] = [id; 2];
    highest.seq = u64::MAX;
    stranger.member = Node(9);
    assert!(ours.delivered_by_all(&[[highest]; MEMBERS])(id));
    assert!(!ours.delivered_by_all(&[[id]; MEMBERS - 1])(id));
    assert!(!ours.delivered_by_all(&[[id], [id], [stranger]])(id));
}

#[test]
fn member_without_a_disk_continues_from_the_stored_buffer_of_a_peer() {
    let mut lost = buffer(0);
    let mut peer = buffer(1);
    assert_eq!(peer.receive(lost.send(0)), Ok(vec![0]));
    let mut file = json!(peer);
    file["me"] = 0.into();
    let file: SavedBuffer<usize> = serde_json::from_value(file).expect("only `me` differs");
    let mut ours = file.restart(1).expect("the incarnation is new");
    assert_eq!(ours.receive(peer.send(1)), Ok(vec![1]));
    assert_eq!(peer.receive(ours.send(2)), Ok(vec![2]));
    assert_eq!(ours.heads(), peer.heads());
}

#[test]
fn restart_refuses_each_incarnation_that_the_buffer_shows_as_used() {
    let mut ours = sample();
    let mut peer = buffer(1);
    let [mut named, mut waiting] = [8, 9].map(|it| Buffer::new(Node(0), MEMBERS, it));
    assert_eq!(peer.receive(named.send(0)), Ok(vec![0]));
    let [_, second] = [0, 1].map(|payload| waiting.send(payload));
    for message in [peer.send(0), second] {
        assert_eq!(ours.receive(message), Ok(vec![]));
    }
    ours.restart(10);
    for used in [0, 7, 8, 9, 10] {
        let error = saved(&ours).restart(used).expect_err("it is used");
        assert!(error.to_string().ends_with(&format!("has used {used}")));
    }
    assert!(saved(&ours).restart(11).is_ok());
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
fn full_buffer_keeps_a_cause_from_the_longer_branch_of_a_fork() {
    let mut old = CausalBuffer::new(Node(0), MEMBERS, 1);
    let mut new = CausalBuffer::new(Node(0), MEMBERS, 2);
    let lost = [0, 1, 2].map(|payload| old.send(payload));
    let _first = new.send(3);
    for message in lost.clone() {
        new.receive(message).unwrap();
    }
    // Its number is 2, so its vector clock equals that of its cause with the number 3.
    let dependent = new.send(4);

    let mut receiver = buffer(1).with_limit(1);
    assert_eq!(receiver.receive(lost[2].clone()), Ok(vec![]));
    let refusal = BufferError::Full(dependent.clone());
    assert_eq!(receiver.receive(dependent), Err(refusal));
}

#[test]
fn delivery_frees_the_place_of_a_waiting_message_with_its_id() {
    let mut other = buffer(2);
    let [cause, second, third] = [0, 1, 2].map(|payload| other.send(payload));
    let mut sender = buffer(0);
    let ready = sender.clone().send(3);
    sender.receive(cause).unwrap();
    // The clone has sent under the same incarnation.
    let blocked = [4, 5].map(|payload| sender.send(payload));

    let mut receiver = buffer(1).with_limit(1);
    assert_eq!(receiver.receive(blocked[0].clone()), Ok(vec![]));
    assert!(receiver.receive(blocked[1].clone()).is_err());
    assert_eq!(receiver.receive(ready), Ok(vec![3]));
    assert_eq!(receiver.receive(second), Ok(vec![]));
    assert!(receiver.receive(third).is_err());
    assert_eq!(receiver.waiting().count(), 1);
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
    insta::assert_json_snapshot!(assert_round_trip(&saved(&sample())));
    assert_round_trip(sample().clock());
}

/// Formats without names store a struct as the tuple of its fields, so these tuples are the definitions of release 0.1.4.
#[test]
fn binary_forms_of_earlier_releases_load() {
    let id = |member: u16, seq: u64, incarnation: u64| (member, seq, incarnation);
    let spans = vec![
        (id(0, 1, 0), 1_u64, vec![]),
        (id(0, 2, 7), 2, vec![id(0, 1, 0)]),
    ];
    let waiting = vec![(id(2, 1, 0), vec![id(1, 1, 0)], 1_usize)];
    let old = (0_u16, 3_usize, 7_u64, Some(5_usize), spans, waiting);
    for format in [Format::Bincode, Format::Postcard, Format::MessagePack] {
        assert_eq!(format.reload(&old).ok(), Some(saved(&sample())));
        let clock = format.reload(&vec![1, u64::MAX]).ok();
        assert_eq!(clock, Some(Clock::from_entries([1, u64::MAX])));
    }
}

#[test]
fn large_numbers_of_earlier_releases_load_from_json() {
    let old =
        r#"{"id":{"member":0,"seq":1,"incarnation":18446744073709551615},"causes":[],"payload":7}"#;
    let message = Buffer::new(Node(0), MEMBERS, u64::MAX).send(7);
    assert_eq!(serde_json::from_str(old).ok(), Some(message));
}

#[test]
fn impossible_gap_is_refused() {
    let gap: Gap = sample().gaps(&[]).remove(0);
    assert_refused(
        &gap,
        &[
            ["\"first\":1", "\"first\":0", "begin at 1"],
            ["\"first\":1", "\"first\":2", "ends before it begins"],
            [
                "\"except\":[",
                "\"except\":[{\"incarnation\":0,\"first\":2,\"last\":1}",
                "ascending ranges",
            ],
        ],
    );
}

#[test]
fn invalid_stored_form_is_refused() {
    let cause = "\"causes\":[{\"member\":1,\"seq\":1";
    assert_refused(
        &saved(&sample()),
        &[
            ["\"incarnation\":7,", "", "missing field `incarnation`"],
            [
                "{\"member\":1,\"seq\":1,\"incarnation\":0}",
                "{\"member\":0,\"seq\":3,\"incarnation\":7}",
                "own incarnation has not sent",
            ],
            ["\"me\":0", "\"me\":3", "must belong to a group"],
            [
                "\"members\":3",
                "\"members\":1000000000000",
                "must belong to a group",
            ],
            ["\"members\":3", "\"members\":2", "outside the group"],
            ["\"last\":1", "\"last\":0", "inconsistent"],
            ["\"last\":1", "\"last\":9223372036854775807", "inconsistent"],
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
            [cause, "\"causes\":[{\"member\":1,\"seq\":0", "begin at 1"],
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
        let Ok(decoded) = serde_json::from_slice::<SavedBuffer<usize>>(bytes) else {
            return false;
        };
        // Whatever is accepted must also work.
        let Ok(mut buffer) = assert_round_trip(&decoded).restart(12_345) else {
            return true;
        };
        _ = buffer.gaps(&[]);
        _ = buffer.receive(arrivals[0].clone());
        _ = buffer.send(0);
        true
    });
}
