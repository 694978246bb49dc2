/**
 * The rows of a scan with `reuse: true`. Each row is a new object that owns its key and, up to HEAP_VALUE_MAX bytes,
 * its value. A longer value is a view of one buffer, which the next row overwrites, because a new ArrayBuffer costs
 * several times as much as copying 1,000 bytes.
 *
 * The buffer is never the memory of a cursor, for two reasons. The last row must stay valid after the scan has closed,
 * as in `const [{ value }] = db.scan(...)`, while other scans run. And a write to the view, however late, must not
 * reach a memtable or a verified block.
 */

import { copyBytes } from '../../base/bytes/bytes.js';
import { WASM } from '../../base/bytes/wasm.js';
import { KIB } from '../../base/limits.js';
import { HEAP_VALUE_MAX, type ValueMemory } from '../iterators/value-memory.js';
import { type Row, type RowBytes, type RowMaker, userKey, type ValueCopier } from './row.js';

const EMPTY: Uint8Array = new Uint8Array(0);
/** A longer value gets memory of its own. */
const REUSED_BYTES_MAX = 64 * KIB;

export class ReusedRows implements RowMaker<Row>, ValueCopier {
  readonly #memory: ValueMemory;
  /** It is empty until a value needs it. */
  #bytes = EMPTY;
  /** The same as `#bytes.buffer`, whose getter is slow. */
  #buffer = EMPTY.buffer;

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
   * Leaves the buffer to the next scan. The caller must have asked for a row after the last one, which ends the
   * validity of that row.
   */
  recycle(): void {
    if (this.#bytes.length > 0) this.#memory.spare = this.#bytes;
    this.#bytes = EMPTY;
  }

  copyValue({ valueBytes, valueStart, valueLength }: RowBytes): Uint8Array {
    if (valueLength <= HEAP_VALUE_MAX || valueLength > REUSED_BYTES_MAX) {
      return this.#memory.copyOf(valueBytes, valueStart, valueLength);
    }
    if (valueLength > this.#bytes.length) this.#grow(valueLength);
    // The constructor takes half the time of `subarray`.
    const view = new Uint8Array(this.#buffer, 0, valueLength);
    if (valueBytes === WASM?.bytes) view.set(new Uint8Array(WASM.buffer, valueStart, valueLength));
    else copyBytes(valueBytes, valueStart, view, 0, valueLength);
    return view;
  }

  /** Continues in a buffer with room for `length` bytes. */
  #grow(length: number): void {
    const memory = this.#memory;
    const { spare } = memory;
    const wanted = Math.min(REUSED_BYTES_MAX, 2 * length);
    if (spare === undefined || spare.length < length) this.#bytes = memory.fresh(wanted);
    else [this.#bytes, memory.spare] = [spare, undefined];
    this.#buffer = this.#bytes.buffer;
  }
}
