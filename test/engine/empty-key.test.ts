/** The empty key is a key like any other, in every part that has keys; test/conformance has the plain calls. */

import { describe, expect, it } from 'vitest';
import { openDb } from '../../src/engine/db.js';
import { TableWriter } from '../../src/engine/external/table-writer.js';
import { checkWorkdir } from '../../src/engine/inspect/check-workdir.js';
import { attachWith } from '../../src/engine/threads/reader.js';
import { createDbEnv, killAndReopen, openSim, rowsOf, text, WORKDIR } from './db-fixture.js';
import { ThreadHub, WRITER } from './threads/thread-hub.js';

describe('the empty key', () => {
  it('works as an inclusive or exclusive bound', async () => {
    const { db } = await openSim();
    for (const key of ['', '\0', 'a']) await db.put(key, 'v');
    for (const move of [undefined, 'flush', 'compact'] as const) {
      if (move !== undefined) await db[move]();
      const keys = (options: object): (string | undefined)[] => Array.from(db.scan(options), ({ key }) => text(key));
      expect(keys({ gte: '' })).toEqual(['', '\0', 'a']);
      expect(keys({ gt: '' })).toEqual(['\0', 'a']);
      expect(keys({ lte: '' })).toEqual(['']);
      expect(keys({ lt: '' })).toEqual([]);
      expect(keys({ prefix: '' })).toEqual(['', '\0', 'a']);
      expect(keys({ gte: '', lte: '' })).toEqual(['']);
      expect(keys({ lte: '\0', reverse: true })).toEqual(['\0', '']);
    }
    await db.deleteRange('', 'a');
    expect(rowsOf(db.scan())).toEqual(['a=v']);
    await expect(db.deleteRange('a', '')).rejects.toThrow(RangeError);
    await expect(db.deleteRange('', '')).rejects.toThrow(RangeError);
    expect(rowsOf(db.scan())).toEqual(['a=v']);
    await db.close();
  });

  it('has conditions, versions, snapshots and transactions', async () => {
    const opened = await openSim({ valueThreshold: 64, memtable: 'skiplist' });
    const { db } = opened;
    await db.put('', 'one', { ifAbsent: true });
    await expect(db.put('', 'two', { ifAbsent: true })).rejects.toThrow('expected value');
    const snapshot = db.snapshot();
    await db.put('', 'L'.repeat(100), { ifValue: 'one' });
    expect(text(db.get('', { snapshot }))).toBe('one');
    expect(Array.from(db.versions(''), ({ value }) => value?.length)).toEqual([100, 3]);
    snapshot.close();
    const transaction = db.begin({ isolation: 'serializable' });
    expect(transaction.has('')).toBe(true);
    transaction.del('');
    expect(transaction.get('')).toBeUndefined();
    await db.put('', 'L'.repeat(99));
    await expect(transaction.commit()).rejects.toThrow();
    await using again = await killAndReopen(opened, { valueThreshold: 64 });
    expect(again.db.get('')).toHaveLength(99);
  });

  it('is read by other threads', async () => {
    const env = createDbEnv();
    const hub = new ThreadHub();
    await using db = await openDb({ ...env, threads: hub.thread(WRITER) }, WORKDIR);
    await db.put('', 'before');
    const reader = attachWith({ ...env, threads: hub.thread(2) }, db.handle);
    expect(text(reader.get(''))).toBe('before');
    await db.put('', 'after');
    expect(text(reader.get(''))).toBe('after');
    expect(rowsOf(reader.scan({ lte: '' }))).toEqual(['=after']);
    reader.close();
  });

  it('survives an export and an ingest, and passes a workdir check', async () => {
    const { db, env } = await openSim();
    await db.put('', 'exported');
    await db.put('b', 'exported');
    const out = await db.exportTables({}, '/out');
    expect(out.map(({ first, last }) => [text(first), text(last)])).toEqual([['', 'b']]);
    const writer = new TableWriter(env, '/in');
    writer.deleteRange('', 'b');
    writer.put('', 'ingested');
    writer.put('a', 'ingested');
    await db.ingest((await writer.finish()).map(({ file }) => file));
    expect(rowsOf(db.scan())).toEqual(['=ingested', 'a=ingested', 'b=exported']);
    await db.ingest(out.map(({ file }) => file));
    expect(rowsOf(db.scan())).toEqual(['=exported', 'a=ingested', 'b=exported']);
    await db.put('', 'L'.repeat(5000));
    await db.close();
    const report = await checkWorkdir(env, WORKDIR);
    expect(report.findings).toEqual([]);
  });
});
