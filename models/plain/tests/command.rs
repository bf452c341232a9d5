//! Runs the command as a user does.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::process::{Child, Command, Stdio};
use std::time::Duration;
use std::{env, thread};

use stateright::Property;

use crate::explorer;
use crate::verdicts::Digit;

fn plain(arguments: &str) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_plain"));
    command.args(arguments.split_whitespace());
    command
}

/// Asserts the exit code, and returns standard output, or standard error after invalid usage.
fn run(arguments: &str, code: i32) -> String {
    let output = plain(arguments).output().expect("the command starts");
    assert_eq!(output.status.code(), Some(code), "{arguments}: {output:?}");
    let text = if code == 2 {
        output.stderr
    } else {
        output.stdout
    };
    String::from_utf8(text).expect("UTF-8")
}

#[test]
fn no_arguments_check_all_five() {
    assert_eq!(run("", 0), include_str!("all.txt"));
    assert_eq!(run("check", 0), include_str!("all.txt"));
}

#[test]
fn subject_prints_what_the_readme_shows() {
    let output = run("causal", 0);
    let shown = format!("$ cargo plain causal\n{output}```");
    assert!(include_str!("../README.md").contains(&shown), "{shown}");
    let (report, _summary) = output.split_once("\n\n").expect("two paragraphs");
    assert!(
        include_str!("../../../README.md").contains(report),
        "{report}"
    );
}

#[test]
fn size_changes_the_model() {
    let text = run("catalog check 2", 0);
    assert!(text.starts_with("catalog: 2 clients, "), "{text}");
    assert!(text.contains("\n  43 states, "), "{text}");
    let text = run("broadcast check 4", 0);
    assert!(text.contains("\n  1753 states, "), "{text}");
}

#[test]
fn unreached_property_fails() {
    // These sizes are too small to reach a `sometimes` property, which makes the command exit with 1.
    for arguments in ["causal check 2", "pullsync check 2", "broadcast check 1"] {
        let text = run(arguments, 1);
        assert!(text.contains("NOT REACHED"), "{text}");
        assert!(!text.contains("VIOLATED"), "{text}");
    }
}

#[test]
fn size_that_misses_the_bug_fails() {
    // The seeded bug loses one of two concurrent changes, so a single client cannot show it.
    let text = run("catalog check 1", 1);
    assert!(text.contains("MISSED"), "{text}");
}

#[test]
fn model_with_the_bug_fails() {
    let text = run("causal check --bug", 1);
    assert!(
        text.contains("causal_order               VIOLATED"),
        "{text}"
    );
    assert!(text.contains("3  b receives a2"), "{text}");
    assert!(text.ends_with("FAILED: causal\n"), "{text}");
}

#[test]
fn bad_sizes_are_refused() {
    for size in [
        "0",
        "1",
        "16",
        "259",
        "-1",
        "3.0",
        "many",
        "18446744073709551619",
    ] {
        for verb in ["check", "explore"] {
            let text = run(&format!("pullsync {verb} {size}"), 2);
            let expected = format!("pullsync takes 2 to 15 chunks, not `{size}`");
            assert!(text.contains(&expected), "{text}");
        }
    }
}

#[test]
fn invalid_usage_names_the_mistake() {
    for (arguments, expected) in [
        ("casual", "unknown subject `casual`"),
        ("causal 4", "expected `check` or `explore`"),
        ("causal check 3 4", "unexpected argument `4`"),
        ("causal --fast", "unknown option `--fast`"),
        ("causal explore 127.0.0.1", "expected a loopback address"),
        ("causal explore 3 3000", "expected a loopback address"),
        (
            "causal explore localhost:65536",
            "expected a loopback address",
        ),
    ] {
        let text = run(arguments, 2);
        assert!(text.contains(expected), "{text}");
    }
}

#[test]
fn help_lists_the_sizes() {
    assert!(run("--help", 0).contains("causal     2 to 26 nodes, by default 3"));
}

#[test]
fn busy_port_is_refused() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let text = run(&format!("causal explore {address}"), 2);
    assert!(
        text.contains(&format!("cannot listen on {address}")),
        "{text}"
    );
}

#[test]
fn explorer_serves_the_model_at_the_largest_size() {
    for (arguments, step) in [
        ("counter explore 26", "node 25: merges from node 0"),
        ("causal explore 26 --bug", "b: broadcasts b1"),
        ("pullsync explore 15", "fetches the chunks 15..=15"),
        ("catalog explore 8", "client 7: plans a split"),
        ("broadcast explore 26", "producer 25: locks"),
    ] {
        let explorer = Explorer::start(&mut plain(&format!("{arguments} 127.0.0.1:0")));
        assert!(explorer.get("/").contains("Stateright Explorer"));
        assert!(explorer.get("/.states/0").contains(step), "{arguments}");
    }
}

#[test]
fn panic_during_the_search_ends_the_explorer() {
    if env::var_os("PLAIN_EXPLORER").is_some() {
        let free = TcpListener::bind("127.0.0.1:0").and_then(|it| it.local_addr());
        let address = free.unwrap();
        println!("http://{address}/");
        let panics = Property::<Digit>::always("panics", |_, digit| *digit < 5 || panic!("a bug"));
        return explorer::serve(&Digit(vec![panics]), address);
    }
    let mut command = Command::new(env::current_exe().unwrap());
    command.args([
        "--exact",
        "command::panic_during_the_search_ends_the_explorer",
        "--nocapture",
    ]);
    let mut explorer = Explorer::start(command.env("PLAIN_EXPLORER", "1").stderr(Stdio::piped()));
    let _connection = explorer.send("POST", "/.runtocompletion");
    let status = (0..6000).find_map(|_| {
        thread::sleep(Duration::from_millis(10));
        explorer.process.try_wait().unwrap()
    });
    assert_eq!(status.expect("the Explorer ends").code(), Some(101));
    let errors = io::read_to_string(explorer.process.stderr.take().unwrap()).unwrap();
    assert!(errors.contains("a bug"), "{errors}");
}

/// An Explorer on a free port, which stops when it is dropped.
struct Explorer {
    process: Child,
    address: String,
}

impl Explorer {
    fn start(command: &mut Command) -> Self {
        let mut explorer = Self {
            process: command
                .stdout(Stdio::piped())
                .spawn()
                .expect("the command starts"),
            address: String::new(),
        };
        let output = BufReader::new(explorer.process.stdout.as_mut().expect("a pipe"));
        let address = output.lines().map_while(Result::ok).find_map(|line| {
            let (_, url) = line.split_once("http://")?;
            Some(url.split_once('/')?.0.to_owned())
        });
        explorer.address = address.expect("a URL");
        explorer
    }

    fn get(&self, path: &str) -> String {
        let mut response = String::new();
        let mut stream = self.send("GET", path);
        stream.read_to_string(&mut response).expect("a response");
        response
    }

    fn send(&self, method: &str, path: &str) -> TcpStream {
        // The URL is printed just before the server listens.
        let stream = (0..1000).find_map(|_| {
            thread::sleep(Duration::from_millis(10));
            TcpStream::connect(&self.address).ok()
        });
        let mut stream = stream.expect("the Explorer listens");
        write!(stream, "{method} {path} HTTP/1.0\r\n\r\n").expect("an open connection");
        stream
    }
}

impl Drop for Explorer {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}
