import { lookup } from 'node:dns/promises';
import { createServer, get } from 'node:http';
import type { AddressInfo } from 'node:net';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { fetchExpvar } from '../../../src/cli/io/expvar.js';
import { isOwnHost, profileAccess } from '../../../src/env/metrics/http-access.js';
import { type MetricsServerOptions, startMetricsServer } from '../../../src/env/metrics/metrics-server.js';
import { usedSecrets } from '../../../src/env/shared-secret.js';
import { connect } from '../../../src/library/client/index.js';

vi.mock('../../../src/env/shared-secret.js', { spy: true });
vi.mock('node:dns/promises', () => ({ lookup: vi.fn() }));

const PROFILE = '/debug/pprof/profile?seconds=0.001';

type Ask = (path: string, headers?: Record<string, string>) => Promise<number | undefined>;

/** Returns a function that resolves with the status of a request. */
async function serve(options: MetricsServerOptions = {}): Promise<Ask> {
  const server = await startMetricsServer({ stats: () => ({}) }, options);
  onTestFinished(() => server.close());
  return (path, headers = {}) =>
    new Promise((resolve, reject) => {
      get(server.url + path, { headers }, (response) => {
        resolve(response.resume().statusCode);
      }).on('error', reject);
    });
}

describe('the Host check', () => {
  it('refuses a foreign name on the /debug routes only', async () => {
    const ask = await serve();
    const foreign = { host: 'localhost.example:80' };
    for (const path of ['/debug/vars', '/debug/vars//', '/x/../debug/pprof/heap', PROFILE]) {
      expect(await ask(path, foreign), path).toBe(403);
    }
    expect(await ask('/metrics', foreign)).toBe(200);
  });

  it('accepts IP addresses and the names of this machine', () => {
    const own = ['LOCALHOST:1', '10.0.0.1', '[::1]:80', 'db1:80', undefined];
    expect(own.filter((host) => !isOwnHost(host, 'db1'))).toEqual([]);
    expect(['127.0.0.1.example', ''].filter((host) => isOwnHost(host, 'db1'))).toEqual([]);
  });

  it('does not stop --expvar with a name that the server does not know', async () => {
    const server = createServer(({ headers }, response) => {
      response.statusCode = headers.host?.startsWith('127.0.0.1') === true ? 200 : 403;
      response.end('{"NoKV.Stats":{"rows":1}}');
    });
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    onTestFinished(() => server.close().closeAllConnections());
    vi.mocked(lookup).mockResolvedValue([{ address: '127.0.0.1', family: 4 }] as never);
    const { port } = server.address() as AddressInfo;
    expect(await fetchExpvar(`localhost:${port}`)).toEqual({ rows: 1 });
  });
});

describe('a profile', () => {
  it('requires the password that the program sets', async () => {
    const ask = await serve({ password: 'a:b' });
    const as = (login: string): Record<string, string> => ({
      authorization: `Basic ${btoa(login)}`,
    });
    expect(await ask(PROFILE)).toBe(401);
    expect(await ask(PROFILE, as('user:b'))).toBe(401);
    expect(await ask(PROFILE, as('user:a:b'))).toBe(200);
    await expect(serve({ password: '' })).rejects.toThrow(TypeError);
  });

  it('requires the strongest credential, and is disabled if no password can prove it', () => {
    const all = { password: 'redis', hasClusterKey: true, hasServerKey: true };
    vi.mocked(usedSecrets).mockReturnValueOnce(['one', 'two']).mockReturnValueOnce(['one']);
    expect(profileAccess(all)).toBe('closed');
    expect(profileAccess(all)).toEqual({ password: 'one' });
    expect(profileAccess(all)).toBe('closed');
    expect(profileAccess({ ...all, hasClusterKey: false })).toEqual({ password: 'redis' });
    expect(profileAccess({ ...all, hasClusterKey: false, password: '' })).toBe('closed');
    expect(profileAccess(undefined)).toBe('open');
  });

  // This test comes last, because the process remembers the key.
  it('is disabled after the program has given a TLS key to connect()', async () => {
    const server = await startMetricsServer({ stats: () => ({}) });
    onTestFinished(() => server.close());
    const pem = Buffer.from('not PEM');
    const options = { tls: { ca: pem, cert: pem, key: pem }, timeoutMs: 100 };
    await expect(connect(`${server.host}:${server.port}`, options)).rejects.toThrow(/TLS/);
    expect((await fetch(server.url + PROFILE)).status).toBe(403);
  });
});
