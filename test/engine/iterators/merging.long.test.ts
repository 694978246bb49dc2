import { describe, expect, it } from 'vitest';
import { compareArrays } from '../../../src/base/bytes/bytes.js';
import type { Prng } from '../../../src/base/prng.js';
import { MergingCursor } from '../../../src/engine/iterators/merging.js';
import { repetitions } from '../../support/depth.js';
import {
  compareEntries,
  entryAt,
  forSeeds,
  keyName,
  keyOf,
  type ModelEntry,
  randomHistory,
  show,
} from '../model-entry.js';
import { ArrayCursor } from './array-cursor.js';

const KEYS = 12;

/** Entries dealt out to sources; some are in several of them. */
function deal(random: Prng, sources: number): { all: ModelEntry[]; parts: ModelEntry[][] } {
  const shape = {
    keys: KEYS,
    entries: random.below(40),
    rangeTombstones: 0,
    isManaged: false,
    expires: false,
  };
  const all = randomHistory(random, shape).entries.sort(compareEntries);
  const parts: ModelEntry[][] = Array.from({ length: sources }, () => []);
  let last = 0;
  for (const entry of all) {
    if (random.chance(1, 2)) last = random.below(sources);
    for (let i = 0; i < sources; i++) {
      if (i === last || random.chance(1, 8)) (parts[i] as ModelEntry[]).push(entry);
    }
  }
  return { all, parts };
}

function walk(random: Prng, all: readonly ModelEntry[], parts: readonly ModelEntry[][]): void {
  const cursor = new MergingCursor(parts.map((part) => new ArrayCursor(part)));
  for (let pass = 0; pass < 10; pass++) {
    const isForward = random.chance(1, 2);
    const target = random.chance(1, 4) ? undefined : keyOf(keyName(random.below(KEYS + 1)));
    if (target === undefined) cursor[isForward ? 'first' : 'last']();
    else cursor[isForward ? 'seek' : 'seekBefore'](target, 0, target.length);
    let rest = all.filter(({ key }) => !target || compareArrays(key, target) >= 0 === isForward);
    // The sort is stable, so the entries of a key stay newest first.
    if (!isForward) rest.sort((a, b) => compareArrays(b.key, a.key));
    for (;;) {
      const [found, expected] = [entryAt(cursor), rest[0]];
      expect(found && show(found)).toBe(expected && show(expected));
      if (expected === undefined || random.chance(1, 20)) break;
      const move = random.chance(2, 3) ? 'next' : isForward ? 'nextKey' : 'prev';
      cursor[move]();
      rest = move === 'next' ? rest.slice(1) : rest.filter(({ key }) => compareArrays(key, expected.key) !== 0);
    }
  }
}

describe('MergingCursor', () => {
  it('walks like one sorted array, in both directions, with seeks', () => {
    forSeeds(repetitions(200, 400), (random) => {
      const { all, parts } = deal(random, 1 + random.below(9));
      walk(random, all, parts);
    });
  });

  it('merges thirty sources', () => {
    forSeeds(repetitions(10, 20), (random) => {
      const { all, parts } = deal(random, 30);
      walk(random, all, parts);
    });
  });

  it('shows the earlier source of an entry that is in two, and shows it once', () => {
    const entry = {
      key: keyOf('a'),
      version: 1,
      seq: 1,
      kind: 1,
      expiresAt: 0,
      value: Buffer.from('one'),
    };
    const other = { ...entry, value: Buffer.from('two') };
    const cursor = new MergingCursor([new ArrayCursor([entry]), new ArrayCursor([other])]);
    cursor.first();
    expect(show(entryAt(cursor) as ModelEntry)).toBe('a@1/1=one');
    cursor.next();
    expect(cursor.valid).toBe(false);
    cursor.last();
    expect(show(entryAt(cursor) as ModelEntry)).toBe('a@1/1=one');
    cursor.prev();
    expect(cursor.valid).toBe(false);
  });

  it('is empty without sources', () => {
    const cursor = new MergingCursor([]);
    cursor.first();
    expect(cursor.valid).toBe(false);
    cursor.last();
    expect(cursor.valid).toBe(false);
  });

  it('close closes every source', () => {
    const sources = [new ArrayCursor([]), new ArrayCursor([])];
    const cursor = new MergingCursor(sources);
    cursor.close();
    cursor.close();
    expect(sources.map((source) => source.isClosed)).toEqual([true, true]);
  });
});
