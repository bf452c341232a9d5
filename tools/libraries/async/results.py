"""The results of the benchmark, and the folder that keeps them."""

import json
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Generic, Literal, TypeVar, get_args

Outcome = Literal["shrunk", "found", "missed"]


@dataclass(frozen=True)
class Search:
    """The search for one listed bug, from one seed."""

    outcome: Outcome
    cpu_seconds: float
    steps_to_find: int | None = None
    length: int | None = None
    error: str | None = None


@dataclass(frozen=True)
class Survey:
    """The simulation of a fixed or current release."""

    max_cpu_seconds: float
    cpu_seconds: float
    walks: int
    undecided: int
    explained: list[str]
    """The names of the bugs that explain findings."""
    unexplained: list[str]


def median(searches: list[Search]) -> Search:
    """Returns the middle search, ordered by outcome and then by time."""

    def rank(search: Search) -> tuple[int, float]:
        return get_args(Outcome).index(search.outcome), search.cpu_seconds

    return sorted(searches, key=rank)[len(searches) // 2]


Result = TypeVar("Result", Search, Survey)


@dataclass(frozen=True)
class Store(Generic[Result]):
    """Keeps each result in a file of its own, so that several drivers can run at once."""

    kind: type[Result]
    folder: Path

    def __contains__(self, name: str) -> bool:
        return self._path(name).exists()

    def __getitem__(self, name: str) -> Result:
        return self.kind(**json.loads(self._path(name).read_text()))

    def __setitem__(self, name: str, result: Result) -> None:
        self.folder.mkdir(parents=True, exist_ok=True)
        partial = self._path(name).with_suffix(".partial")
        partial.write_text(json.dumps(asdict(result)))
        partial.replace(self._path(name))

    def discard(self, name: str) -> None:
        self._path(name).unlink(missing_ok=True)

    def _path(self, name: str) -> Path:
        return self.folder / f"{name}.json"


class Results:
    def __init__(self, folder: Path) -> None:
        self.bugs = Store(Search, folder / "bugs")
        self.fixed = Store(Survey, folder / "fixed")
        self.current = Store(Survey, folder / "current")
