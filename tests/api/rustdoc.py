"""Reads rustdoc's JSON output and prints its types as Rust source."""

from collections import deque
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field, replace
from typing import Any

Json = Any
ItemPath = tuple[str, ...]
Key = tuple[str, ItemPath]

FORMAT_VERSION = 57
HIDDEN = {"other": "#[doc(hidden)]"}
PRELUDE = {
    *("AsRef", "Box", "Clone", "Copy", "Default", "Eq", "Fn", "FnMut", "FnOnce", "From", "Into"),
    *("IntoIterator", "Iterator", "Option", "Ord", "PartialEq", "PartialOrd", "Send", "Sized"),
    *("String", "Sync", "Unpin", "Vec"),
    # Imported by lib.rs.
    *("Debug", "Hash", "RefUnwindSafe", "UnwindSafe"),
}
# Rustdoc records where a foreign item is defined, which is often a private module. Items are
# assumed to be exported from `std::<module>` or from their crate's root, except below these paths.
EXPORTED_FROM = {
    "alloc::collections::btree::map": "std::collections::btree_map",
    "core::sync::atomic": "std::sync::atomic",
    "petgraph": "concord::petgraph::graph",
    "rustls_pki_types::pem": "rustls::pki_types::pem",
    "rustls_pki_types::server_name": "rustls::pki_types",
    "serde_core::de": "serde::de",
    "serde_core::ser": "serde",
    "stateright::actor": "stateright::actor",
    "tokio::io": "tokio::io",
    "tokio::net": "tokio::net",
}
# Types that appear in public signatures but have no public path. lib.rs defines an alias for each.
# They are listed by module and name, so that they can move between crates.
UNEXPORTED = {("cluster", "Adapter"), ("routing", "Routing")}


class Unsupported(Exception):
    """The API contains something that the generated code cannot express."""


def tagged(value: Json) -> tuple[str, Json]:
    """Splits a serialized enum into its variant and content."""
    return (value, None) if isinstance(value, str) else next(iter(value.items()))


def is_hidden(item: Json) -> bool:
    return HIDDEN in item["attrs"]


def unhide(item: Json) -> None:
    item["attrs"] = [attribute for attribute in item["attrs"] if attribute != HIDDEN]


def members(crate: Json, item: Json) -> Iterator[tuple[ItemPath, list[Json]]]:
    """Lists the fields, variants and associated items of an item by their relative paths.

    Each comes with the items whose attributes can hide it.
    """

    def lookup(ids: Iterable[int | None]) -> list[Json]:
        return [crate["index"][str(i)] for i in ids if i is not None]

    kind, inner = tagged(item["inner"])
    ids: list[int | None] = []
    if kind in ("struct", "variant"):
        shape = tagged(inner["kind"])[1] or []
        ids = shape["fields"] if isinstance(shape, dict) else shape
    elif kind in ("enum", "trait"):
        ids = inner["variants" if kind == "enum" else "items"]
    for member in lookup(ids):
        yield (member["name"],), [member]
        yield from (((member["name"], *path), it) for path, it in members(crate, member))
    for block in lookup(inner["impls"] if kind in ("struct", "enum") else []):
        if not block["inner"]["impl"]["trait"]:
            for member in lookup(block["inner"]["impl"]["items"]):
                yield (member["name"],), [block, member]


def angled(parts: Iterable[str]) -> str:
    text = ", ".join(parts)
    return f"<{text}>" if text else ""


def key_of(crate: Json, item_id: int | str) -> Key:
    """Identifies an item across crates, whose numeric ids are unrelated."""
    summary = crate["paths"][str(item_id)]
    return summary["kind"], tuple(summary["path"])


class Api:
    """The items of several crates that the crates in `roots` export, with re-exports resolved.

    A `#[doc(hidden)]` item counts only if its path is `recorded`: an earlier release showed it.
    Macros always count, because one that is exported has callers in other crates.
    """

    def __init__(self, crates: dict[str, Json], roots: list[str], recorded: set[ItemPath]) -> None:
        if any(crate["format_version"] != FORMAT_VERSION for crate in crates.values()):
            raise Unsupported(f"expected version {FORMAT_VERSION} of rustdoc's JSON format")
        self.crates = crates
        self.recorded = recorded
        self.items = {
            key_of(crate, item_id): (crate, item)
            for crate in crates.values()
            for item_id, item in crate["index"].items()
            if item_id in crate["paths"] and item["crate_id"] == 0
        }
        # Every public path of an item, shortest first.
        self.paths: dict[Key, list[ItemPath]] = {}
        queue: deque[tuple[ItemPath, Key]] = deque(((n,), ("module", (n,))) for n in roots)
        while queue:
            parent, module = queue.popleft()
            for name, key in self.exports(module, parent):
                self.paths.setdefault(key, []).append((*parent, name))
                if key[0] == "module" and key in self.items:
                    queue.append(((*parent, name), key))
        for key in self.paths.keys() & self.items.keys():
            unhide(self.items[key][1])
        for paths, member, owners in self.members():
            if any(path + member in recorded for path in paths):
                for owner in owners:
                    unhide(owner)

    def exports(self, module: Key, path: ItemPath) -> Iterator[tuple[str, Key]]:
        crate, parent = self.items[module]
        for item_id in parent["inner"]["module"]["items"]:
            item = crate["index"][str(item_id)]
            if item["visibility"] != "public":
                continue
            target = item["inner"].get("use", item)
            if is_hidden(item) and str(target["id"]) not in crate["paths"]:
                continue  # Rustdoc gives a hidden derive macro no path.
            key = key_of(crate, target["id"])
            found = self.exports(key, path) if target.get("is_glob") else [(target["name"], key)]
            for name, key in found:
                definition = self.items[key][1] if key in self.items else item
                is_shown = not is_hidden(item) and not is_hidden(definition)
                if is_shown or key[0] == "macro" or (*path, name) in self.recorded:
                    yield name, key

    def members(self) -> Iterator[tuple[list[ItemPath], ItemPath, list[Json]]]:
        """Lists the members of all public items, each with the paths of its item."""
        for key in self.paths.keys() & self.items.keys():
            yield from ((self.paths[key], *member) for member in members(*self.items[key]))

    def guarded_paths(self) -> set[ItemPath]:
        """Returns every path of each item, and the shortest path of each member."""
        found = {path for paths in self.paths.values() for path in paths}
        for paths, member, owners in self.members():
            if not any(map(is_hidden, owners)):
                found.add(paths[0] + member)
        return found


@dataclass(frozen=True)
class Printer:
    """Prints the types of one crate for use in one generated module."""

    api: Api
    crate: Json
    imported: dict[Key, str]
    # Replacements for `Self`, `Self::Name` and the elided lifetime `'_`.
    substitutions: dict[str, str] = field(default_factory=dict)

    def substituting(self, more: dict[str, str]) -> "Printer":
        return replace(self, substitutions=self.substitutions | more)

    def items(self, ids: Iterable[int]) -> list[Json]:
        return [self.crate["index"][str(item_id)] for item_id in ids]

    def name(self, item_id: int) -> str:
        key = key_of(self.crate, item_id)
        if key in self.imported:
            return self.imported[key]
        crate, *modules, name = key[1]
        defined = "::".join(key[1])
        if key[1][-2:] in UNEXPORTED:
            return f"crate::{name}"
        if crate in self.api.crates:
            if key not in self.api.paths:
                raise Unsupported(f"{defined} has no public path")
            return "::".join(self.api.paths[key][0])
        for prefix, module in EXPORTED_FROM.items():
            if defined.startswith(f"{prefix}::"):
                return f"{module}::{name}"
        if crate not in ("core", "alloc", "std"):
            return f"{crate}::{name}"
        if name in PRELUDE and name not in self.imported.values():
            return name
        return f"std::{modules[0]}::{name}"

    def path(self, path: Json, constraints: Iterable[str] = ()) -> str:
        kind, args = tagged(path["args"] or {"angle_bracketed": {"args": [], "constraints": []}})
        if kind == "parenthesized":
            return self.name(path["id"]) + self.callable(args["inputs"], args["output"])
        parts = [self.type(arg) for arg in args["args"]]
        for constraint in args["constraints"]:
            kind, value = tagged(constraint["binding"])
            text = f" = {self.type(value)}" if kind == "equality" else f": {self.bounds(value)}"
            parts.append(constraint["name"] + text)
        return self.name(path["id"]) + angled([*parts, *constraints])

    def callable(self, inputs: list[Json], output: Json) -> str:
        # Function types have their own scope for lifetime elision.
        inner = self.substituting({"'_": "'_"})
        return f"({', '.join(map(inner.type, inputs))}){inner.returns(output)}"

    def returns(self, output: Json) -> str:
        return f" -> {self.type(output)}" if output else ""

    def binder(self, owner: Json) -> str:
        names = angled(param["name"] for param in owner["generic_params"])
        return f"for{names} " if names else ""

    def bounds(self, bounds: list[Json]) -> str:
        return " + ".join(map(self.type, bounds))

    def pointee(self, node: Json) -> str:
        text = self.type(node)
        return f"({text})" if text.startswith(("dyn ", "impl ")) else text

    def type(self, node: Json) -> str:
        """Prints a type, a generic argument or a bound."""
        kind, value = tagged(node)
        match kind:
            case "type":
                return self.type(value)
            case "generic" | "lifetime" | "outlives" | "param":
                return self.substitutions.get(value, str(value))
            case "primitive":
                return "!" if value == "never" else str(value)
            case "const":
                return str(value["expr"])
            case "resolved_path":
                return self.path(value)
            case "tuple":
                return f"({', '.join(map(self.type, value))}{',' * (len(value) == 1)})"
            case "slice":
                return f"[{self.type(value)}]"
            case "array":
                return f"[{self.type(value['type'])}; {value['len']}]"
            case "borrowed_ref":
                lifetime = self.type({"lifetime": value["lifetime"] or "'_"})
                prefix = "&" if lifetime == "'_" else f"&{lifetime} "
                return prefix + "mut " * bool(value["is_mutable"]) + self.pointee(value["type"])
            case "function_pointer":
                inputs = [ty for _, ty in value["sig"]["inputs"]]
                return f"{self.binder(value)}fn{self.callable(inputs, value['sig']['output'])}"
            case "impl_trait":
                return f"impl {self.bounds(value)}"
            case "dyn_trait":
                lifetime_bound = [{"outlives": value["lifetime"]}] if value["lifetime"] else []
                traits = [{"trait_bound": trait} for trait in value["traits"]]
                return f"dyn {self.bounds(traits + lifetime_bound)}"
            case "trait_bound":
                modifier = "?" if value.get("modifier") == "maybe" else ""
                return self.binder(value) + modifier + self.path(value["trait"])
            case "use":
                return f"use<{', '.join(map(self.type, value))}>"
            case "qualified_path" if not value["args"]:
                short = f"{value['self_type'].get('generic')}::{value['name']}"
                if short in self.substitutions:
                    return self.substitutions[short]
                owner = self.type(value["self_type"])
                if not value["trait"]["path"] and not short.startswith("Self::"):
                    return f"{owner}::{value['name']}"
                return f"<{owner} as {self.path(value['trait'])}>::{value['name']}"
        raise Unsupported(f"type {node}")

    def generics(self, generics: Json) -> "Generics":
        params, predicates = [], []
        for param in generics["params"]:
            name, (kind, value) = param["name"], tagged(param["kind"])
            if value.get("is_synthetic"):  # Printed in place, as `impl Trait`.
                continue
            params.append(f"const {name}: {self.type(value['type'])}" if kind == "const" else name)
            subject = self.substitutions.get(name, name)
            predicates += [f"{subject}: {self.type(bound)}" for bound in value.get("bounds", [])]
            predicates += [f"{name}: {lifetime}" for lifetime in value.get("outlives", [])]
        for kind, value in map(tagged, generics["where_predicates"]):
            if kind != "bound_predicate":
                raise Unsupported(f"predicate {value}")
            subject = self.binder(value) + self.type(value["type"])
            predicates += [f"{subject}: {self.type(bound)}" for bound in value["bounds"]]
        return Generics(tuple(params), tuple(predicates))


@dataclass(frozen=True)
class Generics:
    """Generic parameters, with all their bounds as `where` predicates."""

    params: tuple[str, ...] = ()
    predicates: tuple[str, ...] = ()

    def __add__(self, other: "Generics") -> "Generics":
        params = sorted(dict.fromkeys(self.params + other.params), key=lambda p: p[0] != "'")
        return Generics(tuple(params), tuple(dict.fromkeys(self.predicates + other.predicates)))

    @property
    def names(self) -> list[str]:
        return [param.removeprefix("const ").partition(":")[0] for param in self.params]

    @property
    def turbofish(self) -> str:
        names = angled(name for name in self.names if name[0] != "'")
        return f"::{names}" if names else ""

    @property
    def where(self) -> str:
        return f" where {', '.join(self.predicates)}" if self.predicates else ""

    def function(self, name: str, signature: str, body: str) -> str:
        return f"fn {name}{angled(self.params)}{signature}{self.where} {{ {body} }}"
