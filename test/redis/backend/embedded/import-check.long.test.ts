import { expect, it } from 'vitest';
import type { Db } from '../../../../src/engine/db.js';
import { encodeRow } from '../../../../src/tools/json-lines/row-line.js';
import { DbRows } from '../../../../src/tools/row-store/db-rows.js';
import { importChecked } from '../../../tools/import/import-rows.js';
import { run } from '../../keyspace/keyspace-fixture.js';
import { ScriptFixture } from '../../scripting/script-fixture.js';
import { serve, serveAgain } from './backend-fixture.js';

const importInto = (db: Db, lines: readonly string[]) =>
  importChecked(new DbRows(db), [lines.join('\n')], { batchBytes: 1000 });

it('an export goes into another database, and replaces the collections that it came from', async () => {
  const [first, second] = [await serve(), await serve()];
  await run(first.backend, 0, 'SADD', 's', ...Array.from({ length: 200 }, (_, i) => `m${i}`));
  const lines = Array.from(first.db.scan(), encodeRow);
  await run(first.backend, 0, 'SADD', 's', 'later');
  for (const target of [first, second]) {
    await importInto(target.db, lines);
    const { backend } = await serveAgain(target);
    expect(await run(backend, 0, 'SMISMEMBER', 's', 'm199', 'later')).toBe('array 1 0');
  }
});

it('an export keeps function libraries, and does not replace other ones', async () => {
  const [first, second, third] = [await serve(), await serve(), await serve()];
  for (const [i, { env, backend }] of [first, second].entries()) {
    const code = `#!lua name=l${i}\nredis.register_function('f', function() return ${i} end)`;
    await new ScriptFixture(env, backend).ask('FUNCTION', 'LOAD', code);
  }
  const lines = Array.from(second.db.scan(), encodeRow);
  await expect(importInto(first.db, lines)).rejects.toThrow('other libraries');
  for (let i = 0; i < 2; i++) await importInto(third.db, lines);
  const { env, backend } = await serveAgain(third);
  expect(await new ScriptFixture(env, backend).ask('FCALL', 'f', '0')).toBe('1');
});

it.each([
  ['a hash with expiring fields', ['HSET h a 1', 'HEXPIRE h 100 FIELDS 1 a'], 'HLEN h', '1'],
  ['a chunked string', ['SETBIT h 9000000 1'], 'BITPOS h 1', '9000000'],
  ['a chunked string of zeros', ['SETBIT h 8000000 0'], 'STRLEN h', '1000001'],
])('%s survives an export and an import', async (_, writes, read, reply) => {
  const [source, target] = [await serve(), await serve()];
  for (const line of writes) await run(source.backend, 0, ...line.split(' '));
  const lines = Array.from(source.db.scan(), encodeRow);
  await importInto(target.db, lines);
  expect(await run((await serveAgain(target)).backend, 0, ...read.split(' '))).toBe(reply);
});
