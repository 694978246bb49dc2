/**
 * On a cluster, the news of a write can overtake the answer to an earlier read. This tells whether a row may have changed
 * while a read was under way. Rows share slots, so it may say yes without a change, but never no with one.
 */
import { crc32Of } from '../../base/crc32.js';
import { type StoredValue, watchName } from '../backend.js';
import { isHead } from '../keyspace/head.js';

const SLOTS = 16_384;
const FINGERPRINT_BYTES_MAX = 256;

/** Equal ones mean the same row, value and expiry. undefined: not known, and equal to nothing. */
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

  /** For a read that began at `seq` and has found `seen`. */
  mayBeStale(row: Uint8Array, seq: number, seen: Fingerprint): boolean {
    if (this.#gapSeq > seq) return true;
    const last = this.#slots.get(slotOf(row));
    return last !== undefined && last.seq > seq && (seen === undefined || seen !== last.current);
  }
}

function slotOf(row: Uint8Array): number {
  return crc32Of(row) & (SLOTS - 1);
}
