"""A node with the protocol's `machine`, whose timers fire at their deadlines."""

from driver import Json, Node, Program


class TimedNode(Node):
    def __init__(self, program: Program, seed: int = 1, max_lateness: float = 0) -> None:
        machine = {"max_lateness": max_lateness, "power_loss": False}
        super().__init__(program, seed=seed, machine=machine)
        self._deadlines: dict[str, float] = {}
        # The fields `deferred` and `handled` so far, each with the class of its exception.
        self.notes: list[str] = []

    def step(self, kind: str, **fields: object) -> Json:
        answer = super().step(kind, **fields)
        for field in "deferred", "handled":
            self.notes += [f"{field} {text.split()[0]}" for text in answer.get(field, ())]
        self._deadlines = {
            name: self._deadlines.get(name, self.time + duration)
            for name, duration in answer.get("timers", {}).items()
        }
        return answer

    def fire(self) -> Json:
        """Fires the next timer."""
        name = min(self._deadlines, key=self._deadlines.__getitem__)
        self.time = self._deadlines[name]
        return self.step("timer", name=name)

    def finish(self, source: str) -> Json:
        """Runs statements, fires timers until none is left, and returns the last answer."""
        answer = self.execute(source)
        for _ in range(300):
            if not self._deadlines:
                break
            answer = self.fire()
        return answer
