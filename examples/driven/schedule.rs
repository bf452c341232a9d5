//! Parses the schedules that `concord cases` prints.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::io;
use std::sync::Arc;

use anyhow::{Context, Result, ensure};
use concord::cli::{self, Console};
use concord::models::SYSTEMS;
use serde::Deserialize;
use serde_json::{Deserializer, Value};

pub(crate) struct Schedule {
    pub(crate) case: u64,
    pub(crate) steps: Vec<Step>,
}

#[derive(Deserialize)]
pub(crate) struct Step {
    pub(crate) args: Action,
    pub(crate) text: String,
    /// The value of each replica after this step.
    pub(crate) after: BTreeMap<String, i64>,
}

#[derive(Deserialize)]
#[serde(tag = "kind")]
pub(crate) enum Action {
    Apply {
        replica: usize,
        /// The operation's index and its amount.
        op: (usize, String),
        sends: MessageName,
    },
    Receive {
        replica: usize,
        receives: MessageName,
    },
    Duplicate {
        replica: usize,
        receives: MessageName,
    },
    /// Both replicas exchange all that they have.
    Session,
    Reload {
        replica: usize,
    },
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Deserialize)]
pub(crate) struct MessageName {
    sender: usize,
    number: usize,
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
