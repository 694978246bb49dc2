/**
 * Lets an undo or an import find out which rows the indexes would refuse, without a write. The changes of claims go
 * into a map, from which later reads are answered. All other writes are dropped, which is enough if each row is written
 * at most once. If an index is checked against the rows, the map holds the changed rows too.
 */

import { MIB } from '../../../base/limits.js';
import { CollectionKeys, idOf } from '../collection-keys.js';
import { type Definition, idsOf, needsRowCheck } from '../format/definition.js';
import type { ByteReads, ByteStore, ByteTransaction } from '../host.js';

const CLAIM_BYTES_MAX = 64 * MIB;
const BYTES_PER_CLAIM = 96;

export class DryRun {
  /** The keys of the same collection, whose transactions write nothing. */
  readonly keys: CollectionKeys;
  readonly #prefixes: readonly string[];
  /** Maps a changed claim to its claimant, and a changed row to its value. A deleted key maps to undefined. */
  readonly #claims = new Map<string, string | undefined>();
  #bytes = 0;

  /**
   * With `rowPrefix`, the map also holds the changed rows that have this prefix, so that a row may be written again.
   */
  constructor(real: CollectionKeys, { indexes }: Pick<Definition, 'indexes'>, rowPrefix?: Uint8Array) {
    // The host gets no direct access, which would bypass the store that drops the writes.
    const { store, direct: _direct, ...others } = real.host;
    const ids = indexes.filter(({ unique }) => unique).flatMap(idsOf);
    const rows = indexes.some(needsRowCheck) ? [real.format.prefix] : [];
    if (rowPrefix !== undefined) rows.push(rowPrefix);
    this.#prefixes = [...ids.map((id) => real.entriesPrefix(id)), ...rows].map(idOf);
    const dry: Pick<ByteStore, 'strayWrites' | 'get' | 'getMany' | 'transaction'> = {
      strayWrites: store.strayWrites,
      get: (key) => store.get(key),
      getMany: (keys) => this.#getMany(store, keys),
      transaction: async (fn) => store.view((reads) => fn(this.#transactionOver(reads))),
    };
    const host = { ...others, store: dry as ByteStore };
    this.keys = new CollectionKeys(host, real.name, real.form);
  }

  /**
   * True once the memory for claims is used up. A duplicate may then be an artefact of a change that was not recorded.
   */
  get isFull(): boolean {
    return this.#bytes >= CLAIM_BYTES_MAX;
  }

  #transactionOver(reads: ByteTransaction): ByteTransaction {
    const transaction: Partial<ByteTransaction> = {
      getEntries: async (keys) => {
        const stored = await reads.getEntries(keys);
        const values = this.#withClaims(
          keys,
          stored.map((row) => row?.value),
        );
        return values.map((value, i) => value && { version: 0, expiresAt: 0, ...stored[i], value });
      },
      getMany: (keys) => this.#getMany(reads, keys),
      hasReached: (expiresAt) => reads.hasReached(expiresAt),
      visitRows: (prefix, visit) => {
        const start = idOf(prefix);
        for (const [id, value] of this.#claims) {
          if (value !== undefined && id.startsWith(start)) {
            visit(Buffer.from(id, 'latin1'), Buffer.from(value, 'latin1'));
          }
        }
        return reads.visitRows(prefix, (key, value) => {
          if (!this.#claims.has(idOf(key))) visit(key, value);
        });
      },
      put: (key, claimant) => this.#write(key, claimant),
      del: (key) => this.#write(key, undefined),
    };
    return transaction as ByteTransaction;
  }

  async #getMany(reads: ByteReads, keys: readonly Uint8Array[]): Promise<(Uint8Array | undefined)[]> {
    return this.#withClaims(keys, await reads.getMany(keys));
  }

  /** Replaces the stored values of the claims that this run has changed. */
  #withClaims(keys: readonly Uint8Array[], stored: readonly (Uint8Array | undefined)[]): (Uint8Array | undefined)[] {
    return keys.map(idOf).map((id, i) => {
      if (!this.#claims.has(id)) return stored[i];
      const claimant = this.#claims.get(id);
      return claimant === undefined ? undefined : Buffer.from(claimant, 'latin1');
    });
  }

  #write(key: Uint8Array, claimant: Uint8Array | undefined): void {
    const id = idOf(key);
    if (this.isFull || !this.#prefixes.some((prefix) => id.startsWith(prefix))) return;
    this.#claims.set(id, claimant && idOf(claimant));
    this.#bytes += key.length + (claimant?.length ?? 0) + BYTES_PER_CLAIM;
  }
}
