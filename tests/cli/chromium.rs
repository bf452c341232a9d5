//! Drives headless Chromium through its DevTools pipe, which needs neither a port nor a driver.

use std::cell::Cell;
use std::env;
use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::thread;
use std::time::Duration;

use serde_json::{Value, json};
use tempfile::TempDir;

/// One page in a browser of its own.
pub(crate) struct Page {
    browser: Child,
    requests: ChildStdin,
    answers: BufReader<ChildStdout>,
    session: Option<String>,
    asked: Cell<u64>,
    _profile: TempDir,
}

impl Page {
    /// Starts the browser that `CONCORD_BROWSER` names, or else a Chromium in `PATH`.
    pub(crate) fn open() -> Self {
        let starts = |name: &String| {
            let version = Command::new(name).arg("--version").output();
            version.is_ok_and(|version| version.status.success())
        };
        let names = match env::var("CONCORD_BROWSER") {
            Ok(name) => vec![name],
            Err(_) => vec!["chromium".to_owned(), "google-chrome".to_owned()],
        };
        let Some(name) = names.iter().find(|name| starts(name)) else {
            panic!("no browser starts; tried {names:?}");
        };
        let profile = tempfile::tempdir().unwrap();
        let mut command = Command::new("sh");
        // Chromium reads requests from descriptor 3 and writes responses to descriptor 4.
        let script = r#"exec "$0" "$@" 3<&0 4>&1 </dev/null >/dev/null 2>&1"#;
        command.args(["-c", script, name, "--headless", "--remote-debugging-pipe"]);
        command.args([
            "--disable-gpu",
            "--disable-quic",
            "--no-first-run",
            "--disable-sync",
        ]);
        command.args([
            "--disable-background-networking",
            "--disable-component-update",
        ]);
        command.arg(format!("--user-data-dir={}", profile.path().display()));
        if fs::metadata("/proc/self").is_ok_and(|own| own.uid() == 0) {
            // Chromium has no sandbox for root.
            command.arg("--no-sandbox");
        }
        let mut browser = command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let mut page = Page {
            requests: browser.stdin.take().unwrap(),
            answers: BufReader::new(browser.stdout.take().unwrap()),
            browser,
            session: None,
            asked: Cell::new(0),
            _profile: profile,
        };
        let target = page.ask("Target.createTarget", json!({"url": "about:blank"}));
        let attach = json!({"targetId": target["targetId"], "flatten": true});
        let session = page.ask("Target.attachToTarget", attach);
        page.session = session["sessionId"].as_str().map(str::to_owned);
        page
    }

    fn ask(&mut self, method: &str, params: Value) -> Value {
        let result = self.request(method, params);
        result.unwrap_or_else(|error| panic!("{method}: {error}"))
    }

    /// Returns the result of a DevTools method, or its protocol error.
    fn request(&mut self, method: &str, params: Value) -> Result<Value, Value> {
        let id = self.asked.get() + 1;
        self.asked.set(id);
        let mut request = json!({"id": id, "method": method, "params": params});
        if let Some(session) = &self.session {
            request["sessionId"] = session.as_str().into();
        }
        write!(self.requests, "{request}\0").unwrap();
        loop {
            let mut answer = Vec::new();
            self.answers.read_until(0, &mut answer).unwrap();
            assert_eq!(answer.pop(), Some(0), "Chromium ended");
            let mut answer: Value = serde_json::from_slice(&answer).unwrap();
            // Ignores events.
            if answer["id"] == id {
                return match answer["error"].take() {
                    Value::Null => Ok(answer["result"].take()),
                    error => Err(error),
                };
            }
        }
    }

    /// Loads a URL. If `offline`, only files can be loaded.
    pub(crate) fn go(&mut self, url: &str, offline: bool) {
        let conditions = json!({
            "offline": offline, "latency": 0, "downloadThroughput": -1, "uploadThroughput": -1,
        });
        self.ask("Network.enable", json!({}));
        self.ask("Network.emulateNetworkConditions", conditions);
        self.ask("Page.navigate", json!({"url": url}));
        self.wait("document.readyState === 'complete' && location.href !== 'about:blank'");
    }

    /// Reloads the page, and waits for the new document.
    pub(crate) fn reload(&mut self) {
        self.value("window.isStale = true");
        self.ask("Page.reload", json!({}));
        self.wait("window.isStale === undefined && document.readyState === 'complete'");
    }

    /// Sets the size of the window, in pixels.
    pub(crate) fn resize(&mut self, width: u32, height: u32) {
        let metrics =
            json!({"width": width, "height": height, "deviceScaleFactor": 1, "mobile": false});
        self.ask("Emulation.setDeviceMetricsOverride", metrics);
    }

    /// Sets the directory for downloaded files.
    pub(crate) fn download_to(&mut self, directory: &Path) {
        let behavior = json!({"behavior": "allow", "downloadPath": directory});
        self.ask("Browser.setDownloadBehavior", behavior);
    }

    /// Evaluates a JavaScript expression.
    pub(crate) fn value(&mut self, expression: &str) -> Value {
        let value = self.evaluate(expression);
        value.unwrap_or_else(|error| panic!("{expression}: {error}"))
    }

    /// Returns a protocol error if a navigation replaces the document during the evaluation.
    fn evaluate(&mut self, expression: &str) -> Result<Value, Value> {
        let evaluate = json!({"expression": expression, "returnByValue": true});
        let mut result = self.request("Runtime.evaluate", evaluate)?;
        assert!(
            result["exceptionDetails"].is_null(),
            "{expression}: {result}"
        );
        Ok(result["result"]["value"].take())
    }

    /// Waits until an expression is true, across navigations.
    pub(crate) fn wait(&mut self, expression: &str) {
        self.wait_until(expression, |page| {
            page.evaluate(expression) == Ok(true.into())
        });
    }

    /// Waits until a condition holds. On a timeout, panics with `description` and the text of the page.
    pub(crate) fn wait_until(&mut self, description: &str, holds: impl Fn(&mut Self) -> bool) {
        for _ in 0..600 {
            if holds(self) {
                return;
            }
            thread::sleep(Duration::from_millis(50));
        }
        let shown = self.value("document.body.innerText");
        panic!("timed out waiting for {description} on\n{shown}");
    }

    /// Returns the text of the first element that matches a selector.
    pub(crate) fn text(&mut self, selector: &str) -> String {
        let text = self.value(&format!(
            "document.querySelector({selector:?})?.textContent"
        ));
        text.as_str().unwrap_or_default().to_owned()
    }

    /// Clicks the centre of the first element that matches a selector.
    pub(crate) fn click(&mut self, selector: &str) {
        let place = self.value(&format!(
            "(() => {{ const found = document.querySelector({selector:?}); found.scrollIntoView({{ block: 'center' }});
             const {{ x, y, width, height }} = found.getBoundingClientRect();
             return [x + width / 2, y + height / 2]; }})()"
        ));
        for kind in ["mousePressed", "mouseReleased"] {
            let event = json!({
                "type": kind, "x": place[0], "y": place[1], "button": "left", "clickCount": 1,
            });
            self.ask("Input.dispatchMouseEvent", event);
        }
    }

    pub(crate) fn press(&mut self, key: &str) {
        for kind in ["keyDown", "keyUp"] {
            let code = if key == "ArrowLeft" { 37 } else { 39 };
            let event = json!({
                "type": kind, "key": key, "code": key, "windowsVirtualKeyCode": code,
            });
            self.ask("Input.dispatchKeyEvent", event);
        }
    }
}

impl Drop for Page {
    fn drop(&mut self) {
        // The browser may have exited already.
        let _ = self.browser.kill();
        let _ = self.browser.wait();
    }
}
