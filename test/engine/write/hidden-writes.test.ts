/** A write without a version takes effect or fails, whatever custom versions its key has. */

import { describe, expect, it } from 'vitest';
import type { BatchInput } from '../../../src/base/arguments/types.js';
import type { Db } from '../../../src/engine/db.js';
import { TableWriter } from '../../../src/engine/external/table-writer.js';
import { openDb as openApi } from '../../../src/library/embedded/open.js';
import type { Db as ApiDb } from '../../../src/library/types/embedded.js';
import { LocalMachine } from '../../library/multi-process/local-machine.js';
import { createDbEnv, type OpenedDb, openSim, reopen, rowsOf, text, WORKDIR } from '../db-fixture.js';

const HIDDEN = { code: 'NOKV_INVALID', outcome: 'none', details: { key: 'k' } };
const version = 2026;

const CUSTOM = {
  put: { type: 'put', key: 'k', value: 'custom', version },
  del: { type: 'del', key: 'k', version },
  deleteRange: { type: 'deleteRange', start: 'j', end: 'l', version },
} as const;
const PLAIN = {
  put: { type: 'put', key: 'k', value: 'plain' },
  del: { type: 'del', key: 'k' },
  deleteRange: { type: 'deleteRange', start: 'a', end: 'z' },
} as const;
const KINDS = ['put', 'del', 'deleteRange'] as const;

function writeTo(target: Pick<Db, 'put' | 'del' | 'deleteRange'> | TableWriter, plain: BatchInput) {
  if (plain.type === 'put') return target.put(plain.key, plain.value);
  return plain.type === 'deleteRange' ? target.deleteRange(plain.start, plain.end) : target.del(plain.key);
}

/** Each function writes the custom version, and returns the promise of the plain write. */
const ORDERS: Record<string, (opened: OpenedDb, custom: BatchInput, plain: BatchInput) => Promise<unknown>> = {
  'in the memtable': async ({ db }, custom, plain) => {
    await db.batch([custom]);
    return writeTo(db, plain);
  },
  'in a table': async ({ db }, custom, plain) => {
    await db.batch([custom]);
    await db.flush();
    return db.update((txn) => void writeTo(txn as never, plain));
  },
  'in the same group': ({ db }, custom, plain) => Promise.all([db.batch([custom]), writeTo(db, plain)]),
  'in the same batch': ({ db }, custom, plain) => db.batch([custom, plain]),
  'before an ingest': async ({ db, env }, custom, plain) => {
    await db.batch([custom]);
    const writer = new TableWriter(env, '/tables');
    void writeTo(writer, plain);
    return db.ingest((await writer.finish()).map(({ file }) => file));
  },
};

describe.each(Object.entries(ORDERS))('a custom version %s', (_, write) => {
  it.each(KINDS.flatMap((custom) => KINDS.map((plain) => [custom, plain] as const)))(
    'of a %s makes a plain %s fail only if it would have no effect',
    async (custom, plain) => {
      await using opened = await openSim();
      const writing = write(opened, CUSTOM[custom], PLAIN[plain]);
      if (custom === 'put' || plain === 'put') await expect(writing).rejects.toMatchObject(HIDDEN);
      else await writing;
      expect(rowsOf(opened.db.scan())).not.toContain('k=plain');
    },
  );
});

it('refuses the whole batch, also after a reopen, and accepts other keys and higher versions', async () => {
  const first = await openSim();
  await first.db.batch([CUSTOM.put]);
  await first.db.close();
  await using opened = await reopen(first);
  const { db } = opened;
  await expect(db.batch([{ type: 'put', key: 'a', value: '1' }, PLAIN.put])).rejects.toMatchObject(HIDDEN);
  await db.put('b', '2');
  await db.put('k', 'newer', { version: version + 1 });
  expect(rowsOf(db.scan())).toEqual(['b=2', 'k=newer']);
  await db.del('k', { version: version + 2 });
  await db.deleteRange('a', 'z');
  expect(rowsOf(db.scan())).toEqual([]);
});

it('names the key, and tells the caller of add what to do', async () => {
  const machine = new LocalMachine();
  const { db } = await machine.settled(machine.open());
  for (const [rows, name] of [
    [db, '"k"'],
    [db.collection('c'), '"k" of collection "c"'],
  ] as const) {
    await machine.settled(rows.put('k', '1', { version }));
    await expect(machine.settled(rows.add('k', 1))).rejects.toMatchObject({
      message: expect.stringContaining(`Cannot write key ${name}: `) as string,
      hint: expect.stringContaining('read the value and put the result') as string,
    });
  }
});

it('accepts a plain write whose sequence number is above the custom version', async () => {
  await using opened = await openSim();
  await opened.db.batch([CUSTOM.put, { type: 'put', key: 'low', value: 'custom', version: 1 }]);
  await opened.db.put('low', 'plain');
  expect(rowsOf(opened.db.scan())).toEqual(['k=custom', 'low=plain']);
});

it('refuses the write of a member, and no other write beside it', async () => {
  const machine = new LocalMachine();
  await machine.settled(machine.open());
  const { db } = await machine.settled(machine.open());
  await machine.settled(db.batch([CUSTOM.put]));
  const writes = [db.put('a', '1'), db.put('k', 'plain'), db.clear(), db.put('z', '2')];
  const results = await machine.settled(Promise.allSettled(writes));
  expect(results).toMatchObject([
    { status: 'fulfilled' },
    { reason: HIDDEN },
    { reason: HIDDEN },
    { status: 'fulfilled' },
  ]);
  expect(rowsOf(db.scan())).toEqual(['a=1', 'k=custom', 'z=2']);
});

describe.each(['one process', 'a member'])('beside the writes of a defined collection in %s', (form) => {
  it.each(['earlier', 'in the same turn'])('refuses only the write that a version from %s hides', async (when) => {
    const machine = new LocalMachine();
    const opening = form === 'a member' ? machine.open().then(({ db }) => db) : openApi(createDbEnv(), WORKDIR);
    const db = (await machine.settled<unknown>(opening)) as ApiDb;
    const users = await machine.settled(db.define('users'));
    await machine.settled(Promise.all([users.put('first', 0), db.put('first', '0')]));
    const custom = (): Promise<void> => db.put('k', 'custom', { version });
    if (when === 'earlier') await machine.settled(custom());
    const writes = [users.put('ada', 1), when === 'earlier' ? db.put('a', '1') : custom()];
    writes.push(db.put('k', 'plain'), db.del('k'), db.put('z', '2'), users.put('bob', 2));
    const results = await machine.settled(Promise.allSettled(writes));
    const [stored, hidden] = [{ status: 'fulfilled' }, { reason: HIDDEN }];
    expect(results).toMatchObject([stored, stored, hidden, hidden, stored, stored]);
    expect([users.get('ada'), users.get('bob'), text(db.get('k')), text(db.get('z'))]).toEqual([1, 2, 'custom', '2']);
  });
});
