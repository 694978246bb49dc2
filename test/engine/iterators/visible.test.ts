import { describe, expect, it } from 'vitest';
import { AssertionError } from '../../../src/base/assert.js';
import { compareArrays } from '../../../src/base/bytes/bytes.js';
import { SEQ_MAX } from '../../../src/base/limits.js';
import type { Prng } from '../../../src/base/prng.js';
import { KIND_PUT, NO_EXPIRY } from '../../../src/engine/entry.js';
import { MergingCursor } from '../../../src/engine/iterators/merging.js';
import { VisibleCursor } from '../../../src/engine/iterators/visible.js';
import { type RangeTombstone, RangeTombstones, type TombstoneSet } from '../../../src/engine/range-tombstones.js';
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
  visibleEntries,
} from '../model-entry.js';
import { ArrayCursor } from './array-cursor.js';
import { moveAtRandom } from './random-move.js';

const KEYS = 10;
const MOVES = { keys: KEYS + 1, next: 5, prev: 5, nextKey: 0 };

interface Scene {
  readonly cursor: VisibleCursor;
  readonly rows: readonly ModelEntry[];
}

function scene(random: Prng): Scene {
  const history = randomHistory(random, {
    keys: KEYS,
    entries: random.below(50),
    rangeTombstones: random.chance(1, 2) ? 0 : random.below(5),
    isManaged: random.chance(1, 2),
    expires: random.chance(1, 2),
  });
  const reader = {
    seqMax: random.chance(1, 3) ? SEQ_MAX : random.below(history.lastSeq + 1),
    versionMax: random.chance(1, 2) ? SEQ_MAX : random.below(history.lastSeq + 1),
    nowMs: random.below(110),
  };
  const lower = random.chance(1, 2) ? keyOf(keyName(random.below(KEYS))) : undefined;
  const upper = random.chance(1, 2) ? keyOf(keyName(random.below(KEYS))) : undefined;
  const parts: ModelEntry[][] = [[], [], []];
  for (const entry of history.entries) (parts[random.below(3)] as ModelEntry[]).push(entry);
  const merge = new MergingCursor(parts.map((part) => new ArrayCursor(part.sort(compareEntries))));
  const sources: RangeTombstone[][] = [[], []];
  for (const one of history.tombstones) (sources[random.below(2)] as RangeTombstone[]).push(one);
  const tombstones = sources.map((list) => new RangeTombstones(list));
  const rows = visibleEntries(history.entries, history.tombstones, reader).filter(
    (row) =>
      (lower === undefined || compareArrays(row.key, lower) >= 0) &&
      (upper === undefined || compareArrays(row.key, upper) < 0),
  );
  return { cursor: new VisibleCursor(merge, { ...reader, lower, upper, tombstones }), rows };
}

function expectRow(cursor: VisibleCursor, row: ModelEntry | undefined): void {
  const found = entryAt(cursor);
  expect(found && show(found)).toBe(row && show(row));
}

describe('VisibleCursor', () => {
  it('scans forward over exactly the visible rows', () => {
    forSeeds(repetitions(75, 300), (random) => {
      const { cursor, rows } = scene(random);
      cursor.first();
      for (const row of rows) {
        expectRow(cursor, row);
        cursor.next();
      }
      expect(cursor.valid).toBe(false);
    });
  });

  it('scans in reverse over the same rows', () => {
    forSeeds(repetitions(75, 300), (random) => {
      const { cursor, rows } = scene(random);
      cursor.last();
      for (const row of rows.toReversed()) {
        expectRow(cursor, row);
        cursor.prev();
      }
      expect(cursor.valid).toBe(false);
    });
  });

  it('matches the sorted rows under random seeks and changes of direction', () => {
    forSeeds(repetitions(125, 500), (random) => {
      const { cursor, rows } = scene(random);
      let at = -1;
      for (let step = 0; step < 50; step++) {
        at = moveAtRandom(random, cursor, rows, at, MOVES);
        expectRow(cursor, rows[at]);
      }
    });
  });
});

describe('VisibleCursor after a failed move', () => {
  const entry = (name: string, seq: number): ModelEntry => ({
    key: keyOf(name),
    version: seq,
    seq,
    kind: KIND_PUT,
    expiresAt: NO_EXPIRY,
    value: Uint8Array.of(seq),
  });
  /** The key b has two versions. The key a comes before it, and d and e come after a gap. */
  const ENTRIES = [entry('a', 1), entry('b', 7), entry('b', 2), entry('d', 3), entry('e', 4)];
  const MOVES: readonly [string, number, (cursor: VisibleCursor) => void][] = [
    ['first', 0, (cursor) => cursor.first()],
    ['last', 4, (cursor) => cursor.last()],
    ['seek', 1, (cursor) => cursor.seek(keyOf('b'), 0, keyOf('b').length)],
    ['seekBefore', 1, (cursor) => cursor.seekBefore(keyOf('d'), 0, keyOf('d').length)],
    ['next', 3, (cursor) => cursor.next()],
    ['nextKey', 3, (cursor) => cursor.nextKey()],
    ['next, turned', 3, (cursor) => cursor.next()],
    ['prev', 0, (cursor) => cursor.prev()],
    ['prev, turned', 0, (cursor) => cursor.prev()],
  ];

  /** Returns a cursor that has reached b by moving forward or backward. */
  function onB(tombstones: readonly TombstoneSet[], isForward: boolean) {
    const source = new ArrayCursor(ENTRIES);
    const reader = { seqMax: SEQ_MAX, versionMax: SEQ_MAX, nowMs: 0, tombstones };
    const cursor = new VisibleCursor(new MergingCursor([source]), reader);
    if (isForward) cursor.seek(keyOf('b'), 0, 2);
    else cursor.seekBefore(keyOf('c'), 0, 2);
    expectRow(cursor, ENTRIES[1]);
    return { source, cursor };
  }

  /** Checks that the cursor is invalid and refuses to step until the next seek. */
  function expectNowhere(cursor: VisibleCursor): void {
    expect(cursor.valid).toBe(false);
    expect(() => cursor.next()).toThrow(AssertionError);
    expect(() => cursor.prev()).toThrow(AssertionError);
    expect(cursor.valid).toBe(false);
  }

  it.each(MOVES)('is invalid after its source fails (%s)', (name, brokenAt, move) => {
    const isForward = name !== 'prev' && name !== 'next, turned';
    const { source, cursor } = onB([], isForward);
    source.brokenAt = brokenAt;
    expect(() => move(cursor)).toThrow('array cursor: broken');
    expectNowhere(cursor);
    source.brokenAt = undefined;
    cursor.first();
    expectRow(cursor, ENTRIES[0]);
  });

  it.each(MOVES)('is invalid after range tombstones could not be read (%s)', (name, _, move) => {
    const isForward = name !== 'prev' && name !== 'next, turned';
    const broken = { isBroken: false };
    const covers = (): boolean => {
      if (broken.isBroken) throw new Error('tombstones: broken');
      return false;
    };
    const { cursor } = onB(
      [{ covers, findCover: () => undefined, overlaps: () => true, clip: () => expect.fail() }],
      isForward,
    );
    broken.isBroken = true;
    expect(() => move(cursor)).toThrow('tombstones: broken');
    expectNowhere(cursor);
    broken.isBroken = false;
    cursor.last();
    expectRow(cursor, ENTRIES[4]);
  });

  it('shows no older version of a key in reverse when a newer one can not be read', () => {
    const { source, cursor } = onB([], true);
    source.brokenAt = 1;
    expect(() => cursor.seekBefore(keyOf('c'), 0, 2)).toThrow('array cursor: broken');
    expectNowhere(cursor);
  });
});
