"""The CRDT check, whose inputs have no time."""

import pytest
from driver import VIOLATED, Json, Program, Tools

SCENARIO = {"nodes": 2, "crdt": {"specification": "counter", "operations": 2}, "audit": False}
DRAW = "log.append([random.random(), time.time()])"


def call(source: str) -> Json:
    return {"type": "call", "id": 0, "body": source}


def replay(program: Program, *inputs: Json, node: int = 0, **fields: object) -> Json:
    return program.ask(node=node, nodes=2, inputs=inputs, **fields)


def test_counter_meets_its_specification_only_with_random_ids(tools: Tools) -> None:
    for arguments, code in ("", 0), ("--shared-id", VIOLATED):
        options = tools.options(f"tally.py {arguments}", SCENARIO)
        tools.run(tools.concord, "check", "--threads=1", *options, code=code)


def test_live_instance_gets_the_times_and_seeds_of_a_replay(program: Program) -> None:
    first, second = replay(program, call(DRAW), call(DRAW))["view"]
    assert first[0] != second[0] and first[1] < second[1]
    replay(program, instance=0)
    replay(program, call(DRAW), instance=0, resume=True)
    assert replay(program, call(DRAW), instance=0, resume=True)["view"] == [first, second]


@pytest.mark.parametrize("effect", ["log.append, 1", "host.send, 1, 1", "int, 'x'"])
def test_timer_with_an_effect_is_refused(program: Program, effect: str) -> None:
    source = f"later = asyncio.get_running_loop().call_later; _ = later(1, later, 1, {effect})"
    assert "fires no timers, but `" in replay(program, call(source))["unsupported"]


def test_search_of_a_cluster_is_refused_without_timers_or_sockets(program: Program) -> None:
    assert replay(program)["timer"]
    assert "use `concord simulate`" in replay(program, {"type": "timer"})["unsupported"]
