/**
 * Bugs that the simulation must find. Each one temporarily patches a method of the Raft core or of the simulated disk,
 * so src contains no trace of them. Each breaks a rule on which the safety of Raft depends, and thereby tests the
 * checker.
 */

import {
  decodeEntryChange,
  HardState,
  Message,
  MSG_APP_RESP,
  MSG_HEARTBEAT,
  MSG_SNAP,
  RaftNode,
  ReadState,
  STATE_LEADER,
} from '../../../src/raft/core/index.js';
import { RaftLog } from '../../../src/raft/core/log.js';
import { MSG_VOTE } from '../../../src/raft/core/messages.js';
import { JointConfig, MajorityConfig } from '../../../src/raft/core/quorum.js';
import { Raft } from '../../../src/raft/core/raft.js';
import { ProgressTracker } from '../../../src/raft/core/tracker.js';
import { all, patch, replaceMethod, type Undo, wrapMethod } from '../../support/patch.js';
import { Disk } from './disk.js';
import type { Invariant } from './violation.js';

export interface PlantedBug {
  readonly name: string;
  /** The invariants of which any one may be violated first. */
  readonly breaks: readonly Invariant[];
  readonly plant: () => Undo;
}

/** Gives access to the internal state of the latest replica that was created for each node id. */
class Insides {
  readonly #byId = new Map<number, Raft>();
  readonly undo: Undo;

  constructor(onBuilt: (raft: Raft) => void = () => undefined) {
    const note = (raft: Raft): void => {
      if (this.#byId.get(raft.id) === raft) return;
      this.#byId.set(raft.id, raft);
      onBuilt(raft);
    };
    // Every replica becomes a follower first.
    this.undo = wrapMethod(Raft.prototype, 'becomeFollower', function (original, ...args) {
      note(this);
      original.apply(this, args);
    });
  }

  of(node: RaftNode): Raft {
    return this.#byId.get(node.id) as Raft;
  }
}

/** Runs `before` ahead of every message that a replica receives. `before` may replace the message. */
function onStep(before: (node: RaftNode, m: Message) => Message): Undo {
  return wrapMethod(RaftNode.prototype, 'step', function (original, m) {
    original.call(this, before(this, m));
  });
}

export const PLANTED_BUGS: readonly PlantedBug[] = [
  {
    name: 'a vote is sent without being persisted',
    breaks: ['durable-before-told', 'election-quorum'],
    plant: () =>
      wrapMethod(Disk.prototype, 'write', function (original, write) {
        const { hardState } = write;
        if (hardState === undefined) return original.call(this, write);
        const forgetful = new HardState(hardState.term, 0, hardState.commit);
        return original.call(this, { ...write, hardState: forgetful });
      }),
  },
  {
    name: 'the term is not persisted',
    breaks: ['durable-before-told', 'election-quorum', 'durable-state'],
    plant: () =>
      wrapMethod(Disk.prototype, 'write', function (original, write) {
        const { hardState } = write;
        if (hardState === undefined) return original.call(this, write);
        const { term, vote } = this.visible.hardState;
        const forgetful = new HardState(term, vote, hardState.commit);
        return original.call(this, { ...write, hardState: forgetful });
      }),
  },
  {
    name: 'entries are acknowledged before they are synced',
    breaks: ['durable-before-told', 'commit-quorum'],
    plant: () =>
      wrapMethod(Disk.prototype, 'sync', function (original) {
        // Only hard states are synced, together with the writes before them.
        if (this.pending.at(-1)?.hardState !== undefined) original.call(this);
      }),
  },
  {
    name: 'a leader counts its own entries before they are durable',
    breaks: ['commit-quorum'],
    plant: () =>
      wrapMethod(Raft.prototype, 'appendEntries', function (original, entries) {
        const isTaken = original.call(this, entries);
        this.tracker.progress.get(this.id)?.maybeUpdate(this.log.lastIndex());
        return isTaken;
      }),
  },
  {
    name: 'a candidate leads before its own vote is durable',
    breaks: ['election-quorum'],
    plant: () => patch(ProgressTracker.prototype, 'hasVoted', () => () => true),
  },
  {
    name: 'a node votes for every candidate',
    breaks: ['durable-before-told', 'durable-state', 'election-safety'],
    plant: () => {
      const insides = new Insides();
      const undo = onStep((node, m) => {
        if (m.type === MSG_VOTE) insides.of(node).vote = 0;
        return m;
      });
      return all(undo, insides.undo);
    },
  },
  {
    name: 'a candidate with an older log gets the vote',
    breaks: ['leader-completeness', 'commit-truth'],
    plant: () => patch(RaftLog.prototype, 'isUpToDate', () => () => true),
  },
  {
    name: 'an entry of an older term is committed by counting',
    breaks: ['commit-term'],
    plant: () =>
      replaceMethod(RaftLog.prototype, 'maybeCommit', function (index) {
        if (index <= this.committed) return false;
        this.commitTo(index);
        return true;
      }),
  },
  {
    name: 'a follower does not check the previous term',
    breaks: ['log-matching', 'commit-truth', 'refused'],
    plant: () =>
      wrapMethod(RaftLog.prototype, 'maybeAppend', function (original, index, _term, entries, committed) {
        return original.call(this, index, this.termOrZero(index), entries, committed);
      }),
  },
  {
    name: 'a follower cuts its log behind every append, conflict or not',
    breaks: ['commit-quorum', 'commit-truth', 'durable-before-told', 'refused'],
    plant: () =>
      wrapMethod(RaftLog.prototype, 'maybeAppend', function (original, index, term, entries, committed) {
        const last = original.call(this, index, term, entries, committed);
        const at = entries.findIndex((entry) => entry.index > this.committed);
        if (last !== -1 && at !== -1) this.append(entries, at);
        return last;
      }),
  },
  {
    name: 'a heartbeat tells followers a commit index beyond what they are known to hold',
    breaks: ['refused', 'commit-truth'],
    plant: () =>
      wrapMethod(Raft.prototype, 'send', function (original, m) {
        if (m.type === MSG_HEARTBEAT) m.commit = this.log.committed;
        original.call(this, m);
      }),
  },
  {
    name: 'a read is answered without asking a quorum',
    breaks: ['linearizable-read'],
    plant: () => {
      const insides = new Insides();
      const undo = wrapMethod(RaftNode.prototype, 'readIndex', function (original, context) {
        const raft = insides.of(this);
        if (raft.state !== STATE_LEADER) original.call(this, context);
        else raft.readStates.push(new ReadState(raft.log.committed, context));
      });
      return all(undo, insides.undo);
    },
  },
  {
    name: 'reads by lease without a check of the quorum',
    breaks: ['linearizable-read'],
    plant: () =>
      new Insides((raft) => {
        Object.defineProperty(raft, 'checkQuorum', { value: false });
      }).undo,
  },
  {
    name: 'in a joint configuration the new majority alone commits',
    breaks: ['commit-quorum'],
    plant: () =>
      replaceMethod(JointConfig.prototype, 'committedIndex', function (acked) {
        return this.incoming.committedIndex(acked);
      }),
  },
  {
    name: 'in a joint configuration the old majority alone commits',
    breaks: ['commit-quorum'],
    plant: () =>
      replaceMethod(JointConfig.prototype, 'committedIndex', function (acked) {
        return (this.isJoint ? this.outgoing : this.incoming).committedIndex(acked);
      }),
  },
  {
    name: 'elections ignore the old half of a joint configuration',
    breaks: ['election-quorum'],
    plant: () =>
      replaceMethod(JointConfig.prototype, 'voteResult', function (votes) {
        return this.incoming.voteResult(votes);
      }),
  },
  {
    name: 'learners count in the quorum',
    breaks: ['commit-quorum'],
    plant: () =>
      replaceMethod(ProgressTracker.prototype, 'committed', function () {
        const { voters, learners } = this.config;
        const everybody = new MajorityConfig([...voters.ids(), ...learners.ids]);
        return everybody.committedIndex(this);
      }),
  },
  {
    name: 'two conf changes are in flight',
    breaks: ['one-change-at-a-time'],
    plant: () => {
      const insides = new Insides();
      const undo = wrapMethod(RaftNode.prototype, 'proposeConfChange', function (original, change) {
        insides.of(this).pendingConfIndex = 0;
        original.call(this, change);
      });
      return all(undo, insides.undo);
    },
  },
  {
    name: 'a conf change comes into force when it is appended',
    breaks: ['configuration-safety', 'configuration-in-force', 'commit-quorum', 'refused'],
    plant: () =>
      wrapMethod(RaftNode.prototype, 'ready', function (original) {
        const ready = original.call(this);
        for (const entry of ready.entries) {
          const change = decodeEntryChange(entry);
          if (change !== undefined) tryChange(() => this.applyConfChange(change));
        }
        return ready;
      }),
  },
  {
    name: 'a snapshot replaces a longer log that it matches',
    breaks: ['commit-quorum', 'commit-truth', 'durable-before-told', 'refused', 'liveness'],
    plant: () => restoringAlways(false),
  },
  {
    name: 'an old snapshot is restored, and the commit index goes back',
    breaks: ['durable-state', 'commit-truth', 'state-machine-safety', 'refused'],
    plant: () => restoringAlways(true),
  },
];

/** Plants a bug that counts an append response of an older term. Random runs rarely expose it; see directed.test.ts. */
export function plantStaleAcks(): Undo {
  return onStep((node, m) => {
    if (m.type !== MSG_APP_RESP || m.term === 0) return m;
    const { term } = node.basicStatus().hardState;
    return m.term < term ? Object.assign(new Message(m.type, m.to), m, { term }) : m;
  });
}

/** If `isOldTaken` is set, snapshots older than the commit index are restored too. */
function restoringAlways(isOldTaken: boolean): Undo {
  const insides = new Insides();
  let isRestoring = false;
  const undoMatch = wrapMethod(RaftLog.prototype, 'matchTerm', function (original, index, term) {
    return !isRestoring && original.call(this, index, term);
  });
  const undoStep = wrapMethod(RaftNode.prototype, 'step', function (original, m) {
    isRestoring = m.type === MSG_SNAP;
    const { log } = insides.of(this);
    if (isRestoring && isOldTaken) log.committed = Math.min(log.committed, log.applied - 1);
    try {
      original.call(this, m);
    } finally {
      isRestoring = false;
    }
  });
  return all(undoStep, undoMatch, insides.undo);
}

function tryChange(apply: () => unknown): void {
  try {
    apply();
  } catch {
    // The snapshot did not fit. The attempt alone is the bug.
  }
}
