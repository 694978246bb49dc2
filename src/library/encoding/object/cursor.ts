/**
 * The position of the decoder of `object` in its row (format.ts), and the text of the current piece. The decoder calls
 * no code of the application, so one cursor is enough.
 *
 * A usual row is copied to BYTES, where the bytes of earlier rows follow it. The decoder may read tags and numbers
 * there, but `closeRow` then refuses the row. Text and byte arrays are checked against their bounds before they are
 * read.
 */

import { BYTES, latin1Slice, loadRow, ROW_BYTES_MAX, VIEW } from '../shaped/row.js';
import { decodeUtf8 } from '../utf8.js';
import { malformed, SHAPES_AT } from './format.js';
import { readShapes } from './shape-list.js';

export const ROW = {
  /** The row begins at offset 0 of these. `bytes` is never a Buffer, so its method `slice` copies. */
  bytes: BYTES as Uint8Array,
  view: VIEW as DataView,
  /** The offsets of the next tag, of the end of the body, of the end of the current piece, and of the end of the row. */
  at: 0,
  bodyEnd: 0,
  pieceEnd: 0,
  end: 0,
  shapeCount: 0,
  /** The number of elements that arrays may still announce. Each element has a tag of its own in the body. */
  elementsLeft: 0,
  /** The text of the current piece, and the position of its next string. */
  text: '',
  textAt: 0,
};

/** Moves the cursor to the value of source[start, start + length). `releaseRow` must follow. @throws Error */
export function openRow(source: Uint8Array, start: number, length: number): void {
  if (length < SHAPES_AT) malformed();
  loadRow(source, start, Math.min(length, ROW_BYTES_MAX));
  if (length > ROW_BYTES_MAX) {
    ROW.bytes = new Uint8Array(source.buffer, source.byteOffset + start, length);
    ROW.view = new DataView(source.buffer, source.byteOffset + start, length);
  }
  ROW.shapeCount = BYTES[1] as number;
  const at = readShapes(ROW.shapeCount, length);
  const bodyBytes = VIEW.getUint32(at, true);
  if (at + 4 + bodyBytes > length) malformed();
  ROW.at = at + 4;
  ROW.pieceEnd = ROW.bodyEnd = at + 4 + bodyBytes;
  ROW.end = length;
  ROW.elementsLeft = bodyBytes;
  ROW.textAt = 0;
}

/** Decodes the next piece with one native call. The strings of the current piece must have been read. @throws Error */
export function enterPiece(): void {
  const { bytes, pieceEnd } = ROW;
  const head = ROW.view.getUint32(pieceEnd, true);
  const start = pieceEnd + 4;
  const end = start + (head >>> 1);
  if (end === start || end > ROW.end || ROW.textAt !== ROW.text.length) malformed();
  ROW.text = (head & 1) === 0 ? latin1Slice.call(bytes, start, end) : decodeUtf8(bytes, start, end - start);
  ROW.textAt = 0;
  ROW.pieceEnd = end;
}

/** @throws Error unless the value has used exactly the body and the text of the row */
export function closeRow(): void {
  if (ROW.at !== ROW.bodyEnd || ROW.pieceEnd !== ROW.end || ROW.textAt !== ROW.text.length) malformed();
}

/** Drops the references to the memory of the row. */
export function releaseRow(): void {
  ROW.text = '';
  if (ROW.bytes === BYTES) return;
  ROW.bytes = BYTES;
  ROW.view = VIEW;
}
