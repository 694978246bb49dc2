/** Every kind of read that the client has, on the shared rows. Each result is checked against their history. */

import { hasCode } from '../../../base/errors.js';
import type {
  ClusterClient,
  ClusterReadOptions,
  ClusterScan,
  ClusterSnapshot,
  ClusterTransaction,
  Row,
} from '../../../library/client/index.js';
import type { Value } from '../check/register.js';
import { type Observed, PRESENT, type Span } from '../check/row-history.js';
import { pick, pickSome } from '../pick.js';
import type { Actor } from '../run.js';
import { Violation } from '../violation.js';
import { ROWS } from '../workloads/keys.js';
import { decodeValue } from '../workloads/values.js';
import { WORLD_START_MS } from '../world/world.js';
import type { ApiRun } from './api-run.js';

type Source = ClusterClient | ClusterTransaction;
type Past = Pick<ClusterReadOptions, 'asOf' | 'staleMs' | 'snapshot'>;
export type Seen = Map<string, Value | typeof PRESENT>;

const READS = ['get', 'has', 'getMany', 'scan', 'scan', 'count', 'view', 'view'] as const;
export type ReadKind = (typeof READS)[number];

export class RowReader {
  /** The values that this client read last. Its conditional writes expect them. */
  readonly known = new Map<string, Value>();
  readonly #api: ApiRun;
  readonly #actor: Actor;
  readonly #db: ClusterClient;

  constructor(api: ApiRun, actor: Actor, db: ClusterClient) {
    this.#api = api;
    this.#actor = actor;
    this.#db = db;
  }

  /** Makes one random read. @throws Violation */
  async any(): Promise<void> {
    const { random } = this.#actor;
    const choice = random.below(20);
    await this.#api.attempt(() => {
      if (choice === 0) return this.#outliveTransaction();
      if (choice === 1) return this.#describeCluster();
      if (choice < 5) return this.#readPast();
      if (choice === 5) return this.#readSnapshot();
      return this.read(pick(random, ...READS), pick(random, ...ROWS));
    });
  }

  /** Reads a row, and others with it, in a way that can take several requests. @throws Violation */
  async inSteps(key: string): Promise<void> {
    const kind = pick(this.#actor.random, 'scan', 'count', 'view');
    await this.#api.attempt(() => this.read(kind, key));
  }

  /**
   * Scans a short range that ends with `key`, so that the row is on a later page of a scan within one region. @throws
   * Violation
   */
  async onLastPage(key: string): Promise<void> {
    const { random, name } = this.#actor;
    const history = this.#api.rows;
    const reverse = random.chance(1, 3);
    const order = reverse ? ROWS.toReversed() : ROWS;
    const at = order.indexOf(key);
    const keys = order.slice(Math.max(0, at - 2 - random.below(5)), at + 1);
    await this.#api.attempt(async () => {
      const from = history.now();
      const rows = await this.#db.scan({ ...boundsOf(keys.toSorted()), reverse }).take(ROWS.length);
      const seen = this.#observed(keys, rows, Infinity, false);
      history.read(`${name} scan up to ${key}`, { from, to: history.now() }, seen);
    });
  }

  /** Reads `key`, and other rows if the kind of read has several. @throws Violation, or the error of the call */
  async read(kind: ReadKind, key: string, past: Past = {}, earliest?: Span): Promise<void> {
    const { rows } = this.#api;
    const name = `${this.#actor.name} ${kind} ${JSON.stringify(past)}`;
    const from = rows.now();
    const span = (): Span => ({
      from: earliest?.from ?? from,
      to: Math.min(earliest?.to ?? Infinity, rows.now()),
    });
    if (kind === 'count') {
      const keys = this.#rangeAround(key);
      const count = await this.#db.count({ ...boundsOf(keys), ...past });
      rows.count(name, span(), keys, count);
      return;
    }
    const seen =
      kind === 'view'
        ? await this.#db.view((txn) => this.inTransaction(txn, key))
        : await this.#look(this.#db, kind, key, past);
    rows.read(name, span(), seen);
    for (const [row, value] of seen) if (value !== PRESENT) this.known.set(row, value);
  }

  /** Reads all rows in a transaction, one request each and in key order. @throws Violation, or the error of a call */
  async oneByOne(): Promise<void> {
    const { rows } = this.#api;
    const from = rows.now();
    const seen: Seen = new Map();
    await this.#db.view(async (txn) => {
      // The first region keeps its id in a split, so this read succeeds with outdated routes.
      await txn.get('a');
      for (const key of ROWS) seen.set(key, decodeValue(await txn.get(key)));
    });
    rows.read(`${this.#actor.name} view`, { from, to: rows.now() }, seen);
  }

  /** Makes several reads in a transaction, the last one of `key`. @throws Violation if a row changes between them */
  async inTransaction(txn: ClusterTransaction, key: string): Promise<Seen> {
    const { random, name } = this.#actor;
    const seen: Seen = new Map();
    for (const row of [...pickSome(random, ROWS, random.below(3)), key]) {
      const kind = pick(random, 'get', 'get', 'has', 'getMany', 'scan');
      for (const [found, value] of await this.#look(txn, kind, row, {})) {
        const before = seen.has(found) ? seen.get(found) : value;
        const isVague = before === PRESENT || value === PRESENT;
        if (isVague ? before === undefined || value === undefined : before !== value) {
          const text = `${name} read ${found} as ${String(before)} and as ${String(value)} in one transaction`;
          throw new Violation('transactions', text);
        }
        seen.set(found, value === PRESENT ? before : value);
      }
    }
    return seen;
  }

  async #look(source: Source, kind: ReadKind, key: string, past: Past): Promise<Observed> {
    if (kind === 'scan') return this.#scan(source, this.#rangeAround(key), past);
    if (kind === 'get') return new Map([[key, decodeValue(await source.get(key, past))]]);
    if (kind === 'has') {
      return new Map([[key, (await source.has(key, past)) ? PRESENT : undefined]]);
    }
    const keys = [...new Set([...pickSome(this.#actor.random, ROWS, 4), key])];
    const values = await source.getMany(keys, past);
    return new Map(keys.map((row, i) => [row, decodeValue(values[i])]));
  }

  /** A short range, which is often within one region, or a long one. */
  #rangeAround(key: string): readonly string[] {
    const { random } = this.#actor;
    const reach = pick(random, 3, 5, ROWS.length);
    const at = ROWS.indexOf(key);
    return ROWS.slice(Math.max(0, at - random.below(reach)), at + 1 + random.below(reach));
  }

  async #scan(source: Source, keys: readonly string[], past: Past): Promise<Observed> {
    const { random } = this.#actor;
    const [reverse, keysOnly] = [random.chance(1, 3), random.chance(1, 5)];
    const limit = random.chance(1, 5) ? 1 + random.below(keys.length) : Infinity;
    const scan = source.scan({ ...boundsOf(keys), reverse, keysOnly, limit, ...past });
    const rows: Row[] = [];
    try {
      if (limit === Infinity && random.chance(1, 4)) {
        // After a seek forward and back, the rows must still come from one snapshot. An exhausted scan cannot seek.
        scan.seek(pick(random, ...keys));
        if ((await scan.next()) === undefined) return new Map();
        scan.seek(keys.at(reverse ? -1 : 0) ?? '');
      }
      const first = random.chance(1, 3) ? await scan.next() : undefined;
      if (first !== undefined) rows.push(first);
      if ('page' in scan && random.chance(1, 3)) rows.push(...(await (scan as ClusterScan).page()));
      if (random.chance(1, 2)) rows.push(...(await scan.take(keys.length + 1)));
      else for await (const row of scan) rows.push(row);
    } finally {
      if (random.chance(1, 2)) scan.close();
      else scan[Symbol.dispose]();
    }
    return this.#observed(reverse ? keys.toReversed() : keys, rows, limit, keysOnly);
  }

  /**
   * What a scan says about `keys`, which are in its order. It says nothing about the keys beyond its limit. @throws
   * Violation
   */
  #observed(keys: readonly string[], rows: readonly Row[], limit: number, isKeysOnly: boolean) {
    const found = rows.map(({ key }) => new TextDecoder().decode(key));
    const seen: Seen = new Map();
    let next = 0;
    for (const key of keys) {
      if (next === limit) break;
      const row = found[next] === key ? rows[next++] : undefined;
      seen.set(key, row !== undefined && isKeysOnly ? PRESENT : decodeValue(row?.value));
    }
    if (next === rows.length) return seen;
    const text = `${this.#actor.name} scanned ${keys.join()} with limit ${limit} and got ${found.join()}`;
    throw new Violation('fresh-reads', text);
  }

  /** Reads with `staleMs` or, if the clocks are right, with `asOf`. */
  async #readPast(): Promise<void> {
    const { random } = this.#actor;
    const { run, clockErrorMs } = this.#api;
    const kind = pick(random, 'get', 'has', 'getMany', 'scan', 'count');
    const agoMs = 100 + random.below(3000);
    const atMs = Math.floor(run.world.nowUs / 1000) - agoMs;
    const isAsOf = agoMs > 2 * clockErrorMs && random.chance(1, 2);
    const span = {
      from: Math.max(0, (atMs - clockErrorMs) * 1000),
      to: isAsOf ? Math.max(0, (atMs + clockErrorMs) * 1000) : Infinity,
    };
    const past = isAsOf ? { asOf: WORLD_START_MS + atMs } : { staleMs: agoMs };
    try {
      await this.read(kind, pick(random, ...ROWS), past, span);
    } catch (error) {
      // The client learned the time from a region whose clock is ahead of this region's clock.
      if (clockErrorMs < agoMs || !hasCode(error, 'NOKV_INVALID')) throw error;
    }
  }

  /**
   * Takes a snapshot, and reads it while other clients write. Each read must show an instant of the call that took it.
   */
  async #readSnapshot(): Promise<void> {
    const { env, random } = this.#actor;
    const from = this.#api.rows.now();
    let snapshot: ClusterSnapshot | undefined;
    try {
      snapshot = await this.#db.snapshot();
      const span = { from, to: this.#api.rows.now() };
      for (const kind of [pick(random, 'get', 'getMany'), pick(random, 'scan', 'count')] as const) {
        await env.clock.sleep(random.below(300));
        await this.read(kind, pick(random, ...ROWS), { snapshot }, span);
      }
    } catch (error) {
      // A region refuses the snapshots of a time at which it could not reach PD.
      if (!hasCode(error, 'NOKV_HISTORY_GONE')) throw error;
    } finally {
      snapshot?.close();
    }
  }

  /** Lets a transaction expire while its scan is open. The scan must fail, or else have every row. */
  async #outliveTransaction(): Promise<void> {
    const { env, random, name } = this.#actor;
    const history = this.#api.rows;
    const from = history.now();
    const txn = this.#db.begin({ readOnly: true, timeoutMs: 20 + random.below(200) });
    const rows: Row[] = [];
    try {
      for await (const row of txn.scan(boundsOf(ROWS))) {
        rows.push(row);
        await env.clock.sleep(random.below(40));
      }
      const seen = this.#observed(ROWS, rows, Infinity, false);
      history.read(`${name} scan of an expiring transaction`, { from, to: history.now() }, seen);
    } catch (error) {
      if (txn.isOpen || !hasCode(error, 'NOKV_TXN_EXPIRED')) throw error;
    } finally {
      txn[Symbol.dispose]();
    }
  }

  /** Makes the calls that return no rows. */
  async #describeCluster(): Promise<void> {
    const { rows, bytes } = await this.#db.estimate(boundsOf(ROWS));
    const { storeId } = await this.#db.status();
    if (rows >= 0 && bytes >= 0 && this.#api.run.cluster.stores.some(({ id }) => id === storeId)) {
      return;
    }
    const text = `${this.#actor.name} got an estimate of ${rows} rows and ${bytes} bytes, and the status of store ${storeId}`;
    throw new Violation('fresh-reads', text);
  }
}

/** The range from the first to the last of some ascending keys. */
export const boundsOf = (keys: readonly string[]): { gte: string; lte: string } => ({
  gte: keys[0] ?? '',
  lte: keys.at(-1) ?? '',
});
