/**
 * Keeps the version and the key of a collection from changing during an ingest, which bypasses the transactions that
 * validate the definition. The ingest writes a lease row before it reads the definition, and a transaction that changes
 * the version or the key fails if it finds one. Both are serializable, so at least one of them sees the other.
 *
 * Each ingest has its own row, which expires unless it is renewed. A lock (library/locks) would make parallel ingests
 * wait for each other, and the repetition of a killed ingest for its lease. It would also leave a holder row for good.
 */

import type { BatchInput } from '../../../base/arguments/types.js';
import type { Timer } from '../../../base/env.js';
import { hasCode, NokvError } from '../../../base/errors.js';
import { IN_METADATA, metadataKeyOf } from '../../../base/rows/metadata-key.js';
import type { CollectionLayout } from '../collection-keys.js';
import type { ByteTransaction, IndexHost } from '../host.js';
import { hasRows } from '../maintenance/steps.js';

/** An ingest into a cluster gives up after an outage of this length. */
const LEASE_MS = 60_000;
const RENEWAL_MS = 5000;
const ROWS_PER_BATCH = 200;

const leasePrefixOf = (plainPrefix: Uint8Array): Uint8Array => metadataKeyOf(plainPrefix, 'ingest/');

/** The lease rows of one ingest. */
export class IngestLease {
  readonly #host: IndexHost;
  readonly #keys: readonly Uint8Array[];
  #timer: Timer | undefined;
  #renewal: Promise<void> | undefined;
  #hasEnded = false;

  /** `plainPrefixes` has the prefix of the plain collection with the name of each defined one. */
  constructor(host: IndexHost, plainPrefixes: readonly Uint8Array[]) {
    const { random } = host.env;
    const id = Buffer.from(`${random.u32()}-${random.u32()}`);
    this.#host = host;
    this.#keys = plainPrefixes.map((prefix) => Buffer.concat([leasePrefixOf(prefix), id]));
  }

  /** Writes the rows, and renews them until `release` or `abandon`. @throws (rejects) the errors of a write */
  async acquire(): Promise<void> {
    await this.#put();
    this.#renewLater();
  }

  /** Stops the renewals, and lets the rows expire. */
  abandon(): void {
    this.#hasEnded = true;
    this.#timer?.cancel();
  }

  /** Deletes the rows. It never rejects, because rows that it cannot delete expire. */
  async release(): Promise<void> {
    if (this.#hasEnded) return;
    this.abandon();
    await this.#renewal;
    await this.#write((key) => ({ type: 'del', key, ...IN_METADATA })).catch(() => undefined);
  }

  #renewLater(): void {
    if (this.#hasEnded) return;
    this.#timer = this.#host.env.clock.setTimer(RENEWAL_MS, () => {
      this.#renewal = this.#put().then(
        () => this.#renewLater(),
        (error: unknown) => (hasCode(error, 'NOKV_CLOSED') ? undefined : this.#renewLater()),
      );
    });
  }

  #put(): Promise<void> {
    return this.#write((key) => ({ type: 'put', key, value: '', ttlMs: LEASE_MS, ...IN_METADATA }));
  }

  async #write(operationOf: (key: Uint8Array) => BatchInput): Promise<void> {
    for (let at = 0; at < this.#keys.length; at += ROWS_PER_BATCH) {
      await this.#host.store.batch(this.#keys.slice(at, at + ROWS_PER_BATCH).map(operationOf));
    }
  }
}

/**
 * Call it in the transaction that changes the version or the key of a collection.
 * @throws (rejects) NokvError NOKV_INVALID if an ingest holds a lease on the collection
 */
export async function mustHaveNoIngest(keys: CollectionLayout, transaction: ByteTransaction): Promise<void> {
  if (!(await hasRows(transaction, leasePrefixOf(keys.plainPrefix), IN_METADATA))) return;
  const what = `Cannot change the version or the key of collection "${keys.name}"`;
  throw new NokvError('NOKV_INVALID', `${what}: an ingest into it has not finished`, {
    details: { collection: keys.name },
    hint:
      'The version and the key are unchanged. Call define again after the ingest, ' +
      `or ${LEASE_MS / 1000} seconds after a kill, a timeout or a close has cut it off`,
  });
}
