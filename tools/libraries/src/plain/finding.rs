//! A violation with the programs that confirm it.

use std::fmt::{self, Write as _};

use super::Observation;

/// A plain program, with its name.
pub type Program = (&'static str, fn() -> Observation);

pub struct Finding {
    /// The name by which rows refer to the finding.
    pub name: &'static str,
    pub title: &'static str,
    pub text: &'static str,
    /// The program that must show the violation.
    pub program: Program,
    /// The control: a program without the cause, which must show no violation.
    pub control: Program,
}

impl Finding {
    /// Runs the programs, and returns an error message unless they confirm the finding.
    pub fn mismatch(&self) -> Option<String> {
        let [program, control] = [self.program.1(), self.control.1()];
        (!program.is_violation || control.is_violation).then(|| {
            format!(
                "the plain programs do not confirm \"{}\": {}; {}",
                self.title, program.text, control.text
            )
        })
    }

    /// Writes the finding's part of the report.
    pub fn write(&self, out: &mut String, number: &str, steps: &str) -> fmt::Result {
        let Finding { title, text, .. } = self;
        writeln!(
            out,
            "\n### Finding {number}\n\n**{title}.** {text}\n\n```text\n{steps}```\n"
        )?;
        writeln!(out, "| plain program | result |\n|---|---|")?;
        for (name, program) in [self.program, self.control] {
            writeln!(out, "| `{name}` | {} |", program().text)?;
        }
        Ok(())
    }
}
