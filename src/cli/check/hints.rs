//! The command lines that a report suggests: to reproduce a run, and to resume a check.

use clap::ValueEnum;
use concord_checker::engine::Run;

use super::Check;
use crate::options::{BoundChange, BudgetName};
use crate::shell::quote;
use crate::text::shell_word;

impl Check {
    /// Returns the command that resumes from the checkpoint.
    pub(super) fn resume_hint(&self) -> Option<String> {
        let process = self.process.map(|index| format!(" --process {index}"));
        Some(format!(
            "{} resume{} {}{}",
            self.program,
            self.flags,
            shell_word(self.checkpoint.as_ref()?),
            process.unwrap_or_default()
        ))
    }

    pub(super) fn subcommand(&self) -> &'static str {
        if self.prove_flags.is_some() {
            "prove"
        } else {
            "check"
        }
    }

    /// Returns the command that reproduces one run.
    pub(super) fn command(&self, run: &Run) -> String {
        // The bare name of a model would select its variants too.
        let name = if self.with_variants.contains(&run.model) {
            format!("{}@{}", run.model, run.variant)
        } else {
            run.name()
        };
        let mut words = vec![format!(
            "{} {}{} {name}",
            self.program,
            self.subcommand(),
            self.flags
        )];
        words.extend(self.prove_flags.iter().flatten().cloned());
        words.extend((self.budget == BudgetName::Full).then(|| "--budget full".to_owned()));
        for BoundChange { name, to } in &self.bound {
            words.push(format!("--bound {name}={to}"));
        }
        words.extend(self.max_states.map(|max| format!("--max-states {max}")));
        let seconds = self.timeout.map(|timeout| timeout.as_secs_f64());
        words.extend(seconds.map(|seconds| format!("--timeout {seconds}")));
        words.extend(self.memory.map(|bytes| format!("--memory {bytes}")));
        words.extend(self.disk.map(|bytes| format!("--disk {bytes}")));
        words.push("--threads 1".to_owned());
        let method = self.method.as_ref().and_then(ValueEnum::to_possible_value);
        words.extend(method.map(|method| format!("--method {}", method.get_name())));
        words.extend(self.reductions().map(|(_, flag)| flag.to_owned()));
        let is_checked = |name: &&String| run.properties.iter().any(|it| it.name == **name);
        for name in self.property.iter().filter(is_checked) {
            words.push(format!("--property '{}'", name.replace('\'', r"'\''")));
        }
        for omission in run.omissions.iter().filter(|it| it.is_allowed) {
            words.push(format!("--allow {}", quote(&omission.name)));
        }
        words.extend(
            self.fingerprint_seed
                .map(|seed| format!("--fingerprint-seed {seed}")),
        );
        words.extend((self.seed > 0).then(|| format!("--seed {}", self.seed)));
        for (is_set, flag) in [
            (self.may_stop, "--may-stop"),
            (self.no_comparisons, "--no-comparisons"),
            (self.deadlock, "--deadlock"),
            (self.strict, "--strict"),
            (self.exact, "--exact"),
            (self.trust_hash, "--trust-hash"),
            (self.wide_fingerprints, "--wide-fingerprints"),
            (self.fail_fast, "--fail-fast"),
        ] {
            words.extend(is_set.then(|| flag.to_owned()));
        }
        words.join(" ")
    }
}
