//! The searched models of the current core.
//!
//! Each further fault multiplies the states, so most presets begin with a script that reaches a rare situation.

use concord_checker::registry::Precompiled;
use concord_model_harness::view::Observable;
use concord_model_harness::world::preset;

use super::action::Action::{self, Host, Link};
use super::action::HostStep::{
    self, AcceptLoss, Backup, Checkpoint, Crash, Fork, LoseCheckpoint, LoseDisk, Restore, Start,
};
use super::action::LinkStep::{
    Cut, DeliverReply, DeliverRequest, Disconnect, Exchange, Lose, Request,
};
use super::calls::{Element, Operation};
use super::journal::Damage;
use super::properties::{
    BOUNDED_FILES, BOUNDED_TRANSFERS, CAUSAL_DELIVERY, CLOCK_IS_DELIVERED, CODEC_ROUND_TRIP,
    DETECTS_DAMAGE, EVENTUAL_DELIVERY, EXCHANGE_ENDS, KEEPS_MISSING, LOG_DRAINS, MATCHES_OR_SET,
    NO_LOSS, NO_POISON, SENDS_MISSING, STAMP_UNIQUE, TRACKS_PEERS,
};
use super::{Cluster, FIFO_DELIVERY, REUSED_INCARNATION};
use crate::reading::Causal;

type Preset = preset::Preset<Cluster>;
type Script<'a> = preset::Script<'a, Cluster>;

const A: usize = 0;
const B: usize = 1;
const C: usize = 2;
const D: usize = 3;

const CONNECTED: &str = "the search begins when the nodes have started and are connected";
const ONLY_A: &str = "only the node a has faults, and the network has none";

/// Returns the presets with their summaries, the quickest first.
pub fn presets() -> Vec<(&'static str, Precompiled<impl Observable<Reading = Causal>>)> {
    let presets = [
        starts(),
        clones(),
        network(),
        conflicts(),
        rejoins(),
        restores(),
        losses(),
        pieces(),
        logs(),
        writers(),
        restarts(),
        backlogs(),
        queues(),
        repairs(),
        backups(),
        transfers(),
        snapshots(),
        faults(),
        relay(),
        lost_disks(),
        forks(),
        damage(),
        checkpoints(),
    ];
    presets.into_iter().map(Preset::model).collect()
}

/// Returns the searched model to which users add invariants.
#[inline]
pub fn observed() -> Precompiled<impl Observable<Reading = Causal>> {
    let bounds = &[
        ("replicas", 3),
        ("calls", 2),
        ("operations", 2),
        ("losses", 1),
        ("preemptions", 1),
    ];
    // Without a backup, a fork would spend the budget of restores on a lost disk.
    let is_single = |_: &Cluster, action: &Action| !matches!(action, Host(_, Fork));
    Preset::new("causal/search", "", bounds)
        .after(CONNECTED, |script| script.settle())
        .only(
            "restoring a backup and making the next call are separate steps",
            is_single,
        )
        .observed()
}

fn network() -> Preset {
    Preset::new(
        "causal/network",
        "Checks the current core under every interleaving of two nodes, whose connections break.",
        &[("calls", 1), ("disconnects", 1)],
    )
    .full(&[("calls", 2)])
    .after(CONNECTED, |script| script.settle())
    .reaches(
        "log_drained",
        &[
            EVENTUAL_DELIVERY,
            LOG_DRAINS,
            KEEPS_MISSING,
            SENDS_MISSING,
            TRACKS_PEERS,
        ],
    )
}

fn writers() -> Preset {
    Preset::new(
        "causal/writers",
        "Checks the current core with two writers, whose messages can reach a third node before their causes.",
        &[("replicas", 3), ("calls", 2), ("preemptions", 1)],
    )
    .full(&[("writers", 3), ("preemptions", 2)])
    .after(CONNECTED, |script| script.settle())
    .reaches("waiting_delivered", &[CAUSAL_DELIVERY, CLOCK_IS_DELIVERED])
    .variant(FIFO_DELIVERY, &[])
}

fn conflicts() -> Preset {
    Preset::new(
        "causal/conflicts",
        "Checks the current core with every kind of call at two nodes, in sequence and concurrently.",
        &[("operations", 9), ("calls", 2), ("atomic_exchanges", 1), ("preemptions", 0)],
    )
    .full(&[("calls", 3)])
    .after("the search begins when both nodes have delivered one message", share_one_message)
    .reaches("concurrent_delivered", &[MATCHES_OR_SET, CODEC_ROUND_TRIP])
}

fn relay() -> Preset {
    Preset::new(
        "causal/relay",
        "Checks the current core with a member that dies, and a node that cannot dial another.",
        &[
            ("replicas", 3),
            ("writers", 1),
            ("calls", 1),
            ("crashes", 1),
            ("deaths", 1),
            ("one_way_links", 1),
            ("atomic_exchanges", 1),
            ("preemptions", 1),
        ],
    )
    .full(&[("writers", 2), ("calls", 2)])
    .after(CONNECTED, |script| script.settle())
    .reaches("message_relayed", &[EVENTUAL_DELIVERY, SENDS_MISSING])
}

fn queues() -> Preset {
    Preset::new(
        "causal/queues",
        "Checks the current core while dozens of messages wait at a node, which may crash and lose its disk.",
        &[("replicas", 4), ("crashes", 1), ("data_losses", 1), ("window_bytes", 16_384), ("atomic_exchanges", 1), ("preemptions", 1)],
    )
    .full(&[("preemptions", 2)])
    .after("the search begins when 37 messages of a and b are reaching c before the message that they depend on", |script| {
        share_one_message(script);
        play(script, &[write(D), Link(D, B, Exchange)]);
        play(script, &[write(B); 34]);
        play(script, &[Link(B, A, Exchange), write(A), write(A), write(A)]);
        play(script, &[Link(A, C, Request), Link(A, C, DeliverRequest), Link(A, C, Lose)]);
        play(script, &[Link(B, C, Request)]);
    })
    .only("only the node c has faults, and the network has none", |_, action| is_call(action) || is_at(C, action))
    .reaches("long_queue_released", &[CAUSAL_DELIVERY])
}

fn logs() -> Preset {
    Preset::new(
        "causal/logs",
        "Checks the current core with a writer whose peers have confirmed different parts of its log.",
        &[("replicas", 3), ("calls", 1), ("preemptions", 1)],
    )
    .full(&[("events", 1)])
    .after("the search begins when c has two messages of a, and the first one is on its way to b", |script| {
        script.settle();
        play(script, &[write(A), Link(A, B, Request), write(A), Link(A, C, Exchange)]);
    })
    .reaches("log_drained", &[KEEPS_MISSING, TRACKS_PEERS])
}

fn backlogs() -> Preset {
    Preset::new(
        "causal/backlogs",
        "Checks the current core with three nodes whose logs and journals overflow.",
        &[
            ("replicas", 3),
            ("operations", 2),
            ("calls", 3),
            ("backlog_bytes", 100),
            ("journal_bytes", 600),
            ("list_capacity", 1),
            ("atomic_exchanges", 1),
            ("preemptions", 0),
        ],
    )
    .full(&[("calls", 4)])
    .after(
        "the search begins when all nodes have one mail, b has since replaced it twice, and its reply to c is in flight",
        |script| {
            share_one_message(script);
            play(script, &[write(B), write(B)]);
            play(script, &[Link(C, B, Request), Link(C, B, DeliverRequest)]);
        },
    )
    .reaches("backlog_overflowed", &[KEEPS_MISSING])
    .reaches("queue_overflowed", &[BOUNDED_TRANSFERS])
    .reaches("snapshots_joined", &[MATCHES_OR_SET])
    .reaches("journal_outgrown", &[BOUNDED_FILES])
}

fn backups() -> Preset {
    Preset::new(
        "causal/backups",
        "Checks the current core with a node that is restored from a backup of any time.",
        &[
            ("writers", 1),
            ("calls", 2),
            ("crashes", 1),
            ("backups", 1),
            ("restores", 1),
            ("atomic_exchanges", 1),
            ("preemptions", 0),
        ],
    )
    .full(&[("writers", 2), ("operations", 2)])
    .after(
        "the search begins when both nodes have delivered one message",
        share_one_message,
    )
    .only(ONLY_A, spares_others)
    .reaches("fork_merged", &[STAMP_UNIQUE])
    .variant(
        REUSED_INCARNATION,
        &[("restores", 0), ("data_losses", 1), ("preemptions", 1)],
    )
}

fn restarts() -> Preset {
    Preset::new(
        "causal/restarts",
        "Checks the current core with a writer whose incarnations follow each other faster than its peers hear of them.",
        &[("replicas", 3), ("calls", 1), ("restarts", 2), ("restores", 1), ("atomic_exchanges", 1), ("preemptions", 0)],
    )
    .full(&[("preemptions", 1)])
    .after("the search begins when all nodes have delivered one message, and a has a backup with it", |script| {
        share_one_message(script);
        // The call after a restart then leaves the shared element to a later incarnation.
        play(script, &[Host(A, Backup), Action::Select(Element { mailbox: 0, tag: 2 })]);
    })
    .only(ONLY_A, spares_others)
    .reaches("fork_merged", &[STAMP_UNIQUE, CLOCK_IS_DELIVERED])
}

fn lost_disks() -> Preset {
    Preset::new(
        "causal/lost_disks",
        "Checks the current core with one of three nodes losing its disk at any packet.",
        &[
            ("replicas", 3),
            ("writers", 1),
            ("calls", 1),
            ("crashes", 1),
            ("data_losses", 1),
            ("preemptions", 1),
        ],
    )
    .full(&[("writers", 2), ("calls", 2)])
    .after(
        "the search begins when all nodes have delivered one message",
        share_one_message,
    )
    .reaches("snapshot_transferred", &[EVENTUAL_DELIVERY])
}

fn forks() -> Preset {
    Preset::new(
        "causal/forks",
        "Checks the current core with three nodes that merge the branches of a member's history.",
        &[
            ("replicas", 3),
            ("calls", 1),
            ("restarts", 1),
            ("list_capacity", 1),
            ("atomic_exchanges", 1),
            ("preemptions", 1),
        ],
    )
    .full(&[("calls", 2), ("crashes", 1)])
    .after(
        "the search begins when node a has written after a restore from its backup, only c has that message, and only b has those that the restore lost",
        |script| {
            share_one_message(script);
            play(
                script,
                &[
                    Host(A, Backup),
                    write(A),
                    write(A),
                    Link(A, B, Exchange),
                    Host(A, Fork),
                    Link(A, C, Exchange),
                ],
            );
        },
    )
    .only(ONLY_A, spares_others)
    .reaches("fork_merged", &[STAMP_UNIQUE, CLOCK_IS_DELIVERED])
}

fn clones() -> Preset {
    Preset::new(
        "causal/clones",
        "Checks the current core with two processes that run under one name.",
        &[
            ("calls", 2),
            ("window_bytes", 64),
            ("atomic_exchanges", 1),
            ("preemptions", 1),
        ],
    )
    .full(&[("calls", 3), ("crashes", 1)])
    .after(
        "the search begins when a second host runs a copy of node a",
        |script| {
            share_one_message(script);
            play(script, &[Host(A, HostStep::Clone)]);
            script.settle();
        },
    )
    .reaches("concurrent_delivered", &[STAMP_UNIQUE])
}

fn transfers() -> Preset {
    Preset::new(
        "causal/transfers",
        "Checks the current core while messages travel in pieces, and calls or faults strike at any packet.",
        &[("events", 2), ("window_bytes", 64), ("max_window_bytes", 90), ("preemptions", 1)],
    )
    .full(&[("events", 3)])
    .after("the search begins when b lacks two messages of a, after a fixed sample of other releases' messages, extreme clocks, invalid groups and envelopes", |script| {
        script.take(Host(A, HostStep::TryRareInputs));
        script.settle();
        play(script, &[write(A), write(A)]);
    })
    .only("the disks have no faults", spares_disks)
    .reaches("messages_transferred", &[BOUNDED_TRANSFERS])
    .reaches("weak_link_crossed", &[EXCHANGE_ENDS])
    .reaches("update_rejected", &[NO_POISON])
}

fn snapshots() -> Preset {
    Preset::new(
        "causal/snapshots",
        "Checks the current core while a snapshot travels in pieces, and calls or faults strike at any packet.",
        &[("events", 2), ("window_bytes", 40), ("preemptions", 1)],
    )
    .full(&[("events", 3)])
    .after("the search begins when b has lost its disk, and the message that it lacks has left the log of a", |script| {
        share_one_message(script);
        play(script, &[Host(B, Crash), Host(B, LoseDisk), Host(B, Start)]);
    })
    .only("the disks have no further faults", spares_disks)
    .reaches("snapshot_transferred", &[BOUNDED_TRANSFERS])
    .reaches("weak_link_crossed", &[EXCHANGE_ENDS])
}

fn pieces() -> Preset {
    Preset::new(
        "causal/pieces",
        "Checks the current core with a piece of a broken connection that arrives among the pieces of later ones.",
        &[("crashes", 1), ("window_bytes", 64), ("preemptions", 2)],
    )
    .full(&[("disconnects", 1)])
    .after("the search begins when a connection has broken during the third piece of five messages", |script| {
        script.settle();
        play(script, &[write(A); 5]);
        play(script, &[Link(A, B, Request)]);
        for _ in 0..2 {
            play(script, &[Link(A, B, DeliverRequest), Link(A, B, DeliverReply)]);
        }
        play(script, &[Link(A, B, Disconnect)]);
    })
    .reaches("messages_transferred", &[NO_POISON, EXCHANGE_ENDS])
}

fn rejoins() -> Preset {
    Preset::new(
        "causal/rejoins",
        "Checks the current core while a snapshot travels, and its sender receives the messages of others.",
        &[("replicas", 4), ("window_bytes", 256), ("preemptions", 1)],
    )
    .full(&[("preemptions", 2)])
    .after("the search begins when b has lost its disk and reaches only a, where a message of c waits for one of d", |script| {
        script.settle();
        play(script, &[write(C), write(D)]);
        script.settle();
        play(script, &[Host(B, Crash), Host(B, LoseDisk), Host(B, Start)]);
        play(script, &[Link(B, C, Cut), Link(C, B, Cut), Link(B, D, Cut), Link(D, B, Cut)]);
        play(script, &[write(D), Link(D, C, Exchange), write(C), Link(C, D, Exchange)]);
        play(script, &[Link(C, A, Request), Link(C, A, DeliverRequest), Link(C, A, Lose)]);
        play(script, &[Link(A, B, Request), Link(A, B, DeliverRequest), Link(A, B, DeliverReply)]);
        play(script, &[Link(D, A, Request)]);
    })
    .reaches("snapshot_transferred", &[BOUNDED_TRANSFERS])
}

fn restores() -> Preset {
    Preset::new(
        "causal/restores",
        "Checks the current core with a node whose backup has an outdated log, and outdated reports of its peers.",
        &[("replicas", 3), ("operations", 2), ("calls", 1), ("journal_bytes", 256), ("atomic_exchanges", 1), ("preemptions", 1)],
    )
    .full(&[("calls", 2)])
    .after("the search begins when a is restored from the time when only c had the first of its two messages, and b had not yet written", |script| {
        script.settle();
        play(script, &[write(A), Link(A, C, Exchange), Host(A, Backup), write(A)]);
        let of_other_user = Element { mailbox: 2, tag: 0 };
        play(script, &[Host(B, HostStep::CallOn(Operation::Create, of_other_user))]);
        script.settle();
        play(script, &[Host(A, Crash), Host(A, Restore), Host(A, Start)]);
    })
    .reaches("snapshot_transferred", &[KEEPS_MISSING])
}

fn losses() -> Preset {
    Preset::new(
        "causal/losses",
        "Checks the current core with a repair for which no peer has the lost message.",
        &[
            ("events", 3),
            ("list_capacity", 0),
            ("atomic_exchanges", 1),
            ("preemptions", 0),
        ],
    )
    .full(&[("events", 4)])
    .after(
        "the search begins when damage has destroyed the first of two messages that only a had",
        |script| {
            share_one_message(script);
            play(script, &[write(A), write(A), Host(A, Crash)]);
            play(
                script,
                &[
                    Host(A, HostStep::Damage(1, Damage::FlippedBody)),
                    Host(A, Start),
                ],
            );
        },
    )
    .only(
        "the only faults are that a crashes, loses its checkpoint, or accepts the loss",
        |_, action| {
            is_call(action) || matches!(action, Host(A, Crash | LoseCheckpoint | AcceptLoss))
        },
    )
    .reaches("repair_stuck", &[DETECTS_DAMAGE, NO_LOSS])
}

fn starts() -> Preset {
    Preset::new(
        "causal/starts",
        "Checks the current core with a first start that fails at any operation, and a power failure.",
        &[("store_errors", 2), ("power_failures", 1), ("atomic_exchanges", 1), ("preemptions", 0)],
    )
    .full(&[("store_errors", 3)])
    .only("only the node a has faults, and only while it is down or starting", |cluster, action| is_call(action) || (is_at(A, action) && cluster.process(A).is_none()))
    .reaches("checkpoint_interrupted", &[NO_LOSS])
}

fn checkpoints() -> Preset {
    Preset::new(
        "causal/checkpoints",
        "Checks the current core with appends, checkpoints and starts that fail at any operation, and a power failure.",
        &[("calls", 1), ("store_errors", 2), ("power_failures", 1), ("atomic_exchanges", 1), ("preemptions", 0)],
    )
    .full(&[("closes", 1)])
    .after("the search begins when both nodes have delivered one message", share_one_message)
    .only(ONLY_A, spares_others)
    .reaches("checkpoint_interrupted", &[NO_LOSS])
    .reaches("torn_write", &[DETECTS_DAMAGE])
}

fn damage() -> Preset {
    Preset::new(
        "causal/damage",
        "Checks the current core with a journal or a checkpoint that is torn or damaged, and repaired from a peer.",
        &[("faults", 2), ("window_bytes", 128), ("atomic_exchanges", 1), ("preemptions", 0)],
    )
    .full(&[("faults", 3)])
    .after("the search begins when node a has crashed with messages in its checkpoint and in its journal", fill_files_and_crash)
    .only(ONLY_A, spares_others)
    .reaches("entry_salvaged", &[DETECTS_DAMAGE, NO_LOSS])
    .reaches("repaired", &[DETECTS_DAMAGE])
}

fn repairs() -> Preset {
    Preset::new(
        "causal/repairs",
        "Checks the current core with a repair from two peers that further faults interrupt.",
        &[
            ("replicas", 3),
            ("events", 2),
            ("list_capacity", 0),
            ("atomic_exchanges", 1),
            ("preemptions", 0),
        ],
    )
    .full(&[("preemptions", 1)])
    .after(
        "the search begins when node a has started from a damaged journal",
        |script| {
            fill_files_and_crash(script);
            play(
                script,
                &[
                    Host(A, HostStep::Damage(2, Damage::FlippedBody)),
                    Host(A, Start),
                ],
            );
        },
    )
    .only(ONLY_A, spares_others)
    .reaches("repaired", &[DETECTS_DAMAGE, NO_LOSS])
}

fn faults() -> Preset {
    Preset::new(
        "causal/faults",
        "Checks the current core with every combination of a few calls and faults of any kind.",
        &[
            ("operations", 2),
            ("events", 2),
            ("atomic_exchanges", 1),
            ("preemptions", 1),
        ],
    )
    .full(&[("events", 3)])
    .after(
        "the search begins when both nodes have delivered one message",
        share_one_message,
    )
    .reaches("clean_start", &[BOUNDED_FILES])
}

/// Takes the actions, which must be enabled. Those of a node that `--bound replicas` has removed are left out.
fn play(script: &mut Script<'_>, actions: &[Action]) {
    let replicas: usize = script.setup.size("replicas");
    for &action in actions {
        let is_removed = match action {
            Host(host, _) => host >= replicas,
            Link(dialer, listener, _) => dialer.max(listener) >= replicas,
            Action::Select(_) | Action::Aim(_) => false,
        };
        if !is_removed {
            script.take_checked(action, script.world().is_enabled(action));
        }
    }
}

/// Returns a call that replaces the adds of one element.
const fn write(host: usize) -> Action {
    Host(host, HostStep::CallOn(Operation::Send, Element::FIRST))
}

fn share_one_message(script: &mut Script<'_>) {
    script.settle();
    play(script, &[write(A)]);
    script.settle();
}

/// Leaves `a` with a journal whose last message spans a sector, and is followed by unsynced reports.
fn fill_files_and_crash(script: &mut Script<'_>) {
    share_one_message(script);
    play(
        script,
        &[
            write(B),
            write(B),
            Link(A, B, Exchange),
            Host(A, Checkpoint),
        ],
    );
    play(
        script,
        &[write(A), write(B), Link(A, B, Exchange), write(A), write(A)],
    );
    script.settle();
    play(script, &[Host(A, Crash)]);
}

fn is_at(host: usize, action: &Action) -> bool {
    matches!(action, Host(at, _) if *at == host)
}

fn is_call(action: &Action) -> bool {
    matches!(action, Host(_, HostStep::CallOn(..)))
}

/// Allows all calls, and the faults of `a`.
fn spares_others(_: &Cluster, action: &Action) -> bool {
    is_call(action) || is_at(A, action)
}

/// Allows all calls, the faults of the network, and those of a process that leave its disk alone.
fn spares_disks(_: &Cluster, action: &Action) -> bool {
    matches!(
        action,
        Link(..) | Host(_, HostStep::CallOn(..) | Crash | HostStep::Expire)
    )
}
