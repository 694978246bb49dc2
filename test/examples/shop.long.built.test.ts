/** Follows examples/shop/README.md: the shop runs embedded, is migrated, and runs again with one changed line. */
import { cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { playgroundAt } from '../cli/playground.js';
import { nokv, ROOT, runNode } from '../cli/spawn.js';
import { suiteDirectory } from '../env/temp-directory.js';
import { reserveDefaultPorts } from '../ports.js';

const project = suiteDirectory();
const home = playgroundAt(join(project, 'demo', 'shop-cluster'));
const page = readFileSync(join(ROOT, 'examples/shop/README.md'), 'utf8').replaceAll(/^ {3}/gm, '');

reserveDefaultPorts();

function run(file: string, code: string): string {
  writeFileSync(join(project, file), code);
  const { status, stdout, stderr } = runNode([file], {}, { cwd: project, timeout: 120_000 });
  expect({ status, stderr }).toEqual({ status: 0, stderr: '' });
  return stdout;
}

it('runs embedded, is migrated, and runs again with one changed line', () => {
  cpSync(join(ROOT, 'examples/shop'), project, { recursive: true });
  mkdirSync(join(project, 'node_modules'));
  symlinkSync(ROOT, join(project, 'node_modules', 'nokv'));
  const [firstDay, secondDay] = [...page.matchAll(/^```text\n(.*?)^```$/gms)].map(
    ([, text]) => text,
  );
  const [, before = '', after = ''] = /^-(.*)\n\+(.*)$/m.exec(page) ?? [];
  const main = readFileSync(join(project, 'main.mjs'), 'utf8');
  expect(run('main.mjs', main)).toBe(firstDay);
  // The Level adapter stores an entry beside the shop's rows, which both adapters read through their own connections below.
  run(
    'level.mjs',
    `import { Level } from 'nokv/level';
    const db = new Level('./demo/shop');
    await db.put('greeting', 'hello');
    await db.close();`,
  );

  const workdir = join(project, 'demo', 'shop');
  const migrated = nokv(['migrate', 'run', '-w', workdir, '--home', home, '--detach', '--json']);
  expect(migrated.status, migrated.stderr).toBe(0);
  const { data } = JSON.parse(migrated.stdout) as { data: { stores: { addr: string }[] } };
  const address = data.stores[0]?.addr ?? '';
  const changed = main.replace(before, after.replace('127.0.0.1:20170', address));
  expect(run('main.mjs', changed)).toBe(secondDay);

  const adapters = `import { ClusterLevel } from 'nokv/level';
    import { KeyvNokv } from 'nokv/keyv';
    const [db, store] = [new ClusterLevel('${address}'), new KeyvNokv('nokv://${address}')];
    console.log(await db.get('greeting'), await store.get('greeting'));
    await db.nokv.deleteRange('g', 'h');
    console.log(await db.keys({ lt: 'm' }).all());
    await Promise.all([db.close(), store.disconnect()]);`;
  expect(run('adapters.mjs', adapters)).toBe("hello hello\n[ 'last-order' ]\n");
});
