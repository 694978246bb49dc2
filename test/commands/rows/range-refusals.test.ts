/** The commands refuse a key range that is almost certainly a mistake. */

import { join } from 'node:path';
import { expect, it } from 'vitest';
import Count from '../../../src/commands/count.js';
import Del from '../../../src/commands/del.js';
import Export from '../../../src/commands/export.js';
import Largest from '../../../src/commands/largest.js';
import Scan from '../../../src/commands/scan.js';
import SstExport from '../../../src/commands/sst/export.js';
import { commandTarget } from '../support/command-target.js';
import { runInProcess } from '../support/in-process.js';

const INVERTED = { status: 2, stderr: expect.stringContaining('--from sorts after --to') as string };

it('refuses an inverted range, in the order of the stored keys', async () => {
  const { home, target, program } = await commandTarget('a workdir');
  await program(async (db) => {
    await (await db.define<number, string>('tickets', { keyEncoding: 'ordered', valueEncoding: 'json' })).put(10, 'x');
  });
  const argsOf = (line: string): string[] => [...line.split(' '), ...target];
  for (const command of [Export, Scan, Count]) {
    const run = (line: string) => runInProcess(command, argsOf(line));
    expect(await run('--from z --to a')).toMatchObject(INVERTED);
    expect(await run('--from a --to a')).toMatchObject({ status: 0 });
    expect(await run('--collection tickets --from 11 --to 9')).toMatchObject(INVERTED);
    expect(await run('--collection tickets --from 9 --to 11')).toMatchObject({ status: 0 });
  }
  const inverted = argsOf('--from z --to a');
  expect(await runInProcess(Export, [...inverted, '--skip-damaged'])).toMatchObject(INVERTED);
  expect(await runInProcess(Largest, inverted)).toMatchObject(INVERTED);
  expect(await runInProcess(SstExport, [...inverted, '--out', join(home, 'tables')])).toMatchObject(INVERTED);
});

it('does not advise del to omit an empty --prefix', async () => {
  const { target } = await commandTarget('a workdir');
  const { status, stderr } = await runInProcess(Del, ['--prefix', '', ...target]);
  expect([status, stderr]).toEqual([2, expect.stringContaining('Nothing was deleted')]);
  expect(stderr).not.toContain('omit');
});
