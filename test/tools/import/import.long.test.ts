/** Tests importLines: resume positions, bad lines, and the state after any kind of interruption. */

import { describe, expect, it } from 'vitest';
import { SYSTEM_FAMILY } from '../../../src/base/arguments/families.js';
import { NokvError } from '../../../src/base/errors.js';
import { Prng } from '../../../src/base/prng.js';
import { openDb, type Db } from '../../../src/engine/db.js';
import { importLines, type ImportOptions } from '../../../src/tools/import/import.js';
import { encodeRow } from '../../../src/tools/json-lines/row-line.js';
import { DbRows } from '../../../src/tools/row-store/db-rows.js';
import { LOSE_UNSYNCED } from '../../../src/tools/sim/env/mem-crash.js';
import type { SimEnv } from '../../../src/tools/sim/env/sim-env.js';
import { createDbEnv } from '../../engine/db-fixture.js';
import { seeds } from '../../support/depth.js';
import { rejectionOf } from '../../support/outcomes.js';

const OPTIONS: ImportOptions = {
  source: 'rows.jsonl',
  columnFamily: 'default',
  durability: 'os',
  isRestart: false,
  isSkippingBad: false,
  nowMs: () => 0,
  batchBytes: 256,
};

/** Returns rows with ascending keys. Every fifth key is written twice, and the later value wins. */
function sampleLines(count: number): string[] {
  const lines: string[] = [];
  for (let i = 0; i < count; i++) {
    const key = `key:${String(i).padStart(4, '0')}`;
    if (i % 5 === 0) lines.push(JSON.stringify({ key, value: 'to be replaced' }));
    lines.push(JSON.stringify({ key, value: `value ${i} ${'.'.repeat(i % 50)}` }));
  }
  return lines;
}

/** Returns what an export yields after these lines: the last line of each key. Requires ascending keys. */
const contentAfter = (lines: readonly string[]): string[] =>
  lines.filter((line, i) => line.slice(0, 17) !== lines[i + 1]?.slice(0, 17));

const textOf = (lines: readonly string[]): string => lines.map((line) => `${line}\n`).join('');

/** Yields the text in chunks of a fixed size, as a file does. */
async function* chunksOf(text: string, bytes = 700): AsyncGenerator<Uint8Array, void, void> {
  const all = Buffer.from(text);
  for (let at = 0; at < all.length; at += bytes) {
    await Promise.resolve();
    yield all.subarray(at, at + bytes);
  }
}

const contentOf = (db: Db): string[] => [...db.scan()].map(encodeRow);
/** Returns the distinct resume positions, and how many slots hold them. */
const slotsIn = (db: Db): string[] =>
  db
    .scan({ columnFamily: SYSTEM_FAMILY, prefix: 'import/' })
    .take(10)
    .map(({ value }) => String(value));
const positionsIn = (db: Db): number => new Set(slotsIn(db)).size;

describe('importLines', () => {
  it('writes every row, in batches, and leaves no position behind', async () => {
    await using db = await openDb(createDbEnv(1), '/db');
    const lines = sampleLines(100);
    const { from, to, batches } = await importLines(new DbRows(db), chunksOf(textOf(lines)), OPTIONS);
    expect(from.offset).toBe(0);
    expect(to).toMatchObject({ rows: 120, line: 120, bad: 0, offset: textOf(lines).length });
    expect(batches).toBeGreaterThan(10);
    expect(contentOf(db)).toEqual(contentAfter(lines));
    expect(positionsIn(db)).toBe(0);
  });

  it('accepts a last line without a line end, empty lines, carriage returns and a byte order mark', async () => {
    await using db = await openDb(createDbEnv(1), '/db');
    const text = '\uFEFF{"key":"a","value":"1"}\r\n\n{"key":"b","value":"2"}';
    const { to } = await importLines(new DbRows(db), chunksOf(text, 5), OPTIONS);
    expect(to).toMatchObject({ rows: 2, line: 3 });
    expect(contentOf(db)).toEqual(['{"key":"a","value":"1"}', '{"key":"b","value":"2"}']);
  });

  it('names the line of a row that the store refuses, or skips it', async () => {
    await using db = await openDb(createDbEnv(1), '/db');
    const store = Object.assign(new DbRows(db), { batchBytesMax: 100 });
    const lines = ['a', 'b', 'c'].map((key) =>
      encodeRow({ key: Buffer.from(key), value: Buffer.from('.'.repeat(key === 'b' ? 200 : 10)) }),
    );
    await expect(importLines(store, chunksOf(textOf(lines)), OPTIONS)).rejects.toThrow(
      'Cannot import line 2 of rows.jsonl: its 201 bytes exceed 100',
    );
    const again = { ...OPTIONS, isSkippingBad: true };
    const { to } = await importLines(store, chunksOf(textOf(lines)), again);
    expect(to).toMatchObject({ rows: 2, bad: 1 });
    expect(contentOf(db)).toEqual([lines[0], lines[2]]);
  });

  it('preserves expiry times, and counts the rows that have expired', async () => {
    const env = createDbEnv(1);
    await using db = await openDb(env, '/db');
    const nowMs = env.clock.nowMs();
    const lineOf = (key: string, expires_at: number): string => JSON.stringify({ key, value: 'v', expires_at });
    const lines = [lineOf('a', nowMs + 1000), lineOf('b', nowMs), lineOf('c', nowMs - 1000)];
    const options = { ...OPTIONS, nowMs: () => env.clock.nowMs() };
    const { to } = await importLines(new DbRows(db), chunksOf(textOf(lines)), options);
    expect(to).toMatchObject({ rows: 1, expired: 2, line: 3 });
    expect((await new DbRows(db).get(Buffer.from('a')))?.expiresAt).toBe(nowMs + 1000);
    expect(contentOf(db)).toEqual(['{"key":"a","value":"v"}']);
  });

  it('starts over in a store that cannot keep resume positions, and writes none there', async () => {
    await using db = await openDb(createDbEnv(1), '/db');
    const store = { batch: new DbRows(db).batch.bind(new DbRows(db)) };
    const lines = sampleLines(30);
    const cut = importLines(store, chunksOf(textOf([...lines, 'no row'])), OPTIONS);
    await expect(cut).rejects.toMatchObject({ code: 'NOKV_INVALID' });
    expect(positionsIn(db)).toBe(0);
    const { from } = await importLines(store, chunksOf(textOf(lines)), OPTIONS);
    expect(from.offset).toBe(0);
    expect(contentOf(db)).toEqual(contentAfter(lines));
  });

  it('resumes exactly after the stored rows, following a kill at any write', async () => {
    const lines = sampleLines(40);
    const text = textOf(lines);
    const env = createDbEnv(1);
    const killed: SimEnv['fs'][] = [];
    const db = await openDb(env, '/db');
    env.fs.onOperation = (operation, when) => {
      if (operation.op === 'write' && when === 'after') killed.push(env.fs.killClone());
    };
    await importLines(new DbRows(db), chunksOf(text), OPTIONS);
    env.fs.onOperation = undefined;
    await db.close();
    expect(killed.length).toBeGreaterThan(10);
    let continued = 0;
    for (const [i, disk] of killed.entries()) {
      await using again = await openDb(createDbEnv(99, disk), '/db');
      const before = contentOf(again);
      const { from, to } = await importLines(new DbRows(again), chunksOf(text), OPTIONS);
      if (from.offset > 0) {
        expect(before, `killed at write ${i}`).toEqual(contentAfter(lines.slice(0, from.line)));
        continued++;
      }
      expect(contentOf(again), `killed at write ${i}`).toEqual(contentAfter(lines));
      expect(to).toMatchObject({ rows: lines.length, line: lines.length, offset: text.length });
    }
    // The exceptions are a kill at the first write, which records the start, and at the last, which completes the
    // import.
    expect(continued).toBeGreaterThan(killed.length - 4);
  });

  it('begins with one position in the database, whatever was stored before', async () => {
    await using db = await openDb(createDbEnv(1), '/db');
    const bad = textOf([...sampleLines(60), 'no row']);
    const positions: number[] = [];
    const onStart = async (): Promise<void> => {
      positions.push(positionsIn(db));
      expect(slotsIn(db)).toHaveLength(4);
    };
    const cut = (options: Partial<ImportOptions>): Promise<unknown> =>
      importLines(new DbRows(db), chunksOf(bad), { ...OPTIONS, onStart, ...options }).catch(() => undefined);
    await cut({});
    expect(positionsIn(db)).toBeGreaterThan(1);
    await cut({});
    await cut({ isRestart: true });
    expect(positions).toEqual([1, 1, 1]);
  });

  it('loses no row when the power fails, in either durability', async () => {
    const lines = sampleLines(60);
    for (const durability of ['os', 'disk'] as const) {
      const env = createDbEnv(7);
      const db = await openDb(env, '/db');
      let lost: SimEnv['fs'] | undefined;
      const input = async function* (): AsyncGenerator<Uint8Array, void, void> {
        let count = 0;
        for await (const chunk of chunksOf(textOf(lines))) {
          if (count++ === 4) lost = env.fs.crashClone(LOSE_UNSYNCED);
          yield chunk;
        }
      };
      await importLines(new DbRows(db), input(), { ...OPTIONS, durability });
      await db.close();
      await using again = await openDb(createDbEnv(8, lost), '/db');
      const { from } = await importLines(new DbRows(again), chunksOf(textOf(lines)), OPTIONS);
      if (durability === 'disk') expect(from.rows).toBeGreaterThan(0);
      expect(contentOf(again)).toEqual(contentAfter(lines));
    }
  });

  it('skips no row if a batch fails and later ones succeed', async () => {
    const lines = sampleLines(60);
    for (let nth = 1; nth <= 12; nth++) {
      const env = createDbEnv(nth);
      // The memtable is so small that batches stall, and are in flight together.
      const db = await openDb(env, '/db', { memtableBytes: 64 * 1024 });
      // The header of a segment is written ahead of time, and its failure would fail no batch.
      const hasHeader = (path: string): boolean => path.endsWith('.wal') && env.fs.peek(path)?.length !== 0;
      const fault = env.fs.injectFault({ op: 'write', path: hasHeader, nth, errno: 'EIO' });
      const run = importLines(new DbRows(db), chunksOf(textOf(lines)), {
        ...OPTIONS,
        durability: 'disk',
      });
      const error = await rejectionOf(run);
      fault.cancel();
      if (fault.hits > 0) expect(error).toMatchObject({ code: 'NOKV_IO' });
      const killed = env.fs.killClone();
      await db.close();
      await using again = await openDb(createDbEnv(99, killed), '/db');
      await importLines(new DbRows(again), chunksOf(textOf(lines)), OPTIONS);
      expect(contentOf(again), `write ${nth} failed`).toEqual(contentAfter(lines));
    }
  });

  it('skips no row if one of the first batches fails and later ones succeed', async () => {
    const lines = Array.from({ length: 400 }, (_, i) =>
      JSON.stringify({ key: `key:${String(i).padStart(4, '0')}`, value: 'v'.repeat(1000) }),
    );
    const input = (): AsyncIterable<Uint8Array> => chunksOf(textOf(lines), 1024 * 1024);
    const options = { ...OPTIONS, batchBytes: 40 * 1024 };
    for (let nth = 1; nth <= 12; nth++) {
      const env = createDbEnv(nth);
      const limits = { memtableBytes: 64 * 1024, memtableCount: 2, valueThreshold: 1024 * 1024 };
      const db = await openDb(env, '/db', limits);
      // The first memtable is sealed and being flushed, so the batches stall together.
      await db.put('~x', 'x'.repeat(50_000));
      await db.put('~y', 'y'.repeat(50_000));
      let fault: { cancel(): void } | undefined;
      const onStart = async (): Promise<void> => {
        fault = env.fs.injectFault({ op: 'write', path: '.wal', nth, errno: 'ENOSPC' });
      };
      await importLines(new DbRows(db), input(), { ...options, onStart }).catch((error: unknown) =>
        expect(error).toMatchObject({ code: 'NOKV_NO_SPACE' }),
      );
      fault?.cancel();
      await db.close();
      await using again = await openDb(createDbEnv(99, env.fs), '/db');
      await importLines(new DbRows(again), input(), options);
      const content = [...again.scan({ prefix: 'key:' })].map(encodeRow);
      expect(content, `write ${nth} failed`).toEqual(lines);
    }
  });

  it('refuses to resume a source that changed before the resume position, until told to begin again', async () => {
    await using db = await openDb(createDbEnv(1), '/db');
    const lines = sampleLines(30);
    const broken = textOf([...lines, 'no row']);
    await expect(importLines(new DbRows(db), chunksOf(broken), OPTIONS)).rejects.toMatchObject({
      code: 'NOKV_INVALID',
    });
    const changed = broken.replace('value 3', 'value 4');
    await expect(importLines(new DbRows(db), chunksOf(changed), OPTIONS)).rejects.toMatchObject({
      code: 'NOKV_CONFLICT',
    });
    const shorter = textOf(lines.slice(0, 10));
    await expect(importLines(new DbRows(db), chunksOf(shorter), OPTIONS)).rejects.toMatchObject({
      code: 'NOKV_CONFLICT',
    });
    // A source with another name is a separate import.
    const other = await importLines(new DbRows(db), chunksOf(shorter), {
      ...OPTIONS,
      source: 'other',
    });
    expect(other.from.offset).toBe(0);
    const again = await importLines(new DbRows(db), chunksOf(shorter), {
      ...OPTIONS,
      isRestart: true,
    });
    expect(again.from.offset).toBe(0);
    expect(positionsIn(db)).toBe(0);
  });

  describe('after its target has changed', () => {
    const lines = sampleLines(40);

    /** Imports the first 30 lines, and stops at a bad one. */
    async function interrupted(source = lines, env = createDbEnv(1)) {
      const db = await openDb(env, '/db');
      const run = (some: readonly string[], more: Partial<ImportOptions> = {}) =>
        importLines(new DbRows(db), chunksOf(textOf(some)), { ...OPTIONS, ...more });
      await expect(run(source.with(30, 'bad'))).rejects.toThrow('line 31');
      return { db, run, [Symbol.asyncDispose]: () => db.close() };
    }

    it('reports the rows that are gone or replaced, and overwrites them only on a restart', async () => {
      await using target = await interrupted();
      const { db, run } = target;
      await db.deleteRange('key:0003', 'key:0006');
      await db.put('key:0020', 'the value from before the import');
      for (const isSkippingBad of [false, true]) {
        await expect(run(lines, { isSkippingBad })).rejects.toMatchObject({
          code: 'NOKV_CONFLICT',
          details: { line: 5, rows: 4 },
        });
      }
      expect(contentOf(db)).toHaveLength(37);
      expect(contentOf(db)).toContain('{"key":"key:0020","value":"the value from before the import"}');
      await run(lines, { isRestart: true });
      expect([contentOf(db), positionsIn(db)]).toEqual([contentAfter(lines), 0]);
    });

    it('accepts a value that a line beyond the checkpoint has written', async () => {
      const source = [...lines, '{"key":"key:0001","value":"last"}'];
      await using target = await interrupted(source);
      await target.db.put('key:0001', 'last');
      expect((await target.run(source)).from.line).toBe(30);
    });

    it('accepts that a row has expired, together with the earlier lines of its key', async () => {
      const env = createDbEnv(1);
      const expiring = { key: 'key:0001', value: 'brief', expires_at: env.clock.nowMs() + 1000 };
      const source = lines.with(10, JSON.stringify(expiring));
      await using target = await interrupted(source, env);
      await env.clock.run(1000);
      expect(target.db.has('key:0001')).toBe(false);
      expect((await target.run(source, { nowMs: () => env.clock.nowMs() })).from.line).toBe(30);
    });
  });

  it('stops at a bad line after writing every row before it, and resumes at the corrected line', async () => {
    await using db = await openDb(createDbEnv(1), '/db');
    const lines = sampleLines(30);
    const bad = [...lines.slice(0, 20), '{"key":5}', ...lines.slice(20)];
    await expect(importLines(new DbRows(db), chunksOf(textOf(bad)), OPTIONS)).rejects.toMatchObject({
      code: 'NOKV_INVALID',
      message: 'Cannot import line 21 of rows.jsonl: "key" is not a string',
      details: { line: 21, offset: textOf(lines.slice(0, 20)).length },
    });
    expect(contentOf(db)).toEqual(contentAfter(lines.slice(0, 20)));
    const { from } = await importLines(new DbRows(db), chunksOf(textOf(lines)), OPTIONS);
    expect(from).toMatchObject({ rows: 20, line: 20 });
    expect(contentOf(db)).toEqual(contentAfter(lines));
  });

  it('counts bad lines and continues if told to', async () => {
    await using db = await openDb(createDbEnv(1), '/db');
    const named: [number, string][] = [];
    const latin1 = Buffer.concat([
      Buffer.from('{"key":"a","value":"1"}\nnonsense\n{"key":"b","value":"'),
      Uint8Array.of(0xe9),
      Buffer.from('"}\n{"key":"c","value":"\uFFFD"}\n'),
    ]);
    const input = async function* (): AsyncGenerator<Uint8Array, void, void> {
      yield latin1;
    };
    const { to } = await importLines(new DbRows(db), input(), {
      ...OPTIONS,
      isSkippingBad: true,
      onBadLine: (line, problem) => named.push([line, problem]),
    });
    expect(to).toMatchObject({ rows: 2, bad: 2, line: 4 });
    expect(named).toEqual([
      [2, expect.stringMatching(/^it is not valid JSON/)],
      [3, expect.stringMatching(/^it is not valid UTF-8; give bytes as key_base64 and value_base64, .*--charset/)],
    ]);
    expect(contentOf(db)).toEqual(['{"key":"a","value":"1"}', '{"key":"c","value":"\uFFFD"}']);
  });

  it('stops on request, with all rows read so far in the database', async () => {
    await using db = await openDb(createDbEnv(1), '/db');
    const lines = sampleLines(60);
    const abort = new AbortController();
    const run = importLines(new DbRows(db), chunksOf(textOf(lines)), {
      ...OPTIONS,
      signal: abort.signal,
      onProgress: ({ line }) => {
        if (line > 20) abort.abort(new NokvError('NOKV_TIMEOUT', 'Cannot wait: enough'));
      },
    });
    await expect(run).rejects.toMatchObject({ code: 'NOKV_TIMEOUT' });
    const { from } = await importLines(new DbRows(db), chunksOf(textOf(lines)), OPTIONS);
    expect(from.line).toBeGreaterThan(20);
    expect(contentOf(db)).toEqual(contentAfter(lines));
  });

  it('hides resume positions from every column family that users can read', async () => {
    await using db = await openDb(createDbEnv(1), '/db');
    const bad = textOf([...sampleLines(10), 'no row']);
    await expect(importLines(new DbRows(db), chunksOf(bad), OPTIONS)).rejects.toThrow();
    expect(positionsIn(db)).toBeGreaterThan(0);
    for (const columnFamily of ['default', 'lock', 'write'] as const) {
      const keys = db
        .scan({ columnFamily })
        .take(1000)
        .map(({ key }) => String(key));
      expect(keys.filter((key) => key.startsWith('import'))).toEqual([]);
    }
  });
});

describe('encodeRow', () => {
  it('gives of a scan what was imported, sorted by key, byte for byte', async () => {
    for (const seed of seeds(1, 2)) {
      const random = new Prng(seed);
      await using db = await openDb(createDbEnv(seed), '/db');
      const byKey = new Map<string, string>();
      for (let i = 0; i < 500; i++) {
        const key = String.fromCodePoint(1 + (random.u32() % 0x3000), random.u32() % 300);
        const value = 'v'.repeat(random.u32() % 3000) + String.fromCodePoint(random.u32() % 128);
        byKey.set(key, JSON.stringify({ key, value }));
      }
      const { to } = await importLines(new DbRows(db), chunksOf(textOf([...byKey.values()]), 4096), {
        ...OPTIONS,
        batchBytes: 64 * 1024,
      });
      expect(to.rows).toBe(byKey.size);
      const keys = [...byKey.keys()].sort((a, b) => Buffer.compare(Buffer.from(a), Buffer.from(b)));
      expect(contentOf(db), `seed ${seed}`).toEqual(keys.map((key) => byKey.get(key)));
    }
  });
});
