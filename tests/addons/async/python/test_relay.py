"""Requests that pass directly between the processes of the nodes."""

import json

import pytest
from driver import Json, Node, Program


def call(instance: int, source: str) -> str:
    """Returns a request without spaces, as concord writes it."""
    inputs = [{"type": "call", "id": 0, "body": source, "time": 0}]
    request = {"inputs": inputs, "instance": instance, "protocol": 1, "resume": True}
    return json.dumps(request, separators=(",", ":")) + "\n"


def exchange(program: Program, *lines: str) -> list[Json]:
    assert program.process.stdin and program.process.stdout
    print("".join(lines), end="", file=program.process.stdin, flush=True)
    return [json.loads(program.process.stdout.readline()) for _ in lines]


@pytest.fixture(autouse=True)
def two_nodes(program: Program) -> None:
    """Starts two nodes, and gives the turn to the first."""
    Node(program, index=1, instance=1)
    Node(program).execute("0")


@pytest.mark.parametrize("padding", [0, 10_000])
def test_requests_reach_their_nodes_alone_and_in_a_batch(program: Program, padding: int) -> None:
    order = [1, 1, 0, 1, 0]
    lines = [call(instance, "host.node" + " " * padding) for instance in order]
    answers = [exchange(program, line)[0] for line in lines] + exchange(program, *lines)
    assert [answer["replies"][0][1] for answer in answers] == order * 2


@pytest.mark.parametrize("source", ["1 / 0", "os._exit(3)", "os.fork()"])
def test_other_nodes_continue_after_a_failure(program: Program, source: str) -> None:
    failure = exchange(program, call(1, source))
    assert failure[0].keys() <= {"error", "unsupported"}
    assert exchange(program, call(0, "7"))[0]["replies"] == [[0, 7]]
    assert exchange(program, call(1, "7")) == failure


def test_field_of_a_view_does_not_misdirect_an_invariant(program: Program) -> None:
    line = '{"invariant":"short","protocol":1,"views":[[{"instance":1,"resume":true}]]}\n'
    assert "holds" in exchange(program, line)[0]
