"""The rules of docs/spec/connections.md, written from that page alone.

These rules are part of the explorer, so they must not follow concord's code either.
"""

import itertools
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Literal, NamedTuple

from fairness import Constraint
from node import Command, Event, Link, Timer, Value
from weakening import Weakening

OPENER, ACCEPTOR = SIDES = (0, 1)

# The node that has opened a connection, and the lowest number that was free there.
Name = tuple[int, int]
# An end is "reset" by that command or by that input.
Released = Literal["closed", "reset", "crashed"]


class Segment(NamedTuple):
    # The input that it causes.
    input: Literal["accept", "connected", "data", "end", "reset"]
    owner: Timer | None
    body: Value = None
    # The milliseconds in flight, which are counted only under `max_delay`.
    age: int = 0


class End(NamedTuple):
    node: int
    status: Literal["unaccepted", "live"] | Released
    # The name of a live end within its node.
    number: int | None = None
    # The segments in flight to this end, and whether all later ones are dropped.
    queue: tuple[Segment, ...] = ()
    drops: bool = False
    is_connected: bool = False
    has_sent_end: bool = False
    has_received_end: bool = False
    # Whether the end eventually learns of a break even if it is connected.
    notices_break: bool = False

    def awaits(self, input: str) -> bool:
        return any(segment.input == input for segment in self.queue)


class Connection(NamedTuple):
    ends: tuple[End, End]
    name: Name
    port: int
    is_broken: bool = False

    def link_to(self, side: int) -> Link:
        return self.ends[1 - side].node, self.ends[side].node

    def with_end(self, side: int, end: End) -> "Connection":
        opener, acceptor = self.ends
        return self._replace(ends=(end, acceptor) if side == OPENER else (opener, end))

    def with_fields(self, side: int, **fields: Value) -> "Connection":
        return self.with_end(side, self.ends[side]._replace(**fields))

    def broken(self) -> "Connection":
        return self._replace(is_broken=True)

    def dropped(self, side: int) -> "Connection":
        """Drops the queue to an end."""
        emptied = self.broken().with_fields(side, queue=(), drops=True)
        return emptied.with_fields(1 - side, notices_break=True)

    def has_vanished(self) -> bool:
        opener, acceptor = self.ends
        if acceptor.status == "unaccepted" and opener.status in ("closed", "crashed"):
            return not acceptor.awaits("data")
        return "live" not in (opener.status, acceptor.status)

    def constraint(self, action: Value, is_required: bool = True) -> Constraint:
        """Equal actions on connections with one name are equal for fairness, as messages are."""
        return Constraint((self.name, action), is_required=is_required)


Connections = tuple[Connection, ...]


class Change(NamedTuple):
    """A transition of one connection, before the handler of its input runs."""

    verb: str
    # The input, or the link of a queue that drops.
    subject: Event | Link
    connection: Connection
    fair: Constraint
    owner: Timer | None = None
    is_loss: bool = False


def canonical(connections: Iterable[Connection]) -> Connections:
    remaining = (connection for connection in connections if not connection.has_vanished())
    return tuple(sorted(remaining, key=lambda connection: connection.name))


def in_flight(connections: Connections) -> Iterator[tuple[Link, Segment]]:
    for connection, side in itertools.product(connections, SIDES):
        for segment in connection.ends[side].queue:
            yield connection.link_to(side), segment


def aged(connections: Connections, senders: Sequence[int]) -> Connections:
    """Ages the segments that `senders` have sent by a tick."""
    older = list(connections)
    for index, side in itertools.product(range(len(older)), SIDES):
        if older[index].ends[1 - side].node in senders:
            queue = tuple(it._replace(age=it.age + 1) for it in older[index].ends[side].queue)
            older[index] = older[index].with_fields(side, queue=queue)
    return tuple(older)


@dataclass(frozen=True)
class Rules:
    weakening: Weakening | None

    # The effects of a step or a crash.

    def after_commands(
        self,
        connections: Connections,
        event: Event,
        commands: Sequence[Command],
        owner: Timer | None,
    ) -> Connections:
        for command in commands:
            changed = list(connections)
            if command.type == "connect":
                names = zip(itertools.repeat(event.me), itertools.count())
                name = next(name for name in names if all(it.name != name for it in changed))
                opener = End(event.me, "live", command.connection)
                acceptor = End(command.to, "unaccepted", queue=(Segment("accept", owner),))
                changed.append(Connection((opener, acceptor), name, command.port))
            else:
                [(index, side)] = [
                    (index, side)
                    for index, connection in enumerate(changed)
                    for side, end in enumerate(connection.ends)
                    if (end.node, end.number) == (event.me, command.connection)
                ]
                accepts = event.handler == "accept" and event.arguments[0] == command.connection
                if accepts and command.type == "reset":
                    changed[index] = changed[index].with_fields(OPENER, queue=())
                changed[index] = self.after_command(changed[index], side, command, owner)
            connections = canonical(changed)
        return connections

    def after_command(
        self, connection: Connection, side: int, command: Command, owner: Timer | None
    ) -> Connection:
        end = connection.ends[side]
        if command.type == "keepalive":
            return connection.with_fields(side, notices_break=True)
        if command.type == "write":
            return self.sent(connection, side, Segment("data", owner, command.body))
        if command.type != "reset" and not end.has_sent_end:
            connection = connection.with_fields(side, has_sent_end=True)
            connection = self.sent(connection, side, Segment("end", owner))
        if command.type == "shutdown":
            return connection
        has_unread = end.awaits("data") and self.weakening != Weakening.UNREAD_DATA_NEVER_BREAKS
        if command.type == "reset" or has_unread:
            connection = self.sent(connection.broken(), side, Segment("reset", owner))
        return self.released(connection, side, "reset" if command.type == "reset" else "closed")

    def sent(self, connection: Connection, side: int, segment: Segment) -> Connection:
        receiver = connection.ends[1 - side]
        if receiver.status in ("unaccepted", "live") and not receiver.drops:
            return connection.with_fields(1 - side, queue=(*receiver.queue, segment))
        if segment.input == "data" and self.weakening != Weakening.LATE_DATA_NEVER_BREAKS:
            connection = connection.broken()
        if connection.is_broken:
            connection = connection.with_fields(side, notices_break=True)
        return connection

    def released(self, connection: Connection, side: int, status: Released) -> Connection:
        end = connection.ends[side]
        if status != "closed":
            connection = connection.broken()
        if end.awaits("data") and self.weakening == Weakening.UNREAD_DATA_IS_NOTICED:
            connection = connection.with_fields(1 - side, notices_break=True)
        return connection.with_end(side, End(end.node, status))

    def after_crash(self, connections: Connections, me: int) -> Connections:
        changed = list(connections)
        for index, side in itertools.product(range(len(changed)), SIDES):
            connection = changed[index]
            end = connection.ends[side]
            if end.node != me or end.status not in ("live", "closed"):
                continue
            if end.status == "closed" and self.weakening == Weakening.CLOSED_SURVIVES_CRASH:
                continue
            # Before the accept, only a connection that was closed outlasts its opener.
            vanishes = end.status == "live" and connection.ends[1 - side].status == "unaccepted"
            changed[index] = self.released(connection, side, "reset" if vanishes else "crashed")
        return canonical(changed)

    # Arrivals and breaks.

    def changes(
        self, connections: Connections, cut: Collection[Link], down: Collection[int]
    ) -> Iterator[tuple[Change, Connections]]:
        """Yields each change with all connections after it."""
        for index, connection in enumerate(connections):
            for change in self.changes_of(connection, connections, cut, down):
                others = connections[:index] + connections[index + 1 :]
                if change.verb == "accept" and self.weakening == Weakening.SUCCESSOR_SILENCES:
                    link = connection.link_to(ACCEPTOR)
                    others = tuple(
                        it.dropped(ACCEPTOR) if it.link_to(ACCEPTOR) == link else it
                        for it in others
                    )
                yield change, canonical((change.connection, *others))

    def changes_of(
        self,
        connection: Connection,
        connections: Connections,
        cut: Collection[Link],
        down: Collection[int],
    ) -> Iterator[Change]:
        acceptor = connection.ends[ACCEPTOR]
        is_cut = any(connection.link_to(side) in cut for side in SIDES)
        awaits_restart = acceptor.status == "unaccepted" and acceptor.node in down
        if acceptor.awaits("accept") and not (is_cut or awaits_restart):
            yield self.accept(connection, connections)
        is_free = (is_cut and self.weakening != Weakening.PARTITIONS_NEVER_BREAK) or (
            awaits_restart and self.weakening != Weakening.CONNECT_AWAITS_RESTART
        )
        for side, end in enumerate(connection.ends):
            if end.status == "live" and connection.link_to(side) not in cut:
                yield from self.arrivals(connection, side)
            for change in self.breaks(connection, side, is_free):
                if not (change.is_loss and self.weakening == Weakening.LOSSES_NEVER_BREAK):
                    yield change

    def accept(self, connection: Connection, connections: Connections) -> Change:
        sender, me = connection.link_to(ACCEPTOR)
        taken = {end.number for it in connections for end in it.ends if end.node == me}
        number = next(number for number in itertools.count(1, 2) if number not in taken)
        first, *rest = connection.ends[ACCEPTOR].queue
        acceptor = End(me, "live", number, tuple(rest), is_connected=True)
        after = connection.with_end(ACCEPTOR, acceptor)
        after = self.sent(after, ACCEPTOR, Segment("connected", first.owner))
        event = Event(me, "accept", (number, sender, connection.port))
        return Change("accept", event, after, connection.constraint(event), first.owner)

    def arrivals(self, connection: Connection, side: int) -> Iterator[Change]:
        end = connection.ends[side]
        if end.queue:
            first = end.queue[0]
            arguments = (end.number, first.body) if first.input == "data" else (end.number,)
            event = Event(end.node, first.input, arguments)
            fair = connection.constraint(event)
            if first.input == "reset":
                yield Change("reset", event, self.released(connection, side, "reset"), fair)
                return
            after = connection.with_fields(
                side, queue=end.queue[1:], is_connected=True, has_received_end=first.input == "end"
            )
            yield Change(first.input, event, after, fair, first.owner)
        elif (
            connection.ends[1 - side].status == "crashed"
            and end.is_connected
            and not end.has_received_end
            and self.weakening != Weakening.NO_HANG_UP
        ):
            after = connection.with_fields(side, has_received_end=True)
            fair = connection.constraint("hang up", is_required=False)
            yield Change("hang up", Event(end.node, "end", (end.number,)), after, fair)

    def breaks(self, connection: Connection, side: int, is_free: bool) -> Iterator[Change]:
        """Yields the drop of the queue to an end, and the step in which that end learns."""
        end = connection.ends[side]
        is_loss = not (is_free or connection.is_broken)
        is_reliable = self.weakening == Weakening.LOSSLESS_BREAKS or (
            self.weakening == Weakening.RELIABLE_RESETS and end.awaits("reset")
        )
        if end.queue and not is_reliable:
            yield Change(
                "queue drop",
                connection.link_to(side),
                connection.dropped(side),
                connection.constraint("queue drop", is_required=False),
                is_loss=is_loss or (end.awaits("reset") and not is_free),
            )
        if end.status == "live":
            awaits_answer = end.awaits("reset") and not end.is_connected
            is_required = (connection.is_broken and not awaits_answer) and (
                end.notices_break
                or not end.is_connected
                or self.weakening == Weakening.BREAKS_ARE_NOTICED
            )
            yield Change(
                "learning",
                Event(end.node, "reset", (end.number,)),
                self.released(connection, side, "reset"),
                connection.constraint(("learning", end.node, end.number), is_required),
                is_loss=is_loss or (awaits_answer and not is_free),
            )
