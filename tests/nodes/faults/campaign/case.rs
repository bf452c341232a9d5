//! Follows one damage until the node and its peer agree again, and checks every step.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::fs;
use std::path::PathBuf;
use std::process::Command;
use std::sync::LazyLock;

use common::damage::{Kind, contents, inflict, is_evidence};
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

use super::pair::{Original, PEER, Pair, VICTIM, poll};
use crate::Outcome;
use crate::launch::{Remedy, binary, count_reports, is_overwritten, lacks_peer};
use crate::oracle::{View, check_error_exit};
use crate::systems::{Failure, Local, System};

/// Whether the binary has `concord verify`. An earlier release is checked without it.
static HAS_VERIFY: LazyLock<bool> = LazyLock::new(|| {
    let help = Command::new(binary()).args(["verify", "--help"]).output();
    help.expect("the command starts").status.success()
});

/// The maximum number of starts that may fail because the peer is slow or not yet running.
const MAX_RETRIES: usize = 5;

type Files = Vec<(PathBuf, Vec<u8>)>;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Reaction {
    /// The node reported nothing, and lost nothing.
    Harmless,
    /// The node reported the damage, and recovered all that its peer has.
    Repaired,
    /// The node needed an operator.
    Refused,
}

impl Reaction {
    pub(super) const ALL: [Self; 3] = [Self::Harmless, Self::Repaired, Self::Refused];
}

pub(super) struct Case<S> {
    pair: Pair<S>,
    seed: u64,
    rng: ChaCha8Rng,
    has_local: bool,
    was_refused: bool,
    retries: usize,
    history: Vec<String>,
    /// Observations that are counted over all cases.
    pub(super) remarks: BTreeSet<&'static str>,
}

impl<S: System> Case<S> {
    pub(super) fn new(original: &Original<S>, seed: u64) -> Self {
        Self {
            pair: Pair::copy(original),
            seed,
            // The damage draws from the stream of `seed` itself.
            rng: ChaCha8Rng::seed_from_u64(!seed),
            has_local: original.has_local,
            was_refused: false,
            retries: 0,
            history: Vec::new(),
            remarks: BTreeSet::new(),
        }
    }

    pub(super) fn run(&mut self, is_running: bool) -> Outcome<(Kind, Reaction)> {
        if is_running {
            self.pair.start(VICTIM, false);
            self.write()?;
        }
        let damage = inflict(&self.store(), self.seed).expect("the store has data");
        self.history.push(damage.to_string());
        if is_running {
            self.continue_running()?;
        }
        // Such a node waits for seconds before it refuses to start without its peer.
        if S::REPAIRS_BEFORE_READY && self.rng.random_ratio(7, 8) {
            self.start_peer();
        }
        self.start_damaged()?;
        // Without the peer, a repair cannot finish, and must not be forgotten.
        if self.read_victim()?.is_repairing {
            let kill = self.rng.random();
            self.stop(kill)?;
            self.start(false)?;
            self.read_victim()?;
        }
        self.converge()?;
        self.check_local()?;
        self.stop(false)?;
        if self.verify()?.is_some_and(|code| code != 0) {
            return Err("the store is damaged after its repair".to_owned());
        }
        let reaction = if self.was_refused {
            Reaction::Refused
        } else if count_reports(&self.pair.stderr(VICTIM)) > 0 {
            Reaction::Repaired
        } else {
            Reaction::Harmless
        };
        Ok((damage.kind, reaction))
    }

    /// Returns the executed steps, and the end of each member's standard error.
    pub(super) fn report(&self) -> String {
        let mut report = format!("history: {}\n", self.history.join("; "));
        for (member, name) in [(VICTIM, "node"), (PEER, "peer")] {
            let stderr = self.pair.stderr(member);
            let lines: Vec<_> = stderr.lines().collect();
            for line in &lines[lines.len().saturating_sub(12)..] {
                writeln!(report, "{name}: {line:.400}").expect("a string takes any text");
            }
        }
        report
    }

    fn store(&self) -> PathBuf {
        let launch = self.pair.launch(VICTIM, false);
        self.pair.folder().join(launch.path::<S>())
    }

    /// Returns the directory that contains the store and its damaged copies.
    fn directory(&self) -> PathBuf {
        let launch = self.pair.launch(VICTIM, false);
        self.pair.folder().join(launch.store)
    }

    fn evidence(&self) -> Files {
        let directory = self.directory();
        let mut files = contents(&directory);
        files.retain(|(file, _)| is_evidence(&directory, file));
        files
    }

    /// Lets clients and the peer use a node whose store was damaged under it, then stops both nodes.
    fn continue_running(&mut self) -> Outcome {
        // Otherwise the peer is the first to make the node read its store.
        if self.rng.random() {
            self.read_victim()?;
        }
        self.converge()?;
        if self.pair.stderr(VICTIM).contains("damaged") {
            self.remarks.insert("found by a running node");
        }
        // If the damaged page is no longer in use, the node finds its store intact when it opens it again.
        if self.has_rebuilt() && self.evidence().is_empty() {
            return Err("a running node kept no evidence".to_owned());
        }
        let kill = self.rng.random();
        self.stop(kill)?;
        self.pair.stop(PEER, true);
        Ok(())
    }

    /// Starts the node, and compares its reaction with the verdict of `concord verify`.
    fn start_damaged(&mut self) -> Outcome {
        let before = contents(&self.directory());
        let code = self.verify()?;
        if contents(&self.directory()) != before {
            return Err("concord verify changed the store".to_owned());
        }
        let offset = self.pair.stderr(VICTIM).len();
        let is_ready = self.pair.start(VICTIM, false);
        let is_repair = is_ready && self.pair.stderr(VICTIM)[offset..].contains("damaged");
        self.history.push(format!("ready: {is_ready}"));
        let agrees = match code {
            None => true,
            Some(0) => is_ready && !is_repair,
            Some(1) => !is_ready || is_repair,
            Some(2) => !is_ready,
            Some(_) => false,
        };
        if !agrees {
            return Err(format!(
                "the node contradicts exit code {code:?} of concord verify"
            ));
        }
        if code == Some(2) {
            self.remarks
                .insert("not recognized as a store by concord verify");
        }
        if is_repair {
            self.check_evidence(&before)?;
        }
        if is_ready {
            return Ok(());
        }
        self.pair.node(VICTIM).wait();
        if contents(&self.directory()) != before {
            return Err("the node changed a store that it refused".to_owned());
        }
        self.handle_refusal()
    }

    /// Checks that a repair has kept a copy of each file that the store had before.
    fn check_evidence(&self, before: &Files) -> Outcome {
        let evidence = self.evidence();
        let is_kept =
            |bytes: &[u8]| bytes.is_empty() || evidence.iter().any(|(_, kept)| kept == bytes);
        match before.iter().find(|(_, bytes)| !is_kept(bytes)) {
            Some((file, _)) => Err(format!("no evidence of {} was kept", file.display())),
            None => Ok(()),
        }
    }

    /// Returns the exit code of `concord verify`, if the binary has that command.
    fn verify(&mut self) -> Outcome<Option<i32>> {
        if !*HAS_VERIFY {
            return Ok(None);
        }
        let mut command = Command::new(binary());
        let output = command.arg("verify").arg(self.store()).output();
        let output = output.expect("the command starts");
        let text = [output.stdout, output.stderr].concat();
        let text = String::from_utf8_lossy(&text);
        self.history.push(format!("verify: {text:.600}"));
        match output.status.code() {
            Some(code) if !text.contains("panicked") => Ok(Some(code)),
            _ => Err("concord verify crashed".to_owned()),
        }
    }

    fn start(&mut self, accept_loss: bool) -> Outcome {
        self.history
            .push(format!("start, accept_loss: {accept_loss}"));
        if self.pair.start(VICTIM, accept_loss) {
            Ok(())
        } else {
            Err("the node does not start".to_owned())
        }
    }

    fn stop(&mut self, kill: bool) -> Outcome {
        self.history.push(format!("stop, kill: {kill}"));
        let mut node = self.pair.take(VICTIM);
        let reports = count_reports(&node.complaints());
        node.send(if kill { "-KILL" } else { "-TERM" });
        let status = node.wait();
        if kill || status.success() {
            return Ok(());
        }
        // The last commit may read damaged bytes.
        let stderr = node.complaints();
        check_error_exit(status, &stderr)?;
        if count_reports(&stderr) == reports && !is_overwritten(&stderr) {
            return Err("the shutdown failed without a report of damage".to_owned());
        }
        self.remarks.insert("found by a shutdown");
        Ok(())
    }

    /// Checks the exit of the node, then acts as its operator.
    fn handle_refusal(&mut self) -> Outcome {
        let mut node = self.pair.take(VICTIM);
        let status = node.wait();
        let stderr = node.complaints();
        check_error_exit(status, &stderr)?;
        if is_overwritten(&stderr) {
            self.remarks.insert("taken for a copy over the store");
            return self.start_damaged();
        }
        let launch = self.pair.launch(VICTIM, false);
        let remedy =
            launch.check_refusal::<S>(self.pair.folder(), self.pair.stderr_path(VICTIM))?;
        if lacks_peer(&stderr) && self.retries < MAX_RETRIES {
            self.retries += 1;
            self.remarks.insert("waited for the peer to start");
            self.start_peer();
            return self.start_damaged();
        } else if lacks_peer(&stderr) {
            return Err("the node does not reach its peer".to_owned());
        } else if remedy == Remedy::Retry {
            return Err("the node refused its store only once".to_owned());
        }
        let accept_loss = remedy == Remedy::AcceptLoss;
        self.was_refused = true;
        if !self.has_local {
            self.remarks
                .insert("refused, in a preparation without local records");
        }
        if !accept_loss {
            self.remarks.insert("replaced by an empty store");
            fs::remove_dir_all(self.directory()).expect("the store exists");
        }
        let before = contents(&self.directory());
        self.start(accept_loss)?;
        self.check_evidence(&before)?;
        if self.read_victim()?.is_repairing {
            return Err("the node is repairing although its loss was accepted".to_owned());
        }
        Ok(())
    }

    fn handle_failure(&mut self, failure: Failure) -> Outcome {
        self.history.push(format!("failure: {failure:?}"));
        // A node that fails a request must exit.
        poll(|| {
            let has_exited = self.pair.node(VICTIM).has_exited();
            Ok(has_exited
                .then_some(())
                .ok_or(format!("the node runs on after {failure:?}")))
        })?;
        self.handle_refusal()
    }

    /// Writes to the node, and returns whether it acknowledged.
    fn write(&mut self) -> Outcome<bool> {
        match self.pair.write(VICTIM, 3) {
            Ok(is_acknowledged) => Ok(is_acknowledged),
            Err(failure) => self.handle_failure(failure).map(|()| false),
        }
    }

    fn has_rebuilt(&self) -> bool {
        self.pair.stderr(VICTIM).contains("rebuilt")
    }

    /// Returns whether the node may serve without records that it had, and without waiting for its peer.
    fn may_forget(&self) -> bool {
        self.was_refused || self.pair.stderr(VICTIM).contains("discarded")
    }

    /// Reads the node, and checks that it shows no wrong value and denies no write without an excuse.
    fn read_victim(&mut self) -> Outcome<View> {
        let view = match self.pair.read(VICTIM) {
            Ok(view) => view,
            Err(failure) => {
                self.handle_failure(failure)?;
                return self.read_victim();
            }
        };
        let checked = view.check_values(self.pair.sent);
        checked.map_err(|violation| format!("the node {violation}"))?;
        let [own, peer] = &self.pair.writes;
        let denied = view.denied(own);
        if !denied.is_empty() && !self.may_forget() {
            if count_reports(&self.pair.stderr(VICTIM)) == 0 || !self.has_rebuilt() {
                return Err(format!("the node silently lost the writes {denied:?}"));
            }
            if !self.pair.is_running(PEER) || !denied.is_disjoint(peer) {
                return Err(format!(
                    "the node denies {denied:?} before it has asked its peer"
                ));
            }
        }
        if !denied.is_subset(peer) {
            self.remarks
                .insert("lost writes that the peer lacked, with a message");
        }
        let own = &mut self.pair.writes[VICTIM];
        own.retain(|id| !denied.contains(id));
        own.extend(view.counts.keys());
        Ok(view)
    }

    fn read_peer(&mut self) -> Outcome<View> {
        let view = self.pair.read(PEER);
        let view = view.map_err(|failure| format!("the peer failed: {failure:?}"))?;
        let checked = view.check_values(self.pair.sent);
        checked.map_err(|violation| format!("the peer {violation}"))?;
        if view.is_repairing || !view.denied(&self.pair.writes[PEER]).is_empty() {
            return Err("the damage has spread to the peer".to_owned());
        }
        self.pair.writes[PEER].extend(view.counts.keys());
        Ok(view)
    }

    fn start_peer(&mut self) {
        if !self.pair.is_running(PEER) {
            self.history.push("start the peer".to_owned());
            self.pair.start(PEER, false);
        }
    }

    /// Starts the peer, and waits until both nodes agree, also on new writes.
    fn converge(&mut self) -> Outcome {
        self.start_peer();
        let mut has_written = false;
        poll(|| {
            has_written = has_written || self.write()?;
            let victim = self.read_victim()?;
            let peer = self.read_peer()?;
            Ok(if victim.is_repairing || !has_written {
                Err("the node is still repairing its store".to_owned())
            } else if victim != peer {
                let [own, peer] = &self.pair.writes;
                Err(format!("the nodes differ in the writes {:?}", own ^ peer))
            } else {
                Ok(())
            })
        })
    }

    /// Checks that no repair hides the loss of records that a peer cannot supply.
    fn check_local(&mut self) -> Outcome {
        if self.pair.stderr(VICTIM).contains("discarded") {
            self.remarks.insert("discarded as an incomplete write");
        }
        if !self.has_local || self.may_forget() {
            return Ok(());
        }
        match S::read_local(self.pair.node(VICTIM)) {
            Ok(Local::Intact) => Ok(()),
            Ok(Local::KnownLost) if self.has_rebuilt() => {
                self.remarks
                    .insert("lost records that are never replicated, and fails their reads");
                Ok(())
            }
            found => Err(format!("the node lost records that no peer has: {found:?}")),
        }
    }
}
