//! The forms of a model that a search expands one state at a time: whole states, or the rows of an actor system.

use crate::actors::Actors;
use crate::disk::{Reloading, Replayed};
use crate::frontier::Detail;
use crate::lookahead::Expander;
use crate::model::Description;
use crate::pool::ThreadPool;
use crate::signature::{Sampler, Signer};

/// Hides the lifetime of [`Actors`], whose mutexes would keep an engine from being borrowed for a shorter time.
trait Rows {
    fn frontier(&self, pool: ThreadPool, detail: Detail) -> Box<dyn Reloading + '_>;
    fn lookahead(&self) -> Expander<'_>;
    fn signer<'s>(&'s self, model: &'s Description<'_>) -> Box<dyn Signer + 's>;
}

impl Rows for Actors<'_> {
    fn frontier(&self, pool: ThreadPool, detail: Detail) -> Box<dyn Reloading + '_> {
        Box::new(Replayed::new(self, pool, detail))
    }

    fn lookahead(&self) -> Expander<'_> {
        Expander::new(|| self.worker())
    }

    fn signer<'s>(&'s self, model: &'s Description<'_>) -> Box<dyn Signer + 's> {
        Box::new(Sampler::new(self, &model.compiled, model.options.is_exact))
    }
}

/// The source of the frontiers of one search. They all give a state the same fingerprint, except for the lookahead.
pub struct Engine<'a> {
    model: &'a Description<'a>,
    actors: Option<Box<dyn Rows + 'a>>,
    pool: ThreadPool,
}

impl<'a> Engine<'a> {
    /// Creates the engine for a search on the threads of `pool`.
    pub fn new(model: &'a Description<'a>, pool: ThreadPool) -> Self {
        // An earlier search may have kept the same states under other fingerprints.
        model.states.clear();
        model.rows.clear();
        Engine {
            model,
            actors: model.actors(pool).map(|actors| Box::new(actors) as _),
            pool,
        }
    }

    /// Returns the breadth-first frontier.
    pub fn frontier(&self, detail: Detail) -> Box<dyn Reloading + '_> {
        match &self.actors {
            Some(actors) => actors.frontier(self.pool, detail),
            None => self.model.values(self.pool, detail),
        }
    }

    /// Returns the depth-first loop for a search in memory, if that is faster than [`Engine::frontier`].
    pub(crate) fn lookahead(&self) -> Option<Expander<'_>> {
        if self.model.options.hashing.is_wide || self.model.is_symmetric() {
            return None;
        }
        match &self.actors {
            Some(actors) => Some(actors.lookahead()),
            None => self.model.lookahead(),
        }
    }

    /// Returns the calculator of the model's signature.
    pub fn signer(&self) -> Box<dyn Signer + '_> {
        let model = self.model;
        match &self.actors {
            Some(actors) => actors.signer(model),
            None => Box::new(Sampler::new(model, &model.compiled, model.options.is_exact)),
        }
    }

    /// Runs a side search on which no pass relies, without spending the quota of kept states.
    pub(crate) fn aside<R>(&self, search: impl FnOnce() -> R) -> R {
        let tables = [&self.model.states, &self.model.rows];
        tables.iter().for_each(|table| table.pause(true));
        let result = search();
        tables.iter().for_each(|table| table.pause(false));
        result
    }
}
