import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { compareArrays } from '../../../src/base/bytes/bytes.js';
import type { UserRange } from '../../../src/base/key-range.js';
import { open } from '../../../src/index.js';
import { connect } from '../../../src/library/client/index.js';
import { byteClientOf } from '../../../src/library/client/typed/client-view.js';
import { Accounts, type MoneyDb } from '../../../src/tools/bench/accounts.js';
import { SILENT_PROGRESS } from '../../../src/tools/bench/machine.js';
import { type GivenTransfers, transferSettings } from '../../../src/tools/bench/transfer-settings.js';
import { runTransfers, type TransferRequest } from '../../../src/tools/bench/transfer.js';
import { runTransferPhase, type TransferPhase } from '../../../src/tools/bench/transfers.js';
import { suiteDirectory } from '../../env/temp-directory.js';
import { OneNodeCluster } from '../../redis/backend/cluster/cluster-fixture.js';
import { FakeMachine } from './fixtures.js';

const directory = suiteDirectory();

const bytes = (text: string): Uint8Array => Buffer.from(text, 'latin1');
const region = (start?: string, end?: string): UserRange => {
  return {
    start: start === undefined ? undefined : bytes(start),
    end: end === undefined ? undefined : bytes(end),
  };
};
const REGIONS = [region(undefined, 'g'), region('g', 'n'), region('n')];

/** Keeps rows in memory, and commits each transaction immediately. */
class MapDb implements MoneyDb {
  readonly rows = new Map<string, Uint8Array>();
  readonly pairs: string[][] = [];
  /** One write, or one transaction, in this many is lost. */
  losesWrite = Infinity;
  losesTransaction = Infinity;
  #writes = 0;

  batch(operations: Parameters<MoneyDb['batch']>[0]): Promise<void> {
    for (const operation of operations) {
      const name = Buffer.from(operation.key).toString('latin1');
      if (operation.type === 'put') this.rows.set(name, operation.value);
      else this.rows.delete(name);
    }
    return Promise.resolve();
  }

  view(fn: Parameters<MoneyDb['view']>[0]): ReturnType<MoneyDb['view']> {
    return fn({ getMany: (keys) => this.#find(keys), put: () => undefined });
  }

  async transaction<T>(fn: Parameters<MoneyDb['transaction']>[0]): Promise<T> {
    const written = new Map<string, Uint8Array>();
    const result = await fn({
      getMany: (keys) => this.#find(keys),
      put: (key, value) => {
        if (++this.#writes % this.losesWrite === 0) return;
        written.set(Buffer.from(key).toString('latin1'), value);
      },
    });
    this.pairs.push([...written.keys()]);
    if (this.pairs.length % this.losesTransaction === 0) return result as T;
    for (const [key, value] of written) this.rows.set(key, value);
    return result as T;
  }

  #find(keys: readonly Uint8Array[]): (Uint8Array | undefined)[] {
    return keys.map((key) => this.rows.get(Buffer.from(key).toString('latin1')));
  }
}

async function run(db: MapDb, changes: Partial<TransferPhase> = {}) {
  const accounts = new Accounts(db, REGIONS, { accounts: 20, valueBytes: 30, run: 'x' });
  await accounts.open();
  return runTransferPhase({
    accounts,
    machine: new FakeMachine(),
    progress: SILENT_PROGRESS,
    clients: 1,
    durationMs: 50,
    crossPercent: 50,
    seed: 1,
    rest: 9,
    ...changes,
  });
}

describe('accounts', () => {
  it('are assigned to the regions in turn, skipping those without room for them', () => {
    const narrow = region('n', 'n\0');
    const regions = [...REGIONS.slice(0, 2), narrow, region('n\0')];
    const accounts = new Accounts(new MapDb(), regions, { accounts: 7, valueBytes: 30, run: 'x' });
    expect(accounts.regions).toBe(3);
    const used = [regions[0], regions[1], regions[3]];
    for (const [i, key] of accounts.keys.entries()) {
      const { start, end } = used[i % 3] as UserRange;
      expect(start === undefined || compareArrays(start, key) <= 0).toBe(true);
      expect(end === undefined || compareArrays(key, end) < 0).toBe(true);
    }
    expect(new Set(accounts.keys.map(String)).size).toBe(7);
  });
});

describe('a phase of transfers', () => {
  const regionOf = (key: string): number => ['g', 'n'].filter((cut) => key >= cut).length;

  it.each([
    [0, 0],
    [100, 1],
  ])('picks two accounts for --cross %i', async (crossPercent, share) => {
    const db = new MapDb();
    const tally = await run(db, { crossPercent });
    expect(db.pairs.length).toBeGreaterThan(100);
    expect(tally.transfers).toBe(db.pairs.length);
    expect(tally.checks).toBeGreaterThan(0);
    for (const pair of db.pairs) expect(new Set(pair).size).toBe(2);
    const crossing = db.pairs.filter(([a, b]) => regionOf(a as string) !== regionOf(b as string));
    expect(crossing.length / db.pairs.length).toBe(share);
  });

  it('fails if a transfer loses money', async () => {
    const db = new MapDb();
    db.losesWrite = 101;
    await expect(run(db)).rejects.toMatchObject({
      code: 'NOKV_UNHEALTHY',
      message: expect.stringContaining('Money is not conserved') as string,
    });
  });

  it('fails when a transfer is lost as a whole, although the sum is right', async () => {
    const db = new MapDb();
    db.losesTransaction = 50;
    await expect(run(db)).rejects.toThrow(/account \d+ has -?\d+, and -?\d+ by what was/);
  });

  it('a signal stops it with its reason', async () => {
    const signal = AbortSignal.abort(new Error('enough'));
    await expect(run(new MapDb(), { signal, durationMs: 1e9 })).rejects.toThrow('enough');
  });
});

describe('transferSettings', () => {
  const given = (changes: Partial<GivenTransfers>): GivenTransfers => {
    const nothing = { accounts: undefined, concurrency: undefined, durationMs: undefined };
    const more = { cross: undefined, valueSize: undefined, seed: undefined };
    return { ...nothing, ...more, durability: 'os', ...changes };
  };

  it('returns the shares in order, without duplicates', () => {
    expect(transferSettings(given({ cross: '0, 100,0' })).cross).toEqual([0, 100]);
    expect(transferSettings(given({})).cross).toBeUndefined();
  });

  it.each([
    [{ cross: '101' }, '"101" is no percentage'],
    [{ cross: '5,' }, '"5," is no percentage'],
    [{ accounts: 1 }, 'accounts is out of range'],
    [{ valueSize: 8 }, 'value-size is out of range'],
    [{ durationMs: 0 }, 'duration is out of range'],
  ])('refuses %j', (changes, message) => {
    expect(() => transferSettings(given(changes))).toThrow(message);
  });
});

describe('runTransfers', () => {
  const cluster = OneNodeCluster.forTests(undefined, ['m']);
  const never = new AbortController().signal;
  const request = (changes: Partial<TransferRequest['settings']>): TransferRequest => {
    const sizes = { accounts: 50, clients: 8, durationMs: 300, valueBytes: 100, seed: 1 };
    return {
      settings: { ...sizes, cross: undefined, durability: 'os', ...changes },
      rounds: 1,
      workdir: join(directory, 'db'),
      isOverwriting: false,
      options: {},
      cluster: undefined,
    };
  };

  it('measures a database, and leaves it in the workdir', async () => {
    const rows = await runTransfers({ ...request({}), rounds: 2 }, SILENT_PROGRESS, never);
    expect(rows.map(({ name, round }) => [name, round])).toEqual([
      ['TRANSFER-0', 1],
      ['TRANSFER-0', 2],
    ]);
    for (const row of rows) {
      expect(row).toMatchObject({ engine: 'nokv', mode: 'os', rmw: row.ops });
      expect(row.ops).toBeGreaterThan(0);
      expect(row.scans).toBeGreaterThan(0);
      expect(row.retries).toBeGreaterThanOrEqual(row.conflicts as number);
    }
    const db = await open(join(directory, 'db'), { readOnly: true });
    expect([...db.scan()]).toHaveLength(50);
    await db.close();
    await expect(runTransfers(request({ cross: [1] }), SILENT_PROGRESS, never)).rejects.toThrow('there is one region');
  });

  it('measures a cluster within a region and between two, and leaves nothing there', async () => {
    const place = {
      connect: () => connect(cluster.address).then(byteClientOf),
      regions: () => Promise.resolve([region(undefined, 'm'), region('m')]),
    };
    const given = { ...request({ durability: 'disk' }), cluster: place };
    const rows = await runTransfers(given, SILENT_PROGRESS, never);
    expect(rows.map(({ engine, workload }) => `${engine} ${workload}`)).toEqual([
      'cluster transfer-0',
      'cluster transfer-100',
    ]);
    for (const row of rows) expect(row.ops).toBeGreaterThan(0);
    const db = await connect(cluster.address);
    expect(await db.scan().take(1)).toEqual([]);
    await db.close();
    const few = { ...given, settings: { ...given.settings, accounts: 3 } };
    await expect(runTransfers(few, SILENT_PROGRESS, never)).rejects.toThrow('3 accounts in 2 regions');
  });

  it('leaves nothing in a cluster if it is stopped while it opens the accounts', async () => {
    const stop = new AbortController();
    const connectAndStop = async () => {
      const client = byteClientOf(await connect(cluster.address));
      const batch = client.batch.bind(client);
      client.batch = (changes: Parameters<MoneyDb['batch']>[0]) =>
        batch(changes).finally(() => stop.abort(new Error('stopped')));
      return client;
    };
    const place = { connect: connectAndStop, regions: () => Promise.resolve([region()]) };
    const given = { ...request({ durability: 'disk' }), cluster: place };
    await expect(runTransfers(given, SILENT_PROGRESS, stop.signal)).rejects.toThrow('stopped');
    const db = await connect(cluster.address);
    expect(await db.scan().take(1)).toEqual([]);
    await db.close();
  });
});
