/**
 * Allocates the memory of a cache as equal-sized chunks, up to a limit. Each chunk is handed out once.
 *
 * Chunks are cut from regions: first a single chunk, which is all that a small database needs, then a few, then all the
 * rest at once. Few allocations matter because every 32 MiB of new array buffers triggers a full garbage collection,
 * and a large allocation triggers several: a 512 MiB cache that grew by doubling caused 14. Unused parts of a region
 * need not be resident. If the address space is limited, regions get smaller.
 *
 * The first touch of a page costs 2.4 us (fault, zeroing, accounting), as much as reading a 4 KiB row, or a fifth of
 * the time of a filling cache. Upcoming chunks are therefore pre-faulted off this thread (Memory). Several are prepared
 * at once, because completion is reported in a later turn of the event loop and one turn may serve thousands of reads.
 * A chunk is unavailable while it is being prepared; a request during that time gets a later chunk.
 */

import type { Memory } from '../../base/env.js';
import { MIB } from '../../base/limits.js';

/** A small database needs at most this many chunks: one for rows, and some for blocks of different sizes. */
export const FIRST_CHUNKS = 4;
/** The number of chunks in the second region. */
const SECOND_REGION_CHUNKS = 16;
/** Some machines cannot allocate larger array buffers. */
const REGION_BYTES_MAX = 1024 * MIB;
/** At most this many chunks, and at most 1/PIECE_PART of all chunks, are prepared at once. */
const PIECE_CHUNKS_MAX = 8;
const PIECE_PART = 16;

export class ChunkSource {
  readonly #chunkBytes: number;
  readonly #chunksMax: number;
  readonly #memory: Memory | undefined;
  readonly #pieceChunks: number;
  /** Chunks cut from regions so far: handed out, ready, or under preparation. */
  #cut = 0;
  #taken = 0;
  /** The maximum number of chunks in the next region. */
  #regionChunksMax: number;
  /** Chunks [#regionStart, #regionEnd). */
  #region = new ArrayBuffer(0);
  #regionStart = 0;
  #regionEnd = 0;
  readonly #ready: Uint8Array[] = [];
  #isPreparing = false;

  /** Without `memory` every chunk is handed out as the system gives it. */
  constructor(chunkBytes: number, chunksMax: number, memory: Memory | undefined) {
    this.#chunkBytes = chunkBytes;
    this.#chunksMax = chunksMax;
    this.#memory = memory;
    this.#pieceChunks = Math.min(PIECE_CHUNKS_MAX, Math.floor(chunksMax / PIECE_PART));
    this.#regionChunksMax = Math.max(1, Math.floor(REGION_BYTES_MAX / chunkBytes));
  }

  /** There is a chunk to take now. */
  get hasChunk(): boolean {
    return this.#ready.length > 0 || this.#cut < this.#chunksMax;
  }

  /** Returns the next chunk, with arbitrary content. The caller keeps it permanently. Requires `hasChunk`. */
  take(): Uint8Array {
    const chunk = this.#ready.shift() ?? this.#cutPiece(1);
    this.#taken++;
    // A small database would never use the prepared chunks, which are resident.
    if (this.#taken > FIRST_CHUNKS) this.#maybePrepare();
    return chunk;
  }

  /** Starts on the next piece when at most half of one is ready. */
  #maybePrepare(): void {
    const memory = this.#memory;
    if (memory === undefined || this.#isPreparing || this.#cut === this.#chunksMax) return;
    if (this.#pieceChunks === 0 || 2 * this.#ready.length > this.#pieceChunks) return;
    const piece = this.#cutPiece(this.#pieceChunks);
    this.#isPreparing = true;
    memory.prepare(piece, () => {
      this.#isPreparing = false;
      for (let at = 0; at < piece.length; at += this.#chunkBytes) {
        this.#ready.push(piece.subarray(at, at + this.#chunkBytes));
      }
    });
  }

  /** At most so many chunks in one piece; at least one. */
  #cutPiece(chunks: number): Uint8Array {
    const chunkBytes = this.#chunkBytes;
    if (this.#cut === this.#regionEnd) this.#addRegion();
    const count = Math.min(chunks, this.#regionEnd - this.#cut);
    const offset = (this.#cut - this.#regionStart) * chunkBytes;
    this.#cut += count;
    return new Uint8Array(this.#region, offset, count * chunkBytes);
  }

  /** Requires chunks left to cut. @throws RangeError when there is no memory for a single one */
  #addRegion(): void {
    let chunks = Math.min(this.#chunksMax - this.#cut, this.#regionChunksMax);
    if (this.#cut === 0) chunks = 1;
    else if (this.#cut === 1) chunks = Math.min(chunks, SECOND_REGION_CHUNKS);
    this.#region = this.#allocate(chunks);
    this.#regionStart = this.#regionEnd;
    this.#regionEnd += this.#region.byteLength / this.#chunkBytes;
  }

  /** Allocates a region of `chunks` chunks, halving the count until the allocation succeeds. */
  #allocate(chunks: number): ArrayBuffer {
    for (;;) {
      try {
        return new ArrayBuffer(chunks * this.#chunkBytes);
      } catch (error) {
        if (chunks === 1) throw error;
        chunks = Math.floor(chunks / 2);
        this.#regionChunksMax = chunks;
      }
    }
  }
}
