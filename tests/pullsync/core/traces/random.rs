//! Random programs of uploads, deletions and pulls, whose results follow from the specification (3.1, 7 and 9.3).

use std::collections::BTreeSet;

use common::cases;
use proptest::prelude::*;
use serde_json::{Value, json};

use super::{CHUNKS, config, conforms_to, hex};

/// The page limit of [`config`].
const MAX_PAGE: usize = 2;

#[derive(Clone, Copy, Debug)]
enum Call {
    Upload(usize),
    Delete(usize),
    /// An exchange for the IDs from `from` on, whose stream ends after `cut` deliveries.
    Pull {
        from: u32,
        cut: usize,
    },
}

/// The trace so far, and the state of the server `s` and the puller `c` after it.
#[derive(Default)]
struct Reference {
    steps: Vec<String>,
    index: Vec<(u32, usize)>,
    cursor: u32,
    pulled: BTreeSet<usize>,
    sealed: BTreeSet<u32>,
}

impl Reference {
    fn expect(&mut self, call: &str, result: Value) {
        self.steps.push(format!("{call} -> {result}"));
    }

    /// A chunk has one ID, and no ID is used twice.
    fn upload(&mut self, chunk: usize) {
        let entry = self.index.iter().find(|(_, held)| *held == chunk).copied();
        if entry.is_none() {
            self.cursor += 1;
            self.index.push((self.cursor, chunk));
        }
        let id = entry.map_or(self.cursor, |(id, _)| id);
        let placed = json!([{"bin": 0, "bin_id": id, "exists": entry.is_some()}]);
        self.expect(
            &format!("s chunk_put mode=upload chunks=[#{chunk}]"),
            placed,
        );
    }

    fn delete(&mut self, chunk: usize) {
        let existed = self.index.iter().any(|(_, held)| *held == chunk);
        self.index.retain(|(_, held)| *held != chunk);
        let call = format!(r#"s chunk_delete address="@{chunk}""#);
        self.expect(&call, json!({ "existed": existed }));
    }

    /// Only absent chunks are wanted, a cut stream keeps its deliveries, and a full page ends at its last ID.
    fn pull(&mut self, from: u32, cut: usize) {
        let to = self.cursor;
        let entries = self.index.iter().filter(|(id, _)| *id >= from);
        let page = Vec::from_iter(entries.take(MAX_PAGE).copied());
        let topmost = page.get(MAX_PAGE - 1).map_or(to, |(id, _)| *id);
        let offered = page.iter().map(|(_, chunk)| *chunk);
        let wanted = Vec::from_iter(offered.filter(|chunk| !self.pulled.contains(chunk)));
        self.pulled.extend(wanted.iter().take(cut));
        let ruid = self.steps.len();
        let fault = json!({"kind": "cut", "after": cut});
        let call = format!(
            "c sync_interval server=s bin=0 from={from} to={to} ruid={ruid} idle=false fault={fault}"
        );
        if cut < wanted.len() {
            return self.steps.push(format!("{call} ! eof"));
        }
        let stored = Vec::from_iter(wanted.iter().map(|chunk| format!("@{chunk}")));
        let outcome = json!({
            "topmost": topmost, "offered": page.len(), "wanted": wanted.len(), "stored": stored, "rejected": [],
        });
        self.expect(&call, outcome);
        self.seal(from, topmost);
    }

    /// A seal forms the union, whose text is canonical.
    fn seal(&mut self, from: u32, topmost: u32) {
        self.sealed.extend(from..=topmost);
        let ids = Vec::from_iter(self.sealed.iter().copied());
        let digit = |id| char::from_digit(id, 36).expect("a program has fewer uploads");
        let mut text = "1".to_owned();
        for run in ids.chunk_by(|id, next| id + 1 == *next) {
            text += &format!(";{},{}", digit(run[0]), digit(run[run.len() - 1]));
        }
        let call = format!(r#"c seal peer="$00" bin=0 from={from} topmost={topmost}"#);
        self.expect(&call, hex(text).into());
    }

    /// The puller has exactly the delivered chunks, and asks for exactly the first gap.
    fn observe(&mut self) {
        for chunk in 0..CHUNKS.len() {
            let call = format!(r#"c chunk_has address="@{chunk}""#);
            self.expect(&call, self.pulled.contains(&chunk).into());
        }
        let cursor = self.cursor;
        let from = (1..=cursor).find(|id| !self.sealed.contains(id));
        let gap = from.map(|from| {
            let to = self.sealed.range(from..).next().map_or(cursor, |id| id - 1);
            json!({"from": from, "to": to})
        });
        let call = format!(r#"c hist_next peer="$00" bin=0 cursor={cursor}"#);
        self.expect(&call, gap.into());
    }
}

fn call() -> impl Strategy<Value = Call> {
    prop_oneof![
        3 => (0..CHUNKS.len()).prop_map(Call::Upload),
        1 => (0..CHUNKS.len()).prop_map(Call::Delete),
        3 => (1..8_u32, 0..=MAX_PAGE).prop_map(|(from, cut)| Call::Pull { from, cut }),
    ]
}

proptest! {
    #![proptest_config(cases(256))]

    #[test]
    fn random_programs_conform(calls in prop::collection::vec(call(), 0..30), has_versions: bool) {
        let mut reference = Reference::default();
        reference.expect(r#"node_new node=s overlay="$00" batches=["$01"]"#, Value::Null);
        reference.expect(r#"node_new node=c overlay="$40" batches=["$01"]"#, Value::Null);
        for call in calls {
            match call {
                Call::Upload(chunk) => reference.upload(chunk),
                Call::Delete(chunk) => reference.delete(chunk),
                Call::Pull { from, .. } if from > reference.cursor => {}
                Call::Pull { from, cut } => {
                    reference.pull(from, cut);
                    reference.observe();
                }
            }
        }
        let mut config = config();
        if has_versions {
            config["versions"] = "merged".into();
        }
        conforms_to(&config, &reference.steps.join("\n"));
    }
}
