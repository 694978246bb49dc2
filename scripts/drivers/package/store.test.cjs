/**
 * An application's test for Jest. The bytes and errors that it gets must be instances of the classes in Jest's sandbox.
 */
const { mkdtempSync, rmSync } = require('node:fs');
const { tmpdir } = require('node:os');
const { join } = require('node:path');
const { NokvError, open } = require('nokv');

test('writes, flushes, reads and refuses', async () => {
  const workdir = mkdtempSync(join(tmpdir(), 'nokv-jest-'));
  const db = await open(workdir, { memtableBytes: 1024 * 1024 });
  for (let i = 0; i < 3000; i++) await db.put(`row${i}`, 'x'.repeat(1000), { durability: 'os' });
  await db.put(new Uint8Array([1, 2]), Buffer.from('abc'));
  expect(db.get('row7')).toHaveLength(1000);
  expect(db.get('row7')).toBeInstanceOf(Uint8Array);
  expect([...db.scan({ prefix: 'row1', limit: 2 })]).toHaveLength(2);
  await db.close();
  await expect(open(workdir, { unheardOf: 1 })).rejects.toBeInstanceOf(NokvError);
  rmSync(workdir, { recursive: true });
});
