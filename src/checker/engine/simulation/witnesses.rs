//! Random walks that show that a proof is not vacuous.

use concord_search::counterexample::path::Path;
use concord_search::limits::Clock;
use concord_search::model::{Description, Kind, Verdict};
use concord_search::omission;
use concord_search::walk::{Policy, WalkCoverage};

use super::random_walk::Walker;
use crate::engine::findings::{Finding, Findings};
use crate::engine::report::Strategy;
use crate::engine::vacuity;

const DEPTH: usize = 200;
/// The number of walks that are taken even if the time is up, so that common witnesses do not depend on the load.
const MIN_WALKS: u64 = 8;

/// Walks until the findings have a witness of every `sometimes` property, premise, requested fault and action kind. If
/// the time or the walks end first, returns one that is missing.
pub(in crate::engine) fn find(
    model: &Description<'_>,
    findings: &mut Findings,
    seed: u64,
    max_walks: u64,
    clock: &Clock<'_>,
) -> Option<String> {
    let model = &model.with(|options| options.is_search = true);
    let indices = 0..model.properties.len();
    let mut open = Vec::from_iter(indices.filter(|index| {
        let is_reached = || findings.properties[*index].verdict == Verdict::Reached;
        model.properties[*index].kind == Kind::Sometimes
            && (model.premises.contains(index) || !is_reached())
    }));
    let mut covered = WalkCoverage::new(model.compiled.kinds);
    let limits = Default::default();
    let unlimited = Clock::start(&limits);
    for number in 0.. {
        let unreached = open.iter().find(|index| !model.premises.contains(index));
        let mut omissions = vacuity::unwitnessed(model, &findings.run, &|it| open.contains(&it));
        omission::allow(&mut omissions, &model.schema().allowed);
        let missing = match (unreached, omissions.iter().find(|it| !it.is_allowed)) {
            (Some(index), _) => format!("`{}`", model.properties[*index].doc.name),
            (None, Some(omission)) => format!("the opposite of \"{}\"", omission.message),
            (None, None) => {
                findings.run.omissions = omissions;
                return None;
            }
        };
        if number >= max_walks || number >= MIN_WALKS && clock.stop().is_some() {
            return Some(missing);
        }
        let masks = open
            .iter()
            .map(|index| model.compiled.claims[*index].mask());
        let mask = masks.fold(0, |all, mask| all | mask);
        let walker = Walker {
            model,
            initial: &model.initial(),
            depth: DEPTH,
            settle_steps: None,
            open: mask,
            triggers: 0,
            clock: &unlimited,
        };
        let walk = walker.walk(Policy::new(seed, number, &covered));
        covered.add(&[], &walk.kinds);
        for (kind, count) in model.coverage(&covered.actions) {
            if count > 0 && !findings.run.has_taken(&kind) {
                findings.run.actions.insert(kind, 1);
                findings.run.transitions += 1;
            }
        }
        open.retain(|index| {
            let Some(steps) = walk.found[*index] else {
                return true;
            };
            if !model.premises.contains(index) {
                let path = Path::of_listed(model, &walk.choices[..=steps as usize]);
                let finding = Finding::new(model.properties[*index], Verdict::Reached)
                    .by(Strategy::Simulation);
                findings.properties[*index] = finding.with_path(model, path);
            }
            false
        });
    }
    None
}
