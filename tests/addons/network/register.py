"""Checks that the history of a register is linearizable, by tracking every linearization."""

from typing import NamedTuple

from node import Value


class Linearization(NamedTuple):
    value: Value
    # The open calls that have not taken effect, each with the value that it writes, if any.
    waiting: frozenset[tuple[int, Value]]
    # The open calls that have taken effect, each with the register's value after it.
    applied: frozenset[tuple[int, Value]]


# A history is linearizable unless this set is empty.
History = frozenset[Linearization]

EMPTY: History = frozenset([Linearization(None, frozenset(), frozenset())])


def invoke(history: History, call: int, body: Value) -> History:
    operation = (call, body.get("value"))
    found = [order._replace(waiting=order.waiting | {operation}) for order in history]
    for value, waiting, applied in found:
        for other, written in waiting:
            after = value if written is None else written
            found.append(
                Linearization(after, waiting - {(other, written)}, applied | {(other, after)})
            )
    return frozenset(found)


def complete(history: History, call: int, reply: Value) -> History:
    return frozenset(
        order._replace(applied=order.applied - {(other, value)})
        for order in history
        for other, value in order.applied
        if other == call and (reply["type"] == "write_ok" or reply["value"] == value)
    )
