/** nokv top and nokv doctor against servers that run. */

import { describe, expect, it, onTestFinished } from 'vitest';
import { startMetricsServer } from '../../../src/env/metrics/metrics-server.js';
import { shellHome } from '../support/in-shell.js';
import { startSmallCluster } from '../support/small-cluster.js';

const { run } = shellHome();
const { address, storeMetrics } = await startSmallCluster();

describe('nokv top', () => {
  it('prints lines into a pipe, and ends with its reader', async () => {
    const { status, stdout } = await run(
      `set -o pipefail; nokv top --expvar ${storeMetrics} -i 100ms | head -3`,
      'bash',
    );
    expect(stdout).toMatch(/^TIME +READS\/s.*STATE\n(\d\d:\d\d:\d\d( +\S+){6} +ok\n){2}$/);
    expect(status).toBe(0);
  });

  it('prints JSON Lines of a cluster', async () => {
    const { stdout } = await run(`nokv top --cluster ${address} -n 1 --json`);
    expect(
      stdout
        .trim()
        .split('\n')
        .map((line): unknown => JSON.parse(line)),
    ).toMatchObject([
      { regions: 1, stores: [{ id: 1, address, leaders: 1 }] },
      { end: true, samples: 1 },
    ]);
  });

  it('offers --expvar when no address is given', async () => {
    expect((await run('nokv top')).stderr).toContain('--expvar');
  });

  it('refuses an interval that is too short', async () => {
    expect((await run(`nokv top --cluster ${address} -i 1ms`)).status).toBe(2);
  });
});

describe('nokv doctor', () => {
  it('finds a cluster healthy once its store has reported', async () => {
    await expect
      .poll(async () => (await run(`nokv doctor --cluster ${address}`)).stdout, {
        timeout: 20_000,
        interval: 500,
      })
      .toMatch(/1 store, 1 region, control plane: up\nbackup [^]*\n\nhealthy\n$/);
  });

  it('notes a small cache in text and in JSON, and leaves the status alone', async () => {
    const cache = { block: { repeatedMisses: 0 }, rows: { hits: 10_000, misses: 10_000 } };
    const server = await startMetricsServer({ stats: () => ({ cache }) });
    onTestFinished(() => server.close());
    const command = `nokv doctor --expvar ${server.url}`;
    expect((await run(command)).stdout).not.toContain('cache-small');
    cache.block.repeatedMisses = 6000;
    expect(await run(command)).toMatchObject({ status: 0, stdout: expect.stringContaining('cache-small'), stderr: '' });
    expect(JSON.parse((await run(`${command} --json`)).stdout)).toMatchObject({
      data: { is_healthy: true, findings: [{ id: 'cache-small', severity: 'note' }] },
    });
  });

  it('ends with status 4 for a process in trouble, and its commands run', async () => {
    const server = await startMetricsServer({
      stats: () => ({ compaction: { last_error: 'EIO', max_score: 3 } }),
      health: () => 'region 7 has no leader',
    });
    onTestFinished(() => server.close());
    const { status, stdout } = await run(`nokv doctor --expvar ${server.url}`);
    expect(status).toBe(4);
    expect(stdout).toContain('seen   region 7 has no leader');
    const commands = stdout.match(/(?<=^ {2}run +)nokv.*/gm) ?? [];
    const shown = await run(`export NOKV_COUNT=1 NOKV_INTERVAL=100ms; ${commands.join(' && ')}`);
    expect(shown.stdout).toMatch(/failure +EIO.*FAILED EIO/s);
  });
});
