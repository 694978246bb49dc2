/**
 * The entries of one batch of writes get no version beyond PD's next timestamp, even if a read has overtaken the batch.
 */

import { expect, it, onTestFinished } from 'vitest';
import { StoreTimestamps } from '../../../../src/cluster/raftstore/time/store-timestamps.js';
import { wrapMethod } from '../../../support/patch.js';
import { startCluster } from '../../../support/simulated-cluster.js';
import { text } from '../../../support/utf8.js';
import { intercept } from '../support/intercept.js';

const PREFIXES = ['a', 'b', 'c'];
/** A write with this many conditions does not share its entry with another such write. */
const ROWS = 400;

it('shows all writes of a batch to a later transaction', async () => {
  const world = await startCluster({ cuts: ['n'], stores: [1] });
  const [db, reader] = [await world.connect(), await world.connect()];
  const writers = [db, await world.connect(), await world.connect()];
  await world.settled(db.put('a', 'v'));
  await world.pass(1_000);
  // The writes reach the leader in one turn, so that they share one request to PD.
  const arrived: (() => void)[] = [];
  intercept(async (call, handle) => {
    if (call.kind === 'write' && arrived.length < PREFIXES.length) {
      await new Promise<void>((resolve) => {
        if (arrived.push(resolve) === PREFIXES.length) for (const resume of arrived) resume();
      });
    }
    return handle();
  });
  let isFirst = true;
  const undo = wrapMethod(StoreTimestamps.prototype, 'next', async function (original, count, above) {
    const timestamp = await original.call(this, count, above);
    if (count === 1 || !isFirst) return timestamp;
    isFirst = false;
    // A large allocation puts PD ahead of its clock, so that its next timestamps are consecutive.
    await this.allocate(1_000_000, 0);
    await reader.view((txn) => txn.get('a'));
    return timestamp;
  });
  onTestFinished(undo);
  const writes = writers.map((writer, i) =>
    writer.batch(
      Array.from({ length: ROWS }, (_, row) => {
        return { type: 'put', key: `${PREFIXES[i]}${row}`, value: 'v', ifAbsent: true } as const;
      }),
    ),
  );
  await world.settled(Promise.all(writes));
  const values = await world.settled(reader.view((txn) => txn.getMany(['a0', 'b0', 'c0'])));
  expect(values.map(text)).toEqual(['v', 'v', 'v']);
});
