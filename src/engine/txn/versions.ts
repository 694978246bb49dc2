/**
 * Lists the stored versions of one key, newest first, including deletes. Managed versions are always kept. An
 * overwritten ordinary version is kept only while a reader may need it, or until a compaction drops it.
 */

import { isLimit } from '../../base/arguments/checks.js';
import { familyOf } from '../../base/arguments/families.js';
import { checkNames } from '../../base/arguments/option-names.js';
import type { Key } from '../../base/arguments/types.js';
import { equalBytes } from '../../base/bytes/bytes.js';
import { rangeError } from '../../base/errors.js';
import { KIND_DELETE, KIND_VALUE_POINTER } from '../entry.js';
import { MergingCursor } from '../iterators/merging.js';
import { encodeKey, keySuccessor } from '../key.js';
import type { FamilyName } from '../options.js';
import { begun, Hold, type ReadState } from '../read-state/read-view.js';
import type { Snapshot, SnapshotRegistry } from '../read-state/snapshot.js';
import { openSources } from '../read/sources.js';
import { ScanSpan } from '../sst/scan-span.js';
import type { ValueLogReader } from '../vlog/reader.js';

/** The options of `Db.versions`. */
export interface VersionsOptions {
  /** Lists only the versions above this one. */
  readonly since?: number | undefined;
  /** The maximum number of versions. */
  readonly limit?: number | undefined;
  /** The column family. Default: `default`. */
  readonly columnFamily?: FamilyName | undefined;
  /** Lists the versions that this snapshot sees. Default: the current state. */
  readonly snapshot?: Snapshot | undefined;
}

/** One version of a key; the value is owned by the receiver. */
export interface KeyVersion {
  /** The custom version of the write, or else its sequence number. */
  readonly version: number;
  /** The sequence number of the write. */
  readonly seq: number;
  /** `delRange` is a range delete that covers the key. */
  readonly kind: 'put' | 'del' | 'delRange';
  /** undefined for a delete. */
  readonly value: Uint8Array | undefined;
  /** The expiry time in wall-clock milliseconds, or 0 for none. Expired versions are listed too. */
  readonly expiresAt: number;
}

const VERSIONS_NAMES = new Set(['since', 'limit', 'columnFamily', 'snapshot']);

/** What the database reads from. */
interface VersionsSource {
  readonly state: ReadState;
  readonly holds: Set<Hold>;
  readonly snapshots: SnapshotRegistry;
}

/** Selects the versions of an encoded key that are above `since` and have a sequence number up to `seqMax`. */
interface VersionsPlan {
  readonly key: Uint8Array;
  readonly seqMax: number;
  readonly since: number;
  readonly limit: number;
}

interface Stamp {
  readonly version: number;
  readonly seq: number;
}

/**
 * Yields the versions that a read at `visibleSeq`, or at `options.snapshot`, can see. The generator pins its sources
 * from this call until it finishes or is returned from.
 * @throws TypeError, RangeError, ClosedError
 */
export function openVersions(
  { state, holds, snapshots }: VersionsSource,
  valueLog: ValueLogReader,
  visibleSeq: number,
  key: Key,
  options: VersionsOptions,
): Generator<KeyVersion, void, void> {
  checkNames(options, VERSIONS_NAMES);
  const { since = 0, limit = Number.POSITIVE_INFINITY, snapshot } = options;
  if (!Number.isSafeInteger(since) || since < 0) {
    throw rangeError('Cannot list versions: since must be an integer from 0 to 2^53 - 1');
  }
  if (!isLimit(limit)) {
    throw rangeError('Cannot list versions: limit must be an integer from 0');
  }
  snapshots.check(snapshot);
  const plan = {
    key: encodeKey(familyOf(options), key),
    seqMax: snapshot?.seq ?? visibleSeq,
    since,
    limit,
  };
  const source = snapshot?.state ?? state;
  source.inDoubt?.checkRange({ lower: plan.key, upper: keySuccessor(plan.key) });
  const cursor = new MergingCursor(openSources(source, new ScanSpan(plan.key, keySuccessor(plan.key))));
  const hold = new Hold(source, cursor, holds);
  return begun(keyVersions(source, cursor, hold, valueLog, plan));
}

/**
 * Releases `hold` when it finishes or is returned from, and stops early if the database closes. It must be started with
 * `begun`.
 */
function* keyVersions(
  state: ReadState,
  cursor: MergingCursor,
  hold: Hold,
  valueLog: ValueLogReader,
  plan: VersionsPlan,
): Generator<KeyVersion | undefined, void, void> {
  try {
    yield undefined;
    if (hold.isReleased) return;
    const deletes = rangeDeletesOf(state, plan);
    let left = plan.limit;
    cursor.seek(plan.key, 0, plan.key.length);
    while (left > 0 && !hold.isReleased) {
      skipUnseen(cursor, plan);
      const isPoint = isAt(cursor, plan.key) && cursor.version > plan.since;
      const [range] = deletes;
      if (range !== undefined && (!isPoint || isNewer(range, cursor))) {
        deletes.shift();
        yield { ...range, kind: 'delRange', value: undefined, expiresAt: 0 };
      } else if (isPoint) {
        const found = versionAt(cursor, valueLog);
        cursor.next();
        yield found;
      } else {
        return;
      }
      left--;
    }
  } finally {
    hold.release();
  }
}

function skipUnseen(cursor: MergingCursor, plan: VersionsPlan): void {
  while (isAt(cursor, plan.key) && cursor.seq > plan.seqMax) cursor.next();
}

function isAt(cursor: MergingCursor, key: Uint8Array): boolean {
  return (
    cursor.valid && cursor.keyLength === key.length && equalBytes(cursor.keyBytes, cursor.keyStart, key, 0, key.length)
  );
}

function isNewer(a: Stamp, b: Stamp): boolean {
  return a.version > b.version || (a.version === b.version && a.seq > b.seq);
}

/** The range deletes that hold the key, newest first, each once. */
function rangeDeletesOf(state: ReadState, { key, seqMax, since }: VersionsPlan): Stamp[] {
  const upper = keySuccessor(key);
  return state
    .rangeTombstones()
    .flatMap((tombstones) => [...tombstones.clip(key, upper)])
    .flatMap(({ versions, seqs }) => versions.map((version, i) => ({ version, seq: seqs[i] ?? 0 })))
    .filter(({ seq, version }) => seq <= seqMax && version > since)
    .sort((a, b) => b.version - a.version || b.seq - a.seq)
    .filter((one, i, all) => one.version !== all[i - 1]?.version || one.seq !== all[i - 1]?.seq);
}

function versionAt(cursor: MergingCursor, valueLog: ValueLogReader): KeyVersion {
  const { version, seq, kind, expiresAt, valueBytes, valueStart, valueLength } = cursor;
  if (kind === KIND_DELETE) return { version, seq, kind: 'del', value: undefined, expiresAt };
  const value =
    kind === KIND_VALUE_POINTER
      ? valueLog.read(valueBytes, valueStart)
      : valueBytes.slice(valueStart, valueStart + valueLength);
  return { version, seq, kind: 'put', value, expiresAt };
}
