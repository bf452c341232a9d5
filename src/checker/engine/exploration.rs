//! Chooses the search strategy for a model (memoized, depth-first lookahead or plain), and runs it on a backend.

use std::panic::resume_unwind;
use std::time::Instant;

#[cfg(feature = "distributed")]
use concord_distributed as distributed;
use concord_search::bfs::{Explored, SearchContext};
use concord_search::digest::digest;
use concord_search::disk::{Identity, Reloading};
use concord_search::engine::Engine;
use concord_search::error::SearchError;
use concord_search::frontier::Detail;
use concord_search::limits::{Notice, Stop};
use concord_search::liveness::Answer;
use concord_search::lookahead::{self, Attempt, Speculation};
use concord_search::memo::ReloadedRows;
use concord_search::model::Description;
use concord_search::signature::Signer;
use concord_search::{bfs, disk, liveness};

use super::backend::Backend;
use super::findings::Job;
use super::slow_property;

/// The checkpoint subdirectory of the unmemoized fallback search, whose fingerprints differ from the memoized search's.
const UNMEMOIZED: &str = "unmemoized";

/// The liveness results, in property order, and the explored state space.
type Searched = Result<(Vec<Answer>, Explored), SearchError>;

/// Explores the state space in memory, on disk or across processes, with memoization if the model supports it.
pub(super) fn explore(
    model: &Description<'_>,
    job: Job<'_>,
    backend: &Backend,
    setting: &SearchContext<'_>,
    speculation: &Speculation,
) -> Searched {
    let exploration = Exploration {
        model,
        job,
        setting,
        detail: match model.has_liveness {
            true => Detail::Graph,
            false => Detail::NewStates,
        },
    };
    let start = Instant::now();
    let rows = model.memoized(setting.pool, exploration.detail);
    let (answers, mut explored) = match (rows.map(ReloadedRows::new), backend) {
        (Some(rows), Backend::Memory) => exploration.memoized(rows, backend),
        (Some(rows), _) => exploration.while_tables_fit(rows, backend),
        (None, Backend::Memory) => exploration.looking_ahead(speculation),
        (None, _) => exploration.unmemoized(backend),
    }?;
    if let Backend::Memory = backend
        && let Some(hint) =
            slow_property::hint(model, &explored, start.elapsed(), setting.pool.threads())
    {
        setting.tell(Notice::Hint(hint), &mut explored);
    }
    Ok((answers, explored))
}

struct Exploration<'a> {
    model: &'a Description<'a>,
    job: Job<'a>,
    setting: &'a SearchContext<'a>,
    detail: Detail,
}

impl Exploration<'_> {
    fn unmemoized(&self, backend: &Backend) -> Searched {
        let engine = Engine::new(self.model, self.setting.pool);
        self.run(engine.frontier(self.detail), &|| engine.signer(), backend)
    }

    fn memoized(&self, rows: ReloadedRows<'_>, backend: &Backend) -> Searched {
        let signer = || {
            let signer = self.model.memoized_signer();
            signer.expect("the search is memoized too")
        };
        self.run(Box::new(rows), &signer, backend)
    }

    /// Searches in memory with the lookahead or, failing that, without it.
    fn looking_ahead(&self, speculation: &Speculation) -> Searched {
        let panic = match lookahead::attempt(self.model, self.setting, speculation) {
            Attempt::Finished(explored) => return Ok((Vec::new(), *explored)),
            Attempt::Declined => None,
            Attempt::Panicked(panic) => Some(panic),
        };
        let (answers, explored) = self.unmemoized(&Backend::Memory)?;
        match panic {
            // No state lies beyond a complete search, so the failure counts although it has not recurred.
            Some(panic) if explored.complete => resume_unwind(panic),
            _ => Ok((answers, explored)),
        }
    }

    /// Runs the memoized search. Its tables cannot spill to disk, so if they outgrow the memory, restarts without them.
    fn while_tables_fit(&self, rows: ReloadedRows<'_>, backend: &Backend) -> Searched {
        let (setting, fallback) = (self.setting, backend.below(UNMEMOIZED));
        if self.has_begun(&fallback)? {
            return self.unmemoized(&fallback);
        }
        // The allocator may not return the tables' memory, so the second search needs some room beside them.
        setting.clock.memory().hold_reserve();
        let result = self.memoized(rows, backend);
        let needs_reserve = setting.clock.memory().release_reserve();
        let (answers, mut first) = result?;
        let stops = answers.iter().filter_map(|it| it.as_ref().err());
        let is_short = stops.chain(&first.stop).any(|stop| *stop == Stop::Memory);
        if !backend.any(is_short && needs_reserve)? {
            return Ok((answers, first));
        }
        first.edges = None;
        setting.tell(Notice::MemoizationGivenUp, &mut first);
        let (answers, mut second) = self.unmemoized(&fallback)?;
        first.notices.append(&mut second.notices);
        if second.stop.is_some() && second.states() < first.states() {
            // The first search may have found violations that the second did not reach.
            (first.stop, first.complete) = (second.stop, false);
            return Ok((Vec::new(), first));
        }
        second.notices = first.notices;
        Ok((answers, second))
    }

    /// Returns whether the backend has a checkpoint of this search.
    fn has_begun(&self, backend: &Backend) -> Result<bool, SearchError> {
        let identity = identity(self.model, self.job);
        match backend {
            Backend::Memory => Ok(false),
            Backend::Disk(disk) => Ok(disk::has_begun(disk, &identity)),
            #[cfg(feature = "distributed")]
            Backend::Distributed(process) => {
                distributed::has_begun(process, self.setting, &identity)
            }
        }
    }

    fn run<'s>(
        &self,
        mut states: Box<dyn Reloading + '_>,
        signer: &dyn Fn() -> Box<dyn Signer + 's>,
        backend: &Backend,
    ) -> Searched {
        let Exploration {
            model,
            job,
            setting,
            ..
        } = *self;
        let is_liveness = |at: &usize| model.properties[*at].kind.is_liveness();
        let questions = (0..model.properties.len()).filter(is_liveness);
        let questions: Vec<_> = questions.map(|at| model.liveness(at)).collect();
        let mut explored = match backend {
            Backend::Memory => bfs::explore(states.frontier(), setting, None),
            Backend::Disk(disk) => {
                let identity = identity(model, job);
                disk::explore(&mut *states, &mut *signer(), setting, disk, &identity)?
            }
            #[cfg(feature = "distributed")]
            Backend::Distributed(process) => {
                let (states, identity) = (&mut *states, identity(model, job));
                return distributed::search(
                    states,
                    &mut *signer(),
                    setting,
                    &questions,
                    process,
                    identity,
                );
            }
        };
        drop(states);
        if let Some(answers) = &mut explored.early_answers {
            return Ok((std::mem::take(answers), explored));
        }
        // A partial graph may contain a violation too, but only the state limit and the bound on the depth cut it
        // reproducibly.
        let is_reproducible = explored.complete
            || explored.stop == Some(Stop::States)
            || explored.ends_at(model.schema().depth);
        let answers = match explored.edges.is_some() && is_reproducible {
            true => liveness::violations(&explored, &questions, setting.clock, setting.pool),
            false => Vec::new(),
        };
        Ok((answers, explored))
    }
}

/// Returns the identity that a checkpoint or another process must share with this search.
fn identity(model: &Description<'_>, job: Job<'_>) -> Identity {
    let (mut first, reduced) = (Vec::new(), |state| {
        model.representative(&state).unwrap_or(state)
    });
    for state in model.initial() {
        let successors = model.enabled(&state).map(|(_, next)| reduced(next));
        first.extend(successors.map(|next| next.cached_hash()));
        first.extend([state.cached_hash(), reduced(state).cached_hash()]);
    }
    let properties = model.properties.iter();
    let properties = properties.map(|p| (p.doc.name, p.kind, model.fair_kinds(p)));
    Identity {
        model: format!("{}@{}", job.model, job.origin().variant),
        bounds: model.schema().bounds.clone().into(),
        digest: digest(&(Vec::from_iter(properties), &model.kinds.declared, first)),
        trusts_hash: model.options.trusts_hash,
        name: model.schema().name.clone(),
        hashing: model.options.hashing,
        is_exact: model.options.is_exact,
        process: None,
    }
}
