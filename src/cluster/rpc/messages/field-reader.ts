/**
 * Reads the fields of a message. It adds the wire protocol's limits on lists to ByteReader. A malformed field clears
 * `ok`.
 */

import { ByteReader } from '../../../base/bytes/byte-reader.js';
import { protocolViolation } from '../format.js';

/** An item may take one byte on the wire and a hundred in memory. No valid message has a list of this length. */
export const LIST_ITEMS_MAX = 2 ** 21;

export class FieldReader extends ByteReader {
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
   * Checks that all fields were valid and no bytes are left. Call it before using the fields. @throws NokvError
   * NOKV_REFUSED
   */
  finish(): void {
    if (!this.isDone) throw protocolViolation('a message with malformed fields');
  }

  override listLength(): number {
    const length = super.listLength();
    this.items += length;
    if (length > LIST_ITEMS_MAX || this.items > this.itemsMax) this.ok = false;
    return this.ok ? length : 0;
  }
}
