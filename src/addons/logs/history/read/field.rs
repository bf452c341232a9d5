//! The names of the fields of a history's records.

use std::fmt::{self, Display};

use strsim::osa_distance;

/// A field of a record.
pub(super) struct Field {
    /// The accepted names, in order of precedence.
    pub(super) names: &'static [&'static str],
    /// Other names that writers choose, in lower case and without punctuation. They are reported, never read.
    synonyms: &'static [&'static str],
}

pub(super) const PROCESS: Field = Field::new(&["process", "client", "client_id", "thread"]);
pub(super) const FUNCTION: Field = Field::new(&["f", "function", "op", "operation"]);
pub(super) const TYPE: Field = Field {
    names: &["type", "outcome", "status"],
    synonyms: &["kind", "state", "ok", "success", "succeeded"],
};
pub(super) const KEY: Field = Field {
    names: &["key"],
    synonyms: &["k", "keyid", "keyname"],
};
/// The value of an invocation.
pub(super) const ARGUMENT: Field = Field {
    names: &["argument", "input", "value"],
    synonyms: &["v", "args", "amount", "by", "delta"],
};
/// The value of a read's completion.
pub(super) const RESULT: Field = Field::new(&["result", "output", "value"]);
/// The result of an update, whose `value` may repeat the argument.
pub(super) const OUTPUT: Field = Field {
    names: &["result", "output"],
    synonyms: &["ok", "success", "succeeded", "swapped", "applied"],
};
pub(super) const INPUT: Field = Field::new(&["argument", "input"]);
pub(super) const VALUE: Field = Field::new(&["value"]);
pub(super) const TIME: Field = Field::new(&["time"]);
pub(super) const START: Field = Field::new(&["call", "start", "call_time", "start_time"]);
pub(super) const END: Field = Field::new(&["return", "end", "return_time", "end_time"]);
pub(super) const FINAL: Field = Field {
    names: &["final?", "final"],
    synonyms: &["isfinal", "finalread"],
};
/// The reason why an operation did not succeed. Its absence from other records is no sign of a misspelling.
pub(super) const ERROR: Field = Field::new(&["error", "err", "exception"]);

/// The fields that are read. Each accepted name belongs to one of them.
pub(super) const ALL: [Field; 11] = [
    PROCESS, FUNCTION, TYPE, KEY, INPUT, OUTPUT, VALUE, TIME, START, END, FINAL,
];

impl Field {
    pub(super) fn is_accepted(name: &str) -> bool {
        ALL.iter().any(|field| field.has(name))
    }

    pub(super) fn is_synonym(&self, name: &str) -> bool {
        self.synonyms.contains(&name)
    }

    pub(super) fn has(&self, name: &str) -> bool {
        self.names.contains(&name)
    }

    const fn new(names: &'static [&'static str]) -> Self {
        Field {
            names,
            synonyms: &[],
        }
    }

    /// Returns whether `name` is probably meant as this field: it is a synonym, an abbreviation or one typo away.
    pub(super) fn resembles(&self, name: &str) -> bool {
        let letters = name.chars().filter(|char| char.is_alphanumeric());
        let name = String::from_iter(letters).to_lowercase();
        let is_near = |accepted: &&str| {
            osa_distance(accepted, &name) <= 1 || (name.len() > 2 && accepted.starts_with(&name))
        };
        self.is_synonym(&name) || self.names.iter().any(is_near)
    }
}

/// Lists the accepted names, as in `"result", "output" or "value"`.
impl Display for Field {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, name) in self.names.iter().enumerate() {
            let separator = match index {
                0 => "",
                _ if index + 1 == self.names.len() => " or ",
                _ => ", ",
            };
            write!(f, "{separator}\"{name}\"")?;
        }
        Ok(())
    }
}
