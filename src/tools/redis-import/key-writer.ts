/**
 * Writes imported keys to a backend, in batches of bounded size.
 *
 * Each key appears atomically. A value that is too large for one batch is built under a temporary key, which is renamed
 * together with the last portion. The temporary key has a TTL, and a repeated import reuses its name.
 */

import { compareArrays, EMPTY_BYTES } from '../../base/bytes/bytes.js';
import { NokvError } from '../../base/errors.js';
import { MIB } from '../../base/limits.js';
import { goneAfter } from '../../redis/arguments/expiry-time.js';
import { type Backend, NO_EXPIRY, type View } from '../../redis/backend.js';
import { Keyspace } from '../../redis/keyspace/keyspace.js';
import { setHint } from '../../redis/keyspace/parent-rows.js';
import { Crc64 } from '../../redis/rdb/crc64.js';
import { isExpiringField, type Item, itemBytes } from '../../redis/rdb/items.js';
import type { KeyStart } from '../../redis/rdb/read-file.js';
import { storeItems } from '../../redis/rdb/store-items.js';
import { IMPORTING_PREFIX, rowKeyOf } from '../../redis/rows/row-keys.js';
import { fieldDueKeyOf } from '../../redis/types/table/table-body.js';

/** These weights limit a batch to 4,096 items, whose rows fit into one cluster write. */
const BATCH_WEIGHT = 2 * MIB;
const ITEM_WEIGHT = 512;
const TEMPORARY_MS = 3_600_000;

/** The result of importing one key. */
type Outcome = 'added' | 'replaced' | 'kept' | 'expired';
export type OutcomeCounts = Record<Outcome, number>;

interface Portion {
  readonly start: KeyStart;
  readonly items: Item[];
  readonly isFirst: boolean;
  isLast: boolean;
  weight: number;
}

/**
 * The caller calls `begin`, `add` and `end` for each key, `write` whenever `isFull` is true, and `finish` at the end.
 */
export class KeyWriter {
  readonly counts: OutcomeCounts = { added: 0, replaced: 0, kept: 0, expired: 0 };
  readonly #backend: Backend;
  readonly #keepsExisting: boolean;
  readonly #full: Portion[][] = [];
  #batch: Portion[] = [];
  #batchWeight = 0;
  #portion: Portion | undefined;
  /**
   * The temporary key, with the head that the last batch has written. A different head shows that another client has
   * changed it.
   */
  #temporary: { readonly start: KeyStart; readonly head: Uint8Array } | undefined;
  /** A large key whose outcome is already decided, so that its remaining portions are skipped. */
  #finished: KeyStart | undefined;

  constructor(backend: Backend, keepsExisting: boolean) {
    this.#backend = backend;
    this.#keepsExisting = keepsExisting;
  }

  get isFull(): boolean {
    return this.#full.length > 0;
  }

  begin(start: KeyStart): void {
    this.#portion = { start, items: [], isFirst: true, isLast: false, weight: start.key.length };
  }

  add(item: Item): void {
    const weight = ITEM_WEIGHT + itemBytes(item);
    let portion = this.#portion as Portion;
    if (portion.items.length > 0 && portion.weight + weight > BATCH_WEIGHT) {
      this.#enqueue(portion);
      portion = this.#portion = { ...portion, items: [], isFirst: false, weight: 0 };
    }
    portion.items.push(item);
    portion.weight += weight;
  }

  /** Ends the current key. As in Redis, an empty collection creates no key. */
  end(): void {
    const portion = this.#portion as Portion;
    portion.isLast = true;
    if (portion.items.length > 0) this.#enqueue(portion);
  }

  async write(): Promise<void> {
    for (const batch of this.#full.splice(0)) {
      const first = batch[0] as Portion;
      await (isWhole(first) ? this.#writeKeys(batch) : this.#writePortion(first));
    }
  }

  async finish(): Promise<void> {
    this.#closeBatch();
    await this.write();
  }

  /** Deletes the temporary key, if there is one. */
  async abandon(): Promise<void> {
    const start = this.#temporary?.start;
    if (start === undefined) return;
    await this.#backend.update([], (view) => keyspaceOf(view, start).delete(temporaryName(start)));
  }

  /** Adds a portion to the open batch. A portion of a large key gets a batch of its own. */
  #enqueue(portion: Portion): void {
    if (!isWhole(portion) || this.#batchWeight + portion.weight > BATCH_WEIGHT) this.#closeBatch();
    this.#batch.push(portion);
    this.#batchWeight += portion.weight;
    if (!isWhole(portion)) this.#closeBatch();
  }

  #closeBatch(): void {
    if (this.#batch.length > 0) this.#full.push(this.#batch);
    this.#batch = [];
    this.#batchWeight = 0;
  }

  async #writeKeys(batch: readonly Portion[]): Promise<void> {
    const rows = batch.map(({ start }) => rowKeyOf(start.db, start.key));
    const outcomes = await this.#backend.update(rows, (view) => {
      view.prefetch?.(rows);
      return batch.map(({ start, items }) => {
        const keyspace = keyspaceOf(view, start);
        const outcome = this.#outcomeOf(keyspace, start);
        if (outcome === 'replaced') keyspace.delete(start.key);
        if (!isWritten(outcome)) return outcome;
        storeItems(keyspace, start.key, items, expiryOf(start));
        return items.every(isExpiringField) && !keyspace.has(start.key) ? 'expired' : outcome;
      });
    });
    for (const outcome of outcomes) this.counts[outcome]++;
  }

  async #writePortion(portion: Portion): Promise<void> {
    const { start } = portion;
    if (start === this.#finished) return;
    const rows = [start.key, temporaryName(start)].map((key) => rowKeyOf(start.db, key));
    const result = await this.#backend.update(rows, (view) => this.#grow(keyspaceOf(view, start), portion));
    if (typeof result === 'string') {
      this.counts[result]++;
      this.#finished = start;
      this.#temporary = undefined;
    } else {
      this.#temporary = { start, head: result };
    }
  }

  /** Adds a portion to the temporary key. Returns that key's new head, or the outcome if the key is finished. */
  #grow(keyspace: Keyspace, { start, items, isFirst, isLast }: Portion): Uint8Array | Outcome {
    const name = temporaryName(start);
    const head = (): Uint8Array => keyspace.view.get(rowKeyOf(start.db, name))?.bytes ?? EMPTY_BYTES;
    const outcome = isFirst || isLast ? this.#outcomeOf(keyspace, start) : 'added';
    if (isFirst || !isWritten(outcome)) keyspace.delete(name);
    else if (compareArrays(head(), this.#temporary?.head as Uint8Array) !== 0) throw disturbed(name);
    if (!isWritten(outcome)) return outcome;
    keyspace.finalRow = rowKeyOf(start.db, start.key);
    storeItems(keyspace, name, items, keyspace.nowMs + TEMPORARY_MS);
    // A gateway would delete expired fields of the temporary key, so the hash gets its field due row only with its real
    // name.
    const due = fieldDueKeyOf(head(), isLast ? keyspace.nowMs : 0);
    if (due !== undefined) setHint(keyspace.view, due, isLast);
    if (!isLast) return head();
    keyspace.delete(start.key);
    const value = keyspace.detach(name);
    if (value === undefined) return 'expired';
    keyspace.attach(start.key, value);
    keyspace.expire(start.key, expiryOf(start));
    return outcome;
  }

  #outcomeOf(keyspace: Keyspace, { key, expiresAt }: KeyStart): Outcome {
    if (expiresAt !== undefined && expiresAt < keyspace.nowMs) return 'expired';
    if (!keyspace.has(key)) return 'added';
    return this.#keepsExisting ? 'kept' : 'replaced';
  }
}

function isWhole({ isFirst, isLast }: Portion): boolean {
  return isFirst && isLast;
}

function isWritten(outcome: Outcome): boolean {
  return outcome === 'added' || outcome === 'replaced';
}

function keyspaceOf(view: View, { db }: KeyStart): Keyspace {
  return new Keyspace(view, db, 2);
}

function expiryOf({ expiresAt }: KeyStart): number {
  return expiresAt === undefined ? NO_EXPIRY : goneAfter(expiresAt);
}

function temporaryName({ key }: KeyStart): Buffer {
  return Buffer.from(IMPORTING_PREFIX + new Crc64().update(key).digest().toString('hex'));
}

function disturbed(name: Buffer): NokvError {
  return new NokvError('NOKV_CONFLICT', `Cannot import: another client has changed the temporary key ${String(name)}`, {
    hint: 'Run the import again. Do not flush the database or import the same key meanwhile',
  });
}
