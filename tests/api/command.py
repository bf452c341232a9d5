"""Describes the command line and its JSON output as a set of facts, one per line."""

import json
import os
import re
import shlex
import socket
import subprocess
import sys
import tempfile
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

import resp
from rustdoc import Json

ROOT = Path(__file__).resolve().parents[2]
Programs = dict[str, Path]

JSON_TYPES = {
    type(None): "null",
    bool: "boolean",
    int: "integer",
    float: "number",
    str: "string",
    list: "array",
    dict: "object",
}
# The keys below these fields are defined by the model, not by the document's format.
MODEL_DATA = {"action", "after", "args", "before", "change", "start", "state"}
# Other variables would affect colors, line wrapping and CI annotations. `prove` needs a solver.
ENVIRONMENT = {"COLUMNS": "10000", "PATH": os.environ["PATH"]}


def run(
    programs: Programs, words: list[str], directory: Path = ROOT, stdin: str = ""
) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        [programs[words[0]], *words[1:]],
        cwd=directory,
        env=ENVIRONMENT,
        input=stdin,
        capture_output=True,
        text=True,
        timeout=300,
        check=False,
    )


def serve(
    programs: Programs, words: list[str], directory: Path, commands: list[str]
) -> tuple[subprocess.CompletedProcess[str], list[str]]:
    """Runs a node with `--resp` until it has answered the commands. Also returns their facts."""
    with subprocess.Popen(
        [programs[words[0]], *words[1:]],
        cwd=directory,
        env=ENVIRONMENT,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.DEVNULL,
        text=True,
    ) as node:
        assert node.stdout
        try:
            ready = node.stdout.readline()
            address = ready and json.loads(ready).get("ready", {}).get("resp")
            found = list(resp.session_facts(address, commands)) if address else []
        finally:
            node.terminate()
    return subprocess.CompletedProcess(words, node.returncode, ready), found


def help_facts(programs: Programs, command: str) -> Iterator[str]:
    """Lists the arguments of a command and of its subcommands."""
    result = run(programs, [*command.split(), "--help"])
    result.check_returncode()
    usage, *sections = re.split(r"\n\n(?=\S)", result.stdout.partition("Usage: ")[2])
    yield f"{command}: accepted"
    required = [flag or "ARGUMENT" for flag in re.findall(r"(?:(--\S+) )?<[^>]*>", usage)]
    yield f"{command}: requires {' '.join(sorted(required)) or 'nothing'}"
    position = 0
    for section in sections:
        if section.startswith("More flags"):  # It repeats flags without their values.
            continue
        for entry in re.split(r"\n(?:  (?=\S)| {6}(?=--))", section)[1:]:
            syntax, text = re.split(r"\s{2,}", entry)[0], " ".join(entry.split())
            values = re.findall(r"[^, ]+", "".join(re.findall(r"\[possible values: (.*?)\]", text)))
            values += re.findall(r"^ +- ([\w-]+)", entry.partition("Possible values:")[2], re.M)
            if section.startswith("Commands:"):
                if syntax != "help":
                    yield from help_facts(programs, f"{command} {syntax}")
            elif syntax.startswith(("<", "[")):
                position += 1
                yield f"{command}: argument {position}"
                if syntax.endswith("..."):
                    yield f"{command}: argument {position} repeats"
                yield from (f"{command}: argument {position} may be {value}" for value in values)
            elif syntax.startswith("-"):
                aliases = "".join(re.findall(r"\[alias(?:es)?:(.*?)\]", text))
                for flag in re.findall(r"(?<!\S)-[\w-]+", syntax + aliases):
                    yield f"{command} {flag}: {'takes a value' if '<' in syntax else 'accepted'}"
                    yield from (f"{command} {flag}={value}: accepted" for value in values)


def is_relaxed(facts: set[str], fact: str) -> bool:
    """Returns whether `fact` lists required arguments, of which the command now needs only some."""
    command, separator, before = fact.partition(": requires ")
    prefix = command + separator
    now = [it.removeprefix(prefix) for it in facts if separator and it.startswith(prefix)]
    return any(it == "nothing" or Counter(it.split()) <= Counter(before.split()) for it in now)


def is_hidden_argument(programs: Programs, fact: str) -> bool:
    """Returns whether an argument that the help omits still parses, for example as an alias."""
    command, _, expected = fact.partition(": ")
    if expected not in ("accepted", "takes a value"):
        return False
    result = run(programs, [*command.split(), "--help"])
    return (
        result.returncode == 0 if expected == "accepted" else "value is required" in result.stderr
    )


def fields(value: Json, path: str) -> Iterator[str]:
    """Lists the name and type of every field of a JSON value."""
    yield f"{path}: {JSON_TYPES[type(value)]}"
    if path.rpartition(".")[2] in MODEL_DATA:
        return
    if isinstance(value, dict):
        for key, child in value.items():
            # The keys of `checked_by` are the model's properties, but its values have a fixed form.
            name = "*" if path.endswith(".checked_by") else key
            yield from fields(child, f"{path}.{name}")
    elif isinstance(value, list):
        for child in value:
            yield from fields(child, f"{path}[]")


def documents(text: str) -> Iterator[Json]:
    while text := text.lstrip():
        document, end = json.JSONDecoder().raw_decode(text)
        yield document
        text = text[end:]


def scenario_facts(programs: Programs, directory: Path, peer: str) -> Iterator[str]:
    """Runs scenarios.txt, and lists exit codes and the fields of all printed or saved JSON."""
    for name in ("examples", "tests"):
        (directory / name).symlink_to(ROOT / name)
    (directory / "saved").mkdir()
    (directory / "saved/requests.jsonl").touch()
    script = (ROOT / "tests/api/scenarios.txt").read_text()
    for command, lines in re.findall(r"^\$ (.*)\n((?:[{>].*\n)*)", script, re.MULTILINE):
        command, _, label = command.partition(" # ")
        expanded = command.replace("$PEER", peer).replace("$NODE", "$PYTHON tests/api/node.py")
        words = [it.replace("$PYTHON", shlex.quote(sys.executable)) for it in shlex.split(expanded)]
        if words[0] == "sh":
            subprocess.run(words, cwd=directory, check=True)
            continue
        if lines.startswith(">"):
            result, replies = serve(programs, words, directory, re.findall(r"> (.*)", lines))
            yield from replies
        else:
            # Without the final newline, a cut-off last line is a truncated trace.
            stdin = lines if lines.endswith("}\n") else lines.rstrip()
            result = run(programs, words, directory, stdin)
        yield f"{command}{label and f' ({label})'}: exits with {result.returncode}"
        if not result.stdout.startswith("{"):
            continue
        _, subcommand, *rest = words
        names = ["start", *re.findall(r'^\{"op":"(\w+)"', lines, re.MULTILINE)]
        for index, document in enumerate(documents(result.stdout)):
            name = f"{subcommand} node {names[index]}" if rest[0] == "node" else subcommand
            if "--node" in rest:
                name += " --node"
            elif "itf" in rest:  # The variables are defined by the model.
                document["states"] = [{"#meta": state["#meta"]} for state in document["states"]]
            yield from fields(document, f"json {name} ")
            if "schema" in document:
                yield f"json {name}: has schema {document['schema']}"
    for file in [*directory.glob("saved/**/*.json"), ROOT / "reports/state-space.json"]:
        document = json.loads(file.read_text())
        yield from fields(document, f"file {document.get('schema', file.name)} ")
    requests = set((directory / "saved/requests.jsonl").read_text().splitlines())
    for request in map(json.loads, requests):
        for event in request.get("inputs", []):
            yield from fields(event, f"node input {event['type']} ")
        yield from fields(request, "node request ")


def schema_facts(schema: Json, path: str) -> Iterator[str]:
    """Lists what a JSON Schema promises, which includes fields that no scenario produces."""
    if not isinstance(schema, dict):
        return
    for keyword, value in schema.items():
        match keyword:
            case "properties" | "$defs":
                for name, child in value.items():
                    if not child:
                        yield f"{path}.{name}: any value"
                    yield from schema_facts(child, f"{path}.{name}")
            case "items" | "additionalProperties":
                yield from schema_facts(value, f"{path}[]")
            case "if" | "then" | "else":
                yield from schema_facts(value, f"{path}({keyword})")
            case "allOf" | "anyOf" | "oneOf":
                for child in value:
                    yield from schema_facts(child, path)
            case "required" | "enum":
                yield from (f"{path}: {keyword} {json.dumps(entry)}" for entry in value)
            case "type" | "const" | "$ref":
                yield f"{path}: {keyword} {json.dumps(value)}"


def facts(programs: Programs) -> set[str]:
    found = {fact for name in programs for fact in help_facts(programs, name)}
    with tempfile.TemporaryDirectory() as directory, socket.socket() as peer:
        peer.bind(("127.0.0.1", 0))
        found.update(
            scenario_facts(programs, Path(directory), f"127.0.0.1:{peer.getsockname()[1]}")
        )
    for file in ROOT.glob("docs/schemas/*.json"):
        found.update(schema_facts(json.loads(file.read_text()), f"schema {file.stem} "))
    return found
