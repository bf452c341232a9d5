"""Installs the built packages as a user would: outside the checkout, and without Cargo."""

import os
import shutil
import sys
from pathlib import Path

import pytest
from project import Project

ABSENT = ["cargo", "concord"]
# The seeded bugs must not annotate the run that tests them.
HIDDEN = ("CARGO", "CONCORD", "GITHUB_", "PYTHON")


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--release", type=Path, help="the folder that packages/release.py wrote")


@pytest.fixture(scope="session")
def release(pytestconfig: pytest.Config) -> Path:
    folder: Path | None = pytestconfig.getoption("release")
    assert folder is not None, "name the folder of the built packages with --release"
    return folder.resolve()


@pytest.fixture
def project(tmp_path: Path) -> Project:
    """An empty project, whose path needs quotes and whose PATH has no Cargo and no concord."""
    return new_project(tmp_path / "my app's ünit")


@pytest.fixture(scope="session")
def wheel(release: Path, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The folder with the programs of a virtual environment that has the wheel and pytest."""
    project = new_project(tmp_path_factory.mktemp("wheel") / "environment")
    project.run(sys.executable, "-m", "venv", ".")
    programs = project.folder / ("Scripts" if os.name == "nt" else "bin")
    [file] = release.glob("*.whl")
    pip: list[str | Path] = [programs / "python", "-m", "pip", "install"]
    project.run(*pip, "--no-index", file)
    project.run(*pip, f"pytest=={pytest.__version__}")
    return programs


@pytest.fixture(scope="session")
def npm_project(release: Path, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A folder in which npm has installed the packages. Copying it is faster than installing."""
    project = new_project(tmp_path_factory.mktemp("npm") / "my app's ünit")
    project.write("package.json", '{"name": "app"}')
    offline = ["--offline", "--no-audit", "--no-fund"]
    project.run("npm", "install", "--save-dev", *offline, *release.glob("*.tgz"))
    # The lock file must be complete, although the packages of the other platforms are missing.
    project.run("npm", "ci", *offline)
    return project.folder


def new_project(folder: Path) -> Project:
    folder.mkdir()
    paths = os.environ["PATH"].split(os.pathsep)
    paths = [it for it in paths if not any(shutil.which(name, path=it) for name in ABSENT)]
    environment = {key: value for key, value in os.environ.items() if not key.startswith(HIDDEN)}
    return Project(folder, {**environment, "PATH": os.pathsep.join(paths), "PYTHONUTF8": "1"})
