import { readFileSync } from 'node:fs';
import { Agent, get } from 'node:https';
import type { TLSSocket } from 'node:tls';
import { expect, it, onTestFinished } from 'vitest';
import { startMetricsServer } from '../../../src/env/metrics/metrics-server.js';
import { readinessOf } from '../../../src/server/store/node-endpoint.js';

it('a node is ready while it waits for its first start, and again once its replicas know their leaders', () => {
  const store = { failure: '', peers: [] as { leader: number }[] };
  const readiness = readinessOf(store);
  expect(readiness()).toBe('');
  store.peers = [{ leader: 7 }, { leader: 0 }];
  expect(readiness()).toBe('1 of 2 replicas know no leader yet');
  store.peers = [{ leader: 7 }, { leader: 8 }];
  expect(readiness()).toBe('');
  store.peers = [{ leader: 0 }];
  expect(readiness()).toBe('');
  store.failure = 'cannot sync /private/path';
  expect(readiness()).toBe('the node has stopped');
});

it('only the probes work without a valid client certificate, also in a resumed TLS session', async () => {
  const pem = (name: string) => readFileSync(`test/support/tls/${name}.pem`);
  const own = { cert: pem('cert'), key: pem('key') };
  const source = { stats: () => ({}), health: () => '', readiness: () => 'not yet' };
  const server = await startMetricsServer(source, {}, { ...own, ca: own.cert });
  onTestFinished(() => server.close());
  const statusesOf = async (certificate: object): Promise<unknown[]> => {
    // The agent keeps the TLS session of its first connection.
    const agent = new Agent({ ...certificate, rejectUnauthorized: false });
    const statuses: unknown[] = [];
    let resumed = 0;
    for (const path of ['/livez', '/readyz/', '/health', '/metrics', '/livez/../debug/vars']) {
      await new Promise((resolve, reject) => {
        get(server.url, { agent, path }, (response) => {
          if ((response.socket as Partial<TLSSocket>).isSessionReused?.()) resumed++;
          statuses.push(response.statusCode);
          response.resume().on('end', resolve);
        }).on('error', reject);
      });
    }
    expect(resumed).toBeGreaterThan(0);
    return statuses;
  };
  expect(await statusesOf(own)).toEqual([200, 503, 200, 200, 200]);
  expect(await statusesOf({})).toEqual([200, 503, 403, 403, 403]);
  expect(await statusesOf({ ...own, cert: pem('expired') })).toEqual([200, 503, 403, 403, 403]);
});
