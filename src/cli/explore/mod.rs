//! `concord explore`: serves a page with the verdicts and counterexamples of a model, and manual walks through it.

mod saved;

use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result};
use clap::Args;
use concord_checker::engine::{Backend, Judgement, OpenCheck, Run};
use concord_search::counterexample::format::CORRECT;
use concord_search::counterexample::walk::walk;
use concord_search::error::SearchError;
use concord_search::limits::{Limits, Observer, Progress};
use concord_search::model::{Description, Kind, Verdict};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::check::waiver;
use crate::http::{Hosts, Reply, Server};
use crate::options::{BoundChange, BudgetName, cores, parse_seconds};
use crate::page::{self, Mode, ModelView};
use crate::registry::{Registry, Selected, open};
use crate::text::{BOLD, counted};
use crate::{Console, exit};

const DEFAULT_TIMEOUT: Duration = Duration::from_secs(60);

const EXAMPLES: &str = "\
Examples:
  concord explore counter/relay
  concord explore counter/relay@no_relay --addr 127.0.0.1:0

Runs until interrupted.";

/// Explore a model in the browser: verdicts, counterexamples and manual walks.
///
/// Checks a model and its variants, and serves the results. Name a variant to open on its counterexample.
///
/// You can also take steps by hand, from an initial state or from any step of the named model's counterexamples. The URL
/// records these steps and the selected one. "Save as file" downloads them for `graph` and, if they violate a property,
/// for `rerun`.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Explore {
    /// A model or variant, or a system with one model.
    #[arg(value_name = "NAME")]
    name: String,

    /// Address to listen on. Port 0 selects a free port. A browser must name an IP address, `localhost` or the host given here.
    #[arg(long, value_name = "ADDRESS", default_value = "127.0.0.1:3000")]
    addr: String,

    /// Preset bounds of the model.
    #[arg(long, value_enum, default_value_t, help_heading = "What to check")]
    budget: BudgetName,

    /// Change a bound, for example `calls=4`. May be repeated.
    #[arg(long, value_name = "NAME=N", help_heading = "What to check")]
    bound: Vec<BoundChange>,

    /// Maximum time to check each variant, in seconds (default: 60).
    #[arg(long, value_name = "SECONDS", value_parser = parse_seconds)]
    #[arg(help_heading = "Limits")]
    timeout: Option<Duration>,

    /// Maximum number of states to check per variant. Manual walks are not limited.
    #[arg(long, value_name = "N", default_value_t = 2_000_000)]
    #[arg(value_parser = clap::value_parser!(u32).range(1..))]
    #[arg(help_heading = "Limits")]
    max_states: u32,

    /// Seed of the random walks that follow the search of a CRDT or a node without explicit bounds.
    #[arg(long, value_name = "S", default_value_t, help_heading = "Method")]
    seed: u64,
}

/// The maximum number of open connections. A browser opens about six.
const MAX_CONNECTIONS: usize = 128;

/// The state of the server.
struct Explorer<'a> {
    program: &'a str,
    /// The models to check. Only a node can have several.
    models: &'a [Selected],
    /// The first of them, which manual walks use.
    selected: &'a Selected,
    budget: BudgetName,
    /// The variant named on the command line, or `None` for the correct model.
    variant: Option<&'static str>,
    partial: Mutex<PartialResults>,
    checked: OnceLock<Checked>,
}

/// The results while checks are running.
#[derive(Default)]
struct PartialResults {
    page: String,
    /// The number of finished checks.
    finished: usize,
    /// The name of the variant that is being checked.
    variant: &'static str,
    states: usize,
}

/// The results after all checks have finished.
#[derive(Default)]
struct Checked {
    page: String,
    /// The run of the variant named on the command line. Of several models, that of the first one that does not pass.
    run: Option<Run>,
    /// The reports of the audits, and hints.
    notes: Vec<String>,
}

/// The body of `POST /walk`.
#[derive(Deserialize)]
struct WalkRequest {
    variant: String,
    /// The index of the initial state.
    #[serde(default)]
    beginning: usize,
    /// The digest of the initial state, as in a counterexample. It overrides `beginning`.
    init: Option<String>,
    #[serde(default)]
    actions: Vec<Value>,
    /// The number of the selected step, after which the walk continues. By default, it is the last.
    step: Option<usize>,
}

impl Explore {
    pub(crate) fn run(&self, registry: &Registry, console: &mut Console<'_>) -> Result<u8> {
        let mut models = registry.select_check(&self.name)?;
        BoundChange::apply_to_any(&self.bound, &mut models, registry)?;
        let variant = models[0].variants[0];
        for model in &mut models {
            let faults = model.subject.faults().iter().map(|fault| Some(fault.name));
            model.variants = [None].into_iter().chain(faults).collect();
            // A failed audit must end the command, whereas the page shows any other error.
            model.subject.defer_audits();
        }
        // The timeout applies to each variant, so the runs share none.
        let settings = OpenCheck {
            seed: self.seed,
            ..OpenCheck::default()
        };
        open(&mut models, settings);
        let context = || format!("cannot listen at {}", self.addr);
        let server = Server::bind(&self.addr, MAX_CONNECTIONS, Hosts::Own).with_context(context)?;
        let address = server.address();
        console.print(format_args!("{BOLD}http://{address}/{BOLD:#}\n"))?;
        let explorer = Explorer {
            program: &registry.program,
            selected: &models[0],
            models: &models,
            budget: self.budget,
            variant,
            partial: Mutex::default(),
            checked: OnceLock::new(),
        };
        let stop = server.stopper();
        thread::scope(|scope| {
            scope.spawn(|| server.serve(&|method, path, body| explorer.route(method, path, body)));
            let (checked, result) = match self.check(&explorer, registry) {
                Ok(checked) => (checked, Ok(())),
                Err(error) => {
                    stop();
                    let page = "No verdict: see the terminal.".into();
                    (
                        Checked {
                            page,
                            ..Checked::default()
                        },
                        Err(error),
                    )
                }
            };
            let notes = &explorer.checked.get_or_init(|| checked).notes;
            notes.iter().for_each(|note| console.note(note));
            result.map(|()| exit::HOLDS)
        })
    }

    /// Checks every variant, the requested one first, and publishes the results after each.
    fn check(&self, explorer: &Explorer<'_>, registry: &Registry) -> Result<Checked> {
        let requested = explorer.variant;
        let mut views: Vec<_> = explorer.models.iter().map(ModelView::new).collect();
        let render = |views: &[ModelView<'_>], is_running| {
            let mode = Mode {
                is_served: true,
                is_running,
                variant: requested,
            };
            page::fragment(explorer.program, views, mode)
        };
        let mut run: Option<Run> = None;
        let mut notes = Vec::new();
        let limits = Limits {
            threads: cores(),
            timeout: self.timeout.or(Some(DEFAULT_TIMEOUT)),
            max_states: Some(self.max_states as usize),
            ..Limits::default()
        };
        let mut runs = Vec::new();
        for (index, model) in explorer.models.iter().enumerate() {
            runs.extend(model.variants.iter().map(|variant| (index, *variant)));
        }
        runs.sort_by_key(|(_, variant)| *variant != requested);
        for (finished, (index, variant)) in runs.into_iter().enumerate() {
            let selected = &explorer.models[index];
            *explorer.partial() = PartialResults {
                page: render(&views, true),
                finished,
                variant: variant.unwrap_or("the correct model"),
                states: 0,
            };
            let budget = self.budget.budget();
            let subject = &selected.subject;
            let check = || subject.search(variant, budget, &limits, &Backend::Memory, explorer);
            // A variant whose check panics gets no verdict. `concord check` reports the panic.
            let Ok(result) = catch_unwind(AssertUnwindSafe(check)) else {
                continue;
            };
            let mut checked = result?;
            if let Some(unchanged) = registry.find(subject.name()) {
                waiver::apply(&mut checked, unchanged, &self.bound, budget, &limits)?;
            }
            let diagnosis = checked.deferred.take().unwrap_or_default();
            notes.extend(diagnosis.audit(&limits)?.into_iter().map(|it| it.text));
            notes.extend(diagnosis.growth().map(|hint| format!("hint: {hint}")));
            if variant == requested
                && run
                    .as_ref()
                    .is_none_or(|run| run.judgement() == Judgement::Pass)
            {
                run = Some(checked.clone());
            }
            views[index].add(checked);
        }
        let page = render(&views, false);
        Ok(Checked { page, run, notes })
    }
}

impl Observer for Explorer<'_> {
    fn progress(&self, progress: &Progress) {
        self.partial().states = progress.states;
    }
}

const HTML: &str = "text/html; charset=utf-8";
const JSON: &str = "application/json";

impl Explorer<'_> {
    fn route(&self, method: &str, path: &str, body: &[u8]) -> Reply {
        match (method, path) {
            ("GET", "/") => match self.walk(&WalkRequest::empty(self.variant)) {
                Ok(walk) => Reply::ok(HTML, page::explorer(self.program, self.models, &walk)),
                Err(why) => Reply::error(500, why),
            },
            ("GET", "/report") => Reply::ok(HTML, self.checked.wait().page.clone()),
            ("GET", "/.status") => Reply::ok(JSON, self.status()),
            ("GET", "/progress") => Reply::ok(JSON, self.progress_json()),
            ("GET", "/partial") => Reply::ok(HTML, self.partial().page.clone()),
            (_, "/" | "/report" | "/.status" | "/progress" | "/partial") => {
                Reply::wrong_method("GET, HEAD")
            }
            ("POST", "/walk") => match self.take(body) {
                Ok(walk) => Reply::ok(HTML, page::render(walk)),
                Err(why) => Reply::error(400, why),
            },
            (_, "/walk") => Reply::wrong_method("POST"),
            (_, path) if path.starts_with("/.states") => {
                let why = "does not serve stateright's Explorer; POST actions to /walk";
                Reply::error(410, format!("{} {why}", self.program))
            }
            _ => Reply::error(404, "not found; the page is at /"),
        }
    }

    fn partial(&self) -> MutexGuard<'_, PartialResults> {
        self.partial.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the document that the page polls while checks are running.
    fn progress_json(&self) -> String {
        let partial = self.partial();
        let text = format!(
            "checking {}: {}",
            partial.variant,
            counted(partial.states, "state")
        );
        let is_done = self.checked.get().is_some();
        json!({"done": is_done, "finished": partial.finished, "text": text}).to_string()
    }

    fn take(&self, body: &[u8]) -> Result<maud::Html, String> {
        let taken = serde_json::from_slice(body);
        self.walk(&taken.map_err(|_| "its address is incomplete or was changed")?)
    }

    /// Executes the requested actions and renders the walk.
    fn walk(&self, taken: &WalkRequest) -> Result<maud::Html, String> {
        let name = |variant: &Option<&'static str>| variant.unwrap_or(CORRECT);
        let mut variants = self.selected.variants.iter();
        let variant = variants.find(|variant| name(variant) == taken.variant);
        let variant = variant.ok_or_else(|| format!("there is no variant {}", taken.variant))?;
        let (subject, budget) = (&*self.selected.subject, self.budget.budget());
        let names: Vec<_> = self.selected.variants.iter().map(name).collect();
        let model = || {
            let model = subject.state_space(*variant, budget);
            model.ok_or_else(|| format!("{} cannot be stepped through", subject.name()))
        };
        let walk_from =
            |beginning, actions: &[Value]| walk(&model()?.guarded(), beginning, actions);
        let render = || {
            let mut beginning = taken.beginning;
            if let Some(init) = &taken.init {
                let digests = walk_from(0, &[])?.beginnings;
                let index = digests.iter().position(|digest| digest == init);
                beginning = index.ok_or("the model has no such initial state")?;
            }
            let script = script(&model()?.guarded());
            let actions = if taken.actions.len() < script.len() {
                &script
            } else {
                &taken.actions
            };
            let walk = walk_from(beginning, actions)?;
            let saved = saved::of_walk(subject, *variant, budget, beginning, &walk);
            let earlier = taken.step.filter(|step| *step < actions.len());
            let earlier = earlier.map(|step| walk_from(beginning, &actions[..step]));
            let earlier = earlier.transpose()?;
            let selected = earlier.as_ref().unwrap_or(&walk);
            Ok(page::walk(
                &names,
                beginning,
                script.len(),
                &walk,
                selected,
                &saved,
            ))
        };
        let panicked = |panic: Box<dyn Any + Send>| {
            let mistake = SearchError::of_panic(&*panic).map(|it| it.to_string());
            Err(mistake.unwrap_or("the model panicked; see the terminal".to_owned()))
        };
        catch_unwind(AssertUnwindSafe(render)).unwrap_or_else(panicked)
    }

    /// Returns the result of the search in the `/.status` format of stateright's Explorer.
    fn status(&self) -> String {
        let Some(run) = &self.checked.wait().run else {
            return json!({"done": false}).to_string();
        };
        let properties = run.properties.iter().map(|property| {
            let expectation = match property.kind {
                Kind::Always => "Always",
                Kind::Sometimes => "Sometimes",
                _ => "Eventually",
            };
            let is_found = matches!(property.verdict, Verdict::Violated | Verdict::Reached);
            json!([expectation, property.name, is_found.then_some("")])
        });
        let error = run.error.as_ref();
        let validity = error.map(|why| json!(["Always", format!("validity ({why})"), ""]));
        let status = json!({
            "done": true,
            "model": run.name(),
            "state_count": run.transitions + 1,
            "unique_state_count": run.states,
            "max_depth": run.depth + 1,
            "properties": Vec::from_iter(properties.chain(validity)),
            "recent_path": null,
        });
        status.to_string()
    }
}

/// Returns the actions of a model's script. It has one initial state, and one successor in each of these steps.
fn script(model: &Description<'_>) -> Vec<Value> {
    let mut state = model.initial().into_iter().next();
    let step = |_| {
        let (action, next) = model
            .enabled(state.as_ref()?)
            .find(|(action, _)| action.value().is_some())?;
        state = Some(next);
        Some(model.encode(&action, false))
    };
    (0..model.schema().scripted_steps())
        .map_while(step)
        .collect()
}

impl WalkRequest {
    fn empty(variant: Option<&str>) -> Self {
        WalkRequest {
            variant: variant.unwrap_or(CORRECT).to_owned(),
            beginning: 0,
            init: None,
            actions: Vec::new(),
            step: None,
        }
    }
}
