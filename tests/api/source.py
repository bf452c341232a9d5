"""Finds the definition of a type in the sources of the workspace, following imports."""

import os
import re
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field
from functools import cache, cached_property
from pathlib import Path

from rustdoc import ItemPath
from tokens import Group, Tokens, comma_separated, end_of, expand, flatten, inside, parse


@dataclass(frozen=True)
class Declaration:
    """An item, a field or a variant. The tokens begin after its visibility."""

    attributes: tuple[Tokens, ...]
    tokens: Tokens

    @staticmethod
    def of(tokens: Tokens) -> "Declaration":
        attributes = []
        while tokens[:1] == ("#",):
            length = 3 if tokens[1] == "!" else 2
            attributes.append(inside(tokens[length - 1]))
            tokens = tokens[length:]
        if tokens[:1] == ("pub",):
            is_restricted = inside(tokens[1], "(")[:1] in (("crate",), ("super",), ("in",))
            tokens = tokens[1 + is_restricted :]
        return Declaration(tuple(attributes), tokens)

    def arguments(self, name: str) -> Iterator[Tokens]:
        """Lists the arguments of all attributes with this name. Every `cfg_attr` applies."""
        pending = list(self.attributes)
        for attribute in pending:
            if attribute[0] == "cfg_attr":
                pending += list(comma_separated(inside(attribute[1])))[1:]
            elif attribute[0] == name:
                yield from comma_separated(inside(attribute[1]))


def items(tokens: Tokens) -> Iterator[Declaration]:
    start = 0
    for end, token in enumerate(tokens, 1):
        if token == ";" or (isinstance(token, Group) and token.bracket == "{"):
            item, start = Declaration.of(tokens[start:end]), end
            if len(item.tokens) > 1 and ("test",) not in item.arguments("cfg"):
                yield item


def imports(tree: Tokens, prefix: ItemPath = ()) -> Iterator[tuple[str, ItemPath]]:
    """Lists the names that a `use` declares, each with its path. A glob has the name `*`."""
    words = [it for it in tree if isinstance(it, str) and it not in ("::", ";")]
    if isinstance(tree[-1], Group):
        for branch in comma_separated(tree[-1].tokens):
            yield from imports(branch, (*prefix, *words))
        return
    path = (*prefix, *(words[:-2] if "as" in words else words))
    name = words[-1] if words[-1] != "self" else path[-2]
    yield name, path[:-1] if path[-1] in ("*", "self") else path


def paths_in(tokens: Tokens) -> list[ItemPath]:
    text = " ".join(flatten(tokens)).replace(" :: ", "::")
    return [tuple(path.split("::")) for path in re.findall(r"(?<!\S)\w+(?:::\w+)*", text)]


@dataclass(frozen=True, eq=False)
class Type:
    """A struct, an enum or a type alias."""

    module: "Module"
    item: Declaration


@dataclass
class Scope:
    """The contents of a module."""

    names: "dict[str, Module | Type]" = field(default_factory=dict)
    imports: dict[str, list[ItemPath]] = field(default_factory=lambda: defaultdict(list))
    impls: list[Tokens] = field(default_factory=list)


@dataclass(frozen=True, eq=False)
class Module:
    workspace: "Workspace"
    parent: "Module | None"
    file: Path
    # Holds the files of the submodules.
    directory: Path
    inline: Tokens | None = None

    @cached_property
    def scope(self) -> Scope:
        scope = Scope()
        self.declare(scope, read(self.file) if self.inline is None else self.inline)
        return scope

    def declare(self, scope: Scope, tokens: Tokens) -> None:
        for item in items(tokens):
            match item.tokens:
                case ("struct" | "enum" | "type", str(name), *_):
                    scope.names[name] = Type(self, item)
                case ("mod", str(name), body):
                    scope.names[name] = self.submodule(name, item, body != ";")
                case ("use", *tree):
                    for name, path in imports(tuple(it for it in tree if it != ";")):
                        scope.imports[name].append(path)
                case ("impl", *_):
                    scope.impls.append(item.tokens)
                case _ if "!" in item.tokens[-3:-1] and "macro_rules" not in item.tokens:
                    position = item.tokens.index("!")
                    name, arguments = str(item.tokens[position - 1]), item.tokens[position + 1]
                    rules = self.workspace.macro(name, self.file)
                    if {"struct", "enum"} & {*flatten(rules), *flatten(inside(arguments))}:
                        self.declare(scope, expand(rules, inside(arguments)))

    def submodule(self, name: str, item: Declaration, is_inline: bool) -> "Module":
        directory = self.directory / name
        if is_inline:
            return Module(self.workspace, self, self.file, directory, inside(item.tokens[-1]))
        file = directory / "mod.rs"
        if paths := [str(it[-1]).strip('"') for it in item.attributes if it[0] == "path"]:
            file = self.file.parent / paths[0]
            directory = file.parent
        elif not file.exists():
            file = directory.with_suffix(".rs")
        return Module(self.workspace, self, file, directory)

    @property
    def root(self) -> "Module":
        return self.parent.root if self.parent else self

    def descendants(self) -> "Iterator[Module]":
        yield self
        for child in self.scope.names.values():
            if isinstance(child, Module):
                yield from child.descendants()

    def resolve(self, path: ItemPath) -> "Module | Type | None":
        """Returns `None` for anything but the modules and types of the workspace."""
        first, *rest = path
        found = self.root if first == "crate" else self.member(first)
        found = found or self.workspace.crates.get(first)
        for name in rest:
            found = found.member(name) if isinstance(found, Module) else None
        return found

    def member(self, name: str) -> "Module | Type | None":
        if name in ("self", "super"):
            return self if name == "self" else self.parent
        if name in self.scope.names:
            return self.scope.names[name]
        # Globs may form cycles, and the path of an import may begin with the name it declares.
        if (self, name) in self.workspace.searches:
            return None
        self.workspace.searches.add((self, name))
        try:
            if name in self.scope.imports:
                found = map(self.resolve, self.scope.imports[name])
            elif name in self.workspace.crates:
                return None
            else:
                found = map(self.resolve, [(*glob, name) for glob in self.scope.imports["*"]])
            return next(filter(None, found), None)
        finally:
            self.workspace.searches.remove((self, name))


@cache
def read(file: Path) -> Tokens:
    return parse(file.read_text())


class Workspace:
    """Library crates, whose modules are read on demand."""

    def __init__(self, roots: dict[str, Path]) -> None:
        self.crates = {name: Module(self, None, file, file.parent) for name, file in roots.items()}
        self.searches: set[tuple[Module, str]] = set()
        self.macros: dict[str, list[Path]] = defaultdict(list)
        for file in sorted({it for root in roots.values() for it in root.parent.rglob("*.rs")}):
            for name in re.findall(r"macro_rules! (\w+)", file.read_text()):
                self.macros[name].append(file)

    def resolve(self, path: ItemPath) -> Module | Type | None:
        crate = self.crates.get(path[0])
        return crate.resolve(("crate", *path[1:])) if crate else None

    def macro(self, name: str, caller: Path) -> Tokens:
        """Returns the rules of the macro with this name whose file is nearest to the caller's."""
        if not self.macros[name]:
            return ()
        file = max(self.macros[name], key=lambda it: len(os.path.commonpath([it, caller])))
        header = ("macro_rules", "!", name)
        return next(
            (inside(it.tokens[3]) for it in items(read(file)) if it.tokens[:3] == header), ()
        )


def implemented(impl: Tokens) -> tuple[str, ItemPath]:
    """Returns the name of an implementation's trait, if any, and the path of its type."""
    header = impl[1:-1]
    if header[0] == "<":
        header = header[end_of(header[1:], [">"]) + 2 :]
    end = end_of(header, ["for", "where"])
    if header[end : end + 1] != ("for",) or not (types := paths_in(header[end + 1 :])):
        return "", ()
    return paths_in(header[:end])[0][-1], types[0]
