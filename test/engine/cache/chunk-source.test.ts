import { afterEach, describe, expect, it, vi } from 'vitest';
import type { Memory } from '../../../src/base/env.js';
import { Prng } from '../../../src/base/prng.js';
import { ChunkSource, FIRST_CHUNKS } from '../../../src/engine/cache/chunk-source.js';
import { seeds } from '../../support/depth.js';

const CHUNK = 64;

/** Memory whose preparation completes only when the test says so. */
class ManualMemory implements Memory {
  readonly pieces: { readonly bytes: Uint8Array; readonly done: () => void }[] = [];

  prepare(bytes: Uint8Array, done: () => void): void {
    this.pieces.push({ bytes, done });
  }

  /** Completes the oldest preparation, which overwrites the content. */
  finish(): void {
    const piece = this.pieces.shift();
    piece?.bytes.fill(0xdb);
    piece?.done();
  }
}

/** Takes `count` chunks, each filled with its number. */
function take(source: ChunkSource, chunks: Uint8Array[], count: number): void {
  for (let i = 0; i < count; i++) {
    const chunk = source.take();
    chunks.push(chunk.fill(chunks.length));
  }
}

function expectApart(chunks: readonly Uint8Array[]): void {
  expect(chunks.every((chunk) => chunk.length === CHUNK)).toBe(true);
  expect(chunks.every((chunk, i) => chunk.every((byte) => byte === i))).toBe(true);
}

describe('ChunkSource', () => {
  afterEach(() => {
    vi.unstubAllGlobals();
  });

  it('provides as many chunks as its limit allows, without background preparation', () => {
    const source = new ChunkSource(CHUNK, 100, undefined);
    const chunks: Uint8Array[] = [];
    take(source, chunks, 100);
    expect(source.hasChunk).toBe(false);
    expectApart(chunks);
    expect(new ChunkSource(CHUNK, 0, undefined).hasChunk).toBe(false);
  });

  it('allocates three times, however large the cache is', () => {
    const source = new ChunkSource(CHUNK, 10_000, undefined);
    const chunks: Uint8Array[] = [];
    take(source, chunks, 10_000);
    const regions = new Set(chunks.map((chunk) => chunk.buffer));
    expect([...regions].map((region) => region.byteLength / CHUNK)).toEqual([1, 16, 9983]);
  });

  it('falls back to smaller regions if the process cannot allocate large ones', () => {
    const { ArrayBuffer: real } = globalThis;
    vi.stubGlobal(
      'ArrayBuffer',
      class extends real {
        constructor(bytes: number) {
          if (bytes > 10 * CHUNK) throw new RangeError('Array buffer allocation failed');
          super(bytes);
        }
      },
    );
    const source = new ChunkSource(CHUNK, 100, undefined);
    const chunks: Uint8Array[] = [];
    take(source, chunks, 100);
    expect(source.hasChunk).toBe(false);
    expectApart(chunks);
  });

  it('prepares nothing for the few chunks of a small database', () => {
    const memory = new ManualMemory();
    const source = new ChunkSource(CHUNK, 100, memory);
    take(source, [], FIRST_CHUNKS);
    expect(memory.pieces).toHaveLength(0);
    source.take();
    expect(memory.pieces).toHaveLength(1);
  });

  it('prepares the next chunks in one piece, and the piece after it when half of that is used', () => {
    const memory = new ManualMemory();
    const source = new ChunkSource(CHUNK, 64, memory);
    const chunks: Uint8Array[] = [];
    take(source, chunks, FIRST_CHUNKS + 1);
    const piece = memory.pieces[0]?.bytes as Uint8Array;
    expect(piece.length).toBe(4 * CHUNK);
    memory.finish();
    take(source, chunks, 1);
    expect(chunks.at(-1)?.byteOffset).toBe(piece.byteOffset);
    expect(memory.pieces).toHaveLength(0);
    take(source, chunks, 1);
    expect(memory.pieces).toHaveLength(1);
    expectApart(chunks);
  });

  it('skips a piece whose preparation is slow, and loses no chunk', () => {
    const memory = new ManualMemory();
    const source = new ChunkSource(CHUNK, 64, memory);
    const chunks: Uint8Array[] = [];
    take(source, chunks, 40);
    expect(memory.pieces).toHaveLength(1);
    memory.finish();
    take(source, chunks, 4);
    expectApart(chunks);
  });

  it('has no chunk while the last ones are being prepared', () => {
    const memory = new ManualMemory();
    const source = new ChunkSource(CHUNK, 32, memory);
    const chunks: Uint8Array[] = [];
    take(source, chunks, 30);
    expect(source.hasChunk).toBe(false);
    memory.finish();
    expect(source.hasChunk).toBe(true);
    take(source, chunks, 2);
    expect(source.hasChunk).toBe(false);
    expectApart(chunks);
  });

  it.each(seeds(4, 4))('provides every chunk once, in whatever order preparations complete (seed %i)', (seed) => {
    const random = new Prng(seed);
    const chunksMax = 1 + (random.u32() % 200);
    const memory = new ManualMemory();
    const source = new ChunkSource(CHUNK, chunksMax, memory);
    const chunks: Uint8Array[] = [];
    while (chunks.length < chunksMax) {
      if (source.hasChunk && random.fraction() < 0.8) take(source, chunks, 1);
      else memory.finish();
    }
    expect(source.hasChunk).toBe(false);
    expectApart(chunks);
  });
});
