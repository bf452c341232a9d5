//! Splits the state of a cluster into named parts, and measures them.

use concord_search::readable;
use serde_json::Value;

use crate::diagnostics::Language;
use crate::json::{excerpt, stable_hash};
use crate::scenario::stem;
use crate::table::NodeState;

/// The maximum number of fields of an object that is taken for a struct, and not for a map.
const MAX_FIELDS: usize = 32;

/// The place of a part. Of parts that grow together, the first is the most useful to name.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Place {
    State,
    Key,
    Durable,
    View,
    FreshIds,
    TimerNames,
    /// The inputs of a node that has neither a state nor a key.
    Inputs,
    Messages,
    InFlight,
    Clocks,
}

/// A part of the cluster's state, such as one field of all nodes.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Part {
    pub(super) place: Place,
    /// The path of the field, or empty for the whole place.
    pub(super) field: String,
}

/// The measures of a value. If a counter, list or map in it grows, so does `sum` or `text_len`.
#[derive(Clone, Copy)]
pub(super) struct Measures {
    /// The sum of the numbers in the value.
    pub(super) sum: u64,
    /// The length of the value's text.
    pub(super) text_len: u64,
    pub(super) hash: u64,
}

impl Measures {
    pub(super) fn of_count(count: usize) -> Self {
        let count = count as u64;
        Measures {
            sum: count,
            text_len: 0,
            hash: count,
        }
    }

    fn of_text(text: &str) -> Self {
        let words = text.split(|char: char| !char.is_ascii_digit());
        let numbers = words.filter_map(|word| word.parse().ok());
        Measures {
            sum: numbers.fold(0, u64::saturating_add),
            text_len: text.len() as u64,
            hash: stable_hash(&text),
        }
    }
}

impl Part {
    pub(super) fn whole(place: Place) -> Self {
        let field = String::new();
        Part { place, field }
    }

    /// Returns a text such as "`term` of a, b", given the text " of a, b".
    pub(super) fn text(&self, owners: &str, language: Language) -> String {
        let field = excerpt(&self.field);
        let whole = match self.place {
            Place::State if !field.is_empty() => return format!("`{field}`{owners}"),
            Place::TimerNames => return format!("the name of timer {field}{owners}"),
            Place::State => "the state",
            Place::Key => "the key",
            Place::Durable if language == Language::Rust => "the saved value",
            Place::Durable => "the durable state",
            Place::View => "the view",
            Place::FreshIds => "the number of fresh ids",
            Place::Inputs => "the sequence of inputs",
            Place::Messages => "the content of the messages",
            Place::InFlight => "the number of messages in flight",
            Place::Clocks => "the state of the clocks",
        };
        if field.is_empty() {
            format!("{whole}{owners}")
        } else {
            format!("`{field}` in {whole}{owners}")
        }
    }
}

/// Returns the parts of a node's state.
pub(super) fn of_node(state: &NodeState) -> Vec<(Part, Measures)> {
    let mut parts = Vec::new();
    let key = state.key.as_deref().map(|key| match key {
        // A key in Rust is a `Debug` text.
        Value::String(text) => readable::data(&format_args!("{text}")),
        other => other.clone(),
    });
    match key {
        Some(Value::Array(elements)) if elements.len() <= MAX_FIELDS => {
            for (index, element) in elements.iter().enumerate() {
                split(Place::Key, index.to_string(), element, &mut parts);
            }
        }
        Some(key) => split(Place::Key, String::new(), &key, &mut parts),
        None => {}
    }
    let places = [Place::State, Place::Durable, Place::View];
    for (place, value) in places
        .into_iter()
        .zip([&state.state, &state.durable, &state.view])
    {
        if let Some(value) = value {
            split(place, String::new(), value, &mut parts);
        }
    }
    if state.fresh_ids > 0 {
        let count = Measures::of_count(state.fresh_ids as usize);
        parts.push((Part::whole(Place::FreshIds), count));
    }
    for timer in &state.timers {
        let part = Part {
            place: Place::TimerNames,
            field: stem(&timer.name).to_owned(),
        };
        parts.push((
            part,
            Measures::of_text(timer.name.as_deref().unwrap_or_default()),
        ));
    }
    if !state.is_identified() {
        let inputs = state.origin().history().len();
        parts.push((Part::whole(Place::Inputs), Measures::of_count(inputs)));
    }
    parts
}

/// Appends the fields of a struct at any depth, or else the value as one part.
pub(super) fn split(place: Place, path: String, value: &Value, parts: &mut Vec<(Part, Measures)>) {
    let is_name = |name: &String| {
        let is_letter = |char: char| char.is_alphabetic() || char == '_';
        name.starts_with(is_letter)
            && name
                .chars()
                .all(|char| is_letter(char) || char.is_ascii_digit())
    };
    let fields = value
        .as_object()
        .filter(|fields| fields.len() <= MAX_FIELDS && fields.keys().all(is_name));
    let Some(fields) = fields else {
        let part = Part { place, field: path };
        parts.push((part, Measures::of_text(&value.to_string())));
        return;
    };
    for (name, field) in fields {
        let dot = if path.is_empty() { "" } else { "." };
        split(place, format!("{path}{dot}{name}"), field, parts);
    }
}
