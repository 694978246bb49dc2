/**
 * Dispatches every message: first the term checks, then the handling common to all roles, then the current role's.
 * Ticks become local messages.
 */

import { RaftError } from '../../base/errors.js';
import {
  CAMPAIGN_ELECTION,
  CAMPAIGN_PRE_ELECTION,
  handleVoteRequest,
  hup,
  isTransferCampaign,
  voteLine,
} from './election.js';
import { ENTRY_CONF_CHANGE_V2, entriesSize, Entry, NO_DATA, payloadsSize } from './entry.js';
import { hex, NONE } from './ids.js';
import {
  Message,
  messageTypeName,
  MSG_APP,
  MSG_APP_RESP,
  MSG_BEAT,
  MSG_CHECK_QUORUM,
  MSG_HEARTBEAT,
  MSG_HUP,
  MSG_PRE_VOTE,
  MSG_PRE_VOTE_RESP,
  MSG_PROP,
  MSG_SNAP,
  MSG_STORAGE_APPEND_RESP,
  MSG_STORAGE_APPLY_RESP,
  MSG_VOTE,
  voteResponseType,
} from './messages.js';
import type { Raft } from './raft.js';
import { announceCommit } from './replication.js';
import { STATE_FOLLOWER, STATE_LEADER, type Snapshot } from './state.js';
import { stepCandidate, stepFollower } from './step-follower.js';
import { stepLeader } from './step-leader.js';

/** Takes a message, which is the replica's from now on. False when a proposal was dropped. */
export function step(r: Raft, m: Message): boolean {
  if (m.term !== 0 && m.term !== r.term) {
    if (m.term < r.term) {
      stepOlderTerm(r, m);
      return true;
    }
    if (!stepLaterTerm(r, m)) return true;
  }
  switch (m.type) {
    case MSG_HUP:
      hup(r, r.preVote ? CAMPAIGN_PRE_ELECTION : CAMPAIGN_ELECTION);
      return true;
    case MSG_STORAGE_APPEND_RESP:
      if (m.index !== 0) r.log.unstable.stableTo(m.index, m.logTerm);
      if (m.snapshot !== undefined) appliedSnapshot(r, m.snapshot);
      return true;
    case MSG_STORAGE_APPLY_RESP:
      applied(r, m);
      return true;
    case MSG_VOTE:
    case MSG_PRE_VOTE:
      handleVoteRequest(r, m);
      return true;
    default:
      if (r.state === STATE_LEADER) return stepLeader(r, m);
      return r.state === STATE_FOLLOWER ? stepFollower(r, m) : stepCandidate(r, m);
  }
}

/**
 * Handles a message with a later term, which usually makes this node a follower. Returns false if the message is
 * ignored.
 */
function stepLaterTerm(r: Raft, m: Message): boolean {
  if (m.type === MSG_VOTE || m.type === MSG_PRE_VOTE) {
    const hasLease = r.checkQuorum && r.lead !== NONE && r.electionElapsed < r.electionTicks;
    if (hasLease && !isTransferCampaign(m)) {
      // The leader's lease still holds, because it sent a message within the election timeout. Ignore the disruptive
      // candidate.
      const line = voteLine(r, m);
      r.logger.info(
        `${line.before} ignored ${messageTypeName(m.type)} from ${line.after}: ` +
          `lease is not expired (remaining ticks: ${r.electionTicks - r.electionElapsed})`,
      );
      return false;
    }
  }
  // A pre-vote does not change the term. A granted response carries the future term that this node requested.
  if (m.type === MSG_PRE_VOTE || (m.type === MSG_PRE_VOTE_RESP && !m.reject)) return true;
  r.logger.info(
    `${hex(r.id)} [term: ${r.term}] received a ${messageTypeName(m.type)} message ` +
      `with higher term from ${hex(m.from)} [term: ${m.term}]`,
  );
  const isFromLeader = m.type === MSG_APP || m.type === MSG_HEARTBEAT || m.type === MSG_SNAP;
  r.becomeFollower(m.term, isFromLeader ? m.from : NONE);
  return true;
}

/** A message of an earlier term is ignored, or answered so that its sender learns of ours. */
function stepOlderTerm(r: Raft, m: Message): void {
  const isFromLeader = m.type === MSG_HEARTBEAT || m.type === MSG_APP;
  if (isFromLeader && (r.checkQuorum || r.preVote || !isReachedByOurCampaigns(r, m.from))) {
    // Votes of a later term may be ignored in this mode, so a node that was cut off and raised its
    // term could never come back: this answer makes the leader of the earlier term step down.
    r.send(new Message(MSG_APP_RESP, m.from));
  } else if (m.type === MSG_PRE_VOTE || isVoteToAnswer(r, m)) {
    // Ignoring the request could deadlock the group, because the candidate may have the longer log but an old term.
    const line = voteLine(r, m);
    r.logger.info(`${line.before} rejected ${messageTypeName(m.type)} from ${line.after}`);
    const response = new Message(voteResponseType(m.type), m.from);
    response.term = r.term;
    response.reject = true;
    r.send(response);
  } else if (m.type === MSG_STORAGE_APPEND_RESP) {
    if (m.index !== 0) {
      // The entries may have been replaced since, and the write of the new ones may still be in flight. See
      // storage-messages.ts.
      r.logger.info(
        `${hex(r.id)} [term: ${r.term}] ignored entry appends from a ` +
          `${messageTypeName(m.type)} message with lower term [term: ${m.term}]`,
      );
    }
    // A snapshot holds committed state, whatever the term.
    if (m.snapshot !== undefined) appliedSnapshot(r, m.snapshot);
  } else {
    r.logger.info(
      `${hex(r.id)} [term: ${r.term}] ignored a ${messageTypeName(m.type)} message ` +
        `with lower term from ${hex(m.from)} [term: ${m.term}]`,
    );
  }
}

/** True if node `id` will learn this node's term from its vote requests. */
function isReachedByOurCampaigns(r: Raft, id: number): boolean {
  if (r.likeEtcd) return true;
  return r.isPromotable() && r.tracker.config.voters.has(id);
}

/**
 * True if a vote request with an old term needs a rejection: the candidate would never learn the term otherwise, and
 * may need this vote. A node that has a leader stays silent, so that a removed node cannot learn the term and depose
 * that leader.
 */
function isVoteToAnswer(r: Raft, m: Message): boolean {
  return m.type === MSG_VOTE && r.lead === NONE && !isReachedByOurCampaigns(r, m.from);
}

function applied(r: Raft, m: Message): void {
  const last = m.entries[m.entries.length - 1];
  if (last === undefined) return;
  appliedTo(r, last.index, entriesSize(m.entries));
  r.reduceUncommitted(payloadsSize(m.entries));
}

function appliedSnapshot(r: Raft, snapshot: Snapshot): void {
  r.log.unstable.stableSnapshotTo(snapshot.index);
  appliedTo(r, snapshot.index, 0);
}

function appliedTo(r: Raft, index: number, bytes: number): void {
  const newApplied = Math.max(index, r.log.applied);
  r.log.appliedTo(newApplied, bytes);
  const { config } = r.tracker;
  if (!config.autoLeave || newApplied < r.pendingConfIndex || r.state !== STATE_LEADER) return;
  // The joint configuration is in force and nothing else is pending: leave it. Refused while
  // leadership is being transferred; then the next applied entry, or the next leader, tries again.
  const m = new Message(MSG_PROP, NONE);
  m.entries = [new Entry(ENTRY_CONF_CHANGE_V2, 0, 0, NO_DATA)];
  if (tryStep(r, m)) {
    r.logger.info(`initiating automatic transition out of joint configuration ${String(r.tracker.config)}`);
  } else {
    r.logger.debug(
      'not initiating automatic transition out of joint configuration ' +
        `${String(r.tracker.config)}: raft proposal dropped`,
    );
  }
}

/** Works like `step`, but treats a `limit` error as a dropped proposal. */
function tryStep(r: Raft, m: Message): boolean {
  try {
    return step(r, m);
  } catch (error) {
    if (error instanceof RaftError && error.reason === 'limit') return false;
    throw error;
  }
}

/** A tick of the embedder's clock. `delayTicks` extends the election timeout. */
export function tick(r: Raft, delayTicks = 0): void {
  if (r.state === STATE_LEADER) tickHeartbeat(r);
  else tickElection(r, delayTicks);
}

/** Followers and candidates campaign when their time is over. */
function tickElection(r: Raft, delayTicks: number): void {
  r.electionElapsed++;
  // Compare the ticks first, because `isPromotable` costs more.
  if (r.electionElapsed < r.randomizedElectionTicks + delayTicks || !r.isPromotable()) return;
  r.electionElapsed = 0;
  if (!tryStep(r, fromSelf(r, MSG_HUP))) {
    r.logger.debug('error occurred during election: term or index would pass 2^53');
  }
}

/** Leaders check their quorum and send heartbeats. */
function tickHeartbeat(r: Raft): void {
  r.heartbeatElapsed++;
  r.electionElapsed++;
  if (r.electionElapsed >= r.electionTicks) {
    r.electionElapsed = 0;
    if (r.checkQuorum) step(r, fromSelf(r, MSG_CHECK_QUORUM));
    // Abort a leader transfer that has taken longer than an election timeout.
    if (r.state === STATE_LEADER) r.leadTransferee = NONE;
  }
  if (r.state !== STATE_LEADER) return;
  if (r.heartbeatElapsed < r.heartbeatTicks) {
    if (r.lazyCommitBroadcast) announceCommit(r);
    return;
  }
  r.heartbeatElapsed = 0;
  step(r, fromSelf(r, MSG_BEAT));
}

function fromSelf(r: Raft, type: number): Message {
  const m = new Message(type, NONE);
  m.from = r.id;
  return m;
}
