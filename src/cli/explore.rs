//! `concord explore`: a model in the browser, with its counterexamples and steps taken by hand.

use std::io::Read;
use std::net::TcpListener;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::OnceLock;
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result, anyhow};
use clap::Args;
use concord_checker::checker::{CORRECT, Kind, Limits, Run, Verdict};
use serde::Deserialize;
use serde_json::{Value, json};
use tiny_http::{Method, Server};

use crate::http::{Reply, respond};
use crate::options::{BudgetName, cores, parse_seconds};
use crate::page::{self, ModelView};
use crate::registry::{Registry, Selected};
use crate::text::BOLD;
use crate::{Console, exit};

const EXAMPLES: &str = "\
Examples:
  concord explore counter/replicated
  concord explore counter/recovery@node_keyed --addr 127.0.0.1:0

Ends when it is interrupted.";

/// Opens a model in the browser: counterexamples as sequence diagrams, and every step by hand.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub struct Explore {
    /// A model or variant, or a system with one model.
    #[arg(value_name = "NAME")]
    name: String,

    /// Where to listen; port 0 takes any that is free.
    #[arg(long, value_name = "ADDRESS", default_value = "127.0.0.1:3000")]
    addr: String,

    /// How large the explored space is.
    #[arg(long, value_enum, default_value_t)]
    budget: BudgetName,

    /// Longest time for each variant to be checked, in seconds.
    #[arg(long, value_name = "SECONDS", value_parser = parse_seconds, default_value = "60")]
    timeout: Duration,

    /// Most states of each variant that are checked; steps can be taken beyond them.
    #[arg(long, value_name = "N", default_value_t = 2_000_000)]
    #[arg(value_parser = clap::value_parser!(u32).range(1..))]
    max_states: u32,
}

/// Requests that are answered at a time: one may wait until the model is checked.
const WORKERS: usize = 4;
/// Bytes of a request; a long path has some kilobytes.
const MAX_REQUEST_BYTES: u64 = 4 << 20;

/// What is served.
struct Explorer<'a> {
    program: &'a str,
    selected: &'a Selected,
    budget: BudgetName,
    /// The variant that was asked for.
    variant: &'a str,
    checked: OnceLock<Checked>,
}

/// What checking the model gave.
struct Checked {
    page: String,
    /// Of the variant that was asked for.
    run: Option<Run>,
}

/// Steps that somebody took.
#[derive(Deserialize)]
struct WalkRequest {
    variant: String,
    #[serde(default)]
    beginning: usize,
    #[serde(default)]
    actions: Vec<Value>,
}

impl Explore {
    pub(crate) fn run(&self, registry: &Registry, console: &mut Console<'_>) -> Result<u8> {
        let (subject, variant) = registry.select_one(&self.name)?;
        let faults = subject.faults().iter().map(|fault| Some(fault.name));
        let variants = [None].into_iter().chain(faults).collect();
        let selected = Selected { subject, variants };
        let context = || format!("cannot listen at {}", self.addr);
        let listener = TcpListener::bind(&self.addr).with_context(context)?;
        let address = listener.local_addr().with_context(context)?;
        let server = Server::from_listener(listener, None);
        let server = server
            .map_err(|error| anyhow!("{error}"))
            .with_context(context)?;
        console.print(format_args!("{BOLD}http://{address}/{BOLD:#}\n"))?;
        let explorer = Explorer {
            program: &registry.program,
            selected: &selected,
            budget: self.budget,
            variant: variant.unwrap_or(CORRECT),
            checked: OnceLock::new(),
        };
        thread::scope(|scope| {
            for _ in 0..WORKERS {
                scope.spawn(|| {
                    for request in server.incoming_requests() {
                        respond(request, |method, path, body| {
                            explorer.route(method, path, body)
                        });
                    }
                });
            }
            let mut checked = self.check(&registry.program, &selected, variant);
            let limits = Limits {
                timeout: Some(self.timeout),
                ..Limits::default()
            };
            let audit = registry.audit(&limits);
            if audit.is_err() {
                (checked.page, checked.run) =
                    ("There is no verdict: see the terminal.".into(), None);
                (0..WORKERS).for_each(|_| server.unblock());
            }
            explorer.checked.get_or_init(|| checked);
            audit?
                .into_iter()
                .for_each(|audit| console.note(audit.text));
            Ok(exit::HOLDS)
        })
    }

    /// Checks every variant, so that what is shown is what `concord check` finds.
    fn check(&self, program: &str, selected: &Selected, asked: Option<&str>) -> Checked {
        let mut shown = ModelView::new(selected);
        let mut run = None;
        let limits = Limits {
            threads: cores(),
            timeout: Some(self.timeout),
            max_states: Some(self.max_states as usize),
            ..Limits::default()
        };
        for variant in &selected.variants {
            let check = || {
                selected
                    .subject
                    .check(*variant, self.budget.budget(), &limits, &())
            };
            // A model that panics in a way of its own is not shown; `concord check` tells of it.
            let Ok(outcome) = catch_unwind(AssertUnwindSafe(check)) else {
                continue;
            };
            if *variant == asked {
                run = Some(outcome.run.clone());
            }
            shown.add(*variant, outcome);
        }
        let page = page::fragment(program, &[shown], asked);
        Checked { page, run }
    }
}

/// The type of what is answered.
const HTML: &str = "text/html; charset=utf-8";
const JSON: &str = "application/json";

impl Explorer<'_> {
    fn route(&self, method: Method, path: &str, body: &mut dyn Read) -> Reply {
        match (method, path) {
            (Method::Get, "/") => match self.walk(&WalkRequest::nothing(self.variant)) {
                Ok(walk) => {
                    let name = self.selected.subject.name();
                    Reply::ok(HTML, page::explorer(self.program, name, &walk))
                }
                Err(why) => Reply::error(500, why),
            },
            (Method::Get, "/report") => Reply::ok(HTML, self.checked.wait().page.clone()),
            (Method::Get, "/.status") => Reply::ok(JSON, self.status()),
            (_, "/" | "/report" | "/.status") => Reply::wrong_method("GET, HEAD"),
            (Method::Post, "/walk") => match self.take(body) {
                Ok(walk) => Reply::ok(HTML, walk.into_string()),
                Err(why) => Reply::error(400, why),
            },
            (_, "/walk") => Reply::wrong_method("POST"),
            (_, path) if path.starts_with("/.states") => {
                let why = "no longer serves the Explorer of stateright: POST steps to /walk";
                Reply::error(410, format!("{} {why}", self.program))
            }
            _ => Reply::error(404, "there is nothing here; the page is at /"),
        }
    }

    fn take(&self, request: &mut dyn Read) -> Result<maud::Markup, String> {
        let mut body = String::new();
        let mut reader = request.take(MAX_REQUEST_BYTES);
        let read = reader.read_to_string(&mut body);
        read.map_err(|error| format!("the request cannot be read: {error}"))?;
        let taken: WalkRequest = serde_json::from_str(&body).map_err(|error| error.to_string())?;
        self.walk(&taken)
    }

    /// What people are shown of steps.
    fn walk(&self, taken: &WalkRequest) -> Result<maud::Markup, String> {
        let name = |variant: &Option<&'static str>| variant.unwrap_or(CORRECT);
        let mut variants = self.selected.variants.iter();
        let variant = variants.find(|variant| name(variant) == taken.variant);
        let variant = variant.ok_or_else(|| format!("there is no variant {}", taken.variant))?;
        let subject = &self.selected.subject;
        let budget = self.budget.budget();
        let walk = || subject.walk(*variant, budget, taken.beginning, &taken.actions);
        let walk = catch_unwind(AssertUnwindSafe(walk));
        let walk = walk.map_err(|_| "the model panics; the terminal says where".to_owned())??;
        let names: Vec<_> = self.selected.variants.iter().map(name).collect();
        Ok(page::walk(&names, name(variant), taken.beginning, &walk))
    }

    /// How the search ended, in the form in which stateright's Explorer says it.
    fn status(&self) -> String {
        let Some(run) = &self.checked.wait().run else {
            return json!({"done": false}).to_string();
        };
        let properties = run.properties.iter().map(|property| {
            let expectation = match property.kind {
                Kind::Always => "Always",
                Kind::Sometimes => "Sometimes",
                Kind::Eventually | Kind::LeadsTo => "Eventually",
            };
            let is_found = matches!(property.verdict, Verdict::Violated | Verdict::Reached);
            json!([expectation, property.name, is_found.then_some("")])
        });
        let status = json!({
            "done": true,
            "model": run.name(),
            "state_count": run.transitions + 1,
            "unique_state_count": run.states,
            "max_depth": run.depth + 1,
            "properties": properties.collect::<Vec<_>>(),
            "recent_path": null,
        });
        status.to_string()
    }
}

impl WalkRequest {
    fn nothing(variant: &str) -> Self {
        WalkRequest {
            variant: variant.to_owned(),
            beginning: 0,
            actions: Vec::new(),
        }
    }
}
