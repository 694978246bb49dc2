/**
 * Decompresses only what a point read needs of an LZ4 block: the entries at its end, and the values up to the one that
 * was found. On average that is a little more than half of the block.
 *
 *   payload   [ values | entries | restart points ]
 *
 * The *tail* of a block consists of the LZ4 sequence that produces the first byte of the entries, and of all later
 * sequences. The file does not say where the tail begins. The first read of a block decompresses all of it, and
 * remembers that position. The tail can be decompressed alone only if none of its matches refers to an earlier byte.
 * The table builder avoids such matches when that costs little (`fence` in codec.ts), and the LZ4 decoder detects the
 * others. Such a block is then always decompressed whole.
 *
 * The stored block and the payload both lie in the memory of the WebAssembly module, and the payload begins at
 * OUTPUT_START.
 */

import { OUTPUT_START, type Wasm } from '../../base/bytes/wasm.js';
import { sequenceAt } from '../compression/lz4-js.js';
import { entriesEnd, isDataBlock, readU32 } from './block-search.js';

/**
 * The limit on a block's compressed length and on its payload length, because a position has 16 bits for each offset.
 */
export const PARTIAL_BYTES_MAX = 0xffff;
/**
 * The position of the first sequence. A *position* is (a sequence's offset in the payload << 16) | its offset in the
 * compressed block.
 */
const START = 0;
/** The result of the LZ4 decoder for a malformed block. No sequence ends at this position. */
const MALFORMED = 0;
/** The states of a block that has not been read yet, and of one that must be decompressed whole. */
const UNKNOWN = 0;
const NO_TAIL = -1;

export class PartialDecoder {
  readonly #wasm: Wasm;
  /** The position of each block's tail, or UNKNOWN or NO_TAIL. */
  readonly #tails: Int32Array;
  /** The address and length of the current block's compressed bytes, and the length of its payload. */
  #source = 0;
  #sourceLength = 0;
  #length = 0;
  /** True if the whole payload of the current block has been decompressed. */
  #isWhole = true;
  /**
   * The size of the entries and restart points in the block that was last read for the first time. It predicts that of
   * the next one.
   */
  #lastTailBytes = 0;

  constructor(wasm: Wasm, blockCount: number) {
    this.#wasm = wasm;
    this.#tails = new Int32Array(blockCount);
  }

  /**
   * Decompresses at least the entries and restart points of a verified block. Returns false if the block is malformed.
   */
  decodeEntries(block: number, source: number, sourceLength: number, length: number): boolean {
    this.#source = source;
    this.#sourceLength = sourceLength;
    this.#length = length;
    this.#isWhole = true;
    const tail = this.#tails[block] as number;
    if (tail === UNKNOWN) return this.#decodeAndFindTail(block);
    if (tail !== NO_TAIL) {
      const at = tail & 0xffff;
      const out = tail >>> 16;
      this.#isWhole = this.#wasm.decompress(source + at, sourceLength - at, OUTPUT_START + out, length - out) === 0;
      if (!this.#isWhole) return true;
      this.#tails[block] = NO_TAIL;
    }
    return this.#decode(START, length + 1) !== MALFORMED;
  }

  /**
   * Decompresses the payload before the address `end`, which may overwrite the entries. Returns false if the block is
   * malformed.
   */
  decodeValues(end: number): boolean {
    return this.#isWhole || this.#decode(START, end - OUTPUT_START) !== MALFORMED;
  }

  /**
   * Decompresses a whole block, and records the position of its tail. Finding that position means walking the sequences
   * from a known one. To keep the walk short, the decompression pauses shortly before the predicted start of the tail,
   * and the walk begins there.
   */
  #decodeAndFindTail(block: number): boolean {
    const { bytes } = this.#wasm;
    const length = this.#length;
    const pause = this.#decode(START, length - 2 * this.#lastTailBytes);
    if (pause === MALFORMED) return false;
    const isAtEnd = (pause & 0xffff) === this.#sourceLength;
    if (!isAtEnd && this.#decode(pause, length + 1) === MALFORMED) return false;
    // The caller reports a payload that is no data block.
    if (!isDataBlock(bytes, OUTPUT_START, length)) return true;
    const valueBytes = readU32(bytes, entriesEnd(bytes, OUTPUT_START, length));
    this.#lastTailBytes = length - valueBytes;
    const from = isAtEnd || pause >>> 16 > valueBytes ? START : pause;
    // A block that consists mostly of keys would gain too little.
    const tail =
      2 * valueBytes < length ? START : sequenceAt(bytes, this.#source, this.#sourceLength, from, valueBytes);
    this.#tails[block] = tail === START ? NO_TAIL : tail;
    return true;
  }

  /**
   * Decompresses sequences from a position on, at least one, until the payload has `enough` bytes. Returns the position
   * after them.
   */
  #decode(from: number, enough: number): number {
    return this.#wasm.decompressPart(this.#source, this.#sourceLength, OUTPUT_START, this.#length, from, enough);
  }
}
