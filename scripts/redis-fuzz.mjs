/**
 * Random commands of all types to `nokv redis` and to redis-server 7.0, 400 for each seed. The answers must be equal. Needs a build.
 *
 *   npm run test:redis-fuzz -- [--seeds 10000] [--seed 1] [--regions N]
 *
 * With --regions, nokv serves a cluster of three nodes. Exit status 1 when an answer differs.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { build } from 'esbuild';
import { Playground } from './cluster/playground.mjs';
import { placeOf, startNokv, startRedis, stopServer } from './redis/servers.mjs';
import { flagsOf } from './usage.mjs';

const flags = flagsOf(import.meta.url, {
  seeds: { type: 'string', default: '1000' },
  seed: { type: 'string', default: '1' },
  regions: { type: 'string' },
});

const home = mkdtempSync(join(tmpdir(), 'nokv-redis-fuzz-'));
const workdir = join(home, 'nokv');
const cluster = flags.regions === undefined ? undefined : new Playground(workdir);
const servers = [];
try {
  const outfile = join(home, 'wire-fuzz.mjs');
  const entryPoints = [join(import.meta.dirname, '../test/redis/commands/wire-fuzz.ts')];
  await build({ entryPoints, outfile, bundle: true, format: 'esm', platform: 'node' });
  const { compareSeed, RespClient } = await import(pathToFileURL(outfile).href);
  servers.push(await startRedis(home));
  servers.push(await startNokv(...(await placeOf(workdir, cluster, flags.regions))));
  const [theirs, ours] = await Promise.all(
    servers.map(({ port }) => RespClient.connect({ host: '127.0.0.1', port })),
  );
  let failed = 0;
  for (let i = 0; i < Number(flags.seeds); i++) {
    const difference = await compareSeed(Number(flags.seed) + i, ours, theirs);
    if (difference === undefined) continue;
    failed++;
    console.log(difference);
  }
  ours.close();
  theirs.close();
  console.log(
    `${Number(flags.seeds) - failed} seeds with equal answers, ${failed} with a difference`,
  );
  process.exitCode = failed === 0 ? 0 : 1;
} finally {
  for (const { server } of servers) await stopServer(server);
  await cluster?.end();
  rmSync(home, { recursive: true, force: true });
}
