//! The checks that leave a buffer as it is: its stored forms, its refusals and its clock.

use std::cmp::Ordering;
use std::fmt::Debug;
use std::hash::{BuildHasher as _, Hash, RandomState};
use std::iter;

use concord_causal::{BufferError, CausalBuffer, Clock, MessageId, Node, SavedBuffer, Stamped};
use concord_model_harness::lockstep::{Comparison, compare};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::NAMES;
use super::member::{Member, Sent, each, filter};

/// An incarnation that no member uses.
const UNUSED: u64 = 7;

/// The first number outside the group.
const STRANGER: usize = NAMES.len();

impl Member {
    pub(super) fn inspect(&self, peer: &Self, sent: &[Sent]) -> Comparison {
        let mut unstorable = self.check_refusals()?;
        let ready = sent.iter().filter(|it| it.past & !self.delivered == 0);
        unstorable.extend(ready.map(|it| it.stamped.clone()));
        unstorable.extend(self.buffer.waiting().next().cloned());
        self.check_invalid_forms(&unstorable)?;
        self.check_reloading(sent)?;
        for gap in self.buffer.gaps(peer.buffer.heads()) {
            let form = round_trip(&gap)?;
            let edits = [
                ("/last", json!(gap.seqs.start() - 1)),
                ("/except/0/last", json!(0)),
                ("/except/1", form["except"][0].clone()),
            ];
            check_refused(&gap, &edits)?;
        }
        check_clocks(self.buffer.clock(), peer.buffer.clock())
    }

    /// Checks that messages that no delivery could release are handed back, and returns them.
    fn check_refusals(&self) -> Result<Vec<Stamped<usize>>, String> {
        let of_larger_group = |member| CausalBuffer::new(Node(member), STRANGER + 1, UNUSED);
        let of_stranger = of_larger_group(STRANGER as u16).send(0);
        let mut relay = of_larger_group(0);
        _ = relay.receive(of_stranger.clone());
        let mut clone = self.buffer.clone();
        let of_clone = clone.send(0);
        clone.restart(UNUSED);
        let refusals = [
            BufferError::UnknownMember(of_stranger),
            BufferError::UnknownMember(relay.send(0)),
            BufferError::ReusedIncarnation(of_clone),
            BufferError::ReusedIncarnation(clone.send(0)),
        ];
        let messages = refusals.clone().map(BufferError::into_message);
        let mut copy = self.buffer.clone();
        for (message, refusal) in iter::zip(messages.clone(), refusals) {
            compare!("a refusal", copy.receive(message), Err(refusal));
            compare!("the buffer after a refusal", copy, self.buffer);
        }
        Ok(messages.into())
    }

    /// Checks that a stored buffer loads only as it was written, and with none of these messages after its first waiting one.
    fn check_invalid_forms(&self, unstorable: &[Stamped<usize>]) -> Comparison {
        let form = json!(self.buffer);
        let mut edits = vec![
            ("/me", json!(STRANGER)),
            ("/members", json!(1 << 16)),
            ("/delivered/0/first/member", json!(STRANGER)),
            ("/delivered/0/first/seq", json!(0)),
            ("/delivered/0/last", json!(0)),
            ("/delivered/0/last", json!(u64::MAX)),
            ("/delivered/0/parents/0/incarnation", json!(UNUSED)),
            ("/delivered/1", form["delivered"][0].clone()),
        ];
        for message in unstorable {
            let waiting = Vec::from_iter(self.buffer.waiting().take(1).chain([message]));
            edits.push(("/waiting", json!(waiting)));
        }
        check_refused(&load::<SavedBuffer<usize>>(&form)?, &edits)?;
        let Some(message) = self.buffer.waiting().next() else {
            return Ok(());
        };
        let id = message.id();
        let mut edits = vec![
            ("/causes/0/seq", json!(u64::MAX)),
            ("/causes/1", round_trip(message)?["causes"][0].clone()),
            ("/id/seq", json!(if id.seq == 1 { 2 } else { 1 })),
        ];
        let mut causes = message.causes().iter();
        if causes.any(|it| (it.member, it.incarnation) == (id.member, id.incarnation)) {
            edits.push(("/id/seq", json!(id.seq + 1)));
        }
        check_refused(message, &edits)
    }

    /// Checks that the stored buffer goes on like the original, but only under an incarnation that it does not know.
    fn check_reloading(&self, sent: &[Sent]) -> Comparison {
        let saved: SavedBuffer<usize> = load(&json!(self.buffer))?;
        round_trip(&saved)?;
        for incarnation in [0, 1, 2] {
            let is_own = |id: &MessageId| (id.member, id.incarnation) == (self.me, incarnation);
            let mut causes = each(self.waiting).flat_map(|it| sent[it].stamped.causes());
            let is_used = incarnation == self.incarnation
                || filter(self.delivered | self.waiting, sent, |id| is_own(&id)) != 0
                || causes.any(is_own);
            compare!(
                "the incarnation that a restart refuses",
                saved.clone().restart(incarnation).err().map(|it| it.0),
                is_used.then_some(incarnation)
            );
        }
        let mut reloaded = self.clone();
        reloaded.restart(UNUSED);
        let buffer = saved.restart(UNUSED).map_err(|error| error.to_string())?;
        check_equal(&buffer, &reloaded.buffer)?;
        reloaded.buffer = buffer;
        reloaded.check_reads(sent)?;
        reloaded.check_catching_up(sent)
    }
}

fn load<T: DeserializeOwned>(form: &Value) -> Result<T, String> {
    T::deserialize(form).map_err(|error| format!("a valid stored form is refused: {error}"))
}

/// Checks that a value loads as it was stored, and returns its stored form.
fn round_trip<T: Serialize + DeserializeOwned + Eq + Hash + Debug>(
    value: &T,
) -> Result<Value, String> {
    let form = json!(value);
    check_equal(&load(&form)?, value)?;
    Ok(form)
}

fn check_equal<T: Eq + Hash + Debug>(loaded: &T, original: &T) -> Comparison {
    compare!("a value that was stored and loaded", loaded, original);
    let hasher = RandomState::new();
    compare!(
        "whether equal values have equal hashes",
        hasher.hash_one(loaded) == hasher.hash_one(original),
        true
    );
    Ok(())
}

/// Checks that a value's stored form does not load after any one edit. The edit of an absent part is skipped.
fn check_refused<T: Serialize + DeserializeOwned>(
    value: &T,
    edits: &[(&str, Value)],
) -> Comparison {
    let mut form = json!(value);
    for (pointer, edit) in edits {
        let Some(part) = form.pointer_mut(pointer) else {
            continue;
        };
        let original = std::mem::replace(part, edit.clone());
        if T::deserialize(&form).is_ok() {
            return Err(format!("a stored form loads with {edit} at {pointer}"));
        }
        *form.pointer_mut(pointer).expect("it was just edited") = original;
    }
    Ok(())
}

/// Compares and merges two clocks entry by entry. Leading zeros make them long enough for the vectorized loops.
fn check_clocks(one: &Clock, other: &Clock) -> Comparison {
    round_trip(one)?;
    let padded = |clock: &Clock, zeros| {
        Clock::from_entries(iter::repeat_n(0, zeros).chain(clock.entries().iter().copied()))
    };
    for zeros in [(0, 0), (16, 16), (0, 16), (16, 0)] {
        let [one, other] = [padded(one, zeros.0), padded(other, zeros.1)];
        let members = (0..(NAMES.len() + zeros.0.max(zeros.1)) as u16).map(Node);
        let pairs = members.map(|member| (one.get(member), other.get(member)));
        let has = |order| pairs.clone().any(|(a, b)| a.cmp(&b) == order);
        let (is_below, is_above) = (has(Ordering::Less), has(Ordering::Greater));
        let is_comparable = zeros.0 == zeros.1 && !(is_below && is_above);
        compare!(
            format!("the order of {one:?} and {other:?}"),
            one.partial_cmp(&other),
            is_comparable.then(|| is_above.cmp(&is_below))
        );
        let mut merged = one.clone();
        merged.merge(&other);
        let maximum = Clock::from_entries(pairs.map(|(a, b)| a.max(b)));
        compare!("a merged clock", merged, maximum);
    }
    Ok(())
}
