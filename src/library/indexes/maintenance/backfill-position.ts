/**
 * The stored progress of a backfill, and the wait for another worker that advances it.
 *
 * There is no lease. Every worker starts with a step of its own, and one that finds itself overtaken only watches the
 * position from then on. It works again when the position stands still. Each step is a transaction, so a wrong guess
 * wastes one step and nothing else.
 *
 * The rebuild of a healthy index is the exception. The call of `rebuild` never yields, and a call of `index` leaves the
 * work to it.
 */

import { Backoff } from '../../../base/time/backoff.js';
import { Poller } from '../../../base/time/poll.js';
import type { CollectionKeys } from '../collection-keys.js';
import { readableIdOf, type StoredIndex } from '../format/definition.js';

const POLL_MS = 50;
/**
 * A position may stand still this long. The time doubles with each wait, because the steps of the other worker may just
 * be slow.
 */
const PATIENCE_MS_MIN = 1000;
const PATIENCE_MS_MAX = 8000;

/** The position has a row of its own, because a write of the definition would make all writers conflict. */
export interface Position {
  /** The encoded key of the last indexed row, in Base64. */
  readonly after: string;
  readonly rows: number;
  /** The encoded key at which the backfill ends, in Base64. Positions that 0.7.0 has stored lack it. */
  readonly end?: string | undefined;
  /** The value of `rows` after the latest step of the call of `rebuild` that has taken this id for a healthy index. */
  readonly rebuilt?: number | undefined;
}

export const positionOf = (bytes: Uint8Array | undefined): Position | undefined =>
  bytes && (JSON.parse(Buffer.from(bytes).toString()) as Position);

/**
 * The workers of each database object. They wake each other, so that the calls of one program depend on no timer, which
 * may be fake.
 */
// eslint-disable-next-line no-restricted-syntax -- Each set belongs to its key, the only object that all handles of a database share.
const WORKERS = new WeakMap<object, Set<BackfillWorker>>();

/** One call that runs the backfill of an index, or waits for it. */
export class BackfillWorker {
  readonly #keys: CollectionKeys;
  readonly #patience = new Backoff(PATIENCE_MS_MIN, PATIENCE_MS_MAX);
  /** The position that this worker has seen or written last. */
  #last: { readonly id: number; readonly rows: number } | undefined;
  /** True if another worker of this database object has ended since the last wait. */
  #isWoken = false;
  #endSleep: (() => void) | undefined;
  readonly #index: StoredIndex;
  readonly #call: 'index' | 'rebuild';
  /** `Position.rebuilt` by the id of the index, as this worker has seen it first. */
  #firstRebuilt: ReadonlyMap<number, number> | undefined;

  constructor(keys: CollectionKeys, index: StoredIndex, call: 'index' | 'rebuild') {
    this.#keys = keys;
    this.#index = index;
    this.#call = call;
  }

  /** True if this worker has begun the rebuild of a healthy index under this id. */
  leads(id: number): boolean {
    return this.#call === 'rebuild' && this.#index.healthyRebuildId === id;
  }

  /**
   * True for a call of `index` whose index serves reads while a call of `rebuild` advances, which may still be at
   * another index.
   */
  async mayLeave(): Promise<boolean> {
    if (this.#call === 'rebuild' || readableIdOf(this.#index) === undefined) return false;
    const keys = this.#keys;
    const indexes = keys.indexesOf(await keys.host.store.get(keys.definitionKey));
    const positions = await keys.host.store.getMany(indexes.map(({ id }) => keys.positionKey(id)));
    const now = new Map(indexes.map(({ id }, i) => [id, positionOf(positions[i])?.rebuilt ?? 0]));
    const first = (this.#firstRebuilt ??= now);
    return (
      indexes.some((index) => readableIdOf(index) === readableIdOf(this.#index)) &&
      [...now].some(([id, rows]) => rows > (first.get(id) ?? 0))
    );
  }

  /** Runs `work`, and then wakes the other workers of the database object. */
  async run(work: () => Promise<void>): Promise<void> {
    const { database } = this.#keys.host;
    const workers = WORKERS.get(database) ?? new Set();
    WORKERS.set(database, workers.add(this));
    try {
      await work();
    } finally {
      workers.delete(this);
      for (const other of workers) {
        other.#isWoken = true;
        other.#endSleep?.();
      }
    }
  }

  /**
   * Records a position of the index `id`. Returns true if it is ahead of the one that was recorded last, unless this
   * worker leads.
   */
  note(id: number, rows: number): boolean {
    const hasAdvanced = this.#last?.id === id && rows > this.#last.rows;
    this.#last = { id, rows };
    return hasAdvanced && !this.leads(id);
  }

  /** Waits while other workers advance the position of the index `id`. @throws (rejects) the reason of `signal` */
  async wait(id: number, signal: AbortSignal | undefined, onRows: (rows: number) => void): Promise<void> {
    const { store, env } = this.#keys.host;
    const pace = { delayMs: POLL_MS, timeoutMs: this.#patience.nextMs() };
    for (let poller = new Poller(env.clock, pace); !poller.isOver;) {
      signal?.throwIfAborted();
      if ((await this.mayLeave()) || this.#isWoken) break;
      await new Promise<void>((resolve, reject) => {
        this.#endSleep = resolve;
        poller.sleep().then(resolve, reject);
      });
      const position = positionOf(await store.get(this.#keys.positionKey(id)));
      if (position === undefined) break;
      if (!this.note(id, position.rows)) continue;
      onRows(position.rows);
      poller = new Poller(env.clock, pace);
    }
    // The worker that has ended may have advanced the position last, so the next step must not count that as a sign of
    // life.
    if (this.#isWoken) this.#last = undefined;
    this.#isWoken = false;
  }
}
