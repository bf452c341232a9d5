//! `--together`: checks the logs of several nodes against each other.

use std::ffi::OsStr;
use std::io;
use std::path::PathBuf;

use anyhow::{Result, ensure};
use concord_checker::registry::System;
use concord_cli::Console;
use concord_cli::options::{Allowed, Format};
use concord_cli::text::{GREEN, RED, YELLOW, counted};
use concord_search::omission::{self, Omission};
use concord_search::readable::visible;
use serde_json::json;

use super::{Basis, Rank, ReplayResult, omission_lines, open};
use crate::systems::causal::replay::together::{self, Finding, History, Place, Rule};

const ONE_LOG: &str = "fewer than two logs have a step of a node, so none is compared with another; \
    add the log of another node";

/// The logs that were replayed so far.
pub(super) struct Together<'a> {
    system: &'a System,
    files: &'a [PathBuf],
    histories: Vec<History>,
}

impl<'a> Together<'a> {
    pub(super) fn new(system: &'a System, files: &'a [PathBuf]) -> Result<Self> {
        ensure!(
            system.name == "causal",
            "--together supports causal only; omit it to check each log of {} separately",
            system.name
        );
        Ok(Self {
            system,
            files,
            histories: Vec::new(),
        })
    }

    /// Replays one log on its own, and keeps its history.
    pub(super) fn replay(
        &mut self,
        file: &OsStr,
        console: &mut Console<'_>,
    ) -> io::Result<ReplayResult> {
        let (replayed, history) = together::replay(&file.to_string_lossy(), open(file, console)?)?;
        self.histories.extend(history);
        Ok((Basis::CORRECT, replayed))
    }

    /// Prints and returns the overall verdict. `apart` is the worst verdict on an individual log.
    pub(super) fn conclude(
        self,
        apart: Rank,
        allowed: &Allowed,
        format: Format,
        console: &mut Console<'_>,
    ) -> Result<Rank> {
        let mut finding = None;
        let mut omissions = Vec::new();
        if apart < Rank::Diverges {
            finding = together::judge(&self.histories).err();
            if finding.is_none() && self.histories.len() < 2 {
                omissions.push(Omission::new("one_log", ONE_LOG));
            }
        }
        omission::allow(&mut omissions, &allowed.names);
        let mut rank = finding
            .as_ref()
            .map_or(apart, |finding| match finding.rule {
                Rule::OneLogEach | Rule::OneGroup => Rank::Unusable,
                Rule::Complete => Rank::Incomplete,
                _ => Rank::Diverges,
            });
        if !omission::are_allowed(&omissions) {
            rank = rank.max(Rank::Inconclusive);
        }
        let (verdict, colour) = match rank {
            Rank::Conforms => ("conforms", GREEN),
            Rank::Inconclusive => ("inconclusive", YELLOW),
            Rank::Incomplete => ("incomplete", YELLOW),
            Rank::Diverges => ("diverges", RED),
            Rank::Unusable => ("unusable", YELLOW),
        };
        match format {
            Format::Json => console.print_line(&json!({
                "schema": "concord.together/1",
                "system": self.system.name,
                "files": Vec::from_iter(self.files.iter().map(|file| file.to_string_lossy())),
                "verdict": verdict,
                "finding": finding,
                "omissions": omissions,
            }))?,
            Format::Human => {
                let why = match (&finding, rank) {
                    (Some(finding), _) => format!(": {}", human(finding)),
                    (None, Rank::Conforms | Rank::Inconclusive) => {
                        format!(", {}", counted(self.files.len(), "log"))
                    }
                    (None, Rank::Incomplete) => ", all whole lines conform".to_owned(),
                    (None, _) => ", in an individual log; the logs were not compared".to_owned(),
                };
                console.print(format!("together: {colour}{verdict}{colour:#}{why}\n"))?;
                console.print(omission_lines(&omissions))?;
            }
        }
        Ok(rank)
    }
}

fn human(finding: &Finding) -> String {
    let clock = finding
        .clock
        .iter()
        .map(|clock| format!("both clocks are {clock}"));
    let places = finding.places.iter().map(|place| {
        let Place {
            file,
            line,
            node,
            text,
        } = place;
        format!("{file}, line {line}: {node} {text}")
    });
    let mut lines = vec![finding.message.to_owned()];
    lines.extend(clock.chain(places).map(|line| visible(&line)));
    lines.join("\n  ")
}
