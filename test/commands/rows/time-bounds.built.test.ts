/** Times as the bounds of `nokv index get` and of the shell, on rows that store their times as text. */

import { join } from 'node:path';
import { expect, it } from 'vitest';
import { open } from '../../../src/index.js';
import { suiteDirectory } from '../../env/temp-directory.js';
import { NokvProcess } from '../support/nokv-process.js';
import { nokvAsync, outputOf } from '../support/spawn.js';

const workdir = join(suiteDirectory(), 'data');
const db = await open(workdir);
for (const [name, valueEncoding, form] of [
  ['utc', 'json', '2026-01-31THH:00:00.000Z'],
  ['packed', 'msgpack', '2026-01-31THH:00:00Z'],
  ['east', 'json', '2026-01-31THH:00:00+02:00'],
] as const) {
  const events = await db.define<string, { at: string }>(name, { valueEncoding });
  await events.index('byTime', { fields: ['at'] });
  for (const hour of ['10', '14', '16']) await events.put(`h${hour}`, { at: form.replace('HH', hour) });
}
await db.close();

const get = (collection: string, ...bounds: string[]) =>
  nokvAsync(['index', 'get', 'byTime', '--keys-only', '--collection', collection, '--workdir', workdir, ...bounds]);

it.for([
  ['utc', '2026-01-31 14:00Z', '2026-01-31T17:00+01:00'],
  ['packed', '2026-01-31T09:00-05:00', '2026-01-31 16:00Z'],
  ['east', '2026-01-31 14:00+02:00', '2026-01-31T16:00+02:00'],
] as const)('reads the bounds in %s as times', async ([collection, from, to]) => {
  expect(outputOf(await get(collection, '--from', from, '--to', to)).match(/h\d+/g)).toEqual(['h14']);
});

it('refuses a time in another zone than the stored local times, and takes quoted text as it is', async () => {
  const [refused, quoted] = await Promise.all([
    get('east', '--from', '2026-01-31 14:00Z'),
    get('utc', '--from', '"2026-01-31 14:00Z"'),
  ]);
  expect(refused.stderr).toContain('2026-01-31T10:00:00+02:00');
  expect(refused.status).not.toBe(0);
  expect(outputOf(quoted).match(/h\d+/g)).toHaveLength(3);
});

it('reads them as times in the shell', async () => {
  const shell = new NokvProcess(['shell', '--workdir', workdir], {}, { stdio: 'pipe' });
  const range = "--index byTime --from '2026-01-31 15:00+01:00'";
  shell.child.stdin?.end(`use utc\ncount ${range}\nscan ${range} --keys-only\n`);
  await shell.ended;
  expect(shell.stdout, shell.stderr).toMatch(/^2\n"h14"\n"h16"\n/m);
});
