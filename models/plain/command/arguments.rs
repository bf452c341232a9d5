//! The command line.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use crate::subjects::{SUBJECTS, Subject};

const DEFAULT_ADDRESS: &str = "127.0.0.1:3000";
const USAGE: &str = "\
Checks five plain models with stateright.

Usage:
  cargo plain [check]                           checks all five, and shows their seeded bugs
  cargo plain SUBJECT [check [SIZE]]            checks one, and shows its seeded bug
  cargo plain SUBJECT explore [SIZE] [ADDRESS]  serves stateright's Explorer, by default on 127.0.0.1:3000

Options:
  --bug       checks or explores the model with the seeded bug instead; this check fails
  -h, --help  prints this text

Exit codes:
  0    every property holds, and every seeded bug is caught
  1    a property is violated or not reached, or a seeded bug is missed
  2    the usage is invalid, or the address or the output is unavailable
  3    an `eventually` property is undecided
  101  the core or the model has panicked, or does not compile

Subjects and their sizes:
";

pub(crate) enum Command {
    Help,
    Check(Vec<Target>),
    Explore(Target, SocketAddr),
}

/// One model to check or explore.
pub(crate) struct Target {
    pub(crate) subject: &'static Subject,
    pub(crate) size: usize,
    pub(crate) has_bug: bool,
}

pub(crate) fn help() -> String {
    let mut text = USAGE.to_owned();
    for subject in &SUBJECTS {
        let Subject {
            name, default_size, ..
        } = subject;
        text += &format!(
            "  {name:10} {}, by default {default_size}\n",
            sizes(subject)
        );
    }
    text
}

/// Parses the arguments after the program's name, or says what is wrong with them.
pub(crate) fn parse(arguments: &[String]) -> Result<Command, String> {
    let mut has_bug = false;
    let mut words = Vec::new();
    for argument in arguments {
        match argument.as_str() {
            "-h" | "--help" | "help" => return Ok(Command::Help),
            "--bug" => has_bug = true,
            option if option.starts_with("--") => return Err(format!("unknown option `{option}`")),
            word => words.push(word),
        }
    }
    let target = |subject: &'static Subject, size: Option<&str>| {
        let size = size.map_or(Ok(subject.default_size), |text| parse_size(subject, text));
        size.map(|size| Target {
            subject,
            size,
            has_bug,
        })
    };

    let Some((name, rest)) = words.split_first().filter(|_| words != ["check"]) else {
        let targets = SUBJECTS.iter().map(|subject| target(subject, None));
        return Ok(Command::Check(targets.collect::<Result<_, _>>()?));
    };
    let Some(subject) = SUBJECTS.iter().find(|subject| subject.name == *name) else {
        let names = Vec::from_iter(SUBJECTS.iter().map(|subject| subject.name)).join(", ");
        return Err(format!("unknown subject `{name}`; choose one of {names}"));
    };
    let check = |size| Ok(Command::Check(vec![target(subject, size)?]));
    let explore = |size, address| {
        Ok(Command::Explore(
            target(subject, size)?,
            parse_address(address)?,
        ))
    };
    match *rest {
        [] | ["check"] => check(None),
        ["check", size] => check(Some(size)),
        ["explore"] => explore(None, DEFAULT_ADDRESS),
        ["explore", address] if address.contains(':') || address.parse::<IpAddr>().is_ok() => {
            explore(None, address)
        }
        ["explore", size] => explore(Some(size), DEFAULT_ADDRESS),
        ["explore", size, address] => explore(Some(size), address),
        ["check", _, extra, ..] | ["explore", _, _, extra, ..] => {
            Err(format!("unexpected argument `{extra}`"))
        }
        [other, ..] => Err(format!("expected `check` or `explore`, not `{other}`")),
    }
}

fn parse_size(subject: &Subject, text: &str) -> Result<usize, String> {
    let size = text
        .parse()
        .ok()
        .filter(|size| subject.sizes.contains(size));
    size.ok_or_else(|| format!("{} takes {}, not `{text}`", subject.name, sizes(subject)))
}

fn sizes(subject: &Subject) -> String {
    let Subject { sizes, unit, .. } = subject;
    format!("{} to {} {unit}", sizes.start(), sizes.end())
}

fn parse_address(text: &str) -> Result<SocketAddr, String> {
    let address = match text.strip_prefix("localhost:") {
        Some(port) => port
            .parse()
            .ok()
            .map(|port| (Ipv4Addr::LOCALHOST, port).into()),
        None => text.parse::<SocketAddr>().ok(),
    };
    // The Explorer has no authentication, and any visitor can start a search.
    let address = address.filter(|address| address.ip().is_loopback());
    address.ok_or_else(|| {
        format!("expected a loopback address such as {DEFAULT_ADDRESS}, not `{text}`")
    })
}
