//! Checks mutants with a model's variants. Only variants execute the code that seeds a known defect.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Result, bail};

use crate::build::{Built, Folders};
use crate::judge::{Evidence, Finding};
use crate::process::{End, Ended, Program};

/// The variants of one model, with their run time and coverage without mutants.
#[derive(Debug)]
pub(crate) struct Variants {
    model: String,
    pub(crate) seconds: f64,
    pub(crate) reached: BTreeSet<usize>,
}

impl Variants {
    /// Checks the variants without mutants.
    pub(crate) fn baseline(model: &str, built: &Built, folders: &Folders) -> Result<Self> {
        let mut variants = Variants {
            model: model.to_owned(),
            seconds: 60.0,
            reached: BTreeSet::new(),
        };
        let ended = variants.run(None, built, folders)?;
        if ended.end != End::Code(0) {
            bail!(
                "the unmutated baseline fails: variants of {model}\n{}{}",
                ended.output,
                ended.errors
            );
        }
        (variants.seconds, variants.reached) = (ended.seconds, ended.reached);
        Ok(variants)
    }

    /// Returns a finding if the mutant keeps a variant from being caught.
    pub(crate) fn find(
        &self,
        mutant: usize,
        built: &Built,
        folders: &Folders,
    ) -> Result<Option<Finding>> {
        let (evidence, what) = match self.run(Some(mutant), built, folders)?.end {
            End::Code(0) => return Ok(None),
            End::Timeout => (Evidence::Timeout, "has a variant that takes too long"),
            _ => (Evidence::EscapedVariant, "has a variant that is not caught"),
        };
        Ok(Some(Finding {
            by: self.model.clone(),
            what: what.to_owned(),
            evidence,
        }))
    }

    fn run(&self, mutant: Option<usize>, built: &Built, folders: &Folders) -> Result<Ended> {
        let arguments = ["check", &self.model, "--faults", "--threads", "1"];
        let program = Program {
            file: &built.command,
            arguments: arguments.map(str::to_owned).into(),
            folders,
            mutant,
            is_full: false,
            // A variant that escapes searches its whole space.
            timeout: Duration::from_secs_f64(20.0 + 8.0 * self.seconds),
            stop: None,
        };
        program.run()
    }
}
