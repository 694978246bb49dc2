/**
 * The rows of an `execute` call that may write. A read sees the writes of this call, then the draft of the next entry,
 * then the entries in flight, and then the engine. Plain writes are evaluated on the same overlay, so each kind sees
 * the other.
 *
 * The response waits for the call's own entry, even if the call writes nothing. That entry follows every entry whose
 * rows the call has seen, its commit proves that this peer still led after the call had arrived, and it replicates the
 * time by which rows have expired.
 */

import { hasCode } from '../../../base/errors.js';
import { rowName } from '../../../base/rows/row-name.js';
import { wallMsOf } from '../../../base/time/timestamp.js';
import type { BatchOperation } from '../../../engine/batch.js';
import { KIND_PUT } from '../../../engine/entry.js';
import {
  type FoundValue,
  type RowOperation,
  type Unchanged,
  WRITE_BYTES_MAX,
  WRITE_OPERATIONS_MAX,
} from '../../rpc/messages/kv.js';
import type { DiskSpace } from '../fitness/disk-space.js';
import { keyLocked, type LockView } from '../mvcc/lock-view.js';
import type { Proposals } from '../mvcc/proposals.js';
import { type RegionReader, TIME_UNKNOWN } from '../mvcc/region-reader.js';
import { changeOf, checkWrite, type EntryDraft, isLive } from '../mvcc/write-evaluator.js';
import { spanHolds } from '../region/ingest.js';
import type { RegionMeta } from '../region/metadata.js';
import { CLOCK_LAG_MS_MAX } from '../time/region-clock.js';
import { shiftExpiry } from '../time/wall-times.js';
import { CallRows, type ExecutionHost } from './call-rows.js';
import { RESERVED, UNAVAILABLE } from './evaluator.js';
import type { Needs, Reservations } from './reservations.js';
import { rowSetOf } from './row-set.js';

export interface WriteRowsParts {
  readonly region: RegionMeta;
  readonly reader: RegionReader;
  readonly proposals: Proposals;
  readonly locks: LockView;
  readonly reservations: Pick<Reservations<unknown>, 'isEmpty' | 'blocksWrite'>;
  readonly space: DiskSpace;
  readonly draft: EntryDraft;
}

/** A row as a change that is not applied yet leaves it. Its value is undefined if it is deleted. */
interface UnappliedRow {
  readonly value: Uint8Array | undefined;
  readonly expiresAt: number;
}

/**
 * The time of a call. A later transaction judges expiry by its timestamp, and the region's time can be slightly ahead
 * of PD's. So the call must not see a row as expired that the timestamp of its own entry still shows.
 */
function timeOf({ timeMs, version }: EntryDraft): number {
  return Math.max(Math.min(timeMs, wallMsOf(version)), timeMs - CLOCK_LAG_MS_MAX);
}

export class WriteRows extends CallRows {
  readonly isReadOnly = false;
  /** The rows of the first command that a reservation has stopped. */
  blocked: Needs | undefined = undefined;
  readonly #parts: WriteRowsParts;
  readonly #timeMs: number;
  /** The last change of each row, by `rowName`. */
  readonly #changes = new Map<string, BatchOperation>();
  #bytes = 0;

  constructor(host: ExecutionHost, parts: WriteRowsParts) {
    super(host, parts.region, timeOf(parts.draft));
    this.#parts = parts;
    this.#timeMs = timeOf(parts.draft);
  }

  /** Adds the writes of the call to the draft. */
  finish(): void {
    for (const [name, change] of this.#changes) this.#parts.draft.add(change, name);
  }

  protected find(family: number, key: Uint8Array): FoundValue | undefined {
    const row = this.#unapplied(family, key);
    if (row !== undefined) {
      const { value, expiresAt } = row;
      return value !== undefined && isLive(expiresAt, this.#timeMs) ? { value, expiresAt } : undefined;
    }
    const times = { regionMs: this.#timeMs, leaderMs: this.#timeMs };
    const found = this.fromEngine(() => this.#parts.reader.value(family, key, times));
    return found === TIME_UNKNOWN ? undefined : found;
  }

  isUnchanged(read: Unchanged & { readonly rows: { readonly key: Uint8Array } }): boolean {
    const { family, rows, since } = read;
    const { region, reader } = this.#parts;
    this.mustHold(family, rows.key);
    if (this.#unapplied(family, rows.key) !== undefined) return false;
    // Compaction may have dropped a delete below the safe point, so an older read cannot be validated.
    if (since < region.safePoint || !isLive(read.expiresAt, this.nowMs)) return false;
    return this.fromEngine(() => reader.isUnchanged(read, this.#timeMs));
  }

  /** Checks that the row may be read, and returns its last change that is not applied yet. */
  #unapplied(family: number, key: Uint8Array): UnappliedRow | undefined {
    const { draft, proposals } = this.#parts;
    this.#mustNotBeLocked(family, key);
    const name = rowName(family, key);
    const change = this.#changes.get(name) ?? draft.lastChangeOf(name);
    if (change !== undefined) {
      const { kind, value, expiresAt } = change;
      return { value: kind === KIND_PUT ? value : undefined, expiresAt };
    }
    // The leader does not know ingested rows until it has applied them.
    if (proposals.hasIngests && proposals.lastIngest((span) => spanHolds(span, family, key))) throw UNAVAILABLE;
    return proposals.rowNamed(name);
  }

  #mustNotBeLocked(family: number, key: Uint8Array): void {
    const { locks, draft } = this.#parts;
    const lock = locks.isEmpty(draft.changes) ? undefined : locks.on({ family, key }, draft.changes);
    if (lock !== undefined) throw keyLocked(lock, draft.timeMs);
  }

  write(operations: readonly RowOperation[]): void {
    const { locks, draft, reservations } = this.#parts;
    const call = { kind: 'write', conditions: [], operations } as const;
    const bytes = checkWrite(call);
    const isFull =
      this.#bytes + bytes > WRITE_BYTES_MAX || this.#changes.size + operations.length > WRITE_OPERATIONS_MAX;
    if (isFull) throw UNAVAILABLE;
    for (const { family, key } of operations) this.mustHold(family, key);
    const needs = reservations.isEmpty ? undefined : { rows: rowSetOf(operations), holder: 0 };
    if (needs !== undefined && reservations.blocksWrite(needs)) {
      this.blocked ??= needs;
      throw RESERVED;
    }
    for (const { family, key } of operations) this.#mustNotBeLocked(family, key);
    const rangeLock = locks.ranges.find(operations, 0, draft.timeMs);
    if (rangeLock !== undefined) throw keyLocked(rangeLock, draft.timeMs);
    try {
      this.#parts.space.admit(this.#parts.region, call, bytes);
    } catch (error) {
      throw hasCode(error, 'NOKV_NO_SPACE') || hasCode(error, 'NOKV_BUSY') ? UNAVAILABLE : error;
    }
    this.#bytes += bytes;
    for (const one of operations) {
      const shifted = one.type === 'put' && this.offsetMs !== 0 ? shiftExpiry(one, this.offsetMs) : one;
      this.#changes.set(rowName(one.family, one.key), changeOf(shifted, draft));
    }
  }
}
