/** Lookups in a resident table, compared with the general search in the same table without a cache. */

import { describe, expect, it } from 'vitest';
import { CorruptionError, IoError } from '../../../src/base/errors.js';
import { KIB, MIB, SEQ_MAX } from '../../../src/base/limits.js';
import { Prng } from '../../../src/base/prng.js';
import { BlockCache } from '../../../src/engine/cache/block-cache.js';
import { CODEC_LZ4, findCodec } from '../../../src/engine/compression/codec.js';
import { LookupResult } from '../../../src/engine/iterators/lookup-result.js';
import { encodeKey, FAMILY_DEFAULT, hashEncodedKey, KeyBuffer } from '../../../src/engine/key.js';
import type { TableBuilderOptions } from '../../../src/engine/sst/table-builder.js';
import type { TableReader } from '../../../src/engine/sst/table-reader.js';
import type { ModelEntry } from '../model-entry.js';
import { build, openBuilt, put, randomEntries, randomKey } from './table-model.js';
import { TinyFile } from './tiny-fs.js';

const codec = findCodec(CODEC_LZ4);
const key = new KeyBuffer();
const out = new LookupResult();

/** Describes the entry that a lookup finds, or the place of its error. `hashMask` makes hashes collide. */
function lookUp(
  reader: TableReader,
  encoded: Uint8Array,
  seqMax = SEQ_MAX,
  versionMax = SEQ_MAX,
  hashMask = -1,
): string {
  key.bytes = encoded;
  key.length = encoded.length;
  key.hash = (hashEncodedKey(encoded, 0, encoded.length) & hashMask) >>> 0;
  try {
    if (!reader.get(key, seqMax, versionMax, out)) return 'absent';
  } catch (error) {
    if (error instanceof CorruptionError) return `corrupt at ${String(error.details['offset'])}`;
    if (error instanceof IoError) return 'unreadable';
    throw error;
  }
  const value = out.bytes.subarray(out.start, out.start + out.length);
  return `${out.kind} ${out.version} ${out.seq} ${out.expiresAt} ${value.join()}`;
}

function smallRows(count: number, valueBytes = 64): ModelEntry[] {
  return Array.from({ length: count }, (_, i) =>
    put(encodeKey(FAMILY_DEFAULT, `row ${100_000 + i}`), i + 1, new Uint8Array(valueBytes).fill(i)),
  );
}

/** Makes the reads of a table throw what `faultOf` returns for their range. */
function inject(reader: TableReader, faultOf: (from: number, to: number) => Error | false): void {
  const { file } = reader;
  const read = file.read.bind(file);
  file.read = (target, start, length, position) => {
    const fault = faultOf(position, position + length);
    if (fault !== false) throw fault;
    return read(target, start, length, position);
  };
}

const SHAPES: readonly (readonly [string, number, Partial<TableBuilderOptions>])[] = [
  ['few versions', 2, { blockBytes: 1024 }],
  ['versions that span restart points and blocks', 60, { blockBytes: 700 }],
  ['compressed blocks', 20, { blockBytes: 700, codec }],
  ['more restart points than the index can name', 2, { blockBytes: 60_000 }],
];

describe.each(SHAPES)('a resident table with %s', (_, versionsMax, options) => {
  const entries = randomEntries(new Prng(versionsMax), 1500, versionsMax, 6);
  // Without a filter, a lookup may use any hash.
  const built = build(entries, { ...options, filterBitsPerKey: 0 });

  it.each([
    ['true hashes', -1],
    ['colliding hashes', 1],
  ])('finds what the general search finds, with %s', (_name, hashMask) => {
    const random = new Prng(1);
    const cache = new BlockCache(4 * MIB);
    const [resident, general] = [openBuilt(built, cache), openBuilt(built, new BlockCache(0))];
    let at = 0;
    for (let i = 0; i < 3000; i++) {
      // Neighbouring keys follow each other, because a colliding place misleads only a key that lies close to it.
      at = random.chance(1, 8) ? random.below(1500) : Math.max(0, at - random.below(versionsMax));
      const { key: present, seq, version } = entries[at] as ModelEntry;
      const wanted = random.chance(1, 8) ? randomKey(random) : present;
      const seqMax = random.chance(1, 3) ? seq : SEQ_MAX;
      const versionMax = random.chance(1, 3) ? version : SEQ_MAX;
      const found = lookUp(resident, wanted, seqMax, versionMax, hashMask);
      const expected = lookUp(general, wanted, seqMax, versionMax);
      if (found !== expected) expect(found, `lookup ${i}`).toBe(expected);
    }
    expect(cache.stats().resident.hashHits).toBeGreaterThan(200);
  });
});

describe.each([
  ['plain', {}],
  ['compressed', { codec }],
])('a resident table (%s)', (_, options) => {
  const entries = smallRows(3000);
  const built = build(entries, options);
  const sample = entries.filter((_entry, i) => i % 9 === 0);
  const readSample = (reader: TableReader): string[] =>
    [...sample, ...sample].map((entry) => lookUp(reader, entry.key));

  it('is read in extents, then served by its hash index, and leaves nothing behind', () => {
    const cache = new BlockCache(2 * MIB);
    const reader = openBuilt(built, cache);
    const { file } = reader;
    if (!(file instanceof TinyFile)) throw new Error('the table is not in a TinyFile');
    const { reads } = file;
    for (let i = 0; i < 30; i++) lookUp(reader, (entries[0] as ModelEntry).key);
    expect(reader.isResident).toBe(true);
    reads.length = 0;
    for (const entry of [...entries, ...entries]) lookUp(reader, entry.key);
    const { hashHits } = cache.stats().resident;
    for (const entry of entries) lookUp(reader, entry.key);
    expect(reads.length).toBeLessThanOrEqual(Math.ceil(built.meta.bytes / (64 * KIB)));
    expect(cache.stats().resident.hashHits - hashHits).toBeGreaterThan(0.85 * entries.length);
    expect(cache.stats().usedBytes).toBeLessThanOrEqual(cache.stats().resident.bytes);
    reader.close();
    expect(cache.stats()).toMatchObject({ usedBytes: 0, resident: { tables: 0, bytes: 0 } });
  });

  it.each(['a flipped bit', 'a bad sector', 'a truncation'])(
    'fails after %s for the same keys as the general search',
    (fault) => {
      const offset = Math.floor(openBuilt(built).partBytes.data * 0.7);
      const [found, expected] = [2 * MIB, 0].map((cacheBytes) => {
        const content = built.content.slice();
        if (fault === 'a flipped bit') content[offset] = (content[offset] as number) ^ 4;
        const reader = openBuilt({ ...built, content }, new BlockCache(cacheBytes));
        reader.mayContain(0);
        const error = new IoError({ op: 'read', path: reader.path, errno: 'EIO' });
        if (fault === 'a bad sector') inject(reader, (from, to) => from <= offset && offset < to && error);
        if (fault === 'a truncation') reader.file.truncate(offset);
        const answers = readSample(reader);
        expect(reader.isResident).toBe(cacheBytes > 0);
        return answers;
      });
      expect(found).toEqual(expected);
      expect(found?.some((answer) => /corrupt|unreadable/.test(answer))).toBe(true);
    },
  );

  it('can repeat a lookup that was aborted at a read', () => {
    const reader = openBuilt(built, new BlockCache(2 * MIB));
    reader.mayContain(0);
    const aborted = new Error('aborted');
    let calls = 0;
    inject(reader, () => calls++ % 2 === 0 && aborted);
    const found = [...sample, ...sample].map((entry) => {
      try {
        return lookUp(reader, entry.key);
      } catch (error) {
        expect(error).toBe(aborted);
        return lookUp(reader, entry.key);
      }
    });
    expect(found).toEqual(readSample(openBuilt(built, new BlockCache(0))));
  });
});

it('a table of large rows does not become resident', () => {
  const entries = smallRows(100, 1000);
  const reader = openBuilt(build(entries));
  for (const entry of entries) lookUp(reader, entry.key);
  expect(reader.isResident).toBe(false);
});

it('a table whose blocks exceed the slots of the cache does not become resident', () => {
  const entries = smallRows(1500);
  const reader = openBuilt(build(entries, { blockBytes: 60_000 }), new BlockCache(MIB));
  for (const entry of entries.slice(0, 100)) lookUp(reader, entry.key);
  expect(reader.isResident).toBe(false);
});
