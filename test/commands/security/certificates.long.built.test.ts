/** A real cluster with TLS: the rotation of all certificates under load, and what the nodes report about themselves. */

import { chmodSync, readFileSync, writeFileSync } from 'node:fs';
import { get } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { connect as connectTls } from 'node:tls';
import { expect, it, onTestFinished, vi } from 'vitest';
import { writeCa, writeClientCertificate, writeNodeCertificate } from '../../../src/cluster/config/certificates.js';
import type { NodesView } from '../../../src/cluster/pd/dashboard/view-types.js';
import { ClusterAdmin } from '../../../src/library/client/admin/cluster-admin.js';
import { connect } from '../../../src/library/client/index.js';
import type { Diagnosis } from '../../../src/tools/diagnose/checks/diagnosis.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { freePorts } from '../../support/ports.js';
import { NokvProcess } from '../support/nokv-process.js';
import { nokv } from '../support/spawn.js';

const SECRET = 'only-the-cluster-knows';
const REDIS_PASSWORD = 'only-redis-clients-know';
const WAIT = { timeout: 120_000, interval: 50 };

type Tls = Record<'ca' | 'cert' | 'key', Buffer>;

const httpsGet = (port: number, path: string, tls: Tls): Promise<string> =>
  new Promise((resolve, reject) => {
    const options = { host: '127.0.0.1', port, path, auth: `:${SECRET}`, agent: false, ...tls };
    get(options, (response) => resolve(text(response))).on('error', reject);
  });

/** Logs in and sends one command on a new connection. Resolves to '' if the connection is refused. */
const redis = (port: number, tls: Partial<Tls>, command: string): Promise<string> =>
  new Promise((resolve) => {
    const socket = connectTls({ host: '127.0.0.1', port, ...tls });
    socket.on('error', () => resolve('')).on('close', () => resolve(''));
    socket.write(`AUTH ${REDIS_PASSWORD}\r\n`);
    socket.once('data', () => {
      socket.write(`${command}\r\n`);
      socket.once('data', (data) => {
        resolve(String(data));
        socket.destroy();
      });
    });
  });

/** The files that the processes read, and the two generations of certificates that take turns in them. */
async function certificates(home: string) {
  const generation = async (name: string) => {
    const options = { dir: join(home, name), days: 400 };
    const { ca } = await writeCa(options);
    const node = await writeNodeCertificate(options, ['127.0.0.1']);
    return { ca, node, client: await writeClientCertificate(options, 'shop') };
  };
  const [old, next] = [await generation('old'), await generation('next')];
  const path = (name: string): string => join(home, name);
  const install = (own: typeof old, trusted: readonly (typeof old)[]): Tls => {
    writeFileSync(path('ca.pem'), Buffer.concat(trusted.map(({ ca }) => readFileSync(ca))));
    for (const role of ['node', 'client'] as const) {
      writeFileSync(path(`${role}.pem`), readFileSync(own[role].cert));
      writeFileSync(path(`${role}.key`), readFileSync(own[role].key), { mode: 0o600 });
    }
    const read = (name: string): Buffer => readFileSync(path(name));
    return { ca: read('ca.pem'), cert: read('client.pem'), key: read('client.key') };
  };
  const variables = (role: string): Record<string, string> => ({
    NOKV_SECRET: SECRET,
    NOKV_REDIS_PASSWORD: REDIS_PASSWORD,
    NOKV_TLS_CA: path('ca.pem'),
    NOKV_TLS_CERT: path(`${role}.pem`),
    NOKV_TLS_KEY: path(`${role}.key`),
  });
  return { old, next, install, variables };
}

async function hangUp(server: NokvProcess, event = '"reloaded"'): Promise<void> {
  const count = (): number => server.stderr.split(event).length;
  const before = count();
  server.child.kill('SIGHUP');
  await vi.waitUntil(() => count() > before, WAIT);
}

it('all certificates and the CA are replaced under load, and the cluster reports on itself', async () => {
  const home = temporaryDirectory();
  const { old, next, install, variables } = await certificates(home);
  const tls = install(old, [old]);
  const [pdPort = 0, pagePort = 0, metricsPort = 0, redisPort = 0, plainPort = 0, ...ports] = await freePorts(7);
  const at = (port: number): string => `127.0.0.1:${port}`;
  const start = (line: string, role = 'node'): NokvProcess => new NokvProcess(line.split(' '), variables(role));
  // Every write needs both stores, so the connections between them must work.
  const store = (id: 1 | 2, flags: string): NokvProcess =>
    start(
      `serve -w ${home}/s${id} --store ${id} --addr ${at(ports[id - 1] as number)} --pd ${at(pdPort)} ` +
        `--peer ${3 - id}=${at(ports[2 - id] as number)} ${flags}`,
    );
  const pd = start(`pd -w ${home}/pd --addr ${at(pdPort)} --metrics-addr ${at(pagePort)} --init`);
  const first = store(1, `--init --metrics-addr ${at(metricsPort)} --redis-addr ${at(redisPort)} --redis-tls`);
  const second = store(2, `--init --redis-addr ${at(plainPort)} --no-redis-tls`);
  for (const server of [pd, first, second]) await server.printed('serves at');
  const cluster = at(ports[0] as number);
  const watch = start(`watch --cluster ${cluster}`, 'client');
  const db = await connect(cluster, { secret: SECRET, tls, timeoutMs: 120_000 });
  onTestFinished(() => db.close());
  await vi.waitUntil(() => db.put('private/0', 'private').then(() => watch.stdout !== ''), WAIT);

  // A script of this length runs in a worker thread, which has connections of its own.
  const script = `EVAL "for i = 1, 2e7 do end return redis.call('INCR', KEYS[1])" 1 private:n`;
  expect(await redis(redisPort, tls, script)).toBe(':1\r\n');

  let isLoaded = true as boolean;
  const load = async (): Promise<void> => {
    for (let i = 0; isLoaded; i++) {
      await db.put(`private/${i}`, 'private');
      expect(await redis(redisPort, tls, `SET private:${i} private`)).toBe('+OK\r\n');
    }
  };
  const rotate = async (): Promise<void> => {
    for (const [own, trusted] of [
      [old, [old, next]],
      [next, [old, next]],
      [next, [next]],
    ] as const) {
      const texts = install(own, trusted);
      for (const server of [pd, first, second, watch]) await hangUp(server);
      Object.assign(tls, texts);
    }
    isLoaded = false;
  };
  await Promise.all([load(), rotate()]);

  // A restart of one store makes every other process open new connections, in both directions.
  await second.end('SIGKILL');
  await store(2, '--log-level warn').printed('serves at');
  await db.put('private/last', 'private');
  await watch.printed('private/last');
  const admin = new ClusterAdmin([cluster], { secret: SECRET, tls });
  await admin.transferLeader(1, 2);
  expect(await redis(redisPort, tls, script)).toBe(':2\r\n');
  const retired = {
    ca: tls.ca,
    cert: readFileSync(old.client.cert),
    key: readFileSync(old.client.key),
  };
  for (const refused of [retired, { ca: tls.ca }]) expect(await redis(redisPort, refused, 'PING')).toBe('');

  writeFileSync(join(home, 'node.key'), readFileSync(old.node.key));
  await hangUp(first, 'reload failed');
  await first.printed('tls-reload-failed');
  const metrics = await httpsGet(metricsPort, '/metrics', tls);
  for (const name of ['redis_commands_total', 'transport_messages_sent_total', 'tls_reload_is_failed']) {
    expect(metrics).toMatch(new RegExp(`^nokv_${name} [1-9]`, 'm'));
  }

  const run = (line: string) => nokv(line.split(' '), variables('client'));
  expect(run(`backup create --cluster ${cluster} --to ${home}/backups`).status).toBe(0);
  await db.put('private/after', 'private');
  const nodes = JSON.parse(await httpsGet(pagePort, '/api/nodes', tls)) as NodesView;
  const certificate = { expiresMs: next.node.expires_ms };
  expect(nodes.members).toMatchObject([{ id: 1, isLeader: true, certificate }]);
  expect(nodes.stores).toMatchObject([{ certificate }, { certificate, version: expect.any(String) }]);
  expect(nodes.stores.some(({ writes }) => writes !== undefined)).toBe(true);
  expect(nodes.lastBackupMs).toBeGreaterThan(0);
  expect(await httpsGet(pagePort, '/api/findings', tls)).not.toMatch(/not-checked|tls-reload-failed/);

  chmodSync(join(home, 's1'), 0o755);
  chmodSync(join(home, 's1', 'CURRENT'), 0o644);
  const bundle = join(home, 'bundle.json');
  await admin.split(Buffer.from('private/5'));
  for (const [target, ids, part] of [
    [`--cluster ${cluster}`, ['tls-reload-failed', 'readable-by-all'], 'startRank'],
    [`--expvar ${at(metricsPort)}`, ['tls-reload-failed', 'readable-by-all'], 'write_keys'],
    [`--workdir ${home}/s1 --quick`, ['readable-by-all'], 'manifest'],
  ] as const) {
    const { data } = JSON.parse(run(`doctor ${target} --json --bundle ${bundle}`).stdout) as {
      data: Diagnosis;
    };
    expect(data.findings.map(({ id }) => id)).toEqual(expect.arrayContaining([...ids]));
    const written = readFileSync(bundle, 'utf8');
    expect(JSON.parse(written)).toMatchObject({ kind: data.kind, missing: [] });
    expect(written).toContain(part);
    expect(written).not.toMatch(new RegExp(`private|${Buffer.from('private').toString('hex')}|${SECRET}|BEGIN`));
  }
});

it('the cert commands make a CA and certificates, and a failed doctor still writes its bundle', async () => {
  const dir = join(temporaryDirectory(), 'certs');
  const run = (line: string) => nokv(line.split(' '), { NOKV_CERT_DIR: dir });
  expect(run('cert create-ca').stdout).toContain(`${dir}/ca.pem`);
  expect(run('cert create-node db1 10.0.0.1').stdout).toContain('db1, 10.0.0.1, localhost');
  expect(JSON.parse(run('cert create-client shop --json').stdout)).toMatchObject({
    data: { common_name: 'shop', cert: `${dir}/client-shop.pem` },
  });
  const [port] = await freePorts(1);
  expect(run(`doctor --expvar 127.0.0.1:${port} --bundle ${dir}/bundle.json`).status).not.toBe(0);
  expect(JSON.parse(readFileSync(`${dir}/bundle.json`, 'utf8'))).toMatchObject({
    missing: [{ part: 'diagnosis', code: 'NOKV_BUSY' }],
  });
});
