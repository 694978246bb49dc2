/**
 * Replaces the CA, all certificates, a password and the secret of the deployment page's cluster, in the steps of the
 * security page. The secret comes last, because its last step reopens the connections between the nodes, which then
 * need the new certificates.
 */

import assert from 'node:assert/strict';
import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { startLoad } from './rotation-load.mjs';
import { blocksOf } from './testbed.mjs';
import { addUsers, prepareMachines } from './units.mjs';

const steps = (heading) => blocksOf('security.md', heading);

class Rotation {
  /** The TLS material of the applications, which they read again for each new connection. */
  tls = {};
  load;

  constructor(testbed, services) {
    this.testbed = testbed;
    this.services = services;
  }

  path = (name) => join(this.testbed.home, 'nokv-admin', name);
  read = (name) => readFileSync(this.path(name), 'utf8');

  /** Replaces a file of the applications. */
  publish(name, text) {
    writeFileSync(this.path('next'), text);
    renameSync(this.path('next'), this.path(name));
  }

  useCertificate(directory) {
    const [cert, key] = ['pem', 'key'].map((end) => this.read(`${directory}/client-shop.${end}`));
    Object.assign(this.tls, { cert, key });
  }

  /** Runs a command that prints a password for the user shop, and returns that password. */
  async passwordFrom(script) {
    return /password +(\w+)\n/.exec(await this.testbed.shell(script))[1];
  }

  /** Copies files to one node after the other and reloads it. The load makes progress in every mixed state. */
  async install(what, filesOf) {
    for (const service of this.services) {
      await this.testbed.shell(`scp ${filesOf(service)} root@${service.machine.address}:/etc/nokv/`);
      await service.reload();
      await this.load.progress();
    }
    console.log(`installed ${what}`);
  }

  async trust(file) {
    await this.testbed.shell(`cp ${file} ca.pem; NOKV_TLS_CA=$PWD/ca.pem`);
    this.tls.ca = this.read('ca.pem');
    await this.install(`${file} as ca.pem`, () => 'ca.pem');
  }

  async replaceCa() {
    await this.testbed.shell(blocksOf('certificates.md', 'Replace the CA')[0]);
    await this.trust('both.pem');
    const create = [
      ...this.services.map(({ machine, name }) => `create-node ${machine.address} --name ${name}`),
      ...['alice', 'shop'].map((user) => `create-client ${user}`),
    ];
    await this.testbed.shell(create.map((line) => `nokv cert ${line} --dir certs-2`).join('\n'));
    await this.install('the new certificates', ({ name }) => `certs-2/node-${name}.*`);
    this.useCertificate('certs-2');
    await this.testbed.shell('NOKV_TLS_CERT=$PWD/certs-2/client-alice.pem; NOKV_TLS_KEY=$PWD/certs-2/client-alice.key');
    await this.trust('certs-2/ca.pem');
  }

  async rotatePassword() {
    const [add, drop] = steps('Rotate a password');
    const password = await this.passwordFrom(add);
    await this.load.progress();
    this.publish('app.password', password);
    await this.load.progress();
    await this.testbed.shell(drop);
    await this.load.progress();
    console.log('replaced the password');
  }

  async rotateSecret() {
    for (const [i, block] of steps('Rotate the secret').entries()) {
      await this.testbed.shell(block);
      await this.install(`the secret file of step ${i + 1}`, () => 'nokv.secret');
      if (i === 1) this.publish('app.secret', this.read('nokv.secret'));
    }
  }
}

export async function runRotation(testbed) {
  const services = await prepareMachines(testbed);
  await Promise.all(services.map((service) => service.enable()));
  await addUsers(testbed);
  // With two regions, the transactions of the load also need PD.
  await testbed.shell('nokv regions split orders/m');
  const rotation = new Rotation(testbed, services);
  const old = {
    password: await rotation.passwordFrom('nokv user passwd shop'),
    secret: rotation.read('nokv.secret').trim(),
  };
  rotation.publish('app.password', old.password);
  rotation.publish('app.secret', old.secret);
  rotation.tls.ca = rotation.read('certs/ca.pem');
  rotation.useCertificate('certs');
  const { cert, key } = rotation.tls;
  const load = await startLoad({
    tls: rotation.tls,
    passwordFile: rotation.path('app.password'),
    secretFile: rotation.path('app.secret'),
    redisPassword: rotation.read('redis.password').trim(),
  });
  rotation.load = load;

  await rotation.replaceCa();
  await rotation.rotatePassword();
  await rotation.rotateSecret();
  const calls = await load.finish();

  await load.mustRefuse({ user: 'shop', password: old.password }, /password/);
  await load.mustRefuse({ secret: old.secret }, /secret/);
  await load.mustRefuse({ tls: { ca: rotation.tls.ca, cert, key } }, { code: 'NOKV_IO' });
  for (const { name, server } of services) assert.ok(server.isRunning(), `${name} has ended`);
  await testbed.shell('nokv doctor && nokv regions verify');
  console.log(
    `no call failed, no node restarted, and the old credentials are refused; rounds: ${JSON.stringify(calls)}`,
  );
}
