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


def test_new_timer_of_a_walk_is_refused_at_once(program: Program) -> None:
    source = "def flush(): host.send(1, 1)\nasyncio.get_running_loop().call_later(1, flush)"
    replay(program, call(DRAW), instance=5)
    assert "`flush:" in replay(program, call(source), instance=5, resume=True)["unsupported"]
    replay(program, instance=5)


def test_expiry_by_a_known_timer_is_refused_after_its_walk(program: Program) -> None:
    source = """
def sweep():
    log[:] = [entry for entry in log if time.time() < entry[1] + 3600]
    asyncio.get_running_loop().call_later(1, sweep)
sweep()
"""
    assert "view" in replay(program, call(source), call("0"), instance=5)
    assert "view" in replay(program, call(DRAW), instance=5, resume=True)
    assert "`sweep:" in replay(program, instance=5)["unsupported"]


def test_search_of_a_cluster_is_refused_without_timers_or_sockets(program: Program) -> None:
    assert replay(program)["timer"]
    assert "use `concord simulate`" in replay(program, {"type": "timer"})["unsupported"]
