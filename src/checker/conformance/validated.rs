//! The verdict on a log.

use std::fmt::{self, Display};

use serde::Serialize;

use super::search::Search;
use super::{Log, LogError, Place, Refusal, Specification};
use crate::readable::visible;
use crate::search::limits::Stop;

/// More ways are not counted, so that every reader of JSON has the same number.
const MAX_WAYS: u64 = 1_000_000_000;

/// Whether a log is a behaviour of a model.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Conformance {
    Conforms,
    Refused,
    /// A file ends within a line. All before is explained, or might be by what is missing.
    Incomplete,
    /// A limit ended the search.
    Inconclusive,
}

/// What came of a log.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Validated {
    pub files: Vec<String>,
    pub verdict: Conformance,
    /// Lines that are explained.
    pub lines: usize,
    /// Lines that were read and say nothing about the model.
    pub ignored: usize,
    /// The orders of lines and choices of steps that explain them, up to a billion.
    pub ways: u64,
    /// The fewest hidden steps of any.
    pub hidden: usize,
    /// The most states that the system could be in at once.
    pub width: usize,
    /// The lines within which files end.
    pub torn: Vec<Place>,
    pub refusal: Option<Refusal>,
    /// The limit that ended the search, if one did.
    #[serde(skip)]
    pub stop: Option<Stop>,
}

impl Specification {
    /// Whether some behaviour of the model explains every line of a log.
    ///
    /// # Errors
    ///
    /// If a line cannot be read or mapped, or none says anything.
    pub fn validate(&self, log: &Log) -> Result<Validated, LogError> {
        let search = Search::run(self, log, false)?;
        let (end, refused) = search.end();
        let torn = search.order.torn(&search.furthest);
        let mut validated = Validated {
            files: log.names(),
            verdict: match (search.stop, &torn[..], refused) {
                (Some(_), ..) => Conformance::Inconclusive,
                (_, [_, ..], _) => Conformance::Incomplete,
                (.., Some(_)) => Conformance::Refused,
                _ => Conformance::Conforms,
            },
            lines: search.order.constraints(end),
            ignored: search.order.ignored,
            ways: search.layer[end]
                .values()
                .fold(0, |all, ways| ways.count.saturating_add(all).min(MAX_WAYS)),
            hidden: search.simplest().map_or(0, |ways| ways.hidden),
            width: search.stepper.width,
            torn,
            refusal: None,
            stop: search.stop,
        };
        if validated.verdict == Conformance::Conforms && validated.lines == 0 {
            let why = if validated.ignored == 0 {
                "the log is empty"
            } else {
                "every line is ignored"
            };
            return Err(LogError::new(
                validated.files.join(", "),
                format!("{why}, so there is nothing to judge"),
            ));
        }
        if search.stop.is_none() {
            validated.refusal = Refusal::of(search, self, log)?;
        }
        Ok(validated)
    }
}

impl Validated {
    /// Panics unless the log conforms, and says why not.
    ///
    /// # Panics
    ///
    /// See above.
    #[track_caller]
    pub fn assert_conforms(&self) {
        assert!(self.verdict == Conformance::Conforms, "{self}");
    }
}

impl Display for Validated {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let counted =
            |number: u64, noun| format!("{number} {noun}{}", if number == 1 { "" } else { "s" });
        let verdict = match self.verdict {
            Conformance::Conforms => "conforms,",
            Conformance::Refused => "refused after",
            Conformance::Incomplete => "incomplete,",
            Conformance::Inconclusive => "inconclusive after",
        };
        let ways = if self.ways < MAX_WAYS {
            counted(self.ways, "way")
        } else {
            "a billion ways or more".to_owned()
        };
        write!(
            f,
            "{}: {verdict} {} explained in {ways}",
            visible(&self.files.join(", ")),
            counted(self.lines as u64, "line")
        )?;
        if self.hidden > 0 {
            write!(
                f,
                ", with at least {}",
                counted(self.hidden as u64, "hidden step")
            )?;
        }
        if self.ignored > 0 {
            write!(f, "; {} ignored", self.ignored)?;
        }
        writeln!(f)?;
        for place in &self.torn {
            writeln!(
                f,
                "  {place} is cut short{}",
                if self.refusal.is_some() {
                    ", and what is missing may explain this:"
                } else {
                    ""
                }
            )?;
        }
        match (self.stop, &self.refusal) {
            (Some(Stop::States), _) => writeln!(
                f,
                "  the system can be in {} states or more, which is over the limit: let lines say more, join the logs of nodes, or hide fewer steps",
                self.width
            ),
            (Some(Stop::Time), _) => writeln!(f, "  the time is up"),
            (Some(Stop::Memory), _) => writeln!(f, "  the limit of memory is reached"),
            (Some(Stop::Interrupt), _) => writeln!(f, "  interrupted"),
            (None, refusal) => refusal.iter().try_for_each(|refusal| refusal.fmt(f)),
        }
    }
}
