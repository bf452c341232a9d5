"""Reads the libraries of the benchmark, and installs their releases."""

import fcntl
import os
import re
import shlex
import shutil
import subprocess
import sys
import tomllib
import venv
from dataclasses import dataclass, field
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[2]
CACHE = ROOT / os.environ.get("CARGO_TARGET_DIR", "target") / "async-bugs"
# raftos would encrypt its messages if it found the package `cryptography`.
_VENV = CACHE / "empty-venv"
_PIP = [sys.executable, "-m", "pip", "install", "--quiet", "--disable-pip-version-check"]
_NPM = ["npm", "install", "--ignore-scripts", "--no-audit", "--no-fund", "--loglevel=error"]


@dataclass(frozen=True)
class Library:
    name: str
    glue: str
    packages: list[str]
    current: str
    companions: dict[str, list[str]] = field(default_factory=dict)
    stubs: list[str] = field(default_factory=list)
    note: str = ""

    @property
    def is_python(self) -> bool:
        return self.glue.endswith(".py")

    @property
    def lines(self) -> list[str]:
        return (HERE / "glue" / self.glue).read_text().splitlines()

    @property
    def code_lines(self) -> int:
        """The number of lines of the glue that are neither blank nor only a comment."""
        return sum(not re.fullmatch(r'\s*((#|"""|//).*|/\*.*\*/)?', line) for line in self.lines)


@dataclass(frozen=True)
class Release:
    library: Library
    version: str

    def __str__(self) -> str:
        return f"{self.library.name} {self.version}"

    @property
    def directory(self) -> Path:
        return CACHE / f"{self.library.name}-{self.version}"

    def command(self, program: Path) -> list[str]:
        """Returns the command that runs a program with this release and concord's runtime."""
        if self.library.is_python:
            path = os.pathsep.join([str(self.directory), str(ROOT / "packages/python")])
            return ["env", f"PYTHONPATH={path}", str(_VENV / "bin/python"), str(program)]
        return ["env", f"NODE_PATH={self.directory / 'node_modules'}", "node", str(program)]

    @property
    def node_flags(self) -> list[str]:
        """The flags that make concord run this release."""
        node = shlex.join(self.command(HERE / "glue" / self.library.glue))
        scenario = HERE / f"scenarios/{self.library.name}.toml"
        # The timeout is wall time, and a busy machine must not change a result.
        return ["--node", node, "--scenario", str(scenario), "--node-timeout=120"]

    def install(self) -> None:
        """Installs the release, unless the cache has exactly its packages."""
        CACHE.mkdir(parents=True, exist_ok=True)
        # Drivers that run side by side share the cache.
        with (CACHE / "lock").open("w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            self._install()

    def _install(self) -> None:
        if not _VENV.exists():
            venv.create(_VENV, symlinks=True)
        packages = [package.format(self.version) for package in self.library.packages]
        packages += self.library.companions.get(self.version, [])
        stamp = self.directory / "installed"
        # The installation links to this checkout.
        contents = "\n".join([str(ROOT), *packages])
        if stamp.exists() and stamp.read_text() == contents:
            return
        shutil.rmtree(self.directory, ignore_errors=True)
        self.directory.mkdir(parents=True)
        if self.library.is_python:
            subprocess.run([*_PIP, "--no-deps", "--target", self.directory, *packages], check=True)
        else:
            subprocess.run([*_NPM, "--prefix", self.directory, *packages], check=True)
            modules = self.directory / "node_modules"
            (modules / "concord-check").symlink_to(ROOT / "packages/javascript")
            for stub in self.library.stubs:
                shutil.rmtree(modules / stub)
                (modules / f"{stub}.js").touch()
        stamp.write_text(contents)


def read_libraries() -> dict[str, Library]:
    tables = tomllib.loads((HERE / "libraries.toml").read_text())
    return {name: Library(name, **table) for name, table in tables.items()}
