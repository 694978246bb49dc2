/** Follows the deployment page, and then the tasks at its end. */

import assert from 'node:assert/strict';
import { blocksOf, eventually, read } from './testbed.mjs';
import { addUsers, editTopology, prepareMachines, Service, step, untilStore } from './units.mjs';

async function check(testbed) {
  const [native, , redis] = step('6. Check the cluster');
  const output = await testbed.shell(native);
  assert.match(output, /paid.*^healthy/ms);
  assert.doesNotMatch(output, /readable-by-all/);
  assert.equal(await testbed.shell(redis), 'paid\n');
  assert.match(await testbed.shell(redis.replace('orders/1', 'other')), /^NOPERM/);
  const asDefault = redis.replace('shop.password', 'redis.password').replace(' --user shop', '');
  assert.match(await testbed.shell(asDefault), /^NOPERM/);
}

async function monitor(testbed) {
  const [write, start, query, exportKey] = step('7. Monitor it');
  assert.match(await testbed.shell(write), /^nokv_pd_is_leader/);
  await testbed.shell(start.replace(/&\n$/, '> /dev/null &\n'));
  await eventually(async () => assert.match(await testbed.shell(query), /"6"/));
  await testbed.shell(exportKey.replace('\n', ' -passout pass:test\n'));
  await testbed.shell(
    'curl -fsS --cacert certs/ca.pem --cert-type p12 --cert alice.p12:test https://10.0.0.4:20280/api/cluster',
  );
}

/**
 * The cluster serves without the node, the unit refuses its empty workdir for good, and NOKV_JOIN brings the node back.
 */
async function replaceDisk(testbed, service) {
  const { machine, name } = service;
  assert.equal(await service.server.stop(), 0);
  await machine.shell(`rm -r ${service.setting('RequiresMountsFor')[0]}`);
  service.start();
  const status = String(await service.server.exited);
  assert.ok(service.setting('RestartPreventExitStatus')[0].split(' ').includes(status), `${name} exits with ${status}`);
  assert.match(await testbed.shell('nokv get orders/1'), /paid/);
  await machine.shell(`echo NOKV_JOIN=true > /etc/nokv/${name}.env`);
  service.start();
  await eventually(() => testbed.shell('nokv doctor'));
}

/** Adds a second store to a machine, as the page on scaling says. */
async function addStoreTo(testbed, machine) {
  const [entry] = /\{ "store_id": 4.*\}/.exec(read('docs/operations/balancing.md'));
  await testbed.shell(`${editTopology(`t.stores.push(${entry})`)}
    nokv cert create-node 10.0.0.1 --name store-4
    scp raft_config.json certs/node-store-4.* root@10.0.0.1:/etc/nokv/`);
  await machine.shell(blocksOf('balancing.md', 'Cores')[0]);
  new Service(machine, 'store', 4).start();
  await untilStore(testbed, 4, ({ state, host }) => state === 'up' && host === machine.address);
}

export async function runSystemd(testbed) {
  const services = await prepareMachines(testbed);
  const manual = step('Without systemd');
  // One store and one PD member run without their units.
  const [withUnits, withoutUnits] = [services.filter(({ id }) => id < 3), services.filter(({ id }) => id === 3)];
  await Promise.all(withUnits.map((service) => service.enable()));
  for (const [i, { machine }] of withoutUnits.entries()) {
    const init = step('4. Start the nodes')[i + 1].replace('ID=1', 'ID=3');
    machine.start(['bash', '-ec', `${init}${manual[i]}wait`]);
  }
  await addUsers(testbed);
  await testbed.shell(step('6. Check the cluster')[1]);
  await check(testbed);
  await monitor(testbed);
  await Promise.all(withUnits.map((service) => service.reload()));
  for (const service of withUnits.filter(({ id }) => id === 2)) await replaceDisk(testbed, service);
  await addStoreTo(testbed, services[0].machine);
  await eventually(() => check(testbed));
}
