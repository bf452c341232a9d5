//! `concord explore`: the HTTP routes at the printed address.

use std::ffi::OsString;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::Arc;
use std::thread;

use concord::cli::{self, Console};
use concord_checker::registry::System;

use crate::support::toys;
use crate::toy;

/// Serves a model until the process ends, and returns the URL.
pub(crate) fn serve(systems: &'static [System], arguments: &'static str) -> String {
    let (reader, mut writer) = std::io::pipe().unwrap();
    thread::spawn(move || {
        let mut console = Console {
            input: &mut std::io::empty(),
            output: &mut anstream::StripStream::new(&mut writer as &mut dyn Write),
            errors: &mut std::io::sink(),
            width: None,
            interrupt: Arc::default(),
            owns_process: false,
        };
        let arguments = format!("concord explore {arguments} --addr 127.0.0.1:0");
        let arguments = arguments.split(' ');
        cli::run(systems, arguments.map(OsString::from), &mut console)
    });
    let mut url = String::new();
    BufReader::new(reader).read_line(&mut url).unwrap();
    url.trim().to_owned()
}

#[test]
fn explorer_is_served_at_the_printed_address() {
    let url = serve(toy::SYSTEMS, "tank/guarded@no_guard");
    let address = url.strip_prefix("http://").unwrap().trim_end_matches('/');
    let page = ask(address, "GET / HTTP/1.0\r\n\r\n");
    assert!(
        page.starts_with("HTTP/1.0 200") && page.contains("fill tank 0"),
        "{page}"
    );
    // The first response does not wait for the search, but already has the properties and variants.
    for part in ["0 of 3 checks finished", "never_overflows", "no_guard"] {
        assert!(page.contains(part), "{part}: {page}");
    }
    assert!(ask(address, "GET /.status HTTP/1.0\r\n\r\n").contains("never_overflows"));
    assert!(ask(address, "GET /report HTTP/1.0\r\n\r\n").contains("never_overflows"));
    assert!(ask(address, "GET /progress HTTP/1.0\r\n\r\n").contains(r#""done":true"#));
    assert!(ask(address, "GET /partial HTTP/1.0\r\n\r\n").contains("2 of 3 checks finished"));
    let post = |body: &str| {
        let length = body.len();
        ask(
            address,
            &format!("POST /walk HTTP/1.0\r\nContent-Length: {length}\r\n\r\n{body}"),
        )
    };
    let taken = post(r#"{"variant":"correct","actions":[{"fill":0},"idle"]}"#);
    assert!(taken.contains("[0, 0] → [1, 0]"), "{taken}");
    let fill = r#"{"fill":0},"#.repeat(4);
    let past = post(&format!(
        r#"{{"variant":"no_guard","actions":[{fill}{{"drain":0}}]}}"#
    ));
    assert!(
        past.contains("The violation occurs after 4 steps"),
        "{past}"
    );
    let cycle = post(r#"{"variant":"unfair","actions":["idle"]}"#);
    assert!(
        cycle.contains("The steps from 1 on can repeat forever"),
        "{cycle}"
    );
    assert!(!post(r#"{"variant":"correct","actions":["idle"]}"#).contains("✗ gets_water"));
    for (body, complaint) in [
        (
            r#"{"variant":"correct","init":"00"}"#,
            "no such initial state",
        ),
        (r#"{"variant":"none"}"#, "there is no variant none"),
        (
            r#"{"variant":"correct","actions":[{"drain":0}]}"#,
            "step 1 is not possible",
        ),
        (
            r#"{"variant":"correct","actions":["burst"]}"#,
            "not an action of the model",
        ),
        (
            r#"{"variant":"correct","beginning":9}"#,
            "no such initial state",
        ),
        ("{", "its address is incomplete"),
    ] {
        let refused = post(body);
        assert!(
            refused.starts_with("HTTP/1.0 400") && refused.contains(complaint),
            "{refused}"
        );
    }
    assert!(ask(address, "GET /.states/ HTTP/1.0\r\n\r\n").starts_with("HTTP/1.0 410"));
    assert!(ask(address, "GET /nowhere HTTP/1.0\r\n\r\n").starts_with("HTTP/1.0 404"));
    let rebound = ask(
        address,
        "GET /report HTTP/1.1\r\nHost: site.example\r\n\r\n",
    );
    assert!(rebound.starts_with("HTTP/1.1 403"), "{rebound}");
}

#[test]
fn routes_ignore_queries_support_head_and_list_allowed_methods() {
    let url = serve(toy::SYSTEMS, "tank/guarded");
    let address = url.strip_prefix("http://").unwrap().trim_end_matches('/');
    let ask = |line: &str| {
        let answer = ask(address, &format!("{line} HTTP/1.0\r\n\r\n"));
        let (head, body) = answer.split_once("\r\n\r\n").unwrap();
        (head.to_owned(), body.to_owned())
    };

    // The server must survive a length that cannot be allocated.
    let mut stream = TcpStream::connect(address).unwrap();
    let length = u64::MAX / 4;
    write!(
        stream,
        "POST /walk HTTP/1.0\r\nContent-Length: {length}\r\n\r\n"
    )
    .unwrap();
    let mut status = [0; 12];
    stream.read_exact(&mut status).unwrap();
    assert_eq!(&status, b"HTTP/1.0 413");

    for path in ["/", "/report", "/.status"] {
        let (_, body) = ask(&format!("GET {path}"));
        assert_eq!(ask(&format!("GET {path}?x=1")).1, body);
        assert_eq!(ask(&format!("GET http://{address}{path}?")).1, body);
        let (head, none) = ask(&format!("HEAD {path}?x=1"));
        let length = format!("Content-Length: {}", body.len());
        assert!(
            head.starts_with("HTTP/1.0 200") && head.contains(&length),
            "{head}"
        );
        assert_eq!(none, "");
        assert!(ask(&format!("PUT {path}")).0.contains("Allow: GET, HEAD"));
    }
    assert!(ask("POST /walk?x=1").0.starts_with("HTTP/1.0 400"));
    assert!(ask("GET /walk").0.starts_with("HTTP/1.0 405"));
    assert!(ask("GET /reports?/report").0.starts_with("HTTP/1.0 404"));
}

#[cfg(unix)]
#[test]
fn explorer_survives_a_lack_of_descriptors() {
    use std::process::{Command, Stdio};
    use std::time::Duration;

    let mut explorer = Command::new("sh")
        .args([
            "-c",
            "ulimit -n 32; exec \"$0\" \"$@\"",
            env!("CARGO_BIN_EXE_concord"),
        ])
        .args(["explore", "counter/publication", "--addr", "127.0.0.1:0"])
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let output = explorer.stdout.take().unwrap();
    // The thread catches a panic, so that the process is killed in any case.
    let answer = thread::spawn(move || {
        let mut url = String::new();
        BufReader::new(output).read_line(&mut url).unwrap();
        let address = url
            .trim()
            .trim_start_matches("http://")
            .trim_end_matches('/');
        let sockets = [(); 40].map(|()| TcpStream::connect(address).unwrap());
        thread::sleep(Duration::from_millis(300));
        drop(sockets);
        ask(address, "GET /progress HTTP/1.0\r\n\r\n")
    });
    let answer = answer.join();
    explorer.kill().unwrap();
    explorer.wait().unwrap();
    assert!(answer.unwrap().starts_with("HTTP/1.0 200"));
}

/// Sends a raw request and returns the response.
pub(crate) fn ask(address: &str, request: &str) -> String {
    let mut stream = TcpStream::connect(address).unwrap();
    stream.write_all(request.as_bytes()).unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).unwrap();
    answer
}

#[test]
fn address_in_use_exits_2() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let ran = toys(&format!("explore tank --addr {address}"));
    assert_eq!((ran.code, ran.output.as_str()), (2, ""));
    assert!(
        ran.errors.contains(&format!("cannot listen at {address}")),
        "{ran:?}"
    );
}
