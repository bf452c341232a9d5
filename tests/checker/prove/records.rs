//! Tests of records with many flags and options, whose cases would make more paths than a proof can run.

use concord_prove::{Verdict, provable};

#[cfg(unix)]
use crate::solvers::assert_forms_agree;
use crate::{assert_report, proof};

#[provable]
#[variant(flag_overwritten, "One flag takes the other value.", { self.f |= other.f } => { self.f = other.f })]
#[variant(option_kept, "One option keeps the first value.", { self.j.max(other.j) } => { self.j.or(other.j) })]
#[variant(rare_value_wins, "One value of one option always wins.", { other.m > self.m } => { other.m > self.m || other.m == Some(77_777) })]
#[variant(helper_loses, "A helper forgets our value.", { *ours = (*ours).max(theirs) } => { *ours = theirs })]
#[variant(ships_unpaid, "An operation breaks the invariant.", { Op::Ship if self.a } => { Op::Ship })]
mod wide {
    use concord_prove::prelude::*;

    type Time = u64;

    #[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
    pub enum Stage {
        #[default]
        Open,
        Closed(u8),
    }

    #[derive(Clone, Copy, Default, PartialEq)]
    pub struct Order {
        pub a: bool,
        pub b: bool,
        pub c: bool,
        pub d: bool,
        pub e: bool,
        pub f: bool,
        pub g: bool,
        pub h: bool,
        i: Option<Time>,
        j: Option<Time>,
        k: Option<Time>,
        l: Option<Time>,
        m: Option<Time>,
        n: Option<Time>,
        o: Option<Time>,
        p: Option<Time>,
        q: Option<bool>,
        r: Option<(u8, i8)>,
        stage: Stage,
        other_stage: Stage,
        time: Time,
    }

    #[derive(Clone, PartialEq)]
    pub enum Op {
        Pay,
        Ship,
        Mark { f: bool },
        Stamp(u8, Time),
    }

    fn raise<T: Copy + Ord>(ours: &mut T, theirs: T) {
        *ours = (*ours).max(theirs);
    }

    impl Order {
        pub fn marks(&self) -> u64 {
            u64::from(self.a)
                + u64::from(self.b)
                + u64::from(self.c)
                + u64::from(self.d)
                + u64::from(self.e)
                + u64::from(self.f)
                + u64::from(self.g)
                + u64::from(self.h)
                + u64::from(self.i.is_some())
                + u64::from(self.j.is_some())
                + u64::from(self.k.is_some())
                + u64::from(self.l.is_some())
                + u64::from(self.m.is_some())
                + u64::from(self.n.is_some())
                + u64::from(self.o.is_some())
                + u64::from(self.p.is_some())
        }
    }

    impl StateBased for Order {
        type Id = u64;
        type Op = Op;

        fn update(&mut self, _: u64, op: &Op) {
            match *op {
                Op::Pay => self.a = true,
                Op::Ship if self.a => self.b = true,
                Op::Mark { f } => self.f |= f,
                Op::Stamp(which, time) => self.merge(&Self {
                    j: (which == 0).then_some(time),
                    m: (which == 1).then_some(time),
                    o: (which == 2).then_some(time),
                    time,
                    ..Self::default()
                }),
                _ => {}
            }
        }

        fn merge(&mut self, other: &Self) {
            self.a |= other.a;
            self.b = self.b || other.b;
            if other.c {
                self.c = true;
            }
            if !self.d && other.d {
                self.d = other.d;
            }
            self.e = self.e.max(other.e);
            self.f |= other.f;
            *self = Self {
                g: self.g || other.g,
                h: self.h | other.h,
                i: self.i.max(other.i),
                ..*self
            };
            self.j = self.j.max(other.j);
            if let Some(theirs) = other.k {
                self.k = Some(self.k.map_or(theirs, |ours| ours.min(theirs)));
            }
            self.l = match (self.l, other.l) {
                (Some(ours), Some(theirs)) => Some(ours.max(theirs)),
                (ours, theirs) => ours.or(theirs),
            };
            if other.m > self.m {
                self.m = other.m;
            }
            if matches!(other.n, Some(theirs) if Some(theirs) > self.n) {
                self.n = other.n;
            }
            raise(&mut self.o, other.o);
            raise(&mut self.p, other.p);
            raise(&mut self.q, other.q);
            raise(&mut self.r, other.r);
            raise(&mut self.stage, other.stage);
            raise(&mut self.other_stage, other.other_stage);
            self.time = self.time.max(other.time);
        }

        fn invariant(&self) -> bool {
            (!self.b || self.a)
                && (!self.d || self.c)
                && (!self.h || self.g)
                && (self.k.is_none() || self.e)
        }
    }
}

#[test]
#[ignore = "needs z3"]
fn record_of_twenty_flags_and_options_is_proved() {
    let order = proof::<wide::Order>();
    let report = order.run();
    report.assert_proved();
    assert!(report.restrictions().is_empty(), "{report}");
    for variant in order.variants() {
        assert!(!variant.is_inductive(), "{}", variant.name());
        assert_report(&variant.run(), Verdict::Violated, "replayed natively");
    }
}

#[provable]
#[variant(one_register_forgotten, "A register is not merged.", { ours.title.merge(&theirs.title); } => {})]
mod nested {
    use concord_prove::prelude::*;

    #[derive(Clone, Default, PartialEq)]
    pub struct Register {
        time: u64,
        value: Option<u64>,
    }

    #[derive(Clone, Default, PartialEq)]
    pub struct Task {
        title: Register,
        owner: Register,
        due: Register,
        rank: Register,
        tags: Set<u64>,
        a: bool,
        b: bool,
        c: bool,
        d: bool,
        e: bool,
        f: bool,
        g: bool,
        h: bool,
    }

    #[derive(Clone, Default, PartialEq)]
    pub struct Board(Map<u64, Task>);

    impl Register {
        fn merge(&mut self, other: &Self) {
            if (other.time, other.value) > (self.time, self.value) {
                self.time = other.time;
                self.value = other.value;
            }
        }
    }

    impl StateBased for Board {
        type Id = u64;
        type Op = (u64, Register);

        fn update(&mut self, _: u64, (key, title): &(u64, Register)) {
            self.0.update(*key, |task| task.title.merge(title));
        }

        fn merge(&mut self, other: &Self) {
            self.0.merge(&other.0, |_, ours, theirs| {
                ours.title.merge(&theirs.title);
                ours.owner.merge(&theirs.owner);
                ours.due.merge(&theirs.due);
                ours.rank.merge(&theirs.rank);
                ours.tags.merge(&theirs.tags);
                ours.a |= theirs.a;
                ours.b |= theirs.b;
                ours.c |= theirs.c;
                ours.d |= theirs.d;
                ours.e |= theirs.e;
                ours.f |= theirs.f;
                ours.g |= theirs.g;
                ours.h |= theirs.h;
            });
        }
    }
}

#[test]
#[ignore = "needs z3"]
fn map_of_nested_records_is_proved() {
    let board = proof::<nested::Board>();
    board.run().assert_proved();
    assert!(!board.variants()[0].is_inductive());
}

#[provable]
#[variant(miscounts, "A count misses one flag.", { if self.t { count += 1; } } => {})]
mod ordered {
    use concord_prove::prelude::*;

    #[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
    pub struct Flags {
        a: bool,
        b: bool,
        c: bool,
        d: bool,
        e: bool,
        f: bool,
        g: bool,
        h: bool,
        i: bool,
        j: bool,
        k: bool,
        l: bool,
        m: bool,
        n: bool,
        o: bool,
        p: bool,
        q: bool,
        r: bool,
        s: bool,
        t: bool,
    }

    impl Flags {
        fn count(&self) -> u8 {
            let mut count: u8 = 0;
            if self.a {
                count += 1;
            }
            if self.b {
                count += 1;
            }
            if self.c {
                count += 1;
            }
            if self.d {
                count += 1;
            }
            if self.e {
                count += 1;
            }
            if self.f {
                count += 1;
            }
            if self.g {
                count += 1;
            }
            if self.h {
                count += 1;
            }
            if self.i {
                count += 1;
            }
            if self.j {
                count += 1;
            }
            if self.k {
                count += 1;
            }
            if self.l {
                count += 1;
            }
            if self.m {
                count += 1;
            }
            if self.n {
                count += 1;
            }
            if self.o {
                count += 1;
            }
            if self.p {
                count += 1;
            }
            if self.q {
                count += 1;
            }
            if self.r {
                count += 1;
            }
            if self.s {
                count += 1;
            }
            if self.t {
                count += 1;
            }
            count
        }
    }

    impl StateBased for Flags {
        type Id = u64;
        type Op = Self;

        fn update(&mut self, _: u64, flags: &Self) {
            self.merge(flags);
        }

        fn merge(&mut self, other: &Self) {
            *self = (*self).max(*other);
        }

        fn invariant(&self) -> bool {
            (self.count() == 0) == (*self == Self::default())
        }
    }
}

#[test]
#[ignore = "needs z3"]
fn record_is_compared_as_a_whole_and_counted_in_a_local_variable() {
    let flags = proof::<ordered::Flags>();
    flags.run().assert_proved();
    assert!(!flags.variants()[0].is_inductive());
}

/// Code that the lazy form must leave as it is.
#[provable]
mod awkward {
    use concord_prove::prelude::*;

    use super::wide::Order;

    #[derive(Clone, Default, PartialEq)]
    pub struct Switches {
        a: bool,
        destructured: bool,
        asserted: bool,
        end: Option<u64>,
        w: bool,
        x: bool,
        y: Option<u64>,
        z: Option<u64>,
        items: List<u64, 2>,
    }

    const ALL_OFF: Option<Switches> = None;

    impl Switches {
        fn is_quiet(&self) -> bool {
            !self.w && !self.x
        }

        fn step(&mut self, value: u64) -> Option<()> {
            let Self { destructured, .. } = self;
            *destructured = (0..2).end == 2;
            assert!(!self.asserted);
            self.a = Order::default().a;
            let mut count = 0;
            if self.w {
                count += 1;
                self.x = true;
            }
            if self.is_quiet() {
                self.w = true;
            }
            self.z = Some(self.y?);
            if let Some(ref mut y) = self.y {
                *y = value;
            }
            let owned = vec![value];
            if self.x {
                self.items = List::new(owned);
            }
            for item in self.items.iter() {
                if self.items.len() > count {
                    self.end = Some(*item);
                }
            }
            self.y.take().map(|_| ())
        }
    }

    impl StateMachine for Switches {
        type Op = u64;

        fn update(&mut self, value: &u64) {
            if self.step(*value).is_none() && ALL_OFF.is_none() {
                self.y = Some(*value);
            }
        }

        fn invariant(&self) -> bool {
            !self.asserted
        }
    }
}

#[test]
#[ignore = "needs z3"]
fn lazy_form_accepts_code_that_it_cannot_join() {
    proof::<awkward::Switches>().run().assert_proved();
}

#[provable]
mod destructured {
    use concord_prove::prelude::*;

    #[derive(Clone, Default, PartialEq)]
    pub struct Marks {
        a: bool,
        b: bool,
        c: bool,
        d: bool,
        e: bool,
        f: bool,
    }

    impl StateBased for Marks {
        type Id = u64;
        type Op = bool;

        fn update(&mut self, _: u64, mark: &bool) {
            self.a |= mark;
        }

        fn merge(&mut self, Self { a, b, c, d, e, f }: &Self) {
            self.a |= a;
            self.b |= b;
            self.c |= c;
            self.d |= d;
            self.e |= e;
            self.f |= f;
        }
    }
}

#[test]
#[ignore = "needs z3"]
fn hints_that_a_type_does_not_define_add_no_paths() {
    proof::<destructured::Marks>().run().assert_proved();
}

#[test]
#[cfg(unix)]
fn lazy_form_agrees_with_the_native_one() {
    assert_forms_agree(proof::<wide::Order>());
    assert_forms_agree(proof::<awkward::Switches>());
}

#[provable]
#[variant(lossy_clone, "A clone loses one rare value.", { *self } => { Self(if self.0 == 77_777 { 0 } else { self.0 }) })]
#[variant(other_order, "`cmp` disagrees with `partial_cmp` on one rare value.",
    { self.0.cmp(&other.0) } => { if self.0 == 77_777 { Ordering::Less } else { self.0.cmp(&other.0) } })]
#[allow(
    clippy::derive_ord_xor_partial_ord,
    clippy::expl_impl_clone_on_copy,
    reason = "the test needs these mistakes"
)]
mod handwritten {
    use std::cmp::Ordering;

    use concord_prove::prelude::*;

    #[derive(Copy, PartialEq, Eq, PartialOrd)]
    pub struct Level(u32);

    impl Clone for Level {
        fn clone(&self) -> Self {
            *self
        }
    }

    impl Ord for Level {
        fn cmp(&self, other: &Self) -> Ordering {
            self.0.cmp(&other.0)
        }
    }

    #[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
    pub struct Panel {
        level: Option<Level>,
        a: bool,
        b: bool,
        c: bool,
    }

    impl StateMachine for Panel {
        type Op = Panel;

        fn update(&mut self, panel: &Panel) {
            let copy = panel.clone();
            assert!(copy.cmp(panel).is_eq());
        }
    }
}

#[test]
#[ignore = "needs z3"]
fn lazy_field_runs_its_handwritten_clone_and_order() {
    let panel = proof::<handwritten::Panel>();
    assert!(panel.is_inductive());
    for variant in panel.variants() {
        assert!(!variant.is_inductive(), "{}", variant.name());
    }
}
