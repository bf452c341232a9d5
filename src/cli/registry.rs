//! The models of a program, and their selection by name.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;
use std::sync::{Arc, Mutex};

use anyhow::{Result, anyhow, bail, ensure};
use concord_checker::engine::OpenCheck;
use concord_checker::registry::{
    Budget, CheckOptions, Claimed, Listing, Named, Reduction, Subject, System, Target, names,
    resolve, targets,
};
#[cfg(feature = "prove")]
use concord_prove::Proof;
use concord_search::counterexample::format::{CORRECT, run_name};
use concord_search::model::{Kind, is_comparison};
use serde_json::{Map, Value};
use strsim::{damerau_levenshtein, jaro_winkler};
use wildmatch::WildMatch;

use crate::check::saved::SavedFiles;
use crate::text::{self, MAX_NAMES};

/// Maximum number of suggestions for an unknown name.
const MAX_SUGGESTIONS: usize = 3;
/// The minimum similarity to an unknown name that every suggestion after the first must have.
const SIMILAR: f64 = 0.75;

/// The single system that holds the models of a program or of `--node`.
const OWN_SYSTEMS: &[System] = &[System {
    name: "models",
    summary: "the models of this program",
    models: Vec::new,
    replay: |_, _| Err(io::Error::other("models of this program replay no traces")),
    not_expressible: &[],
}];

/// A model with some of its variants; `None` is the correct model.
pub struct Selected {
    pub subject: Box<dyn Subject>,
    pub(crate) variants: Vec<Option<&'static str>>,
}

/// Selects the correct model, its variants, or both.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Which {
    All,
    FaultsOnly,
    CorrectOnly,
}

impl Which {
    fn has(self, variant: Option<&str>) -> bool {
        match self {
            Which::All => true,
            Which::FaultsOnly => variant.is_some(),
            Which::CorrectOnly => variant.is_none(),
        }
    }
}

/// The systems and models that the subcommands operate on.
#[derive(Clone)]
pub struct Registry {
    /// The files in `--out`, which all clones share.
    pub(crate) saved_files: Arc<Mutex<SavedFiles>>,
    /// The name of the program, for hints and titles.
    pub program: String,
    /// The systems, in report order.
    pub systems: &'static [System],
    /// If the build lacks the built-in systems and has no other models: how to install them.
    pub install_hint: Option<&'static str>,
    /// The models passed to [`crate::command()`], which has a single system.
    pub(crate) named: Vec<Named>,
    /// Returns the sampled model that follows the searched models of a system.
    pub(crate) sampled: fn(&System) -> Option<Named>,
    /// The flags that select these models, such as `--node`, for suggested commands. Each flag follows a space.
    pub(crate) flags: String,
    /// The keys of the scenario of `--node` that its counterexamples record.
    pub(crate) scenario: Option<Map<String, Value>>,
    pub(crate) proofs: Vec<Proof>,
    /// Whether names select the proofs instead of the models.
    pub(crate) is_proving: bool,
}

/// A build without the prover has no proofs.
#[cfg(not(feature = "prove"))]
type Proof = Named;

impl Registry {
    /// Creates a registry of the models that these systems declare.
    #[must_use]
    pub fn new(systems: &'static [System]) -> Self {
        Registry {
            saved_files: Arc::default(),
            program: String::new(),
            systems,
            install_hint: None,
            named: Vec::new(),
            sampled: |_| None,
            flags: String::new(),
            scenario: None,
            proofs: Vec::new(),
            is_proving: false,
        }
    }

    /// Creates a registry of a program's own models.
    pub(crate) fn of_models(named: Vec<Named>) -> Self {
        Registry {
            named,
            ..Registry::new(OWN_SYSTEMS)
        }
    }

    /// Returns a registry of the models of a `--node` program, which `flags` select.
    #[must_use]
    pub fn with_node(
        &self,
        named: Vec<Named>,
        flags: String,
        scenario: Map<String, Value>,
    ) -> Self {
        Registry {
            saved_files: self.saved_files.clone(),
            program: self.program.clone(),
            flags,
            scenario: Some(scenario),
            ..Registry::of_models(named)
        }
    }

    /// Returns this registry with a sampled model after the other models of each system that has one.
    #[must_use]
    pub fn with_sampled(self, sampled: fn(&System) -> Option<Named>) -> Self {
        Registry { sampled, ..self }
    }

    /// Returns this registry with the proofs that `prove` runs and `rerun` finds.
    #[cfg(feature = "prove")]
    #[must_use]
    pub fn with_proofs(self, proofs: Vec<Proof>) -> Self {
        Registry { proofs, ..self }
    }

    fn proofs(&self) -> impl Iterator<Item = Box<dyn Subject>> {
        self.proofs.iter().cloned().map(Into::into)
    }

    /// Returns whether the models are those of a `--node` program.
    pub(crate) fn has_node(&self) -> bool {
        !self.flags.is_empty()
    }

    /// Returns whether the models are those of a program or of `--node`, and not the built-in ones.
    pub(crate) fn has_own_models(&self) -> bool {
        self.systems.iter().any(is_own)
    }

    /// Returns the command that replays a saved counterexample, without the file.
    pub(crate) fn rerun_command(&self) -> String {
        format!("{} rerun{}", self.program, self.flags)
    }

    fn models(&self) -> impl Fn(&System) -> Vec<Box<dyn Subject>> {
        |system| {
            if self.is_proving {
                // A program's own proofs all belong to its one system.
                let belongs =
                    |name: &str| is_own(system) || name.split('/').next() == Some(system.name);
                return self
                    .proofs()
                    .filter(|proof| belongs(proof.name()))
                    .collect();
            }
            let named = self.named.iter().cloned().chain((self.sampled)(system));
            (system.models)()
                .into_iter()
                .chain(named.map(Into::into))
                .collect()
        }
    }

    pub(crate) fn subjects(&self) -> impl Iterator<Item = Box<dyn Subject>> {
        self.systems.iter().flat_map(self.models())
    }

    pub(crate) fn find(&self, model: &str) -> Option<Box<dyn Subject>> {
        let mut subjects = self.subjects().chain(self.proofs());
        subjects.find(|subject| subject.name() == model)
    }

    pub(crate) fn listing(&self) -> Listing {
        Listing::of(self.systems, &self.models())
    }

    /// Returns the runs that `names` select, or all runs if it is empty, without duplicates and in registry order.
    pub fn select(&self, names: &[String], which: Which) -> Result<Vec<Selected>> {
        self.ensure_models()?;
        let mut wanted = BTreeSet::new();
        for name in names {
            for target in self.targets(name)? {
                let model = target.subject.name();
                wanted.extend(target.variants.into_iter().map(|variant| (model, variant)));
            }
        }
        let mut selected = Vec::new();
        for subject in self.subjects() {
            let faults = subject.faults().iter().map(|fault| Some(fault.name));
            let variants = std::iter::once(None).chain(faults);
            let is_wanted = |variant: &Option<&'static str>| {
                which.has(*variant)
                    && (names.is_empty() || wanted.contains(&(subject.name(), *variant)))
            };
            let variants: Vec<_> = variants.filter(is_wanted).collect();
            if !variants.is_empty() {
                selected.push(Selected { subject, variants });
            }
        }
        if selected.is_empty() {
            // An empty check must not pass.
            bail!("nothing is selected: no model or variant matches the names and options");
        }
        check_names(selected.iter().map(|selected| &*selected.subject))?;
        Ok(selected)
    }

    /// Resolves `name` to one model and variant. A model's name selects the correct model, and the empty name selects
    /// the program's first model.
    pub(crate) fn select_one(
        &self,
        name: &str,
    ) -> Result<(Box<dyn Subject>, Option<&'static str>)> {
        self.ensure_models()?;
        if let ("", [first, ..]) = (name, &self.named[..]) {
            return Ok((Box::new(first.clone()), None));
        }
        let mut targets = self.targets(name)?;
        if targets.len() > 1 {
            let models: Vec<_> = targets.iter().map(|target| target.subject.name()).collect();
            bail!(
                "`{name}` has several models, name one of them: {}",
                models.join(", ")
            );
        }
        let target = targets.remove(0);
        Ok((target.subject, target.variants[0]))
    }

    /// Resolves `name` like [`Registry::select_one`], except that the empty name selects every model of a node. They
    /// make up one check, so the first may not stand for the others.
    pub(crate) fn select_check(&self, name: &str) -> Result<Vec<Selected>> {
        if name.is_empty() && self.has_node() {
            return self.select(&[], Which::CorrectOnly);
        }
        let (subject, variant) = self.select_one(name)?;
        let variants = vec![variant];
        Ok(vec![Selected { subject, variants }])
    }

    fn ensure_models(&self) -> Result<()> {
        if let Some(hint) = self.install_hint {
            let program = &self.program;
            bail!("name your program with --node (`{program} init` writes an example): {hint}");
        }
        Ok(())
    }

    /// Returns the system with this name.
    pub fn system(&self, name: &str) -> Result<&'static System> {
        let known = self.systems.iter().map(|system| system.name.to_owned());
        let found = self.systems.iter().find(|system| system.name == name);
        found.ok_or_else(|| self.unknown("system", name, known.collect()))
    }

    /// Resolves a name or a pattern. Without `@`, a pattern selects all variants of its models.
    fn targets(&self, name: &str) -> Result<Vec<Target>> {
        if name.contains(['*', '?']) {
            let (models, variants) = name.split_once('@').unwrap_or((name, "*"));
            let (models, variants) = (WildMatch::new(models), WildMatch::new(variants));
            let is_model = |_: &str, model: &str| models.matches(model);
            let is_variant = |variant: &str| variants.matches(variant);
            let targets = targets(self.systems, &self.models(), &is_model, &is_variant);
            if targets.is_empty() {
                bail!("nothing matches `{name}`; {}", self.list_hint());
            }
            return Ok(targets);
        }
        match resolve(self.systems, &self.models(), name) {
            Some(targets) => Ok(targets),
            None if self.system(name).is_ok() => {
                let subjects = if self.is_proving { "proofs" } else { "models" };
                bail!("the system `{name}` has no {subjects}")
            }
            None => {
                let known = names(self.systems, &self.models());
                Err(self.unknown("system, model or variant", name, known))
            }
        }
    }

    fn unknown(&self, what: &str, name: &str, known: Vec<String>) -> anyhow::Error {
        let hint = self.list_hint();
        let path = Path::new(name);
        // Without an extension or a slash, the name of a file or folder is as likely a misspelled model.
        let is_path =
            path.extension().is_some() || name.starts_with(['.', '/']) || name.ends_with('/');
        if !is_path || !path.exists() {
            let nearest = nearest(name, known).join(", ");
            return anyhow!("there is no {what} `{name}`; did you mean {nearest}? {hint}");
        }
        let kind = if path.is_dir() { "folder" } else { "file" };
        let advice = self.advice_on_file(name).unwrap_or(hint);
        anyhow!("`{name}` is a {kind}, not a {what}; {advice}")
    }

    /// Returns the flags with which `concord` takes a file that was given in place of a model.
    fn advice_on_file(&self, file: &str) -> Option<String> {
        // A program with its own models has no such flags.
        if !self.has_node() && !self.named.is_empty() {
            return None;
        }
        let command = match Path::new(file).extension()?.to_str()? {
            "toml" if self.has_node() => return Some(format!("write --scenario {file}")),
            "toml" => return Some(format!("write --node COMMAND --scenario {file}")),
            "py" => format!("python3 {file}"),
            "js" | "mjs" | "cjs" => format!("node {file}"),
            "go" => "go run .".to_owned(),
            _ => return None,
        };
        Some(format!(
            "pass the whole command in quotes, as in --node \"{command}\""
        ))
    }

    fn list_hint(&self) -> String {
        if !self.has_node() {
            let list = if self.is_proving {
                "prove --list"
            } else {
                "list"
            };
            return format!("`{} {list}` shows every name", self.program);
        }
        let names = Vec::from_iter(self.named.iter().map(Subject::name));
        format!("the node's models are: {}", names.join(", "))
    }
}

/// Fails if two models, or two variants of one model, have the same name.
pub(crate) fn check_names<'a>(subjects: impl Iterator<Item = &'a dyn Subject>) -> Result<()> {
    let mut models = BTreeSet::new();
    for subject in subjects {
        let (model, mut variants) = (subject.name(), BTreeSet::from([CORRECT]));
        ensure!(models.insert(model), "two models are named `{model}`");
        for name in subject.faults().iter().map(|variant| variant.name) {
            ensure!(variants.insert(name), "two runs are named `{model}@{name}`");
        }
    }
    Ok(())
}

/// Returns whether a system is the one that holds the user's models.
fn is_own(system: &System) -> bool {
    system.name == OWN_SYSTEMS[0].name
}

/// Lets the checks of CRDTs and nodes without explicit bounds search further and simulate. The runs share the budget.
pub(crate) fn open(selected: &mut [Selected], mut open: OpenCheck) {
    let runs: usize = selected.iter().map(|it| it.variants.len()).sum();
    open.budget = open.budget.map(|budget| budget / runs.max(1) as u32);
    for Selected { subject, .. } in selected {
        subject.open(open);
    }
}

/// Sets the options of every model. Fails if none of the runs has one of the selected properties.
pub(crate) fn set_options(
    selected: &mut [Selected],
    options: &CheckOptions,
    budget: Budget,
) -> Result<()> {
    // A model that takes no options still supports --fail-fast between runs.
    let mut optional = CheckOptions::default();
    optional.fail_fast = options.fail_fast;
    let mut known = BTreeSet::new();
    for Selected { subject, variants } in selected {
        let mut add_names = |subject: &dyn Subject| {
            for variant in variants.iter().filter(|_| !options.only.is_empty()) {
                known.extend(
                    subject
                        .claims(*variant, budget)
                        .iter()
                        .map(|claim| claim.name.to_owned()),
                );
            }
        };
        add_names(&**subject);
        if let Err(why) = subject.set_options(options) {
            ensure!(*options == optional, "{}: {why}", subject.name());
        }
        // --deadlock adds a property.
        add_names(&**subject);
    }
    if let Some(name) = options.only.iter().find(|name| !known.contains(*name)) {
        ensure!(
            !known.is_empty(),
            "there is no property `{name}`: the selected models have no properties"
        );
        let nearest = nearest(name, Vec::from_iter(known)).join(", ");
        bail!("there is no property `{name}`; did you mean {nearest}?");
    }
    Ok(())
}

/// Applies `--no-comparisons`. Removes the runs that only a comparison can decide, and returns their names.
pub(crate) fn skip_comparisons(
    selected: &mut Vec<Selected>,
    budget: Budget,
) -> Result<Vec<String>> {
    let mut skipped = Vec::new();
    for Selected { subject, variants } in selected.iter_mut() {
        // A property that is no comparison itself may still include some.
        let reduced = subject.reduce(Reduction::NoComparisons, budget);
        let mut properties = subject.properties().iter();
        if !properties.any(|property| is_comparison(property.statement)) {
            continue;
        }
        reduced.map_err(|why| {
            anyhow!(
                "--no-comparisons cannot be used for {}: {why}",
                subject.name()
            )
        })?;
        variants.retain(|variant| {
            let fault = subject.faults().iter().find(|it| Some(it.name) == *variant);
            let decides = |claim: &Claimed| match fault {
                Some(fault) => fault.violates.contains(&claim.name),
                None => claim.kind != Kind::Sometimes,
            };
            let is_decided = subject.claims(*variant, budget).iter().any(decides);
            if !is_decided {
                skipped.push(run_name(subject.name(), variant.unwrap_or(CORRECT)));
            }
            is_decided
        });
    }
    selected.retain(|selected| !selected.variants.is_empty());
    ensure!(
        !selected.is_empty(),
        "nothing is selected: --no-comparisons skips {}, which only comparisons decide",
        text::some(skipped.iter().map(String::as_str), MAX_NAMES)
    );
    Ok(skipped)
}

/// Returns the known names that are most similar to `name`, best first.
fn nearest(name: &str, known: Vec<String>) -> Vec<String> {
    let name = name.strip_suffix(&format!("@{CORRECT}")).unwrap_or(name);
    let mut scored: Vec<_> = known
        .into_iter()
        .map(|known| {
            (
                similarity(name, &known),
                damerau_levenshtein(name, &known),
                known,
            )
        })
        .collect();
    scored.sort_by(|(a, a_edits, a_name), (b, b_edits, b_name)| {
        let by_similarity = b.total_cmp(a);
        by_similarity
            .then(a_edits.cmp(b_edits))
            .then(a_name.cmp(b_name))
    });
    // The best match is always suggested, the others only if they are similar.
    let suggested = scored.into_iter().enumerate();
    let names = suggested
        .take_while(|(at, (similarity, ..))| *at == 0 || *similarity >= SIMILAR)
        .map(|(_, (_, _, known))| format!("`{known}`"));
    names.take(MAX_SUGGESTIONS).collect()
}

/// Returns the best similarity of `name` to `known`, to its part after `/`, or to its part after `@`.
fn similarity(name: &str, known: &str) -> f64 {
    let parts = [
        Some(known),
        known.split_once('/').map(|(_, rest)| rest),
        known.split_once('@').map(|(_, variant)| variant),
    ];
    let name = name.to_lowercase();
    let similarities = parts
        .into_iter()
        .flatten()
        .map(|part| jaro_winkler(&name, part));
    similarities.fold(0.0, f64::max)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn suggestion_matches_any_part_of_a_name() {
        let known = [
            "counter",
            "counter/replicated",
            "counter/replicated@node_keyed",
            "stats",
        ];
        let nearest = |name| {
            nearest(name, known.map(str::to_owned).to_vec())
                .first()
                .cloned()
        };
        assert_eq!(nearest("cuonter").as_deref(), Some("`counter`"));
        assert_eq!(
            nearest("replicatd").as_deref(),
            Some("`counter/replicated`")
        );
        let variant = Some("`counter/replicated@node_keyed`");
        assert_eq!(nearest("nodekeyed").as_deref(), variant);
        assert_eq!(nearest("counter/replicated@node_key").as_deref(), variant);
        assert!(
            nearest("zzz").is_some(),
            "the nearest is named however far it is"
        );
    }
}
