//! Adapts the built-in CRDT specifications to a node program's JSON calls and views.

use std::collections::{BTreeMap, BTreeSet};

use std::sync::Arc;

use concord_checker::crdt::spec::{self, Edit, MapOp, SetOp, Specification, UndoableEdit};
use serde_json::Value;

use crate::json::Json;
use crate::scenario::SPECIFICATIONS;
use crate::table::Table;

/// Returns the CRDT specification called `name`, which must be one of [`SPECIFICATIONS`].
pub(crate) fn named(table: &Arc<Table>, name: &str) -> Specification<Json, Json> {
    let name = SPECIFICATIONS.into_iter().find(|known| *known == name);
    let name = name.expect("the scenario has checked the name");
    let on = Projection {
        table: Arc::clone(table),
        name,
    };
    let nullable = |view: &Value| Some((!view.is_null()).then(|| Json::view(view)));
    let text = |view: &Value| Some(view.as_str()?.to_owned());
    match name {
        "counter" => on.project(spec::counter(), delta, Value::as_i64),
        "add_wins_set" => on.project(spec::add_wins_set(), set_op, set),
        "remove_wins_set" => on.project(spec::remove_wins_set(), set_op, set),
        "multi_value_register" => on.project(spec::multi_value_register(), write, set),
        "last_writer_wins" => on.project(spec::last_writer_wins(), write, nullable),
        "map" => on.project(spec::map(), map_op, |view| {
            map(view, |it| Some(Json::view(it)))
        }),
        "multi_value_map" => on.project(spec::multi_value_map(), map_op, |view| map(view, set)),
        "list" => on.project(spec::list_with_undo(), undoable_edit, text),
        _ => on.project(spec::non_interleaving(), edit_or_delete, text),
    }
}

#[derive(Clone)]
struct Projection {
    table: Arc<Table>,
    name: &'static str,
}

impl Projection {
    /// Adapts a typed specification to JSON, with parsers for calls and views. A value that does not parse aborts the
    /// check.
    fn project<O: 'static, V: 'static>(
        self,
        specification: Specification<O, V>,
        op: fn(&Value) -> Option<O>,
        view: fn(&Value) -> Option<V>,
    ) -> Specification<Json, Json> {
        let for_calls = self.clone();
        specification.project(
            move |it: &Json| Some(op(it).unwrap_or_else(|| for_calls.abort("call", it))),
            move |it: &Json| view(it).unwrap_or_else(|| self.abort("view", it)),
        )
    }

    fn abort(&self, kind: &str, value: &Json) -> ! {
        self.table.abort(format_args!(
            "the specification `{}` cannot read the {kind} {value}; the node protocol lists the forms under Operations",
            self.name
        ))
    }
}

/// Returns the field `name` of a call, if the call's `type` is `kind`.
fn field<'a>(call: &'a Value, kind: &str, name: &str) -> Option<&'a Value> {
    call.get(name).filter(|_| call["type"] == kind)
}

fn delta(call: &Value) -> Option<i64> {
    field(call, "add", "delta").unwrap_or(call).as_i64()
}

fn write(call: &Value) -> Option<Json> {
    field(call, "write", "value").map(Json::view)
}

fn set_op(call: &Value) -> Option<SetOp<Json>> {
    let element = |kind| field(call, kind, "element").map(Json::view);
    (element("add").map(SetOp::Add)).or(element("remove").map(SetOp::Remove))
}

fn map_op(call: &Value) -> Option<MapOp<String, Json>> {
    let key = call.get("key")?;
    let key = key.as_str().map_or_else(|| key.to_string(), str::to_owned);
    match call["type"] == "delete" {
        true => Some(MapOp::Remove(key)),
        false => Some(MapOp::Put(key, write(call)?)),
    }
}

fn edit(call: &Value) -> Option<Edit> {
    let index = usize::try_from(call["index"].as_u64()?).ok()?;
    match call["type"] == "delete" {
        true => Some(Edit::Delete(index)),
        false => Some(Edit::Insert(
            index,
            field(call, "insert", "value")?.as_str()?.parse().ok()?,
        )),
    }
}

fn undoable_edit(call: &Value) -> Option<UndoableEdit> {
    match call["type"].as_str() {
        Some("undo") => Some(UndoableEdit::Undo),
        Some("redo") => Some(UndoableEdit::Redo),
        _ => edit(call).map(UndoableEdit::Edit),
    }
}

/// Reads an undo or a redo as a delete, because `non_interleaving` skips the sets that may have tombstones.
fn edit_or_delete(call: &Value) -> Option<Edit> {
    match undoable_edit(call)? {
        UndoableEdit::Edit(edit) => Some(edit),
        UndoableEdit::Undo | UndoableEdit::Redo => Some(Edit::Delete(0)),
    }
}

fn set(view: &Value) -> Option<BTreeSet<Json>> {
    Some(view.as_array()?.iter().map(Json::view).collect())
}

fn map<T>(view: &Value, value: fn(&Value) -> Option<T>) -> Option<BTreeMap<String, T>> {
    let entries = view.as_object()?.iter();
    entries
        .map(|(key, it)| Some((key.clone(), value(it)?)))
        .collect()
}
