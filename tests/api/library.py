"""Generates Rust code that compiles only while the libraries keep their public API."""

import re
from collections import Counter, defaultdict
from collections.abc import Iterator

from rustdoc import (
    UNEXPORTED,
    Api,
    Generics,
    ItemPath,
    Json,
    Key,
    Printer,
    Unsupported,
    angled,
    is_hidden,
    key_of,
    tagged,
)

AUTO_TRAITS = "RefUnwindSafe + Send + Sync + Unpin + UnwindSafe"
UNSTABLE_TRAITS = {"Freeze", "StructuralPartialEq", "TrivialClone", "UnsafeUnpin"}
# `panic!()` does not satisfy these return types.
OPAQUE_VALUES = {"impl AsRef": "[]", "impl Iterator": "std::iter::empty()"}


def call(printer: Printer, item: Json, owner: str, outer: Generics) -> str:
    """Returns a function with the recorded signature that forwards to a function or constant."""
    kind, inner = tagged(item["inner"])
    target, name = owner + item["name"], f"_{item['name']}"
    if kind in ("constant", "assoc_const"):
        output = printer.substituting({"'_": "'static"}).returns(inner["type"])
        return "const " + outer.function(name, f"(){output}", target)
    own, inputs = printer.generics(inner["generics"]), inner["sig"]["inputs"]
    types = [printer.type(ty) for _, ty in inputs]
    output = printer.returns(inner["sig"]["output"])
    if inputs and inputs[0][0] == "self" and "borrowed_ref" in inputs[0][1]:
        # A free function must name the lifetime that a method's result takes from `&self`.
        lifetime = inputs[0][1]["borrowed_ref"]["lifetime"] or "'this"
        named = printer.substituting({"'_": lifetime})
        if (borrowed := named.returns(inner["sig"]["output"])) != output:
            types[0], output = named.type(inputs[0][1]), borrowed
            outer += Generics((lifetime,))
    args = [f"a{i}" for i in range(len(types))]
    params = ", ".join(f"{arg}: {ty}" for arg, ty in zip(args, types, strict=True))
    body = f"{target}{own.turbofish}({', '.join(args)})" + ".await" * inner["header"]["is_async"]
    return qualifiers(inner) + (outer + own).function(name, f"({params}){output}", body)


def qualifiers(function: Json) -> str:
    return "".join(f"{q} " for q in ("const", "async", "unsafe") if function["header"][f"is_{q}"])


def match_arm(printer: Printer, name: str, item: Json) -> str:
    """Destructures a struct or variant, exhaustively if users can, and checks its field types."""
    if is_hidden(item):
        return f"{name} {{ .. }} => {{}}"
    kind, shape = tagged(tagged(item["inner"])[1]["kind"])
    ids = shape if kind == "tuple" else shape["fields"] if shape else []
    has_private = None in ids if kind == "tuple" else shape and shape["has_stripped_fields"]
    fields = printer.items(i for i in ids if i is not None)
    named = [f"{field['name']}: f{i}" for i, field in enumerate(fields)]
    if has_private or "non_exhaustive" in item["attrs"]:
        name += f" {{ {', '.join([*named, '..'])} }}"
    elif kind == "tuple":
        name += f"({', '.join(f'f{i}' for i in range(len(fields)))})"
    elif shape:
        name += f" {{ {', '.join(named)} }}"
    checks = (
        f"is!(f{i}: {printer.type(field['inner']['struct_field'])});"
        for i, field in enumerate(fields)
        if not is_hidden(field)
    )
    return f"{name} => {{{' '.join(checks)}}}"


def data_type(printer: Printer, item: Json) -> Iterator[str]:
    """Checks a struct, an enum or a type alias."""
    name, (kind, inner) = item["name"], tagged(item["inner"])
    params = inner["generics"]["params"]
    ty = name + angled(param["name"] for param in params)
    printer = printer.substituting({"Self": ty})
    generics = printer.generics(inner["generics"])
    defaults = {
        param["name"]: default if isinstance(default, str) else printer.type(default)
        for param in params
        if (default := tagged(param["kind"])[1].get("default"))
    }
    if defaults:
        required = [param for param in params if param["name"] not in defaults]
        short = printer.generics({"params": required, "where_predicates": []})
        full = name + angled([*short.names, *defaults.values()])
        yield short.function(f"_{name}", f"(x: {name}{angled(short.names)}) -> {full}", "x")
    if kind == "type_alias":
        if params:
            generics += Generics((), tuple(needed_bounds(printer, inner["type"])))
        yield generics.function(f"_{name}", f"(x: &{ty})", f"is!(x: {printer.type(inner['type'])})")
        return
    if kind == "struct":
        arms = [match_arm(printer, name, item)]
    else:
        variants = printer.items(inner["variants"])
        arms = [match_arm(printer, f"{name}::{v['name']}", v) for v in variants]
        if "non_exhaustive" in item["attrs"]:
            arms.append("_ => {}")
    body = f"match {'x' if arms else '*x'} {{ {' '.join(arms)} }}"
    yield generics.function(f"_{name}", f"(x: &{ty})", body)
    yield from impls(printer, inner["impls"], generics)
    # Rustdoc omits the auto traits of a hidden type. Recording fails if the type lacks one.
    if not any(block["inner"]["impl"]["is_synthetic"] for block in printer.items(inner["impls"])):
        yield generics.function("_impls", f"(x: Box<{ty}>) -> Box<impl {AUTO_TRAITS}>", "x")


def descendants(node: Json) -> Iterator[Json]:
    if isinstance(node, dict):
        yield node
        node = list(node.values())
    if isinstance(node, list):
        for child in node:
            yield from descendants(child)


def needed_bounds(printer: Printer, ty: Json) -> Iterator[str]:
    """Lists the bounds that make a type well-formed, which a type alias does not declare."""
    for node in descendants(ty):
        if "self_type" in node:
            yield f"{printer.type(node['self_type'])}: {printer.path(node['trait'])}"
        elif "id" in node and node["args"] and str(node["id"]) in printer.crate["index"]:
            generics = tagged(printer.items([node["id"]])[0]["inner"])[1]["generics"]
            args = map(printer.type, node["args"].get("angle_bracketed", {}).get("args", []))
            actual = dict(zip((param["name"] for param in generics["params"]), args, strict=False))
            yield from printer.substituting(actual).generics(generics).predicates


def mentions_private(printer: Printer, tree: Json) -> bool:
    """Returns whether a type or bound refers to an item that is hidden or not exported."""
    keys = {key_of(printer.crate, node["id"]) for node in descendants(tree) if "id" in node}
    return any(
        path[0] in printer.api.crates and path[-2:] not in UNEXPORTED
        for _, path in keys - printer.api.paths.keys()
    )


def impls(printer: Printer, ids: list[int], of_type: Generics) -> Iterator[str]:
    """Checks inherent items and trait implementations."""
    traits: dict[tuple[str, Generics], list[str]] = defaultdict(list)
    for item in printer.items(ids):
        impl = item["inner"]["impl"]
        trait, blanket = impl["trait"], impl["blanket_impl"]
        header = [trait, impl["for"], None if blanket else impl["generics"]]
        if is_hidden(item) or impl["is_negative"] or mentions_private(printer, header):
            continue
        if trait:
            crate, *_, name = key_of(printer.crate, trait["id"])[1]
            # Blanket implementations follow from the others. For a generic type, rustdoc also
            # omits their conditions.
            is_implied = crate not in printer.api.crates or of_type.params
            if name in UNSTABLE_TRAITS or (blanket and is_implied):
                continue
        ty = printer.substituting({"'_": "'any"}).type(impl["for"])
        inner = printer.substituting({"Self": ty})
        generics = of_type if blanket else inner.generics(impl["generics"])
        if impl["is_synthetic"]:
            generics += of_type
        if "'any" in ty:
            generics += Generics(("'any",))
        members = [member for member in printer.items(impl["items"]) if not is_hidden(member)]
        if trait:
            types = (
                f"{member['name']} = {inner.type(member['inner']['assoc_type']['type'])}"
                for member in members
                if "assoc_type" in member["inner"]
                and not blanket
                and not mentions_private(printer, member["inner"])
            )
            bound = inner.substituting({"'_": "'arg"}).path(trait, types)
            if "'arg" in bound:
                generics += Generics(("'arg",))
            traits[ty, generics].append(bound)
        else:
            yield from (call(inner, member, f"<{ty}>::", generics) for member in members)
    for (ty, generics), bounds in traits.items():
        signature = f"(x: Box<{ty}>) -> Box<impl ?Sized + {' + '.join(sorted(bounds))}>"
        yield generics.function("_impls", signature, "x")


def stub(printer: Printer, member: Json) -> str:
    """Implements one item of a trait."""
    name, (kind, inner) = member["name"], tagged(member["inner"])
    if kind == "assoc_type":
        return f"type {name} = _{name};"
    if kind == "assoc_const":
        return f"const {name}: {printer.type(inner['type'])} = panic!();"
    params = ", ".join(
        f"{arg if arg == 'self' else '_'}: {printer.type(ty)}" for arg, ty in inner["sig"]["inputs"]
    )
    output = printer.returns(inner["sig"]["output"])
    body = OPAQUE_VALUES.get(output.removeprefix(" -> ").partition("<")[0], "panic!()")
    generics = printer.generics(inner["generics"])
    return qualifiers(inner) + generics.function(name, f"({params}){output}", body)


def is_required(member: Json) -> bool:
    inner = tagged(member["inner"])[1]
    return not (inner.get("has_body") or inner.get("value"))


def trait_definition(printer: Printer, item: Json) -> Iterator[str]:
    """Checks a trait as its implementers and its callers see it."""
    inner = item["inner"]["trait"]
    generics = printer.generics(inner["generics"])
    trait = item["name"] + angled(generics.names)
    members = [m for m in printer.items(inner["items"]) if is_required(m) or not is_hidden(m)]
    # Only a macro can implement a trait whose hidden methods have private types.
    sealing = [m for m in members if is_hidden(m) and mentions_private(printer, m["inner"])]
    members = [member for member in members if member not in sealing]
    types = {m["name"]: t["bounds"] for m in members if (t := m["inner"].get("assoc_type"))}

    def declared_bounds(scope: Printer) -> tuple[str, ...]:
        subjects = {"Self": inner["bounds"]} | {f"Self::{n}": b for n, b in types.items()}
        return tuple(f"{scope.substitutions[s]}: {scope.bounds(b)}" for s, b in subjects.items())

    # The implementing type and its associated types satisfy the recorded bounds and no others.
    scope = printer.substituting({"Self": "Self"} | {f"Self::{n}": f"_{n}" for n in types})
    free = Generics(("This", *(f"_{name}" for name in types)), declared_bounds(scope))
    both = generics + free
    header = f"impl{angled(both.params)} {trait} for Stub<({', '.join(free.names)},)>{both.where}"
    # An empty trait with a blanket implementation only abbreviates its supertraits.
    implementers = [i["inner"]["impl"]["for"] for i in printer.items(inner["implementations"])]
    is_alias = not members and any("generic" in ty for ty in implementers)
    for subset in [] if is_alias or sealing else [list(filter(is_required, members)), members]:
        stubs = "".join(f"\n  {stub(scope, member)}" for member in subset)
        yield f"const _: () = {{ struct Stub<T>(T); {header} {{{stubs} }} }};"
    if inner["is_dyn_compatible"]:
        args = angled([*generics.names, *(f"{name} = _{name}" for name in types)])
        yield (generics + Generics(free.params)).function(
            "_dyn", f"(_: &dyn {item['name']}{args})", ""
        )

    owner = f"<This as {trait}>::"
    scope = printer.substituting({"Self": "This"} | {f"Self::{n}": owner + n for n in types})
    caller = scope.generics(inner["generics"]) + Generics(("This",), (f"This: ?Sized + {trait}",))
    implied = (caller + Generics((), declared_bounds(scope))).function("implied", "()", "")
    yield caller.function("_bounds", "()", f"{implied} implied{caller.turbofish}()")
    for member in members:
        if member["name"] not in types:
            yield call(scope, member, owner, caller)


def module(api: Api, path: ItemPath, names: dict[Key, str]) -> Iterator[str]:
    """Checks the items whose shortest path is in this module."""
    yield f"mod {'__'.join(path)}_api {{ use crate::*;"
    yield f"use {'::'.join(path)}::{{{', '.join(sorted(set(names.values())))}}};"
    for key, name in names.items():
        if key not in api.items:  # Re-exported from a dependency.
            continue
        crate, item = api.items[key]
        printer, item = Printer(api, crate, names), item | {"name": name}
        try:
            match key[0]:
                case "function" | "constant":
                    yield call(printer, item, "", Generics())
                case "struct" | "enum" | "type_alias":
                    yield from data_type(printer, item)
                case "trait":
                    yield from trait_definition(printer, item)
                case "macro" | "proc_attribute":  # Only the path can be checked.
                    pass
                case _:
                    raise Unsupported(key[0])
        except Unsupported as error:
            raise Unsupported(f"{'::'.join(key[1])}: {error}") from None
    yield "}"


def remaining_impls(api: Api, crate: Json) -> Iterator[str]:
    """Checks the implementations that rustdoc lists under no struct or enum of their crate."""
    inners = {
        item["id"]: tagged(item["inner"])
        for item in crate["index"].values()
        if item["crate_id"] == 0
    }
    listed = {
        i for kind, inner in inners.values() if kind in ("struct", "enum") for i in inner["impls"]
    }
    ids = sorted(i for i, (kind, _) in inners.items() if kind == "impl" and i not in listed)
    return impls(Printer(api, crate, {}), ids, Generics())


def generate(api: Api) -> str:
    modules: dict[ItemPath, dict[Key, str]] = defaultdict(dict)
    aliases: dict[tuple[ItemPath, ItemPath], set[str]] = defaultdict(set)
    lines = ["// @generated by guard.py. Do not edit.", "use crate::*;"]
    for key, paths in sorted(api.paths.items(), key=lambda entry: entry[1]):
        if key[0] == "module":
            lines.append(
                f"use {{{', '.join('::'.join(path) + '::{self as _}' for path in paths)}}};"
            )
            continue
        first, *others = paths
        modules[first[:-1]][key] = first[-1]
        for other in others:
            rename = "" if other[-1] == first[-1] else f" = {first[-1]}"
            aliases[other[:-1], first[:-1]].add(other[-1] + rename)
    for (alias, original), names in sorted(aliases.items()):
        lines.append(
            f"same!({'::'.join(alias)} = {'::'.join(original)}; {', '.join(sorted(names))});"
        )
    for crate in api.crates.values():
        lines += remaining_impls(api, crate)
    blocks = [lines, *(module(api, path, items) for path, items in sorted(modules.items()))]
    return "".join(number_functions("\n".join(dict.fromkeys(block))) + "\n" for block in blocks)


def number_functions(source: str) -> str:
    """Makes the function names of one module unique."""
    seen: Counter[str] = Counter()

    def numbered(match: re.Match[str]) -> str:
        seen[match[0]] += 1
        return f"{match[0]}_{seen[match[0]]}"

    return re.sub(r"\bfn _\w+", numbered, source)
