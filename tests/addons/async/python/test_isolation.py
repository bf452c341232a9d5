"""Globals, files and determinism."""

import contextlib

import pytest
from driver import PROGRAMS, Node, Program, Tools

RANDOM = [
    "random.random()",
    "unseeded.random()",
    "random.Random().random()",
    "random.SystemRandom().random()",
    "os.urandom(8).hex()",
    "secrets.token_hex()",
    "ssl.RAND_bytes(8).hex()",
    "str(uuid.uuid1())",
    "str(uuid.uuid4())",
]
ORDERS = """
    class Peer:
        def __init__(self, index): self.index = index
    tasks = [asyncio.create_task(asyncio.sleep(0, index)) for index in range(30)]
    log.append([task.result() for task in (await asyncio.wait(tasks))[0]])
    log.append([peer.index for peer in set(map(Peer, range(30)))])
    log.append([*set("abcdefgh"), os.getpid(), os.getcwd(), host.directory])
"""


def test_each_start_has_its_own_globals(program: Program) -> None:
    first = Node(program)
    assert first.execute("log.append(1)")["view"] == [1]
    program.ask(nodes=1, invariant="short", views=[[]])
    assert Node(program, index=1, instance=1).started["view"] == []
    assert first.execute("0")["view"] == [1]
    assert first.step("restart")["view"] == []


def test_files_survive_a_crash_but_no_data_loss(program: Program, node: Node) -> None:
    node.execute("with open(f'{host.directory}/saved', 'w') as file: file.write('data')")
    assert Node(program, index=1, instance=1).evaluate("os.listdir()") == []
    node.step("restart")
    assert node.evaluate("[open('saved').read(), host.incarnation]") == ["data", 1]
    assert Node(program).evaluate("[os.listdir(), host.incarnation]") == [[], 0]


def test_crash_runs_no_cleanup(node: Node) -> None:
    node.execute("""
        import atexit
        atexit.register(os.mkdir, "exited")
        with open("buffered", "w") as file:
            file.write("data")
            await asyncio.sleep(1)
    """)
    assert node.step("restart")["timers"] == {}
    assert node.evaluate("[os.listdir(), open('buffered').read()]") == [["buffered"], ""]


@pytest.mark.parametrize("source", RANDOM)
def test_randomness_depends_on_the_seed_of_its_step(program: Program, source: str) -> None:
    value = Node(program, seed=1).evaluate(source, seed=5)
    assert Node(program, seed=2).evaluate(source, seed=5) == value
    assert Node(program, seed=1).evaluate(source, seed=6) != value


def test_seeded_generators_keep_their_sequences(node: Node) -> None:
    node.execute("random.seed(5); reference = random.Random(5)")
    for seed in 1, 2:
        draws = node.evaluate("[it.random() for it in (random, seeded, reference)]", seed=seed)
        assert len(set(draws)) == 1


def test_answers_do_not_depend_on_the_process_or_the_heap(tools: Tools, program: Program) -> None:
    used = Node(program, instance=31)
    with contextlib.closing(Program(tools, PROGRAMS / "interpreter.py")) as other:
        fresh = Node(other)
        used.execute("ballast = {type('Class', (), {})() for _ in range(7)}")
        fresh.execute("ballast = []")
        for source in ORDERS, f"log += [{', '.join(RANDOM)}]":
            assert used.execute(source)["view"] == fresh.execute(source)["view"]
