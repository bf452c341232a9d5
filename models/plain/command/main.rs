//! `cargo plain`: checks or explores the plain models.

mod arguments;
mod bounded;
mod explorer;
mod report;
mod subjects;

use std::io::{self, Write};
use std::net::{SocketAddr, TcpListener};
use std::process::ExitCode;

use arguments::{Command, Target};
use report::Outcome;

const INVALID_USAGE: u8 = 2;

fn main() -> ExitCode {
    let words = std::env::args_os().skip(1);
    let words = Vec::from_iter(words.map(|word| word.to_string_lossy().into_owned()));
    let out = &mut io::stdout();
    let result = match arguments::parse(&words) {
        Ok(Command::Help) => write!(out, "{}", arguments::help()).map(|()| Outcome::Passed),
        Ok(Command::Check(targets)) => check_all(&targets, out),
        Ok(Command::Explore(target, address)) => explore(&target, address, out),
        Err(message) => {
            eprintln!("error: {message}\nSee `cargo plain --help`.");
            return ExitCode::from(INVALID_USAGE);
        }
    };
    ExitCode::from(match result {
        Ok(Outcome::Passed) => 0,
        Ok(Outcome::Failed) => 1,
        Ok(Outcome::Inconclusive) => 3,
        Err(error) => {
            if error.kind() != io::ErrorKind::BrokenPipe {
                eprintln!("error: {error}");
            }
            INVALID_USAGE
        }
    })
}

fn check_all(targets: &[Target], out: &mut dyn Write) -> io::Result<Outcome> {
    let mut worst = Outcome::Passed;
    let mut culprits = Vec::new();
    for target in targets {
        let outcome = check(target, out)?;
        if outcome != Outcome::Passed {
            culprits.push(target.subject.name);
        }
        worst = worst.max(outcome);
        writeln!(out)?;
    }
    let culprits = culprits.join(", ");
    let bugs = if targets.len() == 1 { "the" } else { "each" };
    match worst {
        Outcome::Passed => writeln!(
            out,
            "passed: all properties hold within these bounds, and {bugs} seeded bug is caught"
        ),
        Outcome::Inconclusive => writeln!(out, "INCONCLUSIVE: {culprits}"),
        Outcome::Failed => writeln!(out, "FAILED: {culprits}"),
    }?;
    Ok(worst)
}

fn check(target: &Target, out: &mut dyn Write) -> io::Result<Outcome> {
    let Target {
        subject,
        size,
        has_bug,
    } = *target;
    write_heading(target, out)?;
    let outcome = (subject.model)(size, has_bug).report_properties(out)?;
    if has_bug && outcome != Outcome::Failed {
        writeln!(
            out,
            "  MISSED: the seeded bug violates nothing at this size"
        )?;
    }
    // After a failure, the seeded bug's counterexample would distract from the real one.
    if has_bug || outcome == Outcome::Failed {
        return Ok(Outcome::Failed);
    }
    writeln!(out, "  seeded bug: {}", subject.bug)?;
    let bug = (subject.model)(size, true).report_bug(subject.broken_property, out)?;
    Ok(outcome.max(bug))
}

fn explore(target: &Target, address: SocketAddr, out: &mut dyn Write) -> io::Result<Outcome> {
    // Stateright panics if it cannot listen, and does not say which port it got for port 0. So try the address first.
    let free = TcpListener::bind(address).and_then(|listener| listener.local_addr());
    let address = free.map_err(|error| {
        let name = target.subject.name;
        io::Error::other(format!(
            "cannot listen on {address}: {error}\nFor any free port, run `cargo plain {name} explore 127.0.0.1:0`."
        ))
    })?;
    write_heading(target, out)?;
    let model = (target.subject.model)(target.size, target.has_bug);
    if model.has_liveness() {
        writeln!(
            out,
            "  Do not trust `eventually` here: stateright misses violations on cycles."
        )?;
    }
    writeln!(out, "Explore it at http://{address}/ and stop with Ctrl-C.")?;
    model.serve(address);
    Ok(Outcome::Inconclusive)
}

fn write_heading(target: &Target, out: &mut dyn Write) -> io::Result<()> {
    let Target {
        subject,
        size,
        has_bug,
    } = *target;
    writeln!(out, "{}: {}", subject.name, (subject.model)(size, has_bug))?;
    if has_bug {
        writeln!(out, "  seeded bug: {}", subject.bug)?;
    }
    Ok(())
}
