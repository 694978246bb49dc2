/** A cluster ingests tables through Raft, and the rows behave like those of any other write. */

import { describe, expect, it, onTestFinished } from 'vitest';
import { NokvError } from '../../../src/base/errors.js';
import { MIB } from '../../../src/base/limits.js';
import { Prng } from '../../../src/base/prng.js';
import { NodeClocks } from '../../../src/cluster/raftstore/time/node-clocks.js';
import type { BulkCall } from '../../../src/cluster/rpc/messages/ingest.js';
import { TableWriter } from '../../../src/engine/external/table-writer.js';
import { FAMILY_DEFAULT, FAMILY_PIECES } from '../../../src/engine/key.js';
import { ClusterDb } from '../../../src/engine/region/cluster-db.js';
import { AdminSession } from '../../../src/library/client/admin/admin-session.js';
import { ClusterAdmin } from '../../../src/library/client/admin/cluster-admin.js';
import { splitRegion } from '../../../src/library/client/admin/split.js';
import type { ClusterCalls } from '../../../src/library/client/cluster-calls.js';
import type { ClusterClient } from '../../../src/library/client/index.js';
import { reachCluster } from '../../../src/library/client/reach-cluster.js';
import { ingestIntoCluster } from '../../../src/tools/cluster-backup/ingest-into-cluster.js';
import { SeedHooks } from '../../../src/tools/sim/hooks.js';
import { inDoubt, intercept, keepSecondaryLock } from '../../library/client/support/intercept.js';
import { wrapMethod } from '../../support/patch.js';
import { FOUR_REGIONS, SimulatedCluster } from '../../support/simulated-cluster.js';
import { text } from '../../support/utf8.js';
import { type Row, tableOf } from './plain-tables.js';

class IngestWorld extends SimulatedCluster {
  readonly env = this.clientEnv();
  db!: ClusterClient;
  calls!: ClusterCalls;

  override async start(): Promise<this> {
    await super.start();
    this.db = await this.connect();
    ({ calls: this.calls } = await this.settled(reachCluster(this.env, this.addresses)));
    await this.settled(this.db.batch(['a', 'z'].map((key) => ({ type: 'del', key }))));
    return this;
  }

  ingest(rows: readonly Row[]): Promise<unknown> {
    return ingestIntoCluster(this.env, this.calls, tableOf(rows));
  }

  send(call: BulkCall): Promise<unknown> {
    return this.settled(this.calls.writeBulk(this.calls.begin('ingest'), call, 0));
  }

  async sendPiece(key: string, bytes: string): Promise<number> {
    const call = { kind: 'piece', key: Buffer.from(key), bytes: Buffer.from(bytes) } as const;
    return ((await this.send(call)) as { version: number }).version;
  }

  assemble(key: string, pieces: readonly number[]): Promise<unknown> {
    return this.send({
      kind: 'assemble',
      family: FAMILY_DEFAULT,
      key: Buffer.from(key),
      pieces,
      expiresAt: 0,
    });
  }

  async rows(): Promise<string[]> {
    const rows = await this.settled(this.db.scan().take(1_000));
    return rows.map(({ key, value }) => `${text(key)}=${text(value)}`);
  }

  /** Waits until every running store has this value in its own engine. */
  async untilStored(key: string, value: string | undefined): Promise<void> {
    const valueIn = (db: ClusterDb) => text(db.reader.get(FAMILY_DEFAULT, Buffer.from(key), 1));
    await this.until(() => [...this.nodes.values()].every(({ db }) => valueIn(db) === value), 30_000);
  }

  split(key: string): Promise<unknown> {
    return this.settled(splitRegion(new AdminSession(this.env, this.addresses, {}), Buffer.from(key)));
  }
}

/** Runs `after` on each store when it has put a table into its engine, before it applies the entry. */
function afterIngest(after: (db: ClusterDb) => Promise<void>): () => void {
  const undo = wrapMethod(ClusterDb.prototype, 'ingestTable', async function (original, table, stamp) {
    await original.call(this, table, stamp);
    await after(this);
  });
  onTestFinished(undo);
  return undo;
}

describe.each([
  ['one region', []],
  ['several regions', ['g', 'n', 't']],
])('a cluster of %s', (_, cuts) => {
  it('ingests puts, deletes and expiry times as one more write, which a watch reports', async () => {
    const world = await new IngestWorld({ cuts }).start();
    const { db, env } = world;
    await world.settled(db.batch(['b', 'h', 'u'].map((key) => ({ type: 'put', key, value: 'old' }))));
    // A watch that begins while the batch still has locks would report those rows too.
    await world.until(() => world.oldestLock() === 0);
    const reader = db.begin({ readOnly: true });
    expect(text(await world.settled(reader.get('b')))).toBe('old');
    const seen: string[] = [];
    const watching = (async () => {
      for await (const change of db.watch()) {
        if (change.type !== 'deleteRange') seen.push(`${change.type} ${text(change.key)}`);
        if (seen.length === 7) return;
      }
    })();
    await world.pass(500);
    await world.settled(db.put('c', 'before'));
    const expiresAt = Math.floor(env.clock.nowMs()) + 5_000;
    const table = tableOf([
      ['', 'empty'],
      ['b', 'new'],
      ['h', undefined],
      ['o', 'brief', expiresAt],
      ['z', 'new'],
    ]);
    let bytes = 0;
    const onProgress = (share: number): void => void (bytes += share);
    expect(await world.settled(ingestIntoCluster(env, world.calls, table, { onProgress }))).toEqual({ rows: 5 });
    expect(bytes).toBe(table.length);
    await world.settled(db.put('z', 'after'));

    expect(await world.rows()).toEqual(['=empty', 'b=new', 'c=before', 'o=brief', 'u=old', 'z=after']);
    expect((await world.settled(reader.getMany(['b', 'h', 'o']))).map(text)).toEqual(['old', 'old', undefined]);
    await world.settled(watching);
    expect(seen.sort()).toEqual(['del h', 'put ', 'put b', 'put c', 'put o', 'put z', 'put z']);
    await world.untilStored('b', 'new');
    await world.pass(5_000);
    expect(await world.settled(db.get('o'))).toBeUndefined();
  });
});

it('orders reads and conditions after an ingest in flight, and keeps other regions going', async () => {
  const world = await new IngestWorld({ seed: 2, cuts: FOUR_REGIONS }).start();
  const { db } = world;
  await world.settled(db.put('b', 'old'));
  const stale = db.begin();
  await world.settled(stale.get('b'));
  stale.put('b', 'lost update');
  let isHeld = true;
  const undo = wrapMethod(ClusterDb.prototype, 'ingestTable', async function (original, table, stamp) {
    while (isHeld) await world.nap(10);
    await original.call(this, table, stamp);
  });
  onTestFinished(undo);
  const ingesting = world.ingest([
    ['b', 'new'],
    ['c', 'new'],
  ]);
  await world.pass(200);
  const codeOf = (error: unknown): string => (error as NokvError).code;
  const outcomes = Promise.all([
    db.view(async (view) => text(await view.get('b'))),
    db.view(async (view) => (await view.scan({ gte: 'c', lt: 'd' }).take(9)).length),
    db.put('c', 'mine', { ifAbsent: true }).catch(codeOf),
    stale.commit().catch(codeOf),
  ]);
  await world.settled(db.put('x', 'elsewhere'));
  await world.pass(200);
  isHeld = false;
  await world.settled(ingesting);
  expect(await world.settled(outcomes)).toEqual(['new', 1, 'NOKV_CONFLICT', 'NOKV_CONFLICT']);
  expect(await world.rows()).toEqual(['b=new', 'c=new', 'x=elsewhere']);
});

it('resolves a lock first, cuts a table again after a split, and applies a resent table once', async () => {
  const world = await new IngestWorld({ seed: 3, cuts: FOUR_REGIONS }).start();
  const { db } = world;
  keepSecondaryLock('u');
  await world.settled(db.batch(['b', 'u'].map((key) => ({ type: 'put', key, value: 'locked' }))));
  await world.settled(
    world.ingest([
      ['t', '1'],
      ['u', '1'],
    ]),
  );
  expect(world.oldestLock()).toBe(0);
  await world.split('v');
  await world.settled(
    world.ingest([
      ['t', '2'],
      ['w', '2'],
    ]),
  );
  let isFirst = true;
  intercept(async (call, handle) => {
    const response = await handle();
    if (call.kind !== 'ingest' || response.outcome !== 'done' || !isFirst) return response;
    isFirst = false;
    await db.put('c', 'later');
    return inDoubt();
  });
  await world.settled(world.ingest([['c', '3']]));
  expect(await world.rows()).toEqual(['b=locked', 'c=later', 't=2', 'u=1', 'w=2']);
});

it('applies a table from the log after a power loss, a failed attempt and an absence', async () => {
  const world = await new IngestWorld({ seed: 4 }).start();
  world.kill(3);
  const victim = world.nodes.get(2)?.db;
  let failures = 0;
  const undo = afterIngest(async (db) => {
    if (db === victim) {
      await world.nap(1);
      await new Promise(() => undefined);
    } else if (++failures < 3) {
      throw new NokvError('NOKV_NO_SPACE', 'full', { retryable: true });
    }
  });
  const ingesting = world.ingest([['b', 'new']]);
  await world.untilStored('b', 'new');
  world.kill(2, 1);
  await world.pass(500);
  undo();
  await world.restart(2);
  await world.settled(ingesting);
  await world.settled(world.db.put('b', 'newer'));
  await world.settled(world.ingest([['c', 'last']]));
  await world.restart(3);
  await world.untilStored('c', 'last');
  await world.untilStored('b', 'newer');
});

it('gives the keys of a removed replica to no other region until its ingest has ended', async () => {
  const world = await new IngestWorld({ seed: 11 }).start();
  const admin = new ClusterAdmin(world.addresses, { env: world.env });
  await world.settled(admin.transferLeader(1, 1));
  const { db: slow, store } = world.nodes.get(3)!;
  let isHeld = true;
  const undo = wrapMethod(ClusterDb.prototype, 'ingestTable', async function (original, table, stamp) {
    while (isHeld && this === slow) await world.nap(10);
    await original.call(this, table, stamp);
  });
  onTestFinished(undo);
  await world.settled(world.db.put('y', 'old'));
  await world.untilStored('y', 'old');
  await world.settled(world.ingest([['x', 'stale']]));
  await world.settled(world.db.del('x'));
  await world.split('k');
  await world.settled(admin.removePeer({ region: 1, store: 3, wait: 10_000 }));
  await world.until(() => !store.regions.peers.has(1));
  // Neither a Raft snapshot of the new region nor the deletion of orphaned data may touch the keys.
  await world.pass(3000);
  expect([...store.peers].filter(({ region }) => region.state === 'live').length).toBe(0);
  expect(text(slow.reader.get(FAMILY_DEFAULT, Buffer.from('y'), 1))).toBe('old');
  isHeld = false;
  await world.settled(world.db.put('z', 'new'));
  await world.untilStored('z', 'new');
  await world.untilStored('x', undefined);
  await world.untilStored('y', 'old');
});

it('adds the time offset of the cluster to expiry times', async () => {
  const world = await new IngestWorld({ seed: 5 }).start();
  const expiresAt = Math.floor(world.env.clock.nowMs()) + 60_000;
  const offset = Object.getOwnPropertyDescriptor(NodeClocks.prototype, 'offsetMs') as PropertyDescriptor;
  Object.defineProperty(NodeClocks.prototype, 'offsetMs', { ...offset, get: () => 777 });
  onTestFinished(() => void Object.defineProperty(NodeClocks.prototype, 'offsetMs', offset));
  await world.settled(world.ingest([['b', 'v', expiresAt]]));
  await world.untilStored('b', 'v');
  expect([...world.nodes.values()].map(({ db }) => db.reader.expiresAt - expiresAt)).toEqual([777, 777, 777]);
});

it('refuses tables that a cluster cannot hold, and corrupt ones', async () => {
  const world = await new IngestWorld({ seed: 6 }).start();
  const refusalOf = async (name: string, fill: (writer: TableWriter) => void): Promise<unknown> => {
    const writer = new TableWriter(world.env, '/tables', { name });
    fill(writer);
    const [table] = await world.settled(writer.finish());
    return world.settled(ingestIntoCluster(world.env, world.calls, table?.file as string));
  };
  await expect(refusalOf('a', (writer) => writer.deleteRange('a', 'b'))).rejects.toThrow('it has range deletes');
  await expect(refusalOf('b', (writer) => writer.put('a', 'b', { version: 9 }))).rejects.toThrow(
    'it has custom versions',
  );
  const hidden = tableOf([['a', 'b']], FAMILY_PIECES);
  await expect(ingestIntoCluster(world.env, world.calls, hidden)).rejects.toThrow('one column family');

  const [table, key] = [tableOf([['b', 'v']]), Buffer.from('b')];
  const call = { kind: 'ingest', family: FAMILY_DEFAULT, first: key, last: key, table } as const;
  await expect(world.send({ ...call, first: Buffer.from('a') })).rejects.toThrow('its keys differ');
  await expect(world.send({ ...call, table: table.with(0, 99) })).rejects.toMatchObject({
    code: 'NOKV_INVALID',
  });
  await world.settled(world.db.put('c', 'v'));
  expect(await world.rows()).toEqual(['c=v']);
});

describe('a large value', () => {
  it('arrives in pieces, between the rows around it', async () => {
    const world = await new IngestWorld({ seed: 7 }).start();
    const large = Buffer.alloc(4 * MIB + 1, 'abcdefg');
    await world.settled(
      world.ingest([
        ['a', 'small'],
        ['large', large],
        ['z', 'small'],
      ]),
    );
    const [a, found, z] = await world.settled(world.db.getMany(['a', 'large', 'z']));
    expect([text(a), large.equals(found as Uint8Array), text(z)]).toEqual(['small', true, 'small']);
  });

  it('keeps its pieces through splits and leader changes, but not beyond the safe point', async () => {
    const world = new IngestWorld({ seed: 8, cuts: ['n'] });
    world.world.simulation = new SeedHooks({ historyMs: 10_000 }, new Prng(1));
    await world.start();
    const pieces = [await world.sendPiece('k', 'one ')];
    const abandoned = await world.sendPiece('k', 'other ');
    await world.split('k');
    for (const storeId of [1, 2]) {
      world.kill(storeId);
      pieces.push(await world.sendPiece('k', `${storeId} `));
      await world.restart(storeId);
    }
    expect(await world.rows()).toEqual([]);
    await expect(world.assemble('k', [abandoned + 1])).rejects.toThrow('a piece is missing');
    await world.assemble('k', pieces);
    await world.untilStored('k', 'one 1 2 ');
    await world.pass(25_000);
    await expect(world.assemble('k', [abandoned])).rejects.toThrow('a piece is missing or too old');
  });

  it('is refused if the stores would run out of memory when they apply it', async () => {
    const world = await new IngestWorld({ seed: 10 }).start();
    const pieces = [await world.sendPiece('k', 'a'.repeat(1000)), await world.sendPiece('k', 'b')];
    const memory = { heapBytes: 4000, totalBytes: 4000 };
    for (const { host } of world.storeEnvs.values()) Object.assign(host, { memory });
    await expect(world.assemble('k', pieces)).rejects.toThrow('exceeds a quarter of the memory');
    await world.assemble('k', pieces.slice(0, 1));
    await world.untilStored('k', 'a'.repeat(1000));
  });

  it('is fetched in a Raft snapshot by a replica that lacks a piece', async () => {
    const world = await new IngestWorld({ seed: 9 }).start();
    const follower = [...world.nodes.values()].find(({ store }) => ![...store.peers][0]?.isLeader);
    const undo = wrapMethod(ClusterDb.prototype, 'readPiece', function (original, key, version) {
      return this === follower?.db ? undefined : original.call(this, key, version);
    });
    onTestFinished(undo);
    await world.assemble('k', [await world.sendPiece('k', 'whole')]);
    await world.untilStored('k', 'whole');
    await world.until(() => follower?.db.lost.isEmpty === true);
  });
});
