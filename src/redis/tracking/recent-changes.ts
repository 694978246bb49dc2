/**
 * On a cluster, the notification of a write can overtake the response to an earlier read. This table tells whether a
 * row may have changed while a read was in flight. Rows share slots, so it has false positives but no false negatives.
 */

import { crc32Of } from '../../base/bytes/crc32.js';
import { type StoredValue, watchName } from '../backend.js';
import { isHead } from '../rows/head.js';

const SLOTS = 16_384;
const FINGERPRINT_BYTES_MAX = 256;

/** Equal fingerprints mean the same row, value and expiry. Undefined means unknown, and never matches. */
export type Fingerprint = string | undefined;

/** Only short strings have one. The elements of a collection can change while its head stays the same. */
export function fingerprintOf(row: Uint8Array, value: StoredValue | undefined): Fingerprint {
  if (value === undefined || isHead(value.bytes)) return undefined;
  if (row.length + value.bytes.length > FINGERPRINT_BYTES_MAX) return undefined;
  return `${value.expiresAt} ${row.length} ${watchName(row)}${watchName(value.bytes)}`;
}

export class RecentChanges {
  /** Counts the changes. */
  seq = 0;
  #gapSeq = 0;
  readonly #slots = new Map<number, { readonly seq: number; readonly current: Fingerprint }>();

  add(row: Uint8Array, current: Fingerprint): void {
    this.#slots.set(slotOf(row), { seq: ++this.seq, current });
  }

  /** Any row may have changed. */
  addGap(): void {
    this.#gapSeq = ++this.seq;
  }

  /** True if a read that began at `seq` and returned a value with the fingerprint `seen` may be stale. */
  mayBeStale(row: Uint8Array, seq: number, seen: Fingerprint): boolean {
    if (this.#gapSeq > seq) return true;
    const last = this.#slots.get(slotOf(row));
    return last !== undefined && last.seq > seq && (seen === undefined || seen !== last.current);
  }
}

function slotOf(row: Uint8Array): number {
  return crc32Of(row) & (SLOTS - 1);
}
