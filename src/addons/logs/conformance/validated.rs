//! Validates a log against a model, and reports the verdict.

use std::collections::BTreeSet;
use std::fmt::{self, Display};

use concord_search::limits::{Clock, Stop};
use concord_search::memory::has_address_space_limit;
use concord_search::omission::{self, Omission};
use concord_search::readable::{counted, visible};
use serde::Serialize;

use super::bounds::{self, Bound};
use super::partition::Partition;
use super::search::{Goal, Search};
use super::{Log, LogError, Place, Refusal, Specification};

/// The cap on the number of explanations of a log, low enough for every JSON parser to read it exactly.
const MAX_WAYS: u64 = 1_000_000_000;

/// Whether a log is a behavior of a model.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Conformance {
    Conforms,
    Refused,
    /// A file ends within a line. All earlier lines are explained, or the missing data might explain them.
    Incomplete,
    /// A limit ended the search, a bound of the model ruled out an explanation, the check has an omission that is not
    /// allowed, or a strict check has a warning.
    Inconclusive,
}

impl Conformance {
    /// Returns the word for this verdict in reports.
    pub fn name(self) -> &'static str {
        match self {
            Conformance::Conforms => "conforms",
            Conformance::Refused => "refused",
            Conformance::Incomplete => "incomplete",
            Conformance::Inconclusive => "inconclusive",
        }
    }
}

/// The result of validating a log.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Validated {
    pub files: Vec<String>,
    pub verdict: Conformance,
    /// The number of log lines that the model explains.
    pub lines: usize,
    /// The number of lines that were read but do not constrain the model.
    pub ignored: usize,
    /// The number of explanations: model behaviors that match the log, and differ in the order of lines or the choice
    /// of steps. Capped at a billion.
    pub ways: u64,
    /// The minimum number of hidden (unlogged) steps in any behavior that explains the log.
    pub hidden: usize,
    /// The maximum number of states that the system could be in at once.
    pub width: usize,
    /// The truncated last lines of the log's files.
    pub torn: Vec<Place>,
    /// Whether `ways`, `hidden` and `width` cover all explanations. Otherwise they cover those that the search visited.
    pub exhaustive: bool,
    pub refusal: Option<Refusal>,
    /// The bound of the model that may be the reason for `refusal`, which makes the verdict inconclusive.
    pub bound: Option<String>,
    /// The key of the partition whose lines do not conform, if the mapping partitions the log.
    pub key: Option<String>,
    /// Warnings about empty files, repeated spans and rules that applied to no line. If some line is not explained,
    /// they also list the skipped data.
    pub warnings: Vec<String>,
    /// The reasons why a log whose lines are all explained proves little. Each makes it inconclusive, unless it is
    /// [allowed](Log::allow).
    pub omissions: Vec<Omission>,
    /// The limit that ended the search, if one did.
    #[serde(skip)]
    pub stop: Option<Stop>,
    /// The number of lines before the refusal, ignored ones included.
    #[serde(skip)]
    pub(super) depth: usize,
    /// The number of states that the search expanded before the refusal.
    #[serde(skip)]
    pub(super) visits: usize,
    /// The names and values of the model's bounds under which the log was refused.
    #[serde(skip)]
    pub(super) bounds: Vec<Bound>,
    /// The numbers that the refused lines mention, which are tried as larger values of the bounds.
    #[serde(skip)]
    pub(super) sizes: BTreeSet<u64>,
    /// The bounds that were too small, each with a value at which the model explains more lines.
    #[serde(skip)]
    pub(super) sufficient: Vec<Bound>,
}

impl Specification {
    /// Checks whether some behavior of the model explains every line of a log.
    ///
    /// A refusal holds only for the current values of the model's parameters, which it lists.
    /// [`Specification::validate_raising`] and `Check::observed_by` also try larger
    /// values.
    ///
    /// # Errors
    ///
    /// If a line cannot be read or mapped, or no line constrains the model.
    pub fn validate(&self, log: &Log) -> Result<Validated, LogError> {
        let mut validated = Validated {
            files: log.names(),
            verdict: Conformance::Conforms,
            lines: 0,
            ignored: 0,
            ways: 1,
            hidden: 0,
            width: 0,
            torn: Vec::new(),
            exhaustive: true,
            refusal: None,
            bound: None,
            key: None,
            warnings: Vec::new(),
            omissions: Vec::new(),
            stop: None,
            depth: 0,
            visits: 0,
            bounds: Vec::new(),
            sizes: BTreeSet::new(),
            sufficient: Vec::new(),
        };
        let (summary, stop) = self.for_each_partition(log, |partition, clock| {
            self.validate_partition(partition, clock, &mut validated)?;
            // An undecided key must not hide the refusal of a later one.
            Ok(validated.verdict != Conformance::Refused
                && matches!(validated.stop, None | Some(Stop::States)))
        })?;
        if stop.is_some() {
            (validated.verdict, validated.stop) = (Conformance::Inconclusive, stop);
            validated.exhaustive = false;
        }
        if validated.verdict == Conformance::Refused {
            validated.bounds = self.fixed_bounds();
        }
        validated.ignored = summary.ignored.unwrap_or(validated.ignored);
        let is_whole = summary.ignored.is_some() || validated.verdict == Conformance::Conforms;
        validated.warnings = summary.reading.warnings(is_whole);
        if validated.verdict == Conformance::Conforms && validated.lines == 0 {
            let why = if validated.ignored == 0 {
                "the log is empty"
            } else {
                "every line is ignored"
            };
            return Err(LogError::new(
                validated.files.join(", "),
                [
                    vec![format!("{why}, so there is nothing to validate")],
                    validated.warnings,
                ]
                .concat()
                .join("; "),
            ));
        }
        if validated.verdict == Conformance::Conforms {
            validated.omissions = summary.reading.take_omissions();
            validated.warnings = summary.reading.warnings(is_whole);
            omission::allow(&mut validated.omissions, &log.allowed);
            if !omission::are_allowed(&validated.omissions) {
                validated.verdict = Conformance::Inconclusive;
            }
            if log.is_strict && !validated.warnings.is_empty() {
                validated.verdict = Conformance::Inconclusive;
                let why = "a strict validation allows no warning";
                validated.warnings.push(why.to_owned());
            }
        }
        Ok(validated)
    }

    /// Adds the result of one partition to those of the earlier ones.
    fn validate_partition(
        &self,
        partition: &Partition<'_>,
        clock: &Clock<'_>,
        all: &mut Validated,
    ) -> Result<(), LogError> {
        let mut search = Search::run(self, partition, clock, Goal::Verdict)?;
        let (end, refused) = search.end();
        let ways = (search.layer[end].values()).fold(0, |sum, ways| ways.count.saturating_add(sum));
        all.lines += search.order.constraints(end);
        all.ignored += search.order.ignored;
        all.ways = all.ways.saturating_mul(ways).min(MAX_WAYS);
        all.hidden += search.simplest().map_or(0, |ways| ways.hidden);
        all.width = all.width.max(search.stepper.width);
        all.exhaustive &= search.is_exhaustive;
        all.torn = search.order.torn(&search.furthest);
        let (mut stop, mut bound) = (search.stop, None);
        if stop.is_none() {
            stop = std::mem::take(&mut search.stepper.paths).verify(self)?;
        }
        let may_exceed = search.stepper.is_cut || self.model.model.declared().is_some();
        if stop.is_none() && refused.is_some() && may_exceed {
            let clock = Clock::start(&self.limits);
            let lifted = Search::run(self, partition, &clock, Goal::Beyond(search.depth))?;
            let mut ways = lifted.layer.values().flat_map(|states| states.values());
            bound = ways.find_map(|ways| ways.exceeded.filter(|_| lifted.is_beyond()));
            stop = lifted.stop.filter(|_| bound.is_none());
        }
        let verdict = match (stop.is_some() || bound.is_some(), &all.torn[..], refused) {
            (true, ..) => Conformance::Inconclusive,
            (_, [_, ..], _) => Conformance::Incomplete,
            (.., Some(_)) => Conformance::Refused,
            _ => return Ok(()),
        };
        if verdict == Conformance::Refused
            || all.key.is_none()
            || stop.is_some_and(|stop| stop != Stop::States)
        {
            (all.verdict, all.stop, all.bound) = (verdict, stop, bound.map(str::to_owned));
            (all.depth, all.visits) = (search.depth, search.stepper.visits);
            if verdict == Conformance::Refused {
                let lines = search.order.next(search.end().0);
                let lines = lines.filter_map(|(_, line, _)| line.constraint());
                all.sizes = lines.flat_map(|line| bounds::sizes(&line)).collect();
            }
            all.refusal = match search.stop {
                None => Refusal::of(search, self, partition)?,
                Some(_) => None,
            };
            let is_at_fault = all.refusal.is_some() || stop.is_some();
            all.key = partition.key.filter(|_| is_at_fault).map(str::to_owned);
        }
        Ok(())
    }
}

impl Validated {
    /// Asserts that the log conforms.
    ///
    /// # Panics
    ///
    /// If the log does not conform. The message has the reason.
    #[track_caller]
    pub fn assert_conforms(&self) {
        assert!(self.verdict == Conformance::Conforms, "{self}");
    }
}

impl Display for Validated {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let verdict = match self.verdict {
            Conformance::Conforms => "conforms,",
            Conformance::Refused => "refused after",
            Conformance::Incomplete => "incomplete,",
            Conformance::Inconclusive => "inconclusive after",
        };
        let (ways, at_least) = match (self.ways, self.exhaustive) {
            (MAX_WAYS, true) => (" in a billion ways or more".to_owned(), "at least "),
            (ways, true) => (
                format!(" in {}", counted(ways as usize, "way")),
                "at least ",
            ),
            (_, false) => (String::new(), ""),
        };
        write!(
            f,
            "{}: {verdict} {} explained{ways}",
            visible(&self.files.join(", ")),
            counted(self.lines, "line")
        )?;
        if self.hidden > 0 {
            write!(
                f,
                ", with {at_least}{}",
                counted(self.hidden, "hidden step")
            )?;
        }
        if self.ignored > 0 {
            write!(f, "; {} ignored", self.ignored)?;
        }
        writeln!(f)?;
        for warning in &self.warnings {
            writeln!(f, "  warning: {warning}")?;
        }
        for omission in &self.omissions {
            writeln!(f, "  {}", omission.to_string().replace('\n', "\n  "))?;
        }
        if let Some(key) = &self.key {
            writeln!(f, "  for the key {}:", visible(key))?;
        }
        if let Some(bound) = &self.bound {
            let beyond = match &self.sufficient[..] {
                [] => "beyond it".to_owned(),
                bounds => format!("with {}", assignments(bounds)),
            };
            writeln!(
                f,
                "  the model's bound `{bound}` is exhausted, and {beyond} the model explains more:"
            )?;
        }
        for place in &self.torn {
            writeln!(
                f,
                "  {place} is cut short{}",
                if self.refusal.is_some() {
                    ", and the missing lines may explain this:"
                } else {
                    ""
                }
            )?;
        }
        self.refusal.iter().try_for_each(|refusal| refusal.fmt(f))?;
        if self.verdict == Conformance::Refused && !self.bounds.is_empty() {
            writeln!(f, "  the model's bounds: {}", assignments(&self.bounds))?;
        }
        if self.refusal.is_some() && self.stop.is_some() {
            writeln!(
                f,
                "  a limit ended the search for an explanation beyond the model's bounds:"
            )?;
        }
        match self.stop {
            Some(Stop::States) => writeln!(
                f,
                "  the system can be in more states at once than the maximum: log more detail, merge the nodes' logs, or hide fewer steps"
            ),
            Some(limit) => writeln!(f, "  {}", reached(limit)),
            None => Ok(()),
        }
    }
}

/// Returns the message that says which limit ended a check.
pub fn reached(limit: Stop) -> &'static str {
    match limit {
        Stop::States => "the maximum number of states was reached",
        Stop::Time => "the timeout was reached",
        Stop::Memory if has_address_space_limit() => {
            "the memory limit or that of `ulimit` was reached"
        }
        Stop::Memory => "the memory limit was reached",
        Stop::Interrupt => "interrupted",
    }
}

fn assignments(bounds: &[Bound]) -> String {
    Vec::from_iter(bounds.iter().map(|(name, value)| format!("{name}={value}"))).join(", ")
}
