import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { exchange, RedisProcess } from '../support/redis-process.js';
import { startSmallCluster } from '../support/small-cluster.js';
import { nokv, ROOT } from '../support/spawn.js';

const cluster = await startSmallCluster();

/** Names of the metrics, suffixes of histograms included. */
async function scraped(url: string): Promise<Set<string>> {
  const text = await (await fetch(`${url}/metrics`)).text();
  return new Set([...text.matchAll(/^([a-z]\w*)/gm)].map(([name]) => name));
}

/** Names that an expression uses: those of Prometheus itself are known to be there. */
const usedIn = (text: string): string[] => text.match(/\b(nokv|process)_\w+/g) ?? [];

describe('nokv metrics', () => {
  it('prints rules and a dashboard whose metrics are all in a scrape of a running process', async () => {
    const server = await RedisProcess.start(temporaryDirectory(), [
      ...['--metrics-addr', '127.0.0.1:0'],
      ...['--backup-to', temporaryDirectory()],
      ...['--tls-port', '0', '--tls-cert', join(ROOT, 'test/support/tls/cert.pem')],
      ...['--tls-key', join(ROOT, 'test/support/tls/key.pem')],
    ]);
    await exchange(server.port, 'SET a 1\r\nQUIT\r\n');
    const urls = [server.ready.metrics ?? '', cluster.storeMetrics, cluster.pdMetrics];
    const known = new Set<string>();
    for (const url of urls) for (const name of await scraped(url)) known.add(name);
    const rules = nokv(['metrics', 'rules']);
    const dashboard = nokv(['metrics', 'dashboard']);
    const { panels } = JSON.parse(dashboard.stdout) as { panels: { targets?: object[] }[] };
    const drawn = panels.flatMap(({ targets = [] }) => usedIn(JSON.stringify(targets)));
    const asked = rules.stdout.match(/ expr: (.|\n {10})+/g) ?? [];
    expect(asked.length).toBeGreaterThan(15);
    expect(new Set(drawn).size).toBeGreaterThan(30);
    const used = [...new Set([...asked.flatMap(usedIn), ...drawn])];
    expect(used.filter((name) => !known.has(name))).toEqual([]);
  });

  it('gives them as JSON, too, and as files of the package', () => {
    const { data } = JSON.parse(nokv(['metrics', 'rules', '--json']).stdout) as {
      data: { file: string; text: string };
    };
    expect(data.text).toBe(readFileSync(join(ROOT, 'monitoring/nokv-rules.yml'), 'utf8'));
    expect(readFileSync(data.file, 'utf8')).toBe(data.text);
  });
});
