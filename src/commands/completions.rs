//! `concord completions` and `concord man`, both generated from the clap definition.

use anyhow::Result;
use clap::{Args, Command};
use clap_complete::Shell;
use concord_cli::{Console, exit};

const EXAMPLES: &str = "\
Examples:
  concord completions bash > ~/.local/share/bash-completion/completions/concord
  concord completions fish > ~/.config/fish/completions/concord.fish
  concord completions zsh > \"${fpath[1]}/_concord\"";

/// Print a shell completion script.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(super) struct Completions {
    #[arg(value_enum)]
    shell: Shell,
}

impl Completions {
    pub(super) fn run(&self, mut command: Command, console: &mut Console<'_>) -> Result<u8> {
        let name = command.get_bin_name().unwrap_or_default().to_owned();
        let mut script = Vec::new();
        clap_complete::generate(self.shell, &mut command, name, &mut script);
        console.print_verbatim(&String::from_utf8(script)?)?;
        Ok(exit::HOLDS)
    }
}

/// Print the manual page, for example for `man -l -`.
#[derive(Args)]
pub(super) struct Man {
    /// Subcommand to document (default: the command itself).
    #[arg(value_name = "SUBCOMMAND")]
    subcommand: Option<String>,
}

impl Man {
    pub(super) fn run(&self, mut command: Command, console: &mut Console<'_>) -> Result<u8> {
        command.build();
        let described = match &self.subcommand {
            None => command,
            Some(name) => {
                let found = command.find_subcommand(name).cloned();
                found.ok_or_else(|| anyhow::anyhow!("there is no subcommand `{name}`"))?
            }
        };
        let mut page = Vec::new();
        clap_mangen::Man::new(described).render(&mut page)?;
        console.print_verbatim(&String::from_utf8(page)?)?;
        Ok(exit::HOLDS)
    }
}
