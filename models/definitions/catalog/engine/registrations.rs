//! A model of one routing engine (level 1) that issues timestamps and gets its routes only from `update_route`.

use bytes::Bytes;
use concord_systems::catalog::strategy::{EqualStarts, Fixes};
use concord_systems::catalog::{Engine, EngineOptions, Level, Settings};
use serde::{Deserialize, Serialize};
use stateright::Model;

use super::oracle::contains;
use crate::catalog::display;
use crate::checker::{self, Bound, Bounds, Checkable, Stated};
use crate::documented_model;
use crate::predicates::requested;
use crate::readable;
use crate::registry::{Budget, Precompiled, Status, VariantOf};
use crate::violation::{always, braced, holds};

/// The ranges that can be registered, each any number of times.
const RANGES: [(&[u8], Option<&[u8]>); 4] = [
    (b"a", None),
    (b"a", Some(b"c")),
    (b"b", Some(b"c")),
    (b"c", Some(b"b")),
];

/// Keys at and next to every range boundary.
const PROBES: [&[u8]; 6] = [b"", b"a", b"b", b"b\0", b"c", b"d"];

/// The settings and bounds of the model `catalog/registrations`.
#[derive(Debug)]
struct Registry {
    settings: Settings,
    registrations: usize,
    timestamps: usize,
    restarts: u8,
    /// Whether timestamps must stay unique across restarts, which the engine does not promise (spec H9).
    spans_restarts: bool,
}

/// The model's state: the engine, its registrations and the timestamps that it issued.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
struct Process {
    engine: Engine,
    /// Indices into [`RANGES`] in registration order. The n-th registration is for group n.
    registered: Vec<u8>,
    /// The issued timestamps that must differ, in order.
    given: Vec<u64>,
    restarts: u8,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Action {
    /// Registers the range with this index in [`RANGES`].
    Register(u8),
    /// The engine issues a timestamp.
    NextTimestamp,
    /// The node restarts with an empty engine.
    Restart,
}

impl Process {
    /// Returns the start and group of each registered range that contains the key, by start and then registration
    /// order.
    fn covering(&self, key: &[u8]) -> Vec<(&'static [u8], u64)> {
        let mut covering = self.ranges(|(start, end)| contains(start, end, key));
        covering.sort_unstable();
        covering
    }

    /// Returns the expected lookup result: the group of the newest range with the greatest start at or before the key.
    fn newest(&self, key: &[u8]) -> Option<u64> {
        let started = self.ranges(|(start, _)| start <= key);
        let newest = started.into_iter().max()?;
        let has_it = self.covering(key).contains(&newest);
        has_it.then_some(newest.1)
    }

    fn ranges(
        &self,
        is_meant: impl Fn((&[u8], Option<&[u8]>)) -> bool,
    ) -> Vec<(&'static [u8], u64)> {
        let ranges = self
            .registered
            .iter()
            .map(|range| RANGES[usize::from(*range)]);
        let meant = ranges.zip(1..).filter(|(range, _)| is_meant(*range));
        meant.map(|((start, _), group)| (start, group)).collect()
    }

    fn looked_up(&self, key: &[u8]) -> Option<u64> {
        self.engine.lookup(key).map(|route| route.group)
    }
}

impl Model for Registry {
    type State = Process;
    type Action = Action;

    fn init_states(&self) -> Vec<Process> {
        vec![Process {
            engine: Engine::new(self.settings, EngineOptions::default()).with_fixes(Fixes::NONE),
            registered: Vec::new(),
            given: Vec::new(),
            restarts: self.restarts,
        }]
    }

    fn actions(&self, process: &Process, actions: &mut Vec<Action>) {
        if process.registered.len() < self.registrations {
            actions.extend((0..RANGES.len() as u8).map(Action::Register));
        }
        if process.given.len() < self.timestamps {
            actions.push(Action::NextTimestamp);
        }
        if process.restarts > 0 {
            actions.push(Action::Restart);
        }
    }

    fn next_state(&self, last: &Process, action: Action) -> Option<Process> {
        let mut process = last.clone();
        match action {
            Action::Register(range) => {
                let (start, end) = *RANGES.get(usize::from(range))?;
                process.registered.push(range);
                let group = process.registered.len() as u64;
                let end = end.map(Bytes::from_static);
                let start = Bytes::from_static(start);
                process.engine.update_route(start, end, group);
            }
            Action::NextTimestamp => process.given.push(process.engine.next_timestamp()),
            Action::Restart => {
                process.restarts = process.restarts.checked_sub(1)?;
                process.engine =
                    Engine::new(self.settings, EngineOptions::default()).with_fixes(Fixes::NONE);
                process.registered.clear();
                if !self.spans_restarts {
                    process.given.clear();
                }
            }
        }
        Some(process)
    }
}

type Claim = crate::checker::Claim<Registry>;

impl Checkable for Registry {
    fn bounds(&self) -> Bounds {
        checker::bounds([
            ("ranges", RANGES.len()),
            ("registrations", self.registrations),
            ("restarts", self.restarts.into()),
            ("timestamps", self.timestamps),
        ])
    }

    fn may_terminate(&self, process: &Process) -> bool {
        process.registered.len() == self.registrations && process.given.len() == self.timestamps
    }

    fn kinds(&self) -> Vec<&'static str> {
        let mut kinds = vec!["register", "next_timestamp"];
        if self.restarts > 0 {
            kinds.push("restart");
        }
        kinds
    }

    fn requested_faults(&self) -> Vec<(&'static str, Vec<&'static str>)> {
        requested(&[("restarts", self.restarts, &["restart"])])
    }

    fn restrictions(&self, _: &dyn Fn(&str) -> bool) -> Vec<String> {
        vec![crate::catalog::REVISION_ONE.to_owned()]
    }

    fn kind_of(&self, action: &Action) -> &'static str {
        match action {
            Action::Register(_) => "register",
            Action::NextTimestamp => "next_timestamp",
            Action::Restart => "restart",
        }
    }

    fn describe(&self, action: &Action) -> String {
        match action {
            Action::Register(range) => {
                let (start, end) = RANGES[usize::from(*range)];
                format!("register {}", display::range(start, end))
            }
            Action::NextTimestamp => "next timestamp".to_owned(),
            Action::Restart => "restart".to_owned(),
        }
    }

    fn displayed(&self, process: &Process) -> serde_json::Value {
        readable::parts([
            ("engine", display::engine(&process.engine)),
            ("timestamps", process.given.clone().into()),
        ])
    }

    fn changeable(&mut self) -> Vec<(&'static str, Bound<'_>)> {
        vec![
            ("registrations", Bound::number(&mut self.registrations)),
            ("restarts", Bound::number(&mut self.restarts)),
            ("timestamps", Bound::number(&mut self.timestamps)),
        ]
    }

    fn claims(&self) -> Vec<Claim> {
        checker::claims(properties(self))
    }
}

/// Returns the model without seeded bugs.
fn correct(budget: Budget) -> Registry {
    let registrations = match budget {
        Budget::Quick => 4,
        Budget::Full => 6,
    };
    Registry {
        settings: Settings::strict(Level::One),
        registrations,
        timestamps: 2,
        restarts: 0,
        spans_restarts: false,
    }
}

fn properties(model: &Registry) -> Vec<Stated<Registry>> {
    vec![
        always!("lookup_is_newest_registered", |_, process| {
            let mut keys = PROBES.iter();
            keys.all(|key| {
                holds!(
                    process.looked_up(key) == process.newest(key),
                    "a lookup of key {} returns {}, but the newest registration is for {}",
                    display::key(key),
                    display::group(process.looked_up(key)),
                    display::group(process.newest(key))
                )
            })
        })
        .stated(
            "A lookup selects the route with the greatest start at or before the key, and the \
             newest registration among equal starts. It returns that route if it contains the \
             key, and otherwise no route.",
        )
        .witness("registered_again"),
        always!("listed_as_registered", |_, process| {
            PROBES.iter().all(|key| {
                let next = [key, &[0][..]].concat();
                let routes = || process.engine.intersecting(key, Some(&next));
                let listed = routes().map(|route| (&route.start[..], route.group));
                holds!(
                    listed.eq(process.covering(key)),
                    "a range query for key {} lists the groups {}, expected {} in this order",
                    display::key(key),
                    braced(routes().map(|route| route.group)),
                    braced(process.covering(key).iter().map(|(_, group)| group))
                )
            })
        })
        .stated(
            "A range query returns every route that intersects the range, ordered by start and \
             then by registration.",
        )
        .witness("cover_not_found"),
        always!("timestamps_unique", |_, process| {
            let given = &process.given;
            let mut places = given.iter().enumerate();
            places.all(|(at, timestamp)| {
                holds!(
                    !given[..at].contains(timestamp),
                    "timestamp {timestamp} is issued twice: {given:?}"
                )
            })
        })
        .stated(if model.spans_restarts {
            "A node never issues the same timestamp twice, even across a restart."
        } else {
            "A node never issues the same timestamp twice between restarts."
        })
        .witness("two_timestamps"),
        Claim::sometimes("registered_again", |_, process| {
            let mut keys = PROBES.iter();
            keys.any(|key| {
                let covering = process.covering(key);
                covering.windows(2).any(|pair| pair[0].0 == pair[1].0)
            })
        })
        .stated("Two routes with the same start contain the same key."),
        Claim::sometimes("cover_not_found", |_, process| {
            let mut keys = PROBES.iter();
            keys.any(|key| process.looked_up(key).is_none() && !process.covering(key).is_empty())
        })
        .stated("A lookup finds no route, although a wider route contains the key."),
        Claim::sometimes("two_timestamps", |_, process| process.given.len() >= 2)
            .stated("Two timestamps were issued."),
    ]
}

type Variant = VariantOf<Registry>;

fn variants() -> Vec<Variant> {
    use Status::Present;
    vec![
        Variant::upstream(
            "equal_starts_reversed",
            &["D10"],
            &["lookup_is_newest_registered", "listed_as_registered"],
            Present,
            "Routes with equal starts have an unspecified order, here the reverse of their \
             registration.",
            |model| model.settings.strategies.equal_starts = EqualStarts::Reversed,
        ),
        Variant::upstream(
            "restarts",
            &["H9"],
            &["timestamps_unique"],
            Present,
            "A caller expects unique timestamps across a restart, which resets the node's \
             timestamp counter.",
            |model| {
                model.restarts = 1;
                model.spans_restarts = true;
            },
        ),
    ]
}

/// Returns the model `catalog/registrations`.
#[inline]
pub fn model() -> Precompiled<impl Checkable> {
    documented_model("catalog/registrations", correct, properties, variants())
}
