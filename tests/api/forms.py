"""Describes the serde forms of public types as a set of facts, one per line.

A fact begins with a public path of its type, so the definition can move. The form of a private type
is listed below each field that holds it, so its Rust name can change.
"""

import re
from collections.abc import Iterator
from functools import cache

from rustdoc import Api, ItemPath, key_of
from source import Declaration, Module, Type, Workspace, implemented, paths_in
from tokens import Group, Tokens, comma_separated, end_of, flatten, inside

TRAITS = {"serialize": "Serialize", "deserialize": "Deserialize"}
# These options replace the form of a type, or of a field or variant.
REPRESENTATIONS = {
    "serialize": {"tag", "content", "untagged", "transparent", "flatten", "with"}
    | {"into", "serialize_with"},
    "deserialize": {"tag", "content", "untagged", "transparent", "flatten", "with"}
    | {"from", "try_from", "deserialize_with", "other"},
}
SKIPS = {"serialize": "skip_serializing", "deserialize": "skip_deserializing"}
# A call of a serializer or deserializer, with its first argument if that is a name.
CALL = re.compile(r'\. ((?:de)?serialize_\w+|collect_(?:seq|map|str)) \((?: ("[^"]*"))?')


def options(declaration: Declaration, direction: str) -> dict[str, list[str]]:
    """Returns the values of the `#[serde]` options that apply in one direction."""
    found: dict[str, list[str]] = {}
    for name, *value in declaration.arguments("serde"):
        if value and isinstance(value[0], Group):  # As in `rename(serialize = "a")`.
            value = [it[-1] for it in comma_separated(value[0].tokens) if it[0] == direction]
            if not value:
                continue
        found.setdefault(str(name), []).extend(str(it).strip('"') for it in value[-1:])
    return found


def renamed(name: str, rules: list[str], is_variant: bool) -> str:
    """Applies a rule of `rename_all`."""
    name = name.removeprefix("r#")
    if not rules:
        return name
    snake = re.sub(r"(?<!^)(?=[A-Z])", "_", name).lower() if is_variant else name
    pascal = "".join(word[:1].upper() + word[1:] for word in snake.split("_"))
    return {
        "lowercase": name.lower(),
        "UPPERCASE": name.upper(),
        "PascalCase": pascal,
        "camelCase": pascal[:1].lower() + pascal[1:],
        "snake_case": snake,
        "SCREAMING_SNAKE_CASE": snake.upper(),
        "kebab-case": snake.replace("_", "-"),
        "SCREAMING-KEBAB-CASE": snake.upper().replace("_", "-"),
    }[rules[0]]


def aliased(alias: Type) -> Tokens:
    return alias.item.tokens[end_of(alias.item.tokens, ["="]) + 1 :]


@cache
def manual_impls(crate: Module, trait: str) -> dict[Module | Type | None, Tokens]:
    return {
        module.resolve(implemented(impl)[1]): impl
        for module in crate.descendants()
        for impl in module.scope.impls
        if implemented(impl)[0] == trait
    }


class Forms:
    """Lists the facts of one direction: `serialize` or `deserialize`."""

    def __init__(self, public: set[Type], direction: str) -> None:
        self.public = public
        self.direction = direction
        self.enclosing: list[Type] = []

    def is_skipped(self, declaration: Declaration) -> bool:
        return bool({"skip", SKIPS[self.direction]} & options(declaration, self.direction).keys())

    def representation(self, own: dict[str, list[str]]) -> str:
        """Lists the options in one fact, so that adding one is a change."""
        names = sorted(own.keys() & REPRESENTATIONS[self.direction])
        # Only the last segment of a path counts, so that functions and types can move.
        values = (" ".join([it, *(value.split("::")[-1] for value in own[it])]) for it in names)
        return "".join(f", {value}" for value in values)

    def of_type(self, ty: Type, route: str) -> Iterator[str]:
        trait, (kind, name, *_) = TRAITS[self.direction], ty.item.tokens
        if ty in self.enclosing:
            return
        self.enclosing.append(ty)
        if kind == "type":
            yield from self.of_contents(aliased(ty), route)
        elif any(derive[-1] == trait for derive in ty.item.arguments("derive")):
            yield from self.of_derived(ty, route)
            if ty in self.public:
                [name] = options(ty.item, self.direction).get("rename", [name])
                yield f"{route}: named {name}"
        elif impl := manual_impls(ty.module.root, trait).get(ty):
            yield f"{route}: implemented by hand"
            for call in CALL.findall(" ".join(flatten(impl))):
                yield f"{route}: calls {' '.join(call)}".rstrip()
        self.enclosing.pop()

    def of_contents(self, field_type: Tokens, route: str) -> Iterator[str]:
        """Lists the forms of the private types that a type mentions."""
        owner = self.enclosing[-1]
        header = owner.item.tokens[2:]
        generics = header[1 : end_of(header[1:], [">"]) + 1] if header[0] == "<" else ()
        parameters = {parameter[0] for parameter in comma_separated(generics)}
        for path in paths_in(field_type):
            ty = None if path[0] in parameters else owner.module.resolve(path)
            if isinstance(ty, Type) and ty not in self.public:
                yield from self.of_type(ty, f"{route.rstrip('/')}/")

    def of_derived(self, ty: Type, route: str) -> Iterator[str]:
        own, tokens = options(ty.item, self.direction), ty.item.tokens
        if self.direction == "deserialize" and "deny_unknown_fields" not in own:
            yield f"{route}: ignores unknown fields"
        if tokens[0] == "struct":
            body = tokens[-1] if tokens[-1] != ";" else tokens[end_of(tokens, ["where", ";"]) - 1]
            yield from self.of_fields(body if isinstance(body, Group) else None, own, route)
            return
        yield f"{route}: enum{self.representation(own)}"
        for variant in map(Declaration.of, comma_separated(inside(tokens[-1]))):
            if self.is_skipped(variant):
                continue
            inner = {"rename_all": own.get("rename_all_fields", [])}
            inner |= options(variant, self.direction)
            default = renamed(str(variant.tokens[0]), own.get("rename_all", []), is_variant=True)
            fields = next((it for it in variant.tokens[1:2] if isinstance(it, Group)), None)
            for name in self.names(inner, default):
                yield from self.of_fields(fields, inner, f"{route}::{name}")

    def names(self, own: dict[str, list[str]], default: str) -> list[str]:
        aliases = own.get("alias", []) if self.direction == "deserialize" else []
        return own.get("rename", [default]) + aliases

    def of_fields(
        self, body: Group | None, owner: dict[str, list[str]], route: str
    ) -> Iterator[str]:
        declared = map(Declaration.of, comma_separated(body.tokens if body else ()))
        fields = [field for field in declared if not self.is_skipped(field)]
        is_tuple = body is not None and body.bracket == "("
        shape = f"tuple of {len(fields)}" if is_tuple else "struct" if body else "unit"
        yield f"{route}: {shape}{self.representation(owner)}"
        required = []
        for position, field in enumerate(fields):
            own = options(field, self.direction)
            field_type = field.tokens if is_tuple else field.tokens[2:]
            if is_tuple or "transparent" in owner:
                names = [str(position)]
            elif "flatten" in own:
                names = ["*"]
            else:
                rules = owner.get("rename_all", [])
                names = self.names(own, renamed(str(field.tokens[0]), rules, is_variant=False))
            for name in names:
                yield f"{route}.{name}: field{self.representation(own)}"
                yield from self.of_contents(field_type, f"{route}.{name}")
            # A field keeps its form if its value moves into a private, transparent wrapper.
            if "transparent" in owner and route.endswith("/"):
                yield from self.of_contents(field_type, route)
            if self.direction == "serialize" and "skip_serializing_if" not in own:
                yield f"{route}.{names[0]}: always written"
            is_option = field_type[0] == "Option" and not {"with", "deserialize_with"} & own.keys()
            if not is_option and "default" not in own | owner:
                required.append(names[0])
        if self.direction == "deserialize" and body and not is_tuple:
            yield f"{route}: requires {' '.join(sorted(required)) or 'nothing'}"


def without_alias(found: Module | Type | None) -> Type | None:
    """Follows type aliases, which is how a renamed type keeps its path."""
    while isinstance(found, Type) and found.item.tokens[0] == "type":
        found = found.module.resolve(paths_in(aliased(found))[0])
    return found if isinstance(found, Type) else None


def facts(workspace: Workspace, paths: set[ItemPath]) -> set[str]:
    """Describes the types with these paths. Any other type counts as private."""
    types = {path: ty for path in paths if (ty := without_alias(workspace.resolve(path)))}
    return {
        fact
        for direction in TRAITS
        for forms in [Forms(set(types.values()), direction)]
        for path, ty in types.items()
        for fact in forms.of_type(ty, f"{'::'.join(path)} {direction} ")
    }


def serializable(api: Api) -> set[tuple[ItemPath, str]]:
    """Lists the guarded types that implement a trait of serde, each with the direction."""
    found = set()
    for key in api.paths.keys() & api.items.keys():
        crate, item = api.items[key]
        for impl_id in item["inner"][key[0]]["impls"] if key[0] in ("struct", "enum") else []:
            impl = crate["index"][str(impl_id)]["inner"]["impl"]
            if impl["trait"] and not impl["blanket_impl"]:
                owner, *_, name = key_of(crate, impl["trait"]["id"])[1]
                if owner == "serde_core" and name in TRAITS.values():
                    found.add((api.paths[key][0], name.lower()))
    return found
