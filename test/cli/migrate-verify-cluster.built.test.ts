import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { SILENT_LOG } from '../../src/base/env.js';
import { createNodeEnv } from '../../src/env/node-env.js';
import { type ClusterNode, startNode } from '../../src/node/store/node.js';
import { cleanEnv, RUN_JS } from './spawn.js';
import { freePorts } from '../ports.js';

const base = mkdtempSync(join(tmpdir(), 'nokv-verify-'));
const nodes: ClusterNode[] = [];

afterAll(async () => {
  await Promise.all(nodes.map((node) => node.close()));
  rmSync(base, { recursive: true, force: true });
});

interface Run {
  readonly status: number;
  readonly stdout: string;
}

/** Beside the nodes, which run in this process. */
function nokv(...args: string[]): Promise<Run> {
  return new Promise((resolve) => {
    const child = execFile(
      process.execPath,
      [RUN_JS, ...args],
      { env: cleanEnv() },
      (_, stdout) => {
        resolve({ status: child.exitCode ?? -1, stdout });
      },
    );
  });
}

function replicaOf({ stdout }: Run, storeId: number): unknown {
  const { data } = JSON.parse(stdout) as { data: { replicas: { store_id: number }[] } };
  return data.replicas.find((one) => one.store_id === storeId);
}

it('regions verify names a replica that differs, and one that does not answer', async () => {
  const ports = await freePorts(3);
  const stores = ports.map((port, i) => ({ storeId: i + 1, address: `127.0.0.1:${port}` }));
  for (const { storeId } of stores) {
    const listen = { host: '127.0.0.1', port: ports[storeId - 1] as number };
    const workdir = join(base, `store-${storeId}`);
    const options = { workdir, clusterId: 'c', storeId, listen, stores, isFirstStart: true };
    nodes.push(await startNode(createNodeEnv({ log: SILENT_LOG }), options));
  }
  const at = ['--cluster', stores.map(({ address }) => address).join(',')];
  for (const key of ['a', 'b', 'c']) expect((await nokv('put', key, '1', ...at)).status).toBe(0);
  const verify = (): Promise<Run> => nokv('regions', 'verify', '--json', ...at);

  const same = await verify();
  expect(same.status).toBe(0);
  const { data } = JSON.parse(same.stdout) as { data: { digest: string; replicas: object[] } };
  expect(data).toMatchObject({ rows: 3, bytes: 6 });
  expect(data.replicas).toHaveLength(3);
  for (const one of data.replicas) {
    expect(one).toMatchObject({ digest: data.digest, difference: null, problem: '' });
  }

  // The former name of the command compares the same replicas.
  const former = await nokv('migrate', 'verify', '--json', ...at);
  expect(JSON.parse(former.stdout)).toMatchObject({
    ok: true,
    data: { ...data, as_of: expect.any(Number) as unknown },
  });

  const last = nodes[2] as ClusterNode;
  const [newest] = [...last.db.db.versions('b')];
  await last.db.db.put('b', '2', { version: newest?.version ?? 0 });
  const different = await verify();
  expect(different.status).toBe(1);
  expect(JSON.parse(different.stdout)).toMatchObject({
    ok: false,
    error: { code: 'NOKV_DIFFERENT' },
    data: { rows: 3 },
  });
  expect(replicaOf(different, 3)).toMatchObject({
    difference: { family: 'default', from_utf8: 'b', to_utf8: 'c' },
  });

  await last.close();
  const silent = await verify();
  expect(silent.status).toBe(4);
  expect(silent.stdout).toContain('NOKV_UNHEALTHY');
  expect(replicaOf(silent, 3)).toMatchObject({ digest: null, problem: 'does not answer' });
});

it('names a stopped store once, however many regions it has, and says what to do', async () => {
  const ports = await freePorts(3);
  const stores = ports.map((port, i) => ({ storeId: i + 1, address: `127.0.0.1:${port}` }));
  const middle = new TextEncoder().encode('m');
  const regions = [
    { regionId: 1, start: undefined, end: middle, members: [1, 2, 3] },
    { regionId: 2, start: middle, end: undefined, members: [1, 2, 3] },
  ];
  for (const [i, port] of ports.entries()) {
    const place = { workdir: join(base, `two-${i}`), listen: { host: '127.0.0.1', port } };
    const options = {
      ...place,
      clusterId: 'c',
      storeId: i + 1,
      stores,
      regions,
      isFirstStart: true,
    };
    nodes.push(await startNode(createNodeEnv({ log: SILENT_LOG }), options));
  }
  const at = ['--cluster', `127.0.0.1:${ports[0]}`, '--json'];
  for (const key of ['a', 'z']) expect((await nokv('put', key, '1', ...at)).status).toBe(0);
  await nodes.at(-1)?.close();
  expect(JSON.parse((await nokv('regions', 'verify', ...at)).stdout)).toMatchObject({
    error: { message: `Cannot compare all replicas: 127.0.0.1:${ports[2]}` },
  });
  expect(JSON.parse((await nokv('regions', ...at)).stdout)).toMatchObject({
    error: {
      code: 'NOKV_UNHEALTHY',
      hint: expect.stringContaining('nokv stores remove') as string,
    },
  });
});
