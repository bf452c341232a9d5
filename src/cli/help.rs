//! Lays out the help of the subcommands: flags are grouped by task, and `-h` fits on one screen.

use clap::builder::{Resettable, StyledStr};
use clap::{Arg, Command};

/// The heading of each flag that has none of its own. A flag has the same heading in every subcommand.
const HEADINGS: [(&str, &str); 7] = [
    (
        "What to check",
        "faults no-faults partition budget bound property deadlock safety-only may-stop strict model consistency \
         read-your-writes monotonic-reads only-marked-final expect",
    ),
    (
        "Input",
        "mapping initial merge apart hidden max-hidden follow together",
    ),
    (
        "Method",
        "method symmetry exact exhaustive fingerprint-seed wide-fingerprints seed walks keep-going fail-fast solver cover \
         by-kind checkpoint hosts process workers",
    ),
    (
        "Limits",
        "timeout query-timeout memory max-states disk threads max-pipe max-clients cache deadline live-deadline",
    ),
    (
        "Output",
        "verbose quiet format junit html out states show hide coverage components save-queries trace metrics",
    ),
    ("Authentication", "ca cert key"),
    ("Storage", "durability resume keep-blocks accept-loss"),
];

/// The flags that `-h` omits if a subcommand has more than [`MAX_FLAGS`]. `--help` lists all.
const RARE: &str = "\
    partition deadlock safety-only may-stop strict only-marked-final monotonic-reads initial hidden max-hidden method \
    symmetry exact exhaustive fingerprint-seed wide-fingerprints seed keep-going fail-fast checkpoint hosts process workers \
    query-timeout max-states disk threads max-pipe max-clients cache deadline live-deadline quiet states show hide \
    save-queries trace resume keep-blocks accept-loss cluster batch depth node-timeout operations loss churn partitions \
    reference plot ca cert key";

/// The number of flags that fit on one screen.
const MAX_FLAGS: usize = 11;

/// The number of examples that `-h` shows.
const MAX_EXAMPLES: usize = 3;

/// Lays out the help of each subcommand of `command`.
pub(crate) fn lay_out(command: Command) -> Command {
    command.mut_subcommands(|mut subcommand| {
        if let Some(all) = subcommand.get_after_help().map(ToString::to_string) {
            let short = first_examples(&all);
            subcommand = subcommand.after_help(short).after_long_help(all);
        }
        let flags = subcommand.get_arguments().filter(|it| !it.is_positional());
        let is_crowded = flags.count() > MAX_FLAGS;
        lay_out(subcommand.mut_args(|arg| lay_out_flag(arg, is_crowded)))
    })
}

fn first_examples(help: &str) -> Resettable<StyledStr> {
    let lines = help.lines().take_while(|line| !line.is_empty());
    let lines: Vec<_> = lines.take(1 + MAX_EXAMPLES).collect();
    let examples = help.starts_with("Examples:").then(|| lines.join("\n"));
    examples.map(Into::into).into()
}

fn lay_out_flag(mut arg: Arg, is_crowded: bool) -> Arg {
    let Some(name) = arg.get_long().map(str::to_owned) else {
        return arg;
    };
    let is_among = |names: &str| names.split(' ').any(|it| it == name);
    if let Some((heading, _)) = HEADINGS.iter().find(|(_, names)| is_among(names))
        && arg.get_help_heading().is_none()
    {
        arg = arg.help_heading(heading);
    }
    let help = arg.get_help().map(ToString::to_string).unwrap_or_default();
    if let Some((first_sentence, _)) = help.split_once(". ")
        && arg.get_long_help().is_none()
    {
        arg = arg.help(first_sentence.to_owned()).long_help(help);
    }
    let is_rare = is_crowded && is_among(RARE) && !arg.is_required_set();
    arg.hide_short_help(is_rare)
}
