/** `nokv export` refuses to write a file that lacks what the user expects in it. */

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import Export from '../../../src/commands/export.js';
import { commandTarget } from '../support/command-target.js';
import { runInProcess } from '../support/in-process.js';

async function shop() {
  const { home, target, program } = await commandTarget('a workdir');
  await program(async (db) => {
    await db.put('version', '3');
    await db.collection('orders').put('o1', '1');
    await db.collection('orders').collection('old').put('o0', '0');
    await db.define('users');
  });
  const run = (line: string) => runInProcess(Export, [...line.split(' '), ...target]);
  const refusal = async (line: string, status = 2, name = 'out.jsonl'): Promise<string> => {
    const out = join(home, name);
    const answer = await runInProcess(Export, [...line.split(' '), '--out', out, ...target]);
    expect([answer.status, existsSync(out)], line).toEqual([status, false]);
    return answer.stderr;
  };
  return { run, refusal };
}

it('leaves out collections only if the user has excluded them', async () => {
  const { run, refusal } = await shop();
  for (const line of ['--value-encoding json', '--value-encoding json --skip-damaged', '--collection orders']) {
    expect(await refusal(line)).toMatch(/orders > old[^]*--skip-collections/);
    expect((await run(`${line} --skip-collections --json`)).stdout).toContain('"rows":1,"omitted_collections":[');
  }
  expect(await refusal('--value-encoding json --limit 100')).toContain('--skip-collections');
  for (const part of ['--prefix v', '--limit 1 --skip-collections']) {
    expect((await run(`--value-encoding json ${part}`)).stdout).toBe('{"key":"version","value":3}\n');
  }
});

it('refuses an unknown collection, but not an empty one', async () => {
  const { run, refusal } = await shop();
  for (const line of ['--collection ordrs', '--collection ordrs --skip-damaged']) {
    expect(await refusal(line, 3)).toContain('there is no collection ordrs');
  }
  for (const line of ['--collection users', '--collection ordrs --skip-missing']) {
    expect(await run(line)).toMatchObject({ status: 0, stdout: '' });
  }
});

it('refuses the name of a sheet', async () => {
  expect(await (await shop()).refusal('--quiet', 2, 'out.csv')).toContain('out.jsonl');
});

it.each([
  ['out.jsonl.gz', 'gzip'],
  ['out.ZST', 'zstd'],
  ['out.zip', 'zip'],
])('refuses the name %s, because it does not compress', async (name, tool) => {
  expect(await (await shop()).refusal('--quiet', 2, name)).toMatch(new RegExp(`not\\s+compressed[^]*${tool}`));
});
