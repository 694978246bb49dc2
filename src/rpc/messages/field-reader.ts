/** Reads the fields of a message: those of byte-reader.ts, and what only the wire has. */
import { ByteReader } from '../../base/byte-reader.js';
import { nonsense } from '../format.js';

/** An item may take one byte on the wire and a hundred in memory. No valid message has a list of this length. */
const LIST_ITEMS_MAX = 2 ** 21;

export class FieldReader extends ByteReader {
  /** Begins with another message. */
  reset(bytes: Uint8Array, start: number, end: number): void {
    this.bytes = bytes;
    this.at = start;
    this.end = end;
    this.ok = true;
  }

  /** Before anything is done with what was read. @throws NokvError NOKV_REFUSED unless that is the message, whole */
  finish(): void {
    if (!this.isDone) throw nonsense('a message whose fields are not whole');
  }

  bool(): boolean {
    const value = this.u8();
    if (value > 1) this.ok = false;
    return value === 1;
  }

  text(): string {
    const bytes = this.sized();
    try {
      return new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes);
    } catch {
      this.ok = false;
      return '';
    }
  }

  /** Milliseconds. */
  clock(): number {
    const value = this.read();
    return (value % 2 === 0 ? value / 2 : -(value + 1) / 2) / 1000;
  }

  /** A position in `names`. */
  oneOf<T>(names: readonly T[]): T {
    const value = names[this.u8()];
    if (value === undefined) this.ok = false;
    return value ?? (names[0] as T);
  }

  /** So many as it says; ends early where the bytes do. */
  list<T>(item: (reader: FieldReader) => T): T[] {
    const items: T[] = [];
    const length = this.read();
    if (length > LIST_ITEMS_MAX) this.ok = false;
    while (items.length < length && this.ok) items.push(item(this));
    return items;
  }
}
