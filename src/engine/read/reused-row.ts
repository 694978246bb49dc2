/**
 * The rows of a scan with `reuse: true`. Each row is a new object that owns its key and, up to HEAP_VALUE_MAX bytes,
 * its value. A longer value is a view of a ring buffer, because a new ArrayBuffer costs several times as much as
 * copying 1,000 bytes.
 *
 * The API promises a value only until the next row. But programs for release 880dfc0 collect the rows of short scans,
 * so no value is overwritten before the scan has filled RING_BYTES. The buffer starts small and grows, because most
 * scans are short.
 *
 * The buffer is never the memory of a cursor, for two reasons. The last row must stay valid after the scan has closed,
 * as in `const [{ value }] = db.scan(...)`, while other scans run. And a write to the view, however late, must not
 * reach a memtable or a verified block.
 */

import { copyBytes } from '../../base/bytes/bytes.js';
import { WASM } from '../../base/bytes/wasm.js';
import { KIB } from '../../base/limits.js';
import { type Row, type RowBytes, type RowMaker, userKey, type ValueCopier } from './row.js';
import { HEAP_VALUE_MAX, type ValueMemory } from './value-memory.js';

const EMPTY: Uint8Array = new Uint8Array(0);
/** The full size of the ring. A longer value gets memory of its own. */
const RING_BYTES = 64 * KIB;

export class ReusedRows implements RowMaker<Row>, ValueCopier {
  readonly #memory: ValueMemory;
  /** It is empty until a value needs it. */
  #ring = EMPTY;
  /** The same as `#ring.buffer`, whose getter is slow. */
  #buffer = EMPTY.buffer;
  /**
   * The offset of the next value. It is a multiple of 8, so that a value can be viewed as an array of any kind of
   * numbers.
   */
  #at = 0;

  constructor(memory: ValueMemory) {
    this.#memory = memory;
  }

  rowOf(bytes: RowBytes, value: Uint8Array | undefined): Row {
    return {
      key: userKey(bytes.keyBytes, bytes.keyStart, bytes.keyLength, this.#memory),
      value: value ?? this.copyValue(bytes),
    };
  }

  /**
   * Leaves the ring to the next scan. The caller must have asked for a row after the last one, which ends the validity
   * of that row.
   */
  recycle(): void {
    if (this.#ring.length > 0) this.#memory.spare = this.#ring;
    this.#ring = EMPTY;
  }

  copyValue({ valueBytes, valueStart, valueLength }: RowBytes): Uint8Array {
    if (valueLength <= HEAP_VALUE_MAX || valueLength > RING_BYTES) {
      return this.#memory.copyOf(valueBytes, valueStart, valueLength);
    }
    if (this.#at + valueLength > this.#ring.length) this.#wrap(valueLength);
    // The constructor takes half the time of `subarray`.
    const view = new Uint8Array(this.#buffer, this.#at, valueLength);
    this.#at = (this.#at + valueLength + 7) & ~7;
    if (valueBytes === WASM?.bytes) view.set(new Uint8Array(WASM.buffer, valueStart, valueLength));
    else copyBytes(valueBytes, valueStart, view, 0, valueLength);
    return view;
  }

  /**
   * Continues at the start of the ring if it has its full size, and otherwise in a larger buffer with room for `length`
   * bytes.
   */
  #wrap(length: number): void {
    this.#at = 0;
    if (this.#ring.length === RING_BYTES) return;
    const memory = this.#memory;
    const { spare } = memory;
    const wanted = Math.min(RING_BYTES, Math.max(length, 4 * this.#ring.length));
    if (spare === undefined || spare.length < wanted) this.#ring = memory.fresh(wanted);
    else [this.#ring, memory.spare] = [spare, undefined];
    this.#buffer = this.#ring.buffer;
  }
}
