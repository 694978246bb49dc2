/**
 * Bugs of a store that the simulator must find. Each patches a method, and so breaks a rule on which acknowledged
 * writes or correct reads depend.
 */

import { TIMESTAMP_MIN } from '../../../../src/base/time/timestamp.js';
import { Proposals } from '../../../../src/cluster/raftstore/mvcc/proposals.js';
import { RegionReader } from '../../../../src/cluster/raftstore/mvcc/region-reader.js';
import { Store } from '../../../../src/cluster/raftstore/store.js';
import { DeduplicationTable } from '../../../../src/cluster/raftstore/write/deduplication.js';
import { Core } from '../../../../src/engine/core/core.js';
import { Db } from '../../../../src/engine/db.js';
import { RaftLog as CoreLog } from '../../../../src/raft/core/log.js';
import { RaftLogStore } from '../../../../src/raft/log/raft-log-store.js';
import type { FaultKind } from '../../../../src/tools/sim/plan.js';
import { countAllAsReady, giveUpAlone } from '../../../cluster/raftstore/admin/merge-rules.js';
import { RULES } from '../../../cluster/raftstore/txn/transaction-rules.js';
import { PLANTED_BUGS as CORE_BUGS } from '../../../raft/sim/planted-bugs.js';
import { all, patch, type Undo } from '../../../support/patch.js';

export interface PlantedBug {
  readonly name: string;
  /** The first seed of the search, for a bug that few seeds show. Default: 1. */
  readonly seed?: number;
  /** The duration of the faults, for a bug that shows early. Default: 20 seconds. */
  readonly stormMs?: number;
  /** The kinds of faults that expose the bug. Others would only hide it. */
  readonly faults: readonly FaultKind[];
  readonly plant: () => Undo;
}

/** A sync counts as done when it begins, if `isHasty` says so of what was written since the last one. */
function plantHastySyncs(isHasty: (hasEntries: boolean) => boolean): Undo {
  const withEntries = new WeakSet<RaftLogStore>();
  const undoAppend = patch(
    RaftLogStore.prototype,
    'append',
    (original) =>
      function (this: RaftLogStore, regionId, entries, hardState) {
        if (entries.length > 0) withEntries.add(this);
        original.call(this, regionId, entries, hardState);
      },
  );
  const undoSync = patch(
    RaftLogStore.prototype,
    'sync',
    (original) =>
      function (this: RaftLogStore) {
        const hasEntries = withEntries.delete(this);
        const done = original.call(this);
        if (!isHasty(hasEntries)) return done;
        this.synced = this.written;
        done.catch(() => undefined);
        return Promise.resolve();
      },
  );
  return all(undoAppend, undoSync);
}

function plantInCore(name: string): Undo {
  const bug = CORE_BUGS.find((one) => one.name === name);
  if (bug === undefined) throw new Error('the bug of the core has another name');
  return bug.plant();
}

/** Disables one of the rules on which transactions over several regions depend. */
function switchOff(story: RegExp): Undo {
  const rule = RULES.find((one) => story.test(one.story));
  if (rule === undefined) throw new Error('the rule has another story');
  return rule.switchOff();
}

export const PLANTED_BUGS: readonly PlantedBug[] = [
  {
    name: 'versions do not follow the timestamps of PD',
    seed: 23,
    faults: ['pd', 'kill'],
    plant: () => switchOff(/^a snapshot does not show a later write/),
  },
  {
    name: 'a region that has assigned versions without PD refuses no timestamps',
    seed: 24,
    faults: ['pd'],
    plant: () => switchOff(/^an old moment is refused/),
  },
  {
    name: 'commit records are forgotten',
    seed: 24,
    stormMs: 5000,
    faults: ['pd', 'replies'],
    plant: () => switchOff(/^the mark of a rollback/),
  },
  {
    name: 'a scan passes by locks',
    seed: 10,
    faults: ['pd'],
    plant: () => switchOff(/^a scan does not pass by/),
  },
  {
    name: 'a merge commits before every store has the rows of the source',
    seed: 48,
    faults: ['pd', 'cut', 'kill'],
    plant: countAllAsReady,
  },
  {
    name: 'a merge source serves again while the target can still commit the merge',
    seed: 3,
    faults: ['pd', 'cut'],
    plant: giveUpAlone,
  },
  {
    name: 'a vote is acknowledged before its sync',
    faults: ['power', 'cut'],
    plant: () => plantHastySyncs((hasEntries) => !hasEntries),
  },
  {
    name: 'an entry is acknowledged before its sync',
    seed: 51,
    faults: ['power', 'cut'],
    plant: () => plantHastySyncs((hasEntries) => hasEntries),
  },
  {
    name: 'an entry is applied before the local log is synced',
    seed: 52,
    faults: ['power', 'slow'],
    plant: () =>
      all(
        patch(
          CoreLog.prototype,
          'hasNextCommitted',
          (original) =>
            function (this: CoreLog) {
              return original.call(this, true);
            },
        ),
        patch(
          CoreLog.prototype,
          'nextCommitted',
          (original) =>
            function (this: CoreLog) {
              return original.call(this, true);
            },
        ),
      ),
  },
  {
    name: 'a read skips ReadIndex',
    seed: 75,
    faults: ['freeze'],
    plant: () => plantInCore('a read is answered without asking a quorum'),
  },
  {
    name: 'a change of members comes into force when it is appended',
    faults: ['members', 'kill', 'cut'],
    plant: () => plantInCore('a conf change comes into force when it is appended'),
  },
  {
    name: 'a replica mistakes the removal of another replica for its own',
    seed: 2,
    faults: ['members', 'kill', 'cut'],
    plant: () =>
      patch(
        Store.prototype,
        'receive',
        (original) =>
          function (this: Store, fromStore, messages) {
            const altered = messages.map((message) => {
              if (message.kind !== 'removal') return message;
              const peerId = this.regions.peers.get(message.payload.regionId)?.region.peerId ?? 0;
              const confVersion = Number.MAX_SAFE_INTEGER;
              const payload = { ...message.payload, peerId, confVersion, isRemoved: true };
              return { ...message, payload };
            });
            original.call(this, fromStore, altered);
          },
      ),
  },
  {
    name: 'the rollback of a migration does not raise the sequence numbers',
    seed: 3,
    faults: ['migrate'],
    plant: () =>
      patch(
        Core.prototype,
        'close',
        (original) =>
          function (this: Core, lastSeq) {
            return original.call(this, lastSeq < TIMESTAMP_MIN ? lastSeq : this.lastSeq);
          },
      ),
  },
  {
    name: 'a transaction does not validate its reads',
    seed: 2,
    faults: ['cut'],
    plant: () => patch(RegionReader.prototype, 'isUnchanged', () => () => true),
  },
  {
    name: 'the log is truncated beyond what a flush covers',
    seed: 2,
    faults: ['power'],
    plant: () => patch(Db.prototype, 'sync', () => () => Promise.resolve()),
  },
  {
    name: 'a retried write is applied twice',
    seed: 3,
    faults: ['reset', 'kill', 'cut'],
    plant: () =>
      all(
        patch(DeduplicationTable.prototype, 'find', () => () => undefined),
        patch(Proposals.prototype, 'find', () => () => undefined),
      ),
  },
  {
    name: "a waiter is answered with another entry's result",
    faults: ['cut', 'freeze'],
    seed: 250,
    plant: () =>
      patch(
        Proposals.prototype,
        'settle',
        (original) =>
          function (this: Proposals, ...args) {
            return original.apply(this, args).map(({ proposal }) => ({ proposal, isApplied: true }));
          },
      ),
  },
];
