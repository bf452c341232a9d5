//! Times a case in both builds, which take turns.

use std::io::{BufRead as _, BufReader, Write as _};
use std::process::{Child, ChildStdout, Command, Stdio};

use anyhow::{Context, Result, ensure};
use rand::RngExt as _;
use rand::seq::SliceRandom as _;
use rand_chacha::ChaCha8Rng;

use crate::build::{Case, LAYOUTS, layout};

/// The samples of one process. Together they include a node's periodic work, such as its checkpoints.
pub(crate) const SAMPLES: usize = 8;

/// A running case, which takes a sample on request. It ends with its standard input, and so also if this process is killed.
pub(crate) struct Sampler {
    child: Child,
    replies: BufReader<ChildStdout>,
    pub(crate) operations: u64,
    nanoseconds: u64,
}

impl Sampler {
    pub(crate) fn start(command: &mut Command) -> Result<Self> {
        let mut child = command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()?;
        Ok(Self {
            replies: BufReader::new(child.stdout.take().expect("it is piped")),
            child,
            operations: 0,
            nanoseconds: 0,
        })
    }

    pub(crate) fn sample(&mut self) -> Result<()> {
        writeln!(self.child.stdin.as_ref().expect("it is piped"))?;
        let mut reply = String::new();
        self.replies.read_line(&mut reply)?;
        let (operations, nanoseconds) = reply.trim().split_once(' ').context("it has ended")?;
        self.operations += operations.parse::<u64>()?;
        self.nanoseconds += nanoseconds.parse::<u64>()?;
        Ok(())
    }

    /// Ends the process, and returns the mean nanoseconds of an operation.
    pub(crate) fn finish(mut self) -> Result<f64> {
        let status = self.child.wait()?;
        ensure!(status.success(), "it has ended with {status}");
        Ok(self.nanoseconds as f64 / self.operations as f64)
    }
}

/// Returns the nanoseconds of an operation on each side, from two fresh processes. A process keeps the placement of its
/// memory, which can change its speed, so a pair of them gives only one observation.
pub(crate) fn time_pair(sides: [&Case; 2], random: &mut ChaCha8Rng) -> Result<[f64; 2]> {
    let mut order = [0, 1];
    order.shuffle(random);
    // If both sides have the same code, they then also have the same layout.
    let index = random.random_range(0..LAYOUTS);
    let mut samplers = Vec::new();
    for side in order {
        // The system randomizes a process's pages, and this argument shifts its heap within a page.
        let padding = "x".repeat(random.random_range(1..=4096));
        let mut command = Command::new(layout(&sides[side].program, index));
        command.args([&sides[side].name, &padding]);
        samplers.push((side, Sampler::start(&mut command)?));
    }
    for _ in 0..SAMPLES {
        samplers.shuffle(random);
        for (_, sampler) in &mut samplers {
            sampler.sample()?;
        }
    }
    let mut times = [0.0; 2];
    for (side, sampler) in samplers {
        times[side] = sampler.finish()?;
    }
    Ok(times)
}
