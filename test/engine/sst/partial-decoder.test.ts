/** Lookups in uncached LZ4 blocks, which decompress only a part of a block from its second read on. */

import { describe, expect, it } from 'vitest';
import { OUTPUT_START, WASM } from '../../../src/base/bytes/wasm.js';
import { SEQ_MAX } from '../../../src/base/limits.js';
import { Prng } from '../../../src/base/prng.js';
import { BlockCache } from '../../../src/engine/cache/block-cache.js';
import { type Codec, LZ4 } from '../../../src/engine/compression/codec.js';
import { compressLz4InJs } from '../../../src/engine/compression/lz4-js.js';
import { KIND_PUT } from '../../../src/engine/entry.js';
import { LookupResult } from '../../../src/engine/iterators/lookup-result.js';
import { encodeKey, FAMILY_DEFAULT, hashEncodedKey, KeyBuffer } from '../../../src/engine/key.js';
import type { TableReader } from '../../../src/engine/sst/table-reader.js';
import { repetitions } from '../../support/depth.js';
import { compareEntries, type ModelEntry } from '../model-entry.js';
import { build, modelGet, openBuilt, put, randomEntries, randomKey } from './table-model.js';

const UNTOUCHED = 0xee;
const OUTPUT = WASM!.bytes.subarray(OUTPUT_START, OUTPUT_START + 0x2_0000);
/** The encoder of releases that know no fence. */
const WITHOUT_FENCE: Codec = {
  ...LZ4,
  compress: (source, start, length, target, at, room) => LZ4.compress(source, start, length, target, at, room),
};
const key = new KeyBuffer();

/** Looks a key up after overwriting what the previous lookup has decompressed. */
function lookUp(reader: TableReader, encoded: Uint8Array, seqMax = SEQ_MAX): Omit<ModelEntry, 'key'> | undefined {
  OUTPUT.fill(UNTOUCHED);
  Object.assign(key, {
    bytes: encoded,
    length: encoded.length,
    hash: hashEncodedKey(encoded, 0, encoded.length),
  });
  const out = new LookupResult();
  if (!reader.get(key, seqMax, SEQ_MAX, out)) return undefined;
  const { kind, version, seq, expiresAt, bytes, start, length } = out;
  return { kind, version, seq, expiresAt, value: bytes.slice(start, start + length) };
}

function rows(idOf: (i: number, random: Prng) => string): ModelEntry[] {
  const random = new Prng(1);
  const entries = Array.from({ length: 1500 }, (_, i) => {
    const id = idOf(i, random);
    const row = {
      id,
      role: 'member',
      visits: random.below(500),
      token: `${random.u32()}${random.u32()}`,
      note: 'a row of a usual size',
    };
    return put(encodeKey(FAMILY_DEFAULT, `user:${id}`), i + 1, new TextEncoder().encode(JSON.stringify(row)));
  });
  return entries.sort(compareEntries);
}

const NUMBERED = rows((i) => String(10_000_000 + i));
const RANDOM_IDS = rows((_, random) => [1, 2, 3].map(() => random.u32().toString(16)).join('-'));

/** Returns the mean number of bytes that a lookup decompresses, once every block has been read. */
function decompressedBytes(entries: ModelEntry[], codec: Codec): number {
  const reader = openBuilt(build(entries, { codec }), new BlockCache(0));
  for (const entry of entries) lookUp(reader, entry.key);
  const sample = entries.filter((_, i) => i % 7 === 0);
  let sum = 0;
  for (const entry of sample) {
    expect(Buffer.compare(lookUp(reader, entry.key)!.value, entry.value)).toBe(0);
    for (let at = 0; at < 9000; at++) if (OUTPUT[at] !== UNTOUCHED) sum++;
  }
  return sum / sample.length;
}

describe('a lookup in an uncached block', () => {
  it('decompresses little more than half of it, at a cost of under 1 % of the file', () => {
    expect(decompressedBytes(NUMBERED, LZ4)).toBeLessThan(0.62 * 8192);
    // Without the fence, the keys at the restart points refer to the ids in the values.
    expect(decompressedBytes(NUMBERED, WITHOUT_FENCE)).toBeGreaterThan(0.9 * 8192);
    const [fenced, free] = [LZ4, WITHOUT_FENCE].map((codec) => build(NUMBERED, { codec }).meta.bytes);
    expect(fenced).toBeLessThan(1.01 * free!);
  });

  it('decompresses all of it if long keys repeat the values, which keeps the file small', () => {
    expect(decompressedBytes(RANDOM_IDS, LZ4)).toBeGreaterThan(0.9 * 8192);
    const [fenced, free] = [LZ4, WITHOUT_FENCE].map((codec) => build(RANDOM_IDS, { codec }).meta.bytes);
    expect(fenced).toBeLessThan(1.02 * free!);
  });

  it('leaves no block uncompressed because of the fence, even if the block barely saves an eighth', () => {
    for (let zeros = 32; zeros <= 44; zeros += 2) {
      const random = new Prng(zeros);
      const entries = Array.from({ length: 300 }, (_, i) => {
        const value = new Uint8Array(248);
        random.fill(value.subarray(0, value.length - zeros));
        return put(encodeKey(FAMILY_DEFAULT, value.subarray(0, 8)), i + 1, value);
      }).sort(compareEntries);
      const [fenced, free] = [LZ4, WITHOUT_FENCE].map((codec) => build(entries, { codec }).meta.bytes);
      expect(fenced, `${zeros} zeros`).toBeLessThan(1.02 * free!);
    }
  });

  it.each([
    ['the encoder', LZ4],
    ['the encoder without a fence', WITHOUT_FENCE],
    ['the JavaScript encoder', { ...LZ4, compress: compressLz4InJs }],
  ])('finds what the model finds in the tables of %s', (_, codec) => {
    for (let seed = 1; seed <= repetitions(10, 20); seed++) {
      const random = new Prng(seed);
      const entries = randomEntries(random, 300, 1 + random.below(8), [20, 200, 3000, 200][seed % 4]!);
      for (const { kind, value } of entries) {
        if (kind !== KIND_PUT) continue;
        const period = 1 + random.below(40);
        for (let i = period + random.below(40); i < value.length; i++) value[i] = value[i - period]!;
      }
      // The two largest sizes give blocks just below and above the limit of the partial decoder.
      const blockBytes = [256, 1024, 4096, 31_000, 33_000][seed % 5]!;
      const reader = openBuilt(build(entries, { codec, blockBytes, filterBitsPerKey: 0 }), new BlockCache(0));
      for (let step = 0; step < 200; step++) {
        const wanted = random.chance(1, 5) ? randomKey(random) : entries[random.below(entries.length)]!.key;
        const seqMax = random.chance(1, 2) ? SEQ_MAX : random.below(5000);
        const found = lookUp(reader, wanted, seqMax);
        const expected = modelGet(entries, wanted, seqMax, SEQ_MAX);
        const text = (entry?: Omit<ModelEntry, 'key'>): string | undefined =>
          entry &&
          `${entry.kind} ${entry.version} ${entry.seq} ${entry.expiresAt} ${Buffer.from(entry.value).toString('hex')}`;
        expect(text(found), `seed ${seed} step ${step}`).toBe(text(expected));
      }
    }
  });

  it('reports a malformed block with a valid checksum at every read', () => {
    const cutting: Codec = { ...LZ4, compress: (...args) => LZ4.compress(...args) - 1 };
    const reader = openBuilt(build(NUMBERED, { codec: cutting }), new BlockCache(0));
    for (const i of [0, 0, 1, 700, 700]) {
      expect(() => lookUp(reader, NUMBERED[i]!.key)).toThrow('compressed block is malformed');
    }
  });
});
