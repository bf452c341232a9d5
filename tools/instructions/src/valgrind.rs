//! Counts instructions by running a case under valgrind in a child process.

use std::env;
use std::env::consts::ARCH;
use std::ffi::{OsStr, OsString};
use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail, ensure};

use crate::RUN;
use crate::cases::Case;

const INSTALL: &str = "`valgrind` is not in PATH: install the package of this name, as with \
                       `apt-get install valgrind`";

/// Returns the compiler and the processor type. Functions select SIMD instructions at run time, and valgrind offers
/// those that the processor has, up to AVX2.
pub(crate) fn platform() -> String {
    #[cfg(target_arch = "x86_64")]
    let vectors = if is_x86_feature_detected!("avx2") {
        " with AVX2"
    } else {
        ""
    };
    #[cfg(not(target_arch = "x86_64"))]
    let vectors = "";
    format!("{}, {ARCH}{vectors}", env!("RUSTC_VERSION"))
}

/// Returns the directory with the profiles of the last run.
pub(crate) fn profiles() -> Result<PathBuf> {
    let program = env::current_exe()?;
    Ok(program.with_file_name("instructions-profiles"))
}

/// Returns the instructions per operation. Subtracts a run from one with twice the calls, to exclude setup and
/// teardown.
pub(crate) fn count(case: &Case) -> Result<f64> {
    let once = run(case, case.calls)?;
    let twice = run(case, 2 * case.calls)?;
    ensure!(twice > once, "{} does nothing", case.name);
    Ok((twice - once) as f64 / (case.calls * case.operations) as f64)
}

fn run(case: &Case, calls: u64) -> Result<u64> {
    let profiles = profiles()?;
    let profile = profiles.join(case.name.replace('/', "-"));
    fs::create_dir_all(&profiles)
        .with_context(|| format!("cannot create {}", profiles.display()))?;
    let mut out = OsString::from("--callgrind-out-file=");
    out.push(&profile);
    let program = env::current_exe()?;
    let output = Command::new("valgrind")
        .args(["--tool=callgrind", "--quiet"])
        .args(["--compress-strings=no", "--compress-pos=no"])
        .arg(out)
        .arg(&program)
        .args([RUN, case.name, &calls.to_string()])
        .output();
    match output {
        Ok(output) if output.status.success() => {
            let text = fs::read_to_string(&profile);
            let text = text.with_context(|| format!("cannot read {}", profile.display()))?;
            own(&text, program.file_name())
                .with_context(|| format!("{} is not what callgrind writes", profile.display()))
        }
        Ok(output) => bail!(
            "{} under valgrind: {}\n{}",
            case.name,
            output.status,
            String::from_utf8_lossy(&output.stderr)
        ),
        Err(error) if error.kind() == ErrorKind::NotFound => bail!(INSTALL),
        Err(error) => Err(error).context("cannot start valgrind"),
    }
}

/// Returns the instructions of the program itself, without the C library, whose memory functions vary by version.
fn own(profile: &str, program: Option<&OsStr>) -> Option<u64> {
    let mut lines = profile.lines();
    let mut is_own = false;
    let mut sum = 0;
    while let Some(line) = lines.next() {
        if let Some(object) = line.strip_prefix("ob=") {
            is_own = Path::new(object).file_name() == program;
        } else if line.starts_with("calls=") {
            // Skip the callee's inclusive cost, which is also listed under the callee.
            lines.next()?;
        } else if is_own && line.starts_with(|first: char| first.is_ascii_digit()) {
            let (_, count) = line.split_once(' ')?;
            sum += count.parse::<u64>().ok()?;
        }
    }
    Some(sum)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn profile_counts_own_instructions_once_and_skips_libraries() {
        const PROFILE: &str = "\
            version: 1\npositions: line\nevents: Ir\nsummary: 1111\n\n\
            ob=/lib/libc.so.6\nfl=memcmp.S\nfn=memcmp\n7 1000\n\n\
            ob=/built/program\nfl=main.rs\nfn=main\n1 100\ncob=/lib/libc.so.6\ncfn=memcmp\n\
            calls=5 7\n2 1000\n3 10\n\nfn=other\n4 1\n\ntotals: 1111\n";
        assert_eq!(own(PROFILE, Some(OsStr::new("program"))), Some(111));
        assert_eq!(
            own("ob=program\n1 many\n", Some(OsStr::new("program"))),
            None
        );
    }
}
