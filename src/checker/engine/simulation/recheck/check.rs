//! Replays and rechecks a counterexample on the model of a [`Check`](crate::Check).

use std::sync::Arc;

use concord_search::counterexample::format::Counterexample;
use concord_search::counterexample::rerun::{Reproduction, Rerun};
use concord_search::diagnostics::Diagnosis;
use concord_search::limits::Limits;
use concord_search::model::{Description, DynModel, Options, Settings};

use super::{Rechecker, Suspect};
use crate::engine::plan::OVERTAKEN;
use crate::engine::plan::stages::OpenBound;
use crate::engine::simulation::recording;

pub(crate) fn rerun(
    model: Arc<dyn DynModel>,
    options: Options,
    recorded: &Counterexample,
    limits: &Limits,
) -> Rerun {
    let mut model = Description::new(model, options);
    // A check changes these bounds by itself.
    let mut automatic = Vec::from_iter(model.deepening().iter().map(|it| it.bound));
    automatic.extend(OpenBound::of(&model).map(|it| it.name));
    automatic.push(OVERTAKEN);
    let mut settings = Settings::default();
    let mut larger = Vec::new();
    for (name, saved) in &recorded.bounds {
        let current = model.schema().bounds.get(name).and_then(|it| it.as_u64());
        let Some(saved) = saved.as_u64().filter(|saved| Some(*saved) != current) else {
            continue;
        };
        if automatic.contains(&name.as_str()) {
            settings.bounds.push((name.clone(), saved));
        } else if current.is_some_and(|current| current < saved) {
            larger.push((name.clone(), saved));
        }
    }
    // A rejected bound leaves the model as it was.
    let _ = model.configure(&settings);
    let replay = replay(&model.with(|_| ()), recorded).unwrap_or_else(Reproduction::unusable);
    Suspect::rerun(recorded, replay, &mut |suspects| {
        // A smaller bound, and not a fix, may have ruled out a step. A simulation applies the saved bounds itself.
        if !suspects[0].has_replayed && !recorded.is_simulated() {
            settings.bounds.append(&mut larger);
            let _ = model.configure(&settings);
        }
        Rechecker::new(limits, 1).run(&model.with(|_| ()), suspects)
    })
}

fn replay(model: &Description<'_>, recorded: &Counterexample) -> Result<Reproduction, String> {
    let model = if recorded.is_simulated() {
        &recording::replayed(model, recorded)?
    } else {
        model
    };
    let reproduction = crate::engine::reproduce(&model.guarded(), recorded, None);
    Diagnosis::of([model])
        .audit(&Limits::default())
        .map_err(|error| error.to_string())?;
    Ok(reproduction)
}
