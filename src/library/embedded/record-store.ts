/** Connects the guards of recorded encodings (library/handles/encoding-guards.ts) to an embedded database. */

import type { BatchInput, WriteConditions } from '../../base/arguments/types.js';
import { ConflictError } from '../../base/errors.js';
import { IN_METADATA } from '../../base/rows/metadata-key.js';
import type { Db as EngineDb } from '../../engine/db.js';
import { collectionNameOf, lostRaceError, type RunningCheck } from '../encoding/encoding-record.js';
import type { Found } from '../handles/backend.js';
import type { RecordStore, TestedScan } from '../handles/encoding-guards.js';
import { mustBePlain } from '../indexes/format/layout.js';

export class EmbeddedRecords implements RecordStore {
  readonly isOrdered = true;
  readonly #db: EngineDb;
  /** The records that are in the write queue and may not be visible yet, by their key as Latin-1 text. */
  readonly #queued = new Map<string, Uint8Array>();

  /** A reader of a worker thread has only the reads of a database. It never stores rows, so it needs no more. */
  constructor(db: Pick<EngineDb, 'get' | 'has' | 'scan'>) {
    this.#db = db as EngineDb;
  }

  get isClosed(): boolean {
    return this.#db.isClosed;
  }

  read(key: Uint8Array): Found {
    return this.#queued.get(Buffer.from(key).toString('latin1')) ?? this.#db.get(key, IN_METADATA);
  }

  /**
   * The record needs no sync of its own, because it precedes the first row in the WAL. Without `multiProcess`, only
   * this object stores records, so the write needs no condition, and the row can follow it at once.
   */
  swap(key: Uint8Array, value: Uint8Array, expected: Found, onFailure: () => void): Promise<void> | undefined {
    const db = this.#db;
    // The first write of a handle may come from the function of a transaction, to which the record does not belong.
    const put = (condition?: WriteConditions): Promise<void> =>
      db.strayWrites.exempt(() => db.put(key, value, { durability: 'os', ...IN_METADATA, ...condition }));
    if (db.parts.core.member !== undefined) return put({ ifValue: expected });
    const id = Buffer.from(key).toString('latin1');
    this.#queued.set(id, value);
    const end = (): void => {
      if (this.#queued.get(id) === value) this.#queued.delete(id);
    };
    put().then(end, () => {
      end();
      onFailure();
    });
    return undefined;
  }

  replace(key: Uint8Array, value: Found): Promise<void> {
    return value === undefined ? this.#db.del(key, IN_METADATA) : this.#db.put(key, value, IN_METADATA);
  }

  scan(options: object): TestedScan {
    return this.#db.scan(options);
  }

  mustBePlain(prefix: Uint8Array): void {
    mustBePlain(this.#db, prefix, collectionNameOf(prefix) as string);
  }
}

/**
 * Returns the operations that make a write fail unless the checks have stored their records. A member sends the write
 * right behind the record, so that it keeps its place in the order of writes, and the owner evaluates the conditions.
 */
export function conditionsOf(checks: readonly RunningCheck[]): BatchInput[] {
  return checks.flatMap(({ proposal }) =>
    proposal === undefined ? [] : [{ type: 'put', ifValue: proposal.value, ...proposal, ...IN_METADATA } as const],
  );
}

/**
 * Returns the result of a write that has the conditions of `conditionsOf`. A program would take their failure for that
 * of its own condition, so it gets an error that names the cause.
 */
export function namingLostRace<T>(checks: readonly RunningCheck[], written: Promise<T>): Promise<T> {
  return written.catch((error: unknown) => {
    const key = error instanceof ConflictError ? error.storedKey : undefined;
    const isOfRecord = key && checks.some(({ proposal }) => proposal && Buffer.compare(proposal.key, key) === 0);
    throw isOfRecord === true ? lostRaceError(key) : error;
  });
}
