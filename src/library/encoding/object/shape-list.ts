/**
 * Reads the shapes with which a row of `object` (format.ts) begins, and remembers those that recur. The stored hash
 * only chooses a bucket. A remembered shape is used only if all its bytes are equal, so no row can get the names of
 * another.
 */

import { ShapeCompiler } from '../shaped/compiler.js';
import { latin1Slice } from '../shaped/row.js';
import { Shape } from '../shaped/shape.js';
import { decodeUtf8 } from '../utf8.js';
import { FIELDS_MAX, malformed, SHAPE_HEAD_BYTES, SHAPES_AT, SHAPES_END_MAX, SHAPES_MAX } from './format.js';

const BUCKET_COUNT = 1024;
/** Compiled code runs in V8's interpreter at first, so a rare shape is faster without it. */
export const LITERAL_USES = 500;

/** The remembered shapes are the successors of these empty ones. */
const BUCKETS = new Array<Shape | undefined>(BUCKET_COUNT).fill(undefined);
/** The heads of shapes that have been seen once. The names of an object that is used as a map rarely return. */
const SEEN_HEADS = new Int32Array(4 * BUCKET_COUNT);

export const OBJECT_COMPILER = new ShapeCompiler(LITERAL_USES, () => void BUCKETS.fill(undefined));

/** The shapes of the row that was read last, by their index. Those of earlier rows follow them. */
export const ROW_SHAPES = new Array<Shape>(SHAPES_MAX).fill(new Shape());

/**
 * Fills ROW_SHAPES from the row at [start, rowEnd) of `bytes`, and returns the offset after its shapes. `view` covers
 * the same memory. @throws Error if they are malformed
 */
export function readShapes(bytes: Uint8Array, view: DataView, start: number, rowEnd: number): number {
  const endMax = Math.min(rowEnd, start + SHAPES_END_MAX);
  const count = view.getUint8(start + 1);
  if (count > SHAPES_MAX) malformed();
  let at = start + SHAPES_AT;
  for (let i = 0; i < count; i++) {
    const head = view.getInt32(at, true);
    const end = at + (head & 0xffff);
    if (end < at + SHAPE_HEAD_BYTES || end > endMax) malformed();
    ROW_SHAPES[i] = BUCKETS[(head >>> 16) % BUCKET_COUNT]?.successorAt(view, at) ?? newShape(bytes, view, at, end);
    at = end;
  }
  return at;
}

function newShape(bytes: Uint8Array, view: DataView, start: number, end: number): Shape {
  const names = namesIn(bytes, start + SHAPE_HEAD_BYTES, end);
  const head = view.getInt32(start, true);
  const hash = head >>> 16;
  const isRecurring = SEEN_HEADS[hash % SEEN_HEADS.length] === head;
  SEEN_HEADS[hash % SEEN_HEADS.length] = head;
  if (!isRecurring || !OBJECT_COMPILER.mayLearn) return new Shape(undefined, names);
  const shape = new Shape(undefined, names, start, end - start, view);
  OBJECT_COMPILER.learn((BUCKETS[hash % BUCKET_COUNT] ??= new Shape()), shape);
  return shape;
}

function namesIn(bytes: Uint8Array, start: number, end: number): string[] {
  const names: string[] = [];
  const text = latin1Slice.call(bytes, start, end);
  for (let at = start; at < end;) {
    const from = at + 1;
    at = from + (bytes[at] as number);
    if (at > end || names.length === FIELDS_MAX) malformed();
    let bits = 0;
    for (let i = from; i < at; i++) bits |= bytes[i] as number;
    names.push(checkedName(bits < 0x80 ? text.slice(from - start, at - start) : decodeUtf8(bytes, from, at - from)));
  }
  return names;
}

/** The encoder refuses the name `__proto__`, which would set the prototype of the object. @throws Error */
export function checkedName(name: unknown): string {
  return typeof name === 'string' && name !== '__proto__' ? name : malformed();
}
