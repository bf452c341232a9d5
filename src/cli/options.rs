//! Options that several subcommands take.

use std::num::NonZeroUsize;
use std::str::FromStr;
use std::thread;
use std::time::Duration;

use bytesize::ByteSize;
use clap::{Args, ValueEnum};
use concord_checker::registry::{Budget, Subject};
use concord_search::counterexample::explanation::Explanation;
use concord_search::counterexample::text::States;
use concord_search::limits::Limits;
use concord_search::memory::check_room;
use concord_search::proof::Method;
use concord_search::readable::{Selection, visible};
use concord_trace::set_room_check;
use serde::{Deserialize, Serialize};
use wildmatch::WildMatch;

use crate::Console;
use crate::registry::{Registry, Selected};

/// The output format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Format {
    /// Human-readable text.
    #[default]
    Human,
    /// Versioned JSON documents.
    Json,
}

/// The preset bounds of a model.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum BudgetName {
    /// Small bounds that take seconds, for every commit.
    #[default]
    Quick,
    /// Large bounds that take minutes, for a release.
    Full,
}

impl BudgetName {
    pub(crate) fn budget(self) -> Budget {
        match self {
            BudgetName::Quick => Budget::Quick,
            BudgetName::Full => Budget::Full,
        }
    }
}

/// The method by which nodes are checked.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum MethodName {
    /// Try the pair invariant first, unless --max-states is given or the search is not in memory.
    Auto,
    /// Only search.
    Search,
    /// Only try the pair invariant. Without a proof, the run is inconclusive.
    Pairs,
}

impl MethodName {
    pub(crate) fn method(self) -> Method {
        match self {
            MethodName::Auto => Method::Auto,
            MethodName::Search => Method::Search,
            MethodName::Pairs => Method::Pairs,
        }
    }
}

/// The level of detail of the states in a counterexample.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum StatesShown {
    /// Print each step's changes to the state.
    #[default]
    Changes,
    /// Print the whole state after each step.
    Full,
    /// Print the steps without states.
    None,
}

impl StatesShown {
    pub(crate) fn states(self) -> States {
        match self {
            StatesShown::Changes => States::Changes,
            StatesShown::Full => States::Full,
            StatesShown::None => States::None,
        }
    }
}

/// The omissions that the user intends.
#[derive(Args, Clone, Debug, Default, Serialize, Deserialize)]
pub struct Allowed {
    /// Pass in spite of the omission with this name. May be repeated. A check that has not exercised something is
    /// inconclusive, and prints the name of that omission.
    #[arg(long = "allow", id = "allow", value_name = "NAME")]
    #[arg(help_heading = "What to check", hide_short_help = true)]
    pub names: Vec<String>,
}

/// The options that select the printed parts of states.
#[derive(Args, Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct StateFilter {
    /// Print only this part of each state, such as `a.disk` or `*.clock`. May be repeated. A path can index a list, as
    /// in `*.log[0]`.
    #[arg(long, value_name = "PATH")]
    #[arg(help_heading = "Output", hide_short_help = true)]
    show: Vec<String>,

    /// Omit this part of each state. May be repeated, and overrides --show.
    #[arg(long, value_name = "PATH")]
    #[arg(help_heading = "Output", hide_short_help = true)]
    hide: Vec<String>,
}

impl StateFilter {
    pub(crate) fn is_empty(&self) -> bool {
        self.show.is_empty() && self.hide.is_empty()
    }

    pub(crate) fn apply(&self, explanation: &Explanation) -> Explanation {
        let selection = Selection {
            show: &|path| self.show.is_empty() || matches_any(&self.show, path),
            hide: &|path| matches_any(&self.hide, path),
        };
        selection.of(explanation)
    }

    /// Warns about each pattern that matches no part of any state. Without states, there is nothing to match.
    pub(crate) fn warn_unmatched<'a>(
        &self,
        explanations: impl IntoIterator<Item = &'a Explanation>,
        console: &mut Console<'_>,
    ) {
        if self.is_empty() {
            return;
        }
        let states = Vec::from_iter(explanations.into_iter().flat_map(Explanation::states));
        for (flag, patterns) in [("--show", &self.show), ("--hide", &self.hide)] {
            for pattern in patterns {
                let selection = Selection {
                    show: &|path| WildMatch::new(pattern).matches(path),
                    hide: &|_| false,
                };
                if !states.is_empty() && states.iter().all(|it| selection.apply(it).is_none()) {
                    console.warning(format_args!(
                        "{flag} {} matches no part of any state; `--states full` lists the paths",
                        visible(pattern)
                    ));
                }
            }
        }
    }
}

fn matches_any(patterns: &[String], path: &str) -> bool {
    patterns.iter().any(|it| WildMatch::new(it).matches(path))
}

/// A new value for a bound, such as `calls=4`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct BoundChange {
    pub(crate) name: String,
    pub(crate) to: u64,
}

impl BoundChange {
    /// Applies each change to the models that have its bound, and fails if none has.
    pub(crate) fn apply_to_any(
        changes: &[Self],
        models: &mut [Selected],
        registry: &Registry,
    ) -> anyhow::Result<()> {
        for change in changes.chunks(1) {
            let apply = |model: &mut Selected| Self::apply(change, &mut *model.subject, registry);
            let results = Vec::from_iter(models.iter_mut().map(apply));
            results
                .into_iter()
                .reduce(|first, next| first.or_else(|why| next.map_err(|_| why)))
                .transpose()?;
        }
        Ok(())
    }

    /// Applies the changes to a model, and fails if it rejects one.
    pub(crate) fn apply(
        changes: &[Self],
        subject: &mut dyn Subject,
        registry: &Registry,
    ) -> anyhow::Result<()> {
        changes.iter().try_for_each(|change| {
            let result = subject.set_bound(&change.name, change.to);
            result.map_err(|why| change.refusal(subject.name(), &why, registry))
        })
    }

    /// Returns the error for a change that `model` rejects. It names the models that accept the change, and only those
    /// of the same system if there are any.
    pub(crate) fn refusal(&self, model: &str, why: &str, registry: &Registry) -> anyhow::Error {
        let BoundChange { name, to } = self;
        let mut accepting = Vec::new();
        for mut subject in registry.subjects() {
            if subject.set_bound(name, *to).is_ok() {
                accepting.push(subject.name());
            }
        }
        let is_related = |other: &&str| other.split('/').next() == model.split('/').next();
        if accepting.iter().any(is_related) {
            accepting.retain(is_related);
        }
        let mut message = format!("--bound {name}={to} changes nothing; {why}");
        if !accepting.is_empty() {
            message += &format!("; the models that accept it are {}", accepting.join(", "));
        }
        anyhow::anyhow!(message)
    }
}

impl FromStr for BoundChange {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let BoundList { name, values } = text.parse()?;
        match values[..] {
            [to] => Ok(BoundChange { name, to }),
            _ => Err("expected one number, because only `check` takes a list"),
        }
    }
}

/// One or more values for a bound, such as `replicas=2,3,4`.
#[derive(Clone)]
pub(crate) struct BoundList {
    pub(crate) name: String,
    pub(crate) values: Vec<u64>,
}

impl BoundList {
    /// Returns every combination of the values. The last list varies fastest.
    pub(crate) fn product(lists: &[Self]) -> Vec<Vec<BoundChange>> {
        let mut sizes = vec![Vec::new()];
        for BoundList { name, values } in lists {
            let change = |&to| BoundChange {
                name: name.clone(),
                to,
            };
            let extended = |size: Vec<BoundChange>| {
                values
                    .iter()
                    .map(move |to| [&size[..], &[change(to)]].concat())
            };
            sizes = sizes.into_iter().flat_map(extended).collect();
        }
        sizes
    }
}

impl FromStr for BoundList {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        const EXPECTED: &str = "expected the name of a bound and a number, such as calls=4";
        let (name, values) = text.split_once('=').ok_or(EXPECTED)?;
        let values = values.split(',').map(|value| value.trim().parse());
        let values = values.collect::<Result<_, _>>().map_err(|_| EXPECTED)?;
        let name = name.trim().to_owned();
        match name.is_empty() {
            true => Err(EXPECTED),
            false => Ok(BoundList { name, values }),
        }
    }
}

/// One shard of the selected runs, such as `1/4`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Partition {
    /// The number of this shard, counted from 1.
    part: usize,
    of: usize,
}

impl FromStr for Partition {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        const EXPECTED: &str = "expected M/N with 1 <= M <= N, such as 1/4";
        let (part, of) = text.split_once('/').ok_or(EXPECTED)?;
        let number = |text: &str| text.trim().parse().map_err(|_| EXPECTED);
        let (part, of) = (number(part)?, number(of)?);
        match (1..=of).contains(&part) {
            true => Ok(Partition { part, of }),
            false => Err(EXPECTED),
        }
    }
}

impl Partition {
    /// Keeps this shard's runs. They are assigned round-robin, because adjacent runs have similar sizes.
    pub(crate) fn take(self, selected: &mut Vec<Selected>) {
        let mut turns = (1..=self.of).cycle();
        for selected in selected.iter_mut() {
            selected
                .variants
                .retain(|_| turns.next() == Some(self.part));
        }
        selected.retain(|selected| !selected.variants.is_empty());
    }
}

/// Returns the number of available cores.
pub fn cores() -> usize {
    thread::available_parallelism().map_or(1, NonZeroUsize::get)
}

/// Returns the default of `--memory` for logs, test cases and histories.
pub(crate) fn default_memory() -> Option<usize> {
    Some(Limits::default_memory(4 << 30))
}

/// Makes replays refuse a trace for which `ulimit` or the cgroup leaves no room.
pub fn limit_replay_memory() {
    set_room_check(|bytes| check_room(bytes, None));
}

/// The maximum duration, about 136 years. Longer ones are clamped, because adding them to the current time could
/// overflow.
const MAX_DURATION: Duration = Duration::from_secs(u32::MAX as u64);

/// Parses a number of seconds above zero.
pub fn parse_seconds(text: &str) -> Result<Duration, String> {
    let seconds: f64 = text.parse().map_err(|_| "expected a number of seconds")?;
    let duration = Duration::try_from_secs_f64(seconds);
    match duration {
        Ok(duration) if !duration.is_zero() => Ok(duration.min(MAX_DURATION)),
        _ => Err("expected a number of seconds above zero".to_owned()),
    }
}

/// Parses a number of bytes above zero, with a decimal (`500M`) or binary (`2GiB`) unit or none.
pub fn parse_size(text: &str) -> Result<usize, String> {
    const EXPECTED: &str = "expected bytes above zero, such as 500M or 2GiB";
    let ByteSize(bytes) = text.parse().map_err(|_| EXPECTED)?;
    match usize::try_from(bytes) {
        Ok(0) => Err(EXPECTED.to_owned()),
        // The parser saturates.
        Ok(usize::MAX) | Err(_) => Err("more bytes than this machine can address".to_owned()),
        Ok(bytes) => Ok(bytes),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_have_decimal_and_binary_units() {
        let sizes = ["7", "500M", "500 MB", "2GiB", "1ki", "1.5g", "3Tb"].map(parse_size);
        let bytes = [
            7,
            500_000_000,
            500_000_000,
            2 << 30,
            1024,
            1_500_000_000,
            3_000_000_000_000,
        ];
        assert_eq!(sizes, bytes.map(Ok));
    }

    #[test]
    fn invalid_sizes_are_refused() {
        for text in ["", "0", "0G", "M", "-1", "1,5G", "5 apples", "99999999999T"] {
            assert!(parse_size(text).is_err(), "{text}");
        }
    }

    #[test]
    fn seconds_must_be_positive() {
        assert_eq!(parse_seconds("0.5"), Ok(Duration::from_millis(500)));
        for text in ["0", "-1", "inf", "nan", "1s", ""] {
            assert!(parse_seconds(text).is_err(), "{text}");
        }
    }

    #[test]
    fn fuzz_arguments() {
        use fuzzer::Fuzzer;

        Fuzzer::new(["7", "500 MB", "2GiB"]).run_text(|text| {
            parse_size(text)
                .map(|size| assert_eq!(parse_size(&size.to_string()), Ok(size)))
                .is_ok()
        });
        // Deadlines are computed by addition.
        Fuzzer::new(["0.5", "1e3", "60"]).run_text(|text| {
            parse_seconds(text)
                .map(|duration| std::time::Instant::now() + duration)
                .is_ok()
        });
        Fuzzer::new(["calls=4", "calls=2,3"]).run_text(|text| text.parse::<BoundList>().is_ok());
        Fuzzer::new(["1/4"]).run_text(|text| {
            text.parse()
                .map(|Partition { part, of }| assert!(1 <= part && part <= of))
                .is_ok()
        });
    }
}
