"""Each textbook protocol with its broken twin, and a scenario that tells them apart."""

from dataclasses import dataclass

from node import Node
from protocols import broadcasts, commit, consensus, links, registers, streams
from scenario import Scenario
from weakening import Weakening


@dataclass(frozen=True)
class Pair:
    correct: type[Node]
    broken: type[Node]
    # The property that the broken twin violates.
    violates: str
    scenario: Scenario
    # Under each of these, one of the two gets a wrong verdict.
    detects: tuple[Weakening, ...] = ()


READ = {"type": "read"}
WRITE_1 = {"type": "write", "value": 1}
WRITE_2 = {"type": "write", "value": 2}

PAIRS = [
    Pair(
        links.PerfectLink,
        links.SendOnce,
        "expected_value",
        Scenario(2, [["send"], []], losses=1, expect=1),
    ),
    Pair(
        links.PerfectLink,
        links.StubbornLink,
        "no_duplication",
        Scenario(2, [["send"], []], duplicates=1, expect=1),
    ),
    Pair(
        links.Stenning,
        links.AlternatingBit,
        "delivers_prefix",
        # The default search must find this bug, which needs K = 2.
        Scenario(2, [[], []], timer_messages=None, expect=links.DATA),
        (Weakening.TIMERS_IN_ORDER, Weakening.TIMER_WAITS_FOR_NODE, Weakening.ONE_TIMER_MESSAGE),
    ),
    Pair(
        links.AlternatingBit,
        links.UnnumberedAcks,
        "expected_value",
        Scenario(2, [[], []], "fifo", losses=1, timer_messages=2, expect=links.DATA),
        (Weakening.TIMER_WAITS_FOR_NODE, Weakening.ONE_TIMER_MESSAGE),
    ),
    Pair(
        broadcasts.EagerReliableBroadcast,
        broadcasts.BestEffortBroadcast,
        "converges",
        Scenario(3, [["broadcast"], [], []], crashes=1),
        (Weakening.ATOMIC_SENDS,),
    ),
    Pair(
        broadcasts.RepeatedAnnouncement,
        broadcasts.SingleAnnouncement,
        "converges",
        Scenario(2, [[], []], crashes=1),
        (Weakening.ATOMIC_FIRST_START,),
    ),
    Pair(
        broadcasts.FifoBroadcast,
        broadcasts.UnorderedBroadcast,
        "fifo_order",
        Scenario(3, 2, converges=False),
        (Weakening.CALLS_IN_TURN,),
    ),
    Pair(
        broadcasts.CausalBroadcast,
        broadcasts.FifoAsCausalBroadcast,
        "causal_order",
        Scenario(3, 2, converges=False),
    ),
    Pair(
        broadcasts.SequencerBroadcast,
        broadcasts.CausalAsTotalOrderBroadcast,
        "total_order",
        Scenario(3, 2),
    ),
    Pair(
        broadcasts.OperationCounter,
        broadcasts.MaximumCounter,
        "expected_value",
        Scenario(2, [[1, 1], [1]], expect=3),
        (Weakening.MERGE_EQUAL,),
    ),
    Pair(
        broadcasts.AntiEntropy,
        broadcasts.DirectMail,
        "converges",
        Scenario(3, [[1], [], []], partitions=1),
        (Weakening.LOSSLESS_PARTITIONS,),
    ),
    Pair(
        registers.Abd,
        registers.AbdWithoutWriteBack,
        "linearizable",
        Scenario(3, [[WRITE_1], [READ, READ], []], converges=False, linearizable="register"),
    ),
    Pair(
        registers.Abd,
        registers.AbdWithLocalStamps,
        "linearizable",
        Scenario(3, [[WRITE_1, READ], [WRITE_2], []], converges=False, linearizable="register"),
    ),
    Pair(
        registers.ChainReplication,
        registers.ChainWithLocalReads,
        "linearizable",
        Scenario(3, [[READ], [WRITE_1], [READ]], "fifo", linearizable="register"),
    ),
    Pair(commit.TwoPhaseCommit, commit.CommitWithUnilateralAbort, "agreement", Scenario(3, 0)),
    Pair(
        commit.TwoPhaseCommit,
        commit.CommitWithoutDecisionLog,
        "agreement",
        Scenario(3, 0, crashes=1),
    ),
    Pair(
        commit.TwoPhaseCommit,
        commit.CommitWithoutTermination,
        "converges",
        Scenario(2, 0, crashes=1),
        (Weakening.LOSSLESS_CRASHES,),
    ),
    Pair(
        consensus.Paxos,
        consensus.PaxosIgnoringAcceptedValues,
        "agreement",
        Scenario(3, [["x"], ["y"], []], duplicates=1, converges=False),
    ),
    Pair(
        consensus.Paxos,
        consensus.PaxosWithVolatilePromises,
        "agreement",
        Scenario(3, [["x"], ["y"], []], crashes=1, converges=False),
    ),
    Pair(
        consensus.RaftElection,
        consensus.RaftWithVolatileVote,
        "election_safety",
        Scenario(3, 0, crashes=1, converges=False),
    ),
    Pair(
        consensus.RaftElection,
        consensus.RaftCountingStaleVotes,
        "election_safety",
        Scenario(3, 0, timer_messages=2, converges=False),
        (Weakening.TIMER_WAITS_FOR_NODE, Weakening.ONE_TIMER_MESSAGE),
    ),
    Pair(
        streams.ConnectedStream,
        streams.FifoStream,
        "delivers_prefix",
        Scenario(2, 0, "fifo", losses=1, converges=False),
    ),
    Pair(
        streams.TimedStream,
        streams.TimedMixedStream,
        "last_is_not_first",
        Scenario(2, 0, timer_messages=2, converges=False),
        (Weakening.SEGMENTS_COUNT_AS_MESSAGES,),
    ),
    Pair(
        streams.ExactlyOnce,
        streams.ResendWithoutDeduplication,
        "no_duplication",
        Scenario(2, [["send"], []], losses=1, expect=1),
        (Weakening.LOSSES_NEVER_BREAK,),
    ),
    Pair(
        streams.ExactlyOnce,
        streams.WaitWithoutKeepalive,
        "converges",
        Scenario(2, [["send"], []], losses=1, expect=1),
        (Weakening.BREAKS_ARE_NOTICED, Weakening.UNREAD_DATA_IS_NOTICED),
    ),
    Pair(
        streams.AbortWithKeepalive,
        streams.Abort,
        "converges",
        Scenario(2, 0, losses=1),
        (Weakening.RELIABLE_RESETS,),
    ),
    Pair(
        streams.FencedUpdates,
        streams.UnfencedUpdates,
        "versions_grow",
        Scenario(2, 0, losses=1),
        (Weakening.SUCCESSOR_SILENCES,),
    ),
    Pair(
        streams.Redial,
        streams.DialOnce,
        "converges",
        Scenario(2, 0, partitions=1),
        (Weakening.PARTITIONS_NEVER_BREAK,),
    ),
    Pair(
        streams.Redial,
        streams.DialOnce,
        "converges",
        Scenario(2, 0, crashes=1),
        (Weakening.CONNECT_AWAITS_RESTART,),
    ),
    Pair(
        streams.UploadWithLength,
        streams.UploadUntilEnd,
        "file_is_whole",
        Scenario(2, 0, crashes=1, converges=False),
        (Weakening.LOSSLESS_BREAKS, Weakening.CLOSED_SURVIVES_CRASH, Weakening.NO_HANG_UP),
    ),
    Pair(
        streams.LingeringClose,
        streams.AbruptClose,
        "calls_return",
        Scenario(2, [["early"], []]),
        (Weakening.UNREAD_DATA_NEVER_BREAKS,),
    ),
    Pair(
        streams.LingeringClose,
        streams.AbruptClose,
        "calls_return",
        Scenario(2, [["late"], []]),
        (Weakening.LATE_DATA_NEVER_BREAKS,),
    ),
]
