import { describe, expect, it } from 'vitest';
import { WASM, WINDOWS_BYTES, WINDOWS_START } from '../../../src/base/bytes/wasm.js';
import { Prng } from '../../../src/base/prng.js';
import { compressLz4InJs, decompressLz4InJs, sequenceAt } from '../../../src/engine/compression/lz4-js.js';
import { compressLz4, decompressLz4 } from '../../../src/engine/compression/lz4.js';
import { repetitions } from '../../support/depth.js';

function sample(random: Prng, length: number): Uint8Array {
  const bytes = new Uint8Array(length);
  const alphabet = 1 + random.below(256);
  for (let i = 0; i < length;) {
    if (i > 8 && random.chance(1, 3)) {
      const from = random.below(i);
      for (let n = random.below(400); n > 0 && i < length; n--) {
        bytes[i] = bytes[from + (i % (i - from))] as number;
        i++;
      }
    } else {
      bytes[i++] = random.below(alphabet);
    }
  }
  return bytes;
}

/** Returns literals and matches of up to 70 bytes in turn, which is just beyond what the decoder's fast loop takes. */
function shortSequences(random: Prng, length: number): Uint8Array {
  const bytes = [0];
  while (bytes.length < length) {
    for (let n = random.below(71); n > 0; n--) bytes.push(random.below(256));
    const offset = 1 + random.below(random.chance(1, 4) ? Math.min(16, bytes.length) : bytes.length);
    for (let n = random.below(71); n > 0; n--) bytes.push(bytes.at(-offset)!);
  }
  return Uint8Array.from(bytes.slice(0, length));
}

function roundTrip(bytes: Uint8Array): { size: number; restored: Uint8Array } {
  const packed = new Uint8Array(bytes.length + 1000).fill(0xaa);
  const size = compressLz4(bytes, 0, bytes.length, packed, 7, packed.length - 7);
  const restored = new Uint8Array(bytes.length + 3);
  const isWhole = decompressLz4(packed, 7, size, restored, 2, bytes.length);
  expect(isWhole).toBe(true);
  // Each implementation reads what the other one wrote.
  const crossed = new Uint8Array(bytes.length);
  expect(decompressLz4InJs(packed, 7, size, crossed, 0, bytes.length)).toBe(true);
  expect(Buffer.compare(crossed, bytes)).toBe(0);
  const sizeInJs = compressLz4InJs(bytes, 0, bytes.length, packed, 0, packed.length);
  expect(decompressLz4(packed, 0, sizeInJs, crossed.fill(0), 0, bytes.length)).toBe(true);
  expect(Buffer.compare(crossed, bytes)).toBe(0);
  return { size, restored: restored.slice(2, 2 + bytes.length) };
}

describe('LZ4', () => {
  it('restores what it compressed, for random mixtures of runs, repeats and noise', () => {
    for (let seed = 1; seed <= repetitions(300, 300); seed++) {
      const random = new Prng(seed);
      const bytes = sample(random, random.below(3000));
      expect(Buffer.compare(roundTrip(bytes).restored, bytes), `seed ${seed}`).toBe(0);
    }
  });

  it('compresses runs and near repeats, and never refers further back than 65,535 bytes', () => {
    expect(roundTrip(new Uint8Array(100_000)).size).toBeLessThan(500);
    const noise = new Uint8Array(6000);
    new Prng(5).fill(noise);
    noise.copyWithin(3000, 0, 3000);
    const repeated = roundTrip(noise);
    expect(Buffer.compare(repeated.restored, noise)).toBe(0);
    expect(repeated.size).toBeLessThan(3100);
    // The zeros between leave the marker's hash entry alone: its second occurrence meets the first.
    for (const distance of [65_534, 65_535, 65_536, 70_000]) {
      const far = new Uint8Array(distance + 100);
      far.set([1, 2, 3, 4, 5, 6, 7, 8]);
      far.set([1, 2, 3, 4, 5, 6, 7, 8], distance);
      expect(Buffer.compare(roundTrip(far).restored, far)).toBe(0);
    }
  });

  it('decodes a block made by hand from the format description', () => {
    // 11 literals, a match of 33 at distance 11, then the last five bytes as literals.
    const packed = Uint8Array.from([
      ...[0xbf, ...new TextEncoder().encode('hello world'), 11, 0, 33 - 4 - 15],
      ...[0x50, ...new TextEncoder().encode('world')],
    ]);
    const text = new Uint8Array(49);
    expect(decompressLz4(packed, 0, packed.length, text, 0, 49)).toBe(true);
    expect(new TextDecoder().decode(text)).toBe(`${'hello world'.repeat(4)}world`);
  });

  it('says 0 when the result does not fit', () => {
    const noise = new Uint8Array(1000);
    new Prng(6).fill(noise);
    expect(compressLz4(noise, 0, 1000, new Uint8Array(2000), 0, 900)).toBe(0);
  });

  it('restores every short length, and every short period', () => {
    for (let length = 0; length < 80; length++) {
      for (let period = 1; period < 18; period += length % 3 === 0 ? 1 : 7) {
        const bytes = Uint8Array.from({ length }, (_, i) => i % period);
        expect(Buffer.compare(roundTrip(bytes).restored, bytes), `${length}, ${period}`).toBe(0);
      }
    }
  });

  it('restores short sequences of every length', () => {
    for (let seed = 1; seed <= repetitions(200, 200); seed++) {
      const bytes = shortSequences(new Prng(seed), 2000);
      expect(Buffer.compare(roundTrip(bytes).restored, bytes), `seed ${seed}`).toBe(0);
    }
  });

  it('restores a block that is larger than the staging area', () => {
    const bytes = Buffer.alloc(1_200_000, 'a large block ');
    expect(Buffer.compare(roundTrip(bytes).restored, bytes)).toBe(0);
  });

  it('writes the same bytes whatever it compressed before', () => {
    const pack = (seed: number): Uint8Array => {
      const packed = new Uint8Array(4000);
      return packed.subarray(0, compressLz4(sample(new Prng(seed), 3000), 0, 3000, packed, 0, 4000));
    };
    const first = pack(1);
    pack(2);
    expect(Buffer.compare(pack(1), first)).toBe(0);
  });
});

describe('LZ4 in the memory of the module', () => {
  const memory = WASM?.bytes as Uint8Array;
  const GUARD = 32;
  const TARGET = WINDOWS_START + GUARD;
  const isGuard = (start: number): boolean => memory.subarray(start, start + GUARD).every((byte) => byte === 0x55);

  /**
   * Puts a source at the very end of the memory, where a read beyond it traps, and guards a target. Returns the
   * source's address.
   */
  function place(source: Uint8Array, targetLength: number): number {
    const at = WINDOWS_START + WINDOWS_BYTES - source.length;
    memory.set(source, at);
    memory.fill(0x55, TARGET - GUARD, TARGET + targetLength + GUARD);
    return at;
  }

  it('compresses within its source and its room', () => {
    for (let seed = 1; seed <= repetitions(1000, 1000); seed++) {
      const random = new Prng(seed);
      const bytes = sample(random, random.below(600));
      const room = random.below(random.chance(1, 2) ? 60 : 700);
      const size = compressLz4(memory, place(bytes, room), bytes.length, memory, TARGET, room);
      expect(size <= room && isGuard(TARGET - GUARD) && isGuard(TARGET + room), `seed ${seed}`).toBe(true);
      if (size === 0) continue;
      const restored = new Uint8Array(bytes.length);
      decompressLz4(memory, TARGET, size, restored, 0, bytes.length);
      expect(Buffer.compare(restored, bytes), `seed ${seed}`).toBe(0);
    }
  });

  it('decodes a block in steps, and stops at the starts of sequences', () => {
    for (let seed = 1; seed <= repetitions(300, 300); seed++) {
      const random = new Prng(seed);
      const bytes = seed % 2 === 0 ? sample(random, 2000) : shortSequences(random, 2000);
      const packed = new Uint8Array(3000);
      const size = compressLz4(bytes, 0, 2000, packed, 0, 3000, random.below(2001));
      const at = place(packed.subarray(0, size), 2000);
      for (let position = 0; (position & 0xffff) < size;) {
        const enough = (position >>> 16) + random.below(300);
        const from = position;
        position = WASM!.decompressPart(at, size, TARGET, 2000, from, enough);
        const reached = position >>> 16;
        expect(reached, `seed ${seed}`).toBeGreaterThanOrEqual(Math.min(enough, 2000));
        expect(Buffer.compare(memory.subarray(TARGET, TARGET + reached), bytes.subarray(0, reached))).toBe(0);
        if (reached < 2000) expect(sequenceAt(memory, at, size, from, reached)).toBe(position);
      }
      expect(isGuard(TARGET - GUARD) && isGuard(TARGET + 2000), `seed ${seed}`).toBe(true);
    }
  });

  it('judges corrupt input as the JavaScript decoder does, and both stay within their ranges', () => {
    for (let seed = 1; seed <= repetitions(6000, 6000); seed++) {
      const random = new Prng(seed);
      const packed = new Uint8Array(1000);
      const bytes = seed % 2 === 0 ? sample(random, 200) : shortSequences(random, 800);
      const size = compressLz4(bytes, 0, bytes.length, packed, 0, 1000);
      packed[random.below(size)] = random.chance(1, 4) ? 255 : random.u32();
      const source = packed.subarray(0, random.chance(2, 3) ? size : random.below(size));
      const length = random.chance(2, 3) ? bytes.length : random.below(bytes.length + 20);
      const [inWasm, inJs] = [decompressLz4, decompressLz4InJs].map((decompress) => {
        const isWhole = decompress(memory, place(source, length), source.length, memory, TARGET, length);
        expect(isGuard(TARGET - GUARD) && isGuard(TARGET + length), `seed ${seed}`).toBe(true);
        return isWhole && Buffer.from(memory.subarray(TARGET, TARGET + length)).toString('hex');
      });
      expect(inWasm, `seed ${seed}`).toBe(inJs);
    }
  });
});
