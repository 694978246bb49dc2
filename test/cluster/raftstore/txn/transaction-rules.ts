/**
 * The rules on which transactions over several regions depend. Each rule has a scenario in which it matters, and a
 * patch that disables the rule so that the scenario ends differently.
 */

import { timestampOf } from '../../../../src/base/time/timestamp.js';
import { RegionReader } from '../../../../src/cluster/raftstore/mvcc/region-reader.js';
import { TimestampAssigner } from '../../../../src/cluster/raftstore/mvcc/timestamp-assignment.js';
import { WriteEvaluator } from '../../../../src/cluster/raftstore/mvcc/write-evaluator.js';
import { Regions } from '../../../../src/cluster/raftstore/regions.js';
import { StoreTimestamps } from '../../../../src/cluster/raftstore/time/store-timestamps.js';
import { ReadRules } from '../../../../src/cluster/raftstore/txn/read-rules.js';
import { RegionWriteQueue } from '../../../../src/cluster/raftstore/write/region-write-queue.js';
import { FAMILY_DEFAULT, commitRecordsOf } from '../../../../src/engine/key.js';
import { EntryReader } from '../../../../src/engine/read/entry-reader.js';
import { patch, type Undo, wrapMethod } from '../../../support/patch.js';
import type { TwoRegions } from '../two-regions.js';

export interface Rule {
  /** The description of the scenario. */
  readonly story: string;
  /** Runs the scenario, and returns its observations. */
  readonly run: (two: TwoRegions) => Promise<readonly string[]>;
  readonly expected: readonly string[];
  readonly switchOff: () => Undo;
}

/** Makes a region assign timestamps from its own state, without a request to PD. */
export const skipTimestampRequest = (): Undo =>
  patch(StoreTimestamps.prototype, 'next', () => (_, above) => Promise.resolve(Math.max(1, above)));

const forgetOutcomes = (): Undo =>
  wrapMethod(EntryReader.prototype, 'get', function (original, family, ...rest) {
    if (family === commitRecordsOf(FAMILY_DEFAULT)) return undefined;
    return original.call(this, family, ...rest);
  });

async function killLeader({ group }: TwoRegions): Promise<void> {
  const storeId = group.leader(1)?.store.options.storeId ?? 0;
  group.kill(storeId);
  await group.until(() => group.leader(1) !== undefined);
}

export const RULES: readonly Rule[] = [
  {
    story: 'a snapshot does not show a later write without the earlier one of another region',
    run: async (two) => {
      const early = await two.timestamp();
      // The second region has seen a later timestamp than the first.
      await two.read('z', await two.timestamp());
      await two.write('z', 'earlier');
      await two.write('a', 'later');
      return [await two.read('a', early), await two.read('z', early)];
    },
    expected: ['-', '-'],
    switchOff: skipTimestampRequest,
  },
  {
    story: 'a new leader writes nothing below a timestamp that was read at the old leader',
    run: async (two) => {
      const readTs = await two.timestamp();
      const before = await two.read('a', readTs);
      await killLeader(two);
      await two.write('a', 'new');
      return [before, await two.read('a', readTs)];
    },
    expected: ['-', '-'],
    switchOff: skipTimestampRequest,
  },
  {
    story: 'an old moment is refused when a region has written on its own since, under another leader',
    run: async (two) => {
      await two.write('a', '1');
      // The clocks of the stores lag behind that of PD.
      two.pd.last = timestampOf(two.group.clock.nowMs() + 4_000);
      const readTs = await two.timestamp();
      const before = await two.read('a', readTs);
      two.pd.isAway = true;
      await killLeader(two);
      await two.write('a', '2');
      two.pd.isAway = false;
      await two.write('a', '3');
      return [before, await two.read('a', readTs)];
    },
    expected: ['1', 'NOKV_CONFLICT'],
    switchOff: () => patch(TimestampAssigner.prototype, 'refuses', () => () => false),
  },
  {
    story: 'a plain write between prewrite and commit is not lost',
    run: async (two) => {
      const id = two.transaction(await two.timestamp(), 'a');
      await two.lock(id, 'a', 'new');
      await two.lock(id, 'z', 'new');
      const between = await two.write('z', 'between');
      const version = await two.timestamp();
      await two.settle(id, 'a', 'commit', version);
      await two.settle(id, 'z', 'commit', version);
      return [between, await two.read('z')];
    },
    expected: ['NOKV_KEY_LOCKED', 'new'],
    switchOff: () => patch(WriteEvaluator.prototype, 'checkLocks', () => () => undefined),
  },
  {
    story: 'a scan does not pass by a locked row that was not there before',
    run: async (two) => {
      const id = two.transaction(await two.timestamp(), 'a');
      await two.lock(id, 'a', 'new');
      await two.lock(id, 'z', 'new');
      await two.settle(id, 'a', 'commit', await two.timestamp());
      const readTs = await two.timestamp();
      return [await two.read('a', readTs), await two.scan('n', readTs)];
    },
    expected: ['new', 'NOKV_KEY_LOCKED'],
    switchOff: () => patch(ReadRules.prototype, 'blockerOfScan', () => () => undefined),
  },
  {
    story: 'the mark of a rollback hides neither a committed value nor its outcome',
    run: async (two) => {
      const one = two.transaction(await two.timestamp(), 'a');
      await two.lock(one, 'a', 'one');
      await two.settle(one, 'a', 'commit', await two.timestamp());
      const other = two.transaction(await two.timestamp(), 'a');
      await two.lock(other, 'a', 'two');
      await two.settle(other, 'a', 'roll-back');
      const ends = [await two.settle(one, 'a', 'ask'), await two.settle(other, 'a', 'ask')];
      return [await two.read('a'), ...ends];
    },
    expected: ['one', 'committed', 'rolled-back'],
    switchOff: forgetOutcomes,
  },
  {
    story: 'a prewrite that arrives after the rollback does not revive its transaction',
    run: async (two) => {
      const id = two.transaction(await two.timestamp(), 'a');
      await two.settle(id, 'a', 'roll-back');
      const late = await two.lock(id, 'a', 'late');
      await two.lock(id, 'z', 'late');
      const end = await two.settle(id, 'a', 'commit', await two.timestamp());
      await two.settle(id, 'z', 'roll-back');
      return [typeof late === 'string' ? late : 'locked', end, await two.read('a'), await two.read('z')];
    },
    expected: ['NOKV_CONFLICT', 'rolled-back', '-', '-'],
    switchOff: forgetOutcomes,
  },
  {
    story: 'a repeated commit has the result of the first',
    run: async (two) => {
      const id = two.transaction(await two.timestamp(), 'a');
      await two.lock(id, 'a', 'new');
      const first = await two.settle(id, 'a', 'commit', await two.timestamp());
      const readTs = await two.timestamp();
      const again = await two.settle(id, 'a', 'commit', await two.timestamp());
      return [first, again, await two.read('a', readTs)];
    },
    expected: ['committed', 'committed', 'new'],
    switchOff: forgetOutcomes,
  },
  {
    story: 'a status check before the primary lock exists does not roll the transaction back',
    run: async (two) => {
      const id = two.transaction(await two.timestamp(), 'a');
      await two.lock(id, 'z', 'new');
      const met = await two.settle(id, 'a', 'ask');
      await two.lock(id, 'a', 'new');
      return [met, await two.settle(id, 'a', 'commit', await two.timestamp())];
    },
    expected: ['open', 'committed'],
    switchOff: () =>
      wrapMethod(RegionWriteQueue.prototype, 'take', function (original, pending) {
        const call = { ...pending.request.call, isExpired: true };
        original.call(this, { ...pending, request: { ...pending.request, call } });
      }),
  },
  {
    story: 'a power cut between the primary and the secondary commits leaves the transaction atomic',
    run: async (two) => {
      const id = two.transaction(await two.timestamp(), 'a');
      await two.lock(id, 'a', 'new');
      await two.lock(id, 'z', 'new');
      const version = await two.timestamp();
      await two.settle(id, 'a', 'commit', version);
      for (const storeId of [1, 2, 3]) two.group.kill(storeId, storeId);
      await two.group.startAll(false);
      const met = [await two.read('a'), await two.read('z')];
      const end = await two.settle(id, 'a', 'ask', 0, true);
      await two.settle(id, 'z', end === 'committed' ? 'commit' : 'roll-back', version);
      return [...met, end, await two.read('z')];
    },
    expected: ['new', 'NOKV_KEY_LOCKED', 'committed', 'new'],
    switchOff: forgetOutcomes,
  },
  {
    story: 'a commit record that a lock still needs exists after ten minutes',
    run: async (two) => {
      const id = two.transaction(await two.timestamp(), 'a');
      await two.lock(id, 'a', 'new');
      await two.lock(id, 'z', 'new');
      await two.settle(id, 'a', 'commit', await two.timestamp());
      await two.group.pass(660_000);
      two.pd.points = { safePoint: await two.timestamp(), released: 0 };
      await two.group.pass(5_000);
      await two.compactAll();
      return [await two.settle(id, 'a', 'ask', 0, true)];
    },
    expected: ['committed'],
    switchOff: () =>
      patch(
        Regions.prototype,
        'gcSafePointOf',
        () =>
          ({ safePoint }) =>
            safePoint,
      ),
  },
  {
    story: 'validation detects a write of a read key between prewrite and commit',
    run: async (two) => {
      const id = two.transaction(await two.timestamp(), 'z');
      await two.read('a', id.startTs);
      await two.lock(id, 'z', 'new');
      await two.write('a', 'other');
      return [await two.validate(id, 'a', await two.timestamp())];
    },
    expected: ['changed'],
    switchOff: () => patch(RegionReader.prototype, 'isUnchanged', () => () => true),
  },
];
