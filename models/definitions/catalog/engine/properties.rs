//! Properties and variants of a single engine.

use concord_systems::catalog::{Level, Settings};

use crate::catalog::display;
use crate::checker::{self, Bound, Bounds, Checkable, Stated};
use crate::predicates::{flagged, requested};
use crate::readable;
use crate::registry::{Budget, Status, VariantOf};
use crate::violation::{always, holds};

use super::{Action, Engines, KEYS, PROBES, Process, RANGES, THRESHOLD, oracle, tables};

type Claim = crate::checker::Claim<Engines>;

pub(super) fn properties(_: &Engines) -> Vec<Stated<Engines>> {
    vec![
        always!("load_accounting", |_, process| {
            let loads = process.engine.routes().iter().map(|route| route.load);
            let sum = loads.sum::<u64>();
            holds!(
                sum == process.counted,
                "the loads sum to {sum}, expected {}: {}",
                process.counted,
                display::engine_table(process.engine.routes())
            )
        })
        .stated(
            "The routes' loads sum to the number of routed accesses since the last snapshot, \
             minus the loads that were reset by a split, a failed split or a registration.",
        )
        .witness("accesses_lost"),
        always!("no_double_split", |_, process| !process.note.split_twice)
            .stated("A route that becomes hot causes at most one split.")
            .witness("found_split"),
        always!("split_preserves_coverage", |_, process| {
            !process.note.coverage_changed
        })
        .stated("A hotspot split leaves the owner group and state of every key unchanged.")
        .witness("fenced_split"),
        always!("single_owner", |_, process| {
            PROBES.iter().all(|key| has_single_owner(process, key))
        })
        .stated(
            "At most one route contains each key, and lookups and range queries both return it.",
        )
        .witness("route_cut"),
        always!("update_is_local", |_, process| !process.note.update_spread)
            .stated("A registration gives its range to its group, and leaves all other keys alone.")
            .witness("route_cut"),
        always!("split_divides_load", |_, process| !process
            .note
            .split_elsewhere)
        .stated("A hot route is split at the accessed key.")
        .witness("fenced_split"),
        always!("table_disjoint_ordered", |_, process| {
            holds!(
                oracle::is_disjoint_and_ordered(process.engine.routes()),
                "the engine has overlapping or unordered routes: {}",
                display::view(&process.engine)
            )
        })
        .stated("An engine's routes are sorted and disjoint.")
        .witness("overlap_refused"),
        always!("engine_version_monotone", |_, process| {
            holds!(
                process.engine.version() == process.highest,
                "the engine falls from version {} to {}",
                process.highest,
                process.engine.version()
            )
        })
        .stated("An engine's version never decreases.")
        .witness("late_install_refused"),
        always!("engine_mirrors_snapshot", mirrors)
            .stated(
                "An engine gives every key the same group and state as the snapshot of the \
                 engine's version, unless a route was registered since.",
            )
            .witness("halves_vanished"),
        flagged!(note.accesses_lost)
            .stated("A split discarded accesses that were counted after the route became hot."),
        flagged!(note.found_split).stated(
            "An access made a route hot, but another thread split the route before the access's \
             second phase.",
        ),
        flagged!(note.fenced_split).stated("An inactive route was split."),
        flagged!(note.split_refused)
            .stated("A hot route could not be split, and its load was reset."),
        flagged!(note.split_later_table).stated(
            "A snapshot replaced the table between the two phases of an access, which then split \
             a hot route of the new table.",
        ),
        flagged!(note.route_cut).stated("A registration replaced only a part of a route."),
        flagged!(note.halves_vanished)
            .stated("A snapshot replaced a table in which routes had been split."),
        flagged!(note.overlap_refused).stated("A snapshot with overlapping routes was refused."),
        flagged!(note.late_install_refused).stated(
            "A snapshot was refused because a newer one was installed after its validation.",
        ),
    ]
}

/// Returns whether at most one route contains the key, and both a lookup and a range query return it.
fn has_single_owner(process: &Process, key: &[u8]) -> bool {
    let engine = &process.engine;
    let covering = oracle::covering(engine.routes(), key);
    let next = [key, &[0]].concat();
    let intersecting = || engine.intersecting(key, Some(&next));
    let looked_up = engine.lookup(key).into_iter();
    let is_single = covering.len() <= 1
        && looked_up.eq(covering.iter().copied())
        && intersecting().eq(covering.iter().copied());
    holds!(
        is_single,
        "key {} lies in {}; a lookup returns {}, and a range query {}",
        display::key(key),
        display::engine_table(covering.iter().copied()),
        display::engine_table(engine.lookup(key)),
        display::engine_table(intersecting())
    )
}

/// Returns whether every key has the owner given by the table of the engine's version.
fn mirrors(model: &Engines, process: &Process) -> bool {
    let table = model.table(process.engine.version());
    let Some(table) = table.filter(|_| !process.is_registered) else {
        return true;
    };
    PROBES.iter().all(|key| {
        let owner = process.engine.lookup(key);
        let actual = owner.map(|route| (route.group, route.state));
        let expected = oracle::owner_in(table, key);
        holds!(
            actual == expected,
            "the engine routes key {} to {}, but snapshot {} gives it to {}",
            display::key(key),
            display::owner(actual),
            process.engine.version(),
            display::owner(expected)
        )
    })
}

impl Checkable for Engines {
    fn bounds(&self) -> Bounds {
        checker::bounds([
            ("accesses", usize::from(self.accesses)),
            ("accessors", self.accessors),
            ("appliers", self.appliers),
            ("keys", KEYS.len()),
            ("registrations", self.registrations.into()),
            ("threshold", THRESHOLD as usize),
            ("versions", self.tables.len()),
        ])
    }

    fn kinds(&self) -> Vec<&'static str> {
        let mut kinds = vec!["begin", "finish", "prepare", "install"];
        if self.registrations > 0 {
            kinds.push("register");
        }
        kinds
    }

    fn requested_faults(&self) -> Vec<(&'static str, Vec<&'static str>)> {
        requested(&[("registrations", self.registrations, &["register"])])
    }

    fn kind_of(&self, action: &Action) -> &'static str {
        match action {
            Action::Begin(_) => "begin",
            Action::Finish(_) => "finish",
            Action::Prepare(_) => "prepare",
            Action::Install(_) => "install",
            Action::Register(_) => "register",
        }
    }

    fn describe(&self, action: &Action) -> String {
        match action {
            Action::Begin(key) => format!(
                "count an access of {}",
                display::key(KEYS[usize::from(*key)])
            ),
            Action::Finish(at) => format!("run the split phase of waiting access {at}"),
            Action::Prepare(version) => format!("check snapshot {version}"),
            Action::Install(at) => format!("install the checked snapshot at position {at}"),
            Action::Register(range) => {
                let (start, end) = RANGES[usize::from(*range)];
                format!("register {}", display::range(start, Some(end)))
            }
        }
    }

    fn displayed(&self, process: &Process) -> serde_json::Value {
        let waiting = process.waiting.iter().map(|access| {
            let key = display::key(KEYS[usize::from(access.key)]);
            format!("{key}, counted in version {}", access.version)
        });
        let prepared = process.prepared.iter().map(|it| {
            format!(
                "version {} {}",
                it.version(),
                display::engine_table(it.routes())
            )
        });
        readable::parts([
            ("engine", display::engine(&process.engine)),
            ("waiting accesses", waiting.collect()),
            ("checked snapshots", prepared.collect()),
        ])
    }

    fn changeable(&mut self) -> Vec<(&'static str, Bound<'_>)> {
        vec![
            ("accesses", Bound::number(&mut self.accesses)),
            ("registrations", Bound::number(&mut self.registrations)),
        ]
    }

    fn claims(&self) -> Vec<Claim> {
        checker::claims(properties(self))
    }
}

/// Returns the model without seeded bugs.
pub(super) fn correct(budget: Budget) -> Engines {
    let accesses = match budget {
        Budget::Quick => 5,
        Budget::Full => 9,
    };
    Engines {
        settings: Settings::strict(Level::One),
        accesses,
        accessors: 3,
        appliers: 2,
        registrations: 1,
        tables: tables(),
        activates_halves: false,
    }
}

type Variant = VariantOf<Engines>;

pub(super) fn variants() -> Vec<Variant> {
    vec![Variant::upstream(
        "active_halves",
        &["D8"],
        &["split_preserves_coverage", "engine_mirrors_snapshot"],
        Status::Fixed,
        "Both children of a hotspot split are active, regardless of the parent's state.",
        |model| model.activates_halves = true,
    )]
}
