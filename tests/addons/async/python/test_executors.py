"""The jobs of `asyncio.to_thread` and of executors."""

import pytest
from driver import Program
from timeline import TimedNode


@pytest.fixture
def node(program: Program) -> TimedNode:
    node = TimedNode(program)
    node.execute("from concurrent.futures import *; loop = asyncio.get_running_loop()")
    return node


def test_each_job_runs_in_a_later_step_of_its_own(node: TimedNode) -> None:
    source = "pool = ThreadPoolExecutor(1); pool.map(log.append, range(5))"
    answers = [node.execute(source)]
    while answers[-1]["timers"]:
        answers.append(node.fire())
    assert {len(answer["view"]) for answer in answers} == set(range(6))
    assert answers[-1]["view"] == list(range(5))


def test_seed_decides_the_order_of_parallel_jobs(program: Program) -> None:
    source = "await asyncio.gather(*(asyncio.to_thread(log.append, n) for n in range(8)))"
    first, again, other = (TimedNode(program, seed).finish(source)["view"] for seed in (1, 1, 2))
    assert first == again != other and sorted(other) == list(range(8))


@pytest.mark.parametrize(("workers", "seconds"), [(1, 40), (2, 20), (9, 10)])
def test_sleeping_jobs_occupy_their_workers(node: TimedNode, workers: int, seconds: int) -> None:
    answer = node.finish(f"""
        with ThreadPoolExecutor({workers}) as pool:
            await asyncio.gather(*(loop.run_in_executor(pool, time.sleep, 10) for _ in range(4)))
    """)
    assert answer["replies"] and node.time // 1000 == seconds


@pytest.mark.parametrize(("lock", "counts"), [("shared", [0, 1]), ("threading.Lock()", [0, 0])])
def test_update_is_lost_without_a_lock(node: TimedNode, lock: str, counts: list[int]) -> None:
    answer = node.finish(f"""
        shared = threading.RLock()
        def count():
            with {lock}: seen = len(log); time.sleep(1); log.append(seen)
        await asyncio.gather(asyncio.to_thread(count), asyncio.to_thread(count))
    """)
    assert answer["view"] == counts


def test_cancellation_can_come_too_late_for_a_short_job(node: TimedNode) -> None:
    answer = node.finish("""
        for number in range(20):
            job = loop.run_in_executor(None, log.append, number)
            await asyncio.sleep(0)
            assert job.cancel() and number not in log
            await asyncio.sleep(1)
    """)
    assert 0 < len(answer["view"]) < 20


@pytest.mark.parametrize(
    "source",
    [
        "await asyncio.to_thread(fail)",
        "kept = ThreadPoolExecutor().submit(fail)",
        "job = loop.run_in_executor(None, fail); await asyncio.sleep(0.5); job.cancel()",
    ],
)
def test_assertion_of_a_job_is_reported(node: TimedNode, source: str) -> None:
    assert "at fail" in node.finish(f"def fail(): time.sleep(1); assert 0\n{source}")["assertion"]


@pytest.mark.parametrize(
    ("source", "subject"),
    [
        ("ThreadPoolExecutor().submit(time.sleep, 1).result()", "waiting for a thread"),
        ("await asyncio.to_thread(socket.socket().connect, ('b', 80))", "a blocking socket"),
        ("await loop.run_in_executor(ProcessPoolExecutor(1), int)", "a subprocess"),
    ],
)
def test_job_that_cannot_fit_is_refused(node: TimedNode, source: str, subject: str) -> None:
    assert node.finish(source)["unsupported"].startswith(subject)


def test_blocked_job_is_refused(node: TimedNode) -> None:
    answer = node.finish("""
        import _signal
        def block(): _signal.setitimer(signal.ITIMER_REAL, 0.05, 0.05); os.read(os.pipe()[0], 1)
        await asyncio.to_thread(block)
    """)
    assert answer["unsupported"].startswith("a blocking call")


def test_crash_strikes_inside_a_job(node: TimedNode) -> None:
    answer = node.execute("await asyncio.to_thread(lambda: (os.mkdir('x'), os.mkdir('y')))")
    while "crashed" not in answer:
        answer = node.step("timer", name=min(answer["timers"]), crash=1)
    node.step("restart")
    assert node.evaluate("os.listdir()") == ["x"]
