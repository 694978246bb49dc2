/**
 * Tests single fields of a row of `object` (format.ts) without decoding the row. The reader follows a path through the
 * shapes, and skips the values before the field by their tags. Of the text, it decodes only the field's own string.
 *
 * The test may only reject a row that the decoded fields would reject too. Whatever is rare or malformed therefore
 * passes, and the caller decodes it.
 */

import { BYTES } from '../shaped/row.js';
import type { Shape } from '../shaped/shape.js';
import { decodeText } from '../shaped/short-text.js';
import { decodeUtf8 } from '../utf8.js';
import { openRow, releaseRow, ROW } from './cursor.js';
import { readValue } from './decode.js';
import {
  BINARY,
  DICTIONARY,
  LONG_ARRAY,
  LONG_STRING,
  malformed,
  MARK,
  NEXT_PIECE,
  NULL,
  OPERAND_BYTES,
  PACKED,
  SHAPED,
  SHORT_ARRAY,
  SMALL_INTEGER,
} from './format.js';
import { ROW_SHAPES } from './shape-list.js';

export interface FieldTest {
  readonly path: readonly string[];
  /** Receives null for a field that is missing or undefined, and some object for an array or an object. */
  readonly accepts: (field: unknown) => boolean;
}

/** One name of a path, with its position in the shape that it was last looked up in. */
interface Step {
  readonly name: string;
  shape: Shape | undefined;
  position: number;
}

/** Stands for a field that only the decoded row can show. */
const UNKNOWN = Symbol('unknown');
const CONTAINER = Object.freeze({});

/** Returns a function that is false for bytes[start, start + length) if a field of that row fails its test. */
export function storedFieldsTest(
  tests: readonly FieldTest[],
): (bytes: Uint8Array, start: number, length: number) => boolean {
  const fields = tests.map(({ path, accepts }) => ({
    steps: path.map((name): Step => ({ name, shape: undefined, position: -1 })),
    accepts,
  }));
  return (bytes, start, length) => {
    if (length === 0 || bytes[start] !== MARK) return true;
    try {
      openRow(bytes, start, length);
      const bodyAt = ROW.at;
      for (const { steps, accepts } of fields) {
        const field = fieldAt(bodyAt, steps);
        if (field !== UNKNOWN && !accepts(field)) return false;
      }
      return true;
    } catch {
      // The decoder reports the malformed row together with its key.
      return true;
    } finally {
      releaseRow();
    }
  };
}

/** Here, `ROW.pieceEnd` is the start of the current piece, because no piece is entered. */
function fieldAt(bodyAt: number, steps: readonly Step[]): unknown {
  ROW.at = bodyAt;
  ROW.pieceEnd = ROW.bodyEnd;
  ROW.textAt = 0;
  for (const step of steps) {
    const tag = nextTag();
    if (tag >= SHAPED && tag < SHORT_ARRAY) {
      const shape = shapeAt(tag);
      if (shape !== step.shape) {
        step.shape = shape;
        step.position = shape.names.lastIndexOf(step.name);
      }
      if (step.position < 0) return null;
      skipValues(step.position);
    } else if (tag === DICTIONARY) {
      if (!findName(readLength(), step.name)) return null;
    } else {
      // A path can lead into an array, into bytes, and into whatever is packed. Any other value has no fields.
      return (tag >= SHORT_ARRAY && tag < NULL) || tag >= LONG_ARRAY ? UNKNOWN : null;
    }
  }
  return readField();
}

/** Moves the cursor to the value of a name in a dictionary with `count` fields. Returns false if it lacks the name. */
function findName(count: number, name: string): boolean {
  for (let left = count; left > 0; left--) {
    if (readField() === name) return true;
    skipValues(1);
  }
  return false;
}

function readField(): unknown {
  const tag = nextTag();
  if (tag < SMALL_INTEGER) return readString(tag);
  if (tag < SHAPED) return tag - SMALL_INTEGER;
  if (tag < NULL || tag === LONG_ARRAY || tag === DICTIONARY) return CONTAINER;
  if (tag === LONG_STRING) return readString(readLength());
  ROW.at--;
  const value = readValue(0);
  return ROW.at > ROW.bodyEnd ? malformed() : (value ?? null);
}

/** Returns the tag of the next value, and follows any change of the piece before it. */
function nextTag(): number {
  for (;;) {
    if (ROW.at >= ROW.bodyEnd) malformed();
    const tag = ROW.bytes[ROW.at++] as number;
    if (tag !== NEXT_PIECE) return tag;
    ROW.pieceEnd += 4 + (ROW.view.getUint32(ROW.pieceEnd, true) >>> 1);
    ROW.textAt = 0;
  }
}

function readLength(): number {
  return ROW.view.getUint32((ROW.at += 4) - 4, true);
}

function shapeAt(tag: number): Shape {
  return tag - SHAPED < ROW.shapeCount ? (ROW_SHAPES[tag - SHAPED] as Shape) : malformed();
}

/** The work is linear in the length of the row, because each value takes a tag. */
function skipValues(count: number): void {
  for (let left = count; left > 0; left--) {
    const tag = nextTag();
    if (tag < SMALL_INTEGER) ROW.textAt += tag;
    else if (tag < SHAPED) continue;
    else if (tag < SHORT_ARRAY) left += shapeAt(tag).fields;
    else if (tag < NULL) left += tag - SHORT_ARRAY;
    else if (tag < LONG_STRING) ROW.at += OPERAND_BYTES[tag - NULL] as number;
    else left += skipSized(tag, readLength());
  }
}

/** Skips the content of a value whose tag has a length. Returns the number of values inside it, which are left. */
function skipSized(tag: number, length: number): number {
  if (tag === LONG_ARRAY) return length;
  if (tag === DICTIONARY) return 2 * length;
  if (tag === LONG_STRING) ROW.textAt += length;
  else if (tag === BINARY || tag === PACKED) ROW.at += length;
  else malformed();
  return 0;
}

/** Decodes the next string of the current piece, which has this many UTF-16 units. */
function readString(units: number): string {
  if (units === 0) return '';
  const { bytes, pieceEnd: pieceAt, textAt } = ROW;
  const head = ROW.view.getUint32(pieceAt, true);
  const pieceEnd = pieceAt + 4 + (head >>> 1);
  if (pieceEnd > ROW.end) malformed();
  const isAscii = (head & 1) === 0;
  const start = isAscii ? pieceAt + 4 + textAt : afterUnits(bytes, pieceAt + 4, pieceEnd, textAt);
  const end = isAscii ? start + units : afterUnits(bytes, start, pieceEnd, units);
  if (end > pieceEnd) malformed();
  ROW.textAt = textAt + units;
  // `decodeText` copies its input to the start of BYTES, where a small row lies.
  return (bytes === BYTES ? decodeUtf8 : decodeText)(bytes, start, end - start);
}

/** Returns the offset after `units` UTF-16 units of the UTF-8 text in bytes[start, end). */
function afterUnits(bytes: Uint8Array, start: number, end: number, units: number): number {
  let at = start;
  for (let left = units; left > 0;) {
    if (at >= end) malformed();
    const lead = bytes[at] as number;
    at += lead < 0x80 ? 1 : lead < 0xe0 ? 2 : lead < 0xf0 ? 3 : 4;
    left -= lead < 0xf0 ? 1 : 2;
  }
  return at;
}
