/**
 * Random commands of all types to `nokv redis` and to redis-server 7.4, 400 for each seed. The answers must be equal.
 * Needs a build.
 *
 *   npm run test:redis-fuzz -- [--seeds 10000] [--seed 1] [--regions N] [--pipeline N]
 *
 * Every fifth seed works mostly on strings that are large enough to be stored in chunks.
 *
 *   --regions    nokv serves a cluster of three nodes with this many regions, instead of a workdir
 *   --pipeline   the most commands that nokv gets at once, by default about 50. A cluster runs short pipelines at the
 *                leader, and long ones mostly in the gateway, because they keep changing between regions and paths.
 *
 * The exit status is 1 when an answer differs. A few seeds in ten thousand report a side effect of Redis that the
 * gateway does not copy:
 * its SORT changes the encoding of a sorted set, after which ZSCAN prints 17 digits, and its SORT refuses numbers as
 * small as 5e-324.
 */

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { build } from 'esbuild';
import { startNokv, startRedis, stopServer, withBackend } from '../lib/redis-servers.mjs';
import { flagsOf, integerOf, orUsage } from '../lib/usage.mjs';

const flags = flagsOf(import.meta.url, {
  seeds: { type: 'string', default: '1000' },
  seed: { type: 'string', default: '1' },
  regions: { type: 'string' },
  pipeline: { type: 'string', default: '1000' },
});
const { seeds, firstSeed, regions, depth } = orUsage(import.meta.url, () => ({
  seeds: integerOf(flags, 'seeds', 1, 2 ** 30),
  firstSeed: integerOf(flags, 'seed', 0, 2 ** 30),
  regions: flags.regions === undefined ? undefined : integerOf(flags, 'regions', 1, 64),
  depth: integerOf(flags, 'pipeline', 1, 1000),
}));

const home = mkdtempSync(join(tmpdir(), 'nokv-redis-fuzz-'));

async function compareAll(servers) {
  const outfile = join(home, 'wire-fuzz.mjs');
  const entryPoints = [join(import.meta.dirname, '../../test/redis/commands/wire-fuzz.ts')];
  await build({ entryPoints, outfile, bundle: true, format: 'esm', platform: 'node' });
  const { compareSeed, RespClient } = await import(pathToFileURL(outfile).href);
  const [theirs, ours] = await Promise.all(servers.map(({ port }) => RespClient.connect({ host: '127.0.0.1', port })));
  let failed = 0;
  for (let i = 0; i < seeds; i++) {
    const difference = await compareSeed(firstSeed + i, ours, theirs, depth);
    if (difference === undefined) continue;
    failed++;
    console.log(difference);
  }
  ours.close();
  theirs.close();
  console.log(`${seeds - failed} seeds with equal answers, ${failed} with a difference`);
  process.exitCode = failed === 0 ? 0 : 1;
}

await withBackend(join(home, 'nokv'), regions, async (place) => {
  const servers = [];
  try {
    servers.push(await startRedis(home));
    servers.push(await startNokv(...place));
    await compareAll(servers);
  } finally {
    for (const { server } of servers) await stopServer(server);
    rmSync(home, { recursive: true, force: true });
  }
});
