/**
 * Follows examples/shop/README.md: the shop runs before and after a migration. The backup of each shape is restored
 * into the other.
 */

import { cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { playgroundAt } from '../commands/support/playground.js';
import { nokv, nokvData, ROOT, runNode } from '../commands/support/spawn.js';
import { suiteDirectory } from '../env/temp-directory.js';
import { reserveClusterPorts } from '../support/ports.js';

const project = suiteDirectory();
const home = playgroundAt(join(project, 'demo', 'shop-cluster'));
const page = readFileSync(join(ROOT, 'examples/shop/README.md'), 'utf8').replaceAll(/^ {3}/gm, '');

reserveClusterPorts();

function run(file: string, ...args: string[]): string {
  const options = { cwd: project, timeout: 120_000 };
  const { status, stdout, stderr } = runNode([file, ...args], {}, options);
  expect({ status, stderr }).toEqual({ status: 0, stderr: '' });
  return stdout;
}

function runCode(code: string, ...args: string[]): string {
  writeFileSync(join(project, 'program.mjs'), code);
  return run('program.mjs', ...args);
}

/**
 * Returns what the shop reads in a workdir or a cluster. It checks the indexes first, because `openShop` would build
 * missing ones.
 */
function stateOf(place: string): unknown {
  const code = `import { open } from 'nokv';
    import { connect } from 'nokv/client';
    import { openShop } from './shop.mjs';
    const place = process.argv[2];
    const db = await (place.startsWith('127.') ? connect : open)(place, { keyEncoding: 'utf8', valueEncoding: 'json' });
    const checks = [];
    for (const [name, keyEncoding] of [['customers', 'utf8'], ['orders', 'ordered']])
      checks.push(await (await db.define(name, { keyEncoding, valueEncoding: 'json' })).check());
    const shop = await openShop(db);
    const page = await shop.ordersOf(await shop.findCustomer('ada@example.com'));
    const refusal = await shop.signUp('ada@example.com').catch(({ code }) => code);
    console.log(JSON.stringify({ checks, page, refusal, report: await shop.report('teapot') }));
    await db.close();`;
  return JSON.parse(runCode(code, place));
}

function stateAfter(days: number): object {
  const sound = (rows: number, ...names: string[]): object => ({
    isConsistent: true,
    indexes: names.map((name) => ({ name, state: 'ready', entries: rows })),
  });
  return {
    checks: [sound(5, 'email'), sound(45 * days, 'customer', 'status')],
    page: { rows: [5, 4, 3, 2].map((id) => ({ key: 45 * (days - 1) + id })) },
    refusal: 'NOKV_DUPLICATE',
    report: { shipped: 40 * days, waiting: 5 * days, inStock: 0 },
  };
}

it('runs embedded, is migrated, runs again unchanged, and is restored into both shapes', () => {
  cpSync(join(ROOT, 'examples/shop'), project, { recursive: true });
  mkdirSync(join(project, 'node_modules'));
  symlinkSync(ROOT, join(project, 'node_modules', 'nokv'));
  const [firstDay, secondDay] = [...page.matchAll(/^```text\n(.*?)^```$/gms)].map(([, text]) => text);
  const [workdir, restored] = [join(project, 'demo', 'shop'), join(project, 'restored')];
  const [firstBackup, secondBackup] = [join(project, 'backup-1'), join(project, 'backup-2')];
  expect(run('main.mjs')).toBe(firstDay);
  nokvData('backup', 'create', '--workdir', workdir, '--to', firstBackup);
  // The Level adapter stores an entry beside the shop's rows, which both adapters read through their own connections
  // below.
  runCode(
    `import { Level } from 'nokv/level';
    const db = new Level('./demo/shop');
    await db.put('greeting', 'hello');
    await db.close();`,
  );

  const migrated = nokv(['migrate', 'run', '-w', workdir, '--home', home, '--detach', '--json']);
  expect(migrated.status, migrated.stderr).toBe(0);
  const { data } = JSON.parse(migrated.stdout) as { data: { stores: { addr: string }[] } };
  const address = data.stores[0]?.addr ?? '';
  expect(run('main.mjs', address)).toBe(secondDay);

  nokvData('backup', 'create', '--cluster', address, '--to', secondBackup);
  nokvData('backup', 'restore', '--from', secondBackup, '--to', restored);
  expect(stateOf(restored)).toMatchObject(stateAfter(2));

  const adapters = `import { ClusterLevel } from 'nokv/level';
    import { KeyvNokv } from 'nokv/keyv';
    const [db, store] = [new ClusterLevel('${address}'), new KeyvNokv('nokv://${address}')];
    console.log(await db.get('greeting'), await store.get('greeting'));
    await db.nokv.deleteRange('g', 'h');
    console.log(await db.keys({ lt: 'm' }).all());
    await Promise.all([db.close(), store.disconnect()]);`;
  expect(runCode(adapters)).toBe("hello hello\n[ 'last-order' ]\n");

  // A restore needs an empty cluster, and clearing this one is faster than starting another.
  runCode(`import { connect } from 'nokv/client';
    const db = await connect('${address}');
    await db.clear({ keyEncoding: 'stored' });
    await db.close();`);
  nokvData('backup', 'restore', '--from', firstBackup, '--cluster', address);
  expect(stateOf(address)).toMatchObject(stateAfter(1));
});
