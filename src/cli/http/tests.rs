use std::io::Write as _;
use std::net::{Shutdown, TcpStream};

use super::exchange::{MAX_BODY, is_own};
use super::*;

/// Runs `client` against a server that echoes the path and the body.
fn with_server<T>(hosts: Hosts, client: impl FnOnce(SocketAddr) -> T) -> T {
    let server = Server::bind("127.0.0.1:0", 4, hosts).unwrap();
    let address = server.address();
    let stop = server.stopper();
    let echo = |_: &str, path: &str, body: &[u8]| {
        Reply::ok("text/plain", format!("{path}{}", body.escape_ascii()))
    };
    let serving = thread::spawn(move || server.serve(&echo));
    let result = client(address);
    stop();
    serving.join().unwrap();
    result
}

fn ask(address: SocketAddr, request: impl AsRef<[u8]>) -> String {
    let mut socket = TcpStream::connect(address).unwrap();
    socket.write_all(request.as_ref()).unwrap();
    socket.shutdown(Shutdown::Write).unwrap();
    io::read_to_string(socket).unwrap()
}

fn response(request: impl AsRef<[u8]>) -> String {
    with_server(Hosts::Any, |address| ask(address, request))
}

fn post(rest: &str) -> String {
    format!("POST / HTTP/1.1\r\n{rest}")
}

#[test]
fn server_reads_every_framing_of_a_body() {
    for rest in [
        "content-LENGTH: 3\r\n\r\nabcdef",
        "Content-Length: 3\r\nContent-Length: 3\r\n\r\nabc",
        "Transfer-Encoding: chunked\r\n\r\n1\r\na\r\n2\r\nbc\r\n0\r\n\r\n",
        "Content-Length: 1\r\nTransfer-Encoding: Chunked\r\n\r\n3;a=b\r\nabc\r\n0\r\nSum: 1\r\n\r\n",
    ] {
        let response = response(post(rest));
        assert!(response.ends_with("\r\n\r\n/abc"), "{rest}: {response}");
    }
}

#[test]
fn unusual_heads_get_a_dated_response() {
    for request in [
        &b"\r\n\nGET /a HTTP/1.1\nName: \xe9\n\n"[..],
        b"GET HTTP://host/a?b=/c? HTTP/1.1\r\n\r\n",
        b"GET /a HTTP/1.0\r\nExpect: 100-continue\r\n\r\n",
    ] {
        let response = response(request);
        assert_eq!(&response[9..15], "200 OK", "{response}");
        assert!(response.ends_with("\r\n\r\n/a"), "{response}");
        assert!(response.contains("\r\nDate: "), "{response}");
    }
}

#[test]
fn first_status_matches_the_request() {
    let long = "a".repeat(MAX_BODY as usize + 1);
    let chunked = |rest: &str| post(&format!("Transfer-Encoding: chunked\r\n\r\n{rest}"));
    for (status, request) in [
        (
            "100",
            post("Expect: 100-Continue\r\nContent-Length: 1\r\n\r\na"),
        ),
        ("400", post("Content-Length: x\r\n\r\n")),
        (
            "400",
            post("Content-Length: 1\r\nContent-Length: 2\r\n\r\nab"),
        ),
        ("400", post("Content-Length: 2\r\n\r\na")),
        ("400", post("Content-Length:\r\n 3\r\n\r\nabc")),
        ("400", post("Transfer-Encoding: gzip\r\n\r\n0\r\n\r\n")),
        ("400", chunked("1\r\nab\r\n0\r\n\r\n")),
        ("400", chunked("\r\n")),
        ("400", post("no colon\r\n\r\n")),
        ("400", " GET \t /a  HTTP/1.1 \r\n\r\n".to_owned()),
        (
            "413",
            post(&format!("Content-Length: {}\r\n\r\n{long}", long.len())),
        ),
        (
            "413",
            chunked(&format!("{:x}\r\n{long}\r\n0\r\n\r\n", long.len())),
        ),
        ("414", format!("GET /{} HTTP/1.1\r\n\r\n", &long[..100_000])),
        ("431", post(&long)),
        ("431", post(&format!("{}\r\n", "A: b\r\n".repeat(2000)))),
    ] {
        assert_eq!(
            response(&request).get(9..12),
            Some(status),
            "{request:.100}"
        );
    }
}

#[test]
fn foreign_host_is_refused_unless_any_is_allowed() {
    for (status, rest) in [
        ("200", "/ HTTP/1.0"),
        ("200", "/ HTTP/1.1\r\nHost: 127.0.0.1:3000"),
        ("200", "/ HTTP/1.1\r\nHost: [::1]:3000"),
        ("200", "/ HTTP/1.1\r\nHost: LocalHost"),
        ("200", "/ HTTP/1.1\r\nHost: a.localhost:1"),
        ("403", "/ HTTP/1.1\r\nHost: site.example:3000"),
        ("403", "/ HTTP/1.1\r\nHost: localhost.example"),
        ("403", "/ HTTP/1.1\r\nHost: 127.0.0.1.example"),
        ("403", "/ HTTP/1.1\r\nHost: notlocalhost"),
        ("403", "/ HTTP/1.1\r\nHost: localhost\r\nHost: site.example"),
        ("403", "http://site.example/ HTTP/1.1\r\nHost: localhost"),
    ] {
        let request = format!("GET {rest}\r\n\r\n");
        let own = with_server(Hosts::Own, |address| ask(address, &request));
        assert_eq!(&own[9..12], status, "{rest}");
        assert_eq!(&response(&request)[9..12], "200", "{rest}");
    }
    assert!(is_own("box.example", "Box.example:3000"));
    assert!(!is_own("site.example", "box.example:3000"));
}

#[test]
fn stalled_clients_make_room_for_others() {
    with_server(Hosts::Any, |address| {
        let mut stalled = Vec::new();
        for start in ["", "GET /", &post("Content-Length: 2\r\n\r\na")].repeat(4) {
            let mut socket = TcpStream::connect(address).unwrap();
            socket.write_all(start.as_bytes()).unwrap();
            stalled.push(socket);
        }
        assert!(ask(address, "GET /a HTTP/1.1\r\n\r\n").ends_with("/a"));
        // A timeout would have answered this request with an error.
        assert_eq!(io::read_to_string(&stalled[2]).unwrap(), "");
    });
}

#[test]
fn fuzz_requests() {
    let samples = [
        "GET /metrics?a=/b? HTTP/1.0\r\nHost: localhost:1\r\n\r\n",
        "POST /walk HTTP/1.1\r\nContent-Length: 2\r\n\r\nab",
        "POST /walk HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n1\r\na\r\n0\r\n\r\n",
    ];
    with_server(Hosts::Own, |address| {
        let fuzzer = fuzzer::Fuzzer::new(samples).rounds(200);
        fuzzer.run(|request| ask(address, request).contains(" 200 OK"));
    });
}
