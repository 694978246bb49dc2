/**
 * Sets up machines with the commands of the deployment page, and stands in for systemd. The units' sandbox is not
 * applied.
 */

import assert from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import { asUser, blocksOf, eventually, pairsOf, PREFIX } from './testbed.mjs';

export const step = (heading) => blocksOf('deployment.md', heading);

const linesOf = (path) => readFileSync(path, 'utf8').split('\n');

/** One instance of a unit on a machine. */
export class Service {
  server;

  constructor(machine, kind, id) {
    this.machine = machine;
    this.kind = kind;
    this.id = id;
    this.name = `${kind}-${id}`;
  }

  /** Returns all values of a setting in the installed unit. */
  setting(name) {
    const lines = linesOf(`${this.machine.root}/etc/systemd/system/nokv-${this.kind}@.service`);
    return pairsOf(lines).flatMap(([key, value]) => (key === name ? [value.replaceAll('%i', this.id)] : []));
  }

  /** Runs the page's commands that initialize the workdir, and starts the node. */
  async enable() {
    const [, ofStore, ofPd] = step('4. Start the nodes');
    await this.machine.shell((this.kind === 'store' ? ofStore : ofPd).replace('ID=1', `ID=${this.id}`));
    this.start();
  }

  start() {
    const variables = this.setting('EnvironmentFile').flatMap((value) => {
      const path = this.machine.root + value.replace(/^-/, '');
      return value.startsWith('-') && !existsSync(path) ? [] : pairsOf(linesOf(path));
    });
    const [umask, directory, command, user] = ['UMask', 'WorkingDirectory', 'ExecStart', 'User'].map(
      (name) => this.setting(name)[0],
    );
    const script = `umask ${umask} && cd ${directory} && exec ${command}`;
    this.server = this.machine.start(asUser(user, ['sh', '-c', script]), Object.fromEntries(variables));
  }

  /** Runs the reload command of the unit, and waits until the node has reloaded both its TLS files and its secret. */
  async reload() {
    const before = this.server.log().length;
    const command = asUser(this.setting('User')[0], ['sh', '-c', this.setting('ExecReload')[0]]);
    await this.machine.run(command, { MAINPID: String(this.server.pid) });
    const events = () =>
      this.server
        .log()
        .slice(before)
        .match(/"event":"reload[^"]*"/g) ?? [];
    await eventually(() => assert.ok(events().length >= 2, `${this.name} does not reload`));
    assert.doesNotMatch(events().join(), /failed/);
  }
}

/** Follows the page until the machines are ready for their nodes. `edit` is a script that changes the topology file. */
export async function prepareMachines(testbed, edit = '') {
  testbed.provide('systemctl', 'true');
  const described = await testbed.shell(step('2. Describe the cluster')[0] + edit);
  assert.match(described, /is fine: 3 stores, 1 region, 3 processes/);
  const services = [];
  for (const kind of ['store', 'pd']) {
    for (const id of [1, 2, 3]) services.push(new Service(await testbed.addMachine(), kind, id));
  }
  await testbed.shell(step('3. Create the certificates, and copy the files')[0]);
  await Promise.all(services.map(({ machine }) => installOn(machine)));
  return services;
}

function installOn(machine) {
  return machine.shell(`mount -t tmpfs tmpfs ${PREFIX}\n${step('4. Start the nodes')[0]}`);
}

export async function addUsers(testbed) {
  for (const block of step('5. Add users')) await testbed.shell(block);
}

/**
 * Adds a store on a new machine, as the list at the end of the page says, and waits until PD has moved a replica to it.
 */
export async function addMachineWithStore(testbed, id) {
  const service = new Service(await testbed.addMachine(), 'store', id);
  const { address } = service.machine;
  await testbed.shell(editTopology(`t.stores.push({ ...t.stores[0], store_id: ${id}, addr: "${address}:20170" })`));
  const [copy] = step('3. Create the certificates, and copy the files');
  await testbed.shell(
    copy.replace('nokv cert create-ca\n', '').replace(/ in .*; do/, ` in store-${id}=${address}; do`),
  );
  await installOn(service.machine);
  await service.enable();
  await untilStore(testbed, id, ({ regions }) => regions > 0);
}

/** Returns a script that applies JavaScript statements to `t`, the content of the topology file. */
export const editTopology = (statements) =>
  `node -e 'const t = require("./raft_config.json"); ${statements}; fs.writeFileSync("raft_config.json", JSON.stringify(t))'\n`;

/** Waits until PD's report on a store satisfies `condition`. */
export function untilStore(testbed, id, condition) {
  return eventually(async () => {
    const { stores } = JSON.parse(await testbed.shell('nokv stores --json')).data;
    assert.ok(
      stores.some((store) => store.id === id && condition(store)),
      JSON.stringify(stores),
    );
  });
}
