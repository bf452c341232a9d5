//! Runs a program's command line in this process.

use std::ffi::OsString;

use concord_checker::registry::Named;
use concord_cli::{Console, command_with};

/// Runs the command, asserts its exit code, and returns its output followed by its diagnostics.
#[track_caller]
pub(crate) fn run_command(program: &str, models: Vec<Named>, arguments: &str, code: u8) -> String {
    run_with(program, arguments, code, |words, console| {
        command_with(models, words, console)
    })
}

/// Like [`run_command`], for any entry point of a program.
#[track_caller]
pub(crate) fn run_with(
    program: &str,
    arguments: &str,
    code: u8,
    main: impl FnOnce(Vec<OsString>, &mut Console<'_>) -> u8,
) -> String {
    let words = [program].into_iter().chain(arguments.split_whitespace());
    let mut output = Vec::new();
    let mut errors = Vec::new();
    let mut console = Console {
        input: &mut std::io::empty(),
        output: &mut output,
        errors: &mut errors,
        width: None,
        interrupt: Default::default(),
        owns_process: false,
    };
    let found = main(words.map(OsString::from).collect(), &mut console);
    let text = String::from_utf8([output, errors].concat()).unwrap();
    assert_eq!(found, code, "{arguments}\n{text}");
    text
}
