/**
 * Collects the writes to a range after a given version from the tables and memtables: every version of every key,
 * including deletes. The work is done in bounded steps, and nothing is pinned between steps. That is safe because no
 * more writes arrive at or below `upTo`, so every step sees the same versions as long as the history is retained.
 *
 * Memory is bounded. If there are too many changes, the walk lowers `upTo` to a version up to which it has all of them.
 * Each further walk then passes over the same rows again, so a caller that needs no order across keys lets the walk end
 * at an earlier key instead.
 */

import { compareArrays, compareBytes } from '../../base/bytes/bytes.js';
import type { EncodedRange } from '../../base/key-range.js';
import { KIB } from '../../base/limits.js';
import { KIND_DELETE, KIND_VALUE_POINTER } from '../entry.js';
import type { EntryCursor } from '../iterators/entry-cursor.js';
import { MergingCursor } from '../iterators/merging.js';
import { encodeKey, userKeyOf } from '../key.js';
import type { ReadState } from '../read-state/read-view.js';
import type { TableMeta } from '../sst/table-meta.js';
import { LevelCursor } from '../tree/level-cursor.js';
import type { OpenTable } from '../tree/tree-version.js';
import type { ValueLogReader } from '../vlog/reader.js';

/** One version of a row; arrays are owned by the receiver. */
export interface RowChange {
  readonly version: number;
  readonly key: Uint8Array;
  /** Undefined for a delete. */
  readonly value: Uint8Array | undefined;
  /** Wall milliseconds; 0: never. */
  readonly expiresAt: number;
}

export interface ChangesHost {
  readonly state: ReadState;
  readonly valueLog: ValueLogReader;
  /** Entries with a higher sequence number are not visible yet. */
  readonly visibleSeq: number;
}

export interface ChangesPlan {
  /** Encoded keys. */
  readonly range: EncodedRange;
  readonly above: number;
  /** The highest version to collect. No new write may have this version or a lower one. */
  readonly upTo: number;
  /** A soft limit on the size of the result. The changes of one version are never split. */
  readonly bytesMax: number;
  /**
   * If true, the walk ends after the key that fills half of `bytesMax`. Only a key with more changes than the other
   * half lowers `upTo`.
   */
  readonly mayCutRange?: boolean | undefined;
}

/** The work per step, in bytes. */
const STEP_BYTES = 256 * KIB;
const ENTRY_COST = 64;

/** Orders changes by version, then by key. */
function compareChanges(a: RowChange, b: RowChange): number {
  return a.version - b.version || compareArrays(a.key, b.key);
}

export class ChangesSince {
  readonly #host: () => ChangesHost;
  readonly #plan: ChangesPlan;
  #changes: RowChange[] = [];
  #bytes = 0;
  #next: Uint8Array;
  /** All changes up to this version are among the result. */
  upTo: number;
  /** The user key at which the walk has ended early. The result has only the keys before it. */
  cutAt: Uint8Array | undefined;

  /** `host` is called again for each step. */
  constructor(host: () => ChangesHost, plan: ChangesPlan) {
    this.#host = host;
    this.#plan = plan;
    this.#next = plan.range.lower;
    this.upTo = plan.upTo;
  }

  /** Does one step, and returns false when the walk is complete. @throws CorruptionError, IoError, ClosedError */
  step(): boolean {
    const host = this.#host();
    const { upper } = this.#plan.range;
    const sources = this.#sources(host.state);
    if (sources.length === 0) return false;
    const cursor = new MergingCursor(sources);
    try {
      let left = STEP_BYTES;
      cursor.seek(this.#next, 0, this.#next.length);
      while (cursor.valid && left > 0) {
        const { keyBytes, keyStart, keyLength } = cursor;
        if (compareBytes(keyBytes, keyStart, keyLength, upper, 0, upper.length) >= 0) return false;
        if (this.#plan.mayCutRange === true && 2 * this.#bytes >= this.#plan.bytesMax) {
          this.cutAt = userKeyOf(keyBytes.slice(keyStart, keyStart + keyLength));
          return false;
        }
        // All versions of a key are taken in one step.
        left -= this.#takeKey(cursor, host);
      }
      if (!cursor.valid) return false;
      this.#next = cursor.keyBytes.slice(cursor.keyStart, cursor.keyStart + cursor.keyLength);
      return true;
    } finally {
      cursor.close();
    }
  }

  /** What was found, in order. */
  get result(): readonly RowChange[] {
    this.#cut(this.#plan.bytesMax);
    return this.#changes;
  }

  /** Opens cursors on the memtables and tables that may have matching entries. */
  #sources({ active, sealed, tree }: ReadState): EntryCursor[] {
    const { above, range } = this.#plan;
    const mayHold = ({ maxVersion, lower, upper }: TableMeta): boolean =>
      maxVersion > above && compareArrays(lower, range.upper) < 0 && compareArrays(this.#next, upper) < 0;
    const sources: EntryCursor[] = [active, ...sealed]
      .filter(({ memtable }) => memtable.maxVersion() > above)
      .map(({ memtable }) => memtable.newCursor());
    for (const { meta, reader } of tree.l0) if (mayHold(meta)) sources.push(reader.newCursor());
    for (const { tables } of tree.levels) {
      const some = tables.filter(({ meta }) => mayHold(meta));
      const metas = some.map(({ meta }) => meta);
      const open = (index: number): EntryCursor => (some[index] as OpenTable).reader.newCursor();
      if (some.length > 0) sources.push(new LevelCursor(metas, open));
    }
    return sources;
  }

  /** Collects the versions of the current key and advances to the next key. Returns the work done, in bytes. */
  #takeKey(cursor: EntryCursor, host: ChangesHost): number {
    const { keyBytes, keyStart, keyLength } = cursor;
    const encoded = keyBytes.slice(keyStart, keyStart + keyLength);
    let key: Uint8Array | undefined;
    let last = -1;
    let cost = ENTRY_COST;
    for (; cursor.valid && isAt(cursor, encoded); cursor.next()) {
      const { version, seq } = cursor;
      if (version <= this.#plan.above) {
        cursor.nextKey();
        break;
      }
      cost += ENTRY_COST;
      // If several entries have the same version, the newest comes first and is the only one that was ever visible.
      if (version > this.upTo || version === last || seq > host.visibleSeq) continue;
      last = version;
      key ??= userKeyOf(encoded);
      cost += this.#add(cursor, key, host.valueLog);
    }
    return cost;
  }

  #add(cursor: EntryCursor, key: Uint8Array, valueLog: ValueLogReader): number {
    const { version, kind, expiresAt, valueBytes, valueStart, valueLength } = cursor;
    const value =
      kind === KIND_DELETE
        ? undefined
        : kind === KIND_VALUE_POINTER
          ? valueLog.read(valueBytes, valueStart)
          : valueBytes.slice(valueStart, valueStart + valueLength);
    this.#changes.push({ version, key, value, expiresAt });
    const bytes = ENTRY_COST + key.length + (value?.length ?? 0);
    this.#bytes += bytes;
    if (this.#bytes > 2 * this.#plan.bytesMax) this.#cut(this.#plan.bytesMax);
    return bytes;
  }

  /** Sorts the changes, and drops the latest versions until the rest fits into about `bytesMax`. */
  #cut(bytesMax: number): void {
    const changes = this.#changes.sort(compareChanges);
    let [bytes, count] = [0, 0];
    for (; count < changes.length; count++) {
      const { version, key, value } = changes[count] as RowChange;
      const before = changes[count - 1]?.version ?? version;
      if (bytes > bytesMax && version > before) {
        this.upTo = before;
        break;
      }
      bytes += ENTRY_COST + key.length + (value?.length ?? 0);
    }
    changes.length = count;
    this.#bytes = bytes;
  }
}

function isAt({ keyBytes, keyStart, keyLength }: EntryCursor, encoded: Uint8Array): boolean {
  return compareBytes(keyBytes, keyStart, keyLength, encoded, 0, encoded.length) === 0;
}

/** Returns the encoded range of [start, end) in one family. */
export function rangeIn(family: number, start: Uint8Array | undefined, end: Uint8Array | undefined): EncodedRange {
  return {
    lower: start === undefined ? Uint8Array.of(family) : encodeKey(family, start),
    upper: end === undefined ? Uint8Array.of(family + 1) : encodeKey(family, end),
  };
}
