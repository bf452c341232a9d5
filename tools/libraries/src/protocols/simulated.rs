//! The random walks of the protocol libraries.

use std::error::Error;

use concord::node::Scenario;

use super::register::{self, Feature, Reads, Setup};
use super::{findings, omnipaxos, raft, swim};
use crate::simulation::{Outcome, Row, Section};

pub const SIMULATED: Section = Section {
    heading: crate::SIMULATED_PROTOCOLS,
    name: "simulated-protocols",
    letter: 'S',
    findings: &findings::SIMULATED,
    known: &[("lease", "P2"), ("duplicate", "P3")],
    simulate,
};

fn simulate(row: &Row, threads: usize) -> Result<Outcome, Box<dyn Error>> {
    let scenario = Scenario::read(row.scenario().as_bytes())?;
    if row.library == "foca 2.0.0" {
        let check = swim::check(scenario, row.options()?).threads(threads);
        return Outcome::new(&check.simulate(row.walks()), &["rejoins"]);
    }
    let features: Vec<Feature> = row.options()?;
    let has_snapshots = features.contains(&Feature::Snapshots);
    let setup = Setup {
        reads: if features.contains(&Feature::LeaseReads) {
            Reads::Lease
        } else {
            Reads::Quorum
        },
        is_elected: false,
        is_simulated: true,
        features,
    };
    let check = match row.library.as_str() {
        "raft 0.7.0" => register::check::<raft::Server>(scenario, setup),
        "omnipaxos 0.2.4" if has_snapshots => {
            register::check::<omnipaxos::Server<true>>(scenario, setup)
        }
        "omnipaxos 0.2.4" => register::check::<omnipaxos::Server<false>>(scenario, setup),
        other => return Err(format!("unknown library \"{other}\"").into()),
    };
    Outcome::new(
        &check.threads(threads).simulate(row.walks()),
        &["reads_a_write"],
    )
}
