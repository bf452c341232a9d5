//! The built-in sequential specifications. They use only the public [`Sequential`](super::Sequential) interface.

mod counter;
mod kv;
mod register;
mod set;

use super::{History, Limits, LogError, Model, Report};

impl History {
    /// Checks linearizability against a built-in model.
    ///
    /// # Errors
    ///
    /// If the history is empty or malformed, or has an operation that the model does not know.
    pub fn check(&self, model: Model, limits: &Limits) -> Result<Report, LogError> {
        match model {
            Model::Register => self.check_with(&register::Register, limits),
            Model::Kv => self.check_with(&kv::Kv::new(self), limits),
            Model::Set => set::check(self, limits),
            Model::Counter => self.check_with(&counter::Counter::new(self), limits),
        }
    }
}
