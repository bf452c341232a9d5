//! The long random walks of the CRDT libraries.

use std::error::Error;

use ::loro::{LoroMovableList, LoroTree};
use concord::Check;
use concord::crdt::{Convergence, ConvergenceModel, Delivery, Replicated};
use concord_libraries::glue::editor::{self, Editor, Feature, Kind};
use concord_libraries::glue::{automerge, crdts, loro, yrs};
use serde::Deserialize;

use crate::simulation::{Outcome, Row, Section};

pub const SIMULATED: Section = Section {
    heading: crate::SIMULATED_CRDTS,
    name: "simulated-crdts",
    letter: 'C',
    findings: &[],
    known: &[],
    simulate,
};

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Scenario {
    replicas: usize,
    operations: usize,
    delivery: Order,
    syncs: usize,
    reloads: usize,
    duplicates: usize,
    #[serde(skip)]
    features: Vec<Feature>,
}

#[derive(Clone, Copy, Default, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Order {
    #[default]
    Causal,
    PerSender,
    Any,
}

impl Scenario {
    fn check<R: Replicated + 'static>(&self, check: Convergence<R>) -> Check<ConvergenceModel> {
        let delivery = match self.delivery {
            Order::Causal => Delivery::Causal,
            Order::PerSender => Delivery::PerSender,
            Order::Any => Delivery::Any,
        };
        let check = check
            .delivery(delivery)
            .replicas(self.replicas)
            .duplicates(self.duplicates);
        let check = check.walk_operations(self.operations);
        if self.features.contains(&Feature::Unicode) {
            check.unicode().into()
        } else {
            check.into()
        }
    }

    fn editor<E: Editor>(&self, root: Kind) -> Check<ConvergenceModel> {
        self.check(editor::check::<E>(
            root,
            &self.features,
            self.syncs,
            self.reloads,
        ))
    }
}

fn simulate(row: &Row, threads: usize) -> Result<Outcome, Box<dyn Error>> {
    let mut scenario: Scenario = toml::from_str(&row.scenario())?;
    scenario.features = row.options()?;
    let library = row.library.split(' ').next().unwrap_or_default();
    let data_type = row.name.split(',').next().unwrap_or_default();
    let check = check(library, data_type, &scenario).ok_or("unknown library or type")?;
    Outcome::new(&check.threads(threads).simulate(row.walks()), &[])
}

fn check(library: &str, data_type: &str, scenario: &Scenario) -> Option<Check<ConvergenceModel>> {
    let Scenario { syncs, reloads, .. } = *scenario;
    let root = match data_type {
        "plain text" => Some(Kind::Text),
        "nested list" => Some(Kind::List),
        "nested map" => Some(Kind::Map),
        _ => None,
    };
    Some(match (library, data_type) {
        ("yrs", "text") => scenario.check(yrs::text(syncs, reloads)),
        ("yrs", _) => scenario.editor::<editor::yrs::Document>(root?),
        ("automerge", "text") => scenario.check(automerge::text(syncs, reloads)),
        ("automerge", "text with marks") => scenario.check(automerge::rich_text(syncs, reloads)),
        ("automerge", "list with counters") => scenario.check(automerge::list(syncs, reloads)),
        ("automerge", _) => scenario.editor::<editor::automerge::Document>(root?),
        ("loro", "text") => scenario.check(loro::text(syncs, reloads)),
        ("loro", "text with marks") => scenario.check(loro::undoable::<loro::MarkedText>(
            &scenario.features,
            syncs,
        )),
        ("loro", "movable list") => {
            scenario.check(loro::undoable::<LoroMovableList>(&scenario.features, syncs))
        }
        ("loro", "tree") => scenario.check(loro::undoable::<LoroTree>(&scenario.features, syncs)),
        ("loro", _) => scenario.editor::<editor::loro::Document>(root?),
        ("crdts", "`Orswot`") => scenario.check(crdts::set(syncs)),
        ("crdts", "`MVReg`") => scenario.check(crdts::register(syncs)),
        ("crdts", "`Map` of `Orswot`") => scenario.check(crdts::sets(syncs)),
        ("crdts", "`List`") => scenario.check(crdts::list()),
        _ => return None,
    })
}
