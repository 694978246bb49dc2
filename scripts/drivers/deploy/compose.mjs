/** Runs the services of the Compose file, and uses them from a host that sees only their published ports. */

import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { pipeline } from 'node:stream';
import { CORE_SCHEMA, load, mergeTag } from 'js-yaml';
import { asUser, blocksOf, eventually, read } from './testbed.mjs';

/** The id of the user `node`, as which the image runs. */
const IMAGE_USER = 1000;

/** Forwards a published port, as docker-proxy does. */
function publish(mapping, machine) {
  const [host, published, target] = mapping.split(':');
  createServer((socket) => pipeline(socket, connect(Number(target), machine.address), socket, () => undefined)).listen(
    Number(published),
    host,
  );
}

export async function runCompose(testbed) {
  // No variable is set, so each interpolation takes its default.
  const text = read('deploy/compose/compose.yaml')
    .replaceAll(/\$\{\w+:-([^}]*)\}/g, '$1')
    .replaceAll('$$', () => '$');
  // The file uses merge keys, which the default schema leaves as properties named `<<`.
  const services = Object.values(load(text, { schema: CORE_SCHEMA.withTags(mergeTag) }).services);
  for (const service of services) service.machine = await testbed.addMachine(service.hostname);
  for (const { machine, volumes, ports, entrypoint, command, environment } of services) {
    const [source, target] = volumes[0].split(':');
    await machine.shell(`mkdir -p /etc/nokv; install -d -o ${IMAGE_USER} /var/lib/nokv`);
    writeFileSync(machine.root + target, read(`deploy/compose/${source}`));
    for (const mapping of ports) publish(mapping, machine);
    machine.start(asUser(IMAGE_USER, [...entrypoint, ...command]), environment);
  }
  for (const { machine, healthcheck } of services) await eventually(() => machine.run(healthcheck.test.slice(1)));
  const [, use] = blocksOf('containers.md', 'Docker Compose');
  assert.match(await testbed.shell(use), /hello.*PONG.*^healthy/ms);
  await testbed.shell('nokv regions split m && nokv put z last && nokv scan && nokv regions verify');
  await testbed.shell('nokv user add alice --role admin --cluster $NOKV_CLUSTER,127.0.0.1:20270');
  await testbed.shell('curl -fsS -u any:nokv-dev http://127.0.0.1:20280/api/cluster http://127.0.0.1:20181/metrics');
}
