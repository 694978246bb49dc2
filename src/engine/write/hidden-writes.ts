/**
 * Refuses an ordinary write that a custom version would hide. An ordinary write takes its sequence number as its
 * version, and reads return the highest version of a key, so such a write would succeed and have no effect.
 *
 * A put is refused if its key has any entry or range tombstone with a higher version. A delete is refused only if a row
 * would outlive it. While no version is above the sequence numbers, which is the usual case, nothing is looked up.
 */

import { compareArrays } from '../../base/bytes/bytes.js';
import type { Env } from '../../base/env.js';
import { ClosedError, NokvError } from '../../base/errors.js';
import { SEQ_MAX } from '../../base/limits.js';
import { splitCollectionKey } from '../../base/rows/collection-key.js';
import { asciiOrHex } from '../../base/text/escaped-text.js';
import { SLICE_BYTES, type SlicedWork } from '../../base/time/sliced-work.js';
import type { BatchOperation, PendingGroups } from '../batch.js';
import { keyText } from '../concurrency/write-set.js';
import { KIND_DELETE, KIND_PUT, KIND_RANGE_DELETE } from '../entry.js';
import type { EntryCursor } from '../iterators/entry-cursor.js';
import { FAMILY_SYSTEM, KeyBuffer, userKeyOf } from '../key.js';
import type { PointReader, ReadState } from '../read-state/read-view.js';
import { hasNewerEntry } from '../read/newer-entries.js';
import { shownKey } from '../shown-key.js';
import { TableReader } from '../sst/table-reader.js';
import type { Tree } from '../tree/tree.js';
import { findPending, pendingKeys } from './pending-entries.js';
import { EarlierOperations } from './resolve-batch.js';
import type { WriteGroup } from './write-group.js';

/** The parts of the database that the checks read. */
interface Parts {
  readonly env: Env;
  readonly tree: Tree;
  readonly reader: PointReader;
  /** Returns undefined once the database is closed. */
  state(): ReadState | undefined;
}

/** The part of the write queue that the checks read. */
interface Queue {
  readonly lastSeq: number;
  readonly pending: PendingGroups<WriteGroup>;
}

export class HiddenWrites {
  readonly #parts: Parts;
  readonly #queue: () => Queue;
  readonly #key = new KeyBuffer();
  /** No version in the memtables or in the open group is above both this one and the sequence numbers. */
  #versionMax: number;

  constructor(parts: Parts, queue: () => Queue) {
    this.#parts = parts;
    this.#queue = queue;
    this.#versionMax = this.#state().maxVersion();
  }

  /**
   * Call it just before a put or delete is encoded. `version` is 0 for an ordinary write.
   * @throws NokvError NOKV_INVALID; the errors of a read
   */
  admit(kind: number, family: number, key: KeyBuffer, version: number, lastSeq: number): void {
    if (version > this.#versionMax) this.#versionMax = version;
    else if (version === 0 && this.#mayHide(lastSeq) && family < FAMILY_SYSTEM) this.#checkPoint(kind, key);
  }

  /** Like `admit`, for a batch. Its earlier operations can hide its later ones. */
  admitAll(operations: readonly BatchOperation[], lastSeq: number): void {
    let hasOrdinary = false;
    for (const { version, family } of operations) {
      if (version > this.#versionMax) this.#versionMax = version;
      else if (version === 0 && family < FAMILY_SYSTEM) hasOrdinary = true;
    }
    if (hasOrdinary && this.#mayHide(lastSeq)) this.#checkBatch(operations);
  }

  /** Like `admit`, for the entries of an external table. */
  *admitTable(path: string): SlicedWork {
    if (!this.#mayHide(this.#queue().lastSeq)) return;
    const reader = TableReader.openAlone(this.#parts.env.fs, path);
    const entry = reader.newCursor();
    try {
      for (const { lower, upper, version, seq } of reader.rangeTombstones()) {
        if (version === seq) this.#checkRange(lower, upper);
      }
      let [bytes, reported] = [0, 0];
      for (entry.first(); entry.valid; entry.next()) {
        const isOfUser = (entry.keyBytes[entry.keyStart] as number) < FAMILY_SYSTEM;
        if (isOfUser && entry.version === entry.seq) this.#checkPoint(entry.kind, this.#keyOf(entry));
        bytes += entry.keyLength + entry.valueLength;
        if (bytes - reported >= SLICE_BYTES) yield (reported = bytes);
      }
    } finally {
      entry.close();
      reader.close();
    }
  }

  #mayHide(lastSeq: number): boolean {
    return this.#versionMax > lastSeq + 1 || this.#parts.tree.current.maxVersion > lastSeq + 1;
  }

  /** The lowest version that the next ordinary write can get. It wins against an entry with the same version. */
  get #nextVersion(): number {
    return this.#queue().lastSeq + 1;
  }

  #checkBatch(operations: readonly BatchOperation[]): void {
    const key = this.#key;
    const higher = new EarlierOperations();
    const higherPuts: Uint8Array[] = [];
    for (const operation of operations) {
      const { kind, family, value, version } = operation;
      if (family >= FAMILY_SYSTEM || (version !== 0 && version <= this.#nextVersion)) continue;
      key.encode(family, operation.key);
      const text = keyText(key.bytes, 0, key.length);
      if (version !== 0) {
        higher.add(text, operation);
        if (kind === KIND_PUT) higherPuts.push(key.copy());
      } else if (kind === KIND_RANGE_DELETE) {
        const lower = key.copy();
        const kept = higherPuts.find((put) => compareArrays(lower, put) <= 0 && compareArrays(put, value) < 0);
        if (kept !== undefined) throw hiddenWrite(kept);
        this.#checkRange(lower, value);
      } else {
        const earlier = higher.find(key, text);
        if (earlier !== undefined && (kind === KIND_PUT || earlier.kind === KIND_PUT)) throw hiddenWrite(key.copy());
        this.#checkPoint(kind, key);
      }
    }
  }

  #checkPoint(kind: number, key: KeyBuffer): void {
    if (kind === KIND_DELETE ? this.#outlivesDelete(key) : this.#hidesPut(key)) throw hiddenWrite(key.copy());
  }

  #checkRange(lower: Uint8Array, upper: Uint8Array): void {
    for (const key of pendingKeys(this.#queue().pending.open(), { lower, upper })) {
      this.#key.encode(lower[0] as number, key);
      this.#checkPoint(KIND_DELETE, this.#key);
    }
    const isKept = (entry: EntryCursor): boolean =>
      entry.kind !== KIND_DELETE && this.#outlivesDelete(this.#keyOf(entry));
    if (hasNewerEntry(this.#state(), lower, upper, this.#nextVersion, isKept)) throw hiddenWrite(this.#key.copy());
  }

  #hidesPut(key: KeyBuffer): boolean {
    const [state, next] = [this.#state(), this.#nextVersion];
    return (
      (findPending(this.#queue().pending.open(), key)?.version ?? 0) > next ||
      this.#parts.reader.newestVersion(state, key, SEQ_MAX) > next ||
      state.rangeTombstones().some((set) => set.covers(key.bytes, 0, key.length, next, next, SEQ_MAX, SEQ_MAX))
    );
  }

  #outlivesDelete(key: KeyBuffer): boolean {
    const { reader, env } = this.#parts;
    const next = this.#nextVersion;
    const pending = findPending(this.#queue().pending.open(), key);
    if (pending !== undefined && pending.version > next) {
      if (pending.kind !== KIND_DELETE && pending.kind !== KIND_RANGE_DELETE) return true;
    }
    if (!reader.has(this.#state(), key, SEQ_MAX, SEQ_MAX, env.clock.nowMs())) return false;
    return reader.foundVersion > Math.max(next, pending?.version ?? 0);
  }

  /** Returns the key of an entry in the scratch buffer. */
  #keyOf({ keyBytes, keyStart, keyLength }: EntryCursor): KeyBuffer {
    this.#key.encode(keyBytes[keyStart] as number, userKeyOf(keyBytes.subarray(keyStart, keyStart + keyLength)));
    return this.#key;
  }

  #state(): ReadState {
    const state = this.#parts.state();
    if (state === undefined) throw new ClosedError('write');
    return state;
  }
}

function hiddenWrite(encodedKey: Uint8Array): NokvError {
  const key = shownKey(encodedKey);
  const split = splitCollectionKey(userKeyOf(encodedKey));
  const name = split ? `"${asciiOrHex(split.key)}" of collection "${split.names.join('/')}"` : `"${key}"`;
  return new NokvError('NOKV_INVALID', `Cannot write key ${name}: it has a custom version that would hide the write`, {
    outcome: 'none',
    details: { key },
    hint:
      'Call put or del with a version at least as high as the newest one that versions(key) lists. ' +
      'In place of modify, add, min or max, which take no version, read the value and put the result',
  });
}
