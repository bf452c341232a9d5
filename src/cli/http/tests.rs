use super::*;

/// Returns the responses of a server that echoes bodies.
fn responses(requests: &[&[u8]]) -> Vec<String> {
    let server = Server::bind("127.0.0.1:0", 16).unwrap();
    let ask = |request: &&[u8]| {
        let mut socket = TcpStream::connect(server.address())?;
        socket.write_all(request)?;
        socket.shutdown(Shutdown::Write)?;
        io::read_to_string(socket)
    };
    let responses: io::Result<_> = thread::scope(|scope| {
        scope.spawn(|| {
            server.serve(&|_, path, body| match io::read_to_string(body) {
                Ok(body) => Reply::ok("text/plain", format!("{path}{body}")),
                Err(error) => Reply::error(400, error.to_string()),
            })
        });
        let responses = requests.iter().map(ask).collect();
        server.stop();
        responses
    });
    responses.unwrap()
}

#[test]
fn server_reads_every_framing_of_a_body() {
    for rest in [
        "content-LENGTH: 3\r\n\r\nabcdef",
        "Content-Length: 3, 3\r\nContent-Length:\r\n 3\r\n\r\nabc",
        "Transfer-Encoding: identity\r\nContent-Length: 3\r\n\r\nabc",
        "Transfer-Encoding: chunked\r\n\r\n1\r\na\r\n2\r\nbc\r\n0\r\n\r\n",
        "Content-Length: 1\r\nTransfer-Encoding: Chunked\r\n\r\n3;a=b\r\nabc\r\n0\r\nSum: 1\r\n\r\n",
    ] {
        let response = &responses(&[format!("POST / HTTP/1.1\r\n{rest}").as_bytes()])[0];
        assert!(response.ends_with("\r\n\r\n/abc"), "{rest}: {response}");
    }
}

#[test]
fn unusual_heads_get_a_dated_response() {
    let many = format!("GET /a HTTP/1.1\r\n{}\r\n", "A: b\r\n".repeat(2000));
    let requests = [
        many.as_bytes(),
        b"\r\n\nGET /a HTTP/1.1\nName: \xe9\n\n",
        b" GET \t /a  HTTP/1.1 \r\n\r\n",
        b"GET HTTP://host/a?{\"\xc3\xa9\"}<|> HTTP/1.2\r\n\r\n",
        b"GET /a HTTP/2\r\n\r\n",
        b"GET /a HTTP/1.1\r\n A: b\r\nB : c\r\n(C): \x01\r\nD: \0\r.\r\n\te\r\n: f\r\n\r\n",
        b"GET /a HTTP/1.0\r\nExpect: 100-continue\r\n\r\n",
    ];
    for (index, response) in responses(&requests).iter().enumerate() {
        assert_eq!(&response[9..15], "200 OK", "{index}");
        assert!(response.ends_with("\r\n\r\n/a"), "{index}: {response}");
        let date = response
            .lines()
            .find_map(|line| line.strip_prefix("Date: "));
        httpdate::parse_http_date(date.unwrap()).unwrap();
    }
}

#[test]
fn first_status_matches_the_request() {
    let long = "a".repeat(1 << 20);
    let post = |rest: &str| format!("POST / HTTP/1.1\r\n{rest}");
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
        ("400", post("Transfer-Encoding: gzip\r\n\r\n0\r\n\r\n")),
        (
            "400",
            post("Transfer-Encoding: chunked\r\n\r\n1\r\nab\r\n0\r\n\r\n"),
        ),
        ("400", post("Transfer-Encoding: chunked\r\n\r\n\r\n")),
        ("400", post("no colon\r\n\r\n")),
        ("400", post("Host: a\r\n")),
        ("414", format!("GET /{long}")),
        ("431", post(&long)),
        ("501", post("Transfer-Encoding: gzip, chunked\r\n\r\n")),
    ] {
        let response = &responses(&[request.as_bytes()])[0];
        assert_eq!(&response[9..12], status, "{request:.100}");
    }
}

#[test]
fn fuzz_requests() {
    let samples = [
        "GET / HTTP/1.0\r\n\r\n",
        "POST /walk HTTP/1.1\r\nContent-Length: 2\r\n\r\nab",
        "POST /walk HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n1\r\na\r\n0\r\n\r\n",
    ];
    fuzzer::Fuzzer::new(samples).run(|mut bytes| {
        let mut head = Head::default();
        head.read(&mut bytes).is_ok() && io::read_to_string(head.body(&mut bytes)).is_ok()
    });
}

#[test]
fn fuzz_request_targets() {
    let samples = ["/metrics", "/metrics?a=/é?", "http://host:1/metrics?a"];
    fuzzer::Fuzzer::new(samples).run_text(|target| {
        assert!(!path(target).contains('?'));
        path(target) == "/metrics"
    });
}
