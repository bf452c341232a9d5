//! Ten textbook CRDTs. Each holds, and a seeded bug in each is caught.

use std::collections::{BTreeMap, BTreeSet};

use concord::Check;
use concord::crdt::spec::{self, Edit, MapOp, SetOp, Specification};
use concord::crdt::{Convergence, Delivery, Replicated};
use concord_checker::engine::Walks;
use fuzzer::{seed, sized};

use crate::violation;

/// A replica and a sequence number.
type Dot = (usize, u32);
/// A Lamport time and a replica.
type Timestamp = (u32, usize);
type Clock = [u32; 3];

/// The data of one replica.
#[derive(Clone)]
pub(crate) struct Node<T> {
    me: usize,
    has_bug: bool,
    data: T,
}

fn check<T: Default + 'static>(has_bug: bool) -> Convergence<Node<T>>
where
    Node<T>: Replicated,
{
    let new = move |me| Node {
        me,
        has_bug,
        data: T::default(),
    };
    Convergence::new(new)
}

fn state_based<T: Clone + Default + 'static>(has_bug: bool) -> Convergence<Node<T>>
where
    Node<T>: Replicated<Message = T>,
{
    let check = check(has_bug).delivery(Delivery::Never);
    check.merges(2, |node: &Node<T>| node.data.clone())
}

/// Receives an operation at its author, and sends it.
fn broadcast<R: Replicated>(replica: &mut R, message: R::Message) -> Option<R::Message> {
    replica.receive(&message);
    Some(message)
}

#[track_caller]
fn assert_caught<R: Replicated + 'static>(check: fn(bool) -> Convergence<R>, operations: usize) {
    // Interleaving needs three operations, which only the walks have in the default suite.
    let searched = check(false).operations(sized(2, 3));
    searched
        .allow("vacuous:non_interleaving")
        .run()
        .assert_holds();
    assert_no_walk_fails(check(false).unicode());
    let found = violation(check(true).operations(3));
    assert_eq!(found.operations(), operations);
}

/// Takes walks with any number of operations, syncs and faults.
#[track_caller]
fn assert_no_walk_fails<R: Replicated + 'static>(check: Convergence<R>) {
    let walks = Walks::new(seed(), sized(1, 4), 120);
    let checked = Check::from(check).threads(1).simulate(walks);
    let sampling = checked.sampled().unwrap_or_else(|| panic!("{checked}"));
    println!("{sampling}; {} operations in all", sampling.operations);
    assert!(
        checked.error().is_none() && sampling.findings.is_empty(),
        "{checked}"
    );
    assert!(sampling.operations > 0, "{checked}");
}

#[derive(Clone, Default)]
struct GCounter(Clock);

impl Replicated for Node<GCounter> {
    type Op = i64;
    type Message = GCounter;
    type Value = i64;

    fn ops(&self, _: char) -> Vec<i64> {
        vec![1]
    }

    fn apply(&mut self, _: &i64) -> Option<GCounter> {
        self.data.0[self.me] += 1;
        None
    }

    /// The bug adds where it should take the maximum.
    fn receive(&mut self, other: &GCounter) {
        for (mine, theirs) in self.data.0.iter_mut().zip(other.0) {
            *mine = theirs.max(*mine + if self.has_bug { theirs } else { 0 });
        }
    }

    fn value(&self) -> i64 {
        self.data.0.into_iter().map(i64::from).sum()
    }
}

#[test]
fn state_based_g_counter_holds_and_its_bug_is_caught() {
    let check = |has_bug| state_based::<GCounter>(has_bug).satisfies(spec::counter());
    assert_caught(check, 1);
}

/// The totals by replica and sign.
#[derive(Default)]
pub(crate) struct PnCounter(BTreeMap<(usize, i64), i64>);

impl Replicated for Node<PnCounter> {
    type Op = i64;
    type Message = ((usize, i64), i64);
    type Value = i64;

    fn ops(&self, _: char) -> Vec<i64> {
        vec![1, -1]
    }

    fn apply(&mut self, sign: &i64) -> Option<Self::Message> {
        let key = (self.me, *sign);
        broadcast(self, (key, self.data.0.get(&key).unwrap_or(&0) + 1))
    }

    /// The bug lets a late delta overwrite a newer one.
    fn receive(&mut self, (key, theirs): &Self::Message) {
        let mine = self.data.0.entry(*key).or_default();
        *mine = *theirs.max(if self.has_bug { theirs } else { mine });
    }

    fn value(&self) -> i64 {
        self.data.0.iter().map(|((_, sign), n)| sign * n).sum()
    }
}

pub(crate) fn pn_counter(has_bug: bool) -> Convergence<Node<PnCounter>> {
    unbounded_pn_counter(has_bug).operations(3)
}

fn unbounded_pn_counter(has_bug: bool) -> Convergence<Node<PnCounter>> {
    let check = check(has_bug).delivery(Delivery::Any).duplicates(1);
    check.satisfies(spec::counter())
}

#[test]
fn delta_state_pn_counter_holds_and_its_bug_is_caught() {
    assert_caught(unbounded_pn_counter, 2);
}

#[derive(Default)]
struct TwoPhaseSet {
    added: BTreeSet<u8>,
    removed: BTreeSet<u8>,
}

impl Replicated for Node<TwoPhaseSet> {
    type Op = SetOp<u8>;
    type Message = SetOp<u8>;
    type Value = BTreeSet<u8>;

    fn ops(&self, _: char) -> Vec<SetOp<u8>> {
        SetOp::all([0, 1], &self.value())
    }

    fn apply(&mut self, op: &SetOp<u8>) -> Option<SetOp<u8>> {
        broadcast(self, *op)
    }

    /// The bug ignores a remove that overtook its add.
    fn receive(&mut self, op: &SetOp<u8>) {
        match *op {
            SetOp::Add(item) => _ = self.data.added.insert(item),
            SetOp::Remove(item) if self.has_bug && !self.data.added.contains(&item) => {}
            SetOp::Remove(item) => _ = self.data.removed.insert(item),
        }
    }

    fn value(&self) -> BTreeSet<u8> {
        &self.data.added - &self.data.removed
    }
}

#[test]
fn two_phase_set_holds_and_its_bug_is_caught() {
    let check = |has_bug| {
        let specification = Specification::expecting("two_phase_set", |events| {
            let has = |op| events.iter().any(|event| *event.op == op);
            let is_member = |item: &u8| has(SetOp::Add(*item)) && !has(SetOp::Remove(*item));
            (0..2).filter(is_member).collect()
        });
        let check = check::<TwoPhaseSet>(has_bug).delivery(Delivery::Any);
        check.satisfies(specification)
    };
    assert_caught(check, 2);
}

#[derive(Default)]
pub(crate) struct OrSet {
    tags: BTreeSet<(u8, Dot)>,
    count: u32,
}

impl Replicated for Node<OrSet> {
    type Op = SetOp<u8>;
    type Message = (SetOp<u8>, Vec<Dot>);
    type Value = BTreeSet<u8>;

    fn ops(&self, _: char) -> Vec<SetOp<u8>> {
        SetOp::all([0], &self.value())
    }

    fn apply(&mut self, op: &SetOp<u8>) -> Option<Self::Message> {
        self.data.count += 1;
        let dots = match op {
            SetOp::Add(_) => vec![(self.me, self.data.count)],
            SetOp::Remove(_) => self.data.tags.iter().map(|(_, dot)| *dot).collect(),
        };
        broadcast(self, (*op, dots))
    }

    /// The bug also removes tags that the remove did not observe.
    fn receive(&mut self, (op, dots): &Self::Message) {
        let is_removed = |dot| self.has_bug || dots.contains(&dot);
        match *op {
            SetOp::Add(item) => self.data.tags.extend(dots.iter().map(|dot| (item, *dot))),
            SetOp::Remove(item) => (self.data.tags).retain(|it| it.0 != item || !is_removed(it.1)),
        }
    }

    fn value(&self) -> BTreeSet<u8> {
        self.data.tags.iter().map(|(item, _)| *item).collect()
    }
}

pub(crate) fn or_set(has_bug: bool) -> Convergence<Node<OrSet>> {
    check(has_bug).operations(3)
}

#[test]
fn op_based_or_set_holds_and_its_bug_is_caught() {
    let check = |has_bug| check::<OrSet>(has_bug).satisfies(spec::add_wins_set());
    assert_caught(check, 3);
}

/// An observed-remove set without tombstones.
#[derive(Clone, Default)]
struct Orswot {
    dots: BTreeSet<(u8, Dot)>,
    clock: Clock,
}

impl Replicated for Node<Orswot> {
    type Op = SetOp<u8>;
    type Message = Orswot;
    type Value = BTreeSet<u8>;

    fn ops(&self, _: char) -> Vec<SetOp<u8>> {
        SetOp::all([0], &self.value())
    }

    fn apply(&mut self, op: &SetOp<u8>) -> Option<Orswot> {
        let Orswot { dots, clock } = &mut self.data;
        clock[self.me] += 1;
        match *op {
            SetOp::Add(item) => _ = dots.insert((item, (self.me, clock[self.me]))),
            SetOp::Remove(item) => dots.retain(|it| it.0 != item),
        }
        None
    }

    /// The bug mistakes a dot that this replica removed for a new one.
    fn receive(&mut self, other: &Orswot) {
        let Orswot { dots, clock } = &mut self.data;
        let is_new = |clock: &Clock, (_, (replica, n)): (u8, Dot)| n > clock[replica];
        dots.retain(|it| other.dots.contains(it) || is_new(&other.clock, *it));
        dots.extend((other.dots.iter()).filter(|it| self.has_bug || is_new(clock, **it)));
        *clock = std::array::from_fn(|at| clock[at].max(other.clock[at]));
    }

    fn value(&self) -> BTreeSet<u8> {
        self.data.dots.iter().map(|(item, _)| *item).collect()
    }
}

#[test]
fn state_based_orswot_holds_and_its_bug_is_caught() {
    let check = |has_bug| state_based::<Orswot>(has_bug).satisfies(spec::add_wins_set());
    assert_caught(check, 2);
}

/// The operations that no later one on their item has replaced.
#[derive(Default)]
pub(crate) struct RemoveWinsSet {
    latest: Vec<(SetOp<u8>, Clock)>,
    clock: Clock,
}

impl Replicated for Node<RemoveWinsSet> {
    type Op = SetOp<u8>;
    type Message = (SetOp<u8>, Clock);
    type Value = BTreeSet<u8>;

    fn ops(&self, _: char) -> Vec<SetOp<u8>> {
        SetOp::all([0], &self.value())
    }

    fn apply(&mut self, op: &SetOp<u8>) -> Option<Self::Message> {
        self.data.clock[self.me] += 1;
        broadcast(self, (*op, self.data.clock))
    }

    /// The bug lets an add replace a concurrent remove.
    fn receive(&mut self, (op, stamp): &Self::Message) {
        let RemoveWinsSet { latest, clock } = &mut self.data;
        let replaces_all = self.has_bug && matches!(op, SetOp::Add(_));
        latest.retain(|(_, old)| !replaces_all && !is_dominated(old, stamp));
        latest.push((*op, *stamp));
        *clock = std::array::from_fn(|at| clock[at].max(stamp[at]));
    }

    fn value(&self) -> BTreeSet<u8> {
        let has = |op| self.data.latest.iter().any(|it| it.0 == op);
        BTreeSet::from_iter((has(SetOp::Add(0)) && !has(SetOp::Remove(0))).then_some(0))
    }
}

fn is_dominated(clock: &Clock, by: &Clock) -> bool {
    clock.iter().zip(by).all(|(one, other)| one <= other)
}

pub(crate) fn remove_wins_set(has_bug: bool) -> Convergence<Node<RemoveWinsSet>> {
    check(has_bug).operations(3)
}

#[test]
fn op_based_remove_wins_set_holds_and_its_bug_is_caught() {
    let check = |has_bug| check::<RemoveWinsSet>(has_bug).satisfies(spec::remove_wins_set());
    assert_caught(check, 3);
}

#[derive(Clone, Default)]
struct MvRegister(BTreeMap<Clock, char>);

impl Replicated for Node<MvRegister> {
    type Op = char;
    type Message = MvRegister;
    type Value = BTreeSet<char>;

    fn ops(&self, fresh: char) -> Vec<char> {
        vec![fresh]
    }

    fn apply(&mut self, item: &char) -> Option<MvRegister> {
        let newest = |at| self.data.0.keys().map(|clock| clock[at]).max();
        let mut clock: Clock = std::array::from_fn(|at| newest(at).unwrap_or(0));
        clock[self.me] += 1;
        self.data.0 = BTreeMap::from([(clock, *item)]);
        None
    }

    /// The bug compares clocks lexicographically.
    fn receive(&mut self, other: &MvRegister) {
        self.data.0.extend(&other.0);
        let all = self.data.0.clone();
        let is_older =
            |one: &Clock, other: &Clock| one < other && (self.has_bug || is_dominated(one, other));
        (self.data.0).retain(|clock, _| !all.keys().any(|other| is_older(clock, other)));
    }

    fn value(&self) -> BTreeSet<char> {
        self.data.0.values().copied().collect()
    }
}

#[test]
fn mv_register_with_sessions_holds_and_its_bug_is_caught() {
    let check = |has_bug| {
        let session = |one: &mut Node<MvRegister>, other: &mut Node<MvRegister>| {
            other.receive(&one.data);
            one.receive(&other.data);
        };
        let check = check(has_bug)
            .delivery(Delivery::Never)
            .sessions(2, session);
        check.satisfies(spec::multi_value_register())
    };
    assert_caught(check, 2);
}

#[derive(Default)]
struct LwwRegister(Option<(Timestamp, char)>);

impl Replicated for Node<LwwRegister> {
    type Op = char;
    type Message = (Timestamp, char);
    type Value = Option<char>;

    fn ops(&self, fresh: char) -> Vec<char> {
        vec![fresh]
    }

    /// The bug breaks no ties.
    fn apply(&mut self, item: &char) -> Option<Self::Message> {
        let time = self.data.0.map_or(0, |((time, _), _)| time) + 1;
        broadcast(
            self,
            ((time, if self.has_bug { 0 } else { self.me }), *item),
        )
    }

    fn receive(&mut self, write: &Self::Message) {
        if self.data.0.is_none_or(|(stamp, _)| stamp < write.0) {
            self.data.0 = Some(*write);
        }
    }

    fn value(&self) -> Option<char> {
        self.data.0.map(|(_, item)| item)
    }
}

#[test]
fn lww_register_holds_and_its_bug_is_caught() {
    let check = |has_bug| {
        let check = check::<LwwRegister>(has_bug).delivery(Delivery::Any);
        check.duplicates(1).satisfies(spec::last_writer_wins())
    };
    assert_caught(check, 2);
}

/// `None` is a tombstone.
#[derive(Clone, Default)]
struct LwwMap(BTreeMap<u8, (Timestamp, Option<char>)>);

impl Replicated for Node<LwwMap> {
    type Op = MapOp<u8, char>;
    type Message = LwwMap;
    type Value = BTreeMap<u8, char>;

    fn ops(&self, fresh: char) -> Vec<Self::Op> {
        MapOp::all([0, 1], fresh, &self.value())
    }

    fn apply(&mut self, op: &Self::Op) -> Option<LwwMap> {
        let (key, item) = match *op {
            MapOp::Put(key, item) => (key, Some(item)),
            MapOp::Remove(key) => (key, None),
        };
        let entry = self.data.0.entry(key).or_default();
        *entry = ((entry.0.0 + 1, self.me), item);
        None
    }

    fn receive(&mut self, other: &LwwMap) {
        for (key, theirs) in &other.0 {
            let mine = self.data.0.entry(*key).or_default();
            *mine = *theirs.max(mine);
        }
    }

    fn value(&self) -> BTreeMap<u8, char> {
        let entries = self.data.0.iter();
        entries
            .filter_map(|(key, it)| Some((*key, it.1?)))
            .collect()
    }
}

#[test]
#[ignore = "long"]
fn lww_map_with_requests_holds_and_its_bug_is_caught() {
    // The bug leaves tombstones out of a reply.
    let check = |has_bug| {
        let reply = |node: &mut Node<LwwMap>, known: &LwwMap| {
            let mut newer = node.data.clone();
            newer.0.retain(|key, it| known.0.get(key) < Some(it));
            newer.0.retain(|_, it| !node.has_bug || it.1.is_some());
            newer
        };
        let check = check(has_bug).replicas(2).delivery(Delivery::Never);
        let check = check.requests(2, |node: &mut Node<LwwMap>| node.data.clone(), reply);
        check.satisfies(spec::map())
    };
    assert_caught(check, 2);
}

/// A replicated growable array. `None` is a tombstone.
#[derive(Default)]
pub(crate) struct Rga {
    items: Vec<(Timestamp, Option<char>)>,
    time: u32,
}

pub(crate) enum RgaMessage {
    Insert(Option<Timestamp>, Timestamp, char),
    Delete(Timestamp),
}

impl Replicated for Node<Rga> {
    type Op = Edit;
    type Message = RgaMessage;
    type Value = String;

    fn ops(&self, fresh: char) -> Vec<Edit> {
        Edit::all(self.value().chars().count(), fresh)
    }

    fn apply(&mut self, edit: &Edit) -> Option<RgaMessage> {
        let visible = self.data.items.iter().filter(|(_, item)| item.is_some());
        let ids = Vec::from_iter(visible.map(|(id, _)| *id));
        let message = match *edit {
            Edit::Insert(index, item) => {
                let left = index.checked_sub(1).map(|index| ids[index]);
                RgaMessage::Insert(left, (self.data.time + 1, self.me), item)
            }
            Edit::Delete(index) => RgaMessage::Delete(ids[index]),
        };
        broadcast(self, message)
    }

    fn receive(&mut self, message: &RgaMessage) {
        let Rga { items, time } = &mut self.data;
        let find = |id| items.iter().position(|it| it.0 == id).expect("unknown id");
        match *message {
            RgaMessage::Insert(left, id, item) => {
                let start = left.map_or(0, |left| find(left) + 1);
                let newer = items[start..].iter().take_while(|it| it.0 > id).count();
                items.insert(start + newer, (id, Some(item)));
                *time = id.0.max(*time);
            }
            RgaMessage::Delete(id) => {
                let index = find(id);
                items[index].1 = None;
            }
        }
    }

    fn value(&self) -> String {
        self.data.items.iter().filter_map(|it| it.1).collect()
    }
}

pub(crate) fn rga(has_bug: bool) -> Convergence<Node<Rga>> {
    unbounded_rga(has_bug).operations(3)
}

/// The bug drops tombstones in a compaction, although a concurrent operation may refer to them.
fn unbounded_rga(has_bug: bool) -> Convergence<Node<Rga>> {
    let compact = |mut node: Node<Rga>| {
        (node.data.items).retain(|it| !node.has_bug || it.1.is_some());
        node
    };
    let check = check(has_bug).reloads(1, compact).satisfies(spec::list());
    check.satisfies(spec::non_interleaving())
}

#[test]
fn rga_with_compaction_holds_and_its_bug_is_caught() {
    assert_caught(unbounded_rga, 3);
}
