//! Runs a page's commands in one directory, as a reader would, and checks their output.

use std::collections::BTreeMap;
use std::env;
use std::fs;
use std::net::TcpListener;
use std::os::unix::fs::symlink;
use std::path::PathBuf;
use std::process::{Command, Stdio};

use common::served::{Node, until};
use tempfile::TempDir;

use crate::page::root;

/// Files of the repository that examples read.
const FILES: [&str; 3] = [
    "README.md",
    "tests/counter/traces/counter-sample.jsonl",
    "tests/causal/traces/causal-sample.jsonl",
];

/// Commands that answer requests until their input ends.
const NODES: [&str; 3] = [
    "concord counter node ",
    "concord causal node ",
    "concord pullsync node ",
];

/// The command that runs until it is killed.
const EXPLORER: &str = "concord explore ";

/// Read-only requests, which may be repeated until they give the expected response.
const LOOKS: [&str; 3] = [r#"{"op":"status"#, r#"{"op":"values"#, r#"{"op":"read"#];

/// A temporary folder with the processes that run in it.
pub(crate) struct Session {
    // Declared first, so that the processes are killed before their folder is removed.
    nodes: Vec<Node>,
    explorers: Vec<Node>,
    folder: TempDir,
    /// The working directory, which `cd` changes.
    directory: PathBuf,
}

/// A command after a prompt, with the output shown for it.
struct Typed {
    command: String,
    shown: String,
}

impl Session {
    pub(crate) fn new() -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        for file in FILES {
            let copy = folder.path().join(file);
            fs::create_dir_all(copy.parent().expect("it is in the folder")).expect("a new folder");
            fs::copy(root().join(file), copy).expect("the file is there");
        }
        // The pages assume that the packages are installed.
        let modules = folder.path().join("node_modules");
        fs::create_dir(&modules).expect("a new folder");
        symlink(
            root().join("packages/javascript"),
            modules.join("concord-check"),
        )
        .expect("a new link");
        Self {
            nodes: Vec::new(),
            explorers: Vec::new(),
            directory: folder.path().to_owned(),
            folder,
        }
    }

    /// Writes a file into the working directory.
    pub(crate) fn write(&self, name: &str, text: &str) {
        fs::write(self.directory.join(name), text).expect("the folder is writable");
    }

    /// Runs the commands of a block, and compares their output wherever the page shows some. The last command must exit
    /// with `last_code`, and the others with 0.
    pub(crate) fn type_in(&mut self, place: &str, block: &str, last_code: i32) {
        let mut commands = typed(place, block).into_iter().peekable();
        while let Some(Typed { command, shown }) = commands.next() {
            let place = format!("{place}: {command}");
            if let Some(folder) = command.strip_prefix("cd ") {
                self.directory.push(folder);
                assert!(self.directory.is_dir(), "{place}");
                continue;
            }
            let is_node = NODES.iter().any(|node| command.starts_with(node));
            if is_node || command.starts_with(EXPLORER) {
                let name = if is_node { "the node" } else { "the explorer" };
                let complaints = self.folder.path().join("complaints");
                let mut node =
                    Node::start(name, self.shell(&format!("exec {command}")), complaints);
                talk(&place, &mut node, &shown);
                let running = if is_node {
                    &mut self.nodes
                } else {
                    &mut self.explorers
                };
                running.push(node);
                continue;
            }
            let code = if commands.peek().is_none() {
                last_code
            } else {
                0
            };
            let printed = self.run(&place, &command, code);
            if !shown.is_empty() {
                assert!(agrees(&shown, &printed), "{place} printed\n{printed}");
            }
        }
    }

    /// Runs a script that must exit with `code`, and returns its combined standard output and error.
    pub(crate) fn run(&self, place: &str, script: &str, code: i32) -> String {
        let mut shell = self.shell(&format!("exec 2>&1\n{script}"));
        let output = shell
            .stdin(Stdio::null())
            .output()
            .expect("there is a shell");
        let printed = String::from_utf8(output.stdout).expect("text");
        assert_eq!(
            output.status.code(),
            Some(code),
            "{place} printed\n{printed}"
        );
        // A terminal shows no such lines, and only a slow machine prints them here.
        let lines = printed.split_inclusive('\n');
        lines
            .filter(|line| !line.starts_with("still running after "))
            .collect()
    }

    /// Closes the input of all nodes and waits for their graceful shutdown.
    pub(crate) fn end(self) {
        self.nodes.into_iter().for_each(Node::close);
    }

    /// Returns a shell command that runs in the folder with `concord` on its `PATH`.
    fn shell(&self, script: &str) -> Command {
        let concord = std::path::Path::new(env!("CARGO_BIN_EXE_concord"));
        let own = concord.parent().expect("it is in a folder").to_owned();
        let others = env::var_os("PATH").unwrap_or_default();
        let path = env::join_paths([own].into_iter().chain(env::split_paths(&others)));
        let mut shell = Command::new("sh");
        shell.args(["-c", script]).current_dir(&self.directory);
        shell
            .env("PATH", path.expect("folders without colons"))
            .env("PYTHONPATH", root().join("packages/python"))
            .env("NO_COLOR", "1");
        // The seeded violations must not annotate a CI run.
        shell
            .env_remove("GITHUB_ACTIONS")
            .env_remove("GITHUB_STEP_SUMMARY");
        shell
    }
}

fn typed(place: &str, block: &str) -> Vec<Typed> {
    let mut all = Vec::<Typed>::new();
    let mut goes_on = false;
    for line in block.lines() {
        let prompted = line.strip_prefix("$ ");
        if let Some(command) = prompted {
            all.push(Typed {
                command: command.to_owned(),
                shown: String::new(),
            });
        } else {
            let last = all
                .last_mut()
                .unwrap_or_else(|| panic!("{place}: {line:?} has no prompt"));
            match goes_on {
                true => last.command.extend(["\n", line]),
                false => last.shown.extend([line, "\n"]),
            }
        }
        goes_on = line.ends_with('\\') && (goes_on || prompted.is_some());
    }
    all
}

/// Replays the dialogue that the page shows for a node: requests, their responses and unsolicited lines.
fn talk(place: &str, node: &mut Node, shown: &str) {
    let mut request = None;
    for line in shown.lines() {
        if line.starts_with(r#"{"op""#) {
            request = Some(line);
            continue;
        }
        let asked = request.take();
        until(|| {
            if let Some(request) = asked {
                node.say(request);
            }
            let said = node.hear_line();
            let is_look = LOOKS
                .iter()
                .any(|look| asked.is_some_and(|asked| asked.starts_with(look)));
            let is_right = agrees(line, &said);
            assert!(is_right || is_look, "{place}\nshows {line}\nsaid  {said}");
            is_right.then_some(()).ok_or(said)
        });
    }
}

/// Returns whether the printed output matches the shown one. `...` matches anything, and times may differ.
fn agrees(shown: &str, printed: &str) -> bool {
    let (shown, printed) = (timeless(shown), timeless(printed));
    let mut pieces: Vec<&str> = shown.split("...").collect();
    let last = pieces.pop().unwrap_or_default();
    let Some((first, between)) = pieces.split_first() else {
        return printed == last;
    };
    let mut rest = printed.strip_prefix(first);
    for piece in between {
        rest = rest.and_then(|rest| Some(rest.split_once(piece)?.1));
    }
    rest.is_some_and(|rest| rest.ends_with(last))
}

/// Removes the number in `0.2 s`, and the spaces before it.
fn timeless(text: &str) -> String {
    let mut pieces = text.split(" s").peekable();
    let mut kept = String::new();
    while let Some(piece) = pieces.next() {
        let Some(next) = pieces.peek() else {
            kept.push_str(piece);
            break;
        };
        let before = piece.trim_end_matches(|c: char| c.is_ascii_digit() || c == '.');
        let is_time = before.len() < piece.len() && !next.starts_with(char::is_alphanumeric);
        kept.push_str(if is_time {
            before.trim_end_matches(' ')
        } else {
            piece
        });
        kept.push_str(" s");
    }
    kept
}

/// Replaces each loopback port in the text with a free one.
pub(crate) fn on_free_ports(text: &str) -> String {
    const HOST: &str = "127.0.0.1:";
    // The listeners stay open until all ports are chosen, so that the ports differ.
    let mut free = BTreeMap::new();
    let mut pieces = text.split(HOST);
    let mut changed = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        let rest = piece.trim_start_matches(|c: char| c.is_ascii_digit());
        let port = &piece[..piece.len() - rest.len()];
        changed.push_str(HOST);
        if matches!(port, "" | "0") {
            changed.push_str(port);
        } else {
            let listener = free
                .entry(port)
                .or_insert_with(|| TcpListener::bind("127.0.0.1:0").expect("a port is free"));
            let address = listener.local_addr().expect("it is bound");
            changed.push_str(&address.port().to_string());
        }
        changed.push_str(rest);
    }
    changed
}

#[test]
fn output_matching_allows_ellipses_and_varying_times() {
    assert!(agrees("a 0.2 s, 3 steps\n", "a   12.7 s, 3 steps\n"));
    assert!(!agrees("a 0.2 s, 3 steps\n", "a 0.2 s, 4 steps\n"));
    assert!(agrees("a\n...\nz\n", "a\nb\nc\nz\n"));
    assert!(agrees("{\"a\":1,...", "{\"a\":1,\"b\":2}"));
    assert!(!agrees("a...c...e", "a b d e"));
    assert!(!agrees("a", "ab"));
}
