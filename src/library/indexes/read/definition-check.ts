/**
 * Reads the definition for a read of rows, and refuses the read unless the rows have the form of the handle.
 *
 * A version never falls, and a handle exists only once its upgrade has finished. A check at any time after a read of
 * the latest state therefore proves that the read has preceded the next upgrade. A check beside the read proves
 * nothing, unless both have one snapshot.
 */

import { andThen, type Awaitable } from '../../../base/awaitable.js';
import type { CollectionKeys, CollectionLayout } from '../collection-keys.js';
import type { ByteReads } from '../host.js';
import { hasRows } from '../maintenance/steps.js';

/**
 * Checks a read that knows whether it has found a row. A dropped collection has no definition, and reads that find no
 * row in it pass. A row without a definition may have any version, because an import writes the definition last.
 * @throws as `indexesOf`
 */
export function mustFitRows(keys: CollectionLayout, definition: Uint8Array | undefined, hasRow: boolean): void {
  if (definition !== undefined || hasRow) keys.indexesOf(definition);
}

/**
 * Checks any read, given the definition from `reads`. If that is absent, the collection must be empty. `at` has the
 * options that select a past state. @throws (rejects) as `mustFitRows`
 */
export function mustFitState(
  keys: CollectionKeys,
  definition: Uint8Array | undefined,
  reads: ByteReads,
  at?: object,
): Awaitable<void> {
  if (definition !== undefined) return mustFitRows(keys, definition, true);
  // Without a snapshot, the rows may belong to a collection that has been defined since the first read. A read with
  // `version` or `readVersion` also misses a definition that has been overwritten and compacted since. If the latest
  // definition has version 1, so have all earlier rows.
  const readAgain = (): Awaitable<Uint8Array | undefined> =>
    keys.form.version === undefined ? keys.host.store.get(keys.definitionKey) : reads.get(keys.definitionKey, at);
  const checkAgain = (): Awaitable<void> => andThen(readAgain(), (bytes) => mustFitRows(keys, bytes, true));
  return andThen(hasRows(reads, keys.format.prefix, at), (isFound) => (isFound ? checkAgain() : undefined));
}

/** Reads the definition for `mustFitState`. */
export function checkDefinition(keys: CollectionKeys, at?: object): Awaitable<void> {
  const { store } = keys.host;
  return andThen(store.get(keys.definitionKey, at), (bytes) => mustFitState(keys, bytes, store, at));
}

export interface RowsWithDefinition {
  readonly values: (Uint8Array | undefined)[];
  /** The definition from the state of the rows, or from a later one. */
  readonly definition: Uint8Array | undefined;
}

/** Reads stored rows and the definition from one snapshot. */
export async function readTogether(
  keys: CollectionLayout,
  reads: ByteReads,
  stored: readonly Uint8Array[],
  at?: object,
): Promise<RowsWithDefinition> {
  const values = await reads.getMany([...stored, keys.definitionKey], at);
  return { definition: values.pop(), values };
}

/** The reads of the latest definition that one handle of a cluster makes. */
export class LatestDefinition {
  readonly #keys: CollectionKeys;
  /** The read that has been requested but has not been sent. */
  #next: Promise<Uint8Array | undefined> | undefined;

  constructor(keys: CollectionKeys) {
    this.#keys = keys;
  }

  /** Reads the definition as of this call or later. The reads whose responses have arrived together share a request. */
  read(): Promise<Uint8Array | undefined> {
    const { host, definitionKey } = this.#keys;
    return (this.#next ??= Promise.resolve().then(() => {
      this.#next = undefined;
      return host.store.get(definitionKey);
    }));
  }

  /**
   * Reads the latest rows with the definition. If one region holds them all, that takes one request. Otherwise the
   * definition follows the rows, because a common snapshot would take as long, and would depend on PD.
   */
  async withRows(stored: readonly Uint8Array[]): Promise<RowsWithDefinition> {
    const { host, definitionKey } = this.#keys;
    const region = host.regionOf?.(definitionKey);
    if (stored.every((key) => host.regionOf?.(key) === region)) return readTogether(this.#keys, host.store, stored);
    const values = await host.store.getMany(stored);
    return { values, definition: await this.read() };
  }
}
