//! The progress line of a search, and the lines that replace it in a log.

use std::io::{self, Write as _};
use std::thread;
use std::time::{Duration, Instant};

use concord_search::limits::Progress;
use concord_search::progress::Estimate;
use indicatif::{HumanDuration, ProgressBar, ProgressStyle, WeakProgressBar};

use crate::Console;
use crate::text::grouped;

/// The time after which a log gets the first line of progress, and the interval of further lines.
const FIRST_LINE: Duration = Duration::from_secs(15);
const LINE_INTERVAL: Duration = Duration::from_secs(30);

/// A progress line for the run that reported most recently.
pub struct Bar(pub ProgressBar);

impl Drop for Bar {
    fn drop(&mut self) {
        self.0.finish_and_clear();
    }
}

impl Bar {
    /// Shows a spinner until the bar is dropped. If standard error is no terminal, prints a line from time to time.
    pub fn start(console: &Console<'_>) -> Self {
        let bar = match console.owns_process {
            true => ProgressBar::no_length(),
            false => ProgressBar::hidden(),
        };
        let style = ProgressStyle::with_template("{spinner} {prefix}  {msg}");
        bar.set_style(style.expect("the template is well-formed"));
        // The time to the first report may be long where layers are few and large.
        bar.enable_steady_tick(Duration::from_millis(200));
        if console.owns_process && bar.is_hidden() {
            let bar = bar.downgrade();
            // The work goes on without these lines if the system has no thread for them.
            let _ = thread::Builder::new().spawn(move || log(&bar));
        }
        Bar(bar)
    }

    pub(super) fn show(&self, progress: &Progress, estimate: Option<&Estimate>) {
        let seconds = progress.elapsed.as_secs_f64().max(1e-3);
        let rate = estimate.map_or(progress.states as f64 / seconds, |estimate| estimate.rate);
        let guess = estimate.map(|estimate| format!("\n  {}", guess(progress, estimate)));
        self.0.set_message(format!(
            "{} states, {}/s, depth {}, queue {}{}",
            grouped(progress.states as u64),
            grouped(rate as u64),
            progress.depth,
            grouped(progress.queue as u64),
            guess.unwrap_or_default(),
        ));
    }
}

/// Prints the text of a bar at intervals, until the bar is dropped.
fn log(bar: &WeakProgressBar) {
    let started = Instant::now();
    thread::sleep(FIRST_LINE);
    while let Some(bar) = bar.upgrade() {
        let parts = [bar.prefix(), bar.message().replace("\n ", ";")];
        drop(bar);
        let mut line = format!("still running after {} s", started.elapsed().as_secs());
        for part in parts.iter().filter(|part| !part.is_empty()) {
            line += &format!(": {part}");
        }
        // A closed log is no reason to end the work.
        let _ = writeln!(io::stderr(), "{line}");
        thread::sleep(LINE_INTERVAL);
    }
}

fn guess(progress: &Progress, estimate: &Estimate) -> String {
    let growth = format!("×{:.2} per layer", estimate.growth);
    let Some(states) = &estimate.states else {
        return format!("{growth}, no estimate yet");
    };
    let [(min, soonest), (max, latest)] = [states.start(), states.end()].map(|&all| {
        let left = (all + progress.queue).saturating_sub(progress.states);
        let time = Duration::try_from_secs_f64(left as f64 / estimate.rate.max(1.0));
        (
            grouped(two_digits(all as u64)),
            HumanDuration(time.unwrap_or(Duration::MAX)),
        )
    });
    format!("{growth}, estimated {min} to {max} states, {soonest:#} to {latest:#} more")
}

/// Rounds an estimate up to two significant digits.
fn two_digits(number: u64) -> u64 {
    let unit = 10_u64.pow(number.max(10).ilog10() - 1);
    number.div_ceil(unit).saturating_mul(unit)
}
