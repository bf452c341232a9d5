//! Replays and rechecks a counterexample on the model of a [`Check`](crate::Check).

use std::sync::Arc;

use concord_search::counterexample::explanation::Saved;
use concord_search::counterexample::format::Counterexample;
use concord_search::counterexample::rerun::{self, Rerun};
use concord_search::diagnostics::Diagnosis;
use concord_search::limits::Limits;
use concord_search::model::{DEPTH, Description, DynModel, Options, Settings};
use concord_search::simulator::REVERSED_IDS;

use super::{Rechecker, has_search_left, recheck};
use crate::engine::plan::OVERTAKEN;
use crate::engine::plan::id_order::other_order;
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
    automatic.extend(OpenBound::of(&model, &[]).map(|it| it.name));
    automatic.extend([OVERTAKEN, REVERSED_IDS]);
    let mut settings = Settings::default();
    match model.schema().schedule_of(&recorded.bounds) {
        Ok(bounds) => settings.bounds = bounds,
        Err(why) => return Rerun::unusable(why),
    }
    let mut larger = Vec::new();
    for (name, saved) in &recorded.bounds {
        let current = model.schema().bounds.get(name).and_then(|it| it.as_u64());
        let Some(saved) = saved.as_u64().filter(|saved| Some(*saved) != current) else {
            continue;
        };
        if automatic.contains(&name.as_str()) || name == DEPTH && current.is_none() {
            settings.bounds.push((name.clone(), saved));
        } else if current.is_some_and(|current| current < saved) {
            larger.push((name.clone(), saved));
        }
    }
    // A rejected bound leaves the model as it was.
    let _ = model.configure(&settings);
    let mut reruns = [replay(&model.with(|_| ()), recorded).unwrap_or_else(Rerun::unusable)];
    let saved = Saved::from(recorded.clone());
    let rechecked = recheck(&[&saved], &mut reruns, &mut |cases| {
        // A smaller bound, and not a fix, may have ruled out a step. A simulation applies the saved bounds itself.
        if !cases[0].has_replayed && !recorded.is_simulated() {
            settings.bounds.append(&mut larger);
            let _ = model.configure(&settings);
        }
        let rechecker = Rechecker::new(limits, 1);
        rechecker.run(&model.with(|_| ()), cases);
        if let Some((name, value)) = other_order(&model).filter(|_| has_search_left(cases)) {
            settings.bounds.push((name.to_owned(), value));
            let _ = model.configure(&settings);
            rechecker.run(&model.with(|_| ()), cases);
        }
    });
    if let Err(error) = rechecked {
        return Rerun::unusable(error.to_string());
    }
    let [rerun] = reruns;
    let Some(why) = rerun.inconclusive else {
        return rerun;
    };
    // A test that reads only the verdict must not take this for a fix.
    let mut unusable = Rerun::unusable(format!(
        "the search for other steps was inconclusive: {why}"
    ));
    unusable.inconclusive = Some(why);
    unusable
}

fn replay(model: &Description<'_>, recorded: &Counterexample) -> Result<Rerun, String> {
    let model = if recorded.is_simulated() {
        &recording::replayed(model, recorded)?
    } else {
        model
    };
    // The counterexample may also be the prefix of a log that the model has refused.
    #[cfg(feature = "logs")]
    let explains = Some(concord_logs::conformance::is_explained as _);
    #[cfg(not(feature = "logs"))]
    let explains = None;
    let rerun = rerun::replay(&model.guarded(), recorded, None, explains);
    Diagnosis::of([model])
        .audit(&Limits::default())
        .map_err(|error| error.to_string())?;
    Ok(rerun)
}
