/** Users, certificates, the audit log and the reload of the secret, on a real node with TLS. */

import { readFileSync, statSync, writeFileSync } from 'node:fs';
import { get } from 'node:https';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { ClusterAdmin } from '../../../src/library/client/admin/cluster-admin.js';
import { connect } from '../../../src/library/client/index.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { freePorts } from '../../support/ports.js';
import { hasPosix } from '../../support/requires.js';
import { nokv, spawnOnce } from '../support/in-thread.js';
import { NokvProcess } from '../support/nokv-process.js';
import { ROOT } from '../support/spawn.js';

spawnOnce('role add', 'role grant', 'user add', 'user list', 'user export', 'user import');

const [CERT, KEY] = ['cert', 'key'].map((name) => join(ROOT, `test/support/tls/${name}.pem`)) as [string, string];
/** The common name of the certificate is "localhost". */
const tls = { ca: readFileSync(CERT), cert: readFileSync(CERT), key: readFileSync(KEY) };

function statusOf(url: string): Promise<number | undefined> {
  return new Promise((resolve, reject) => {
    get(url, { ...tls, agent: false }, (response) => resolve(response.resume().statusCode)).on('error', reject);
  });
}

it.runIf(hasPosix())('an operator adds users, and rotates the secret with SIGHUP', async () => {
  const home = temporaryDirectory();
  const [secretFile, auditFile] = [join(home, 'secret'), join(home, 'audit.log')];
  const [address, http] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`) as [string, string];
  const env = {
    NOKV_TLS_CA: CERT,
    NOKV_TLS_CERT: CERT,
    NOKV_TLS_KEY: KEY,
    NOKV_SECRET_FILE: secretFile,
  };
  const passwordFile = join(home, 'password');
  writeFileSync(passwordFile, 'pässword: with a colon\n');
  writeFileSync(secretFile, 'first\nsecret\n');
  const flags = ['--store', '1', '--addr', address, '--metrics-addr', http, '--audit-log', auditFile];
  const node = await new NokvProcess(['serve', '--init', '-w', join(home, 'data'), ...flags], env).printed('serves at');
  const run = (line: string, more = {}) => nokv(line.split(' '), { ...env, NOKV_CLUSTER: address, ...more });

  expect(await statusOf(`https://${http}/metrics`)).toBe(200);
  expect(run('role add orders')).toMatchObject({ status: 0, stdout: 'role orders is added\n' });
  expect(run('role grant orders ').status).toBe(2);
  expect(run('role grant orders orders/ --access read-write').status).toBe(0);
  const password = /password {2}(\w+)/.exec(run('user add app --role orders').stdout)?.[1] ?? '';
  const asApp = { NOKV_USER: 'app', NOKV_PASSWORD: password };
  expect(run('put orders/1 one', asApp).status).toBe(0);
  expect(run('role grant orders --collection cart --access read-write').status).toBe(0);
  expect(run('put tea 1 --collection cart --collection old --value-encoding json', asApp).status).toBe(0);
  expect(run('put rice 1 --collection cart --key-encoding ordered --value-encoding msgpack', asApp).status).toBe(0);
  expect(run('scan --collection cart', asApp).stdout).toBe('"rice"\t1\n');
  {
    await using db = await connect(address, { tls, user: 'app', password });
    const items = await db.collection('cart').define('items', { key: 'id', indexes: { byName: ['name'] } });
    const file = join(home, 'items.csv');
    writeFileSync(file, 'id,name\na,tea\n');
    for (const target of ['items', 'plain --key-column id --key-encoding utf8 --value-encoding json']) {
      expect(run(`import ${file} --collection cart --collection ${target}`, asApp)).toMatchObject({
        status: 0,
        stdout: expect.stringContaining('1 row') as string,
        stderr: expect.stringContaining('cannot resume') as string,
      });
    }
    expect(await items.count({ where: { name: 'tea' } })).toBe(1);
    expect(run(`import ${file} --collection cart --collection items`)).toMatchObject({
      status: 0,
      stderr: expect.not.stringContaining('cannot resume') as string,
    });
  }
  expect(run('put tea 1 --collection carts --key-encoding bytes --value-encoding bytes', asApp).stderr).toContain(
    'NOKV_DENIED',
  );
  // This prefix covers the rows of the collection n, but not the key of its definition.
  expect(run('role grant orders ffff6eff --key-format hex --access read-write').status).toBe(0);
  expect(run('put tea 1 --collection n', asApp).stderr).toContain('you may not read the encodings');
  expect(run('put tea 1 --collection n --value-encoding bytes', asApp).stderr).toContain('--assume-plain');
  expect(run('put tea 1 --collection n --value-encoding bytes --assume-plain', asApp).status).toBe(0);
  expect(run('get tea --collection n', asApp).stdout).toBe('1');
  const denied = run('user list', asApp);
  expect([denied.status, denied.stderr]).toEqual([10, expect.stringContaining('needs the role admin')]);

  await expect(connect(address, { tls })).rejects.toThrow('certificate names no user');
  expect(await statusOf(`https://${http}/metrics`)).toBe(401);
  expect(run(`user add watcher --role monitor --new-password-file ${passwordFile}`).status).toBe(0);
  expect(run(`stats --expvar https://${http}`, asApp).stderr).toContain('the role monitor');
  const asWatcher = { NOKV_USER: 'watcher', NOKV_PASSWORD_FILE: passwordFile };
  expect(run(`stats --expvar https://${http}`, asWatcher).status).toBe(0);
  expect(run('user add localhost --no-password --role orders,monitor').status).toBe(0);
  expect(await statusOf(`https://${http}/metrics`)).toBe(200);
  await expect(connect(address, { tls, user: 'app' })).rejects.toMatchObject({
    code: 'NOKV_DENIED',
  });
  const byCertificate = await connect(address, { tls });
  onTestFinished(() => byCertificate.close());
  expect(await byCertificate.has('orders/1')).toBe(true);
  await expect(byCertificate.get('other')).rejects.toMatchObject({ code: 'NOKV_DENIED' });

  const reload = (content: string, logged: string): Promise<unknown> => {
    writeFileSync(secretFile, content);
    node.stderr = '';
    node.child.kill('SIGHUP');
    return node.printed(logged);
  };
  await reload('second\n--- also accept ---\n', 'reload failed');
  await (await connect(address, { tls, secret: 'first\nsecret' })).close();
  await reload('second\r\n--- also accept ---\r\nfirst\nsecret\r\n', '"what":"secret"');
  for (const secret of ['first\nsecret', 'second']) await (await connect(address, { tls, secret })).close();
  await reload('second\n', '"what":"secret"');
  await expect(connect(address, { tls, secret: 'first\nsecret' })).rejects.toThrow('another secret');
  expect(run('user list').stdout).toMatch(/^app +1 +orders\s+localhost +0 +orders, monitor/m);

  const saved = join(home, 'users.json');
  expect(run(`user export ${saved}`).stdout).toContain('exported 3 users and 1 role');
  expect(statSync(saved).mode & 0o077).toBe(0);
  expect(run(`user import ${saved}`).stderr).toContain('already has users');
  await new ClusterAdmin([address], { tls, secret: 'second' }).changeCatalog((catalog) => {
    return { ...catalog, revision: catalog.revision + 1, users: [], roles: [] };
  });
  expect(run(`user export ${saved}`).stderr).toContain('the cluster has none');
  expect(run(`user import ${secretFile}`).stderr).toContain('not an intact export');
  expect(run(`user import ${saved}`).stdout).toBe('imported 3 users and 1 role\n');
  expect(run('get orders/1', asApp).status).toBe(0);

  const audit = readFileSync(auditFile, 'utf8');
  for (const event of ['login failed', 'denied', 'admin request', 'users changed', 'secrets changed']) {
    expect(audit).toContain(`"event":"audit: ${event}"`);
  }
  for (const hidden of [password, 'second', 'orders/']) expect(audit).not.toContain(hidden);
  expect(statSync(auditFile).mode & 0o077).toBe(0);
});
