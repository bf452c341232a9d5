//! Reads the head and the body of a request (RFC 9112).

use std::io::{self, BufRead, ErrorKind, Read};

use httparse::{EMPTY_HEADER, Header, ParserConfig, Request, Status};

use super::Reply;

/// Maximum size of a request's first line and headers, and of a line between chunks.
const MAX_HEAD: u64 = 1 << 20;

/// Maximum `Content-Length` of a request.
pub(super) const MAX_BODY: u64 = 64 << 20;

/// The first line and the headers of a request.
#[derive(Default)]
pub(super) struct Head {
    pub(super) method: String,
    pub(super) target: String,
    pub(super) is_http_1_0: bool,
    pub(super) expects_continue: bool,
    body_bytes: Option<u64>,
    is_chunked: bool,
}

impl Head {
    /// Reads a head. After an error, the fields that were read still determine the form of the response.
    pub(super) fn read(&mut self, reader: &mut dyn BufRead) -> Result<(), Reply> {
        let text = read_normalized(reader)?;
        let mut headers = vec![EMPTY_HEADER; text.split(|byte| *byte == b'\n').count()];
        let mut request = Request::new(&mut headers);
        let parsed = ParserConfig::default()
            .ignore_invalid_headers_in_requests(true)
            .parse_request(&mut request, &text);
        self.method = request.method.unwrap_or_default().to_owned();
        self.target = request.path.unwrap_or_default().to_owned();
        self.is_http_1_0 = request.version == Some(0);
        if !matches!(parsed, Ok(Status::Complete(_))) {
            return Err(malformed());
        }
        // A client of HTTP/1.0 would take an interim response for the final one.
        self.expects_continue = !self.is_http_1_0
            && list(request.headers, "expect").contains(&"100-continue".to_owned());
        self.read_framing(request.headers)
    }

    fn read_framing(&mut self, headers: &[Header<'_>]) -> Result<(), Reply> {
        let mut codings = list(headers, "transfer-encoding");
        codings.retain(|coding| !coding.is_empty() && coding != "identity");
        match &codings[..] {
            [] => {}
            [.., last] if last != "chunked" => return Err(malformed()),
            [_] => {
                // Chunks override a length.
                self.is_chunked = true;
                return Ok(());
            }
            _ => return Err(Reply::error(501, "unsupported transfer coding\n")),
        }
        for length in list(headers, "content-length") {
            let length = length.parse().map_err(|_| malformed())?;
            if self.body_bytes.is_some_and(|other| other != length) {
                return Err(malformed());
            }
            self.body_bytes = Some(length);
        }
        if self.body_bytes > Some(MAX_BODY) {
            return Err(Reply::error(413, "the request is too large\n"));
        }
        Ok(())
    }

    /// Returns the body that follows this head in `reader`.
    pub(super) fn body<'a>(&self, reader: &'a mut dyn BufRead) -> Body<'a> {
        Body {
            reader,
            unread_bytes: self.body_bytes.unwrap_or(0),
            has_more_chunks: self.is_chunked,
        }
    }
}

fn malformed() -> Reply {
    Reply::error(400, "malformed request\n")
}

/// Returns the comma-separated elements of all headers with this name, in lower case.
fn list(headers: &[Header<'_>], name: &str) -> Vec<String> {
    headers
        .iter()
        .filter(|header| header.name.eq_ignore_ascii_case(name))
        .flat_map(|header| header.value.split(|byte| *byte == b','))
        .map(|element| String::from_utf8_lossy(element.trim_ascii()).to_ascii_lowercase())
        .collect()
}

/// Reads the lines of a head, and rewrites the forms that a server may accept but `httparse` does not.
fn read_normalized(reader: &mut dyn BufRead) -> Result<Vec<u8>, Reply> {
    let mut reader = reader.take(MAX_HEAD);
    let mut text = Vec::new();
    let mut has_headers = false;
    loop {
        let line = read_line(&mut reader).map_err(|error| match error.kind() {
            ErrorKind::WouldBlock | ErrorKind::TimedOut => Reply::error(408, "timed out\n"),
            _ if reader.limit() > 0 => malformed(),
            _ if text.is_empty() => Reply::error(414, "the target is too long\n"),
            _ => Reply::error(431, "the headers are too large\n"),
        })?;
        match line.first() {
            None if text.is_empty() => {}
            None => return Ok([&text[..], b"\r\n\r\n"].concat()),
            Some(_) if text.is_empty() => text = request_line(&line).ok_or_else(malformed)?,
            // An indented line continues the header before it, and is ignored if there is none.
            Some(b' ' | b'\t') if has_headers => text.extend(line),
            Some(b' ' | b'\t') => {}
            Some(_) if line.contains(&b':') => {
                has_headers = true;
                text.extend(b"\r\n");
                text.extend(line);
            }
            Some(_) => return Err(malformed()),
        }
    }
}

/// Returns a request's first line with single spaces, and with one of the two versions that `httparse` knows.
fn request_line(line: &[u8]) -> Option<Vec<u8>> {
    let mut words = str::from_utf8(line).ok()?.split_ascii_whitespace();
    let method = words.next()?;
    let target = words.next()?;
    let version = words.next()?.strip_prefix("HTTP/")?;
    let minor = u8::from(("1.1"..="1.9").contains(&version));
    Some(format!("{method} {target} HTTP/1.{minor}").into_bytes())
}

/// Reads a whole line without its end. Other carriage returns and zero bytes become spaces (RFC 9110, 5.5).
fn read_line(reader: &mut dyn BufRead) -> io::Result<Vec<u8>> {
    let mut line = Vec::new();
    reader.take(MAX_HEAD).read_until(b'\n', &mut line)?;
    let line = line.strip_suffix(b"\n").ok_or(ErrorKind::UnexpectedEof)?;
    let line = line.strip_suffix(b"\r").unwrap_or(line);
    let replaced = |&byte: &u8| {
        if matches!(byte, 0 | b'\r') {
            b' '
        } else {
            byte
        }
    };
    Ok(line.iter().map(replaced).collect())
}

/// The content of a request. Reading it fails if it ends early. Trailers stay unread, since no request follows them.
pub(super) struct Body<'a> {
    reader: &'a mut dyn BufRead,
    /// The rest of the current chunk, or of a body without chunks.
    unread_bytes: u64,
    has_more_chunks: bool,
}

impl Read for Body<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let invalid = || io::Error::new(ErrorKind::InvalidData, "invalid chunk");
        if self.unread_bytes == 0 && self.has_more_chunks {
            let line = [read_line(self.reader)?.trim_ascii(), b"\r\n"].concat();
            self.unread_bytes = match httparse::parse_chunk_size(&line) {
                // `httparse` reads a missing size as 0.
                Ok(Status::Complete((_, size))) if line[0].is_ascii_hexdigit() => size,
                _ => return Err(invalid()),
            };
            self.has_more_chunks = self.unread_bytes > 0;
        }
        if self.unread_bytes == 0 || buffer.is_empty() {
            return Ok(0);
        }
        let len = self.reader.take(self.unread_bytes).read(buffer)?;
        if len == 0 {
            return Err(ErrorKind::UnexpectedEof.into());
        }
        self.unread_bytes -= len as u64;
        if self.unread_bytes == 0 && self.has_more_chunks && !read_line(self.reader)?.is_empty() {
            return Err(invalid());
        }
        Ok(len)
    }
}

/// Returns the path of a request target, which is a whole URL in requests meant for a proxy.
pub(super) fn path(target: &str) -> &str {
    let target = target.split_once('?').map_or(target, |(path, _)| path);
    match target.split_once("://") {
        Some((scheme, url)) if scheme.eq_ignore_ascii_case("http") => {
            url.find('/').map_or("/", |start| &url[start..])
        }
        _ => target,
    }
}
