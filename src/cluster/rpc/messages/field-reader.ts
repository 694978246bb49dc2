/**
 * Reads the fields of a message. It adds the wire protocol's limits on lists and its tagged fields to ByteReader. A
 * malformed field clears `ok`.
 */

import { ByteReader } from '../../../base/bytes/byte-reader.js';
import { hasFeature, VERSIONS } from '../../../base/features.js';
import { protocolViolation } from '../format.js';

/** An item may take one byte on the wire and a hundred in memory. No valid message has a list of this length. */
export const LIST_ITEMS_MAX = 2 ** 21;

export class FieldReader extends ByteReader {
  /** The protocol version of the connection. The handshake sets it, and `reset` keeps it. */
  protocol: number = VERSIONS.wire.newest;
  /** The items that the lists of the current message have announced so far. */
  items = 0;
  /** The limit on `items` for the current message. */
  itemsMax = Number.POSITIVE_INFINITY;

  /** Starts to read another message. */
  override reset(bytes: Uint8Array, start: number, end: number): void {
    super.reset(bytes, start, end);
    this.items = 0;
    this.itemsMax = Number.POSITIVE_INFINITY;
  }

  /**
   * Skips the tagged fields that end the message, and checks that all fields were valid and no bytes are left. Call it
   * before using the fields. @throws NokvError NOKV_REFUSED
   */
  finish(): void {
    if (this.isDone) return;
    if (hasFeature('wire', this.protocol, 'taggedFields')) this.taggedFields(() => false);
    if (!this.isDone) throw protocolViolation('a message with malformed fields');
  }

  /**
   * Passes over the rest of the message as tagged fields (trailer.ts). For each field, this reader ends with that field
   * while `readField` runs, which either reads all of it and returns true, or returns false to skip it.
   */
  taggedFields(readField: (tag: number) => boolean): void {
    const { end } = this;
    for (let previous = 0; this.ok && this.at < end; this.end = end) {
      const [tag, length] = [this.read(), this.read()];
      if (!this.ok || tag <= previous || length > end - this.at) {
        this.ok = false;
        return;
      }
      previous = tag;
      this.end = this.at + length;
      if (!readField(tag)) this.at = this.end;
      this.ok = this.isDone;
    }
  }

  override listLength(): number {
    const length = super.listLength();
    this.items += length;
    if (length > LIST_ITEMS_MAX || this.items > this.itemsMax) this.ok = false;
    return this.ok ? length : 0;
  }
}
