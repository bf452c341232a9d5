//! Shortens `-h` to one screen. The attributes of each flag give its heading, and whether `-h` describes it.

use clap::builder::{Resettable, StyledStr};
use clap::{Arg, Command};

/// The number of examples that `-h` shows.
const MAX_EXAMPLES: usize = 2;

/// Lays out the help of each subcommand of `command`.
pub(crate) fn lay_out(command: Command) -> Command {
    command.mut_subcommands(|subcommand| {
        let subcommand = subcommand.mut_args(with_first_sentence);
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

/// Makes `-h` show only the first sentence of a flag's description.
fn with_first_sentence(arg: Arg) -> Arg {
    if arg.is_positional() || arg.get_long_help().is_some() {
        return arg;
    }
    let help = arg.get_help().map(ToString::to_string).unwrap_or_default();
    match help.split_once(". ") {
        Some((first, _)) => arg.help(first.to_owned()).long_help(help),
        None => arg,
    }
}
