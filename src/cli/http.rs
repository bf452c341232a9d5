//! Request handling that all HTTP servers of the command share.

use std::io::Read;

use tiny_http::{Header, Method, Request, Response};

/// Maximum `Content-Length` of a request.
const MAX_BODY: usize = 64 << 20;

/// The response to a request.
pub struct Reply {
    status: u16,
    headers: Vec<(&'static str, &'static str)>,
    body: String,
}

impl Reply {
    /// Returns a successful response.
    pub fn ok(content_type: &'static str, body: String) -> Self {
        Reply {
            status: 200,
            headers: vec![("Content-Type", content_type)],
            body,
        }
    }

    /// Returns an error in plain text.
    pub fn error(status: u16, message: impl Into<String>) -> Self {
        Reply {
            status,
            ..Reply::ok("text/plain; charset=utf-8", message.into())
        }
    }

    /// Returns the error for a method other than the `allowed` ones.
    pub fn wrong_method(allowed: &'static str) -> Self {
        let mut reply = Reply::error(405, format!("allowed methods: {allowed}\n"));
        reply.headers.push(("Allow", allowed));
        reply
    }
}

/// Answers a request. `route` gets the method, with `HEAD` as `GET`, the path without its query, and the body.
pub fn respond(mut request: Request, route: impl FnOnce(Method, &str, &mut dyn Read) -> Reply) {
    if request.body_length() > Some(MAX_BODY) {
        // When tiny_http drops a request, it allocates the declared length, which can abort the process.
        // An upgrade is its only way to respond without that drop. The connection is leaked.
        std::mem::forget(request.upgrade("HTTP/1.1", Response::empty(413)));
        return;
    }
    let method = match request.method() {
        // tiny_http omits the body of the response.
        Method::Head => Method::Get,
        method => method.clone(),
    };
    let path = path(request.url()).to_owned();
    let reply = route(method, &path, request.as_reader());
    let mut response = Response::from_data(reply.body).with_status_code(reply.status);
    for (name, value) in reply.headers {
        response.add_header(Header::from_bytes(name, value).expect("headers are ASCII literals"));
    }
    // The client may have disconnected.
    let _ = request.respond(response);
}

/// Returns the path of a request target, which is a whole URL in requests meant for a proxy.
fn path(target: &str) -> &str {
    let target = target.split_once('?').map_or(target, |(path, _)| path);
    match target.strip_prefix("http://") {
        Some(url) => url.find('/').map_or("/", |start| &url[start..]),
        None => target,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fuzz_request_targets() {
        let samples = ["/metrics", "/metrics?a=/é?", "http://host:1/metrics?a"];
        fuzzer::Fuzzer::new(samples).run_text(|target| {
            assert!(!path(target).contains('?'));
            path(target) == "/metrics"
        });
    }
}
