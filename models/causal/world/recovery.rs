//! The oracle for the recovery of a disk (spec 6.9 and 6.11).

use std::iter;
use std::sync::Arc;

use concord_causal::process::layout::{self, CHECKPOINT, CLOCK};
use concord_causal::process::recovery::{self, Recovered, Source};
use concord_causal::process::{Error, Parameters};
use concord_causal::replica::journal::Contents;
use concord_causal::{Clock, Settings};
use concord_model_harness::world::{Violation, Witnessed, require};

use super::disk::{Disk, Loss};
use super::expected::Expected;
use super::ledger::{Ledger, MAX_MEMBERS, Messages};
use super::properties::{CODEC_ROUND_TRIP, DETECTS_DAMAGE, NO_LOSS};

/// The name that every start stores with the state.
pub(super) const CLUSTER: &str = "mail";

/// Recovers a disk, and checks that no crash has destroyed a confirmed message or passes for damage.
pub(super) fn recover(
    ledger: &Ledger,
    disk: &mut Disk,
    settings: &Arc<Settings>,
    parameters: Parameters,
) -> Result<Recovered, Violation> {
    let found = recovery::recover(disk, settings, parameters)
        .map_err(|error| Violation::new(&NO_LOSS, format!("recovery fails: {error:?}")))?;
    let lost = lost_messages(ledger, disk, &found);
    require!(
        NO_LOSS,
        lost == 0,
        "a crash or a power loss destroys {}, although they were confirmed",
        ledger.text(lost)
    );
    require!(
        NO_LOSS,
        disk.is_damaged || found.damages.is_empty(),
        "a crash or a power loss leaves damage: {:?}",
        found.damages
    );
    Ok(found)
}

fn lost_messages(ledger: &Ledger, disk: &Disk, found: &Recovered) -> Messages {
    let store = &found.store;
    ledger.filter(disk.confirmed, |message| {
        !store.contains(message.id) && store.waiting().all(|id| id != message.id)
    })
}

/// Checks the recovery of copies of an undamaged disk, each of which has lost a whole file.
pub(super) fn check_lost_files(
    ledger: &Ledger,
    disk: &Disk,
    settings: &Arc<Settings>,
) -> Result<(), Violation> {
    let Some((generation, journal)) = disk.journal() else {
        return Ok(());
    };
    if disk.is_damaged || !journal.is_intact() {
        return Ok(());
    }
    check_other_member(disk, settings)?;
    let own_journal = layout::journal(generation);
    for name in [CHECKPOINT, CLOCK, &own_journal] {
        for loss in [
            Loss::Missing,
            Loss::Unreadable,
            Loss::Emptied,
            Loss::Outdated,
            Loss::Forbidden,
            Loss::Later,
        ] {
            let Some(mut copy) = disk.after_loss(name, loss) else {
                continue;
            };
            let fault = format_args!("if the file {name} is {}", loss.text());
            let found = match (
                recovery::recover(&mut copy, settings, Parameters::NODE),
                loss,
            ) {
                (Err(Error::Unchanged { .. }), Loss::Forbidden)
                | (Err(Error::LaterRelease { .. }), Loss::Later) => continue,
                (Ok(found), _) => found,
                (Err(error), _) => {
                    let text = format!("{fault}, recovery fails: {error:?}");
                    return Err(Violation::new(&NO_LOSS, text));
                }
            };
            if let Loss::Forbidden | Loss::Later = loss {
                require!(
                    NO_LOSS,
                    name == CLOCK && found.damages.is_empty(),
                    "{fault}, recovery goes on, and would replace the intact file"
                );
                continue;
            }
            let lost = lost_messages(ledger, disk, &found);
            require!(
                NO_LOSS,
                lost == 0 || (found.header.repair.is_some() && !found.damages.is_empty()),
                "{fault}, recovery drops {} without a repair",
                ledger.text(lost)
            );
            // The files of an interrupted checkpoint, or of the first one, can explain a wrong clock file.
            let is_evident = generation > 1 && disk.journals().count() == 1;
            require!(
                DETECTS_DAMAGE,
                !is_evident || !found.damages.is_empty(),
                "{fault}, recovery reports no damage"
            );
            if name != own_journal {
                let mut read = found.journals.iter();
                let read = read.find(|(other, _)| *other == generation);
                journal.check_updates(read.map_or(&Contents::default(), |(_, it)| it))?;
            }
        }
    }
    Ok(())
}

/// Checks that another member refuses the disk, even if only the label of a journal names its owner.
fn check_other_member(disk: &Disk, settings: &Settings) -> Result<(), Violation> {
    let me = settings.group.peers(settings.me).next();
    let other = Arc::new(Settings {
        me: me.expect("a group has several members"),
        ..settings.clone()
    });
    for mut copy in iter::once(disk.copy()).chain(disk.after_loss(CHECKPOINT, Loss::Emptied)) {
        let result = recovery::recover(&mut copy, &other, Parameters::NODE);
        require!(
            NO_LOSS,
            matches!(result, Err(Error::OtherNode { .. })),
            "another member takes the disk for its own"
        );
    }
    Ok(())
}

/// Checks that a repair has not ended below its floor.
pub(super) fn check_floor_is_reached(
    floor: &[u64],
    clock: [u64; MAX_MEMBERS],
) -> Result<(), Violation> {
    require!(
        NO_LOSS,
        floor
            .iter()
            .zip(clock)
            .all(|(floor, count)| *floor <= count),
        "the repair ends at the clock {:?}, but must reach {floor:?}",
        &clock[..floor.len()]
    );
    Ok(())
}

/// Checks the recovery of a copy of a disk, after the power loss `mask`.
pub(super) fn check_power_loss(
    ledger: &Ledger,
    disk: &Disk,
    settings: &Settings,
    mask: u8,
) -> Result<(), Violation> {
    let mut copy = disk.copy();
    copy.lose_power(mask);
    let settings = Arc::new(settings.clone());
    recover(ledger, &mut copy, &settings, Parameters::NODE).map(drop)
}

/// Checks that recovery found exactly the intact parts of a disk, and returns their state.
pub(super) fn check_recovered(
    ledger: &Ledger,
    disk: &Disk,
    settings: &Settings,
    found: &Recovered,
    witnessed: &mut Witnessed,
) -> Result<Expected, Violation> {
    let checkpoint = disk.saved(CHECKPOINT);
    let base = checkpoint.map_or_else(Expected::default, |saved| saved.expected);
    let mut expected = base;
    let mut floor = checkpoint
        .and_then(|saved| saved.floor.as_ref())
        .map(counts);
    // Without a clock file, no start has ever completed.
    let is_unused = found.source == Source::Unused && disk.file(CLOCK).is_none();
    let mut has_loss = checkpoint.is_none() && !is_unused;
    let mut journals = Vec::from_iter(disk.journals());
    journals
        .retain(|(generation, ..)| checkpoint.is_none_or(|saved| saved.generation == *generation));
    journals.sort_unstable_by_key(|(generation, ..)| *generation);
    let has_label = journals.iter().any(|(.., journal)| journal.has_label());
    require!(
        CODEC_ROUND_TRIP,
        is_unused
            || (checkpoint.is_none() && !has_label)
            || found.header.cluster.as_deref() == Some(CLUSTER),
        "the name of the cluster is read as {:?}",
        found.header.cluster
    );
    let unread = Contents::default();
    for &(generation, file, journal) in &journals {
        let read = found
            .journals
            .iter()
            .find(|(other, _)| *other == generation);
        let contents = read.map_or(&unread, |(_, contents)| contents);
        for change in journal.check_updates(contents)? {
            expected.apply(ledger, &change);
        }
        if checkpoint.is_some() {
            journal.check_gaps(contents)?;
        } else if journal.has_label()
            && let Some(pending) = file.saved.as_ref().and_then(|saved| saved.floor.as_ref())
            // A directory that never held a message needs no repair, even if a failed start began one.
            && !(is_unused && pending.entries().iter().all(|count| *count == 0))
        {
            raise(&mut floor, counts(pending));
        }
        let damage = contents.gaps.iter().find(|gap| !gap.is_torn);
        has_loss |= damage.is_some();
        witnessed.record("torn_write", contents.gaps.iter().any(|gap| gap.is_torn));
        witnessed.record(
            "entry_salvaged",
            damage.is_some_and(|gap| gap.preceding < contents.bodies.len()),
        );
    }
    expected.check_messages(ledger, &found.store)?;
    if has_loss {
        raise(&mut floor, former_clock(ledger, settings, &base, &expected));
    }
    if let (None, Some(clock)) = (checkpoint, disk.saved(CLOCK)) {
        raise(&mut floor, ledger.clock(clock.expected.delivered));
    }
    let actual = found.header.repair.as_ref().map(counts);
    // A power loss can bring back an earlier label of an unused journal, whose floor is not recorded.
    if let (Some(actual), Some(_), true) = (actual, floor, journals.len() > 1) {
        raise(&mut floor, actual);
    }
    let members = settings.group.names().len();
    require!(
        DETECTS_DAMAGE,
        actual == floor,
        "recovery begins {}, expected {}",
        repair_text(actual.as_ref().map(|it| &it[..members])),
        repair_text(floor.as_ref().map(|it| &it[..members]))
    );
    require!(
        NO_LOSS,
        actual.is_some() || !has_loss,
        "recovery drops damaged data, and begins no repair"
    );
    if let (None, Some(floor)) = (actual, floor) {
        check_floor_is_reached(&floor, ledger.clock(expected.delivered))?;
    }
    Ok(expected)
}

/// Returns the clock that a repair must reach, if `salvaged` came from the checkpoint `base` and a damaged journal.
pub(super) fn former_clock(
    ledger: &Ledger,
    settings: &Settings,
    base: &Expected,
    salvaged: &Expected,
) -> [u64; MAX_MEMBERS] {
    let me = settings.me.index();
    let mut former = ledger.clock(salvaged.delivered);
    for own in ledger.each(salvaged.waiting & !base.waiting & ledger.by_member[me]) {
        former[me] = former[me].max(own.id.seq);
    }
    former
}

/// Describes a repair by its floor.
pub(super) fn repair_text(floor: Option<&[u64]>) -> String {
    match floor {
        Some(floor) => format!("a repair up to the clock {floor:?}"),
        None => "no repair".to_owned(),
    }
}

fn counts(clock: &Clock) -> [u64; MAX_MEMBERS] {
    std::array::from_fn(|member| clock.entries().get(member).copied().unwrap_or(0))
}

/// Raises the floor of a repair, or begins one.
fn raise(floor: &mut Option<[u64; MAX_MEMBERS]>, other: [u64; MAX_MEMBERS]) {
    for (count, other) in floor.get_or_insert_default().iter_mut().zip(other) {
        *count = other.max(*count);
    }
}
