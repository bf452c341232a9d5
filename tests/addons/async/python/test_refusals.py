"""Whatever would escape from the simulation ends the check.

Each case would be harmless if it did escape, and would reach only the test's own files and sockets.
"""

import pytest
from driver import Node

OUTSIDE = "writing '../outside' outside the node's directory"
PARENT = "os.open('..', os.O_RDONLY)"
REFUSALS = {
    "threading.Thread(target=int).start()": "a thread",
    "import _thread; _thread.start_new_thread(int, ())": "a thread",
    "threading.Event().wait(1)": "waiting for a thread",
    "subprocess.run(['true'])": "a subprocess",
    "os.system('true')": "a subprocess",
    "os.fork() or os._exit(0)": "a subprocess",
    "await asyncio.create_subprocess_exec('true')": "a subprocess",
    "os.execvp('true', ['true'])": "os.exec",
    "import _socket; _socket.gethostbyname('127.0.0.1')": "a real name lookup",
    "import _socket; _socket.socket()": "a real socket",
    "socket.socket(socket.AF_UNIX)": "a socket of the family AF_UNIX",
    "socket.socket(type=socket.SOCK_RAW)": "a socket of the type SOCK_RAW",
    "socket.socket().makefile()": "socket.makefile",
    "await asyncio.start_unix_server(print, 'socket')": "a Unix socket",
    "s = socket.create_server(('localhost', 0)); socket.create_connection(s.getsockname())": (
        "a blocking socket.connect"
    ),
    "socket.getaddrinfo('c', 0, flags=socket.AI_NUMERICHOST)": "the host 'c'",
    "socket.socket().bind(('127.1.0.3', 0))": "the host '127.1.0.3'",
    "socket.create_server(('localhost', 0)).accept()": "a blocking socket.accept",
    "socket.socket(type=socket.SOCK_DGRAM).recv(1)": "a blocking socket.recv",
    "select.select([], [], [], 1)": "a blocking select",
    "select.poll().poll(1)": "a blocking poll",
    "ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).wrap_bio(ssl.MemoryBIO(), ssl.MemoryBIO())": "TLS",
    "time.sleep(0.001)": "time.sleep",
    "open('/dev/urandom')": "reading /dev/urandom",
    "input()": "reading standard input",
    "signal.alarm(100)": "signal.alarm",
    "signal.raise_signal(signal.SIGCHLD)": "signal.raise_signal",
    "signal.pthread_kill(threading.get_ident(), 0)": "sending a signal",
    "open('../outside', 'w')": OUTSIDE,
    "os.mkdir('../outside')": OUTSIDE,
    "os.symlink('..', 'up'); open('up/x', 'w')": "writing 'up/x' outside the node's directory",
    f"os.open('outside', os.O_CREAT, dir_fd={PARENT})": OUTSIDE,
    f"os.mkdir('outside', dir_fd={PARENT})": OUTSIDE,
    f"os.remove('outside', dir_fd={PARENT})": OUTSIDE,
    f"os.mkfifo('outside', dir_fd={PARENT})": OUTSIDE,
    f"os.utime('outside', dir_fd={PARENT})": OUTSIDE,
    f"os.mkdir('x'); os.rename('x', 'outside', dst_dir_fd={PARENT})": OUTSIDE,
    f"os.utime({PARENT})": "writing '..' outside the node's directory",
    "os.mkfifo('../outside')": OUTSIDE,
    "os.mknod('../outside')": OUTSIDE,
    "import sqlite3; sqlite3.connect('file:%2E./outside?mode=rwc', uri=True)": OUTSIDE,
    "import sqlite3; sqlite3.connect('').execute(\"ATTACH '../outside' AS o\")": OUTSIDE,
    "import sqlite3; sqlite3.Connection('').execute('VACUUM INTO ?', ['../outside'])": OUTSIDE,
    "import sqlite3; sqlite3.connect('').execute('ATTACH ? AS o', ['../outside'])": (
        "ATTACH with a computed file name"
    ),
    "os.chdir('..')": "changing the working directory",
    "asyncio.run(asyncio.sleep(0))": "asyncio.run",
    "asyncio.new_event_loop().run_until_complete(asyncio.sleep(0))": "running an event loop",
    "asyncio.get_running_loop().stop()": "stopping the event loop",
}


@pytest.mark.parametrize("source", REFUSALS)
def test_escape_is_refused_by_name_even_if_caught(node: Node, source: str) -> None:
    answer = node.execute(f"try:\n  {source}\nexcept BaseException:\n  pass")
    subject, *frames = answer["unsupported"].splitlines()
    assert subject.startswith(f"{REFUSALS[source]} cannot be simulated")
    assert frames[0] == "  at <module> (call.py:2)" and len(frames) == 2


def test_harmless_calls_are_allowed(node: Node) -> None:
    answer = node.execute("""
        signal.signal(signal.SIGTERM, print)
        asyncio.get_running_loop().add_signal_handler(signal.SIGINT, print)
        time.sleep(0)
        select.poll().poll(0)
        with threading.Lock(), open(os.devnull, "w") as null:
            print("discarded", file=null)
        print("printed")
        import sqlite3
        sqlite3.connect("file:../name?mode=memory", uri=True)
        database = sqlite3.connect("file:inside", uri=True)
        database.executescript("VACUUM; VACUUM INTO 'copy'; ATTACH 'copy' AS copy")
    """)
    assert answer["replies"] == [[0, None]]


def test_writes_through_a_descriptor_of_an_inner_directory_are_allowed(node: Node) -> None:
    node.execute("""
        import shutil
        os.mkdir("inner")
        inner = os.open("inner", os.O_RDONLY)
        os.utime(os.open("../created", os.O_CREAT, dir_fd=inner))
        os.rename("../created", "../renamed", src_dir_fd=inner, dst_dir_fd=inner)
        os.symlink("../../outside", "link", dir_fd=inner)
        shutil.rmtree("inner")
    """)
    assert node.evaluate("os.listdir()") == ["renamed"]


def test_task_that_never_yields_is_refused(node: Node) -> None:
    # The signals of the watchdog arrive at once, in place of seconds of spinning.
    answer = node.execute("""
        import _signal
        assert _signal.getitimer(signal.ITIMER_VIRTUAL)[1] > 0
        _signal.setitimer(signal.ITIMER_VIRTUAL, 0.001, 0.001)
        while True: pass
    """)
    assert "without waiting cannot be simulated" in answer["unsupported"]


def test_blocked_task_is_refused(node: Node) -> None:
    answer = node.execute("""
        import _signal
        assert _signal.getitimer(signal.ITIMER_REAL)[1] > 0
        _signal.setitimer(signal.ITIMER_REAL, 0.05, 0.05)
        os.read(os.pipe()[0], 1)
    """)
    assert answer["unsupported"].startswith("a blocking call cannot be simulated")
