//! One search of a model, by concord's public API or by stateright.

use std::str::FromStr;

use concord::Check;
use concord::advanced::Disk;
use concord_checker::engine::{Backend, Judgement};
use concord_checker::registry::{Budget, DECLARED, Reduction, Subject, baseline, resolve};
use concord_search::limits::Limits;
use concord_search::model::Searchable;
use concord_search::model::baseline::Traversal;
use serde::Deserialize;
use serde::de::value::{Error, StrDeserializer};
use stateright::Checker;
use tempfile::TempDir;

use super::{cost, limit};

/// The default memory limit of [`Engine::Disk`].
const DISK_MEBIBYTES: usize = 512;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Engine {
    /// Concord in memory, with the model's own properties.
    Concord,
    /// Concord in memory, with declared reads. Only for actor models.
    Declared,
    /// Concord in memory, with `Check::depth_first`. Only for plain models.
    DepthFirst,
    /// Concord in memory, with `Check::breadth_first`, as the command searches. Only for plain models.
    BreadthFirst,
    /// Concord in memory, with `Check::fail_fast`. Only for plain models.
    FailFast,
    /// A loop that only calls the model. Only its CPU time is meaningful, and only for plain models.
    Limit,
    /// Concord with a checkpoint in a temporary directory.
    Checkpoint,
    /// Concord on disk, under a small memory limit.
    Disk,
    Bfs,
    Dfs,
    /// The Spin model checker. Only for the hand-packed two-phase commit.
    Spin,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Search {
    pub(crate) engine: Engine,
    pub(crate) threads: usize,
    /// The memory limit of [`Engine::Disk`].
    pub(crate) mebibytes: usize,
}

impl FromStr for Engine {
    type Err = Error;

    fn from_str(name: &str) -> Result<Self, Error> {
        Engine::deserialize(StrDeserializer::new(name))
    }
}

impl From<Engine> for Search {
    fn from(engine: Engine) -> Self {
        Search {
            engine,
            threads: 1,
            mebibytes: DISK_MEBIBYTES,
        }
    }
}

/// The methods that take a model cover its whole space and return the number of states.
impl Search {
    pub(crate) fn plain<M: Searchable>(self, model: M) -> usize {
        self.model(model, Check::new)
    }

    /// Searches a model that has its own properties. `check` prepares it for concord.
    pub(crate) fn model<M: Searchable>(self, model: M, check: fn(M) -> Check<M>) -> usize {
        match self.engine {
            Engine::Bfs => covered(model.checker().threads(self.threads).spawn_bfs()),
            Engine::Dfs => covered(model.checker().threads(self.threads).spawn_dfs()),
            Engine::DepthFirst => self.check(check(model).depth_first()),
            Engine::BreadthFirst => self.check(check(model).breadth_first()),
            Engine::FailFast => self.check(check(model).fail_fast()),
            Engine::Limit => limit::replay(&model, cost::end_preparation),
            _ => self.check(check(model)),
        }
    }

    /// Searches a cluster. Its properties are those of the check, so stateright gets them through the registry.
    pub(crate) fn cluster<M: Searchable>(self, check: Check<M>) -> usize {
        match self.engine {
            Engine::Bfs | Engine::Dfs => {
                self.subject(&concord::model("cluster", check), Budget::Quick)
            }
            _ => self.check(check),
        }
    }

    /// Searches a built-in model without its liveness properties, which stateright cannot check.
    pub(crate) fn built_in(self, name: &str, budget: Budget) -> usize {
        let targets = resolve(concord::models::SYSTEMS, DECLARED, name);
        let target = targets.and_then(|targets| targets.into_iter().next());
        let mut subject = target.expect("the model is in the registry").subject;
        let reduced = subject.reduce(Reduction::SafetyOnly, budget);
        reduced.expect("every built-in model can skip liveness");
        self.subject(&*subject, budget)
    }

    pub(crate) fn check<M: Searchable>(self, check: Check<M>) -> usize {
        let mut check = check.threads(self.threads);
        if let Some(bytes) = self.memory() {
            check = check.memory(bytes);
        }
        let checked = match self.disk() {
            Some((disk, _directory)) => check.run_on_disk(&disk).expect("the disk is writable"),
            None => check.run(),
        };
        checked.assert_holds();
        checked.states()
    }

    fn subject(self, subject: &dyn Subject, budget: Budget) -> usize {
        let limits = Limits {
            threads: self.threads,
            memory: self.memory(),
            ..Limits::default()
        };
        let stateright = |traversal| {
            let model = subject.state_space(None, budget);
            baseline(model.expect("it is a model"), traversal).states
        };
        let threads = self.threads;
        let outcome = match (self.engine, self.disk()) {
            (Engine::Bfs, _) => return stateright(Traversal::BreadthFirst { threads }),
            (Engine::Dfs, _) => return stateright(Traversal::DepthFirst),
            (_, Some((disk, _directory))) => subject
                .search(None, budget, &limits, &Backend::Disk(disk), &())
                .expect("the disk is writable"),
            (_, None) => subject
                .search(None, budget, &limits, &Backend::Memory, &())
                .expect("the search is in memory"),
        };
        assert_eq!(outcome.judgement(), Judgement::Pass);
        outcome.states
    }

    fn memory(self) -> Option<usize> {
        (self.engine == Engine::Disk).then_some(self.mebibytes << 20)
    }

    /// Returns the disk, and the directory that must outlive its search.
    fn disk(self) -> Option<(Disk, Option<TempDir>)> {
        match self.engine {
            Engine::Disk => Some((Disk::temporary(), None)),
            Engine::Checkpoint => {
                let directory = TempDir::new().expect("there is room for temporary files");
                Some((Disk::checkpoint(directory.path()), Some(directory)))
            }
            _ => None,
        }
    }
}

fn covered<M: Searchable>(checker: impl Checker<M>) -> usize {
    let checker = checker.join();
    checker.assert_properties();
    checker.unique_state_count()
}
