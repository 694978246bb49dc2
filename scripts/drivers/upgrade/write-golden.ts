/**
 * Runs a release on the real disk, and packs what it has stored. test/engine/golden/released-files.ts describes the
 * result.
 */

import { mkdirSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type * as Library from '../../../src/index.js';
import { writeGolden } from '../../../test/engine/golden/released-files.js';
import { isAtLeast, type Release } from '../../lib/releases.mjs';
import { dataOf, startNokvOf } from '../chaos/commands.js';
import { RedisConnection } from '../chaos/redis.js';
import { range, type Run } from '../chaos/run.js';
import { Testbed } from '../chaos/testbed.js';
import { abandonLocks, LOCK_CUTS } from './abandoned-locks.js';
import { beginHistory, writeHistory } from './change-history.js';
import { GOLDEN_CUT, goldenRedisData, GOLDEN_STAGES, lastKeyOf, writeGoldenStage } from './golden-rows.js';
import { embeddedOf, restore, TEXT } from './old-backups.js';

interface Settings {
  readonly release: Release;
  /** A built checkout of the release. */
  readonly build: string;
}

type Files = [string, Uint8Array][];

export async function test(run: Run, settings: Settings): Promise<void> {
  const { release, build } = settings;
  const files: Files = [];
  const token = await writeEmbedded(join(run.home, 'embedded'), settings, files);
  const options = {
    build,
    splitKeys: [...LOCK_CUTS, GOLDEN_CUT],
    gateways: 1,
    proxied: 'stores',
  } as const;
  const clusterId =
    release.clusterVersion === 0
      ? undefined
      : await Testbed.use(run, options, (bed) => writeCluster(bed, settings, files));
  run.report['files'] = files.length;
  run.report['bytes'] = writeGolden(release, { writtenMs: Date.now(), token, clusterId, files });
}

/**
 * Adds the files of a directory under the path `to`. A lock names a process of this machine, which no other machine
 * could find dead.
 */
function pack(files: Files, directory: string, to: string): void {
  for (const name of readdirSync(directory, { recursive: true, encoding: 'utf8' }).sort()) {
    const path = join(directory, name);
    if (statSync(path).isFile() && name !== 'LOCK') files.push([`${to}/${name}`, readFileSync(path)]);
  }
}

/**
 * Packs the workdir while it is open, as a kill would leave it: the last stage is only in the WAL. Returns the token of
 * a watch.
 */
async function writeEmbedded(home: string, { release, build }: Settings, files: Files): Promise<string | undefined> {
  const [workdir, target] = [join(home, 'db'), join(home, 'backups')];
  mkdirSync(home);
  // Earlier releases have no encodings, but their writes take strings. Their only entry point is a module.
  const db = isAtLeast(release, '0.4')
    ? await embeddedOf(build).open(workdir, TEXT)
    : ((await ((await import(pathToFileURL(join(build, 'dist/index.js')).href)) as typeof Library).open(
        workdir,
      )) as unknown as Library.Db<string, string>);
  const token = isAtLeast(release, '0.4') ? await beginHistory(db) : undefined;
  if (token !== undefined) await writeHistory(build, db, home, 0);
  await writeGoldenStage(db, release, 0);
  await db.flush();
  if (isAtLeast(release, '0.4')) await db.backup(target);
  const follower = isAtLeast(release, '0.5.0') ? await db.followBackup(target) : undefined;
  await follower?.checkpoint();
  await writeGoldenStage(db, release, 1);
  await db.sync();
  await follower?.stop();
  pack(files, workdir, '/db');
  if (isAtLeast(release, '0.4')) pack(files, target, '/backups');
  await db.close();
  return token;
}

/** Kills the cluster while it has the locks of dead clients. Returns the id of the cluster. */
async function writeCluster(bed: Testbed, settings: Settings, files: Files): Promise<string> {
  const { run, cluster } = bed;
  const { release, build } = settings;
  const target = join(run.home, 'cluster-backups');
  const clusterFlag = ['--cluster', cluster.addresses.join(',')];
  const flags = [...clusterFlag, '--to', target];
  const follower = isAtLeast(release, '0.5.0') ? startNokvOf(build, 'backup', 'follow', ...flags) : undefined;
  const db = await bed.connect({ build, timeoutMs: 60_000 });
  for (const stage of range(GOLDEN_STAGES)) {
    await run.retry('writing rows', () => writeGoldenStage(db, release, stage));
    if (follower !== undefined) {
      await run.until('the target restores the rows', () => restoresStage(build, target, stage));
    }
  }
  if (follower !== undefined) {
    follower.child.kill('SIGTERM');
    dataOf(await follower.ended);
    pack(files, target, '/cluster-backups');
  }
  if (isAtLeast(release, '0.10.0')) {
    // This is the only encryption rule that a cluster without keys can store.
    dataOf(await startNokvOf(build, 'cluster', 'encryption', 'lift', ...clusterFlag).ended);
  }
  // A gateway of cluster version 1 can stop answering for good if it waits for PD in the middle of a pipeline.
  const gateway = new RedisConnection(run, bed.gateway.port, release.clusterVersion > 1);
  await goldenRedisData(release).write(gateway);
  gateway.close();
  await abandonLocks(bed, build);
  await cluster.stop('SIGKILL');
  for (const node of cluster.nodes) pack(files, cluster.workdirOf(node), `/${node.name}`);
  const topology = readFileSync(join(cluster.workdirs[0]!, '../raft_config.json'), 'utf8');
  return (JSON.parse(topology) as { cluster_id: string }).cluster_id;
}

async function restoresStage(build: string, target: string, stage: number): Promise<boolean> {
  const [{ status }, restored] = await restore(build, target);
  if (status !== 0) return false;
  const db = await embeddedOf(build).open(restored, TEXT);
  const hasStage = db.has(lastKeyOf(stage));
  await db.close();
  rmSync(restored, { recursive: true });
  return hasStage;
}
