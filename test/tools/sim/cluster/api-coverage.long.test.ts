/**
 * Every public call of the client must be in a workload of the simulator. A new method fails this test until a workload
 * calls it.
 */

import { expect, it } from 'vitest';
import { ClusterClient } from '../../../../src/library/client/cluster-client.js';
import { ClusterScan } from '../../../../src/library/client/cluster-scan.js';
import { TransactionScan } from '../../../../src/library/client/txn/transaction-scan.js';
import { ClusterTransaction } from '../../../../src/library/client/txn/transaction.js';
import { ClusterWatch } from '../../../../src/library/client/watch/cluster-watch.js';
import { runSeed } from '../../../../src/tools/sim/run.js';
import { ATOMIC } from '../../../../src/tools/sim/scenarios/atomic/atomic.js';
import { CLUSTER } from '../../../../src/tools/sim/scenarios/cluster.js';

const CLASSES = [ClusterClient, ClusterTransaction, ClusterScan, TransactionScan, ClusterWatch];
/** Only other modules of the client call these methods. */
const INTERNAL = [
  'ClusterClient.lockHost',
  'ClusterClient.untilWritten',
  'ClusterTransaction.run',
  'ClusterTransaction.conclude',
  'ClusterTransaction.hasFailedWith',
  'ClusterTransaction.ownWrite',
  'TransactionScan.abort',
  'ClusterWatch.stop',
];
/** Only the index layer calls these internal members, and the scenario `indexes` runs that layer. */
const OF_INDEXES = [
  'ClusterClient.byteIndexHost',
  'ClusterClient.hasClusterFeature',
  'ClusterScan.readAhead',
  'TransactionScan.readAhead',
  'ClusterTransaction.rowsForLayer',
  'ClusterTransaction.getEntries',
  'ClusterTransaction.hasReached',
  'ClusterTransaction.pinReads',
  'ClusterTransaction.visitRange',
  'ClusterTransaction.visitRows',
];
/**
 * Only `find`, `count` and `live` call these internal members. test/library/queries/random-lists.long.test.ts runs
 * those calls on a simulated cluster with failovers.
 */
const OF_LISTS = ['ClusterClient.liveHost', 'ClusterScan.setPageRows', 'TransactionScan.setPageRows'];
/**
 * Only the root's key space, the recorded encodings and the guard against writes outside a transaction use these
 * internal members. test/conformance runs all three on a simulated cluster.
 */
const OF_VIEWS = [
  'ClusterClient.countOwn',
  'ClusterClient.writeExpanded',
  'ClusterClient.clearPlanned',
  'ClusterClient.writeExempt',
  'ClusterClient.regionRangeOf',
  'ClusterClient.holdWrites',
  'ClusterScan.hideForeign',
  'TransactionScan.hideForeign',
  'ClusterTransaction.rootWrites',
  'ClusterTransaction.hasWrites',
  'ClusterTransaction.strayWrites',
  'ClusterTransaction.dependOn',
];
/** Only an import calls this internal member. test/commands/cluster runs imports on a real cluster. */
const OF_IMPORTS = ['ClusterClient.getEntries'];
/** These methods only run the iterator of their scan, which the workloads use. */
const OF_ITERATORS = ['ClusterScan.toArray', 'TransactionScan.toArray'];
/**
 * The test stops as soon as every method has been called. The first two seeds are cheap, and have nearly all workloads.
 */
const SEEDS = [9, 10, 1, 2, 3, 4, 5, 6, 7, 8, 11, 12];

type Method = (this: unknown, ...args: unknown[]) => unknown;

/**
 * Wraps a method or a getter, so that it leaves `unused` when a workload calls it directly. Returns what undoes that.
 */
function spyOn(prototype: object, key: string | symbol, name: string, unused: Set<string>) {
  const original = Object.getOwnPropertyDescriptor(prototype, key) as Record<string, unknown>;
  const slot = 'get' in original ? 'get' : 'value';
  function spy(this: unknown, ...args: unknown[]): unknown {
    const frames = unused.has(name) ? new Error('where').stack?.split('\n').slice(2) : undefined;
    // The views pass each call on.
    const caller = frames?.find((frame) => !/library[/\\](handles|client[/\\]typed)[/\\]/.test(frame));
    if (caller !== undefined && /src[/\\]tools[/\\]sim[/\\]/.test(caller)) unused.delete(name);
    return (original[slot] as Method).apply(this, args);
  }
  unused.add(name);
  Object.defineProperty(prototype, key, { ...original, [slot]: spy });
  return () => Object.defineProperty(prototype, key, original);
}

it('has a workload for every public call of the client', async () => {
  const unused = new Set<string>();
  const undos = CLASSES.flatMap(({ name, prototype }) =>
    Reflect.ownKeys(prototype)
      .filter((key) => key !== 'constructor')
      .map((key) => spyOn(prototype, key, `${name}.${String(key)}`, unused)),
  );
  try {
    const exempt = [...INTERNAL, ...OF_INDEXES, ...OF_LISTS, ...OF_VIEWS, ...OF_IMPORTS, ...OF_ITERATORS];
    expect(exempt.filter((name) => !unused.delete(name))).toEqual([]);
    const atomic = await runSeed(ATOMIC, 1, { faults: [], stormMs: 3000 });
    expect(atomic.violation).toBeUndefined();
    for (const seed of SEEDS) {
      if (unused.size === 0) break;
      const { violation } = await runSeed(CLUSTER, seed, { faults: ['api'], stormMs: 8000 });
      expect(violation).toBeUndefined();
    }
    expect([...unused]).toEqual([]);
  } finally {
    for (const undo of undos) undo();
  }
});
