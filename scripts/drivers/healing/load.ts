/** The client of the healing test. It connects before the fault, and keeps writing, reading and committing across both regions. */
import { setTimeout as pause } from 'node:timers/promises';
import { type ClusterClient, connect, NokvError } from '../../../src/client/index.js';

/** The first key of the second region. */
export const SPLIT_KEY = 'm';
/** A call that takes longer does not count as served. */
const SLOW_MS = 400;
const PAUSE_MS = 30;
/** The rows that are loaded first. They fill several memtables, so that every store has tables. */
const PAGES = 20;
const PAGE_ROWS = 100;

const valueOf = (key: string): string => key.padEnd(500, key);
const putOf = (key: string) => ({ type: 'put', key, value: valueOf(key) }) as const;
const pageOf = (page: number): string[] =>
  Array.from(
    { length: PAGE_ROWS },
    (_, row) => `${page % 2 === 0 ? 'a' : 'z'}/loaded/${page}/${row}`,
  );

export class Load {
  /** The keys whose writes were acknowledged. No key is written twice. */
  readonly acknowledged: string[] = [];
  /** The first wrong result or unexpected error. */
  violation: string | undefined = undefined;
  /** When the last call ended that failed or was slow. */
  #lastBadMs = 0;
  /** When each worker began its current call. */
  readonly #begunMs = new Map<object, number>();
  readonly #db: ClusterClient;
  #workers: Promise<void>[] = [];
  #isStopped = false;

  private constructor(db: ClusterClient) {
    this.#db = db;
  }

  static async connect(addresses: readonly string[]): Promise<Load> {
    return new Load(await connect(addresses));
  }

  async preload(): Promise<void> {
    for (let page = 0; page < PAGES; page++) await this.#write(pageOf(page));
  }

  start(): void {
    this.#workers = [
      (i: number) => this.#write([`${i % 2 === 0 ? 'b' : 'y'}/put/${i}`]),
      (i: number) => this.#write([`c/pair/${i}`, `x/pair/${i}`]),
      (i: number) => this.#check(pageOf(i % PAGES)),
    ].map((call) => this.#repeat(call));
  }

  /** The time since which all calls have been served, or undefined if a slow one is still pending. */
  get servedSinceMs(): number | undefined {
    const isWaiting = [...this.#begunMs.values()].some((ms) => performance.now() - ms > SLOW_MS);
    return isWaiting ? undefined : this.#lastBadMs;
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#workers);
  }

  /** Reads every acknowledged write back. */
  async verify(): Promise<void> {
    for (let at = 0; at < this.acknowledged.length; at += PAGE_ROWS) {
      await this.#check(this.acknowledged.slice(at, at + PAGE_ROWS));
    }
  }

  async close(): Promise<void> {
    await this.stop();
    await this.#db.close();
  }

  async #write(keys: readonly string[]): Promise<void> {
    await this.#db.batch(keys.map(putOf));
    this.acknowledged.push(...keys);
  }

  async #check(keys: readonly string[]): Promise<void> {
    const values = await this.#db.getMany(keys);
    const lost = keys.find((key, i) => Buffer.from(values[i] ?? []).toString() !== valueOf(key));
    if (lost !== undefined) this.violation ??= `the acknowledged write of ${lost} is lost`;
  }

  async #repeat(call: (i: number) => Promise<void>): Promise<void> {
    for (let i = 0; !this.#isStopped; i++) {
      const begunMs = performance.now();
      this.#begunMs.set(call, begunMs);
      try {
        await call(i);
        if (performance.now() - begunMs > SLOW_MS) this.#lastBadMs = performance.now();
      } catch (error) {
        if (!(error instanceof NokvError)) this.violation ??= `a call threw ${String(error)}`;
        this.#lastBadMs = performance.now();
      }
      this.#begunMs.delete(call);
      await pause(PAUSE_MS);
    }
  }
}
