"""Which exceptions are violations, and which are errors of the setup."""

import contextlib
from pathlib import Path

import pytest
from driver import NOTHING_FOUND, VIOLATED, Program, Tools
from test_launch import TEMPLATE, start_after
from timeline import TimedNode

PRELUDE = """
from asyncio import Event, create_task, sleep
async def fail(error=KeyError): raise error
class Service:
    async def join(self): await self.task
    async def stop(self): self.task.cancel(); await self.task
async def main(self):
    try:
        {}
    except KeyError: log.append("caught")
service = Service()
await main(service)
"""


POOL_JOB = "job = __import__('concurrent.futures').futures.ThreadPoolExecutor().submit({}.pop, 1)"


def in_method(body: str) -> str:
    return PRELUDE.format(body.replace("\n", "\n        "))


@pytest.mark.parametrize(
    "body",
    [
        "task = create_task(fail()); await sleep(900); await task",
        "task = create_task(fail()); await sleep(900); await sleep(900); task.result()",
        "for task in [create_task(sleep(900)), create_task(fail())]: await task",
        "for _, task in enumerate([create_task(sleep(900)), create_task(fail())]): await task",
        "self.jobs = {1: create_task(fail())}; await sleep(900); job = self.jobs.pop(1); await job",
        "task = create_task(fail())\ntry: await sleep(900); await task\nfinally: task.cancel()",
        "self.task = create_task(fail()); await sleep(900); await getattr(self, 'task')",
        "self.task = create_task(fail()); await sleep(900); await self.join()",
        "self.task = create_task(fail()); jobs = [self]; await sleep(900)\n"
        "await asyncio.gather(*(job.join() for job in jobs))",
        "task = create_task(fail()); loop = asyncio.get_running_loop()\n"
        "loop.call_later(100, lambda: task.exception() and log.append('caught'))\n"
        "await sleep(900)",
        "job = asyncio.get_running_loop().run_in_executor(None, {}.pop, 1)\n"
        "await sleep(900); await job",
        "task = create_task(fail()); await sleep(900); task.cancel(); await task",
        "async def pages():\n    task = create_task(fail()); yield; await task\n"
        "async for _ in pages(): await sleep(900)",
        "@__import__('contextlib').asynccontextmanager\n"
        "async def background():\n    task = create_task(fail()); yield; await task\n"
        "async with background(): await sleep(900)",
    ],
)
def test_task_that_is_awaited_later_is_handled(program: Program, body: str) -> None:
    answer = TimedNode(program).finish(in_method(body))
    assert answer.get("view") == ["caught"] and answer["replies"]


@pytest.mark.parametrize(
    "body",
    [
        "self.task = create_task(fail())",
        "task = create_task(fail()); await Event().wait()",
        "self.task = create_task(fail())\nwhile True: await sleep(0.001)",
        "self.all = []\nwhile True: self.all.append(create_task(fail())); await Event().wait()",
        "task = create_task(fail()); await sleep(900)\nif log: await task",
        "asyncio.get_running_loop().run_in_executor(None, {}.pop, 1)",
    ],
)
def test_task_that_is_never_awaited_is_an_error(program: Program, body: str) -> None:
    assert TimedNode(program).finish(in_method(body))["error"].startswith("KeyError")


@pytest.mark.parametrize("body", ["create_task(fail())", "t = create_task(fail()); t.cycle = t"])
def test_dropped_task_is_an_error_at_once(program: Program, body: str) -> None:
    assert TimedNode(program).execute(in_method(body))["error"].startswith("KeyError")


@pytest.mark.parametrize(
    ("callback", "is_retrieved"),
    [
        ("check, task", True),
        ("partial(check, job=task)", True),
        ("lambda job=task: job.exception()", True),
        ("lambda *, job=task: check(job)", True),
        ("task.exception", True),
        ("task.done", False),
    ],
)
def test_timer_can_retrieve_its_argument(
    program: Program, callback: str, is_retrieved: bool
) -> None:
    body = f"""from functools import partial
def check(job): job.exception()
task = create_task(fail())
asyncio.get_running_loop().call_later(120, {callback})
await sleep(200)"""
    assert ("error" not in TimedNode(program).finish(in_method(body))) == is_retrieved


@pytest.mark.parametrize(
    ("statement", "is_retrieved"),
    [
        ("async with Owner():", True),
        ("async with aclosing(Owner()):", True),
        ("async with AsyncExitStack() as stack: await stack.enter_async_context(Owner());", True),
        ("async with nullcontext(Owner()):", False),
    ],
)
def test_exit_of_a_context_can_await_a_task(
    program: Program, statement: str, is_retrieved: bool
) -> None:
    body = f"""from contextlib import AsyncExitStack, aclosing, nullcontext
class Owner:
    def __init__(self): self.job = create_task(fail())
    async def __aenter__(self): pass
    async def __aexit__(self, *_): await self.aclose()
    async def aclose(self): await asyncio.gather(self.job, return_exceptions=True)
{statement} await sleep(200)"""
    assert ("error" not in TimedNode(program).finish(in_method(body))) == is_retrieved


SERVER = """
from asyncio import *
loop = get_running_loop()
async def fail(): raise KeyError
async def tick():
    while True: await sleep(20)
class Server:
    def stop(self): self.ended.set(); self.stopping = True
    def interrupt(self): self.stop()
    def request(self): {request}
    async def main(self):
        self.ended = Event()
        self.stopping = False
        loop.add_signal_handler(2, self.interrupt)
        self.job = create_task(fail())
        try:
            {wait}
        finally:
            self.stop()
            self.job.cancel()
            await gather(self.job, return_exceptions=True)
server = Server()
server.runner = create_task(server.main())
loop.call_later(200, server.request)
"""
EVENT = "await self.ended.wait()"
POLLING = "while not self.stopping: await sleep(20)"


def serve(program: Program, folder: Path, wait: str, request: str = "pass") -> str:
    """Returns the error of a server that awaits its failed task after `wait`."""
    (folder / "served.py").write_text(SERVER.format(wait=wait, request=request))
    answer = TimedNode(program).finish(f"sys.path.append('{folder}'); import served")
    assert "unsupported" not in answer
    return str(answer.get("error", ""))


@pytest.mark.parametrize(
    "wait",
    [
        EVENT,
        POLLING,
        "while not self.ended.is_set(): await sleep(20)",
        "end = loop.create_future(); loop.add_signal_handler(15, end.set_result, 0); await end",
        "await Future()",
        "await Event().wait()",
        "await sleep(float('inf'))",
        "tcp = await start_server(print, '0.0.0.0', 1)\n            await tcp.serve_forever()",
        "await tick()",
        "await create_task(tick())",
    ],
)
def test_await_after_shutdown_excuses_no_failure(
    program: Program, tmp_path: Path, wait: str
) -> None:
    assert "keeps the failed task" in serve(program, tmp_path, wait)


@pytest.mark.parametrize(
    ("wait", "action"),
    [
        (EVENT, "self.ended.set()"),
        (EVENT, "self.stop()"),
        (EVENT, "alias = self.ended; alias.set()"),
        (EVENT, "self.runner.cancel()"),
        (POLLING, "self.stopping = True"),
        (POLLING + "; self.stopping = 'late' in vars(self)", "self.late = 1"),
        ("end = self.other = Future(); await end", "self.other.set_result(0)"),
        ("loop.call_later(200, current_task().cancel); await Future()", "pass"),
        ("while True: await sleep(200); break", "pass"),
        ("await wait([create_task(Event().wait())], timeout=200)", "pass"),
    ],
)
def test_await_after_a_wait_that_can_end_is_handled(
    program: Program, tmp_path: Path, wait: str, action: str
) -> None:
    assert serve(program, tmp_path, wait, action) == ""


POOL = """
async def fail(): raise KeyError
class Pool:
    async def collect(self): return await self.jobs.pop(1)
    async def stop(self): await self.task
    async def serve(self, reader, writer): await self.collect()
pool = Pool()
pool.task = asyncio.create_task(fail())
pool.jobs = {{1: pool.task}}
async def call(self, body):
    {}
sys.modules["__main__"].Interpreter.call = call
"""


@pytest.mark.parametrize(
    "body",
    [
        "await pool.collect()",
        "if body: await pool.stop()",
        "await getattr(pool, body)()",
        "return pool.jobs[body % len(pool.jobs)].result()",
        "if body: return pool.task.cancel()\n    await pool.task",
        "pass\nawait asyncio.start_server(pool.serve, host.address, 1)",
    ],
)
def test_task_that_a_later_request_can_await_is_handled(program: Program, body: str) -> None:
    assert TimedNode(program).finish(POOL.format(body)).get("timers") == {}


@pytest.mark.parametrize(
    "body",
    [
        "return [len(pool.jobs), pool.task.done(), pool.task is None, body in pool.jobs]",
        "return sorted(pool.jobs)",
        "pool.jobs[body] = None; await asyncio.sleep(1)",
    ],
)
def test_task_that_no_request_awaits_is_reported_as_kept(program: Program, body: str) -> None:
    assert "keeps the failed task" in TimedNode(program).finish(POOL.format(body))["error"]


HOLDER = """
import collections, functools, types, weakref
async def fail(): raise KeyError
task = asyncio.create_task(fail())
def logged(function):
    @functools.wraps(function)
    async def wrapper(*arguments): return await function(*arguments)
    return wrapper
class Base:
    __slots__ = ("slot",)
    shared = [task]
class Holder(Base):
    def __init__(self): self.slot = self._job = task
    @property
    def job(self): return self._job
    def __await__(self): return self._job.__await__()
    def __getitem__(self, key): return self._job
    @classmethod
    async def join_shared(cls): await cls.shared[0]
    @logged
    async def join(self): await self._job
holder = {}
async def call(self, body):
    {}
sys.modules["__main__"].Interpreter.call = call
"""
NESTED = "functools.reduce(lambda inner, _: types.SimpleNamespace(inner=inner), range(9), task)"


@pytest.mark.parametrize(
    ("holder", "body"),
    [
        (NESTED, "await holder" + ".inner" * 9),
        ("[[[[[[[[task]]]]]]]]", "await holder" + "[0]" * 8),
        ("Holder()", "await holder.slot"),
        ("Holder()", "await holder.shared[0]"),
        ("Holder()", "await holder.job"),
        ("Holder()", "await holder"),
        ("Holder()", "await holder[body]"),
        ("Holder()", "await holder.join()"),
        ("None", "await Holder.join_shared()"),
        ("collections.UserDict(job=task)", "await holder[body]"),
        ("weakref.WeakValueDictionary(job=task)", "await holder[body]"),
        ("asyncio.Future(); holder.set_result(task)", "await (await holder)"),
        (
            "sys.modules['jobs'] = types.SimpleNamespace(job=task)",
            "from jobs import job; await job",
        ),
    ],
)
def test_indirect_await_of_a_later_request_is_found(
    program: Program, holder: str, body: str
) -> None:
    node = TimedNode(program)
    assert "error" not in node.finish(HOLDER.format(holder, body))
    assert node.notes == ["deferred KeyError"]


def test_cyclic_data_ends_the_search_for_an_await(program: Program) -> None:
    code = HOLDER.format("types.SimpleNamespace(); holder.next = [holder]", "await holder.next[0]")
    assert "keeps the failed task" in TimedNode(program).finish(code)["error"]


@pytest.mark.parametrize(
    ("wait", "notes"),
    [
        ("await sleep(30)", ["handled KeyError"]),
        ("await sleep(900)", ["deferred KeyError", "handled KeyError"]),
        (
            "await asyncio.wait([task, create_task(sleep(900))])",
            ["deferred KeyError", "handled KeyError"],
        ),
        ("await asyncio.Queue().get()", ["deferred KeyError"]),
        ("self.task = task; await asyncio.Queue().get(); await self.stop()", ["deferred KeyError"]),
        (
            "await asyncio.gather(task, Event().wait(), return_exceptions=True)",
            ["deferred KeyError"],
        ),
    ],
)
def test_excused_exception_is_deferred_until_it_is_handled(
    program: Program, wait: str, notes: list[str]
) -> None:
    node = TimedNode(program)
    answer = node.finish(in_method(f"task = create_task(fail()); {wait}; await task"))
    assert "error" not in answer
    assert node.notes == notes


@pytest.mark.parametrize(
    ("body", "notes"),
    [
        ("task = create_task(fail()); await sleep(0); task.cancel()", ["deferred KeyError"]),
        ("task = create_task(fail()); await sleep(1); task.cancel()", ["deferred KeyError"]),
        (
            "task = create_task(fail()); await sleep(1); task.cancel(); await task",
            ["handled KeyError"],
        ),
        (
            "tasks = [create_task(fail()), asyncio.Future()]\n"
            "await asyncio.wait(tasks, return_when='FIRST_EXCEPTION')",
            [],
        ),
        (f"{POOL_JOB}; await sleep(1)", ["deferred KeyError"]),
        (f"{POOL_JOB}; await sleep(1); job.result()", ["deferred KeyError", "handled KeyError"]),
        (f"{POOL_JOB}; job.add_done_callback(type(job).exception); await sleep(1)", []),
        ("await asyncio.to_thread({}.pop, 1)", []),
    ],
)
def test_exception_that_asyncio_never_reports_is_deferred(
    program: Program, body: str, notes: list[str]
) -> None:
    node = TimedNode(program)
    assert "error" not in node.finish(in_method(body))
    assert node.notes == notes


def test_tasks_that_fail_on_one_line_differ_by_their_creation(program: Program) -> None:
    body = "first = create_task(fail())\nsecond = create_task(fail())\n"
    answer = TimedNode(program).finish(
        in_method(body + "await sleep(1); first.cancel(); second.cancel()")
    )
    assert len(set(answer["deferred"])) == 2


def test_exception_behind_an_endless_wait_is_no_fix(tools: Tools) -> None:
    keys = {"nodes": 1, "calls": [["submit", "collect"]], "converges": False}
    tools.simulate("jobs.py --forget", keys, "--out=found", code=VIOLATED)
    for flag, code in ("--collect", 0), ("--wait", NOTHING_FOUND):
        # A rerun takes at least these walks. Further ones depend on its spare time.
        report = tools.simulate(f"jobs.py {flag}", keys, "--walks=4", code=NOTHING_FOUND)
        omission = "not checked: no walk has handled the exception KeyError at jobs.py"
        assert (omission in report) == (code != 0)
        options = tools.options(f"jobs.py {flag}", keys)
        report = tools.run(tools.concord, "rerun", *options, "found", "--expect=holds", code=code)
        assert ("no execution has handled the exception KeyError" in report) == (code != 0)


def test_probing_start_follows_the_rules_of_walks(tools: Tools) -> None:
    source = "async def fail(): raise KeyError\nkept = asyncio.get_event_loop().create_task(fail())"
    with contextlib.closing(Program(tools, "-c", TEMPLATE.format(source))) as program:
        assert "error" not in program.ask(node=0, nodes=1, inputs=[])


@pytest.mark.parametrize(
    ("logger", "is_caught"),
    [
        ("asyncio.get_running_loop().set_exception_handler(lambda *_: None)", False),
        ("task.add_done_callback(lambda task: task.exception())", False),
        ("task.add_done_callback(report)", False),
        ("task.add_done_callback(report); await catch()", True),
    ],
)
def test_only_a_task_catches_an_assertion(program: Program, logger: str, is_caught: bool) -> None:
    answer = TimedNode(program).execute(f"""
        async def fail(): assert False
        async def catch():
            try: await task
            except Exception: pass
        def report(task):
            try: task.result()
            except Exception: pass
        task = asyncio.create_task(fail())
        {logger}
    """)
    assert ("view" if is_caught else "assertion") in answer


def test_tolerated_exception_of_a_call_is_an_unknown_outcome(program: Program) -> None:
    reply = TimedNode(program).evaluate("raise Tolerated('busy')")
    assert reply == {"type": "error", "code": 13, "text": "Tolerated: busy"}


def test_missing_module_is_an_error_of_the_setup(tools: Tools) -> None:
    text = start_after(tools, "import absent")["unsupported"]
    assert "No module named 'absent'" in text and "install it" in text


@pytest.mark.parametrize(
    ("module", "has_crashed", "field"),
    [
        ("import absent", True, "unsupported"),
        ("def", False, "unsupported"),
        ("int('')", False, "unsupported"),
        ("int('')", True, "error"),
        ("assert False", False, "assertion"),
    ],
)
def test_failed_import_of_a_node_is_classified(
    program: Program, module: str, has_crashed: bool, field: str
) -> None:
    node = TimedNode(program)
    if has_crashed:
        node.step("restart")
    assert field in node.execute(f"""
        with open("late.py", "w") as file: file.write({module!r})
        sys.path.append(os.getcwd())
        import late
    """)
