/**
 * Tries an upgrade on every row without writing, while the old program still works. It finds the rows that a function,
 * the schema, the key or a declared index would refuse. Each step has its own snapshot, so the trial misses the rows
 * that are written behind it.
 */

import type { RowEntry } from '../../../base/arguments/types.js';
import { MIB } from '../../../base/limits.js';
import type { ByteRow } from '../../queries/row-source.js';
import { idOf, type LiveIndex } from '../collection-keys.js';
import { decodeDefinition, type Definition, encodeDefinition, type IndexShape } from '../format/definition.js';
import { addEntries, duplicate, type Entry, indexedValue, unindexable } from '../format/entries.js';
import { versionOf } from '../format/row-version.js';
import type { ByteReads } from '../host.js';
import { readStep } from '../maintenance/steps.js';
import type { StepOptions } from '../types.js';
import { lowestVersionOf, rowVersionsOf } from './position.js';
import type { RowUpgrader } from './row-upgrader.js';

/** The memory for the unique values of earlier rows. Beyond it, only the backfill finds some of the duplicates. */
const CLAIM_BYTES_MAX = 64 * MIB;
const BYTES_PER_CLAIM = 96;

/** What a trial needs of the state in which it has found a row. */
export interface TriedState {
  readonly versionOf: (stored: Uint8Array) => number;
  /** Reads rows from one snapshot. */
  readonly getMany: ByteReads['getMany'];
}

/** True if a trial of `tried` still holds for the stored definition. An unfinished upgrade may have advanced since. */
export const isStillTried = (now: Definition | undefined, tried: Definition): now is Definition =>
  now !== undefined &&
  now.generation === tried.generation &&
  versionOf(now) === versionOf(tried) &&
  lowestVersionOf(now) >= lowestVersionOf(tried);

export class Trial {
  readonly #upgrader: RowUpgrader;
  readonly #old: Definition;
  readonly #indexes: readonly LiveIndex[];
  /** Maps a unique value to the stored key of the row that had it when the trial read that row. */
  readonly #claimants = new Map<string, string>();
  #claimBytes = 0;

  constructor(upgrader: RowUpgrader, old: Definition, shapes: readonly IndexShape[]) {
    this.#upgrader = upgrader;
    this.#old = old;
    const { keys } = upgrader;
    const indexes = shapes.map((shape, id) => ({ ...shape, id, state: 'ready' as const }));
    this.#indexes = keys.indexesOf(
      encodeDefinition({ ...old, ...keys.form, indexes, isAdopting: false, upgrading: undefined }),
    );
  }

  /**
   * Resolves early if another program has stored a higher version.
   * @throws (rejects) NokvError NOKV_INVALID, which names the first refused row
   */
  async run({ signal, onProgress }: StepOptions): Promise<void> {
    const { keys } = this.#upgrader;
    let after: Uint8Array | undefined;
    let rows = 0;
    do {
      signal?.throwIfAborted();
      const from = after;
      const step = await keys.read(async (reads) => {
        const bytes = await reads.get(keys.definitionKey);
        const now = bytes && decodeDefinition(bytes, keys.name);
        if (!isStillTried(now, this.#old)) return undefined;
        const state: TriedState = { versionOf: rowVersionsOf(keys, now), getMany: (stored) => reads.getMany(stored) };
        const read = await readStep(reads, { prefix: keys.format.prefix }, from);
        const seq = keys.host.direct?.read().seq;
        for (const row of read.rows) {
          if (seq !== undefined) this.#mustBeWritable(row, await reads.getEntry(row.key), seq);
          await this.tryRow(row, state);
        }
        return read;
      });
      if (step === undefined) return;
      after = step.last;
      rows += step.rows.length;
      onProgress?.({ rows, version: versionOf(keys.form), isTrial: true });
      await keys.host.env.clock.nextTurn();
    } while (after !== undefined);
  }

  /** @throws (rejects) NokvError NOKV_INVALID if the upgrade would fail at this row */
  async tryRow(row: ByteRow, state: TriedState): Promise<void> {
    const id = idOf(row.key);
    for (const { claim, index } of this.#entriesOf(row, state)) {
      if (claim === undefined) continue;
      const claimant = this.#claimants.get(claim) ?? id;
      if (claimant !== id) {
        // The old program may have moved the value from that row to this one, so only one snapshot proves a duplicate.
        const other = Buffer.from(claimant, 'latin1');
        const both = [other, row.key];
        const values = await state.getMany(both);
        const hasClaim = (key: Uint8Array, value: Uint8Array | undefined): boolean =>
          value !== undefined && this.#entriesOf({ key, value }, state).some((entry) => entry.claim === claim);
        if (both.every((key, i) => hasClaim(key, values[i]))) {
          throw this.#failure(row, duplicate(this.#upgrader.keys, index, row.key, other));
        }
      }
      if (this.#claimBytes >= CLAIM_BYTES_MAX) continue;
      this.#claimants.set(claim, id);
      this.#claimBytes += claim.length + id.length + BYTES_PER_CLAIM;
    }
  }

  /** Refuses a row whose custom version is above `seq`, because the database would refuse the step that rewrites it. */
  #mustBeWritable({ key }: ByteRow, entry: RowEntry | undefined, seq: number): void {
    if (entry === undefined || entry.version <= seq) return;
    const cause = new RangeError(`a raw write has given the row the custom version ${entry.version}`);
    const fix = "Delete its stored key with keyEncoding: 'stored' and a higher version. Then call define again";
    throw this.#upgrader.failure(key, cause, fix);
  }

  /** Upgrades a row, and returns its entries in the declared indexes. */
  #entriesOf(row: ByteRow, state: TriedState): Entry[] {
    const { keys } = this.#upgrader;
    const entries: Entry[] = [];
    try {
      const bytes = this.#upgrader.valueOf(row, state.versionOf(row.key));
      const value = this.#indexes.length === 0 ? undefined : indexedValue(keys, bytes);
      for (const index of this.#indexes) {
        const fault = addEntries(entries, index, row.key, value);
        if (fault !== undefined) throw unindexable(keys, index, row.key, value, fault);
      }
      return entries;
    } catch (error) {
      throw this.#failure(row, error);
    }
  }

  #failure({ key }: ByteRow, cause: unknown): Error {
    return this.#upgrader.failure(key, cause, 'Correct the upgrade function or the row, and call define again');
  }
}
