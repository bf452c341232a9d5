//! The HTML pages of `explore`, `report`, `validate` and `history`.
//!
//! All content is rendered here, so a page can be read, printed and searched without scripts. `page.js` shows one view
//! at a time and steps through paths. `maud` escapes the markup in users' text, and [`render`] its control characters.

mod chain;
mod histories;
mod logs;
mod models;
mod overview;
mod paths;
mod timeline;
mod views;

use concord_checker::engine::{Judgement, Run};
use concord_search::counterexample::format::{CORRECT, Counterexample};
use concord_search::counterexample::sequence::Sequence;
use concord_search::limits::Stop;
use concord_search::readable::visible_lines;
use maud::{DOCTYPE, Html, html};

use crate::check::saved;
use crate::registry::Selected;
use crate::text;

pub(crate) use histories::{HistoryView, histories};
pub(crate) use logs::logs;
pub(crate) use paths::walk;

const STYLE: &str = include_str!("page.css");
const SCRIPT: &str = include_str!("page.js");

/// The content security policy: no external resources, and requests only to the page's own server.
const POLICY: &str = "default-src 'none'; style-src 'unsafe-inline'; script-src 'unsafe-inline'; \
                      connect-src 'self'; base-uri 'none'; form-action 'none'";

/// The length beyond which a line that qualifies a verdict is folded.
const MAX_CAVEAT: usize = 240;

/// The context in which models are rendered.
#[derive(Clone, Copy, Default)]
pub(crate) struct Mode<'a> {
    /// Whether a server is available for manual walks.
    pub(crate) is_served: bool,
    /// Whether some checks have not finished yet.
    pub(crate) is_running: bool,
    /// The variant that was named on the command line.
    pub(crate) variant: Option<&'a str>,
}

impl Mode<'_> {
    /// Returns whether a model's counterexamples can be continued by hand. The server walks only the first model.
    fn can_walk(self, model: &ModelView<'_>, models: &[ModelView<'_>]) -> bool {
        self.is_served && model.is_of(models[0].selected)
    }
}

/// A model with its finished runs.
pub(crate) struct ModelView<'a> {
    selected: &'a Selected,
    runs: Vec<Run>,
}

fn has_passed(run: &Run) -> bool {
    run.judgement() == Judgement::Pass
}

/// Renders the restrictions and warnings that qualify a run's verdict.
fn caveats(run: &Run) -> Html {
    let limit = run
        .stop
        .filter(|_| run.judgement() == Judgement::Inconclusive);
    let limit = limit.map(|stop| match stop {
        Stop::States => "stopped at the state limit, which --max-states raises",
        Stop::Time => "stopped at the time limit, which --timeout raises",
        Stop::Memory => "stopped at the memory limit",
        Stop::Interrupt => "interrupted",
    });
    html! {
        @if let Some(limit) = limit { div { (limit) } }
        @for line in text::caveats(run) {
            // A long list would push the counterexample off the screen.
            @if line.len() > MAX_CAVEAT && let Some((title, list)) = line.split_once(": ") {
                details .quiet { summary { (title) ": " } (list) }
            } @else { div .quiet { (line) } }
        }
    }
}

fn shortest(run: &Run) -> Option<&Counterexample> {
    let found = run.counterexamples.iter();
    found.min_by_key(|found| found.steps.len())
}

impl<'a> ModelView<'a> {
    pub(crate) fn new(selected: &'a Selected) -> Self {
        ModelView {
            selected,
            runs: Vec::new(),
        }
    }

    fn caveat(&self) -> Html {
        html! { @if let Some(caveat) = self.selected.subject.caveat() { div { (caveat) } } }
    }

    pub(crate) fn is_of(&self, selected: &Selected) -> bool {
        std::ptr::eq(self.selected, selected)
    }

    pub(crate) fn add(&mut self, mut run: Run) {
        saved::explain(&*self.selected.subject, &mut run);
        self.runs.push(run);
        let order = &self.selected.variants;
        self.runs.sort_by_key(|run| {
            order
                .iter()
                .position(|it| it.unwrap_or(CORRECT) == run.variant)
        });
    }

    fn run(&self, variant: &str) -> Option<&Run> {
        self.runs.iter().find(|run| run.variant == variant)
    }

    fn correct(&self) -> Option<&Run> {
        self.run(CORRECT)
    }

    /// Returns the first run that failed, else the first that is inconclusive.
    fn worst(&self) -> Option<&Run> {
        let runs = self.runs.iter().filter(|run| !has_passed(run));
        runs.min_by_key(|run| run.judgement() != Judgement::Fail)
    }

    /// Renders the defect of a run's variant, so that its counterexample is not mistaken for one of the correct model.
    fn defect(&self, run: &Run) -> Html {
        let mut variants = self.selected.subject.faults().iter();
        let variant = variants.find(|variant| variant.name == run.variant);
        html! {
            @if let Some(variant) = variant {
                p .quiet { "Defect in this variant: " (variant.statement) }
            }
        }
    }
}

/// Returns the self-contained page of `report --html`.
pub(crate) fn report(program: &str, models: &[ModelView<'_>]) -> String {
    let title = match models {
        [one] => one.selected.subject.name().to_owned(),
        several => format!("{} models", several.len()),
    };
    let content = models::models(program, models, Mode::default());
    page(program, &title, "", content)
}

/// Returns the page of `explore` before any check has finished. The script replaces its results with [`fragment`].
pub(crate) fn explorer(program: &str, selected: &[Selected], walk: &Html) -> String {
    let mode = Mode {
        is_served: true,
        is_running: true,
        variant: None,
    };
    let views: Vec<_> = selected.iter().map(ModelView::new).collect();
    let content = html! {
        div #report { (models::models(program, &views, mode)) }
        section #by-hand .view { (walk) }
    };
    page(program, selected[0].subject.name(), "", content)
}

/// Returns the navigation and the views of models, without the enclosing page.
pub(crate) fn fragment(program: &str, views: &[ModelView<'_>], mode: Mode<'_>) -> String {
    render(models::models(program, views, mode))
}

/// Converts markup to HTML without control characters. JSON in an attribute must have passed through `escape::json`, or
/// this would change it.
pub(crate) fn render(markup: Html) -> String {
    visible_lines(&markup.into_string())
}

/// Returns a whole page. `style` is added to the common style sheet.
fn page(program: &str, title: &str, style: &'static str, content: Html) -> String {
    let page = html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                meta http-equiv="Content-Security-Policy" content=(POLICY);
                title { (visible_lines(&format!("{program}: {title}"))) }
                style { (Html::from_already_escaped_const(STYLE)) (Html::from_already_escaped_const(style)) }
            }
            body {
                (Html::from_already_escaped(Sequence::page_style()))
                (Html::from_already_escaped(render(content)))
                script { (Html::from_already_escaped_const(SCRIPT)) }
            }
        }
    };
    page.into_string()
}
