/** A scan skips the dead keys that an earlier scan has passed, but no row that has appeared among them since. */

import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { IoError } from '../../../src/base/errors.js';
import { type Db, openDb } from '../../../src/engine/db.js';
import { encodeKey, FAMILY_DEFAULT } from '../../../src/engine/key.js';
import { MemtableCursor } from '../../../src/engine/memtable/memtable-cursor.js';
import { DeadRangeList, LIST_BYTES_MAX } from '../../../src/engine/read-state/dead-range-list.js';
import { DeadRanges } from '../../../src/engine/read-state/dead-ranges.js';
import { DeadKeys } from '../../../src/engine/read/dead-keys.js';
import { hasNewerEntry } from '../../../src/engine/read/newer-entries.js';
import type { ScanOptions } from '../../../src/engine/requests.js';
import { attachWith } from '../../../src/engine/threads/reader.js';
import type { SimEnvOptions } from '../../../src/tools/sim/env/sim-env.js';
import { createDbEnv, openSim, text, TINY, WORKDIR } from '../db-fixture.js';
import { ThreadHub, WRITER } from '../threads/thread-hub.js';

const keysOf = (prefix: string, length = 200): string[] => Array.from({ length }, (_, i) => `${prefix}${1000 + i}`);
const KEYS = keysOf('k');
/** The steps at both ends of a known range. */
const FEW = 12;

const putAll = (db: Db, keys: string[], options = {}) =>
  db.batch(keys.map((key) => ({ type: 'put', key, value: '1', ...options })));
const deleteAll = (db: Db, keys: string[]) => db.batch(keys.map((key) => ({ type: 'del', key })));

describe.each([false, true])('a scan (reverse: %s)', (reverse) => {
  async function open(memtableBytes = 64 * 1024, envOptions?: SimEnvOptions) {
    const [env, hub] = [createDbEnv(1, undefined, envOptions), new ThreadHub()];
    const db = await openDb({ ...env, threads: hub.thread(WRITER) }, WORKDIR, {
      ...TINY,
      memtableBytes,
      autoCompaction: false,
    });
    const passed = vi.spyOn(DeadKeys.prototype, 'pass');
    onTestFinished(() => {
      passed.mockRestore();
      return db.close().catch(() => undefined);
    });
    /** Expects these keys, and returns the number of dead keys that the scan has stepped over. */
    const scan = (expected: string[], options: ScanOptions = {}, source: Pick<Db, 'scan'> = db): number => {
      passed.mockClear();
      expect(Array.from(source.scan({ reverse, ...options }), ({ key }) => text(key)).sort()).toEqual(expected);
      return passed.mock.calls.length;
    };
    return { db, env, hub, scan };
  }

  it('steps over deleted keys once, also if they are flushed or a row appears among them', async () => {
    const { db, scan } = await open();
    await putAll(db, ['a', ...KEYS, 'z']);
    await db.flush();
    await deleteAll(db, KEYS);
    expect(scan(['a', 'z'])).toBe(KEYS.length);
    expect(scan(['a', 'z'])).toBeLessThan(FEW);
    expect(scan([], { gte: 'k1050', lt: 'k1150' })).toBeLessThan(FEW);
    await db.put('k1100', '2');
    await db.flush();
    expect(scan(['a', 'k1100', 'z'])).toBeLessThan(2 * FEW);
  });

  it('steps over expired rows once, and finds them again if the clock is set back', async () => {
    const { db, env, scan } = await open();
    await putAll(db, KEYS, { ttlMs: 10 });
    env.clock.jumpWall(10);
    scan([]);
    expect(scan([])).toBeLessThan(FEW);
    env.clock.jumpWall(-1);
    scan(KEYS);
  });

  it('learns at an old snapshot, without hiding later or earlier rows', async () => {
    const { db, scan } = await open();
    await putAll(db, KEYS);
    using before = db.snapshot();
    await deleteAll(db, KEYS);
    using snapshot = db.snapshot();
    await db.put('k1100', '2');
    scan([], { snapshot });
    expect(scan(['k1100'])).toBeLessThan(2 * FEW);
    scan(KEYS, { snapshot: before });
    scan(KEYS, { version: before.seq });
  });

  it('does not hide from a snapshot the rows that it has skipped under a later clear', async () => {
    const { db, scan } = await open();
    await deleteAll(db, KEYS);
    await db.put('k1100', '2');
    using snapshot = db.snapshot();
    await db.deleteRange('k1010', 'k1170');
    scan([]);
    scan(['k1100'], { snapshot });
  });

  it('does not hide a row that was written while it was open', async () => {
    const { db, env, scan } = await open();
    await putAll(db, KEYS, { ttlMs: 10 });
    await putAll(db, ['a', 'z']);
    await db.flush();
    env.clock.jumpWall(10);
    const rows = db.scan({ reverse })[Symbol.iterator]();
    rows.next();
    await db.put('k1100', '2');
    rows.next();
    expect(scan(['a', 'k1100', 'z'])).toBeLessThan(2 * FEW);
  });

  it('finds a row that the journal no longer lists', async () => {
    const { db, scan } = await open();
    await deleteAll(db, KEYS);
    scan([]);
    await putAll(db, ['k1100', ...keysOf('m', 512)]);
    scan(['k1100'], { lt: 'l' });
  });

  it('keeps skipping after a failed write', async () => {
    const { db, env, scan } = await open();
    await deleteAll(db, KEYS);
    scan([]);
    env.fs.onOperation = ({ op, path }, when) => {
      if (op === 'write' && when === 'before') throw new IoError({ op, path, errno: 'ENOSPC' });
    };
    await expect(db.put('k1100', '2')).rejects.toThrow();
    env.fs.onOperation = undefined;
    expect(scan([])).toBeLessThan(FEW);
  });

  it('agrees with get after background jobs, which may drop a delete above a custom version', async () => {
    let isHeld = true;
    const { db, env, scan } = await open(undefined, {
      policy: { pause: () => (isHeld ? 'manual' : 'microtask'), steps: () => Infinity },
    });
    await db.put('a', '1');
    await deleteAll(db, KEYS);
    const flushed = db.flush();
    while (db.parts.state()!.sealed.length === 0) await env.clock.nextTurn();
    await db.put('k1100', '2', { version: 1 });
    scan(['a']);
    isHeld = false;
    env.executor.advance('flush', Infinity);
    await flushed;
    scan(['a', 'k1100'].filter((key) => db.has(key)));
    await db.compact();
    scan(['a', 'k1100'].filter((key) => db.has(key)));
  });

  it('keeps the ranges of each database, reader thread and read-only handle apart', async () => {
    const { db, env, hub, scan } = await open();
    await using other = await openSim(TINY);
    await putAll(other.db, KEYS);
    await deleteAll(db, KEYS);
    using reader = attachWith({ ...env, threads: hub.thread(2) }, db.handle, { cacheBytes: 0 });
    await using follower = await openDb(createDbEnv(2, env.fs), WORKDIR, {
      ...TINY,
      readOnly: true,
    });
    for (const source of [db, reader, follower]) scan([], {}, source);
    scan(KEYS, {}, other.db);
    await db.put('k1100', '2');
    expect(scan([], {}, follower)).toBeLessThan(FEW);
    follower.refresh();
    for (const source of [db, reader, follower]) expect(scan(['k1100'], {}, source)).toBeLessThan(2 * FEW);
  });

  it('reads the head of a queue in a few steps, also at a snapshot that lags behind', async () => {
    const { db, scan } = await open();
    const jobs = reverse ? [...KEYS].reverse() : KEYS;
    await putAll(db, jobs);
    await deleteAll(db, jobs.slice(0, 70));
    scan([jobs[70]!], { limit: 1 });
    for (let i = 70; i + 10 < jobs.length; i += 10) {
      using snapshot = db.snapshot();
      await deleteAll(db, jobs.slice(i, i + 10));
      expect(scan([jobs[i + 10]!], { limit: 1 })).toBeLessThan(2 * FEW);
      expect(scan([jobs[i]!], { limit: 1, snapshot })).toBeLessThan(2 * FEW);
    }
  });

  it('keeps skipping a long range while rows appear at one of its ends', async () => {
    const { db, scan } = await open();
    await deleteAll(db, KEYS);
    scan([]);
    for (const key of (reverse ? KEYS : [...KEYS].reverse()).slice(0, 30)) {
      await db.put(key, '1');
      expect(scan([key], { limit: 1 })).toBeLessThan(FEW);
    }
  });

  it('gives up a range that is filled again, but keeps the others', async () => {
    const { db, scan } = await open(1 << 20);
    const refilled = keysOf('m', 1000);
    await deleteAll(db, [...KEYS, ...refilled]);
    for (const prefix of ['k', 'm']) scan([], { prefix });
    await putAll(db, refilled);
    const cuts = vi.spyOn(DeadRangeList.prototype, 'remove');
    onTestFinished(() => cuts.mockRestore());
    expect(scan([], { prefix: 'k' })).toBeLessThan(FEW);
    expect(cuts.mock.calls.length).toBeLessThan(refilled.length / 2);
    await deleteAll(db, refilled.splice(500, 20));
    scan(refilled, { prefix: 'm' });
  });

  it('steps over short runs, because a seek would cost more', async () => {
    const { db, scan } = await open();
    const live = KEYS.filter((_, i) => i % 40 === 0);
    await deleteAll(db, KEYS);
    await putAll(db, live);
    scan(live);
    expect(scan(live)).toBe(KEYS.length - live.length);
  });

  it('remembers a hundred queues', async () => {
    const { db, scan } = await open(1 << 20);
    const queues = keysOf('q', 100);
    await deleteAll(
      db,
      queues.flatMap((prefix) => keysOf(prefix, 70)),
    );
    for (const prefix of queues) scan([], { prefix });
    for (const prefix of queues) expect(scan([], { prefix })).toBeLessThan(FEW);
  });
});

it('the search for newer entries skips the dead ranges that are old enough', async () => {
  await using opened = await openSim(TINY);
  const { db } = opened;
  await deleteAll(db, KEYS);
  expect([...db.scan()]).toEqual([]);
  const hasNewer = (since: number): boolean =>
    hasNewerEntry(db.parts.state()!, encodeKey(FAMILY_DEFAULT, 'k'), encodeKey(FAMILY_DEFAULT, 'k1150'), since);
  const seq = db.parts.visibleSeq();
  expect(hasNewer(seq - 100)).toBe(true);
  await db.put('z', '1');
  const seeks = vi.spyOn(MemtableCursor.prototype, 'seek');
  onTestFinished(() => seeks.mockRestore());
  expect(hasNewer(seq)).toBe(false);
  expect(seeks.mock.calls.length).toBeGreaterThan(1);
  await db.del('k1100');
  expect(hasNewer(seq)).toBe(true);
});

it('a read state does not inherit the ranges of a table that is gone', async () => {
  await using opened = await openSim({ ...TINY, autoCompaction: false });
  const { db } = opened;
  await deleteAll(db, KEYS);
  const emptyTree = db.parts.state()!.tree;
  await db.flush();
  await db.put('k1100', '2', { version: 1 });
  expect([...db.scan()]).toEqual([]);
  const { active, tree, deadRanges } = db.parts.state()!;
  const key = encodeKey(FAMILY_DEFAULT, 'k1100');
  const reader = { seqMax: Infinity, versionMax: Infinity, nowMs: Infinity };
  const isKnown = [tree, emptyTree].map(
    (next) => new DeadRanges([active.memtable], next, deadRanges).find(key, 0, key.length, reader) !== undefined,
  );
  expect(isKnown).toEqual([true, false]);
});

it('a full list keeps the ranges with the most dead keys', () => {
  const list = new DeadRangeList();
  const boundOf = (text: string): Uint8Array => Buffer.from(text.padEnd(30_000));
  for (const key of KEYS) {
    const keys = key === 'k1003' ? 1000 : 20;
    list.add({
      lower: boundOf(key),
      upper: boundOf(`${key}~`),
      seq: 0,
      firstSeq: 0,
      version: 0,
      nowMs: 0,
      keys,
    });
    expect(list.bytes).toBeLessThanOrEqual(LIST_BYTES_MAX);
  }
  expect(list.at(list.indexOf(Buffer.from('k1003a'), 0, 6))?.keys).toBe(1000);
});
