"""Calls, timers, clocks and failures."""

import pytest
from driver import Node, Program


def test_host_describes_the_node(program: Program) -> None:
    fields = (
        "[host.node, host.nodes, host.peers, host.address, host.addresses, socket.gethostname()]"
    )
    addresses = ["127.1.0.1", "127.1.0.2"]
    assert Node(program, index=1).evaluate(fields) == [1, 2, [0], "127.1.0.2", addresses, "b"]


def test_call_returns_after_its_timer(node: Node) -> None:
    waiting = node.execute("await asyncio.sleep(1.5, 'done')")
    assert waiting["replies"] == [] and waiting["timers"] == {"call:1": 1500}
    node.time = 1000
    assert node.execute("0")["timers"] == {"call:1": 1500}
    # Under drift, a timer fires before the node's clock has reached its deadline.
    fired = node.step("timer", name="call:1")
    assert fired["replies"] == [[0, "done"]] and fired["timers"] == {}
    assert node.evaluate("time.time()") == 1_704_067_201.5


def test_timers_are_named_after_user_code(node: Node) -> None:
    answer = node.execute("""
        async def sleep(): await asyncio.sleep(1)
        async def _heartbeat(): await sleep()
        async def élection(): await asyncio.wait_for(asyncio.Event().wait(), 2)
        def retry(): pass
        asyncio.get_running_loop().call_later(3, retry)
        tasks = asyncio.gather(_heartbeat(), élection(), asyncio.sleep(4))
    """)
    expected = {"retry:1": 3000, "heartbeat:2": 1000, "_lection:3": 2000, "timeout:4": 4000}
    assert answer["timers"] == expected


def test_all_due_timers_run_in_the_order_of_their_deadlines(node: Node) -> None:
    node.execute("for n in 2, 1, 3: asyncio.get_running_loop().call_later(n, log.append, n)")
    answer = node.step("timer", name="call:1")
    assert answer["view"] == [1, 2] and answer["timers"] == {"call:3": 3000}


def test_extreme_and_cancelled_delays_set_no_timer(node: Node) -> None:
    answer = node.execute("""
        loop = asyncio.get_running_loop()
        for delay in "0", "-1", "inf", "4e8":
            loop.call_later(float(delay), log.append, delay)
        loop.call_later(1, print).cancel()
    """)
    assert answer["view"] == ["-1", "0"] and answer["timers"] == {}


def test_timer_fires_after_years(node: Node) -> None:
    node.execute("await asyncio.sleep(3e8)")
    assert node.step("timer", name="call:1")["replies"] == [[0, None]]


@pytest.mark.parametrize(
    ("clock", "value"),
    [
        ("time.time()", 1_704_067_202),
        ("time.time_ns()", 1_704_067_202 * 10**9),
        ("time.clock_gettime(time.CLOCK_REALTIME)", 1_704_067_202),
        ("time.clock_gettime(time.CLOCK_MONOTONIC)", 100_002),
        ("monotonic()", 100_002),
        ("time.perf_counter()", 100_002),
        ("type('Class', (), {'clock': time.monotonic})().clock()", 100_002),
        ("asyncio.get_running_loop().time()", 100_002),
        ("time.process_time()", 2),
        ("time.strftime('%F %T')", "2024-01-01 00:00:02"),
        ("time.gmtime().tm_sec", 2),
        ("str(datetime.datetime.now())", "2024-01-01 00:00:02"),
        ("str(datetime.datetime.now(datetime.timezone.utc))", "2024-01-01 00:00:02+00:00"),
        ("str(datetime.datetime.utcnow())", "2024-01-01 00:00:02"),
        ("str(datetime.datetime.today())", "2024-01-01 00:00:02"),
        ("str(datetime.date.today())", "2024-01-01"),
    ],
)
def test_clock_shows_the_time_of_the_input(node: Node, clock: str, value: object) -> None:
    assert node.evaluate(clock, time=2000) == value


def test_failed_task_is_an_error_with_the_users_frames(node: Node) -> None:
    answer = node.execute("""
        def parse(): asyncio.Queue().get_nowait()
        async def worker(): parse()
        task = asyncio.create_task(worker())
    """)
    *lines, advice = answer["error"].splitlines()
    assert lines == ["QueueEmpty: ", "  at parse (call.py:1)", "  at worker (call.py:2)"]
    assert "`tolerate`" in advice
    assert node.execute("0") == answer


@pytest.mark.parametrize(
    ("source", "field", "text"),
    [
        ("assert False, 'no'", "assertion", "AssertionError: no"),
        ("asyncio.get_running_loop().call_soon(int, 'x').cancelled()", "error", "ValueError"),
        ("kept = asyncio.gather(asyncio.wait([]))", "error", "ValueError"),
        ("sys.exit(3)", "error", "SystemExit: 3"),
        ("os._exit(3)", "error", "the node's process exited"),
        ("raise KeyError(object())", "error", "KeyError: <object object>\n"),
        (
            "open(os.path.abspath('x'))",
            "error",
            "FileNotFoundError: [Errno 2] No such file or directory: './x'",
        ),
        ("{1}", "error", "TypeError: not JSON data: the reply is"),
        ("log.append(b'')", "error", "TypeError: not JSON data: view[0] is"),
        ("host.send(2, 0)", "error", "ValueError: unknown recipient 2"),
        ("while True: await asyncio.sleep(0)", "unsupported", "busy waiting in `call`"),
    ],
)
def test_failure_ends_the_step(node: Node, source: str, field: str, text: str) -> None:
    assert node.execute(source)[field].startswith(text)


def test_task_group_reports_the_failure_of_its_member(node: Node) -> None:
    if node.evaluate("sys.version_info < (3, 11)"):
        pytest.skip("task groups need Python 3.11")
    answer = node.execute("""
        async def member(): assert False
        async with asyncio.TaskGroup() as group: group.create_task(member())
    """)
    assert answer == {"assertion": "AssertionError: \n  at member (call.py:1)"}


@pytest.mark.parametrize(
    ("waiter", "is_caught"),
    [
        ("await members(fail())", True),
        ("await members(members(fail()), asyncio.Future())", True),
        ("await asyncio.create_task(members(fail()))", True),
        ("await asyncio.gather(members(fail()), return_exceptions=True)", False),
        ("await members(asyncio.wait([asyncio.create_task(fail())]))", False),
    ],
)
def test_task_group_passes_an_assertion_on(node: Node, waiter: str, is_caught: bool) -> None:
    if node.evaluate("sys.version_info < (3, 11)"):
        pytest.skip("task groups need Python 3.11")
    answer = node.execute(f"""
        async def fail(): assert False
        async def wait(awaitable): await awaitable
        async def members(*awaitables):
            async with asyncio.TaskGroup() as group:
                for it in awaitables: group.create_task(wait(it))
        try: {waiter}
        except* AssertionError: log.append("caught")
    """)
    assert (answer.get("view"), "assertion" in answer) == (
        (["caught"], False) if is_caught else (None, True)
    )


def test_task_group_of_a_library_takes_over_an_assertion(node: Node) -> None:
    answer = node.execute("""
        async def fail(): assert False
        class TaskGroup:
            def on_done(self, task): log.append(type(task.exception()).__name__)
        asyncio.create_task(fail()).add_done_callback(TaskGroup().on_done)
    """)
    assert answer.get("view") == ["AssertionError"]


def test_handled_and_tolerated_failures_are_no_errors(node: Node) -> None:
    answer = node.execute("""
        async def fail(error): raise error
        tolerated = asyncio.create_task(fail(Tolerated()))
        await asyncio.gather(fail(KeyError()), return_exceptions=True)
    """)
    assert answer["replies"] == [[0, None]]
    assert "tasks may fail with Tolerated" in node.started["restrictions"]


@pytest.mark.parametrize(
    ("waiter", "is_handled"),
    [
        ("await asyncio.gather(*tasks, return_exceptions=True)", True),
        ("await asyncio.wait(tasks); tasks[0].exception()", True),
        ("await asyncio.wait(tasks)", False),
        ("await asyncio.wait(tasks[:1] + [asyncio.Future()], timeout=1)", False),
        ("for it in asyncio.as_completed(tasks[:1]): await tasks[1]; await swallow(it)", True),
        ("for it in asyncio.as_completed(tasks[:1]): await tasks[1]; it.close()", False),
    ],
)
def test_failure_is_judged_when_its_waiter_ends(node: Node, waiter: str, is_handled: bool) -> None:
    waiting = node.execute(f"""
        async def fail(): raise KeyError
        async def swallow(it): await asyncio.gather(it, return_exceptions=True)
        tasks = [asyncio.create_task(it) for it in (fail(), asyncio.sleep(1))]
        {waiter}
    """)
    answer = node.step("timer", name=min(waiting["timers"]))
    assert answer.get("error", "").startswith("KeyError") != is_handled


@pytest.mark.parametrize(
    "waiter",
    [
        "await asyncio.gather(late(), asyncio.Future(), return_exceptions=True)",
        "await asyncio.gather(late(), return_exceptions=True)",
        "await asyncio.wait([asyncio.create_task(late()), asyncio.Future()])",
        "await asyncio.gather(fail(), late())",
        "asyncio.shield(late()).cancel()",
    ],
)
def test_waiter_does_not_hide_an_assertion(node: Node, waiter: str) -> None:
    node.execute(f"""
        async def fail(): raise Tolerated
        async def late(): await asyncio.sleep(1); assert False
        {waiter}
    """)
    assert "assertion" in node.step("timer", name="late:1")


@pytest.mark.parametrize("waiter", ["wait_for(fail(), 5)", "create_task(fail())", "gather(fail())"])
def test_assertion_that_its_waiter_catches_is_handled(node: Node, waiter: str) -> None:
    answer = node.execute(f"""
        async def fail(): assert False
        try: await asyncio.{waiter}
        except AssertionError: log.append("caught")
    """)
    assert answer.get("view") == ["caught"]


def test_invariants_are_listed_and_checked(program: Program, node: Node) -> None:
    assert node.started["invariants"] == ["short"]
    assert node.started["history_invariants"] == ["no_calls"]
    assert program.ask(nodes=1, invariant="short", views=[[]]) == {"holds": True}
    assert program.ask(nodes=1, invariant="short", views=[[1, 2]])["why"] == "too long"
    assert program.ask(nodes=1, invariant="no_calls", views=[[]], calls=[{}]) == {"holds": False}


def test_ops_are_listed_even_without_a_call_method(node: Node) -> None:
    source = "app = sys.modules['__main__'].Interpreter; app.ops = lambda _: [1]; del app.call"
    assert node.execute(source)["ops"] == [1]


def test_skipped_view_is_not_read(program: Program, node: Node) -> None:
    call = {"type": "call", "id": 0, "body": "log.append(b'not JSON')", "time": 0}
    answer = program.ask(node=0, nodes=2, instance=0, resume=True, inputs=[call], skip=["view"])
    assert answer["instance"] == 0 and "view" not in answer


def test_answer_to_several_inputs_has_the_outputs_of_the_last(program: Program) -> None:
    inputs = [
        {"type": "call", "id": 0, "body": "os.mkdir('saved')", "time": 0},
        {"type": "restart", "time": 0},
        {"type": "call", "id": 1, "body": "host.send(1, 0)", "time": 0},
        {"type": "call", "id": 2, "body": "[host.incarnation, *os.listdir()]", "time": 0},
    ]
    answer = program.ask(node=0, nodes=2, inputs=inputs)
    assert answer["replies"] == [[2, [1, "saved"]]] and answer["sends"] == []
