//! Runs `concord check` and `concord report --check` on the shared outcomes, so that no model is searched again.

use std::ffi::OsString;
use std::io;

use concord::cli::{Console, exit, run};
use concord::models::SYSTEMS;
use concord_checker::engine::Outcome;
use concord_checker::graph::Drawing;
use concord_checker::registry::{Budget, Claimed, Property, Subject, System, Variant};
use concord_search::counterexample::explanation::Explanation;
use concord_search::counterexample::format::Counterexample;
use concord_search::counterexample::rerun::{Rerun, Trial};
use concord_search::limits::{Limits, Observer};
use concord_search::model::Bounds;
use concord_search::model::baseline::Peer;
use serde_json::Value;

use crate::runs::{check, checked};

/// The built-in systems, with every model wrapped in [`Cached`].
const CACHED: [System; SYSTEMS.len()] = [
    cached::<0>(),
    cached::<1>(),
    cached::<2>(),
    cached::<3>(),
    cached::<4>(),
    cached::<5>(),
];

const fn cached<const INDEX: usize>() -> System {
    System {
        models: || {
            let models = (SYSTEMS[INDEX].models)().into_iter();
            models.map(|model| Box::new(Cached(model)) as _).collect()
        },
        ..SYSTEMS[INDEX]
    }
}

/// A model whose `check` returns the outcome from [`checked`].
struct Cached(Box<dyn Subject>);

#[allow(deprecated, reason = "the trait requires these methods")]
impl Subject for Cached {
    fn check(
        &self,
        variant: Option<&str>,
        budget: Budget,
        limits: &Limits,
        _: &dyn Observer,
    ) -> Outcome {
        assert_eq!(budget, Budget::Quick);
        let mut runs = SYSTEMS.iter().flat_map(checked);
        let run = runs.find(|run| run.subject.name() == self.name() && run.variant == variant);
        match run {
            Some(run) => run.outcome.clone(),
            // Only the full suite shares every run.
            None => check(&*self.0, variant, limits),
        }
    }

    fn name(&self) -> &'static str {
        self.0.name()
    }

    fn bounds(&self, budget: Budget) -> Bounds {
        self.0.bounds(budget)
    }

    fn properties(&self) -> &[Property] {
        self.0.properties()
    }

    fn faults(&self) -> &[Variant] {
        self.0.faults()
    }

    fn claims(&self, variant: Option<&str>, budget: Budget) -> Vec<Claimed> {
        self.0.claims(variant, budget)
    }

    fn rerun(&self, recorded: &Counterexample) -> Rerun {
        self.0.rerun(recorded)
    }

    fn explain(&self, found: &Counterexample) -> Option<Explanation> {
        self.0.explain(found)
    }

    fn trial(&self, variant: Option<&str>, budget: Budget, steps: &[Value]) -> Trial {
        self.0.trial(variant, budget, steps)
    }

    fn explore(&self, variant: Option<&str>, budget: Budget, address: &str) -> io::Result<()> {
        self.0.explore(variant, budget, address)
    }

    fn graph(&self, variant: Option<&str>, budget: Budget, max_states: usize) -> Drawing {
        self.0.graph(variant, budget, max_states)
    }

    fn peer(&self, variant: Option<&str>, budget: Budget) -> Peer {
        self.0.peer(variant, budget)
    }

    fn peer_depth_first(&self, variant: Option<&str>, budget: Budget) -> Peer {
        self.0.peer_depth_first(variant, budget)
    }
}

#[track_caller]
fn assert_succeeds(arguments: &[&str]) {
    let mut output = Vec::new();
    let mut errors = Vec::new();
    let mut console = Console {
        input: &mut io::empty(),
        output: &mut output,
        errors: &mut errors,
        width: None,
        interrupt: Default::default(),
        owns_process: false,
    };
    let arguments = ["concord"].iter().chain(arguments).map(OsString::from);
    let code = run(&CACHED, arguments, &mut console);
    output.extend(errors);
    assert_eq!(code, exit::HOLDS, "{}", String::from_utf8_lossy(&output));
}

#[test]
#[ignore = "long"]
fn check_passes_all_built_in_models() {
    assert_succeeds(&["check"]);
}

#[test]
#[ignore = "long"]
fn stored_reports_are_up_to_date() {
    let reports = concat!(env!("CARGO_MANIFEST_DIR"), "/reports");
    assert_succeeds(&["report", "--check", "--out", reports]);
}
