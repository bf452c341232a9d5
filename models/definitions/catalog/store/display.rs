//! Formats the states and call results of the store model for counterexamples.

use bytes::Bytes;
use concord_systems::catalog::Store as _;
use concord_systems::catalog::store::{Memory, Pair};
use serde_json::Value;

use super::{CLIENT_NAMES, Process};
use crate::catalog::display::key;
use crate::readable;
use crate::violation::braced;

/// The result of a store call, which counterexamples can display.
pub(super) trait Answer {
    fn text(&self) -> String;
}

impl Answer for Bytes {
    fn text(&self) -> String {
        key(self)
    }
}

impl Answer for bool {
    fn text(&self) -> String {
        self.to_string()
    }
}

impl Answer for u64 {
    fn text(&self) -> String {
        match *self {
            u64::MAX => "the newest timestamp".to_owned(),
            ts => format!("timestamp {ts}"),
        }
    }
}

impl Answer for Option<u64> {
    fn text(&self) -> String {
        self.map_or("none".to_owned(), |ts| ts.text())
    }
}

impl Answer for Vec<Pair> {
    fn text(&self) -> String {
        braced(
            self.iter()
                .map(|pair| format!("{}: {}", key(&pair.key), key(&pair.value))),
        )
    }
}

impl<T: Answer> Answer for Result<T, &'static str> {
    fn text(&self) -> String {
        self.as_ref()
            .map_or_else(|code| format!("the error {code}"), T::text)
    }
}

/// Returns every stored version as `a=p at 1`. Only the store's `Debug` text reveals the versions that reads hide.
fn versions(store: &Memory) -> Vec<String> {
    let data = readable::data(store);
    let bytes = |text: &str| {
        text.trim_start_matches("b\"")
            .trim_end_matches('"')
            .to_owned()
    };
    let mut all = Vec::new();
    for (key, versions) in data["keys"].as_object().into_iter().flatten() {
        for version in versions.as_array().into_iter().flatten() {
            let value = version["value"]
                .as_str()
                .map_or("tombstone".to_owned(), bytes);
            let expiry = version["expire_at"].as_u64().filter(|ts| *ts > 0);
            let expiry = expiry.map(|ts| format!(" until {ts}")).unwrap_or_default();
            all.push(format!(
                "{}={value} at {}{expiry}",
                bytes(key),
                version["ts"]
            ));
        }
    }
    all
}

pub(super) fn summary(store: &Memory) -> String {
    let last = store.last_commit_ts().unwrap_or(0);
    format!("{} (last commit {last})", braced(versions(store)))
}

pub(super) fn process(process: &Process) -> Value {
    let store = |store: &Memory| {
        readable::parts([
            ("versions", versions(store).into()),
            ("last_commit_ts", store.last_commit_ts().ok().into()),
            ("min_retained_ts", store.min_retained_ts().ok().into()),
        ])
    };
    let begun = CLIENT_NAMES.into_iter().zip(process.begun.map(Value::from));
    let seen = process.seen;
    let is_wrong = seen.wrong || seen.unguarded || seen.beyond || seen.misjudged;
    let checkpoint = process.checkpoint.as_ref().map(|(saved, _)| summary(saved));
    readable::parts([
        ("store", store(&process.store)),
        ("checkpoint", checkpoint.into()),
        ("last result", is_wrong.then_some("wrong").into()),
        ("batch begun at", readable::parts(begun)),
    ])
}
