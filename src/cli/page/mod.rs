//! One page to look at: models with what they claim, and counterexamples as sequence diagrams.
//!
//! All of it is written here, so that it can be read, printed and searched without scripts. `page.js` shows one
//! part at a time and steps through it. Text of models is escaped by `maud`.

mod histories;
mod logs;
mod models;
mod paths;
mod timeline;

use std::collections::BTreeMap;

use concord_checker::checker::{Explanation, Outcome, Sequence};
use maud::{DOCTYPE, Markup, PreEscaped, html};

use crate::check::saved;
use crate::registry::Selected;

pub(crate) use histories::{HistoryView, histories};
pub(crate) use logs::logs;
pub(crate) use paths::walk;

const STYLE: &str = include_str!("page.css");
const SCRIPT: &str = include_str!("page.js");

/// Nothing is loaded from anywhere; only a page that is served asks its own server.
const POLICY: &str = "default-src 'none'; style-src 'unsafe-inline'; script-src 'unsafe-inline'; \
                      connect-src 'self'; base-uri 'none'; form-action 'none'";

/// A model with its runs.
pub(crate) struct ModelView<'a> {
    selected: &'a Selected,
    runs: Vec<Run>,
}

/// The run of a variant, or of the correct model.
pub(crate) struct Run {
    variant: Option<&'static str>,
    outcome: Outcome,
    /// By the names of their properties.
    explanations: BTreeMap<String, Explanation>,
}

impl<'a> ModelView<'a> {
    pub(crate) fn new(selected: &'a Selected) -> Self {
        ModelView {
            selected,
            runs: Vec::new(),
        }
    }

    pub(crate) fn is_of(&self, selected: &Selected) -> bool {
        std::ptr::eq(self.selected, selected)
    }

    pub(crate) fn add(&mut self, variant: Option<&'static str>, outcome: Outcome) {
        self.runs.push(Run {
            variant,
            explanations: saved::explain(&*self.selected.subject, &outcome),
            outcome,
        });
    }
}

/// A page that is a file of its own.
pub(crate) fn report(program: &str, shown: &[ModelView<'_>]) -> String {
    let title = match shown {
        [one] => one.selected.subject.name().to_owned(),
        several => format!("{} models", several.len()),
    };
    page(
        program,
        &title,
        &models::models(program, shown, false, None),
        None,
    )
    .into_string()
}

/// A page that is served: the models come when they are checked, and steps are taken by hand.
pub(crate) fn explorer(program: &str, model: &str, beginning: &Markup) -> String {
    let waiting = html! {
        div #report data-load="report" { p role="status" { "Checking " (model) "…" } }
    };
    page(program, model, &waiting, Some(beginning)).into_string()
}

/// What takes the place of the above once the model is checked.
pub(crate) fn fragment(program: &str, shown: &[ModelView<'_>], asked: Option<&str>) -> String {
    models::models(program, shown, true, asked).into_string()
}

fn page(program: &str, title: &str, content: &Markup, by_hand: Option<&Markup>) -> Markup {
    html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                meta http-equiv="Content-Security-Policy" content=(POLICY);
                title { (program) ": " (title) }
                style { (PreEscaped(STYLE)) }
            }
            body {
                (PreEscaped(Sequence::page_style()))
                @if let Some(by_hand) = by_hand {
                    section #by-hand .view { (by_hand) }
                }
                (content)
                script { (PreEscaped(SCRIPT)) }
            }
        }
    }
}
