/** Refuses a row of `object` that cannot fit into the heap. ../decoded-size.ts explains the method. */

import {
  addMsgpack,
  DATE as DATE_SIZE,
  HEADER,
  OBJECT,
  SLOT,
  SPARE_PROPERTIES,
  Tally,
  TYPED_ARRAY,
} from '../decoded-size.js';
import { ROW } from './cursor.js';
import {
  BINARY,
  DATE,
  DICTIONARY,
  LONG_ARRAY,
  LONG_STRING,
  NULL,
  OPERAND_BYTES,
  PACKED,
  SHAPED,
  SHORT_ARRAY,
  SMALL_INTEGER,
} from './format.js';
import { ROW_SHAPES } from './shape-list.js';

/** A string of two or more characters takes at least this much, whether it is a copy or a slice of its piece. */
const STRING = HEADER + SLOT;

/**
 * Scans the body of the open row, and leaves the cursor where it is. Malformed input is left for the decoder to refuse.
 * @throws RangeError if the decoded value needs more than `heapBytes`
 */
export function checkObjectSize(heapBytes: number): void {
  const { bytes, view, bodyEnd } = ROW;
  const tally = new Tally(bytes, heapBytes);
  /** The strings that have yet to pass as the names of dictionaries. V8 shares those, so they are not counted. */
  let names = 0;
  const addString = (length: number): void => {
    if (names > 0) names--;
    else if (length > 1) tally.add(STRING);
  };
  for (let at = ROW.at; at < bodyEnd;) {
    const tag = bytes[at++] as number;
    if (tag < SMALL_INTEGER) addString(tag);
    else if (tag < SHAPED) continue;
    else if (tag < SHORT_ARRAY) tally.add(OBJECT + SLOT * (ROW_SHAPES[tag - SHAPED]?.fields || SPARE_PROPERTIES));
    else if (tag < NULL) tally.addArray(tag - SHORT_ARRAY);
    else at += OPERAND_BYTES[tag - NULL] ?? 0;
    if (tag === DATE) tally.add(DATE_SIZE);
    if (tag < LONG_STRING || tag > PACKED || at > bodyEnd) continue;
    const length = view.getUint32(at - 4, true);
    if (length > ROW.end) return;
    if (tag === LONG_STRING) addString(length);
    if (tag === LONG_ARRAY) tally.addArray(length);
    if (tag === DICTIONARY) {
      tally.add(OBJECT + SLOT * length);
      names += length;
    }
    if (tag === BINARY) tally.add(TYPED_ARRAY);
    if (tag === PACKED) addMsgpack(tally, bytes, at, Math.min(at + length, bodyEnd));
    if (tag >= BINARY) at += length;
  }
}
