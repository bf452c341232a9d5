//! Tests of the registry, on a system of one small model.

#![allow(clippy::unwrap_used, reason = "a test that panics says what is wrong")]

use std::io;

use concord_search::counterexample::format::Counterexample;
use concord_search::counterexample::rerun::RerunVerdict;
use concord_search::counterexample::walk::walk;
use concord_search::limits::Limits;
use concord_search::model::baseline::Traversal;
use concord_search::model::{Bounds, Checkable, Claim, Fairness, Goal, Stated, Verdict, claims};
use serde::{Deserialize, Serialize};
use serde_json::json;
use stateright::Model;

use super::{
    Budget, DECLARED, Listing, Named, NotExpressible, Status, Subject as _, System, VariantOf,
    baseline, model_with, names, resolve,
};
use crate::Check;
use crate::engine::Judgement;

const SYSTEMS: &[System] = &[System {
    name: "lamp",
    summary: "A lamp with a switch",
    models: || vec![Box::new(lamp(None))],
    replay: |_, _| Err(io::Error::other("a lamp leaves no trace")),
    not_expressible: &[NotExpressible {
        id: "L-9",
        reason: "Heat is not modelled",
    }],
}];

fn lamp(panics: Option<Panics>) -> Named {
    let check = move |budget| {
        let lamp = Lamp {
            is_fair: true,
            burns: false,
            panics,
            lamps: match budget {
                Budget::Quick => 1,
                Budget::Full => 2,
            },
        };
        Check::declared(lamp).documented(Lamp::stated)
    };
    let unfair = VariantOf::mutant(
        "unfair",
        &["lit_in_the_end"],
        "Nobody need ever push the switch.",
        |lamp: &mut Lamp| lamp.is_fair = false,
    );
    let burning = VariantOf::upstream(
        "burning",
        &["L-1", "L-2"],
        &["never_burnt"],
        Status::Fixed,
        "Pushing three times burns the lamp.",
        |lamp: &mut Lamp| lamp.burns = true,
    );
    model_with("lamp/switched", check, vec![unfair, burning])
}

struct Lamp {
    is_fair: bool,
    burns: bool,
    panics: Option<Panics>,
    lamps: usize,
}

/// The part of the test model that panics once a lamp is lit.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Panics {
    Push,
    Predicate,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize)]
enum Light {
    Off,
    On,
    Burnt,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Action {
    Push(usize),
    Wait,
}

impl Model for Lamp {
    type State = Vec<Light>;
    type Action = Action;

    fn init_states(&self) -> Vec<Vec<Light>> {
        vec![vec![Light::Off; self.lamps]]
    }

    fn actions(&self, _: &Vec<Light>, actions: &mut Vec<Action>) {
        actions.extend((0..self.lamps).map(Action::Push));
        actions.push(Action::Wait);
    }

    fn next_state(&self, state: &Vec<Light>, action: Action) -> Option<Vec<Light>> {
        let mut next = state.clone();
        if let Action::Push(lamp) = action {
            next[lamp] = match state[lamp] {
                Light::Off => Light::On,
                Light::On if self.burns => Light::Burnt,
                Light::On if self.panics == Some(Panics::Push) => panic!("the switch sticks"),
                Light::On => Light::Off,
                Light::Burnt => return None,
            };
        }
        Some(next)
    }
}

impl Checkable for Lamp {
    fn bounds(&self) -> Bounds {
        Bounds::from_iter([("lamps".to_owned(), self.lamps.into())])
    }

    fn kinds(&self) -> Vec<&'static str> {
        vec!["push", "wait"]
    }

    fn kind_of(&self, action: &Action) -> &'static str {
        match action {
            Action::Push(_) => "push",
            Action::Wait => "wait",
        }
    }

    fn instance_of(&self, action: &Action) -> u64 {
        match action {
            Action::Push(lamp) => *lamp as u64,
            Action::Wait => 0,
        }
    }

    fn describe(&self, action: &Action) -> String {
        format!("{action:?}")
    }

    fn claims(&self) -> Vec<Claim<Self>> {
        let mut claims = claims(self.stated());
        // Only the variant that burns out has this property.
        claims.retain(|claim| self.burns || claim.name != "never_burnt");
        claims
    }
}

impl Lamp {
    fn stated(&self) -> Vec<Stated<Self>> {
        let off = |_: &Lamp, state: &Vec<Light>| state[0] == Light::Off;
        let lit = |_: &Lamp, state: &Vec<Light>| state[0] != Light::Off;
        let claim = |name, goal, weak| Claim {
            name,
            goal,
            fairness: Fairness { weak, strong: &[] },
        };
        let weak: &[&str] = if self.is_fair { &["push"] } else { &[] };
        let whole = |_: &Lamp, state: &Vec<Light>| !state.contains(&Light::Burnt);
        let mut claims = vec![
            claim("lit_in_the_end", Goal::LeadsTo(off, lit), weak)
                .stated("A lamp that is off is lit again.")
                .id("LMP-L1")
                .witness("off"),
            claim("off", Goal::Sometimes(off), &[]).stated("A lamp can be off."),
            claim("never_burnt", Goal::Always(whole), &[])
                .stated("A lamp does not burn out.")
                .id("LMP-S1"),
        ];
        if self.panics == Some(Panics::Predicate) {
            let seen = |_: &Lamp, state: &Vec<Light>| {
                assert_eq!(state[0], Light::Off, "the light blinds");
                true
            };
            claims.push(
                claim("seen", Goal::LeadsTo(seen, seen), &[]).stated("The lamp can be looked at."),
            );
        }
        claims
    }
}

fn check(variant: Option<&str>) -> crate::engine::Run {
    lamp(None).check(variant, Budget::Quick, &Limits::default(), &())
}

fn replay(model: &Named, found: &Counterexample) -> RerunVerdict {
    model.rerun(&[&found.clone().into()], None, None).unwrap()[0].verdict
}

#[test]
fn correct_model_passes_and_variants_are_caught() {
    for variant in [None, Some("unfair"), Some("burning")] {
        let run = check(variant);
        assert_eq!(run.judgement(), Judgement::Pass, "{run:?}");
        assert_eq!(run.variant, variant.unwrap_or("correct"));
        assert_eq!((&*run.system, &*run.model), ("lamp", "lamp/switched"));
    }
    assert_eq!(check(Some("burning")).name(), "lamp/switched@burning");
}

#[test]
fn counterexamples_reproduce_and_are_harmless_on_the_correct_model() {
    for variant in ["unfair", "burning"] {
        let outcome = check(Some(variant));
        let [found] = &outcome.counterexamples[..] else {
            panic!("{outcome:?}")
        };
        assert_eq!(replay(&lamp(None), found), RerunVerdict::Confirmed);
        let violations = |variant| {
            let model = lamp(None).state_space(variant, Budget::Quick).unwrap();
            walk(&model, 0, &found.actions()).unwrap().violations
        };
        assert_eq!(violations(None), []);
        assert_ne!(violations(Some(variant)), []);
    }
}

#[test]
fn counterexample_reruns_under_its_recorded_bounds() {
    let mut found = check(Some("unfair")).counterexamples.remove(0);
    let full = lamp(None).check(Some("unfair"), Budget::Full, &Limits::default(), &());
    let full = &full.counterexamples[0];
    assert_eq!(replay(&lamp(None), full), RerunVerdict::Confirmed);
    found.bounds.insert("lamps".to_owned(), 3.into());
    assert_eq!(replay(&lamp(None), &found), RerunVerdict::Unusable);
    found.variant = "unheard_of".to_owned();
    assert_eq!(replay(&lamp(None), &found), RerunVerdict::Unusable);
}

#[test]
fn panic_is_a_counterexample_and_does_not_abort_other_runs() {
    let panicking = [Panics::Push, Panics::Predicate].map(|panics| lamp(Some(panics)));
    let expected = [(2, "the switch sticks"), (1, "the light blinds")];
    for (model, (steps, message)) in panicking.into_iter().zip(expected) {
        let outcome = model.check(None, Budget::Quick, &Limits::default(), &());
        assert_eq!(outcome.judgement(), Judgement::Fail, "{outcome:?}");
        assert_eq!(outcome.properties[0].name, "lit_in_the_end");
        assert_eq!(outcome.properties[0].verdict, Verdict::Unknown);
        let [found] = &outcome.counterexamples[..] else {
            panic!("{outcome:?}")
        };
        assert_eq!(found.steps.len(), steps);
        assert!(found.steps[steps - 1].text.contains(message), "{found:?}");
        assert_eq!(replay(&model, found), RerunVerdict::Confirmed);
    }
}

#[test]
fn stateright_baseline_finds_the_same_states() {
    let model = lamp(None).state_space(None, Budget::Full).unwrap();
    let peer = baseline(model, Traversal::BreadthFirst { threads: 1 });
    let run = lamp(None).check(None, Budget::Full, &Limits::default(), &());
    assert_eq!(peer.states, run.states);
    assert_eq!(peer.verdicts["off"], Verdict::Reached);
}

#[test]
fn listing_json_matches_the_schema() {
    let listing = serde_json::to_value(Listing::of(SYSTEMS, DECLARED)).unwrap();
    let expected = json!({"schema": "concord.list/1", "systems": [{
        "name": "lamp",
        "models": [{
            "name": "lamp/switched",
            "bounds": {"quick": {"lamps": 1}, "full": {"lamps": 2}},
            "properties": [
                {"name": "lit_in_the_end", "id": "LMP-L1", "kind": "leads_to",
                 "fairness": {"weak": ["push"], "strong": []},
                 "statement": "A lamp that is off is lit again.",
                 "killed_by": ["unfair"], "witness": "off"},
                {"name": "off", "id": null, "kind": "sometimes", "fairness": null,
                 "statement": "A lamp can be off.", "killed_by": [], "witness": null},
                {"name": "never_burnt", "id": "LMP-S1", "kind": "always", "fairness": null,
                 "statement": "A lamp does not burn out.",
                 "killed_by": ["burning"], "witness": null},
            ],
            "faults": [
                {"name": "unfair", "ids": [], "violates": ["lit_in_the_end"], "origin": "mutant",
                 "status": null, "statement": "Nobody need ever push the switch."},
                {"name": "burning", "ids": ["L-1", "L-2"], "violates": ["never_burnt"],
                 "origin": "upstream", "status": "fixed",
                 "statement": "Pushing three times burns the lamp."},
            ],
        }],
        "not_expressible": [{"id": "L-9", "reason": "Heat is not modelled"}],
    }]});
    assert_eq!(listing, expected);
}

#[test]
fn names_select_systems_models_and_variants() {
    let every = [
        "lamp",
        "lamp/switched",
        "lamp/switched@unfair",
        "lamp/switched@burning",
    ];
    assert_eq!(names(SYSTEMS, DECLARED), every);
    let cases: [(&str, Option<&[Option<&str>]>); 8] = [
        ("lamp", Some(&[None, Some("unfair"), Some("burning")])),
        (
            "lamp/switched",
            Some(&[None, Some("unfair"), Some("burning")]),
        ),
        ("lamp/switched@burning", Some(&[Some("burning")])),
        ("lamp/switched@correct", Some(&[None])),
        ("lamp/switched@other", None),
        ("lamp@burning", None),
        ("lamps", None),
        ("", None),
    ];
    for (name, variants) in cases {
        let targets = resolve(SYSTEMS, DECLARED, name);
        let found = targets.as_ref().map(|targets| &targets[0].variants[..]);
        assert_eq!(found, variants, "{name}");
    }
}

#[test]
#[should_panic(expected = "lamp/switched has no variant unheard_of")]
fn unknown_variant_panics() {
    check(Some("unheard_of"));
}
