use std::cmp::{Ordering, Reverse};
use std::collections::{BTreeMap, BTreeSet, HashSet, VecDeque};
use std::fmt::{self, Debug};
use std::hash::{Hash, Hasher};
use std::marker::PhantomData;
use std::mem::discriminant;
use std::rc::Rc;

use stateright::actor::Id;
use stateright::semantics::register::{Register, RegisterOp, RegisterRet};
use stateright::semantics::{ConsistencyTester, LinearizabilityTester};
use stateright::util::{DenseNatMap, HashableHashMap, HashableHashSet, VectorClock};

use super::Evidence;
use crate::fingerprint::hash;

const STATES: u32 = 2_000;
/// The one node that has a rare value. No sample includes it, so only a new shape can reveal it.
const RARE: u32 = 1_201;

/// Examines states as a search does: those with a new shape, and a geometric sample. Returns how many it examined.
fn examine_all<S: Debug + Hash>(states: impl Iterator<Item = S>) -> Result<usize, String> {
    let evidence = Evidence::default();
    let mut seen = HashSet::new();
    let mut examined = 0;
    for (count, state) in states.filter(|it| seen.insert(hash(it))).enumerate() {
        if evidence.has_new_shape(&state) || count.is_power_of_two() {
            evidence.examine(&state)?;
            examined += 1;
        }
    }
    Ok(examined)
}

/// Returns the verdicts on a binary tree of values, in breadth-first and in depth-first order.
fn search<T: Debug + Hash>(value: impl Fn(u32) -> T) -> [Result<usize, String>; 2] {
    let mut stack = vec![0];
    let depth_first = std::iter::from_fn(|| {
        let node = stack.pop()?;
        stack.extend((2 * node + 1..STATES).take(2));
        Some(node)
    });
    let orders = [Vec::from_iter(0..STATES), Vec::from_iter(depth_first)];
    orders.map(|nodes| examine_all(nodes.into_iter().map(|node| (node, value(node)))))
}

/// Declares types with a derived `Debug`, each followed by the value that its `Hash` writes.
macro_rules! hashed_as {
    ($($item:item $name:ty: |$it:ident| $value:expr;)+) => {$(
        #[derive(Clone, Debug, PartialEq, Eq)]
        #[allow(dead_code, reason = "only `Debug` reads the omitted fields")]
        $item

        impl Hash for $name {
            fn hash<H: Hasher>(&self, hasher: &mut H) {
                let $it = self;
                $value.hash(hasher);
            }
        }
    )+};
}

hashed_as! {
    struct Entry { term: u32, is_lost: bool } Entry: |it| it.term;
    enum Late { Idle, Done { is_ok: bool } } Late: |it| discriminant(it);
    enum First { Open { code: u8 } } First: |it| discriminant(it);
    enum Switch { Off, On { role: Role } } Switch: |it| discriminant(it);
    enum Untagged { Put(u8), Delete(u8) } Untagged: |it| match it { Untagged::Put(key) | Untagged::Delete(key) => key };
    struct Sent(u32, u32); Sent: |it| it.0;
    struct Twice(u32, u32); Twice: |it| (it.0, it.0);
    struct Roles(Role, Role); Roles: |it| (it.0, it.0);
    struct Sum(u32, u32); Sum: |it| (it.0 + it.1);
    struct Count(Vec<u8>); Count: |it| it.0.len();
    struct Last(Vec<u8>); Last: |it| it.0.last();
    struct Tip(Vec<bool>); Tip: |it| (it.0.len(), it.0[it.0.len() - 1]);
    struct Present(Option<u8>); Present: |it| it.0.is_some();
    struct Byte(u32); Byte: |it| (it.0 as u8);
    struct Bytes([u32; 1]); Bytes: |it| it.0.map(|number| number as u8);
    struct Salted(u8); Salted: |it| (it.0, 7);
    struct Complete(u8, Vec<u8>); Complete: |it| (it.0, &it.1);
}

const ENTRY: Entry = Entry {
    term: 1,
    is_lost: false,
};

#[derive(Debug)]
struct Ghost<T> {
    #[expect(dead_code, reason = "only `Debug` reads it")]
    omitted: T,
}

impl<T> Hash for Ghost<T> {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

/// Has the given `Debug`, and a `Hash` that writes nothing.
struct Custom(fn(&mut fmt::Formatter<'_>) -> fmt::Result);

impl Debug for Custom {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0(f)
    }
}

impl Hash for Custom {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

#[derive(Clone, Copy, Debug, Hash, PartialEq, Eq)]
enum Role {
    Follower,
    Leader,
}

#[derive(Clone, Debug, Hash)]
enum Message {
    Ping,
    Vote { role: Role, term: u8 },
    Relay(Box<Message>),
    Data(Vec<u16>, String),
}

#[derive(Debug, Hash)]
struct Node<T> {
    inner: T,
}

fn role(n: u32) -> Role {
    [Role::Follower, Role::Leader][n as usize % 2]
}

fn message(n: u32) -> Message {
    match n % 4 {
        0 => Message::Ping,
        1 => Message::Vote {
            role: role(n / 4),
            term: n as u8,
        },
        2 => Message::Relay(message(n / 4 % 16).into()),
        _ => Message::Data(vec![7; n as usize % 3], "x".into()),
    }
}

/// Returns a collection that is empty, except in the rare node.
fn rare<C: FromIterator<T>, T>(n: u32, element: T) -> C {
    (n == RARE).then_some(element).into_iter().collect()
}

fn late(n: u32) -> Late {
    if n == RARE {
        Late::Done { is_ok: false }
    } else {
        Late::Idle
    }
}

/// Asserts for each row that both orders doubt its values, with a reason that has the given words.
macro_rules! assert_doubted {
    ($($words:literal: $value:expr;)+) => {$(
        for verdict in search($value) {
            let is_expected = verdict.as_ref().is_err_and(|reason| reason.contains($words));
            assert!(is_expected, "{}: {verdict:?}", stringify!($value));
        }
    )+};
}

macro_rules! assert_trusted {
    ($($value:expr;)+) => {$(
        for verdict in search($value) {
            assert!(verdict.is_ok(), "{}: {verdict:?}", stringify!($value));
        }
    )+};
}

#[test]
fn coarse_hashes_are_doubted() {
    let on = || Switch::On {
        role: Role::Follower,
    };
    let results =
        |n: u32| [n, n / 4, n / 16].map(|it| [Some(Ok(())), None, Some(Err(()))][it as usize % 3]);
    assert_doubted! {
        "`is_lost`": |_| ENTRY;
        "`is_lost`": |_| Node { inner: Rc::new(Node { inner: ENTRY }) };
        "`is_lost`": |n| vec![ENTRY; n as usize % 3];
        "`is_lost`": |n| rare::<Vec<_>, _>(n, ENTRY);
        "`is_lost`": |n| rare::<BTreeMap<_, _>, _>(n, (1, ENTRY));
        "`is_lost`": |n| (n == RARE).then_some(ENTRY);
        "`is_ok`": late;
        "`is_ok`": |n| (vec![message(n); n as usize % 5], late(n), role(n));
        "`is_ok`": |n| (vec![role(n); n as usize % 5], late(n), results(n), message(n / 7));
        "`code`": |_| First::Open { code: 0 };
        "`omitted`": |_| Ghost { omitted: Vec::<u8>::new() };
        "`omitted`": |_| Ghost { omitted: None::<u8> };
        "`omitted`": |_| Ghost { omitted: "" };
        "`omitted`": |n| (Ghost { omitted: Role::Follower }, Node { inner: role(n) });
        "omits": |_| (Ghost { omitted: BTreeSet::<u8>::new() }, 0_usize);
        "`role`": |n| if n == RARE { on() } else { Switch::Off };
        "`role`": |n| if n == 0 { on() } else { Switch::Off };
        "discriminant": |n| if n % 3 == 0 { Untagged::Put(1) } else { Untagged::Delete(1) };
        "`Roles`": |n| Roles(Role::Leader, role(n));
        "`Sent`": |n| Sent(n, n);
        "`Twice`": |n| Twice(n, n / 2);
        "`Sum`": |_| Sum(0, 1);
        "`Count`": |n| Count(rare(n, 0));
        "`Last`": |_| Last(vec![0, 1]);
        "`Tip`": |n| Tip(vec![true; 1 + usize::from(n == RARE)]);
        "`Present`": |n| Present((n == RARE).then_some(0));
        "`Byte`": Byte;
        "`Bytes`": |n| Bytes([n]);
        "more than": |_| Salted(1);
    }
}

#[test]
fn sets_without_a_length_are_doubted() {
    assert_doubted! {
        "length": |_| HashableHashSet::<u8>::new();
        "length": |n| HashableHashSet::<_>::from_iter([late(n)]);
        "length": |n| [true, false].map(|_| rare::<HashableHashSet<_>, _>(n, ENTRY));
        "length": |n| HashableHashMap::<_, _>::from_iter([(n, 1)]);
    }
}

#[test]
fn custom_debug_is_doubted() {
    assert_doubted! {
        "not derived": |_| Custom(|f| f.debug_struct("Hidden").finish_non_exhaustive());
        "not derived": |_| Custom(|f| f.debug_tuple("Hidden").finish_non_exhaustive());
        "`inner`": |_| Node { inner: Custom(|f| f.write_str("<opaque>")) };
        "error": |_| Custom(|_| Err(fmt::Error));
        "panics": |_| Custom(|_| panic!("no text"));
    }
}

#[test]
fn derived_hashes_are_trusted() {
    let wrapped = |n| {
        let mut queue = VecDeque::with_capacity(4);
        queue.push_back(n);
        queue.push_front(1);
        queue
    };
    let history = |n: u32| {
        let mut tester = LinearizabilityTester::new(Register('a'));
        tester
            .on_invoke(Id::from(0), RegisterOp::Write('b'))
            .unwrap();
        if n % 2 == 1 {
            tester.on_return(Id::from(0), RegisterRet::WriteOk).unwrap();
            tester.on_invoke(Id::from(1), RegisterOp::Read).unwrap();
        }
        tester
    };
    assert_trusted! {
        |n| (vec![Some(n), None], wrapped(n), vec![n; n as usize % 3], Vec::<Role>::new(), "", (), (1,));
        |n| (BTreeMap::from_iter((0..n % 3).map(|key| (key, role(n)))), BTreeSet::from_iter(0..n % 4));
        |n| (format!("a: \"{n}\", {{\n\\\0\u{7f}\u{301}'.."), ['é', '\'', '"', '(', '\u{1}'], ["", "a"], n > 9);
        |n| (-i64::from(n), [-1_i8, 2], -1_i8, u128::MAX, i128::MIN, [u128::MAX], [i128::MIN], [-1_isize]);
        |n| ([[n as u8; 3]; 2], [true, false], [0_u8; 0], usize::MAX);
        |n| Rc::new(Node { inner: (message(n), Some(Node { inner: role(n) })) });
        |n| if n % 3 == 0 { Err(message(n / 3)) } else { Ok(Node { inner: message(n) }) };
        |n| (0..n, -1..=1, ..n, n.., ..=n, 'a'..'c', Id::from(0)..Id::from(1));
        |n| (n.cmp(&1), Some(Ordering::Equal), Reverse(n), PhantomData::<(u8, Vec<u8>)>);
        |n| (VectorClock::new().incremented(n as usize % 3), DenseNatMap::<Id, _>::from(vec![role(n)]));
        |n| Complete(1, vec![n as u8]);
        history;
    }
}

#[test]
fn many_combinations_of_variants_need_few_examinations() {
    let messages = |n: u32| [0, 1, 2, 3].map(|position| message(hash(&(n, position)) as u32));
    let variants = |n: u32| [0, 1, 2].map(|position| (hash(&(n, position)) % 100) as isize);
    let evidence = Evidence::default();
    let states = (0..30_000).map(|n| (messages(n), <(_, _, _)>::from(variants(n))));
    assert!(states.filter(|it| evidence.has_new_shape(it)).count() < 3_000);
    assert!(evidence.has_new_shape(&200_isize));
}

#[test]
fn deep_nesting_is_doubted_without_overflowing_the_stack() {
    for depth in [100, 1_000, 1_000_000] {
        let mut state = (0..depth).fold(Message::Ping, |inner, _| Message::Relay(inner.into()));
        assert!(Evidence::default().examine(&state).is_err());
        // Dropping the whole value would recurse too.
        while let Message::Relay(inner) = state {
            state = *inner;
        }
    }
}
