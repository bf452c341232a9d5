//! Counts instructions by running a case under valgrind in a child process.

use std::env::consts::ARCH;
use std::ffi::{OsStr, OsString};
use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};

use crate::build::{Case, output};
use crate::sampler::{SAMPLES, Sampler};

/// The instructions of one operation.
#[derive(Debug, PartialEq)]
pub(crate) struct Count {
    pub(crate) total: f64,
    /// Those of the program itself. Only these are stored, because the C library's memory functions vary by version.
    pub(crate) own: f64,
}

pub(crate) fn ensure_installed() -> Result<()> {
    let version = output(Command::new("valgrind").arg("--version"));
    version
        .map(drop)
        .context("counting instructions needs valgrind, as from `apt-get install valgrind`")
}

/// Returns the compiler and the processor type. Functions select SIMD instructions at run time, and valgrind offers
/// those that the processor has, up to AVX2.
pub(crate) fn platform() -> Result<String> {
    #[cfg(target_arch = "x86_64")]
    let vectors = if is_x86_feature_detected!("avx2") {
        " with AVX2"
    } else {
        ""
    };
    #[cfg(not(target_arch = "x86_64"))]
    let vectors = "";
    let rustc = output(Command::new("rustc").arg("--version"))?;
    Ok(format!("{}, {ARCH}{vectors}", rustc.trim()))
}

/// Counts the samples of a case, and leaves their profile beside its program.
pub(crate) fn count(case: &Case) -> Result<Count> {
    let name = &case.name;
    let profile = case
        .program
        .with_file_name(name.replace('/', "-") + ".callgrind");
    let operations =
        run(case, &profile).with_context(|| format!("cannot run {name} under valgrind"))?;
    let text = fs::read_to_string(&profile);
    let text = text.with_context(|| format!("cannot read {}", profile.display()))?;
    let count = parse(&text, case.program.file_name(), operations);
    let count =
        count.with_context(|| format!("{} is not what callgrind writes", profile.display()))?;
    ensure!(count.own > 0.0, "valgrind found no instructions of {name}");
    Ok(count)
}

/// Writes the profile, and returns the number of operations in it.
fn run(case: &Case, profile: &Path) -> Result<u64> {
    let mut out = OsString::from("--callgrind-out-file=");
    out.push(profile);
    let mut valgrind = Command::new("valgrind");
    valgrind
        .args(["--tool=callgrind", "--quiet"])
        .args(["--compress-strings=no", "--compress-pos=no"])
        .arg("--toggle-collect=*concord_cases*measured*")
        .arg(out)
        .arg(&case.program)
        .arg(&case.name);
    let mut sampler = Sampler::start(&mut valgrind)?;
    (0..SAMPLES).try_for_each(|_| sampler.sample())?;
    let operations = sampler.operations;
    sampler.finish().map(|_| operations)
}

fn parse(profile: &str, program: Option<&OsStr>, operations: u64) -> Option<Count> {
    let mut lines = profile.lines();
    let mut is_own = false;
    let mut total = 0;
    let mut own = 0;
    while let Some(line) = lines.next() {
        if let Some(object) = line.strip_prefix("ob=") {
            is_own = Path::new(object).file_name() == program;
        } else if line.starts_with("calls=") {
            // Skip the callee's inclusive cost, which is also listed under the callee.
            lines.next()?;
        } else if line.starts_with(|first: char| first.is_ascii_digit()) {
            let count: u64 = line.split_once(' ')?.1.parse().ok()?;
            total += count;
            own += if is_own { count } else { 0 };
        }
    }
    Some(Count {
        total: total as f64 / operations as f64,
        own: own as f64 / operations as f64,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn profile_counts_each_instruction_once_and_separates_libraries() {
        const PROFILE: &str = "\
            version: 1\npositions: line\nevents: Ir\nsummary: 1111\n\n\
            ob=/lib/libc.so.6\nfl=memcmp.S\nfn=memcmp\n7 1000\n\n\
            ob=/built/program\nfl=main.rs\nfn=main\n1 100\ncob=/lib/libc.so.6\ncfn=memcmp\n\
            calls=5 7\n2 1000\n3 10\n\nfn=other\n4 1\n\ntotals: 1111\n";
        let program = Some(OsStr::new("program"));
        let count = parse(PROFILE, program, 2).unwrap();
        assert_eq!([count.total, count.own], [555.5, 55.5]);
        assert_eq!(parse("ob=program\n1 many\n", program, 2), None);
    }
}
