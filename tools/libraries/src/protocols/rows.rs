//! Reads the rows of `protocols.toml`, and builds their checks.

use std::error::Error;

use concord::Check;
use concord::node::{Model, Scenario};
use serde::Deserialize;

use super::register::{self, Call, Feature, Reads, Setup, Value};
use super::releases::{foca_0_11, foca_0_12, foca_2};
use super::{membership, omnipaxos, raft};

const ROWS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/protocols.toml");

/// A row of the survey. `protocols.toml` describes the fields.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Row {
    pub library: String,
    pub name: String,
    pub scenario: Vec<String>,
    pub calls: Vec<Vec<String>>,
    reads: Reads,
    elected: bool,
    pub violates: Option<String>,
    pub finding: Option<String>,
}

#[derive(Deserialize)]
struct Rows {
    row: Vec<Row>,
}

pub fn read() -> Result<Vec<Row>, String> {
    let text =
        std::fs::read_to_string(ROWS).map_err(|error| format!("cannot read {ROWS}: {error}"))?;
    let rows: Rows = toml::from_str(&text).map_err(|error| format!("{ROWS}: {error}"))?;
    Ok(rows.row)
}

impl Row {
    pub fn check(&self) -> Result<Check<Model>, Box<dyn Error>> {
        let scenario = Scenario::read(self.scenario.join("\n").as_bytes())?;
        let clients = self
            .calls
            .iter()
            .map(|calls| calls.iter().map(|text| call(text)).collect());
        let scenario = scenario.clients(clients.collect::<Result<Vec<Vec<_>>, _>>()?);
        let setup = Setup {
            reads: self.reads,
            is_elected: self.elected,
            is_simulated: false,
            features: vec![if self.reads == Reads::Lease {
                Feature::Tick
            } else {
                Feature::Campaign
            }],
        };
        Ok(match self.library.as_str() {
            "foca 0.11.0" => membership::check::<foca_0_11::glue::Swim, _>(scenario),
            "foca 0.12.0" => membership::check::<foca_0_12::glue::Swim, _>(scenario),
            "foca 2.0.0" => membership::check::<foca_2::glue::Swim, _>(scenario),
            "raft 0.7.0" => register::check::<raft::Server>(scenario, setup),
            "omnipaxos 0.2.4" => register::check::<omnipaxos::Server<false>>(scenario, setup),
            other => return Err(format!("unknown library \"{other}\"").into()),
        })
    }
}

fn call(text: &str) -> Result<Call, String> {
    let value = text
        .strip_prefix("write ")
        .and_then(|value| value.parse().ok())
        .map(Value::Number);
    let read = (text == "read").then_some(Call::Read);
    let call = value.map(|value| Call::Write { value }).or(read);
    call.ok_or(format!("expected \"read\" or \"write N\", got \"{text}\""))
}
