/**
 * The kinds of call that the scenario `progress` runs against each other. A new method of the client does not compile
 * until it has an entry here, and is then paired with every other kind.
 */

import type { Env } from '../../../../base/env.js';
import { hasCode } from '../../../../base/errors.js';
import { NO_EXPIRY } from '../../../../engine/entry.js';
import { FAMILY_DEFAULT } from '../../../../engine/key.js';
import type { ClusterCalls } from '../../../../library/client/cluster-calls.js';
import type { ClusterClient, ClusterTransaction } from '../../../../library/client/index.js';
import { ingestIntoCluster } from '../../../cluster-backup/ingest-into-cluster.js';
import { tableOfRows } from '../../../cluster-backup/restore/table-of-rows.js';

/** A client, and the rows that its calls use. */
export interface Caller {
  readonly env: Env;
  readonly db: ClusterClient;
  readonly calls: ClusterCalls;
  /** Sends a command to a gateway on the caller's machine. @throws (rejects) an Error for an error reply */
  readonly redis: (...command: string[]) => Promise<unknown>;
  /** The keys for a call that takes several, in ascending order. They lie in one region or in two. */
  readonly keys: readonly string[];
  /** The key for a call that takes one. */
  readonly key: string;
  readonly range: { readonly gte: string; readonly lt: string };
  /** The prefix of a job queue, which the caller shares with all callers on its side. */
  readonly queue: string;
  /** Returns a key behind all jobs of the queue. */
  readonly nextJob: () => string;
  /** The Redis database to flush. Database 0 has the rows of all callers. */
  readonly flushed: number;
}

/** Completes one call. Every rejection fails the seed. */
type Call = (caller: Caller) => Promise<unknown>;

/** These members of the client send no request for rows. */
type Local = 'name' | 'rowTypes' | 'collection' | 'hasByteRows' | 'isClosed' | 'status' | 'sync';
/**
 * These methods send the same requests as `get`, `getMany`, `put`, `add`, `scan`, `watch`, `clear`, `update` or
 * `transaction`.
 */
type Alias =
  | 'getAsync'
  | 'getEntry'
  | 'getManyAsync'
  | 'min'
  | 'max'
  | 'page'
  | 'find'
  | 'live'
  | 'modify'
  | 'collections'
  | 'recordEncodings'
  | 'begin'
  | 'define';
/** `close` has a drill of its own (drills.ts). */
type Method = Exclude<keyof ClusterClient, Local | Alias | 'close' | symbol>;

/** Every row holds a number, so that `add` and INCR accept what any other call has written. */
export const VALUE = '1';
const ROWS_MAX = 1000;
const JOBS = 100;

const READ_AND_WRITE = `for _, key in ipairs(ARGV) do redis.call('SET', key, redis.call('GET', key) or 1) end`;
export const SCAN_AND_WRITE = `
  local cursor, count = '0', 0
  repeat
    local page = redis.call('SCAN', cursor, 'COUNT', 1000)
    cursor, count = page[1], count + #page[2]
  until cursor == '0'
  return redis.call('SET', ARGV[1], count)`;

const CLIENT_CALLS: Record<Method, Call> = {
  batch: ({ db, keys }) => db.batch(keys.map((key) => ({ type: 'put', key, value: VALUE }))),
  get: ({ db, key }) => db.get(key),
  getMany: ({ db, keys }) => db.getMany(keys),
  has: ({ db, key }) => db.has(key),
  scan: ({ db, range }) => db.scan(range).take(ROWS_MAX),
  count: ({ db, range }) => db.count(range),
  estimate: ({ db, range }) => db.estimate(range),
  view: ({ db, keys }) => db.view((txn) => txn.getMany(keys)),
  async snapshot({ db, keys }) {
    const snapshot = await db.snapshot();
    await db.getMany(keys, { snapshot });
    snapshot.close();
  },
  async watch({ db, key, range }) {
    const watch = db.watch(range);
    await db.put(key, VALUE);
    await watch.next();
    await watch.return();
  },
  put: ({ db, key }) => db.put(key, VALUE),
  add: ({ db, key }) => db.add(key, 1),
  del: afterPut(({ db, key }) => db.del(key)),
  deleteRange: afterPut(({ db, range }) => db.deleteRange(range.gte, range.lt)),
  clear: afterPut(({ db, range }) => db.clear(range)),
  transaction: ({ db, keys }) => db.transaction((txn) => readAndWrite(txn, keys)),
  update: mayConflict(({ db, keys }) => db.update((txn) => readAndWrite(txn, keys))),
  async lock({ db, key, keys }) {
    const lock = await db.lock(key);
    await lock.transaction((txn) => readAndWrite(txn, keys));
    await lock.unlock();
  },
  tryLock: async ({ db, key }) => (await db.tryLock(key))?.unlock(),
  election: async ({ db, key }) => (await db.election(key).campaign(VALUE)).resign(),
};

export const CALLS = {
  ...CLIENT_CALLS,
  'conditional put': mayConflict(({ db, key }) => db.put(key, VALUE, { ifValue: VALUE })),
  'scanning transaction': ({ db, key, range }) =>
    db.transaction(async (txn) => {
      txn.put(key, String((await txn.scan(range).take(ROWS_MAX)).length));
    }),
  'adding transaction': ({ db, keys }) =>
    db.transaction((txn) => {
      for (const key of keys) txn.add(key, 1);
    }),
  'queue consumer': ({ db, queue, nextJob }) =>
    db.transaction(async (txn) => {
      const [job] = await txn.scan({ prefix: queue, limit: 1 }).take(1);
      if (job !== undefined) txn.del(job.key);
      else for (let i = 0; i < JOBS; i++) txn.put(nextJob(), VALUE);
    }),
  ingest({ env, calls, keys }) {
    const value = Buffer.from(VALUE);
    const rows = keys.map((key) => ({ key: Buffer.from(key), value, expiresAt: NO_EXPIRY }));
    return ingestIntoCluster(env, calls, tableOfRows(env, FAMILY_DEFAULT, rows));
  },
  MGET: ({ redis, keys }) => redis('MGET', ...keys),
  INCR: ({ redis, key }) => redis('INCR', key),
  MSET: ({ redis, keys }) => redis('MSET', ...keys.flatMap((key) => [key, VALUE])),
  'script with undeclared keys': ({ redis, keys }) => redis('EVAL', READ_AND_WRITE, '0', ...keys),
  'script with SCAN': ({ redis, key }) => redis('EVAL', SCAN_AND_WRITE, '0', key),
  async FLUSHDB({ redis, key, flushed }) {
    await redis('SELECT', String(flushed));
    await redis('SET', key, VALUE);
    await redis('FLUSHDB');
    await redis('SELECT', '0');
  },
} satisfies Record<string, Call>;

export type CallKind = keyof typeof CALLS;
export const CALL_KINDS = Object.keys(CALLS) as readonly CallKind[];

async function readAndWrite(txn: ClusterTransaction, keys: readonly string[]): Promise<void> {
  await txn.getMany(keys);
  for (const key of keys) txn.put(key, VALUE);
}

/** Gives a call that deletes rows something to delete. */
function afterPut(call: Call): Call {
  return (caller) => caller.db.put(caller.key, VALUE).then(() => call(caller));
}

/** A conflict is a regular result of a call that has a condition, or that makes only one attempt. */
function mayConflict(call: Call): Call {
  return (caller) =>
    call(caller).catch((error: unknown) => {
      if (!hasCode(error, 'NOKV_CONFLICT')) throw error;
    });
}
