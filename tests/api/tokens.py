"""Reads Rust source as token trees, and expands `macro_rules!` macros."""

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import TypeAlias


@dataclass(frozen=True)
class Group:
    """The tokens between two brackets."""

    bracket: str
    tokens: "Tokens"


Token: TypeAlias = str | Group
Tokens: TypeAlias = tuple[Token, ...]
# A variable of a macro holds tokens, or one set of variables per round of its repetition.
Variables: TypeAlias = "dict[Token, Tokens | list[Variables]]"

TOKEN = re.compile(
    r"""//[^\n]* | /\*.*?\*/
    | ( [bc]?r(\#*)".*?"\2 | [bc]?"(?:\\.|[^"\\])*" | b?'(?:\\.[^']*|[^'\\])'
      | (?:r\#|')?\w+ | :: | -> | => | \S )""",
    re.VERBOSE | re.DOTALL,
)
ANGLES: dict[Token, int] = {"<": 1, ">": -1}


def parse(source: str) -> Tokens:
    """Drops comments, including documentation."""
    stack: list[list[Token]] = [[]]
    for token, _ in TOKEN.findall(source):
        if token in ("(", "[", "{"):
            stack.append([token])
        elif token in (")", "]", "}"):
            bracket, *tokens = stack.pop()
            stack[-1].append(Group(str(bracket), tuple(tokens)))
        elif token:
            stack[-1].append(token)
    return tuple(stack[0])


def inside(token: Token, brackets: str = "([{") -> Tokens:
    """Returns the contents of a group with one of these brackets, and nothing for other tokens."""
    return token.tokens if isinstance(token, Group) and token.bracket in brackets else ()


def flatten(tokens: Tokens) -> Iterator[str]:
    """Lists all tokens but the closing brackets."""
    for token in tokens:
        if isinstance(token, Group):
            yield token.bracket
            yield from flatten(token.tokens)
        else:
            yield token


def end_of(tokens: Tokens, separators: Sequence[Token]) -> int:
    """Returns the position of the first separator outside angle brackets, or the length."""
    depth = 0
    for position, token in enumerate(tokens):
        if depth <= 0 and token in separators:
            return position
        depth += ANGLES.get(token, 0) if isinstance(token, str) else 0
    return len(tokens)


def comma_separated(tokens: Tokens) -> Iterator[Tokens]:
    while tokens:
        end = end_of(tokens, [","])
        yield tokens[:end]
        tokens = tokens[end + 1 :]


def repetition(tokens: Tokens) -> tuple[Tokens, Tokens, Tokens]:
    """Splits `$(body) separator * rest` into the body, the separator and the rest."""
    end = 2 if tokens[2] in ("*", "+", "?") else 3
    return inside(tokens[1]), tokens[2:end], tokens[end + 1 :]


def fragment_length(kind: Token, tokens: Tokens) -> int:
    if kind == "vis":
        is_public = tokens[:1] == ("pub",)
        return is_public + (is_public and bool(inside(tokens[1], "(")))
    if kind == "ident":
        return int(str(tokens[0]).isidentifier())
    if kind in ("block", "lifetime", "literal", "tt"):
        return 1
    if kind == "item":
        ends = (i for i, it in enumerate(tokens) if it == ";" or inside(it, "{"))
        return next(ends, len(tokens) - 1) + 1
    return end_of(tokens, [",", ";", "=>"])


def match(pattern: Tokens, tokens: Tokens) -> tuple[Variables, Tokens] | None:
    """Matches a prefix of the tokens, and returns the rest. Like rustc, it does not backtrack."""
    variables: Variables = {}
    while pattern:
        if pattern[0] == "$" and isinstance(pattern[1], Group):
            body, separator, pattern = repetition(pattern)
            rounds: list[Variables] = []
            while tokens:
                found = match((*separator, *body) if rounds else body, tokens)
                if not found or len(found[1]) == len(tokens):
                    break
                rounds.append(found[0])
                tokens = found[1]
            variables |= dict.fromkeys(variable_names(body), rounds)
        elif not tokens:
            return None
        elif pattern[0] == "$":
            name, kind, pattern = pattern[1], pattern[3], pattern[4:]
            length = fragment_length(kind, tokens)
            if not length and kind != "vis":
                return None
            variables[name], tokens = tokens[:length], tokens[length:]
        else:
            if isinstance(pattern[0], Group) and isinstance(tokens[0], Group):
                found = match(pattern[0].tokens, tokens[0].tokens)
                if pattern[0].bracket != tokens[0].bracket or not found or found[1]:
                    return None
                variables |= found[0]
            elif pattern[0] != tokens[0]:
                return None
            pattern, tokens = pattern[1:], tokens[1:]
    return variables, tokens


def variable_names(tokens: Tokens) -> list[str]:
    return re.findall(r"\$ (\w+)", " ".join(flatten(tokens)))


def substitute(template: Tokens, variables: Variables) -> Iterator[Token]:
    while template:
        token = template[0]
        if token == "$" and isinstance(template[1], Group):
            body, separator, template = repetition(template)
            values = (variables.get(name) for name in variable_names(body))
            repeated = [value for value in values if isinstance(value, list)]
            for index, parts in enumerate(zip(*repeated, strict=False)):
                inner = {name: value for part in parts for name, value in part.items()}
                yield from separator if index else ()
                yield from substitute(body, variables | inner)
        elif token == "$" and isinstance(value := variables.get(template[1]), tuple):
            yield from value
            template = template[2:]
        else:
            if isinstance(token, Group):
                token = Group(token.bracket, tuple(substitute(token.tokens, variables)))
            yield token
            template = template[1:]


def expand(rules: Tokens, arguments: Tokens) -> Tokens:
    """Applies the first rule that matches. Each rule is the four tokens of `(..) => {..};`."""
    for pattern, template in zip(rules[::4], rules[2::4], strict=True):
        if (found := match(inside(pattern), arguments)) and not found[1]:
            return tuple(substitute(inside(template), found[0]))
    return ()
