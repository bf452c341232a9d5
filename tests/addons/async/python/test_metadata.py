"""The times of files, and the order of directories."""

import pytest
from driver import Node, Program

EPOCH = 1_704_067_200
PRELUDE = """
import pathlib, shutil, sqlite3
file = open("f", "wb", buffering=0)
file.write(b"old")
db = sqlite3.connect("db")
os.sync()
"""


def node_with_files(program: Program, power_loss: bool = False) -> Node:
    """Returns a node whose files are five seconds old."""
    node = Node(program, machine={"max_lateness": 0, "power_loss": power_loss})
    node.evaluate(PRELUDE)
    node.time = 5000
    return node


@pytest.mark.parametrize(
    ("change", "path", "seconds"),
    [
        ("file.write(b'x')", "f", 5),
        ("file.write(b'x')", ".", 0),
        ("file.write(b'x'); file.close()", "f", 5),
        ("file.write(b'x'); del file", "f", 5),
        ("file.write(b'x'); os.close(file.fileno())", "f", 5),
        ("file.write(b'x'); os.dup2(2, file.fileno())", "f", 5),
        (f"file.write(b'x'); os.utime('f', (0, {EPOCH + 2}))", "f", 2),
        ("os.ftruncate(file.fileno(), 1)", "f", 5),
        ("pathlib.Path('f').touch()", "f", 5),
        (f"os.utime('f', (0, {EPOCH + 2}))", "f", 2),
        ("open('f', 'a').close(); os.rename('f', 'g'); shutil.copy2('g', 'h')", "h", 0),
        ("os.remove('f')", ".", 5),
        ("os.mkdir('d'); open('d/f', 'w'); os.rename('d', 'e')", "e/f", 5),
        ("_ = db.execute('CREATE TABLE t (x)')", "db", 5),
    ],
)
def test_file_keeps_the_date_of_its_last_change(
    program: Program, change: str, path: str, seconds: int
) -> None:
    node = node_with_files(program)
    node.evaluate(change)
    node.time = 9000
    node.step("restart")
    assert node.evaluate(f"os.path.getmtime({path!r})") == EPOCH + seconds


@pytest.mark.parametrize("seed", range(3))
def test_file_times_survive_a_power_loss_inside_a_step(program: Program, seed: int) -> None:
    node = node_with_files(program, power_loss=True)
    assert "crashed" in node.execute("open('f', 'w'); os.mkdir('d')", crash=1)
    node.time = 9000
    node.step("restart", power_loss=True, seed=seed)
    assert node.evaluate("os.path.getmtime('f')") == EPOCH + 5


@pytest.mark.parametrize("seed", range(2))
def test_atime_and_ctime_follow_status_changes_and_survive(program: Program, seed: int) -> None:
    node = node_with_files(program, power_loss=True)
    node.evaluate("for name in 'abcde': open(name, 'w').close(); shutil.copystat('f', name)")
    node.time = 7000
    source = f"""
        pathlib.Path("a").rename("moved"); os.link(src="b", dst="link"); shutil.copy2("f", "copy")
        os.utime("c", ({EPOCH + 1}, {EPOCH + 2})); open("c").read(); os.chmod("c", 0o600)
        os.remove("d"); open("d", "w").close(); os.fchmod(file.fileno(), 0o600)
        os.sync(); os.remove("e")
    """
    node.execute(source)
    node.time = 9000
    node.step("restart", power_loss=True, seed=seed)
    times = node.evaluate(f"{{n: [t - {EPOCH} for t in os.stat(n)[7:]] for n in os.listdir()}}")
    assert times.pop("e", None) == (None if seed == 0 else [0, 0, 5])
    changed = {name: [0, 0, 7] for name in ("moved", "b", "link", "copy", "f")}
    assert times == {**changed, "c": [1, 2, 7], "d": [7, 7, 7], "db": [0, 0, 0]}


def test_every_status_has_the_nodes_date(program: Program) -> None:
    source = """
        os.remove("db"); file.write(b"x")
        [entry] = os.scandir()
        for s in os.lstat("f"), os.fstat(file.fileno()), pathlib.Path("f").stat(), entry.stat():
            log += [s.st_atime, s.st_ctime_ns / 1e9, s[8]]
    """
    assert set(node_with_files(program).execute(source, date=7000)["view"]) == {EPOCH + 7}


def test_order_of_a_directory_depends_only_on_its_names(program: Program) -> None:
    source = """
        for name in "abcd": os.makedirs("top/" + name)
        log += [os.listdir("top"), next(os.walk("top"))[1]]
        shutil.rmtree("top")
    """
    assert node_with_files(program).execute(source)["view"] == [list("cbda")] * 2
