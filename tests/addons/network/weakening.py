"""Defects of the explorer, each of which a pair of protocols must detect."""

from enum import Enum


class Weakening(Enum):
    """A gentler network than the manual's. Each value starts with the rule that it breaks."""

    MERGE_EQUAL = "1: equal messages merge"
    TIMERS_IN_ORDER = "2: the messages of timers never reorder"
    ATOMIC_SENDS = "3: a step sends all its messages or none"
    ATOMIC_FIRST_START = "3: a first start never crashes"
    LOSSLESS_PARTITIONS = "4: a partition drops nothing"
    LOSSLESS_CRASHES = "4: a crash drops nothing"
    TIMER_WAITS_FOR_NODE = "5: a timer waits for all messages of its node's timers"
    ONE_TIMER_MESSAGE = "5: only K = 1 is searched"
    SEGMENTS_COUNT_AS_MESSAGES = "5: segments and messages count together"
    CALLS_IN_TURN = "6: calls are dealt out in turn"

    SUCCESSOR_SILENCES = "of connections: an old one delivers nothing after its successor's accept"
    LOSSLESS_BREAKS = "of connections: no queue drops"
    LOSSES_NEVER_BREAK = "of connections: a loss breaks none"
    PARTITIONS_NEVER_BREAK = "of connections: a partition breaks none"
    CONNECT_AWAITS_RESTART = "of connections: a connect to a node that is down never fails"
    UNREAD_DATA_NEVER_BREAKS = "of connections: closing with data in flight breaks none"
    LATE_DATA_NEVER_BREAKS = "of connections: writing to a closed end breaks none"
    CLOSED_SURVIVES_CRASH = "of connections: a crash spares those that the node has closed"
    NO_HANG_UP = "of connections: a crashed process never closes its sockets"
    RELIABLE_RESETS = "of connections: a reset is never dropped"
    UNREAD_DATA_IS_NOTICED = "of connections: an end learns of a break if its data was not read"
    BREAKS_ARE_NOTICED = "of connections: an end that only waits learns of a break"
