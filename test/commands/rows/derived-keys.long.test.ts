/** The data commands on collections whose keys come from fields. */

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import Del from '../../../src/commands/del.js';
import Export from '../../../src/commands/export.js';
import Get from '../../../src/commands/get.js';
import Import from '../../../src/commands/import.js';
import Put from '../../../src/commands/put.js';
import type { DefinedRows } from '../../../src/library/indexes/defined-rows.js';
import { STORED } from '../../conformance/forms.js';
import { commandTarget, type Shape } from '../support/command-target.js';
import { runInProcess, type Runnable } from '../support/in-process.js';

it.each<Shape>(['a workdir', 'a cluster'])('derive and check keys on %s', async (shape) => {
  const { home, target, program } = await commandTarget(shape);
  const run = (command: Runnable, line: string) => runInProcess(command, [...line.split(' '), ...target]);
  const importing = (name: string, text: string, flags: string) => {
    writeFileSync(join(home, name), text);
    return run(Import, `${join(home, name)} --collection ${flags}`);
  };
  const keysOf = (name: string): Promise<unknown[]> =>
    program(async (db) => (await (await db.define(name)).scan().toArray()).map(({ key }) => key));
  const [done, refused] = [
    { status: 0 },
    (text: string) => ({ status: 2, stderr: expect.stringContaining(text) as string }),
  ];
  await program(async (db) => {
    for (const name of ['rooms', 'copy']) await db.define(name, { key: ['tenant', 'id'] });
    await db.define('nested', { key: ['owner.id'] });
    await db.define('pairs', { key: 'key' });
    await db.define('days', { key: ['day'], valueEncoding: 'json' });
  });

  expect(await run(Put, '["a",1] {"tenant":"b","id":1} --collection rooms')).toMatchObject(
    refused('"tenant" does not'),
  );
  expect(await importing('1.jsonl', '{"id":1,"tenant":"a","n":1}\n', 'rooms')).toMatchObject(done);
  expect(await importing('2.csv', 'id,tenant,n\n2,a,2\n', 'rooms')).toMatchObject(done);
  expect(await importing('3.csv', 'id,tenant,n\n2,a,3\n', 'rooms --merge')).toMatchObject(done);
  expect(await importing('4.jsonl', '{"tenant":"a"}\n', 'rooms')).toMatchObject(refused('no field "id"'));
  for (const flags of ['', ' --merge', ' --key-column n', ' --columns tenant,n']) {
    const result = await importing('no-id.csv', 'tenant,n\na,Z\n', `rooms${flags}`);
    expect(result).toMatchObject(refused('no column "id", from which the collection takes its keys'));
    expect(result.stderr).not.toContain('with --key-column');
  }
  const lines = [4, 5].map((id) => `{"key":["a",${id}],"value":{"tenant":"a","id":5,"n":1}}\n`).join('');
  for (const flags of ['rooms --dry-run', 'rooms']) {
    expect(await importing('5.jsonl', lines, flags)).toMatchObject(refused('line 1'));
  }
  expect(await importing('6.jsonl', lines, 'rooms --skip-bad')).toMatchObject(done);
  expect(await run(Export, `--collection rooms --out ${join(home, 'out.jsonl')}`)).toMatchObject(done);
  expect(await run(Import, `${join(home, 'out.jsonl')} --collection copy`)).toMatchObject(done);
  expect(await keysOf('copy')).toEqual([1, 2, 5].map((id) => ['a', id]));

  expect(await importing('7.jsonl', '{"owner":{"id":7}}\n', 'nested')).toMatchObject(done);
  const pairs = '{"key":"a","value":1}\n{"key":"b","value":{"key":"b","value":2}}\n';
  expect(await importing('8.jsonl', pairs, 'pairs')).toMatchObject(done);
  expect(await importing('9.csv', 'day\n2030-01-31\n', 'days --column-type day=date')).toMatchObject(done);
  expect([await keysOf('nested'), await keysOf('pairs'), await keysOf('days')]).toEqual([
    [[7]],
    ['a', 'b'],
    [['2030-01-31T00:00:00.000Z']],
  ]);
});

it('read and delete a row whose key has a shape that the library refuses', async () => {
  const { target, program } = await commandTarget('a workdir');
  const run = (command: Runnable) => runInProcess(command, ['stray', '--collection', 'rooms', ...target]);
  await program(async (db) => {
    const { format } = ((await db.define('rooms', { key: ['tenant', 'id'] })) as unknown as DefinedRows).keys;
    await db.put(format.pooledKeyOf('stray'), Buffer.from(format.valueOf({ id: 7 }, 'stray')), STORED);
  });
  expect(await run(Get)).toMatchObject({ status: 0, stdout: expect.stringContaining('7') as string });
  expect(await run(Del)).toMatchObject({ status: 0 });
  expect(await program(async (db) => (await db.define('rooms')).count())).toBe(0);
});
