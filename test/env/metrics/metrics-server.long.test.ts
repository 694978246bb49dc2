import { readFileSync } from 'node:fs';
import { createServer, get } from 'node:http';
import { get as getSecurely } from 'node:https';
import type { AddressInfo } from 'node:net';
import { describe, expect, it, onTestFinished } from 'vitest';
import { PACKAGE_VERSION } from '../../../src/base/version.js';
import { fetchExpvar } from '../../../src/cli/io/expvar.js';
import type { Db } from '../../../src/engine/db.js';
import { type MetricsServer, startMetricsServer } from '../../../src/env/metrics/metrics-server.js';
import { openSim, TINY } from '../../engine/db-fixture.js';

async function served(): Promise<{ db: Db; server: MetricsServer }> {
  const { db } = await openSim(TINY);
  await db.put('a', '1');
  const server = await startMetricsServer(db);
  onTestFinished(async () => {
    await server.close();
    await db.close();
  });
  return { db, server };
}

/** Returns the HTTP status of a request whose target is sent without normalization. */
function statusOf(port: number, target: string): Promise<number | undefined> {
  return new Promise((resolve, reject) => {
    get({ host: '127.0.0.1', port, path: target }, (response) => {
      response.resume();
      resolve(response.statusCode);
    }).on('error', reject);
  });
}

describe('startMetricsServer', () => {
  it('answers /debug/vars with cmdline, memstats and the stats object', async () => {
    const { db, server } = await served();
    const vars = (await (await fetch(`${server.url}/debug/vars`)).json()) as Record<string, unknown>;
    expect(Object.keys(vars)).toEqual(['cmdline', 'memstats', 'NoKV.Stats', 'NoKV.Version']);
    expect(vars).toMatchObject({ 'NoKV.Version': PACKAGE_VERSION });
    expect(vars['NoKV.Stats']).toMatchObject({ entries: db.stats().entries });
    expect(vars['memstats']).toMatchObject({ Alloc: expect.any(Number) as number });
  });

  it.each([
    [{ prot: 1 }, 'unknown name "prot"; did you mean "port"?'],
    [{ port: 'x' }, 'port must be an integer from 0 to 65535'],
    [{ port: 65_536 }, 'port must be an integer from 0 to 65535'],
    [{ host: '' }, 'host must be a name or an address'],
    [null, 'they must be an object'],
  ])('refuses the options %j', async (options, message) => {
    await expect(startMetricsServer({ stats: () => ({}) }, options as object)).rejects.toThrow(message);
  });

  it('is what --expvar reads, however its address is written', async () => {
    const { server } = await served();
    for (const address of [`127.0.0.1:${server.port}`, `${server.url}/`, `${server.url}/debug/vars/`]) {
      expect(await fetchExpvar(address)).toMatchObject({ entries: 1 });
    }
  });

  it('a truncated response to --expvar is not reported as a bug', async () => {
    const cutter = createServer((_request, response) => {
      response.writeHead(200, { 'content-length': 1000 });
      response.write('{"NoKV.', () => response.destroy());
    });
    await new Promise<void>((resolve) => cutter.listen(0, '127.0.0.1', resolve));
    onTestFinished(() => void cutter.close());
    const { port } = cutter.address() as AddressInfo;
    await expect(fetchExpvar(`127.0.0.1:${port}`)).rejects.toMatchObject({
      code: 'NOKV_BUSY',
      message: `Cannot read http://127.0.0.1:${port}/debug/vars: the response was truncated`,
    });
  });

  it('answers /metrics with Prometheus text', async () => {
    const { server } = await served();
    const response = await fetch(`${server.url}/metrics`);
    expect(response.headers.get('content-type')).toContain('version=0.0.4');
    const text = await response.text();
    expect(text).toContain('\nnokv_flush_duration_seconds_count 0\n');
    expect(text).toContain('\nnokv_lsm_level_tables{level="0"} 0\n');
    expect(text).toContain(`\nnokv_build_info{version="${PACKAGE_VERSION}"} 1\n`);
    expect(text).toMatch(/\nprocess_resident_memory_bytes \d+\n/);
    for (const line of text.trimEnd().split('\n')) {
      expect(line).toMatch(
        /^(# HELP \w+ .+|# TYPE \w+ (counter|gauge|histogram)|\w+(\{\w+="[\w.+]+"\})? -?[\d.e+-]+)$/,
      );
    }
  });

  it('takes a CPU profile and a heap snapshot', async () => {
    const { server } = await served();
    const profile = (await (await fetch(`${server.url}/debug/pprof/profile?seconds=0.05`)).json()) as {
      nodes: unknown[];
    };
    expect(profile.nodes.length).toBeGreaterThan(0);
    const heap = await (await fetch(`${server.url}/debug/pprof/heap`)).text();
    expect(heap.slice(0, 20)).toContain('{"snapshot"');
  });

  it('stops a CPU profile whose client has disconnected', async () => {
    const { server } = await served();
    const shortProfile = async (): Promise<number> =>
      (await fetch(`${server.url}/debug/pprof/profile?seconds=0.001`)).status;
    const path = '/debug/pprof/profile?seconds=300';
    const left = get({ host: '127.0.0.1', port: server.port, path, agent: false });
    left.on('error', () => undefined);
    await new Promise((resolve) => left.once('finish', resolve));
    // The long profile is running once another one is refused.
    while ((await shortProfile()) !== 409);
    left.destroy();
    let status = 409;
    while (status === 409) status = await shortProfile();
    expect(status).toBe(200);
  });

  it('refuses what it does not serve', async () => {
    const { server } = await served();
    expect((await fetch(`${server.url}/nothing`)).status).toBe(404);
    for (const target of ['//metrics', '*', 'http://']) {
      const status = await statusOf(server.port, target);
      expect([target, status]).toEqual([target, 404]);
    }
    expect(await statusOf(server.port, '//')).toBe(200);
    expect(await statusOf(server.port, 'http://elsewhere/metrics')).toBe(200);
    expect((await fetch(`${server.url}/metrics`, { method: 'POST' })).status).toBe(405);
    expect((await fetch(`${server.url}/debug/pprof/profile?seconds=x`)).status).toBe(400);
  });

  it('names an address that cannot be bound, and answers 503 for a closed database', async () => {
    const { db, server } = await served();
    await expect(startMetricsServer(db, { port: server.port })).rejects.toMatchObject({
      code: 'NOKV_IO',
      errno: 'EADDRINUSE',
    });
    await db.close();
    expect((await fetch(`${server.url}/metrics`)).status).toBe(503);
  });
});

it('serves TLS to clients that have a certificate', async () => {
  const [cert, key] = ['cert', 'key'].map((name) => readFileSync(`test/support/tls/${name}.pem`)) as [Buffer, Buffer];
  const source = { stats: () => ({}), health: () => '' };
  const secured = await startMetricsServer(source, {}, { cert, key, ca: cert });
  const statusWith = (own: object): Promise<number | string> =>
    new Promise((resolve) => {
      const options = { ca: cert, checkServerIdentity: () => undefined, agent: false, ...own };
      const request = getSecurely(`${secured.url}/health`, options, (response) => {
        response.resume();
        resolve(response.statusCode ?? 0);
      });
      request.on('error', () => resolve('refused'));
    });
  expect(secured.url).toMatch(/^https:/);
  expect(await statusWith({ cert, key })).toBe(200);
  expect(await statusWith({})).toBe('refused');
  await secured.close();
});
