/**
 * `nokv compact --cluster` on simulated clusters: what it frees and keeps, and how it meets faults and other commands.
 */

import { describe, expect, it, onTestFinished } from 'vitest';
import { NokvError } from '../../../../src/base/errors.js';
import { KIB, MIB } from '../../../../src/base/limits.js';
import { Prng } from '../../../../src/base/prng.js';
import { CompactionRunner } from '../../../../src/engine/background/compaction-runner.js';
import { AdminSession } from '../../../../src/library/client/admin/admin-session.js';
import { ClusterAdmin } from '../../../../src/library/client/admin/cluster-admin.js';
import type { CompactOptions, StoreOutcome } from '../../../../src/library/client/admin/compact.js';
import type { ClusterClient } from '../../../../src/library/client/index.js';
import { SeedHooks } from '../../../../src/tools/sim/hooks.js';
import { credentialsOf, SecuredWorld } from '../../../server/access/secured-world.js';
import { wrapMethod } from '../../../support/patch.js';
import { type ClusterOptions, SimulatedCluster, timesOf } from '../../../support/simulated-cluster.js';
import { ENGINE } from '../../../support/simulated-world.js';

const HISTORY_MS = 20_000;
const DATA_BYTES = 2 * MIB;
const SMALL = 1000;
const LARGE = 4000;
/** Automatic compactions would free the space before the command could. */
const OPTIONS: ClusterOptions = {
  cuts: ['k/00300'],
  times: timesOf(200),
  pd: { times: timesOf(200) },
  engine: { ...ENGINE, memtableBytes: 256 * KIB, tableBytes: 128 * KIB, autoCompaction: false },
};

const keyOf = (row: number): string => `k/${String(row).padStart(5, '0')}`;

class Loaded extends SimulatedCluster {
  db!: ClusterClient;
  rows = 0;

  static async start(valueBytes = SMALL, options: ClusterOptions = {}, isEncrypted = false) {
    const world = new Loaded({ ...OPTIONS, ...options });
    world.world.simulation = new SeedHooks({ historyMs: HISTORY_MS }, new Prng(1));
    world.world.isEncrypted ||= isEncrypted;
    await world.start();
    // A region refuses a snapshot from before its store has reached PD.
    await world.pass(5000);
    world.db = await world.connect({}, world.addresses);
    world.rows = 100 * Math.floor(DATA_BYTES / valueBytes / 100);
    await world.write(() => true, Buffer.alloc(valueBytes, 'v'));
    for (const { db } of world.nodes.values()) await world.settled(db.db.flush());
    return world;
  }

  /** Puts the value into the selected rows, or deletes them. */
  async write(isSelected: (row: number) => boolean, value?: Uint8Array): Promise<void> {
    const keys = Array.from({ length: this.rows }, (_, row) => row)
      .filter(isSelected)
      .map(keyOf);
    while (keys.length > 0) {
      const batch = keys
        .splice(0, 50)
        .map((key) => (value ? ({ type: 'put', key, value } as const) : ({ type: 'del', key } as const)));
      await this.settled(this.db.batch(batch));
    }
  }

  async deleteHalf(): Promise<void> {
    await this.write((row) => row % 2 === 0);
    await this.pass(2 * HISTORY_MS);
  }

  /**
   * Leaves the garbage in many tables, each of which takes a compaction of its own. Resets the counts of compactions.
   */
  async deleteHalfInLastLevel(): Promise<void> {
    await this.write((row) => row % 2 === 0);
    await this.compact();
    await this.pass(2 * HISTORY_MS);
    for (const { db } of this.nodes.values()) db.db.parts.background().counters.compactions = 0;
  }

  compact(options?: CompactOptions): Promise<StoreOutcome[]> {
    return this.settled(this.admin().compact(options), 300_000);
  }

  used(storeId: number): number {
    return this.machine(storeId).disk.usedBytes;
  }

  compactions(storeId: number): number {
    return this.nodes.get(storeId)!.db.db.parts.background().counters.compactions;
  }

  countRows(): Promise<number> {
    return this.settled(this.db.count({ prefix: 'k/' }));
  }

  /** Makes each compaction take a second longer. */
  slowDown(): void {
    const nap = (): Promise<void> => this.nap(1000);
    onTestFinished(
      wrapMethod(CompactionRunner.prototype, 'run', async function (original, plan) {
        await nap();
        return original.call(this, plan);
      }),
    );
  }
}

const statesOf = (outcomes: readonly StoreOutcome[]): string[] =>
  outcomes.map(({ state, error }) => error?.code ?? state);
const ALL_COMPACTED = ['compacted', 'compacted', 'compacted'];

describe('after half of the rows are deleted', () => {
  it.for([
    ['small rows', SMALL, 'scattered'],
    ['small rows', SMALL, 'range'],
    ['large values', LARGE, 'scattered'],
    ['large values', LARGE, 'range'],
    ['large values', LARGE, 'encrypted'],
  ] as const)('frees nine tenths of them on every store: %s of %i bytes, %s', async ([, bytes, how]) => {
    const world = await Loaded.start(bytes, {}, how === 'encrypted');
    if (how === 'range') {
      await world.settled(world.db.clear({ gte: keyOf(0), lt: keyOf(world.rows / 2) }));
      await world.pass(2 * HISTORY_MS);
    } else {
      await world.deleteHalf();
    }
    const terms = world.peers.map(({ term }) => term);
    const before = world.storeIds.map((id) => world.used(id));

    const outcomes = await world.compact();

    expect(statesOf(outcomes)).toEqual(ALL_COMPACTED);
    for (const [i, { storeId, result }] of outcomes.entries()) {
      // The whole disk counts, so the Raft log must have lost its copy of the rows too.
      expect(world.used(storeId)).toBeLessThan(1.1 * (world.rows / 2) * bytes);
      const reported = result!.beforeBytes - result!.afterBytes;
      expect(reported / (before[i]! - world.used(storeId))).toBeCloseTo(1, 1);
      expect(result!.historyBytes).toBe(0);
    }
    expect(world.peers.map(({ term }) => term)).toEqual(terms);
    for (const id of world.storeIds) world.kill(id, id);
    await world.restart(...world.storeIds);
    expect(await world.countRows()).toBe(world.rows / 2);
  });

  it.for([SMALL, LARGE])('keeps and measures what a snapshot holds: values of %i bytes', async (bytes) => {
    const world = await Loaded.start(bytes);
    const snapshot = await world.settled(world.db.snapshot());
    await world.deleteHalf();
    for (const { result } of await world.compact()) {
      // The keys and the tombstones count too.
      expect(result!.historyBytes / ((world.rows / 2) * bytes)).toBeCloseTo(1.04, 1);
      expect(result!.historyMs === 0 || result!.historyMs > 2 * HISTORY_MS).toBe(true);
    }
    expect(await world.settled(world.db.get(keyOf(0), { snapshot }))).toHaveLength(bytes);

    snapshot.close();
    await world.pass(90_000);
    expect((await world.compact()).map(({ result }) => result!.historyBytes)).toEqual([0, 0, 0]);
    expect(world.used(1)).toBeLessThan(1.1 * (world.rows / 2) * bytes);
  });

  it('works only on the given store and range', async () => {
    const world = await Loaded.start();
    await world.deleteHalfInLastLevel();
    const range = { start: Buffer.from(keyOf(0)), end: Buffer.from(keyOf(world.rows / 4)) };
    const [outcome, ...rest] = await world.compact({ storeId: 2, range });
    expect([outcome!.storeId, rest, world.compactions(1)]).toEqual([2, [], 0]);
    const share = (outcome!.result!.beforeBytes - outcome!.result!.afterBytes) / (DATA_BYTES / 2);
    expect(share).toBeGreaterThan(0.2);
    expect(share).toBeLessThan(0.45);
    await expect(world.compact({ storeId: 9 })).rejects.toMatchObject({ code: 'NOKV_NOT_FOUND' });
  });

  it('ends beside writes, a split and an advancing safe point, and no call fails', async () => {
    const world = await Loaded.start();
    await world.deleteHalfInLastLevel();
    world.slowDown();
    const state = { isOver: false };
    const writing = (async () => {
      for (let i = 0; !state.isOver; i++) {
        await world.db.put(keyOf((202 * i + 1) % world.rows), 'new');
        await world.nap(50);
      }
    })();
    const splitting = world.nap(1500).then(() => world.admin().split(Buffer.from(keyOf(900))));
    expect(statesOf(await world.compact())).toEqual(ALL_COMPACTED);
    state.isOver = true;
    await world.settled(Promise.all([writing, splitting]));
    expect(await world.countRows()).toBe(world.rows / 2);
  });
});

describe('a disk with little space', () => {
  /** Leaves `spare` bytes beside the reserve of the store, which is 8 MiB at this size. */
  async function limit(world: Loaded, spare: number): Promise<void> {
    // The first run frees the Raft log, and takes the rows to the last level.
    await world.compact({ storeId: 1 });
    await world.pass(2 * HISTORY_MS);
    world.machine(1).disk.setCapacity(world.used(1) + 9 * MIB + spare);
    await world.pass(1000);
  }

  it('keeps its reserve, and the command says what is missing', async () => {
    const world = await Loaded.start();
    await world.write((row) => row % 2 === 0);
    await limit(world, -512 * KIB);
    const compactions = world.compactions(1);
    const outcomes = await world.compact();
    expect(statesOf(outcomes)).toEqual(['NOKV_NO_SPACE', 'compacted', 'compacted']);
    expect(outcomes[0]!.result!.lackingBytes).toBeGreaterThan(400 * KIB);
    expect(world.compactions(1)).toBe(compactions);
  });

  it('asks for no space while the history holds back all garbage', async () => {
    const world = await Loaded.start();
    await limit(world, -512 * KIB);
    await world.write((row) => row % 2 === 0);
    const outcomes = await world.compact({ storeId: 1 });
    expect(statesOf(outcomes)).toEqual(['compacted']);
    expect(outcomes[0]!.result!.historyBytes / DATA_BYTES).toBeCloseTo(0.5, 1);
    await world.pass(2 * HISTORY_MS);
    expect(statesOf(await world.compact({ storeId: 1 }))).toEqual(['NOKV_NO_SPACE']);
  });

  it('is compacted in steps that fit', async () => {
    const world = await Loaded.start();
    await world.write((row) => row % 2 === 0);
    await limit(world, 110 * KIB);
    expect(statesOf(await world.compact({ storeId: 1 }))).toEqual(['compacted']);
    expect(world.used(1)).toBeLessThan(0.55 * DATA_BYTES);
  });
});

describe('the work of a store', () => {
  /** Starts the command on a machine of its own, and returns when store 1 is in the middle of its tables. */
  async function underWay(signal?: AbortSignal) {
    const world = await Loaded.start();
    await world.deleteHalfInLastLevel();
    world.slowDown();
    const machine = world.machineAt('10.0.3.1');
    const admin = new ClusterAdmin(world.addresses, { env: machine.start().env });
    const command = admin.compact(signal && { signal });
    command.catch(() => undefined);
    await world.until(() => world.compactions(1) > 0);
    return { world, machine, command };
  }

  it.for(['interrupted', 'killed'])('stops at once when the command is %s', async (how) => {
    const interruption = new AbortController();
    const { world, machine } = await underWay(interruption.signal);
    if (how === 'killed') machine.die({ kind: 'kill' });
    else interruption.abort(new Error('Ctrl-C'));
    await world.pass(30_000);
    expect(world.storeIds.map((id) => world.compactions(id))).toEqual([1, 0, 0]);
    expect(world.nodes.get(1)!.db.db.parts.background().counters.compactionFailures).toBe(0);
    expect(statesOf(await world.compact())).toEqual(ALL_COMPACTED);
  });

  it('stops when the command is cut off, and goes on when it returns', async () => {
    const { world, machine, command } = await underWay();
    const links = world.cut(machine, [world.machine(1)]);
    await world.pass(6000);
    const compactions = world.compactions(1);
    await world.pass(6000);
    expect(world.compactions(1)).toBe(compactions);
    for (const link of links) link.heal();
    expect(statesOf(await world.settled(command))).toEqual(ALL_COMPACTED);
    expect(world.compactions(1)).toBeGreaterThan(compactions);
  });

  it.for(['restart', 'freeze'])('goes on after a %s of the store', async (fault) => {
    const { world, command } = await underWay();
    if (fault === 'freeze') {
      world.machine(1).process!.stall(10_000_000);
    } else {
      world.kill(1, 1);
      await world.pass(2000);
      await world.restart(1);
    }
    const outcomes = await world.settled(command);
    expect(statesOf(outcomes)).toEqual(ALL_COMPACTED);
    expect(outcomes[0]!.result!.beforeBytes).toBeGreaterThan(0.95 * DATA_BYTES);
    expect(await world.countRows()).toBe(world.rows / 2);
  });

  it('fails if the store stays down, and the other stores are compacted', async () => {
    const { world, command } = await underWay();
    world.kill(1);
    expect(statesOf(await world.settled(command))).toEqual(['NOKV_IO', 'compacted', 'compacted']);
  });

  it('refuses a second command, which then compacts no other store', async () => {
    const { world, command } = await underWay();
    await expect(world.compact()).rejects.toThrow('another command is compacting store 1');
    expect(world.compactions(2)).toBe(0);
    expect(statesOf(await world.settled(command))).toEqual(ALL_COMPACTED);
  });
});

it('starts one run if the reply to the start is lost', async () => {
  const world = await Loaded.start();
  let starts = 0;
  onTestFinished(
    wrapMethod(AdminSession.prototype, 'send', async function (original, address, call, options) {
      const response = await original.call(this, address, call, options);
      if (call.kind === 'compact' && call.step === 'start' && ++starts === 1) {
        throw new NokvError('NOKV_TIMEOUT', 'The reply is lost');
      }
      return response;
    }),
  );
  const before = world.nodes.get(1)!.log.segmentFiles.at(-1)!.fileNumber;
  expect(statesOf(await world.compact({ storeId: 1 }))).toEqual(['compacted']);
  // Each run begins one segment of the Raft log.
  expect([starts, world.nodes.get(1)!.log.segmentFiles.at(-1)!.fileNumber]).toEqual([2, before + 1]);
});

it('keeps the Raft log that a store which is down still needs', async () => {
  const world = await Loaded.start();
  world.kill(3);
  await world.pass(5000);
  await world.write((row) => row < 10);
  const needed = world.peer(1)!.log.lastIndex();
  expect(statesOf(await world.compact())).toEqual(['compacted', 'compacted', 'NOKV_IO']);
  for (const id of [1, 2]) expect(world.peer(id)!.log.firstIndex()).toBeLessThanOrEqual(needed);
});

it('needs an administrator, and writes one audit line on each store', async () => {
  const world = await new SecuredWorld().start();
  await world.addAccounts({ ann: { roles: ['admin'] }, max: { roles: ['monitor'] } });
  await expect(world.settled(world.admin(credentialsOf('max')).compact())).rejects.toMatchObject({
    code: 'NOKV_DENIED',
  });
  await world.settled(world.admin(credentialsOf('ann')).compact());
  const lines = world.audit.of('audit: admin request').filter((line) => line['action'] === 'compact');
  expect(lines).toMatchObject(world.storeIds.map(() => ({ user: 'ann', step: 'start' })));
});

it('reports the share of the work that is done', async () => {
  const world = await Loaded.start(SMALL, { stores: [1] });
  await world.deleteHalfInLastLevel();
  world.slowDown();
  const shares: number[] = [];
  await world.compact({
    onProgress: ({ state, percent }) => {
      if (state === 'tables') shares.push(percent ?? NaN);
    },
  });
  expect(shares).toEqual(shares.toSorted((a, b) => a - b));
  expect(new Set(shares).size).toBeGreaterThan(3);
  expect(shares[0]).toBeLessThan(30);
  expect(shares.at(-1)).toBeGreaterThan(70);
  expect(shares.at(-1)).toBeLessThanOrEqual(100);
});
