import { afterEach, describe, expect, it } from 'vitest';
import { KIND_RANGE_DELETE, setEntryNext } from '../../../src/engine/entry.js';
import { FAMILY_DEFAULT, KeyBuffer } from '../../../src/engine/key.js';
import type { IndexGuard } from '../../../src/engine/memtable/index-guard.js';
import { Memtable } from '../../../src/engine/memtable/memtable.js';
import { Fixture, KINDS } from './fixture.js';

const VERSIONS = 5000;
/** The number of entry words that a reader may read before the writer changes the index again. */
const WORK_MAX = 2000;
const FAILURES_MAX = 10_000;

const read = Reflect.get<DataView, 'getUint32'>(DataView.prototype, 'getUint32');
afterEach(() => void (DataView.prototype.getUint32 = read));

/** Returns the guard of a writer that is never idle for long, and sometimes changes the index even sooner. */
function busyGuard(): IndexGuard {
  let work = 0;
  let checks = 0;
  let failures = 0;
  DataView.prototype.getUint32 = function (at, isLittle): number {
    work++;
    return read.call(this, at, isLittle);
  };
  return {
    begin: () => {
      work = 0;
      return 2 * failures;
    },
    isStill: () => {
      if (work <= WORK_MAX && ++checks % 7 !== 0) return true;
      if (++failures > FAILURES_MAX) throw new Error('the reader does not get on');
      return false;
    },
  };
}

describe.each(KINDS)('a memtable beside a busy writer (%s)', (kind) => {
  function manyVersions(): { readonly memtable: Memtable; readonly hot: KeyBuffer } {
    const { memtable, writer } = new Fixture(kind, 1 << 20);
    const key = new KeyBuffer();
    let seq = 0;
    for (const [name, versions] of [
      ['a', 2],
      ['hot', VERSIONS],
      ['z', 1],
    ] as const) {
      key.encode(FAMILY_DEFAULT, name);
      const bytes = key.bytes.slice(0, key.length);
      for (let i = 0; i < versions; i++) memtable.insert(writer.put(bytes, ++seq));
    }
    key.encode(FAMILY_DEFAULT, 'hot');
    return { memtable: Memtable.attach(memtable.descriptor(), busyGuard()), hot: key };
  }

  it('finds an old version behind many others', () => {
    const { memtable, hot } = manyVersions();
    const at = memtable.findVisible(hot, 3, 3);
    expect(memtable.view.getUint32(at + 12, true)).toBe(3);
    expect(memtable.findVisible(hot, 2, 2)).toBe(0);
  });

  it('goes through all versions of a key forwards, and only the newest backwards', () => {
    const { memtable } = manyVersions();
    const cursor = memtable.openCursor();
    const forward: number[] = [];
    for (cursor.first(); cursor.valid; cursor.next()) forward.push(cursor.seq);
    const back: number[] = [];
    for (cursor.last(); cursor.valid; cursor.prev()) back.push(cursor.seq);
    const ascending = (from: number, to: number): number[] => Array.from({ length: to - from + 1 }, (_, i) => from + i);
    const hot = ascending(3, VERSIONS + 2);
    const last = VERSIONS + 3;
    expect(forward).toEqual([2, 1, ...hot.toReversed(), last]);
    expect(back).toEqual([last, hot.at(-1), 2]);
  });
});

it('does not loop forever over range deletes whose links are not written yet', () => {
  const { memtable, writer } = new Fixture('art', 1 << 16);
  const key = new KeyBuffer();
  key.encode(FAMILY_DEFAULT, 'key');
  const bytes = key.bytes.slice(0, key.length);
  const descriptor = memtable.descriptor();
  const offsets = [1, 2, 3].map((seq) => writer.put(bytes, seq, seq, KIND_RANGE_DELETE));
  for (const at of offsets) memtable.insert(at);
  const [, middle = 0, last = 0] = offsets;
  let tries = 0;
  const attached = Memtable.attach(descriptor, {
    begin: () => {
      setEntryNext(memtable.view, middle, tries++ === 0 ? last : (offsets[0] ?? 0));
      return tries;
    },
    isStill: () => tries > 1,
  });
  attached.refreshRangeTombstones();
  expect(attached.rangeTombstones).toEqual(offsets);
});
