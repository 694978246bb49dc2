/** A table that has lost both its headers is still decrypted, by the copy of the salt near its end. */

import { expect, it } from 'vitest';
import { openDb } from '../../../src/engine/db.js';
import { KEY } from '../../support/encryption.js';
import { overwrite } from '../../support/files.js';
import { createDbEnv, filesBelow, text } from '../db-fixture.js';

const ROWS = 2000;
const keyOf = (i: number): string => `row${String(i).padStart(5, '0')}`;

it.each([
  ['zeros', 0],
  ['garbage', 0x5a],
])('loses only the first block if its first 8 KiB are %s', async (_, byte) => {
  const env = createDbEnv();
  const db = await openDb(env, '/db', { ...KEY, compression: 'none' });
  await db.batch(Array.from({ length: ROWS }, (_, i) => ({ type: 'put', key: keyOf(i), value: `value ${i}` })));
  await db.flush();
  await db.close();
  const [table = ''] = filesBelow(env.fs, '/db').filter((path) => path.endsWith('.sst'));
  overwrite(env.fs, table, 0, new Uint8Array(8192).fill(byte));
  await using damaged = await openDb(env, '/db', { ...KEY, readOnly: true });
  expect(() => damaged.get(keyOf(0))).toThrow(expect.objectContaining({ code: 'NOKV_CORRUPTION' }) as Error);
  for (let i = 400; i < ROWS; i += 100) expect(text(damaged.get(keyOf(i)))).toBe(`value ${i}`);
});
