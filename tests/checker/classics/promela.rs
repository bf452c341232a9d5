//! The two-phase commit model in Promela, and a helper that runs Spin on it.

use std::fmt::Write as _;
use std::io;
use std::path::Path;
use std::process::{Command, Output, Stdio};

use tempfile::TempDir;

/// The hint to print if [`Pan::of_two_phase`] does not find Spin.
pub const INSTALL: &str = "Spin is not installed: `apt-get install spin`";

/// The compiled verifier that Spin generates for one model.
pub struct Pan(TempDir);

impl Pan {
    /// Builds a verifier without reductions, so that it stores every reachable state. Returns `None` if Spin is
    /// missing.
    pub fn of_two_phase(managers: u32) -> Option<Self> {
        let directory = TempDir::new().expect("there is room for temporary files");
        let path = directory.path();
        std::fs::write(path.join("model.pml"), two_phase(managers)).expect("it is writable");
        match Command::new("spin")
            .arg("-V")
            .stdout(Stdio::null())
            .status()
        {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return None,
            started => assert!(started.expect("Spin starts").success()),
        }
        run(path, "spin", &["-a", "model.pml"]);
        let options = ["-O2", "-DSAFETY", "-DNOREDUCE", "-o", "pan", "pan.c"];
        run(path, "cc", &options);
        Some(Pan(directory))
    }

    /// Runs the search and returns the number of stored states.
    pub fn states(&self) -> usize {
        let program = self.0.path().join("pan");
        // Deadlocks are not errors, and paths may be long.
        let output = run(self.0.path(), program, &["-E", "-m1000000"]);
        let report = String::from_utf8_lossy(&output.stdout);
        let is_whole =
            report.contains("errors: 0") && !report.contains("max search depth too small");
        assert!(is_whole, "{report}");
        let stored = report
            .lines()
            .find_map(|line| line.trim().strip_suffix("states, stored"));
        let stored = stored.and_then(|number| number.trim().parse().ok());
        stored.unwrap_or_else(|| panic!("no number of states: {report}"))
    }
}

fn run(directory: &Path, program: impl AsRef<std::ffi::OsStr>, arguments: &[&str]) -> Output {
    let mut command = Command::new(program);
    command.args(arguments).current_dir(directory);
    let output = command.output().expect("the program starts");
    assert!(output.status.success(), "{command:?}: {output:?}");
    output
}

/// Returns the Promela model: one process that takes each step of the system atomically.
fn two_phase(managers: u32) -> String {
    let all_heard: String = (0..managers).map(|at| format!(" && heard[{at}]")).collect();
    let mut steps = format!(
        ":: d_step {{ decision == UNDECIDED{all_heard} -> decision = COMMIT }}\n\
         :: d_step {{ decision == UNDECIDED -> decision = ABORT }}\n"
    );
    for at in 0..managers {
        let of_manager = [
            format!("decision == UNDECIDED && said[{at}] -> heard[{at}] = true"),
            format!("phase[{at}] == WORKING -> phase[{at}] = PREPARED; said[{at}] = true"),
            format!("phase[{at}] == WORKING -> phase[{at}] = ABORTED"),
            format!("decision == COMMIT -> phase[{at}] = COMMITTED"),
            format!("decision == ABORT -> phase[{at}] = ABORTED"),
        ];
        for step in of_manager {
            writeln!(steps, ":: d_step {{ {step} }}").expect("a string takes all");
        }
    }
    format!(
        "#define WORKING 0\n#define PREPARED 1\n#define COMMITTED 2\n#define ABORTED 3\n\
         #define UNDECIDED 0\n#define COMMIT 1\n#define ABORT 2\n\
         byte phase[{managers}];\nbool said[{managers}];\nbool heard[{managers}];\nbyte decision;\n\
         active proctype System() {{\ndo\n{steps}od\n}}\n"
    )
}
