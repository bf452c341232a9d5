//! Benchmarks log validation by the length of the log and by the number of states that the system can be in.
//!
//! Each log is validated in a separate process, to measure its peak memory. The baseline only parses the same lines.

use std::env;
use std::fs::File;
use std::hint::black_box;
use std::io::{BufRead as _, BufReader, BufWriter, Write as _};
use std::process::Command;
use std::time::Instant;

use anyhow::{Result, ensure};
use concord::Check;
use concord::conformance::Log;
use concord::stateright::Model;
use serde_json::Value;

/// A model with a logged count and a hidden value, which is one of `width` and is never logged.
struct Counter {
    width: u32,
    period: u32,
}

#[derive(Clone, Debug, Hash, PartialEq)]
struct State {
    count: u32,
    secret: u32,
}

impl Model for Counter {
    type State = State;
    type Action = &'static str;

    fn init_states(&self) -> Vec<State> {
        (0..self.width)
            .map(|secret| State { count: 0, secret })
            .collect()
    }

    fn actions(&self, _: &State, actions: &mut Vec<&'static str>) {
        actions.extend(["count", "reset"]);
    }

    fn next_state(&self, state: &State, action: &'static str) -> Option<State> {
        let count = if action == "count" {
            (state.count + 1) % self.period
        } else {
            0
        };
        Some(State { count, ..*state })
    }
}

/// Three replicas of a counter. An increment returns a value above the node's last, and at most the true total.
struct Replicas;

#[derive(Clone, Debug, PartialEq)]
struct Increment {
    node: usize,
    value: u64,
}

impl Model for Replicas {
    /// The total, and the value at each node.
    type State = (u64, [u64; 3]);
    type Action = Increment;

    fn init_states(&self) -> Vec<Self::State> {
        vec![Self::State::default()]
    }

    fn actions(&self, _: &Self::State, _: &mut Vec<Increment>) {}

    fn next_state(
        &self,
        &(total, mut values): &Self::State,
        Increment { node, value }: Increment,
    ) -> Option<Self::State> {
        let last = std::mem::replace(&mut values[node], value);
        (last < value && value <= total + 1).then_some((total + 1, values))
    }
}

/// Returns the seconds to validate the mutually unordered logs of three nodes, as the best of five runs.
fn three_nodes(increments: u64) -> Result<f64> {
    let (mut texts, mut values) = ([const { String::new() }; 3], [0; 3]);
    for total in 1..=increments {
        let node = (total * total / 7 % 3) as usize;
        // A node receives the others' increments only occasionally.
        values[node] = if total % 50 == 0 {
            total
        } else {
            values[node] + 1
        };
        texts[node] += &format!(
            "{{\"kind\":\"Increment\",\"args\":{{\"node\":{node},\"value\":{}}}}}\n",
            values[node]
        );
    }
    let log = (["a", "b", "c"].into_iter().zip(texts))
        .fold(Log::default(), |log, (name, text)| log.text(name, text));
    let mut best = f64::INFINITY;
    for _ in 0..5 {
        let check = Check::new(Replicas).line_actions(|_, _, line| {
            let (node, value) = (
                line.args["node"].as_u64()? as usize,
                line.args["value"].as_u64()?,
            );
            Some(vec![Increment { node, value }])
        });
        let (log, started) = (log.clone(), Instant::now());
        check.observed_by(log)?.assert_conforms();
        best = best.min(started.elapsed().as_secs_f64());
    }
    Ok(best)
}

fn main() -> Result<()> {
    if cfg!(not(target_os = "linux")) {
        println!("skipped: this bench reads /proc");
        return Ok(());
    }
    match &Vec::from_iter(env::args().skip(1))[..] {
        [option, width, period, lines] if option == "--one" => {
            measure(width.parse()?, period.parse()?, lines.parse()?)?
        }
        [option] if option == "--bench" => {
            let [short, long] = [10_000, 100_000].map(three_nodes);
            let (short, long) = (short?, long?);
            println!(
                "three nodes: 10,000 increments {short:.3} s, 100,000 increments {long:.3} s, ratio {:.1}\n",
                long / short
            );
            println!("states  width     lines    lines/s  × parsing  MiB");
            for (period, width) in [4, u32::MAX]
                .into_iter()
                .flat_map(|period| [1, 10, 1_000].map(|width| (period, width)))
            {
                // A billion new states would take a quarter of an hour.
                let longest = if (period, width) == (u32::MAX, 1_000) {
                    10_000
                } else {
                    1_000_000
                };
                for lines in [longest / 10, longest] {
                    let numbers = [width, period, lines].map(|number| number.to_string());
                    ensure!(
                        Command::new(env::current_exe()?)
                            .arg("--one")
                            .args(numbers)
                            .status()?
                            .success()
                    );
                }
            }
        }
        _ => {}
    }
    Ok(())
}

fn measure(width: u32, period: u32, lines: u32) -> Result<()> {
    let file = tempfile::NamedTempFile::new()?;
    let mut writer = BufWriter::new(file.as_file());
    for line in 1..=lines {
        writeln!(
            writer,
            r#"{{"kind":"count","after":{{"count":{}}}}}"#,
            line % period
        )?;
    }
    writer.flush()?;

    let started = Instant::now();
    for line in BufReader::new(File::open(&file)?).lines() {
        black_box(serde_json::from_str::<Value>(&line?)?);
    }
    let (parsing, started) = (started.elapsed(), Instant::now());
    let validated = Check::new(Counter { width, period })
        .observed_by(Log::files([file.path()]).exhaustive())?;
    let time = started.elapsed();
    validated.assert_conforms();
    ensure!((validated.lines, validated.width) == (lines as usize, width as usize));

    let states = if period < lines { "recur" } else { "new" };
    let (rate, ratio) = (
        f64::from(lines) / time.as_secs_f64(),
        time.div_duration_f64(parsing),
    );
    println!(
        "{states:6} {width:6} {lines:9} {rate:10.0} {ratio:10.1} {:4}",
        support::memory::peak_bytes() >> 20
    );
    Ok(())
}
