"""Protocols on connections. Node 0 is the client, and node 1 the server."""

from collections.abc import Sequence
from dataclasses import dataclass

from node import ConnectionNode, Invariant, Node, Step, Value

CLIENT, SERVER = range(2)
# The number of the client's end.
END = 0
DATA = ("x", "y")


@dataclass
class FifoStream(Node):
    """Sends items without sequence numbers, although a FIFO link can have gaps."""

    items: tuple[str, ...] = ()

    def start(self, step: Step) -> None:
        if self.me == CLIENT:
            for item in DATA:
                step.send(SERVER, item)

    def receive(self, step: Step, sender: int, body: Value) -> None:
        self.items += (body,)

    def view(self) -> Value:
        return self.items

    def invariants(self) -> dict[str, Invariant]:
        def delivers_prefix(views: tuple[Value, ...]) -> bool:
            return bool(views[SERVER] == DATA[: len(views[SERVER])])

        return {"delivers_prefix": delivers_prefix}


class ConnectedStream(FifoStream, ConnectionNode):
    def start(self, step: Step) -> None:
        if self.me == CLIENT:
            step.connect(END, SERVER)
            for item in DATA:
                step.write(END, item)

    def data(self, step: Step, connection: int, body: Value) -> None:
        self.receive(step, CLIENT, body)


@dataclass
class TimedStream(ConnectionNode):
    """A timer writes three numbers. The view is the first one to arrive."""

    sent: int = 0
    first: int | None = None

    def start(self, step: Step) -> None:
        if self.me == CLIENT:
            step.connect(END, SERVER)

    def timers(self) -> Sequence[str]:
        return [""] if self.me == CLIENT and self.sent < 3 else []

    def timeout(self, step: Step, name: str) -> None:
        self.sent += 1
        self.send_number(step)

    def send_number(self, step: Step) -> None:
        step.write(END, self.sent)

    def data(self, step: Step, connection: int, body: Value) -> None:
        self.first = self.first or body

    def view(self) -> Value:
        return self.first

    def invariants(self) -> dict[str, Invariant]:
        return {"last_is_not_first": lambda views: 3 not in views}


class TimedMixedStream(TimedStream):
    """Sends the odd numbers as messages."""

    def send_number(self, step: Step) -> None:
        if self.sent % 2:
            step.send(SERVER, self.sent)
        else:
            super().send_number(step)

    def receive(self, step: Step, sender: int, body: Value) -> None:
        self.data(step, END, body)


@dataclass
class ExactlyOnce(ConnectionNode):
    """Resends a request on a new connection until it is acknowledged. The view counts it."""

    count: int = 0
    open_call: int = 0

    def call(self, step: Step, call: int, body: Value) -> None:
        step.deferred = True
        self.open_call = call
        self.count = 1
        self.request(step)

    def request(self, step: Step) -> None:
        step.connect(END, SERVER)
        step.write(END, "request")
        self.await_reply(step)

    def await_reply(self, step: Step) -> None:
        step.keepalive(END)

    def data(self, step: Step, connection: int, body: Value) -> None:
        if self.me == SERVER:
            self.execute()
            step.write(connection, "ack")
        else:
            step.reply(self.open_call, "done")
            step.close(END)

    def execute(self) -> None:
        self.count = 1

    def reset(self, step: Step, connection: int) -> None:
        if self.me == CLIENT:
            self.request(step)

    def view(self) -> Value:
        return self.count

    def invariants(self) -> dict[str, Invariant]:
        return {"no_duplication": lambda views: 2 not in views}


class ResendWithoutDeduplication(ExactlyOnce):
    def execute(self) -> None:
        self.count += 1


class WaitWithoutKeepalive(ExactlyOnce):
    def await_reply(self, step: Step) -> None:
        pass


@dataclass
class UnfencedUpdates(ConnectionNode):
    """Writes a higher version on each new connection. The server keeps the last one to arrive."""

    version: int = 0
    has_regressed: bool = False
    newest_end: int | None = None

    def start(self, step: Step) -> None:
        self.reset(step, END)

    def reset(self, step: Step, connection: int) -> None:
        if self.me == CLIENT:
            self.version += 1
            step.connect(END, SERVER)
            step.write(END, self.version)

    def data(self, step: Step, connection: int, body: Value) -> None:
        self.has_regressed |= body < self.version
        self.version = body

    def view(self) -> Value:
        return self.has_regressed

    def invariants(self) -> dict[str, Invariant]:
        return {"versions_grow": lambda views: not any(views)}


class FencedUpdates(UnfencedUpdates):
    """Reads only from the connection that it has accepted last."""

    def accept(self, step: Step, connection: int, sender: int, port: int) -> None:
        self.newest_end = connection

    def data(self, step: Step, connection: int, body: Value) -> None:
        if connection == self.newest_end:
            super().data(step, connection, body)


@dataclass
class DialOnce(ConnectionNode):
    """Connects after each start, and never retries. The server saves that it has accepted."""

    DURABLE = ("has_accepted",)

    has_accepted: bool = False

    def start(self, step: Step) -> None:
        if self.me == CLIENT:
            step.connect(END, SERVER)

    def recover(self, step: Step) -> None:
        self.start(step)

    def accept(self, step: Step, connection: int, sender: int, port: int) -> None:
        self.has_accepted = True

    def view(self) -> Value:
        return self.me == CLIENT or self.has_accepted


class Redial(DialOnce):
    def reset(self, step: Step, connection: int) -> None:
        self.start(step)


@dataclass
class UploadUntilEnd(ConnectionNode):
    """The server takes the end of the stream for the end of a file, which is its view."""

    items: tuple[str, ...] = ()
    file: tuple[str, ...] | None = None

    def start(self, step: Step) -> None:
        if self.me == CLIENT:
            step.connect(END, SERVER)
            for item in DATA:
                step.write(END, item)
            step.close(END)

    def data(self, step: Step, connection: int, body: Value) -> None:
        self.items += (body,)

    def end(self, step: Step, connection: int) -> None:
        self.file = self.items

    def view(self) -> Value:
        return self.file

    def invariants(self) -> dict[str, Invariant]:
        return {"file_is_whole": lambda views: views[SERVER] in (None, DATA)}


class UploadWithLength(UploadUntilEnd):
    def end(self, step: Step, connection: int) -> None:
        if len(self.items) == len(DATA):
            super().end(step, connection)


@dataclass
class AbruptClose(ConnectionNode):
    """The server answers and closes without reading, so a reset can destroy its answer.

    The call says whether the client writes before or after it is connected.
    """

    open_call: int = 0
    writes_late: bool = False

    def call(self, step: Step, call: int, body: Value) -> None:
        step.deferred = True
        self.open_call = call
        self.writes_late = body == "late"
        step.connect(END, SERVER)
        if not self.writes_late:
            step.write(END, "request")

    def connected(self, step: Step, connection: int) -> None:
        if self.writes_late:
            step.write(END, "request")

    def accept(self, step: Step, connection: int, sender: int, port: int) -> None:
        step.write(connection, "busy")
        self.finish(step, connection)

    def finish(self, step: Step, connection: int) -> None:
        step.close(connection)

    def data(self, step: Step, connection: int, body: Value) -> None:
        if self.me == CLIENT:
            step.reply(self.open_call, body)

    def end(self, step: Step, connection: int) -> None:
        step.close(connection)


class LingeringClose(AbruptClose):
    """Only ends writing, and closes after the client has."""

    def finish(self, step: Step, connection: int) -> None:
        step.shutdown(connection)


@dataclass
class Abort(ConnectionNode):
    """The client resets its connection, and relies on that reset to tell the server."""

    is_done: bool = False

    def start(self, step: Step) -> None:
        if self.me == CLIENT:
            step.connect(END, SERVER)

    def connected(self, step: Step, connection: int) -> None:
        step.reset(connection)
        self.is_done = True

    def reset(self, step: Step, connection: int) -> None:
        self.is_done = True
        # The only loss is used up, so this message arrives.
        if self.me == CLIENT:
            step.send(SERVER, "done")

    def receive(self, step: Step, sender: int, body: Value) -> None:
        self.is_done = True

    def view(self) -> Value:
        return self.is_done


class AbortWithKeepalive(Abort):
    def accept(self, step: Step, connection: int, sender: int, port: int) -> None:
        step.keepalive(connection)
