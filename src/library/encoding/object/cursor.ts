/**
 * The position of the decoder of `object` in its row (format.ts), and the text of the current piece. The decoder calls
 * no code of the application, so one cursor is enough.
 *
 * A row is read where it lies if its source is large, as a cache or a memtable is. Any other row is copied to BYTES,
 * which costs less than a new DataView. In both places, the bytes of other rows follow it. The decoder may read tags
 * and numbers there, but `closeRow` then refuses the row. Text and byte arrays are checked against their bounds before
 * they are read.
 */

import { BYTES, latin1Slice, loadRow, ROW_BYTES_MAX, VIEW } from '../shaped/row.js';
import { decodeUtf8 } from '../utf8.js';
import { malformed, SHAPES_AT } from './format.js';
import { readShapes } from './shape-list.js';

export const ROW = {
  /** The memory that holds the row. All offsets refer to it. */
  bytes: BYTES as Uint8Array,
  view: VIEW as DataView,
  /** The offset of the next tag, and the ends of the body, of the current piece and of the row. */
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

// eslint-disable-next-line no-restricted-syntax -- one cache for the thread: no result depends on it
const VIEWS = new WeakMap<Uint8Array, DataView>();

/** Moves the cursor to the value of source[start, start + length). `releaseRow` must follow. @throws Error */
export function openRow(source: Uint8Array, start: number, length: number): void {
  if (length < SHAPES_AT) malformed();
  if (source.length > ROW_BYTES_MAX) {
    ROW.bytes = source;
    ROW.view = VIEWS.get(source) ?? newView(source);
  } else {
    loadRow(source, start, length);
    start = 0;
  }
  const { bytes, view } = ROW;
  const end = start + length;
  const bodyAt = readShapes(bytes, view, start, end) + 4;
  const bodyBytes = view.getUint32(bodyAt - 4, true);
  if (bodyAt + bodyBytes > end) malformed();
  ROW.shapeCount = view.getUint8(start + 1);
  ROW.at = bodyAt;
  ROW.pieceEnd = ROW.bodyEnd = bodyAt + bodyBytes;
  ROW.end = end;
  ROW.elementsLeft = bodyBytes;
  ROW.textAt = 0;
}

function newView(source: Uint8Array): DataView {
  const view = new DataView(source.buffer, source.byteOffset, source.length);
  VIEWS.set(source, view);
  return view;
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
  ROW.bytes = BYTES;
  ROW.view = VIEW;
}
