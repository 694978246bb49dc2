/**
 * The row of a scan with `reuse: true`. The scan returns the same object for every row. Its `key` is decoded on first use, and its
 * `value` is a view of one reused buffer, because a new ArrayBuffer costs several times as much as copying 1,000 bytes.
 *
 * The buffer is never the memory of a cursor, for two reasons. The last row must stay valid after the scan has closed, as in
 * `const [{ value }] = db.scan(...)`, while other scans run.
 * And a write to the view, however late, must not reach a memtable or a verified block.
 */
import { copyBytes } from '../../base/bytes.js';
import { KIB } from '../../base/limits.js';
import { WASM } from '../../base/wasm.js';
import { KeyMemory } from '../sst/key-memory.js';
import { type Row, type RowBytes, type RowMaker, userKey } from './row.js';
import { HEAP_VALUE_MAX, type ValueMemory } from './value-memory.js';

const EMPTY: Uint8Array = new Uint8Array(0);
/** A larger buffer is not kept for the next scan. */
const SPARE_BYTES_MAX = 64 * KIB;

class ReusedRow implements Row {
  /** `key` is an own property, so that spreading or cloning a row includes it. All rows share the getter, and so one object shape. */
  static readonly #KEY: PropertyDescriptor = {
    enumerable: true,
    get(this: ReusedRow): Uint8Array {
      return (this.#key ??= userKey(this.#encoded.bytes, 0, this.#encodedLength, this.#memory));
    },
  };

  declare readonly key: Uint8Array;
  declare value: Uint8Array;
  readonly #memory: ValueMemory;
  #encoded = new KeyMemory();
  #encodedLength = 0;
  #key: Uint8Array | undefined = undefined;

  constructor(memory: ValueMemory) {
    this.#memory = memory;
    Object.defineProperty(this, 'key', ReusedRow.#KEY);
    this.value = EMPTY;
  }

  /** This method is static, so that the user's row has no methods. */
  static setKey(row: ReusedRow, bytes: RowBytes): void {
    const { keyMemory, keyLength } = bytes;
    if (keyLength > row.#encoded.bytes.length) row.#encoded = new KeyMemory(2 * keyLength);
    if (keyMemory !== undefined) row.#encoded.copyFrom(keyMemory.view, keyMemory.at, 0, keyLength);
    else copyBytes(bytes.keyBytes, bytes.keyStart, row.#encoded.bytes, 0, keyLength);
    row.#encodedLength = keyLength;
    row.#key = undefined;
  }

  /** Makes `console.log` show the key instead of a getter. */
  [Symbol.for('nodejs.util.inspect.custom')](): Row {
    return { key: this.key, value: this.value };
  }
}

export class ReusedRows implements RowMaker<Row> {
  readonly #row: ReusedRow;
  readonly #memory: ValueMemory;
  /** It is empty until a value needs it. A value lies at its start, so it can be viewed as an array of any kind of numbers. */
  #buffer = EMPTY;
  /** The view of the last value in #buffer. The next value uses it again if it has the same length. */
  #view = EMPTY;

  constructor(memory: ValueMemory) {
    this.#row = new ReusedRow(memory);
    this.#memory = memory;
  }

  rowOf(bytes: RowBytes, value: Uint8Array | undefined): Row {
    const row = this.#row;
    ReusedRow.setKey(row, bytes);
    row.value = value ?? this.#copyValue(bytes);
    return row;
  }

  /** Leaves the buffer to the next scan. The caller must have asked for a row after the last one, which ends the validity of that row. */
  recycle(): void {
    const buffer = this.#buffer;
    if (buffer.length > 0 && buffer.length <= SPARE_BYTES_MAX) this.#memory.spare = buffer;
    this.#buffer = EMPTY;
    this.#view = EMPTY;
  }

  #copyValue({ valueBytes, valueStart, valueLength }: RowBytes): Uint8Array {
    if (valueLength <= HEAP_VALUE_MAX) {
      return this.#memory.copyOf(valueBytes, valueStart, valueLength);
    }
    if (valueLength !== this.#view.length) this.#resize(valueLength);
    const view = this.#view;
    // The constructor takes half the time of `subarray`.
    if (valueBytes === WASM?.bytes) view.set(new Uint8Array(WASM.buffer, valueStart, valueLength));
    else copyBytes(valueBytes, valueStart, view, 0, valueLength);
    return view;
  }

  #resize(length: number): void {
    if (length > this.#buffer.length) this.#buffer = this.#largerBuffer(length);
    this.#view = length === this.#buffer.length ? this.#buffer : this.#buffer.subarray(0, length);
  }

  #largerBuffer(length: number): Uint8Array {
    const memory = this.#memory;
    const { spare } = memory;
    if (spare === undefined || spare.length < length) {
      return memory.fresh(Math.max(length, 2 * this.#buffer.length));
    }
    memory.spare = undefined;
    return spare;
  }
}
