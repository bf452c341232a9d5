//! The states from which the search begins. The large ones cross the sizes at which `PnCounters` takes another path.

use std::sync::LazyLock;

use concord_counter::transfer::{Entries, Version};
use concord_counter::{CounterDelta, Direction, Generation, PnCounters};
use concord_model_harness::lockstep::{Comparison, compare};

use super::Action;
use super::replica::{Message, Replica, Totals, check_delta};

pub(super) struct Setup {
    pub(super) name: &'static str,
    /// The clause that describes [`Setup::prepare`] in the first step of a counterexample.
    pub(super) story: &'static str,
    /// Changes `a` and `b`, which both have one count of `a`.
    pub(super) prepare: fn(&mut Replica, &mut Replica) -> Comparison,
    /// The number of steps that follow, unless only the bound `steps` limits them.
    pub(super) steps: Option<u8>,
    /// The steps that can follow, unless all can.
    pub(super) actions: Option<&'static [Action]>,
    /// The replicas on whose copies all other calls are tried.
    pub(super) inspected: &'static [usize],
    /// The amount that each count has beyond its own.
    pub(super) base_amount: u64,
    /// The sizes of parts that an inspection tries. The steps use the first.
    pub(super) part_sizes: &'static [usize],
    /// Whether the documentation promises that `a` sends `b` only the totals of `a` that it lacks.
    pub(super) has_exact_replies: bool,
}

const SMALL: Setup = Setup {
    name: "with one count at two replicas",
    story: "",
    prepare: |_, _| Ok(()),
    steps: None,
    actions: None,
    inspected: &[0, 1, 2],
    base_amount: 0,
    part_sizes: &[0],
    has_exact_replies: true,
};

pub(super) const SETUPS: [Setup; 5] = [
    SMALL,
    Setup {
        name: "with amounts near the maximum",
        story: "; each further amount exceeds 2^63",
        steps: Some(3),
        base_amount: 1 << 63,
        has_exact_replies: false,
        ..SMALL
    },
    Setup {
        name: "with similar keys of many lengths",
        story: "; both have counted similar keys of many lengths, and b has lost every other part of a reply",
        prepare: similar_keys,
        steps: Some(2),
        inspected: &[1],
        part_sizes: &[2_000, 100, 400],
        has_exact_replies: false,
        ..SMALL
    },
    Setup {
        name: "with many writers",
        story: "; a has the counts of many writers, and b has missed some of each",
        prepare: many_writers,
        steps: Some(2),
        inspected: &[1],
        part_sizes: &[1_400, 200],
        has_exact_replies: false,
        ..SMALL
    },
    Setup {
        name: "with thousands of keys",
        story: "; both have thousands of keys, three of which a has counted again",
        prepare: thousands_of_keys,
        steps: Some(1),
        actions: Some(&[Action::Pull { from: 0, to: 1 }]),
        part_sizes: &[usize::MAX],
        ..SMALL
    },
];

/// Each key differs from the one before in a single byte, unless it has another length.
static SIMILAR: LazyLock<Vec<String>> = LazyLock::new(|| {
    let mut keys = Vec::from(["", "é", "è", "è/é"].map(String::from));
    for len in [3, 4, 7, 8, 9, 16, 17, 32, 33, 61, 62, 65, 300] {
        let mut key = "k".repeat(len);
        keys.push(key.clone());
        for position in [len - 1, len / 2, 0] {
            key.replace_range(position..=position, "m");
            keys.push(key.clone());
        }
    }
    keys
});

static NUMBERED: LazyLock<Vec<String>> =
    LazyLock::new(|| Vec::from_iter((0..2_100).map(|number| format!("n{number}"))));

fn similar_keys(a: &mut Replica, b: &mut Replica) -> Comparison {
    // The two number these keys differently by one, so a handle from `b` points to a similar key in `a`.
    b.add("only at b", 1);
    for (key, amount) in SIMILAR.iter().zip(1..) {
        a.add(key, amount * amount * amount);
        b.add(key, 1);
    }
    for key in SIMILAR.iter() {
        a.count(key, Direction::Decr, 200, &b.counters)?;
    }
    a.take_changes()?;
    // Only the decrements arrive. They came last, so `b` has a gap before each. The last few exceed its summary.
    let parts = b.parts_of(a, 0);
    for (position, part) in parts.iter().enumerate().skip(1).step_by(2) {
        b.merge(&a.message(part.clone()));
        if position + 16 > parts.len() {
            b.check_reply(a)?;
        }
    }
    Ok(())
}

fn many_writers(a: &mut Replica, b: &mut Replica) -> Comparison {
    let escaped = [("", "%"), ("a/b", "a%2Fb"), ("a%2Fb", "a%252Fb")];
    let numbered = NUMBERED[..30].iter().map(|name| (&**name, &**name));
    for ((name, spelled), generation) in escaped.into_iter().chain(numbered).zip((3..).step_by(7)) {
        let mut writer = Replica::new(spelled, generation);
        writer.counters = PnCounters::new(name, writer.generation);
        for (key, reaches_b) in [("x", true), ("y", false), ("z", true)] {
            writer.add(key, generation.into());
            let changes = writer.take_changes()?;
            a.merge(&changes);
            if reaches_b {
                b.merge(&changes);
            }
        }
    }
    a.merge(&counts_of_a_node(2)?);
    b.merge(&counts_of_a_node(1)?);
    Ok(())
}

/// Returns the counts of a node that has incremented `x` this many times, and `y` twice. A node has no clock.
fn counts_of_a_node(count: u64) -> Result<Message, String> {
    let generation = Generation([0; 16]);
    let version = |total| Version {
        priority: total,
        total,
    };
    let entry = |key, total| {
        (
            format!("/STATS/incr/{key}/node/{generation}"),
            version(total),
        )
    };
    let entries = Entries::from_iter([entry("x", count), entry("y", 2), entry("unwritten", 0)]);
    let delta = CounterDelta::try_from(&entries).map_err(|error| error.to_string())?;
    let place = |key| ("node", generation, key, Direction::Incr);
    let totals = Totals::from([(place("x"), count), (place("y"), 2)]);
    check_delta("the delta of a node's entries", &delta, &totals)?;

    let foreign = "/STATS/incr/x/node/0";
    let refused = CounterDelta::try_from(&Entries::from_iter([(foreign, version(1))]));
    compare!(
        "the entry that names no sub-counter",
        refused.err().map(|error| error.key).as_deref(),
        Some(foreign)
    );
    Ok(Message { delta, totals })
}

fn thousands_of_keys(a: &mut Replica, b: &mut Replica) -> Comparison {
    for key in NUMBERED.iter() {
        a.add(key, 1);
    }
    // At this distance, the sub-counters of `b` collide in the index that `a` has for them.
    for key in NUMBERED.iter().step_by(72) {
        b.add(key, 2);
    }
    a.pull(b);
    b.merge(&a.take_changes()?);
    for number in [7, 2_046, 2_047] {
        a.add(&NUMBERED[number], 3);
    }
    b.add(&NUMBERED[2_088], 4);
    a.pull(b);
    Ok(())
}
