/** DbRows. */

import { describe, expect, it, vi } from 'vitest';
import { openDb } from '../../../src/engine/db.js';
import type { StoredRow } from '../../../src/engine/read/row.js';
import { DbRows } from '../../../src/tools/row-store/db-rows.js';
import type { RowStore } from '../../../src/tools/row-store/row-store.js';
import { createDbEnv } from '../../engine/db-fixture.js';
import { LocalMachine } from '../../library/multi-process/local-machine.js';
import { rowStoreCases } from './row-store-cases.js';

describe('DbRows of a member', () => {
  rowStoreCases(async () => {
    const { db, env } = await new LocalMachine().open();
    return { store: new DbRows(db.engine), nowMs: () => env.clock.nowMs() };
  });
});

describe('DbRows', () => {
  rowStoreCases(async () => {
    const env = createDbEnv();
    return { store: new DbRows(await openDb(env, '/db')), nowMs: () => env.clock.nowMs() };
  });

  it('stops measuring among deleted rows when the signal aborts', async () => {
    await using db = await openDb(createDbEnv(), '/db');
    const keys = Array.from({ length: 5000 }, (_, i) => `k${i}`);
    await db.batch(keys.map((key) => ({ type: 'put', key, value: 'v' })));
    await db.batch(keys.map((key) => ({ type: 'del', key })));
    const controller = new AbortController();
    const measuring = new DbRows(db).measure({}, controller.signal);
    controller.abort(new Error('stopped'));
    await expect(measuring).rejects.toThrow('stopped');
  });

  it('reads the values and expiry times of many keys with one reader', async () => {
    const env = createDbEnv();
    const db = await openDb(env, '/db');
    const expiresAt = env.clock.nowMs() + 60_000;
    await db.put('a', 'expiring', { expiresAt });
    await db.put('c', 'permanent');
    const entryReader = vi.spyOn(db, 'entryReader');
    const keys = ['a', 'b', 'c'].map((key) => Buffer.from(key));
    const rows = await new DbRows(db).notes.rowsOf(keys, 'default');
    expect(rows.map((row) => row && [Buffer.from(row.value).toString(), row.expiresAt])).toEqual([
      ['expiring', expiresAt],
      undefined,
      ['permanent', 0],
    ]);
    expect(entryReader).toHaveBeenCalledOnce();
    await db.close();
  });

  it('gives the rows before one that cannot be read', async () => {
    const env = createDbEnv();
    const db = await openDb(env, '/db', { valueThreshold: 100, compression: 'none' });
    await db.put('a', 'sound');
    await db.put('b', 'x'.repeat(5000));
    await db.close();
    for (const bucket of env.fs.list('/db/vlog')) {
      for (const name of env.fs.list(`/db/vlog/${bucket}`)) {
        const file = env.fs.open(`/db/vlog/${bucket}/${name}`, 'update');
        if (file.size() > 5000) file.write(Uint8Array.of(1, 2, 3), 0, 3, 3000);
        file.close();
      }
    }
    const rows: RowStore = new DbRows(await openDb(env, '/db', { readOnly: true }));
    const seen: StoredRow[] = [];
    const reading = (async () => {
      for await (const page of rows.scan({})) seen.push(...page);
    })();
    await expect(reading).rejects.toMatchObject({ code: 'NOKV_CORRUPTION' });
    expect(seen.map(({ key }) => String(Buffer.from(key)))).toEqual(['a']);
    await rows.close();
  });
});
