import { expect, it } from 'vitest';
import { Prng } from '../../../src/base/prng.js';
import { BlockCache } from '../../../src/engine/cache/block-cache.js';
import { BlockOwner } from '../../../src/engine/cache/block-owner.js';
import { KIND_PUT, NO_EXPIRY } from '../../../src/engine/entry.js';
import { RowBatch } from '../../../src/engine/iterators/row-batch.js';
import { LZ4 } from '../../../src/engine/sst/codec.js';
import type { TableCursor } from '../../../src/engine/sst/table-cursor.js';
import { ValueMemory } from '../../../src/engine/read/value-memory.js';
import { build, entryOf, type ModelEntry, openBuilt, put, randomEntries } from './table-model.js';

const MAX = Number.MAX_SAFE_INTEGER;
const OTHER_BLOCKS = 200;

/** Another table takes the whole cache: whatever was in it is overwritten. */
function overwrite(cache: BlockCache): void {
  const other = new BlockOwner(1, false);
  cache.attach(other, OTHER_BLOCKS);
  for (let i = 0; i < OTHER_BLOCKS; i++) {
    const slot = cache.reserve(other, i, 2000 + 20 * i);
    cache.bytesOf(slot).fill(0xdb, cache.startOf(slot), cache.startOf(slot) + 2000);
  }
}

/** Entries of which most need no second look, so that batches get full. */
function mostlyPlain(random: Prng, versionsMax: number): ModelEntry[] {
  return randomEntries(random, 100, versionsMax, 500).map((entry) =>
    random.chance(1, 9) ? entry : put(entry.key, entry.seq, entry.value, entry.version),
  );
}

/** Of the newest entry of the next key. */
function indexBehind(entries: readonly ModelEntry[], at: number): number {
  const { key } = entries[at] as ModelEntry;
  while (at < entries.length && Buffer.compare((entries[at] as ModelEntry).key, key) === 0) at++;
  return at;
}

/** Takes rows in batches and moves on at random; `between` comes when the cursor has returned. */
function walk(
  cursor: TableCursor,
  entries: readonly ModelEntry[],
  random: Prng,
  between: () => void,
): void {
  let at = 0;
  for (cursor.first(); cursor.valid;) {
    expect(entryOf(cursor)).toEqual(entries[at]);
    const batch = new RowBatch({ read: () => expect.fail() }, new ValueMemory(), false);
    const rowsMax = 1 + random.below(8);
    batch.reset(rowsMax);
    batch.startRun(MAX, MAX, undefined);
    cursor.nextKeyInto(batch);
    const added: Uint8Array[] = [];
    while (added.length < rowsMax) {
      at = indexBehind(entries, at);
      const entry = entries[at];
      if (entry === undefined || entry.kind !== KIND_PUT || entry.expiresAt !== NO_EXPIRY) break;
      added.push(entry.value);
    }
    expect(batch.rows.map(({ value }) => value)).toEqual(added);
    between();
    if (added.length < rowsMax) continue;
    const move = random.below(4);
    if (move === 0) cursor.prev();
    else if (move === 1) cursor.next();
    else cursor.nextKey();
    at = move === 0 ? at - 1 : move === 1 ? at + 1 : indexBehind(entries, at);
  }
  expect(at).toBe(entries.length);
}

// A batch is filled from blocks of the cache, which are anybody's as soon as the cursor has returned.
it.each([1, 2, 3, 4, 5, 6])('a cursor goes on from a block that was evicted (seed %i)', (seed) => {
  const random = new Prng(seed);
  for (let round = 0; round < 30; round++) {
    const entries = mostlyPlain(random, 1 + (seed % 3));
    const cache = new BlockCache(400_000);
    const reader = openBuilt(build(entries, seed % 2 === 0 ? { codec: LZ4 } : {}), cache);
    const pass = reader.newCursor();
    for (pass.first(); pass.valid;) pass.next();
    pass.close();
    const cursor = reader.newCursor({ readaheadBytes: 0 });
    walk(cursor, entries, random, () => {
      if (random.chance(1, 5)) overwrite(cache);
    });
    cursor.close();
    reader.close();
  }
});
