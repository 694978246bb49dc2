import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { leaseMsFor } from '../../../src/engine/concurrency/wait-lines.js';
import { Grant } from '../../../src/library/multi-process/owner/grants.js';
import { SILENCE_MS_MAX } from '../../../src/library/multi-process/protocol.js';
import type { DefinedCollection } from '../../../src/library/types/database.js';
import type { Db } from '../../../src/library/types/embedded.js';
import { LocalMachine } from './local-machine.js';

const ENCODINGS = { keyEncoding: 'utf8', valueEncoding: 'json' } as const;
const LEASE_MS = leaseMsFor(0);
/** More transactions than the window of a member has requests. */
const MANY = 300;

interface Rows {
  get(key: string): { n: number } | undefined;
  put(key: string, value: { n: number }): unknown;
}

interface Counters extends Rows {
  transaction(fn: (txn: Rows) => unknown, options?: { retries: number }): Promise<unknown>;
}

const times = <T>(length: number, make: (i: number) => T): T[] => Array.from({ length }, (_, i) => make(i));

function increment(rows: Counters, key: string, meanwhile?: (txn: Rows) => unknown, retries = 10): Promise<unknown> {
  return rows.transaction(
    async (txn) => {
      const n = txn.get(key)?.n ?? 0;
      await meanwhile?.(txn);
      txn.put(key, { n: n + 1 });
    },
    { retries },
  );
}

async function countersOf(db: Db, kind: string): Promise<Counters> {
  if (kind === 'plain') return db.collection('counters', ENCODINGS) as unknown as Counters;
  const rows = (await db.define('counters', ENCODINGS)) as DefinedCollection<string, { n: number }, 'sync'>;
  await rows.index('n', { fields: ['n'] });
  return rows;
}

async function twoMembers(kind = 'plain') {
  const machine = new LocalMachine();
  const open = async () => {
    const member = await machine.open();
    return Object.assign(member, { rows: await machine.settled(countersOf(member.db, kind)) });
  };
  const msOf = async (work: Promise<unknown>, stepMs = 50): Promise<number> => {
    const sinceMs = machine.clock.monotonicMs();
    await machine.settled(work, stepMs);
    return machine.clock.monotonicMs() - sinceMs;
  };
  onTestFinished(() => void vi.restoreAllMocks());
  return { machine, msOf, host: await open(), guest: await open() };
}

/** Starts transactions on the key "hot" in the guest, which stops receiving during the first retry. */
async function withStoppedGuest(kind?: string) {
  const all = await twoMembers(kind);
  const { rows, end } = all.guest;
  let attempts = 0;
  const waiting = times(20, () => increment(rows, 'hot', () => (end!.isDeaf ||= ++attempts === 21)));
  await all.machine.quiet();
  expect(end!.isDeaf).toBe(true);
  return { waiting, ...all };
}

/** Runs transactions that each read all of `keys` rows, and write one of the last twelve. */
async function shareQuota(kind: string, keys: number, retries: number): Promise<void> {
  const { machine, host, guest } = await twoMembers(kind);
  const sum = (txn: Rows): number => times(keys, (i) => txn.get(`k${i}`)?.n ?? 0).reduce((a, b) => a + b);
  const calls = times(24, (i) => increment((i < 12 ? host : guest).rows, `k${keys - 1 - (i % 12)}`, sum, retries));
  await machine.settled(Promise.all(calls), 1);
  expect(sum(host.rows)).toBe(24);
}

describe.each(['plain', 'defined'])('transactions of a %s collection', (kind) => {
  test('wait for one lease of a stopped member, however many of its transactions are in line', async () => {
    const { machine, msOf, host, guest, waiting } = await withStoppedGuest(kind);
    const three = async (): Promise<void> => {
      for (let i = 0; i < 3; i++) await increment(host.rows, 'hot');
    };
    expect(await msOf(three())).toBeLessThan(2 * LEASE_MS);
    guest.end!.isDeaf = false;
    guest.end!.deliverSoon();
    await machine.settled(Promise.all(waiting));
    expect(host.rows.get('hot')).toEqual({ n: 23 });
  });

  test('keep their places through a takeover', async () => {
    const { machine, host, guest, waiting } = await withStoppedGuest(kind);
    await machine.settled(host.db.close());
    guest.end!.destroy();
    await machine.settled(Promise.all(waiting));
    expect(guest.rows.get('hot')).toEqual({ n: 20 });
  });

  test.each([
    ['are paused once', 80, 0],
    ['are slow', 80, 80],
  ])('keep their age beside quick ones if they %s', async (_, firstMs, laterMs) => {
    const { machine, guest } = await twoMembers(kind);
    const LOOPS = 10;
    const slow = times(LOOPS, () => {
      let attempts = 0;
      return increment(guest.rows, 'hot', () => {
        const ms = attempts++ === 0 ? firstMs : laterMs;
        return ms > 0 && machine.clock.sleep(ms);
      });
    });
    const count = (): number => guest.rows.get('hot')?.n ?? 0;
    let [isDone, atFirst] = [false, 0];
    const quick = times(LOOPS, async () => {
      while (!isDone) await increment(guest.rows, 'hot');
    });
    void Promise.race(slow).then(() => (atFirst = count()));
    await machine.settled(Promise.all(slow), 20);
    isDone = true;
    expect(count() - atFirst).toBeLessThanOrEqual(3 * LOOPS);
    await machine.settled(Promise.all(quick));
  });

  test('need one retry if each reads what the others write', () => shareQuota(kind, 110, 1));
});

test('transactions need two retries if the owner grants turns before their rivals have ended', async () => {
  vi.spyOn(Grant.prototype, 'dependsOn').mockReturnValue(false);
  await shareQuota('plain', 12, 2);
});

test.each([1, MANY])('transactions that wait for %i keys do not hold back the writes of their member', async (keys) => {
  const { machine, host, guest } = await twoMembers();
  let resume!: () => void;
  const paused = new Promise<void>((resolve) => (resume = resolve));
  let attempts = 0;
  const holders = times(2 * keys, (i) => increment(host.rows, `k${i % keys}`, () => ++attempts > 2 * keys && paused));
  await machine.quiet();
  const waiting = times(MANY, (i) => increment(guest.rows, `k${i % keys}`));
  await machine.quiet();
  const put = guest.db.put('unrelated', '');
  await machine.quiet();
  expect(host.db.has('unrelated')).toBe(true);
  resume();
  await Promise.all([put, ...holders, ...waiting]);
});

test('a transaction that has lost its turn in a pause queues again at once', async () => {
  const { machine, host, guest } = await twoMembers();
  let [attempts, isDone] = [0, false];
  const rivals = times(3, async () => {
    while (!isDone) await increment(host.rows, 'hot');
  });
  const paused = increment(guest.rows, 'hot', () =>
    ++attempts === 2 ? machine.clock.sleep(2 * LEASE_MS) : machine.clock.sleep(1),
  );
  await machine.settled(paused, 40);
  isDone = true;
  await machine.settled(Promise.all(rivals));
  expect(attempts).toBe(3);
});

test.each(['their rows', 'the definition'])(
  'unrelated transactions retry together after they have lost their turns and then on %s',
  async (lostOn) => {
    const { machine, host, guest } = await twoMembers('defined');
    const keys = times(5, (i) => `k${i}`);
    const overwrite = () => Promise.all(keys.map((key) => host.rows.put(key, { n: 1 })));
    const defined = host.rows as unknown as DefinedCollection<string, { n: number }>;
    const changes = [overwrite, lostOn === 'their rows' ? overwrite : () => defined.dropIndex('n')];
    const changed: Promise<unknown>[] = [];
    let [running, runningMax] = [0, 0];
    const calls = keys.map((key) => {
      let attempts = 0;
      return increment(guest.rows, key, async () => {
        const attempt = attempts++;
        // The second change waits for the leases, which the first retries thus outlast.
        if (attempt < 2) return (changed[attempt] ??= changes[attempt]!());
        runningMax = Math.max(runningMax, ++running);
        await machine.clock.sleep(200);
        return running--;
      });
    });
    await machine.settled(Promise.all(calls));
    expect(runningMax).toBe(keys.length);
  },
);

test('a function that hangs loses its place in its member', async () => {
  const { msOf, guest } = await twoMembers();
  let attempts = 0;
  const calls = times(3, () => increment(guest.rows, 'hot', () => ++attempts === 4 && new Promise(() => undefined)));
  expect(await msOf(Promise.race(calls.slice(1)))).toBeLessThan(2 * LEASE_MS);
});

test('functions that are too slow for a reservation take turns in their member', async () => {
  const { machine, guest } = await twoMembers();
  await machine.settled(
    Promise.all(times(5, () => increment(guest.rows, 'hot', () => machine.clock.sleep(6000), 2))),
    500,
  );
  expect(guest.rows.get('hot')).toEqual({ n: 5 });
});

test('the waiting transactions time out together when the owner is silent, and leave their line', async () => {
  const { machine, msOf, guest, waiting } = await withStoppedGuest();
  expect(await msOf(Promise.allSettled(waiting), 100)).toBeLessThan(1.5 * SILENCE_MS_MAX);
  await expect(waiting.at(-1)).rejects.toMatchObject({ code: 'NOKV_TIMEOUT', outcome: 'none' });
  guest.end!.destroy();
  await machine.settled(Promise.all(times(3, () => increment(guest.rows, 'hot'))));
  expect(guest.rows.get('hot')).toEqual({ n: 5 });
});
