//! Builds the cases against the working tree and against a revision. It writes only to the target directory.

use std::env;
use std::env::consts::EXE_SUFFIX;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::UNIX_EPOCH;

use anyhow::{Context, Result, ensure};

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");

/// The package of the cases, relative to the root.
const CASES: &str = "tools/compare/cases";

/// Starts each function at a cache line. Otherwise an edit shifts all later code within its lines, which changes its speed.
const ALIGN: &str = "-C llvm-args=-align-all-functions=6";

/// The number of orders in which each program's functions are linked. Even aligned code can be 5 % slower at an unlucky
/// address, and the median over several layouts ignores such a one.
pub(crate) const LAYOUTS: usize = 8;

/// A hot path, and the program that runs it.
pub(crate) struct Case {
    pub(crate) name: String,
    pub(crate) program: PathBuf,
}

/// The folder `compare` of the target directory, which one run uses at a time.
pub(crate) struct Builds {
    folder: PathBuf,
    _lock: File,
}

impl Builds {
    pub(crate) fn open() -> Result<Self> {
        let folder = env::current_exe()?.with_file_name("../compare");
        fs::create_dir_all(&folder).context("cannot write to the target directory")?;
        let lock = File::create(folder.join("lock"))?;
        if lock.try_lock().is_err() {
            eprintln!("Waiting for another run of `cargo compare`");
            lock.lock()?;
        }
        Ok(Self {
            folder: folder.canonicalize()?,
            _lock: lock,
        })
    }

    pub(crate) fn working_tree(&self) -> Result<Vec<Case>> {
        eprintln!("Building the working tree");
        let mut cases = Vec::new();
        for name in programs()? {
            let built = build(Path::new(ROOT), &self.folder.join("after"), &name);
            cases.extend(built.context("the working tree does not build")?);
        }
        Ok(cases)
    }

    /// Builds the working tree's cases against `commit`, so that both sides do the same work. A program that does not
    /// compile there is replaced by the commit's own version, or else left out.
    pub(crate) fn revision(&self, commit: &str) -> Result<Vec<Case>> {
        eprintln!("Building {commit}");
        let source = self.folder.join("source");
        let target = self.folder.join("before");
        let names = programs()?;
        self.export(commit, &source)?;
        add_cases(&source, &names).with_context(|| format!("cannot add the cases to {commit}"))?;
        let mut cases = Vec::new();
        for name in &names {
            let file = format!("{CASES}/src/bin/{name}.rs");
            let mut built = build(&source, &target, name);
            if built.is_err()
                && let Ok(own) = output(git().args(["show", &format!("{commit}:{file}")]))
            {
                eprintln!("warning: {commit} has another API, so it runs its own {file}");
                fs::write(source.join(&file), own)?;
                built = build(&source, &target, name);
            }
            match built {
                Ok(built) => cases.extend(built),
                Err(error) => {
                    let log = self.folder.join(format!("{name}.log"));
                    fs::write(&log, format!("{error:#}\n"))?;
                    eprintln!(
                        "warning: {file} does not build at {commit}; see {}",
                        log.display()
                    );
                }
            }
        }
        Ok(cases)
    }

    /// Writes the files of `commit` to `source`. With an index of its own, git leaves the user's alone, and rewrites
    /// only the files that differ, so that Cargo rebuilds only those.
    fn export(&self, commit: &str, source: &Path) -> Result<()> {
        fs::create_dir_all(source)?;
        // It exists only if a run was killed.
        let _ = fs::remove_file(self.folder.join("index.lock"));
        let mut git = git();
        git.env("GIT_INDEX_FILE", self.folder.join("index"));
        git.env("GIT_WORK_TREE", source);
        git.args(["read-tree", "--reset", "-u", "--no-sparse-checkout", commit]);
        output(&mut git).map(drop)
    }
}

/// Returns the abbreviated id of the commit that `revision` names.
pub(crate) fn resolve(revision: &str) -> Result<String> {
    output(git().args(["rev-parse", "--git-dir"])).context("a comparison needs git and a clone")?;
    let commit = format!("{revision}^{{commit}}");
    let id = output(git().args(["rev-parse", "--verify", "--short", &commit]));
    let id = id.ok().with_context(|| {
        format!(
            "`{revision}` is no revision; a filter comes second, as in `cargo compare HEAD counter`"
        )
    })?;
    Ok(id.trim().to_owned())
}

/// Copies the working tree's cases into the workspace `source`, at the same path, on which their symbols depend.
fn add_cases(source: &Path, programs: &[String]) -> Result<()> {
    let manifest = source.join("Cargo.toml");
    let member = format!("\nmembers = [\"{CASES}\", ");
    fs::write(
        &manifest,
        fs::read_to_string(&manifest)?.replace("\nmembers = [", &member),
    )?;
    fs::create_dir_all(source.join(CASES).join("src/bin"))?;
    let programs = programs.iter().map(|name| format!("src/bin/{name}.rs"));
    for file in programs.chain(["Cargo.toml", "src/lib.rs"].map(String::from)) {
        let text = fs::read(Path::new(ROOT).join(CASES).join(&file))?;
        let copy = source.join(CASES).join(file);
        if !fs::read(&copy).is_ok_and(|present| present == text) {
            fs::write(copy, text)?;
        }
    }
    Ok(())
}

/// Returns the names of the working tree's programs of cases, in order.
fn programs() -> Result<Vec<String>> {
    let mut names = Vec::new();
    for entry in fs::read_dir(Path::new(ROOT).join(CASES).join("src/bin"))? {
        let file = entry?.file_name();
        names.extend(file.to_string_lossy().strip_suffix(".rs").map(String::from));
    }
    names.sort();
    Ok(names)
}

/// Builds a program of the workspace `source` with its layouts, and returns its cases.
fn build(source: &Path, target: &Path, name: &str) -> Result<Vec<Case>> {
    let program = target.join(format!("release/{name}{EXE_SUFFIX}"));
    let link_file = program.with_extension("link");
    let _ = fs::remove_file(&link_file);
    let flags = env::var("RUSTFLAGS").unwrap_or_default();
    let mut cargo = Command::new(env!("CARGO"));
    // Both sides start in the root, so that they have the same toolchain and configuration.
    cargo.current_dir(ROOT);
    cargo.env("RUSTFLAGS", format!("{flags} {ALIGN}"));
    // A build directory that both sides shared would mix up their crates.
    cargo.env("CARGO_BUILD_BUILD_DIR", target);
    // Valgrind needs the symbols. With the profile `bench`, `cargo rustc` would build tests.
    cargo.env("CARGO_PROFILE_RELEASE_STRIP", "false");
    cargo.env("CARGO_PROFILE_RELEASE_DEBUG", "line-tables-only");
    cargo.args([
        "rustc",
        "--quiet",
        "--release",
        "--package=concord-cases",
        "--bin",
        name,
    ]);
    // A revision's lock file may lack the package of the cases.
    cargo.args((source == Path::new(ROOT)).then_some("--locked"));
    cargo.arg("--manifest-path").arg(source.join("Cargo.toml"));
    cargo.arg("--target-dir").arg(target);
    cargo.args([
        "--",
        "-Csave-temps",
        &format!("--print=link-args={}", link_file.display()),
    ]);
    output(&mut cargo)?;
    link_layouts(&program, &link_file)?;
    let case = |name: &str| Case {
        name: name.to_owned(),
        program: program.clone(),
    };
    Ok(output(&mut Command::new(&program))?
        .lines()
        .map(case)
        .collect())
}

/// Repeats the command that linked `program`, with its functions shuffled. Only the linker lld can do that.
fn link_layouts(program: &Path, new_command: &Path) -> Result<()> {
    // After a change of the version or the flags, Cargo can return to an earlier build without linking it again. So the
    // commands are kept, by their program's time.
    let time = fs::metadata(program)?
        .modified()?
        .duration_since(UNIX_EPOCH)?;
    let time = time.as_nanos().to_string();
    let command = program.with_extension(format!("{time}.link"));
    let _ = fs::rename(new_command, &command);
    let time_of_layouts = program.with_extension("time");
    if fs::read_to_string(&time_of_layouts).is_ok_and(|it| it == time) {
        return Ok(());
    }
    fs::write(&time_of_layouts, "")?;
    let linked = (0..LAYOUTS).try_for_each(|index| {
        // The command begins with its environment variables.
        let mut link = Command::new("env");
        link.args(shlex::split(&fs::read_to_string(&command)?).context("a quote is open")?);
        // The seed 0 would be random.
        link.arg(format!(
            "-Wl,--strip-debug,--shuffle-sections=.text.*={}",
            index + 1
        ));
        output(link.arg("-o").arg(layout(program, index))).map(drop)
    });
    if linked.is_err() {
        eprintln!(
            "warning: cannot shuffle {} with lld, so its layout may cause a difference",
            program.display()
        );
        for index in 0..LAYOUTS {
            fs::copy(program, layout(program, index))?;
        }
    }
    Ok(fs::write(time_of_layouts, time)?)
}

/// Returns the file of one of a program's layouts.
pub(crate) fn layout(program: &Path, index: usize) -> PathBuf {
    program.with_extension(format!("{index}{EXE_SUFFIX}"))
}

fn git() -> Command {
    let mut git = Command::new("git");
    git.current_dir(ROOT);
    git
}

/// Runs a command, and returns its standard output. An error has its standard error.
pub(crate) fn output(command: &mut Command) -> Result<String> {
    let program = command.get_program().display().to_string();
    let output = command.output();
    let output = output.with_context(|| format!("cannot start {program}"))?;
    let errors = String::from_utf8_lossy(&output.stderr);
    ensure!(
        output.status.success(),
        "{program} failed:\n{}",
        errors.trim()
    );
    Ok(String::from_utf8(output.stdout)?)
}
