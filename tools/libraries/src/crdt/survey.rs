//! The checks of the survey.

use concord::crdt::Delivery::{Any, Causal, Never, PerSender};
use concord::crdt::{Convergence, Delivery, Replicated, Report};
use concord_libraries::glue::{automerge, crdts, loro, yrs};

use super::findings::{self, Finding};
use crate::plain::{self, Reads};

/// Random walks after each search that holds.
pub const WALKS: u64 = 512;

/// A plain program, with its path.
pub type Program = (&'static str, fn() -> Reads);

macro_rules! program {
    ($module:ident::$function:ident) => {
        (
            concat!(stringify!($module), "::", stringify!($function)),
            plain::$module::$function,
        )
    };
}

pub struct Row {
    pub library: &'static str,
    pub data_type: &'static str,
    pub delivery: Delivery,
    pub replicas: usize,
    pub operations: usize,
    /// The further steps that the check allows.
    pub extras: &'static str,
    pub run: Box<dyn Fn(usize) -> Report>,
    pub finding: Option<(&'static Finding, Program)>,
}

impl Row {
    fn with(mut self, extras: &'static str) -> Self {
        self.extras = extras;
        self
    }

    fn finds(mut self, finding: &'static Finding, program: Program) -> Self {
        self.finding = Some((finding, program));
        self
    }
}

/// A library and one of its types.
#[derive(Clone, Copy)]
struct Subject(&'static str, &'static str);

impl Subject {
    fn row<R: Replicated + 'static>(
        self,
        delivery: Delivery,
        (replicas, operations): (usize, usize),
        check: impl Fn() -> Convergence<R> + 'static,
    ) -> Row {
        let run = move |threads| {
            let check = check().named(self.1).delivery(delivery).replicas(replicas);
            let check = check.operations(operations).walks(WALKS);
            check.threads(threads).run()
        };
        Row {
            library: self.0,
            data_type: self.1,
            delivery,
            replicas,
            operations,
            extras: "",
            run: Box::new(run),
            finding: None,
        }
    }
}

/// Builds the check of a document type from its numbers of syncs and reloads.
type Document<R> = fn(usize, usize) -> Convergence<R>;

pub fn rows() -> Vec<Row> {
    let libraries = [yrs_rows(), automerge_rows(), loro_rows(), crdts_rows()];
    libraries.into_iter().flatten().collect()
}

fn yrs_rows() -> Vec<Row> {
    fn rows<R: Replicated + 'static>(
        name: &'static str,
        check: Document<R>,
        pending: Program,
    ) -> [Row; 3] {
        let subject = Subject("yrs", name);
        let everything = move || check(1, 1).duplicates(1);
        [
            subject.row(Causal, (3, 4), move || check(0, 0)),
            (subject.row(Causal, (2, 3), everything)).with("1 delta, 1 reload, 1 duplicate"),
            (subject.row(Any, (3, 4), move || check(0, 0))).finds(&findings::PENDING, pending),
        ]
    }
    let gap = Subject("yrs", "map").row(Any, (3, 2), || yrs::map(1, 0));
    let gap = gap.finds(&findings::GAP, program!(yrs::difference_after_gap));
    let formatted = Subject("yrs", "formatted text").row(Causal, (2, 4), || yrs::rich_text(0, 0));
    let formatted = formatted.finds(&findings::FORMATTING, program!(yrs::formatting_cleanup));
    let types = [
        rows("text", yrs::text, program!(yrs::pending_text)),
        rows("array", yrs::array, program!(yrs::pending_array)),
        rows("XML fragment", yrs::xml, program!(yrs::pending_xml)),
        rows("map", yrs::map, program!(yrs::pending_map)),
    ];
    let others = [gap.with("1 delta"), formatted];
    types.into_iter().flatten().chain(others).collect()
}

/// Returns the rows of a library whose operations are slower.
fn document_rows<R: Replicated + 'static>(
    subject: Subject,
    check: Document<R>,
    extras: &'static str,
) -> [Row; 3] {
    [
        subject.row(Causal, (2, 4), move || check(0, 0)),
        (subject.row(Causal, (2, 2), move || check(1, 1).duplicates(1))).with(extras),
        subject.row(Any, (3, 3), move || check(0, 0)),
    ]
}

fn automerge_rows() -> Vec<Row> {
    let (subject, extras) = (
        |name| Subject("automerge", name),
        "1 session, 1 reload, 1 duplicate",
    );
    let types = [
        document_rows(subject("text"), automerge::text, extras),
        document_rows(subject("text with marks"), automerge::rich_text, extras),
        document_rows(subject("list with counters"), automerge::list, extras),
        document_rows(subject("map"), automerge::map, extras),
    ];
    types.into_iter().flatten().collect()
}

fn loro_rows() -> Vec<Row> {
    let (subject, extras) = (
        |name| Subject("loro", name),
        "1 merge, 1 reload, 1 duplicate",
    );
    let types = [
        document_rows(subject("text"), loro::text, extras),
        document_rows(subject("text with marks"), loro::rich_text, extras),
        document_rows(subject("movable list"), loro::movable_list, extras),
        document_rows(subject("map"), loro::map, extras),
        document_rows(subject("tree"), loro::tree, extras),
    ];
    types.into_iter().flatten().collect()
}

fn crdts_rows() -> Vec<Row> {
    fn rows<R: Replicated + 'static>(
        name: &'static str,
        check: fn(usize) -> Convergence<R>,
    ) -> [Row; 3] {
        let subject = Subject("crdts", name);
        [
            subject.row(Causal, (3, 4), move || check(0)),
            (subject.row(PerSender, (3, 3), move || check(0).duplicates(1))).with("1 duplicate"),
            (subject.row(Never, (2, 4), move || check(3))).with("3 merges"),
        ]
    }
    let [causal, per_sender, merged] = rows("`Map` of `MVReg`", crdts::registers);
    let registers = [
        causal.finds(
            &findings::REGISTERS,
            program!(crdts::registers_in_causal_order),
        ),
        per_sender.finds(
            &findings::REGISTERS_REORDERED,
            program!(crdts::registers_in_sender_order),
        ),
        merged.finds(
            &findings::REGISTERS_MERGED,
            program!(crdts::registers_by_merges),
        ),
    ];
    let [causal, per_sender, merged] = rows("`Map` of `Orswot`", crdts::sets);
    let sets = [
        causal,
        per_sender.finds(&findings::SETS, program!(crdts::sets_in_sender_order)),
        merged.finds(&findings::SETS_MERGED, program!(crdts::sets_by_merges)),
    ];
    let types = [
        rows("`PNCounter`", crdts::counter),
        rows("`Orswot`", crdts::set),
        rows("`MVReg`", crdts::register),
        registers,
        sets,
    ];
    let list = Subject("crdts", "`List`").row(Causal, (3, 4), crdts::list);
    types.into_iter().flatten().chain([list]).collect()
}
