//! A digest of a model's state graph, in 16 hex digits.

use concord_search::bfs::{SearchContext, explore};
use concord_search::digest::first_digits;
use concord_search::engine::Engine;
use concord_search::frontier::{Detail, Frontier, Steps};
use concord_search::identifier::restarting;
use concord_search::limits::{Clock, Limits};
use concord_search::model::Description;
use concord_search::pool::ThreadPool;
use sha2::{Digest as _, Sha256};

/// Returns a digest of the state graph: the kind and target of every transition in breadth-first order, and the first
/// state that decides each safety property.
///
/// It depends neither on the platform nor on how states are represented, so it changes only with the model's meaning.
pub fn shape(model: &Description<'_>) -> String {
    restarting(|| search(model))
}

fn search(model: &Description<'_>) -> String {
    let limits = Limits::default();
    let clock = Clock::start(&limits);
    let mut sum = Sum::default();
    let setting = SearchContext {
        compiled: &model.compiled,
        max_depth: None,
        notes: &model.notes,
        identifier: &model.states,
        enough: &[],
        fails_fast: false,
        stops_at_once: false,
        on_found: &|_, _| {},
        ends_early: &|_, _| false,
        limits: &limits,
        clock: &clock,
        observer: &(),
        pool: ThreadPool::ALONE,
    };
    let mut note = |steps: &Steps, row| sum.add(steps, row);
    let mut run = |frontier: &mut dyn Frontier| explore(frontier, &setting, Some(&mut note));
    let explored = match model.memoized(setting.pool, Detail::Graph) {
        Some(mut rows) => run(&mut rows),
        None => run(Engine::new(model, setting.pool)
            .frontier(Detail::Graph)
            .frontier()),
    };
    for kind in &model.kinds.declared {
        sum.0.update(kind);
    }
    for (found, property) in explored.found.iter().zip(&model.properties) {
        let found = found.filter(|_| !property.kind.is_liveness());
        sum.0.update(found.unwrap_or(u32::MAX).to_le_bytes());
    }
    first_digits(&sum.0.finalize())
}

#[derive(Default)]
struct Sum(Sha256);

impl Sum {
    fn add(&mut self, steps: &Steps, row: std::ops::Range<usize>) {
        self.0.update((row.len() as u32).to_le_bytes());
        for at in row {
            self.0.update(steps.kinds[at].to_le_bytes());
            self.0.update(steps.targets[at].to_le_bytes());
        }
    }
}
