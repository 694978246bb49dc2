/** Reads the fields of a message. It adds the field types of the wire protocol to ByteReader. A malformed field clears `ok`. */
import { TextDecoder } from 'node:util';
import { ByteReader } from '../../base/bytes/byte-reader.js';
import { protocolViolation } from '../format.js';

/** An item may take one byte on the wire and a hundred in memory. No valid message has a list of this length. */
export const LIST_ITEMS_MAX = 2 ** 21;

/** All readers share one decoder, because each decoder holds a native object, which is slow to create and to collect. */
const UTF8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

export class FieldReader extends ByteReader {
  /** The items that the lists of the current message have announced so far. */
  items = 0;
  /** The limit on `items` for the current message. */
  itemsMax = Number.POSITIVE_INFINITY;

  /** Starts to read another message. */
  reset(bytes: Uint8Array, start: number, end: number): void {
    this.bytes = bytes;
    this.at = start;
    this.end = end;
    this.ok = true;
    this.items = 0;
    this.itemsMax = Number.POSITIVE_INFINITY;
  }

  /** Checks that all fields were valid and no bytes are left. Call it before using the fields. @throws NokvError NOKV_REFUSED */
  finish(): void {
    if (!this.isDone) throw protocolViolation('a message with malformed fields');
  }

  bool(): boolean {
    const value = this.u8();
    if (value > 1) this.ok = false;
    return value === 1;
  }

  text(): string {
    const length = this.read();
    if (length === 0) return '';
    try {
      return UTF8.decode(this.raw(length));
    } catch {
      this.ok = false;
      return '';
    }
  }

  /** Reads a clock reading in milliseconds. */
  clock(): number {
    const value = this.read();
    return (value % 2 === 0 ? value / 2 : -(value + 1) / 2) / 1000;
  }

  /** Reads a byte as an index into `names`. */
  oneOf<T>(names: readonly T[]): T {
    const value = names[this.u8()];
    if (value === undefined) this.ok = false;
    return value ?? (names[0] as T);
  }

  /** Passes over `count` varints. It accepts the same ones as `read`, and is several times as fast. */
  skipNumbers(count: number): void {
    const { bytes, end } = this;
    let { at } = this;
    for (let i = 0; i < count; i++) {
      const start = at;
      while (at < end && (bytes[at] as number) >= 128) at++;
      // Seven bytes hold 49 bits, so only a longer varint can be too large.
      if (at < end && at - start < 7) at++;
      else {
        this.at = start;
        this.read();
        at = this.at;
      }
    }
    this.at = at;
  }

  /** Reads the length of a list. Returns 0 if the message cannot have that many items. */
  listLength(): number {
    const length = this.read();
    // Each item takes at least one byte.
    if (length > this.end - this.at) this.ok = false;
    if (this.ok) this.items += length;
    if (length > LIST_ITEMS_MAX || this.items > this.itemsMax) this.ok = false;
    return this.ok ? length : 0;
  }

  /** Reads a length and that many items. It stops early if the message ends. */
  list<T>(item: (reader: FieldReader) => T): T[] {
    const items: T[] = [];
    const length = this.listLength();
    while (items.length < length && this.ok) items.push(item(this));
    return items;
  }
}
