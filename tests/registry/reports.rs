//! Runs `concord check` and renders `reports/` from the shared outcomes, so that no model is searched again.

use std::ffi::OsString;
use std::path::Path;
use std::{env, io};

use concord::cli::{Console, exit, run};
use concord::models::SYSTEMS;
use concord_checker::engine::{Backend, Run};
use concord_checker::registry::{Budget, Claimed, Property, Subject, System, Variant};
use concord_reports::Reports;
use concord_search::counterexample::explanation::{Explanation, Saved};
use concord_search::counterexample::format::Counterexample;
use concord_search::counterexample::rerun::{Explains, Rerun};
use concord_search::error::SearchError;
use concord_search::limits::{Limits, Observer};
use concord_search::model::Bounds;

use crate::runs::{check, checked, limits};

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

/// Returns the shared outcome of a run.
fn outcome(subject: &dyn Subject, variant: Option<&str>, limits: &Limits) -> Run {
    let mut runs = SYSTEMS.iter().flat_map(checked);
    match runs.find(|run| run.subject.name() == subject.name() && run.variant == variant) {
        Some(run) => run.outcome.clone(),
        // Only the full suite shares every run.
        None => check(subject, variant, limits),
    }
}

/// A model whose search returns the outcome from [`checked`].
struct Cached(Box<dyn Subject>);

impl Subject for Cached {
    fn search(
        &self,
        variant: Option<&str>,
        budget: Budget,
        limits: &Limits,
        _: &Backend,
        _: &dyn Observer,
    ) -> Result<Run, SearchError> {
        assert_eq!(budget, Budget::Quick);
        Ok(outcome(&*self.0, variant, limits))
    }

    fn name(&self) -> &'static str {
        self.0.name()
    }

    fn summary(&self) -> &'static str {
        self.0.summary()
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

    fn rerun(
        &self,
        files: &[&Saved],
        recheck: Option<&Limits>,
        explains: Option<Explains>,
    ) -> Result<Vec<Rerun>, SearchError> {
        self.0.rerun(files, recheck, explains)
    }

    fn explain(&self, found: &Counterexample) -> Option<Explanation> {
        self.0.explain(found)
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
fn check_passes_all_built_in_models_at_full_size() {
    assert_succeeds(&["check"]);
}

/// With `INSTA_UPDATE=always`, this test writes the reports, as others write their snapshots.
#[test]
#[ignore = "long"]
fn stored_reports_are_up_to_date_at_full_size() -> anyhow::Result<()> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("reports");
    let reports = Reports::new(SYSTEMS, |subject, variant| {
        outcome(subject, variant, &limits(2))
    });
    if env::var("INSTA_UPDATE").is_ok_and(|value| value == "always") {
        reports.write(&folder)?;
    }
    reports.compare(&folder)
}
