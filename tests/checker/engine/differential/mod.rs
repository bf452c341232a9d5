//! Differential tests: random models and clusters with random properties, on every backend, against a brute-force
//! search.

mod reference;

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher};

use concord_checker::Check;
use concord_checker::cluster::{ClientProgram, ClusterBounds, Outbox, Replica, replicas};
use concord_checker::engine::Walks;
use concord_checker::registry::{Budget, Subject as _};
use concord_search::counterexample::rerun::RerunVerdict;
use concord_search::error::SearchError;
use concord_search::limits::Limits;
use concord_search::model::{Searchable, Verdict};
use serde::{Deserialize, Serialize};

use super::soundness::{OUTSIDE, Point, at, go, locally, plane, shared};
use reference::{Fair, Space};

/// Returns a pseudo-random number below `end` that depends only on `key`.
fn draw(key: impl Hash, end: u64) -> u64 {
    let mut hasher = DefaultHasher::new();
    key.hash(&mut hasher);
    hasher.finish() % end
}

fn seeds(count: u64) -> std::ops::Range<u64> {
    0..fuzzer::sized(count / 6, count / 2)
}

/// A model whose properties and fairness are pseudo-random functions of the seed.
struct Case<'a, M: Searchable> {
    seed: u64,
    model: &'a (dyn Fn() -> M + Sync),
    new_check: fn(M) -> Check<M>,
    /// The projection of a state on which the random properties depend. `key` is the projection of an action.
    view: fn(&M, &M::State) -> u64,
    key: fn(&M::Action) -> u64,
    /// Whether `Hash` or `Debug` disagrees with `==`, which some backends may refuse.
    is_irregular: bool,
}

impl<M: Searchable<Action: Send>> Case<'_, M> {
    /// Returns a pseudo-random predicate that holds in about one state in `rarity`.
    fn rare(&self, rarity: u64) -> impl Fn(&M, &M::State) -> bool + Copy + use<M> {
        let Case { seed, view, .. } = *self;
        move |model, state| draw((seed, rarity, view(model, state)), rarity) == 0
    }

    /// Returns a pseudo-random function that assigns some actions to one of two fairness groups.
    fn group(&self, role: u8) -> impl Fn(&M::Action) -> Option<u64> + Copy + use<M> {
        let (seed, key, end) = (self.seed, self.key, 2 + draw((self.seed, role), 12));
        move |action| Some(draw((seed, role, key(action)), end)).filter(|group| *group < 2)
    }

    fn check(&self, reads_transitions: bool) -> Check<M> {
        let ([weak, strong], [bad, source, target]) = (
            [0, 1].map(|it| self.group(it)),
            [12, 4, 5].map(|it| self.rare(it)),
        );
        let check = (self.new_check)((self.model)())
            .always("invariant", move |model, state| !bad(model, state))
            .leads_to("live", self.rare(2), self.rare(3))
            .weakly_fair(move |action| weak(action).is_some())
            .strongly_fair(move |action| strong(action).is_some())
            .weakly_fair_by(self.group(2))
            .strongly_fair_by(self.group(3))
            .fingerprint_seed(self.seed);
        let check = if self.seed % 5 == 1 {
            check.wide_fingerprints()
        } else {
            check
        };
        if !reads_transitions {
            return check;
        }
        let check = check.no_deadlock().terminates_when(self.rare(3));
        check.always_step("step", move |model, from, _, to| {
            !(source(model, from) && target(model, to))
        })
    }

    fn fairness(&self, actions: &[M::Action]) -> Vec<Fair<M::Action>> {
        let mut all = Vec::new();
        for (role, number) in (0..4).flat_map(|role| [(role, 0), (role, 1)]) {
            let mut members = actions.to_vec();
            members.retain(|action| self.group(role)(action) == Some(number));
            let sets = members.chunks(if role < 2 { 1 } else { usize::MAX });
            all.extend(sets.map(|set| Fair {
                actions: set.to_vec(),
                is_strong: role % 2 == 1,
            }));
        }
        all
    }

    /// Compares every backend with the reference, and returns the verdicts as text.
    fn compare(&self) -> Vec<String> {
        println!("seed {}", self.seed);
        let model = &(self.model)();
        let space = &Space::of(model);
        let is = |rarity| move |at: usize| self.rare(rarity)(model, &space.states[at]);
        let live = space.leads_to(is(2), is(3), &self.fairness(&space.actions()));
        let has_bad_step =
            |at| is(4)(at) && space.rows[at].iter().any(|(_, to)| to.is_some_and(is(5)));
        let safety = [
            ("invariant", space.distance(is(12))),
            (
                "no_deadlock",
                space.distance(|at| space.rows[at].is_empty() && !is(3)(at)),
            ),
            ("step", space.distance(has_bad_step).map(|depth| depth + 1)),
        ];
        let count = |is_cut| {
            space
                .rows
                .iter()
                .flatten()
                .filter(|(_, to)| to.is_none() == is_cut)
                .count() as u64
        };

        // A cluster is memoized unless a property reads transitions.
        let memoized =
            [1, 2].map(|threads| (self.check(false).threads(threads).run(), &safety[..1]));
        let mut others = locally(&|| self.check(true));
        for result in shared(&|| self.check(true)) {
            match result {
                Err(SearchError::Invalid { .. }) if self.is_irregular => {}
                result => others.push(result.unwrap()),
            }
        }
        for (checked, safety) in others
            .into_iter()
            .map(|it| (it, &safety[..]))
            .chain(memoized)
        {
            assert!(checked.is_complete(), "{checked}");
            assert_eq!(
                (checked.states(), checked.transitions()),
                (space.states.len(), count(false))
            );
            assert_eq!(
                checked.assurance().unwrap().cut_transitions,
                Some(count(true))
            );
            assert_eq!(checked.verdict("live"), live, "{checked}");
            for (name, steps) in safety {
                assert_eq!(
                    (checked.steps(name), checked.verdict(name) == Verdict::Holds),
                    (*steps, steps.is_none())
                );
            }
            if let Some(found) = checked.counterexample("live") {
                assert_eq!(
                    self.check(true).rerun(found).verdict,
                    RerunVerdict::Confirmed
                );
            }
        }
        self.compare_walks(&safety, live);
        let safety = safety
            .iter()
            .map(|(name, steps)| format!("{name} {}", steps.is_none()));
        safety.chain([format!("live {live:?}")]).collect()
    }

    /// Checks that random walks report only real violations. They may miss some.
    fn compare_walks(&self, safety: &[(&str, Option<usize>)], live: Verdict) {
        let (named, walks) = (
            concord_checker::registry::model("m", self.check(true)),
            Walks::new(self.seed, 8, 20),
        );
        let walked = named.simulate(None, Budget::Quick, walks, &Limits::default(), &());
        for found in walked.unwrap().counterexamples {
            match safety.iter().find(|(name, _)| *name == found.property) {
                Some((_, shortest)) => {
                    assert!(shortest.is_some_and(|steps| steps <= found.steps.len()))
                }
                None => assert_eq!((&*found.property, live), ("live", Verdict::Violated)),
            }
            assert_eq!(
                super::replay(&named, &found).verdict,
                RerunVerdict::Confirmed
            );
        }
    }
}

#[test]
fn random_models_agree_with_the_reference() {
    let verdicts = seeds(120).flat_map(|seed| {
        let (size, flaw) = (
            if seed % 40 == 0 { 300 } else { 2 + seed % 13 },
            draw(seed, 6),
        );
        let model = plane(move |Point(x, _, z)| {
            let ids = (0..6).filter(|id| draw((seed, x, z, id), 5) < 2);
            let step = |id| {
                let target = match draw((seed, id, x, z, "target"), size + seed % 2) as i64 {
                    number if number == size as i64 => at(OUTSIDE),
                    number if flaw == 0 => Point(number / 3, 0, number % 3),
                    number => at(number),
                };
                let text = match flaw {
                    1 => id / 2,
                    2 => id + 10 * x,
                    _ => id,
                };
                go(id, text, target)
            };
            ids.map(step).collect()
        });
        let case = Case {
            seed,
            model: &|| model.clone(),
            new_check: Check::new,
            view: |_, point| (3 * point.0 + point.2) as u64,
            key: |action| action.id as u64,
            is_irregular: flaw < 3,
        };
        case.compare()
    });
    let verdicts = BTreeSet::from_iter(verdicts);
    assert_eq!(verdicts.len(), 9, "some verdict never occurs: {verdicts:?}");
}

/// A value that serves as replica, call and message. The seed determines its behavior, and whether `Hash` omits
/// `value`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct Token {
    seed: u64,
    value: u64,
}

impl Hash for Token {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        (self.seed, (self.seed % 3 != 1).then_some(self.value)).hash(hasher);
    }
}

impl Replica for Token {
    type Call = Token;
    type Message = Token;

    fn new(_: usize) -> Self {
        Token { seed: 0, value: 0 }
    }

    fn call(&mut self, token: Token, outbox: &mut Outbox<Token>) {
        outbox.broadcast(token);
    }

    fn receive(&mut self, from: usize, Token { seed, value }: Token, outbox: &mut Outbox<Token>) {
        let choice = draw((seed, self.value, value), 9);
        *self = Token {
            seed,
            value: choice / 3,
        };
        if let value @ 0..2 = choice % 3 {
            outbox.send(from, Token { seed, value });
        }
    }
}

#[test]
fn random_clusters_agree_with_the_reference() {
    let verdicts = seeds(36).flat_map(|seed| {
        let model = || {
            let nodes = 2 + draw(seed, 2) as usize;
            let calls = [0, 1].map(|value| [Token { seed, value }]);
            let clients = [(0, &calls[0][..]), (seed as usize % 2, &calls[1])];
            let mut bounds = ClusterBounds {
                replicas: nodes,
                started: true,
                clients: ClientProgram::of(&clients[..4 - nodes]),
                ..ClusterBounds::default()
            };
            match draw((seed, "fault"), 5) {
                0 => bounds.faults.crashes = 1,
                1 => bounds.faults.losses = 1,
                2 => bounds.faults.duplicates = 1,
                3 => bounds.faults.partitions = 1,
                _ => {}
            }
            replicas::<Token>(bounds)
        };
        let case = Case {
            seed,
            model: &model,
            new_check: Check::cluster,
            view: |cluster, state| {
                cluster
                    .images(state)
                    .fold(0, |view, token| 3 * view + token.value)
            },
            key: |action| draw(format!("{action:?}"), u64::MAX),
            is_irregular: seed % 3 == 1,
        };
        case.compare()
    });
    let verdicts = BTreeSet::from_iter(verdicts);
    assert_eq!(verdicts.len(), 8, "some verdict never occurs: {verdicts:?}");
}
