//! Small traces in a short notation.
//!
//! Steps extend `common/notation` as follows:
//!
//! - `'ab'`: the bytes of a text, where `0` is the zero byte.
//! - `<1:a..c=5>`: a route. `..*` is unbounded, and `@` state and `^` parent may follow.
//! - `(1:a..c=5)`: an engine's route, without load.
//! - `%1:a..c=5%`: the record of a route. `~=7`: the record of a number.
//! - `~v`, `~n`: the keys of the version and the next id. `~r1`: the key of a route.

use bytes::Bytes;
use concord_catalog::codec::{encode_number, encode_route};
use concord_catalog::{Level, Route, Settings, keys};
use serde_json::{Value, json};

use super::{hex, notation, run};
use crate::unless_zero;

/// The configuration of a trace, whose admission is strict.
#[derive(Clone, Copy, Debug)]
pub(super) struct Config {
    pub(super) level: u8,
}

pub(super) const ONE: Config = Config { level: 1 };
pub(super) const TWO: Config = Config { level: 2 };

impl Config {
    pub(super) fn trace(self, steps: &str) -> String {
        let config = json!({"admission": "strict", "level": self.level, "nodes": ["a", "b"]});
        notation::trace("catalog", &config, &expanded(steps, self.level))
    }

    /// Asserts that all steps conform.
    #[track_caller]
    pub(super) fn conforms(self, steps: &str) {
        let trace = self.trace(steps);
        let replayed = run(&trace);
        let told = replayed.to_json("catalog", "x").to_string();
        let expected = format!("conforms {}", trace.lines().count() - 1);
        assert_eq!(notation::verdict(replayed), expected, "{told}");
    }
}

/// Expands this module's shorthand to JSON.
fn expanded(steps: &str, level: u8) -> String {
    let mut expanded = String::new();
    let mut rest = steps;
    while let Some(at) = rest.find(['\'', '<', '(', '%', '~']) {
        let (before, sign) = rest.split_at(at);
        expanded += before;
        let (kind, sign) = sign.split_at(1);
        // Arrows and comparisons are not shorthand.
        let length = match kind {
            "~" => 1 + sign[1..].chars().take_while(char::is_ascii_digit).count(),
            _ => {
                let close = [("'", '\''), ("<", '>'), ("(", ')'), ("%", '%')];
                let (_, close) = close
                    .iter()
                    .find(|(open, _)| *open == kind)
                    .expect("a sign");
                sign.find(*close).expect("a sign ends")
            }
        };
        let (sign, after) = sign.split_at(length);
        expanded += &meaning(kind, sign, level).to_string();
        rest = if kind == "~" { after } else { &after[1..] };
    }
    expanded + rest
}

/// Returns the JSON value of one shorthand. `kind` is its opening character, and `sign` is the text after it, without the
/// closing character.
fn meaning(kind: &str, sign: &str, level: u8) -> Value {
    match kind {
        "'" => json!(hex(key(sign))),
        "<" => told_route(&route(sign), level),
        "%" => json!(hex(record(&route(sign), level))),
        "(" => {
            let route = route(sign);
            json!({
                "end": route.end.map(hex), "group_id": route.group, "load": 0,
                "route_id": route.id, "start": hex(route.start), "state": u8::from(route.state),
            })
        }
        _ => {
            let (kind, rest) = sign.split_at(1);
            json!(hex(match kind {
                "v" => keys::VERSION.into(),
                "n" => keys::NEXT_ROUTE_ID.into(),
                "r" => keys::route(number(rest)),
                _ => encode_number(number(rest)),
            }))
        }
    }
}

fn told_route(route: &Route, level: u8) -> Value {
    let mut told = json!({
        "end": route.end.as_ref().map(hex), "group_id": route.group,
        "parent_route_id": route.parent.unwrap_or(0), "route_id": route.id,
        "start": hex(&route.start), "state": u8::from(route.state),
    });
    if level == 2 {
        told["split_at_hlc"] = json!(route.split_at.unwrap_or(0));
    }
    told
}

fn record(route: &Route, level: u8) -> Bytes {
    let level = if level == 1 { Level::One } else { Level::Two };
    encode_route(route, &Settings::strict(level)).expect("a valid route")
}

fn number(text: &str) -> u64 {
    text.parse().expect("a number")
}

fn key(text: &str) -> Bytes {
    text.replace('0', "\0").into()
}

/// Parses a route of the form `1:a..c=5@1^2`: id, range, group, state and parent.
fn route(sign: &str) -> Route {
    let (sign, parent) = sign.split_once('^').unwrap_or((sign, "0"));
    let (sign, state) = sign.split_once('@').unwrap_or((sign, "0"));
    let (id, range) = sign.split_once(':').expect("an id");
    let (range, group) = range.split_once('=').expect("a group");
    let (start, end) = range.split_once("..").expect("a range");
    Route {
        id: number(id),
        start: key(start),
        end: (end != "*").then(|| key(end)),
        group: number(group),
        state: state.parse::<u8>().expect("a byte").into(),
        parent: unless_zero(number(parent)),
        split_at: None,
    }
}
