/** Random databases, on which the flat cursor must show what the general cursor shows. */

import { expect } from 'vitest';
import type { BatchInput } from '../../../src/base/arguments/types.js';
import { CorruptionError } from '../../../src/base/errors.js';
import { SEQ_MAX } from '../../../src/base/limits.js';
import { Prng } from '../../../src/base/prng.js';
import type { Db } from '../../../src/engine/db.js';
import type { EntryCursor } from '../../../src/engine/iterators/entry-cursor.js';
import { encodeKey, FAMILY_DEFAULT } from '../../../src/engine/key.js';
import type { ReadState } from '../../../src/engine/read-state/read-view.js';
import { openFlat, openVisible, rowQueryOf } from '../../../src/engine/read/open-visible.js';
import { TurningCursor } from '../../../src/engine/read/turning-cursor.js';
import type { RowQuery } from '../../../src/engine/tree/flat-cursor.js';
import { type OpenedDb, openSim, TINY } from '../db-fixture.js';

const KEYS = 120;
/** Managed versions are above all sequence numbers, as the timestamps of a cluster are. */
const VERSION_BASE = 2 ** 40;
const VERSIONS = 50;

const oneOf = <T>(random: Prng, ...choices: T[]): T => choices[random.below(choices.length)] as T;

/** Some keys need escapes, and some are longer than a cursor's first key buffer. */
function keyAt(i: number): string {
  const tail = i % 13 === 0 ? '\x00\x01' : i % 17 === 0 ? '-'.repeat(40 + i) : '';
  return `key${100 + i}${tail}`;
}

function randomWrite(random: Prng, isVersioned: boolean): BatchInput {
  // The many versions of a hot key fill whole blocks.
  const at = random.chance(1, 4) ? 60 : random.below(KEYS);
  const key = keyAt(at);
  const version = isVersioned ? { version: VERSION_BASE + random.below(VERSIONS) } : {};
  if (random.chance(1, 8)) return { type: 'del', key, ...version };
  if (random.chance(1, 150)) {
    return { type: 'deleteRange', start: key, end: keyAt(at + 1 + random.below(9)), ...version };
  }
  // The largest values exceed the windows.
  const length = random.chance(1, 200) ? oneOf(random, 20_000, 70_000) : random.below(300);
  const value = Buffer.alloc(length, `${random.u32()}`);
  if (random.chance(1, 4)) random.fill(value);
  const expiry = random.chance(1, 8) ? { ttlMs: 1 + random.below(100) } : {};
  return { type: 'put', key, value, ...version, ...expiry };
}

/**
 * Opens a database with a deep level, several runs in L0 and a memtable. Snapshots keep some of the overwritten
 * entries.
 */
export async function openRandom(random: Prng, cacheBytes?: number): Promise<OpenedDb> {
  const opened = await openSim({
    ...TINY,
    memtableBytes: 512 * 1024,
    autoCompaction: false,
    memtable: oneOf(random, 'art', 'skiplist'),
    compression: oneOf(random, 'none', 'lz4'),
    blockBytes: oneOf(random, 256, 1024, 4096),
    cacheBytes: cacheBytes ?? oneOf(random, 0, 128 * 1024, 4 * 1024 * 1024),
    valueThreshold: oneOf(random, 200, 100_000, 100_000),
  });
  const { db } = opened;
  const isVersioned = random.chance(1, 2);
  const flushes = 1 + random.below(6);
  const compactAt = random.below(flushes + 1);
  for (let round = 0; round <= flushes; round++) {
    for (let batch = 0; batch < 3; batch++) {
      const length = random.below(round === 0 ? 120 : 40);
      await db.batch(Array.from({ length }, () => randomWrite(random, isVersioned)));
      if (random.chance(1, 2)) db.snapshot();
    }
    if (round < flushes) await (round === compactAt ? db.compact() : db.flush());
  }
  return opened;
}

function randomQuery(random: Prng, { db, env }: OpenedDb): RowQuery {
  const options = {
    ...(random.chance(1, 2) ? { gte: keyAt(random.below(KEYS)) } : {}),
    ...(random.chance(1, 3) ? { lt: keyAt(random.below(KEYS)) } : {}),
    ...(random.chance(1, 6) ? { lte: keyAt(random.below(KEYS)) } : {}),
    ...(random.chance(1, 2) ? { limit: random.below(50) } : {}),
    ...(random.chance(1, 2) ? { version: VERSION_BASE + random.below(VERSIONS) } : {}),
  };
  const seqMax = random.chance(1, 2) ? SEQ_MAX : random.below(db.parts.visibleSeq() + 1);
  return rowQueryOf(options, seqMax, env.clock.nowMs() + random.below(110));
}

function textOf(bytes: Uint8Array, start: number, length: number): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset + start, length).toString('latin1');
}

/** Describes the result of a move: every field of the row, the end, or the place of the corruption. */
function outcomeOf(cursor: EntryCursor, move: (cursor: EntryCursor) => void): string {
  try {
    move(cursor);
  } catch (error) {
    if (!(error instanceof CorruptionError)) throw error;
    expect(cursor.valid).toBe(false);
    return `corrupt: ${error.message}`;
  }
  if (!cursor.valid) return 'end';
  const { version, seq, kind, expiresAt } = cursor;
  const key = textOf(cursor.keyBytes, cursor.keyStart, cursor.keyLength);
  const value = textOf(cursor.valueBytes, cursor.valueStart, cursor.valueLength);
  return `${key} ${version} ${seq} ${kind} ${expiresAt} ${value}`;
}

function randomMove(random: Prng, isValid: boolean, mayTurn: boolean): (cursor: EntryCursor) => void {
  const isBackward = mayTurn && random.chance(1, 25);
  if (isValid && !random.chance(1, 30)) return (cursor) => cursor[isBackward ? 'prev' : 'next']();
  if (random.chance(1, 3)) return (cursor) => cursor[isBackward ? 'last' : 'first']();
  const key = encodeKey(FAMILY_DEFAULT, keyAt(random.below(KEYS + 2)));
  return (cursor) => cursor[isBackward ? 'seekBefore' : 'seek'](key, 0, key.length);
}

const stateOf = (db: Db): ReadState => db.parts.state() as ReadState;

/**
 * Moves both kinds of cursors in step over random queries. Returns how many moves found a row, and how many found
 * corruption.
 */
export function expectSamePaths(opened: OpenedDb, random: Prng, queries: number): { rows: number; failures: number } {
  const { db } = opened;
  const found = { rows: 0, failures: 0 };
  for (let i = 0; i < queries; i++) {
    const query = randomQuery(random, opened);
    const mayTurn = random.chance(1, 4);
    const general = openVisible(stateOf(db), query);
    const flat = mayTurn ? new TurningCursor(stateOf(db), query) : openFlat(stateOf(db), query);
    for (let step = 0; step < 120; step++) {
      const move = randomMove(random, general.valid, mayTurn);
      // The flat cursor moves first, so that it meets blocks that are not cached yet.
      const actual = outcomeOf(flat, move);
      const expected = outcomeOf(general, move);
      if (actual !== expected) expect(actual, `query ${i}, step ${step}`).toBe(expected);
      if (general.valid) found.rows++;
      else if (expected !== 'end') found.failures++;
    }
    flat.close();
    general.close();
  }
  return found;
}

/** Returns the number of rows that were compared. */
export async function checkSoundDatabase(seed: number): Promise<number> {
  const random = new Prng(seed);
  const opened = await openRandom(random);
  const { rows, failures } = expectSamePaths(opened, random, 12);
  expect(failures).toBe(0);
  await opened.db.close();
  return rows;
}

/** Flips a bit in one data block after another. Returns the number of moves at which both cursors reported it. */
export async function checkCorruptDatabase(seed: number): Promise<number> {
  const random = new Prng(seed);
  // A cached block would hide the corruption from the cursor that comes second.
  const opened = await openRandom(random, 0);
  const tables = stateOf(opened.db).tree.tables();
  let failures = 0;
  for (let i = 0; i < 4 && tables.length > 0; i++) {
    const { reader } = oneOf(random, ...tables);
    const [offset, mask] = [random.below(reader.partBytes.data), 1 << random.below(8)];
    opened.env.fs.rot(reader.path, offset, mask);
    failures += expectSamePaths(opened, random, 3).failures;
    opened.env.fs.rot(reader.path, offset, mask);
  }
  await opened.db.close();
  return failures;
}
