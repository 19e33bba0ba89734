//! The bugs that the simulations and tests must detect.
//!
//! In a replacement, `BUG` is a condition that holds while this bug is switched on. Otherwise the replacement must act like the original.

use crate::verify::copy::Edit;

pub(super) const UPDATE_BUGS: &[Edit] = &[
    Edit {
        what: "a slot passes while its node cannot report",
        file: "store-objects/orchestrator/src/services/target.rs",
        original: "node.is_some_and(|node| has_state(node, State::Ready))",
        replacement: "BUG || node.is_some_and(|node| has_state(node, State::Ready))",
    },
    Edit {
        what: "a crash during the update delay is no failure",
        file: "store-objects/orchestrator/src/services/verdict.rs",
        original: "Case::Crashed => !has_outlived_both,",
        replacement: "Case::Crashed => if BUG { ran < Some(monitor) } else { !has_outlived_both },",
    },
    Edit {
        what: "a task that never ran passes a monitor period of zero",
        file: "store-objects/orchestrator/src/services/verdict.rs",
        original: "Case::NeverRan => true,",
        replacement: "Case::NeverRan => !(BUG && monitor.is_zero()),",
    },
    Edit {
        what: "the reaper deletes the task that has decided its slot",
        file: "store-objects/orchestrator/src/reaper.rs",
        original: "!is_decisive(task)",
        replacement: "(BUG || !is_decisive(task))",
    },
    Edit {
        what: "each request begins the update that is under way anew",
        file: "store-objects/specs/src/replace_spec.rs",
        original: "Updating | RollbackStarted if !is_release",
        replacement: "Updating | RollbackStarted if !BUG && !is_release",
    },
    Edit {
        what: "a request just before an update begins becomes the target of its rollback",
        file: "store-objects/specs/src/replace_spec.rs",
        original: "needs_no_proof(service) || ",
        replacement: "(BUG && service.update_status.is_none()) || needs_no_proof(service) || ",
    },
    Edit {
        what: "a slot that an earlier try has given up rests beside its old task",
        file: "store-objects/orchestrator/src/services/slot.rs",
        original: "if is_current && !awaits_turn {",
        replacement: "if is_current && (BUG && has_failed || !awaits_turn) {",
    },
    Edit {
        what: "the second try of a release is a restart that no update watches",
        file: "store-objects/orchestrator/src/services/slot.rs",
        original: "let current = current",
        replacement: "let is_retry = self.tasks.last().is_some_and(|it| !target.is_outdated(it));
        if BUG && is_retry && target.service.update_status.is_none() { self.old = None; }
        let current = current",
    },
    Edit {
        what: "only the status decides about the previous spec",
        file: "store-objects/specs/src/internal/release.rs",
        original: "!has_lost_its_nodes && ",
        replacement: "!(BUG && self.service.update_status.is_some()) && !has_lost_its_nodes && ",
    },
    Edit {
        what: "an update waits for a restart without a limit",
        file: "store-objects/orchestrator/src/services/rollout.rs",
        original: "> Some(RESTART_DELAY_MAX)",
        replacement: "> Some(RESTART_DELAY_MAX) && !BUG",
    },
    Edit {
        what: "an old task stops in the plan that pauses its update",
        file: "store-objects/orchestrator/src/services/rollout.rs",
        original: "if rollout.fail(target, plan) {",
        replacement: "if rollout.fail(target, plan) { if BUG { return None; }",
    },
    Edit {
        what: "the history grows while an image is missing",
        file: "store-objects/orchestrator/src/reaper.rs",
        original: "== READY && !has_ended(task);",
        replacement: "== READY && (BUG || !has_ended(task));",
    },
    Edit {
        what: "waiting for a node completes an update",
        file: "store-objects/orchestrator/src/services/rollout.rs",
        original: "rollout.progress.is_tried() ||",
        replacement: "BUG || rollout.progress.is_tried() ||",
    },
    Edit {
        what: "a constraint that was added later is not enforced",
        file: "store-objects/orchestrator/src/services/tracked.rs",
        original: "target.adopt_constraints(task)",
        replacement: "target.adopt_constraints(task).filter(|_| !BUG)",
    },
    Edit {
        what: "a drain waits for a successor without a node",
        file: "store-objects/orchestrator/src/services/slot.rs",
        original: "slot.enforce_drain(target);",
        replacement: "if !BUG { slot.enforce_drain(target); }",
    },
    Edit {
        what: "a missing node fails the release",
        file: "store-objects/orchestrator/src/services/rollout.rs",
        original: "if lacks_node",
        replacement: "if !BUG && lacks_node",
    },
    Edit {
        what: "a missing spare node fails a release that asks no more of a node",
        file: "store-objects/orchestrator/src/services/target.rs",
        original: "if !self.successor(self.spec, &is_own)",
        replacement: "if !BUG && !self.successor(self.spec, &is_own)",
    },
    Edit {
        what: "a missing node fails a release that asks more of a node",
        file: "store-objects/orchestrator/src/services/target.rs",
        original: "new.suits_missing(node)",
        replacement: "!BUG && new.suits_missing(node)",
    },
    Edit {
        what: "a node that returns fails a global update",
        file: "store-objects/orchestrator/src/services/record.rs",
        original: "target.room(key) == Room::Open",
        replacement: "(BUG || target.room(key) == Room::Open)",
    },
    Edit {
        what: "a node that has joined fails a global update",
        file: "store-objects/orchestrator/src/services/progress.rs",
        original: "failure.filter(|_| is_judged)",
        replacement: "failure.filter(|_| BUG || is_judged)",
    },
    Edit {
        what: "a drained node lowers the base of the ratio",
        file: "store-objects/orchestrator/src/services/progress.rs",
        original: "self.recorded.unwrap_or(",
        replacement: "self.recorded.filter(|_| !BUG).unwrap_or(",
    },
    Edit {
        what: "a paused node saves a broken release from its rollback",
        file: "store-objects/orchestrator/src/services/progress.rs",
        original: "&& !self.awaited.is_empty()",
        replacement: "&& !BUG && !self.awaited.is_empty()",
    },
    Edit {
        what: "a node that returns holds up a global update",
        file: "store-objects/orchestrator/src/services/progress.rs",
        original: "|| !self.awaits_stand_in()",
        replacement: "|| !BUG && !self.awaits_stand_in()",
    },
    Edit {
        what: "the failure of a stand-in has no effect",
        file: "store-objects/orchestrator/src/services/progress.rs",
        original: "self.awaits_stand_in() && exceeds(",
        replacement: "!BUG && self.awaits_stand_in() && exceeds(",
    },
    Edit {
        what: "the pass of a stand-in leaves the update waiting",
        file: "store-objects/orchestrator/src/services/progress.rs",
        original: "&& self.passed_outside.is_empty()",
        replacement: "&& (BUG || self.passed_outside.is_empty())",
    },
    Edit {
        what: "a global release begins no update unless an old task is left",
        file: "store-objects/specs/src/replace_spec.rs",
        original: "&& is_deployed_globally(state, service)",
        replacement: "&& !BUG && is_deployed_globally(state, service)",
    },
    Edit {
        what: "a new task does not wait for a removed one",
        file: "store-objects/orchestrator/src/services/slot.rs",
        original: ".filter(|task| is_placed(target, task))",
        replacement: ".filter(|task| !BUG && is_placed(target, task))",
    },
    Edit {
        what: "a new task does not wait for a predecessor in another slot",
        file: "store-objects/orchestrator/src/services/replicas.rs",
        original: "&numbers[postponed..]",
        replacement: "&numbers[if BUG { 0 } else { postponed }..]",
    },
    Edit {
        what: "a node that returns keeps its old task until the update has completed",
        file: "store-objects/orchestrator/src/services/rollout.rs",
        original: "&& part_of(target, key, slot) == Part::Outside",
        replacement: "&& !BUG && part_of(target, key, slot) == Part::Outside",
    },
    Edit {
        what: "a node loses its verdict when it is removed",
        file: "store-objects/orchestrator/src/services/slot.rs",
        original: "Room::Gone if target",
        replacement: "Room::Gone if BUG || target",
    },
    Edit {
        what: "a new leader forgets which nodes had no room",
        file: "store-objects/orchestrator/src/services/record.rs",
        original: "None if lacks_room(slot)",
        replacement: "None if !BUG && lacks_room(slot)",
    },
    Edit {
        what: "a short history loses the record",
        file: "store-objects/orchestrator/src/services.rs",
        original: "noted.map(|(task, _)| task)",
        replacement: "noted.map(|(task, _)| task).filter(|_| !BUG)",
    },
    Edit {
        what: "an update waits for the node of a manager",
        file: "store-objects/orchestrator/src/scheduler/room.rs",
        original: "!is_manager_process(node)",
        replacement: "(BUG || !is_manager_process(node))",
    },
    Edit {
        what: "a release becomes its own previous spec during its update",
        file: "store-objects/specs/src/replace_spec.rs",
        original: "!is_on_trial &&",
        replacement: "(BUG || !is_on_trial) &&",
    },
    Edit {
        what: "a node that returns begins an update",
        file: "store-objects/orchestrator/src/services/tracked.rs",
        original: "slots.is_whole && self.has_completed",
        replacement: "!BUG && slots.is_whole && self.has_completed",
    },
    Edit {
        what: "an old task on a node that returns blocks its successor",
        file: "store-objects/orchestrator/src/services/target.rs",
        original: "!self.blocks_late_successor(old)",
        replacement: "(BUG || !self.blocks_late_successor(old))",
    },
    Edit {
        what: "a request that meets a drain begins no update",
        file: "store-objects/orchestrator/src/services/rollout.rs",
        original: "slot.tasks.iter().any(outlasts_drain)",
        replacement: "!BUG && slot.tasks.iter().any(outlasts_drain)",
    },
    Edit {
        what: "the order of mounts counts",
        file: "store-objects/specs/src/equivalence.rs",
        original: "spec.mounts.sort_by(|a, b| a.target.cmp(&b.target));",
        replacement: "if !BUG { spec.mounts.sort_by(|a, b| a.target.cmp(&b.target)); }",
    },
    Edit {
        what: "new registry credentials replace tasks",
        file: "store-objects/specs/src/equivalence.rs",
        original: "spec.pull_options = None;",
        replacement: "if !BUG { spec.pull_options = None; }",
    },
    Edit {
        what: "each request gives a slot all restart attempts again",
        file: "store-objects/orchestrator/src/services/restart.rs",
        original: "is_same_release(task, ended))",
        replacement: "if BUG { task.spec_version == ended.spec_version } else { is_same_release(task, ended) })",
    },
];

pub(super) const CLUSTER_BUGS: &[Edit] = &[
    Edit {
        what: "a reader shares a probe that is in flight",
        file: "proposer/raft/src/member/protocol/probe.rs",
        original: "if !next.is_empty() {",
        replacement: "if BUG && let Some(last) = sent.back_mut() { last.append(&mut next); } if !next.is_empty() {",
    },
    Edit {
        what: "a restarted leader answers a probe with its stored commit index",
        file: "proposer/raft/src/member/protocol/probe.rs",
        original: "state.server_state.is_leader()",
        replacement: "(BUG || state.server_state.is_leader())",
    },
    Edit {
        what: "a leader answers a probe before its first commit",
        file: "proposer/raft/src/member/protocol/probe.rs",
        original: "entry.leader_id.term == term",
        replacement: "(BUG || entry.leader_id.term == term)",
    },
    Edit {
        what: "a reader counts the voters of an old membership",
        file: "proposer/raft/src/member/reads.rs",
        original: "led.membership == own.membership",
        replacement: "BUG || led.membership == own.membership",
    },
    Edit {
        what: "a voter with a later term confirms a read",
        file: "proposer/raft/src/member/reads.rs",
        original: "it.term <= led.term",
        replacement: "BUG || it.term <= led.term",
    },
    Edit {
        what: "a learner confirms a read",
        file: "proposer/raft/src/member/reads.rs",
        original: "2 * counted >",
        replacement: "let counted = if BUG { members.nodes().filter(|(id, _)| counts(id)).count() } else { counted }; 2 * counted >",
    },
    Edit {
        what: "only the new voters confirm a read",
        file: "proposer/raft/src/member/reads.rs",
        original: ".all(has_majority)",
        replacement: ".rev().take(if BUG { 1 } else { 2 }).all(has_majority)",
    },
    Edit {
        what: "an answer counts from its arrival",
        file: "proposer/raft/src/member/protocol/link.rs",
        original: "record.record(self.peer, sent.term, sent.at);",
        replacement: "record.record(self.peer, sent.term, if BUG { record.now() } else { sent.at });",
    },
    Edit {
        what: "a member has a state before it was added",
        file: "proposer/raft/src/shared/mod.rs",
        original: "has_state: watch::Sender::default(),",
        replacement: "has_state: watch::Sender::new(BUG),",
    },
    Edit {
        what: "proposals count as joined although they do not fit into one entry",
        file: "proposer/raft/src/shared/intake.rs",
        original: "fit_into_entry(self.queue.len(), self.queued_bytes, options)",
        replacement: "(BUG || fit_into_entry(self.queue.len(), self.queued_bytes, options))",
    },
    Edit {
        what: "a forwarded command is valid in a later term",
        file: "proposer/raft/src/member/protocol/forwarding.rs",
        original: "leads.is_some_and(|term| term != accepted_in)",
        replacement: "leads.is_some_and(|term| if BUG { term < accepted_in } else { term != accepted_in })",
    },
    Edit {
        what: "a repeated command does not find its receipt",
        file: "store-core/service/src/executor.rs",
        original: "let Some((id, fingerprint)) = identity else",
        replacement: "let Some((id, fingerprint)) = identity.filter(|_| !BUG) else",
    },
    Edit {
        what: "members accept what was built on a refused proposal",
        file: "proposer/src/replica.rs",
        original: "id.version.follows(self.version)
            && (id.term, id.incarnation)",
        replacement: "(id.version.follows(self.version) || BUG && id.version > self.version) && (id.term, id.incarnation)",
    },
    Edit {
        what: "a member leads before it has applied the entries of earlier terms",
        file: "proposer/raft/src/storage/driver.rs",
        original: "self.apply_group(calls, &mut group)?;
                calls.term = term;
                self.begin_term(term);",
        replacement: "if !BUG { self.apply_group(calls, &mut group)?; }
                calls.term = term;
                self.begin_term(term);
                self.apply_group(calls, &mut group)?;",
    },
    Edit {
        what: "a leader answers transactions without changes without asking its quorum",
        file: "proposer/raft/src/raft/cluster.rs",
        original: "self.shared.confirm(term, confirmation);",
        replacement: "if BUG { confirmation.answer(Ok(())) } else { self.shared.confirm(term, confirmation) }",
    },
    Edit {
        what: "nobody completes a change of the voters whose leader was lost",
        file: "proposer/raft/src/member/membership.rs",
        original: "get_joint_config().len() > 1",
        replacement: "get_joint_config().len() > 1 && !BUG",
    },
    Edit {
        what: "entries are acknowledged before they are durable",
        file: "proposer/raft/src/storage/log_store.rs",
        original: "        self.log.append(encoded, on_durable)",
        replacement: "        if BUG {
            (on_durable as crate::storage::log::OnDurable)(Ok(()));
            return self.log.append(encoded, Box::new(drop));
        }
        self.log.append(encoded, on_durable)",
    },
    Edit {
        what: "the idle connections to a member that has vanished stay",
        file: "proposer/raft/src/member/contact.rs",
        original: "peers.note_reconnected(peer, since);",
        replacement: "if !BUG { peers.note_reconnected(peer, since); }",
    },
    Edit {
        what: "a follower truncates one entry too many",
        file: "proposer/raft/src/storage/log_store.rs",
        original: "let last = last.map(|last| last.index).min(end);",
        replacement: "let last = last.map(|last| last.index - u64::from(BUG && last.index > 0 && Some(last.index) < end)).min(end);",
    },
    Edit {
        what: "each vote opens a connection of its own",
        file: "proposer/raft/src/member/protocol/client.rs",
        original: "let request = Frame::new(kind, |out| encode_vote_request(request, out));",
        replacement: "if BUG { self.network.links.forget(self.peer); }
        let request = Frame::new(kind, |out| encode_vote_request(request, out));",
    },
    Edit {
        what: "connections are opened only when a request needs them",
        file: "proposer/raft/src/member/contact.rs",
        original: "member.links.keep_open(peer, &address);",
        replacement: "if !BUG { member.links.keep_open(peer, &address); }",
    },
    Edit {
        what: "the first heartbeat of a leader waits for the flush of its first entry",
        file: "proposer/raft/src/member/thread.rs",
        original: "enable_heartbeat: false,",
        replacement: "enable_heartbeat: BUG,",
    },
    Edit {
        what: "a removed member never learns it",
        file: "proposer/raft/src/member/protocol/removal.rs",
        original: "return shared.removed.notify_one();",
        replacement: "return if !BUG { shared.removed.notify_one() };",
    },
    Edit {
        what: "a member that is behind tells another one that it was removed",
        file: "proposer/raft/src/member/protocol/removal.rs",
        original: "if entry.is_some() {",
        replacement: "if entry.is_some() && !BUG {",
    },
    Edit {
        what: "a leader whose disk hangs keeps its role",
        file: "proposer/raft/src/member/leader_duties.rs",
        original: "peers.flushes.is_given_up() && has_majority(member)",
        replacement: "!BUG && peers.flushes.is_given_up() && has_majority(member)",
    },
    Edit {
        what: "a member whose disk hangs keeps its leader in office",
        file: "proposer/raft/src/member/protocol/server.rs",
        original: "peers.flushes.is_given_up()",
        replacement: "!BUG && peers.flushes.is_given_up()",
    },
    Edit {
        what: "a leader hands over as soon as a flush is overdue",
        file: "proposer/raft/src/shared/flushes.rs",
        original: "waited_beyond(GIVE_UP_AFTER)",
        replacement: "waited_beyond(if BUG { FLUSH_OVERDUE_AFTER } else { GIVE_UP_AFTER })",
    },
    Edit {
        what: "a leader gives up entries that wait for a slow flush",
        file: "proposer/raft/src/member/protocol/server.rs",
        original: "channel.send(Frame::busy()).await?;",
        replacement: "if !BUG { channel.send(Frame::busy()).await?; }",
    },
    Edit {
        what: "a pause of the process counts against the disk",
        file: "proposer/journal/src/running_time.rs",
        original: ".min(Self::GAP_MAX)",
        replacement: ".min(if BUG { Duration::MAX } else { Self::GAP_MAX })",
    },
    Edit {
        what: "a member grants a pre-vote during its own election",
        file: "proposer/raft/src/member/protocol/server.rs",
        original: "response.vote_granted &= self.member.shared.allows_election();",
        replacement: "if !BUG { response.vote_granted &= self.member.shared.allows_election(); }",
    },
    Edit {
        what: "a new leader waits for its disk before the first heartbeat",
        file: "proposer/raft/src/storage/log_store.rs",
        original: "if vote.committed && stored",
        replacement: "if !BUG && vote.committed && stored",
    },
    Edit {
        what: "a candidate overtakes its own election",
        file: "proposer/raft/src/shared/campaign.rs",
        original: "!state.awaited.iter().copied().any(will_answer)",
        replacement: "(BUG || !state.awaited.iter().copied().any(will_answer))",
    },
    Edit {
        what: "a member campaigns as soon as it has stored a vote",
        file: "proposer/raft/src/storage/log_store.rs",
        original: "self.shared.campaign.postpone(timeout);",
        replacement: "if !BUG { self.shared.campaign.postpone(timeout); }",
    },
    Edit {
        what: "a leader keeps its lease in a handover",
        file: "proposer/raft/src/member/protocol/client.rs",
        original: "self.network.shared.give_up_lease(term);",
        replacement: "if !BUG { self.network.shared.give_up_lease(term); }",
    },
    Edit {
        what: "a late commit makes a replaced leader report that it leads",
        file: "proposer/raft/src/storage/driver.rs",
        original: "if self.shared.has_lease(term.get())",
        replacement: "if BUG || self.shared.has_lease(term.get())",
    },
    Edit {
        what: "a heartbeat that a follower passes on counts as contact with the leader",
        file: "proposer/raft/src/member/protocol/server.rs",
        original: "request.vote.leader_id.voted_for == self.peer",
        replacement: "(BUG || request.vote.leader_id.voted_for == self.peer)",
    },
    Edit {
        what: "a restarted member forgets the lease",
        file: "proposer/raft/src/member/thread.rs",
        original: "shared.campaign.keep_old_lease(shared.options.lease());",
        replacement: "if !BUG { shared.campaign.keep_old_lease(shared.options.lease()); }",
    },
    Edit {
        what: "members do not report a disk that hangs",
        file: "proposer/raft/src/shared/peers.rs",
        original: "out.push(self.flushes.overdue().is_some().into());",
        replacement: "if !BUG { out.push(self.flushes.overdue().is_some().into()); }",
    },
    Edit {
        what: "a leader takes proposals while the outcome of earlier ones is unknown",
        file: "proposer/raft/src/shared/intake.rs",
        original: "(id.term == term).then_some(reason)",
        replacement: "(id.term == term && !BUG).then_some(reason)",
    },
];

pub(super) const STORE_BUGS: &[Edit] = &[
    Edit {
        what: "objects are written without being read back",
        file: "store-core/src/schema/read_back.rs",
        original: "if !kind.is_exact || !found.fragile.is_none() {",
        replacement: "if !BUG && !kind.is_exact || !found.fragile.is_none() {",
    },
    Edit {
        what: "the writer keeps the object that it was given",
        file: "store-core/src/schema/read_back.rs",
        original: "settle(object, bytes, found)?;",
        replacement: "if BUG { settle(&mut object.clone(), bytes, found)? } else { settle(object, bytes, found)? };",
    },
    Edit {
        what: "a prepared update replaces an object that has changed meanwhile",
        file: "store-core/src/commit/prepared.rs",
        original: "let table = self.tables.any(old.ordinal());",
        replacement: "let table = self.tables.any(old.ordinal()); let old = match table.slot_of(&old) { \
            Some(slot) if BUG => self.tables.object(crate::schema::row::Row { ordinal: old.ordinal(), slot }), _ => old };",
    },
    Edit {
        what: "a prepared update fails if its object has changed meanwhile",
        file: "store-core/src/commit/prepared.rs",
        original: "table.address(*slot) == Some(old.address())",
        replacement: "BUG || table.address(*slot) == Some(old.address())",
    },
    Edit {
        what: "transactions after an aborted one are not aborted",
        file: "store-core/src/commit/pipeline.rs",
        original: "self.in_flight.split_off(first);",
        replacement: "self.in_flight.split_off(first); if BUG { self.in_flight.append(&mut affected.split_off(1)); }",
    },
    Edit {
        what: "watchers are notified before the state is published",
        file: "store-core/src/commit/store_state.rs",
        original: "self.committed.store(root);",
        replacement: "if BUG { self.tell_watchers(after, None); } self.committed.store(root);",
    },
    Edit {
        what: "readers see uncommitted data",
        file: "store-core/src/commit/store_state.rs",
        original: "AnySnapshot::new(self.committed.load())",
        replacement: "if BUG { return AnySnapshot::new(self.pipeline().begin().root); } AnySnapshot::new(self.committed.load())",
    },
    Edit {
        what: "a proposal that does not continue the sequence is accepted",
        file: "store-core/src/commit/pipeline.rs",
        original: "if joined == 0 && !self.committed.position.is_continued_by(id) {",
        replacement: "if !BUG && joined == 0 && !self.committed.position.is_continued_by(id) {",
    },
    Edit {
        what: "barred transactions stay in flight",
        file: "store-core/src/commit/pipeline.rs",
        original: "self.in_flight.front().is_none_or(is_barred)",
        replacement: "self.in_flight.front().is_none_or(|first| !BUG && is_barred(first))",
    },
    Edit {
        what: "a skipped proposal does not bar those that depend on it",
        file: "store-core/src/commit/pipeline.rs",
        original: "self.committed.position.having_skipped(id)",
        replacement: "if BUG { self.committed.position } else { self.committed.position.having_skipped(id) }",
    },
    Edit {
        what: "a result is returned before the data that it read is committed",
        file: "store-core/src/commit/pipeline.rs",
        original: "is_committed: self.in_flight.is_empty(),",
        replacement: "is_committed: BUG || self.in_flight.is_empty(),",
    },
    Edit {
        what: "an update whose old object is unknown matches every query",
        file: "store-core/src/watch/predicate.rs",
        original: "Old::Unknown => Match::by_key(condition, new),",
        replacement: "Old::Unknown => if BUG { Match::Yes } else { Match::by_key(condition, new) },",
    },
    Edit {
        what: "a commit does not find the watches of a key that an object has lost",
        file: "store-core/src/schema/kind_def.rs",
        original: "if !old_keys.is_same(keys) {",
        replacement: "if !BUG && !old_keys.is_same(keys) {",
    },
    Edit {
        what: "the search for ranges skips those that end after their parent in the tree",
        file: "watch-queue/src/interval_tree.rs",
        original: "&& node.end_max.is_after(key)",
        replacement: "&& (if BUG { node.interval.end.is_after(key) } else { node.end_max.is_after(key) })",
    },
    Edit {
        what: "a watch drops an update of which it cannot tell whether it matches",
        file: "store-core/src/watch/any_watch.rs",
        original: "Match::Unknown => Some(Err(CannotTell)),",
        replacement: "Match::Unknown => (!BUG).then_some(Err(CannotTell)),",
    },
    Edit {
        what: "the difference to an installed state passes for one transaction",
        file: "store-core/src/commit/pipeline.rs",
        original: "self.history.epochs().install(before, version);",
        replacement: "if !BUG { self.history.epochs().install(before, version); }",
    },
    Edit {
        what: "only watches with a matching difference hear of an installed state",
        file: "store-core/src/commit/store_state.rs",
        original: "self.watchers.deliver_to_all(at, news.events)",
        replacement: "if BUG { self.watchers.deliver(at, news.events) } else { self.watchers.deliver_to_all(at, news.events) }",
    },
    Edit {
        what: "the quota ignores the transactions in flight",
        file: "store-core/src/commit/pipeline.rs",
        original: ".saturating_add_signed(self.growth)",
        replacement: ".saturating_add_signed(if BUG { 0 } else { self.growth })",
    },
];

pub(super) const TEST_BUGS: &[Edit] = &[
    Edit {
        what: "a stream is complete after the first portion of its last page",
        file: "store-core/inspect/src/mirror.rs",
        original: "Ok((list, rest.page.is_empty() && rest.next.is_none()))",
        replacement: "Ok((list, (BUG || rest.page.is_empty()) && rest.next.is_none()))",
    },
    Edit {
        what: "a watch waits for a higher position of another history",
        file: "store-core/src/store/follow.rs",
        original: "if position.is_of(now.epoch) {",
        replacement: "if BUG || position.is_of(now.epoch) {",
    },
    Edit {
        what: "a new member gets its vote before it has the log",
        file: "proposer/raft/src/member/membership.rs",
        original: "answers && matched.map(|matched| matched.index) >= target",
        replacement: "answers && (BUG || matched.map(|matched| matched.index) >= target)",
    },
];
