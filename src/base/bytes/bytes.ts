/**
 * Byte ranges travel as (buffer, start, length): no views are made per key. Keys are compared in
 * JavaScript, because at the usual 10-30 bytes a call into native code costs more than the loop.
 */

/**
 * The shared empty array. Do not hand it to users or transfer its buffer, because a detached buffer would break all its
 * other uses. A sentinel that is compared by identity needs an array of its own.
 */
export const EMPTY_BYTES: Uint8Array = new Uint8Array(0);

/** Lexicographic order of two byte ranges: negative, zero or positive. A prefix sorts first. */
export function compareBytes(
  a: Uint8Array,
  aStart: number,
  aLength: number,
  b: Uint8Array,
  bStart: number,
  bLength: number,
): number {
  const shared = aLength < bLength ? aLength : bLength;
  for (let i = 0; i < shared; i++) {
    const difference = (a[aStart + i] as number) - (b[bStart + i] as number);
    if (difference !== 0) return difference;
  }
  return aLength - bLength;
}

/** Whole-array form of compareBytes. */
export function compareArrays(a: Uint8Array, b: Uint8Array): number {
  return compareBytes(a, 0, a.length, b, 0, b.length);
}

/** Index of the first of ascending bounds that is above the key; bounds.length when none is. */
export function indexAbove(bounds: readonly Uint8Array[], key: Uint8Array, start: number, length: number): number {
  let low = 0;
  let high = bounds.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    const bound = bounds[middle] as Uint8Array;
    if (compareBytes(bound, 0, bound.length, key, start, length) > 0) high = middle;
    else low = middle + 1;
  }
  return low;
}

/** True when the ranges hold the same bytes. */
export function equalBytes(a: Uint8Array, aStart: number, b: Uint8Array, bStart: number, length: number): boolean {
  for (let i = 0; i < length; i++) if (a[aStart + i] !== b[bStart + i]) return false;
  return true;
}

/**
 * Up to this length, a byte loop (2.7 ns per byte) is about as fast as `set(subarray())` (90 ns, mostly to create the
 * view).
 */
const COPY_LOOP_MAX = 40;

/** A whole array needs no view: `set` takes 28 ns. */
const COPY_WHOLE_LOOP_MAX = 8;

/** V8 may keep an array of this size in its heap. The first view of it moves it out, which is slow. */
const IN_HEAP_BYTES_MAX = 64;

/**
 * From this length on, `fill` is faster than a `set` that copies single bytes. At 1,000 bytes it takes a third of the
 * time.
 */
const FILL_BYTES_MIN = 384;
/**
 * An array of this size is usually the shared memory of a memtable. Its length is much cheaper to check than its
 * buffer.
 */
const SHARED_ARRAY_BYTES_MIN = 8 * 1024 * 1024;
/** The longest range of such an array, in bytes, that is copied through views (`prefersViews`). */
const SHARED_VIEW_COPY_MAX = 768;

/** The method of Buffer, which accepts any Uint8Array. */
const { fill } = Buffer.prototype as {
  fill: (this: Uint8Array, source: Uint8Array, start: number, end: number) => void;
};

/**
 * True if `length` bytes should be copied from or to this array with `copyBulk`. `shift` is the difference between the
 * offsets in source and target. This is only an estimate of speed; both ways of copying give the same result.
 */
export function prefersBulk(array: Uint8Array, shift: number, length: number): boolean {
  return length >= FILL_BYTES_MIN && (shift & 7) !== 0 && array.length >= SHARED_ARRAY_BYTES_MIN;
}

/**
 * True if `length` bytes should be copied out of this array with `copyThroughViews`. The alternative needs a subarray,
 * and V8 calls into its runtime for each subarray of a memtable. Like `prefersBulk`, this only estimates speed.
 */
export function prefersViews(source: Uint8Array, length: number): boolean {
  return length <= SHARED_VIEW_COPY_MAX && source.length >= SHARED_ARRAY_BYTES_MIN;
}

/**
 * Copies a large array to `target[targetStart]`, which must have room. If either array is shared memory, `set` copies
 * single bytes unless both are aligned alike, whereas `fill` always uses memcpy.
 */
export function copyBulk(source: Uint8Array, target: Uint8Array, targetStart: number): void {
  fill.call(target, source, targetStart, targetStart + source.length);
}

/** Copies `length` bytes; the ranges must not overlap in one buffer. */
export function copyBytes(
  source: Uint8Array,
  sourceStart: number,
  target: Uint8Array,
  targetStart: number,
  length: number,
): void {
  const shift = sourceStart - targetStart;
  if (prefersBulk(source, shift, length) || prefersBulk(target, shift, length)) {
    const isWhole = length === source.length;
    copyBulk(isWhole ? source : source.subarray(sourceStart, sourceStart + length), target, targetStart);
    return;
  }
  if (length === source.length && length > COPY_WHOLE_LOOP_MAX) {
    target.set(source, targetStart);
    return;
  }
  if (length <= COPY_LOOP_MAX || source.length <= IN_HEAP_BYTES_MAX) {
    for (let i = 0; i < length; i++) target[targetStart + i] = source[sourceStart + i] as number;
    return;
  }
  target.set(source.subarray(sourceStart, sourceStart + length), targetStart);
}

/**
 * Like copyBytes, but copies four bytes at a time through DataViews that cover both arrays. 100 bytes take 40 ns
 * instead of 80. From 200 bytes on, `set` is faster.
 */
export function copyThroughViews(
  source: DataView,
  sourceStart: number,
  target: DataView,
  targetStart: number,
  length: number,
): void {
  let i = 0;
  for (; i + 4 <= length; i += 4) {
    target.setInt32(targetStart + i, source.getInt32(sourceStart + i, true), true);
  }
  for (; i < length; i++) target.setUint8(targetStart + i, source.getUint8(sourceStart + i));
}

/** Node's internal Buffer subclass. Calling its constructor directly costs a third of `subarray` or `Buffer.from`. */
const BufferView = (Buffer as unknown as Record<symbol, unknown>)[Symbol.species] as new (
  memory: ArrayBufferLike,
  start: number,
  length: number,
) => Buffer;

/** A Buffer over `length` bytes of `memory` from `start` on. */
export function bufferOver(memory: ArrayBufferLike, start: number, length: number): Buffer {
  return new BufferView(memory, start, length);
}

/** A Buffer that shares the memory of `bytes`. */
export function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
}

/** Encodes bytes as base64 with padding. */
export function base64Of(bytes: Uint8Array): string {
  return asBuffer(bytes).toString('base64');
}

/** Length of the common prefix of two byte ranges. */
export function sharedPrefixLength(
  a: Uint8Array,
  aStart: number,
  aLength: number,
  b: Uint8Array,
  bStart: number,
  bLength: number,
): number {
  const max = aLength < bLength ? aLength : bLength;
  let i = 0;
  while (i < max && a[aStart + i] === b[bStart + i]) i++;
  return i;
}

/** A private copy of a byte range. Owned by the caller. */
export function detach(source: Uint8Array, start: number, length: number): Uint8Array {
  const copy = new Uint8Array(length);
  copyBytes(source, start, copy, 0, length);
  return copy;
}
