//! Lays out the help of the subcommands: flags are grouped by task, and `-h` fits on one screen.

use clap::builder::{Resettable, StyledStr};
use clap::{Arg, Command};

/// The heading of each flag that has none of its own. A flag has the same heading in every subcommand.
const HEADINGS: [(&str, &str); 7] = [
    (
        "What to check",
        "faults no-faults partition budget bound property deadlock safety-only no-comparisons may-stop allow strict \
         model consistency read-your-writes monotonic-reads only-marked-final expect upstream",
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
    ("Storage", "durability resume accept-loss"),
];

/// The flags that `-h` only names, if a subcommand has more than [`MAX_FLAGS`].
const RARE: &str = "\
    faults no-faults partition deadlock safety-only no-comparisons may-stop allow strict only-marked-final monotonic-reads initial hidden \
    max-hidden method symmetry exact exhaustive fingerprint-seed wide-fingerprints seed keep-going fail-fast checkpoint hosts process workers \
    query-timeout max-states disk threads max-pipe max-clients cache deadline live-deadline states show hide \
    save-queries trace resume accept-loss cluster batch depth node-timeout operations loss churn partitions \
    reference plot ca cert key";

/// The number of flags that fit on one screen.
const MAX_FLAGS: usize = 11;

/// The number of examples that `-h` shows.
const MAX_EXAMPLES: usize = 2;

/// Lays out the help of each subcommand of `command`.
pub(crate) fn lay_out(command: Command) -> Command {
    command.mut_subcommands(|subcommand| {
        let flags = subcommand.get_arguments().filter(|it| !it.is_positional());
        let is_crowded = flags.count() > MAX_FLAGS;
        let subcommand = subcommand.mut_args(|arg| lay_out_flag(arg, is_crowded));
        let long = subcommand
            .get_after_help()
            .map(ToString::to_string)
            .unwrap_or_default();
        let parts = rare_flags(&subcommand)
            .into_iter()
            .chain(first_examples(&long));
        let short = parts.collect::<Vec<_>>().join("\n\n");
        if short.is_empty() && long.is_empty() {
            return lay_out(subcommand);
        }
        // Even an empty long footer is set, or `--help` would show the short one.
        lay_out(
            subcommand
                .after_help(unless_empty(short))
                .after_long_help(long),
        )
    })
}

fn unless_empty(text: String) -> Resettable<StyledStr> {
    (!text.is_empty()).then(|| text.into()).into()
}

/// Lists the names of the flags that `-h` does not describe, in two columns.
fn rare_flags(command: &Command) -> Option<String> {
    let rare = command
        .get_arguments()
        .filter(|it| it.is_hide_short_help_set() && !it.is_hide_set());
    let names: Vec<_> = rare
        .filter_map(|it| Some(format!("--{}", it.get_long()?)))
        .collect();
    let mut text = "More flags, which --help describes:".to_owned();
    for row in names.chunks(2) {
        let second = row.get(1).map_or("", String::as_str);
        text += format!("\n      {:<24}{second}", row[0]).trim_end();
    }
    (!names.is_empty()).then_some(text)
}

fn first_examples(help: &str) -> Option<String> {
    let lines = help.lines().take_while(|line| !line.is_empty());
    let lines: Vec<_> = lines.take(1 + MAX_EXAMPLES).collect();
    help.starts_with("Examples:").then(|| lines.join("\n"))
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
