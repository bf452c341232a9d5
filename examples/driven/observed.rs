//! What a node shows, and what the model expects it to show.

use std::collections::BTreeSet;

use anyhow::Result;
use concord::systems::causal::trace::live::Look;
use serde_json::{Map, Value};

use crate::pair::{NAMES, Pair};

/// In the words of the model's states.
#[derive(PartialEq, Eq, Debug)]
pub(crate) struct Observed {
    clock: String,
    unconfirmed: usize,
    mails: BTreeSet<String>,
}

impl Observed {
    pub(crate) fn of_node(pair: &Pair, at: usize) -> Result<Self> {
        let clock = pair.look(at, Look::Clock)?;
        let send_log = pair.look(at, Look::SendLog)?;
        let set = pair.look(at, Look::Orset("u".into()))?;
        let elements = set["structure"].as_array().into_iter().flatten();
        let mails = elements
            .filter(|element| !element["content"].is_null())
            .map(|mail| format!("Pair {{value: {}, tag: {}}}", mail["value"], mail["tag"]));
        Ok(Self {
            clock: format!("Clock([{}, {}])", clock["a"], clock["b"]),
            unconfirmed: send_log["entries"].as_array().map_or(0, Vec::len),
            mails: mails.collect(),
        })
    }

    /// A state leaves out what is empty, and so the elements without content.
    pub(crate) fn of_model(state: &Value, at: usize) -> Self {
        let disk = &state[NAMES[at]]["disk"];
        let mails = &disk["record"]["payload"]["users"]["\"u\""]["structure"]["pairs"];
        Self {
            clock: disk["record"]["clock"]
                .as_str()
                .unwrap_or_default()
                .to_owned(),
            unconfirmed: disk["send_log"]["records"].as_object().map_or(0, Map::len),
            mails: mails
                .as_object()
                .into_iter()
                .flat_map(Map::keys)
                .cloned()
                .collect(),
        }
    }
}
