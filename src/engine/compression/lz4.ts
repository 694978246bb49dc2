/**
 * The LZ4 block format. The work is done in WebAssembly (base/bytes/wasm-module.wat), in place for a range of
 * `WASM.bytes` and on a copy otherwise. JavaScript (lz4-js.ts) takes over if WebAssembly is unavailable, or if a block
 * is too large for the copy.
 */

import { copyBytes } from '../../base/bytes/bytes.js';
import { OUTPUT_START, STAGING_BYTES, TABLE_START, WASM } from '../../base/bytes/wasm.js';
import { compressLz4InJs, decompressLz4InJs } from './lz4-js.js';

/** Codec.compress of LZ4. */
export function compressLz4(
  source: Uint8Array,
  sourceStart: number,
  sourceLength: number,
  target: Uint8Array,
  targetStart: number,
  targetLength: number,
  fence: number = sourceLength,
): number {
  if (WASM === undefined || sourceLength > STAGING_BYTES || targetLength > STAGING_BYTES) {
    return compressLz4InJs(source, sourceStart, sourceLength, target, targetStart, targetLength);
  }
  const { bytes } = WASM;
  if (source !== bytes) copyBytes(source, sourceStart, bytes, 0, sourceLength);
  const from = source === bytes ? sourceStart : 0;
  const to = target === bytes ? targetStart : OUTPUT_START;
  const length = WASM.compress(from, sourceLength, to, targetLength, TABLE_START, fence);
  if (target !== bytes) copyBytes(bytes, to, target, targetStart, length);
  return length;
}

/** Codec.decompress of LZ4. */
export function decompressLz4(
  source: Uint8Array,
  sourceStart: number,
  sourceLength: number,
  target: Uint8Array,
  targetStart: number,
  targetLength: number,
): boolean {
  if (WASM === undefined || sourceLength > STAGING_BYTES || targetLength > STAGING_BYTES) {
    return decompressLz4InJs(source, sourceStart, sourceLength, target, targetStart, targetLength);
  }
  const { bytes } = WASM;
  if (source !== bytes) copyBytes(source, sourceStart, bytes, 0, sourceLength);
  const from = source === bytes ? sourceStart : 0;
  const to = target === bytes ? targetStart : OUTPUT_START;
  if (WASM.decompress(from, sourceLength, to, targetLength) === 0) return false;
  if (target !== bytes) copyBytes(bytes, to, target, targetStart, targetLength);
  return true;
}
