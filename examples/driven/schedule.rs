//! Parses the schedules that `concord cases` prints.

use std::ffi::OsString;
use std::io;
use std::sync::Arc;

use anyhow::{Context, Result, ensure};
use concord::cli::{self, Console};
use concord::models::SYSTEMS;
use concord::models::causal::{Call, Packet};
use serde::Deserialize;
use serde_json::{Deserializer, Value};

pub(crate) struct Schedule {
    pub(crate) case: u64,
    pub(crate) steps: Vec<Step>,
}

#[derive(Deserialize)]
pub(crate) struct Step {
    #[serde(flatten)]
    pub(crate) action: Action,
    pub(crate) text: String,
    /// The model's state after this step.
    pub(crate) after: Value,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(tag = "kind", content = "args", rename_all = "snake_case")]
pub(crate) enum Action {
    /// A client submits a call to the node with the same index.
    Submit {
        client: usize,
        call: Call,
    },
    Flush {
        node: usize,
    },
    Deliver {
        to: usize,
        message: Packet,
    },
}

/// Runs a `concord cases` command in this process, and returns its schedules.
pub(crate) fn schedules(command: &str) -> Result<Vec<Schedule>> {
    let mut output = Vec::new();
    let mut console = Console {
        input: &mut io::empty(),
        output: &mut output,
        errors: &mut anstream::stderr(),
        width: None,
        interrupt: Arc::default(),
        owns_process: false,
    };
    let code = cli::run(
        SYSTEMS,
        command.split(' ').map(OsString::from),
        &mut console,
    );
    ensure!(code == 0, "`{command}` ended with {code}");
    let mut schedules = Vec::new();
    for line in Deserializer::from_slice(&output).into_iter::<Value>() {
        let line = line?;
        if let Some(case) = line["case"].as_u64() {
            let steps = Vec::new();
            schedules.push(Schedule { case, steps });
        } else {
            let schedule = schedules.last_mut().context("a step without a schedule")?;
            schedule.steps.push(serde_json::from_value(line)?);
        }
    }
    Ok(schedules)
}
