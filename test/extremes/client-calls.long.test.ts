/**
 * No argument or option of a public call crashes the client or harms the cluster. Vitest fails the file on an unhandled
 * rejection.
 */

import { describe, expect, it } from 'vitest';
import { NokvError } from '../../src/base/errors.js';
import { KEY_BYTES_MAX } from '../../src/base/limits.js';
import type { ClusterClient, ClusterTransaction } from '../../src/library/client/index.js';
import { ExtremeWorld, LAYOUTS } from './extreme-world.js';
import { MANY, variantsOf } from './variants.js';

const NUMBERS = [-1, 0, 0.5, 1, 2 ** 31, 2 ** 32, 2 ** 52, 2 ** 53 - 1, 2 ** 53, 1e300, Infinity, NaN];
const TEXTS = ['', '\u{10ffff}', '\ud800', '\0'.repeat(KEY_BYTES_MAX), 'k'.repeat(KEY_BYTES_MAX + 1)];
const WRONG_TYPES = [undefined, null, 1n, '1', {}];

function extremesOf(value: unknown, name: string): readonly unknown[] {
  if (name === '') return [];
  if (typeof value === 'number') return [...NUMBERS, ...WRONG_TYPES];
  if (typeof value === 'string') return [...TEXTS, ...WRONG_TYPES];
  if (typeof value === 'boolean') return [!value, ...WRONG_TYPES];
  return Array.isArray(value) ? [[], Array(2), ...WRONG_TYPES] : WRONG_TYPES;
}

/** The method with its arguments, which the test replaces without regard to their types. */
const invoke = (target: object, method: string, args: readonly unknown[]): unknown =>
  (target as Record<string, (...all: unknown[]) => unknown>)[method]?.(...args);

type Sample = readonly [name: string, run: (db: ClusterClient, args: unknown[]) => unknown, args: unknown[]];

const direct = (method: string, ...args: unknown[]): Sample => [method, (db, all) => invoke(db, method, all), args];

/** The transaction reads and writes in both regions around the call, so that it commits in two phases. */
const inTransaction = (method: string, ...args: unknown[]): Sample => [
  `transaction.${method}`,
  (db, all) =>
    db.transaction(
      async (transaction) => {
        await transaction.get('y');
        await drained(await invoke(transaction, method, all));
        transaction.put('y', 'v');
      },
      { isolation: 'serializable' },
    ),
  args,
];

const readAndWrite = async (transaction: ClusterTransaction): Promise<void> =>
  transaction.put('d', (await transaction.get('y')) ?? '');

/** Reads a scan to its end. */
async function drained(result: unknown): Promise<void> {
  if (typeof result === 'object' && result !== null && 'take' in result) await invoke(result, 'take', [Infinity]);
}

/** Waits for the next change of a watcher, for one second at most. */
async function watchOnce(world: ExtremeWorld, db: ClusterClient, options: unknown): Promise<void> {
  const watch = db.watch(options as object);
  await Promise.race([watch.next(), world.nap(1000)]).finally(() => watch.return());
}

function samplesOf(world: ExtremeWorld): readonly Sample[] {
  const nowMs = Math.floor(world.env.clock.nowMs());
  const family = { columnFamily: 'default' };
  const range = { gte: 'c', lt: 'z', ...family };
  const scan = { ...range, limit: 5, reverse: false, keysOnly: false };
  const put = { type: 'put', key: 'd', value: 'v', ttlMs: 1000 };
  const begin = { isolation: 'snapshot', timeoutMs: 1000, detectConflicts: true };
  return [
    direct('get', 'd', { staleMs: 100, ...family }),
    direct('getMany', ['d', 'y'], { asOf: nowMs - 10 }),
    direct('has', 'd', { asOf: nowMs - 10 }),
    direct('put', 'd', 'v', { ttlMs: 1000, durability: 'disk', ifAbsent: false, ...family }),
    direct('put', 'd', 'v', { expiresAt: nowMs + 1000, ifValue: 'v' }),
    direct('del', 'd', { ifValue: 'v', ...family }),
    direct('batch', [put, { type: 'del', key: 'y' }], { durability: 'disk' }),
    direct('deleteRange', 'c', 'z', { durability: 'disk', ...family }),
    direct('scan', scan),
    direct('scan', { gt: 'c', lte: 'z', reverse: true, asOf: nowMs - 10 }),
    direct('count', { prefix: 'd', staleMs: 100 }, { signal: new AbortController().signal }),
    direct('estimate', range),
    direct('clear', range, { durability: 'disk' }),
    direct('transaction', readAndWrite, { retries: 1, ...begin }),
    direct('update', readAndWrite, begin),
    direct('view', (transaction: ClusterTransaction) => transaction.get('d')),
    ['begin', (db, [options]) => db.begin(options as object).commit(), [{ readOnly: false, ...begin }]],
    ['scan.take', (db, all) => invoke(db.scan(), 'take', all), [1]],
    ['scan.seek', (db, all) => invoke(db.scan(), 'seek', all), ['d']],
    ['watch', (db, [options]) => watchOnce(world, db, options), [{ after: 'c1', ...range }]],
    inTransaction('get', 'd', family),
    inTransaction('getMany', ['d', 'z']),
    inTransaction('has', 'd'),
    inTransaction('put', 'd', 'v', { ttlMs: 1000, ...family }),
    inTransaction('put', 'd', 'v', { expiresAt: nowMs + 1000 }),
    inTransaction('del', 'd', family),
    inTransaction('deleteRange', 'c', 'e', family),
    inTransaction('scan', scan),
    inTransaction('rollbackTo', { id: 1 }),
    inTransaction('onCommit', () => undefined),
    inTransaction('onRollback', () => undefined),
  ];
}

/** True for a refusal of bad input. A timeout means that the call has got stuck. */
function isRefusal(error: unknown): boolean {
  if (error instanceof NokvError) return error.code !== 'NOKV_TIMEOUT' && error.code !== 'NOKV_IO';
  return (error instanceof TypeError || error instanceof RangeError) && !/call stack|varint/.test(error.message);
}

describe.each(LAYOUTS)('a client of $name', ({ cuts }) => {
  async function connected(): Promise<{ world: ExtremeWorld; db: ClusterClient }> {
    const world = await new ExtremeWorld({ cuts }).start();
    await world.expectServing();
    await world.pass(200);
    return { world, db: await world.connect() };
  }

  it('refuses or carries out every call with one extreme argument or option', async () => {
    const { world, db } = await connected();
    const failures: string[] = [];
    for (const [method, run, args] of samplesOf(world)) {
      for (const { name, apply } of variantsOf(args, extremesOf)) {
        const call = async (): Promise<void> => drained(await run(db, apply(args)));
        await world.settled(call()).catch((error: unknown) => {
          if (!isRefusal(error)) failures.push(`${method}${name}: ${String(error)}`);
        });
        world.expectRunning(method + name);
      }
    }
    expect(failures).toEqual([]);
    await world.expectServing();
  });

  it('reads more keys at once than fit on the stack', async () => {
    const { world, db } = await connected();
    await world.settled(db.put('y', 'v'));
    const keys = Array.from({ length: 2 * MANY }, (_, i) => (i === MANY ? 'y' : 'd'));
    const values = await world.settled(db.getMany(keys));
    expect([values.length, values.findIndex(Boolean)]).toEqual([keys.length, MANY]);
  });

  it('refuses the longest ttlMs in a transaction with the error of put', async () => {
    const { world, db } = await connected();
    const options = { ttlMs: Number.MAX_SAFE_INTEGER };
    const error = await db.put('d', 'v', options).catch((reason: unknown) => reason);
    expect(error).toBeInstanceOf(RangeError);
    expect(() => db.begin().put('d', 'v', options)).toThrow(error);
    await world.expectServing();
  });

  it('commits many rows whose first key is long, although every lock repeats the primary key', async () => {
    const { world, db } = await connected();
    const keys = ['d'.repeat(KEY_BYTES_MAX), ...Array.from({ length: 1000 }, (_, i) => `y${i}`)];
    await world.settled(db.batch(keys.map((key) => ({ type: 'put', key, value: '' }))));
    expect(await world.settled(db.count({ prefix: 'y' }))).toBe(1000);
    await world.expectServing();
  });

  it('refuses a watch token of the far future', async () => {
    const { world, db } = await connected();
    const watch = db.watch({ after: `c${Number.MAX_SAFE_INTEGER.toString(36)}` });
    await expect(world.settled(watch.next())).rejects.toMatchObject({ code: 'NOKV_INVALID' });
    await world.expectServing();
  });

  it('keeps its place in a scan after a page of an odd size', async () => {
    const { world, db } = await connected();
    const scan = db.scan();
    for (const size of [-1, NaN]) await expect(world.settled(scan.page(size))).rejects.toThrow(RangeError);
    expect(await world.settled(scan.page(1.5))).toHaveLength(1);
    expect(await world.settled(scan.take(5))).toHaveLength(1);
  });
});
