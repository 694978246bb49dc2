/** Migrates an embedded database onto the units, and checks that its data splits and spreads to a fourth store. */

import assert from 'node:assert/strict';
import { blocksOf, eventually, PREFIX } from './testbed.mjs';
import { addMachineWithStore, addUsers, editTopology, prepareMachines } from './units.mjs';

const ROWS = 2000;
const WORKDIR = '/var/lib/app-data';
const FILL = `
  const db = await require('${PREFIX}/lib/node_modules/nokv').open('${WORKDIR}');
  await Promise.all(Array.from({ length: ${ROWS} }, (_, i) => db.put('orders/' + i, require('crypto').randomBytes(4096))));
  await db.close();`;

export async function runMigration(testbed) {
  const edit = editTopology('t.regions[0].peers.length = 1; t.region_size = "1MiB"');
  const [first, ...others] = await prepareMachines(testbed, edit);
  const { machine } = first;
  await Promise.all(others.map((service) => service.enable()));
  await machine.run(['node', '-e', `(async () => {${FILL}})()`]);
  const rows = await machine.shell(`nokv export --workdir ${WORKDIR} | sha256sum`);
  for (const { server } of others) await eventually(() => assert.match(server.log(), /serves at/));

  const [block] = blocksOf('migration.md', 'Onto the systemd units');
  const migration = machine.start([
    'bash',
    '-ec',
    block.replace('/srv/app/data', WORKDIR).replace('setpriv', 'exec setpriv'),
  ]);
  await eventually(() => assert.ok(!migration.isRunning() || migration.log().includes('Ctrl-C')));
  assert.equal(await migration.stop('SIGINT'), 0, migration.log());
  first.start();

  await addUsers(testbed);
  await addMachineWithStore(testbed, 4);
  assert.equal(await testbed.shell('nokv export | sha256sum'), rows);
  await eventually(() => testbed.shell('nokv regions verify && nokv doctor'));
}
