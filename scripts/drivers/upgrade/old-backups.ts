/**
 * Workdirs, backups and change logs that the old release writes, and that this build must open, restore and continue.
 */

import { mkdtempSync, rmSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import type * as Library from '../../../src/index.js';
import { THIS_BUILD } from '../../lib/cluster-plan.js';
import { dataOf, nokv, type Output, startNokvOf } from '../chaos/commands.js';
import type { Db } from '../chaos/load.js';
import { check, checkEqual, padded, range } from '../chaos/run.js';
import type { Testbed } from '../chaos/testbed.js';
import { IndexedRows } from './indexed-rows.js';

const PREFIX = 'old/backed-up/';
export const TEXT = { keyEncoding: 'utf8', valueEncoding: 'utf8' } as const;

interface Row {
  readonly key: string;
  readonly value: string;
}

export const embeddedOf = (build: string): typeof Library =>
  createRequire(import.meta.url)(join(build, 'entry/index.cjs')) as typeof Library;
/** The rows of one stage. Stages sort in order, and the larger values go to the value log. */
const rowsOf = (stage: number): Row[] =>
  range(20).map((i) => ({
    key: `${PREFIX}${stage}/${padded(i, 2)}`,
    value: `${i} `.repeat(i * 300),
  }));

/** The plain rows come last, so a restore that has them must have the whole stage. */
async function writeStage(db: Library.Database<string, string>, stage: number, indexed: IndexedRows): Promise<void> {
  await indexed.write(db, stage);
  await db.batch(rowsOf(stage).map((row) => ({ type: 'put', ...row })));
}

/** Returns false if the workdir lacks the last of the first `stages` stages. Otherwise it must hold exactly those. */
async function hasStages(workdir: string, stages: number, indexed: IndexedRows): Promise<boolean> {
  await using db = await embeddedOf(THIS_BUILD).open(workdir, TEXT);
  const rows = Array.from(db.scan({ prefix: PREFIX }), ({ key, value }) => ({ key, value }));
  const expected = range(stages).flatMap(rowsOf);
  if (rows.at(-1)?.key !== expected.at(-1)?.key) return false;
  checkEqual(rows, expected, `the rows of ${workdir}`);
  await indexed.verify(db);
  return true;
}

/** Restores the end of a target's change log with `build`, and returns the command's output and the new workdir. */
export async function restore(build: string, target: string): Promise<[Output<unknown>, string]> {
  const to = `${target}-restored`;
  rmSync(to, { recursive: true, force: true });
  const flags = ['--from', target, '--at', 'latest', '--to', to];
  return [await startNokvOf(build, 'backup', 'restore', ...flags).ended, to];
}

/** The old release must refuse the WAL of this build, until the manual's steps for going back have replaced it. */
async function goBack(oldBuild: string, workdir: string): Promise<void> {
  const outcome = await embeddedOf(oldBuild)
    .open(workdir, TEXT)
    .then(
      (db) => db.close().then(() => 'opened'),
      (error: unknown) => (error as Library.NokvError).code,
    );
  checkEqual(outcome, 'NOKV_FORMAT', 'the open of an upgraded workdir by the old release');
  await using db = await embeddedOf(THIS_BUILD).open(workdir, { ...TEXT, multiProcess: true });
  await db.flush();
}

/**
 * The old release, this build and the old release again open one workdir and follow it into one target. Each restores
 * the other's log.
 */
export async function checkEmbedded({ run }: Testbed, oldBuild: string): Promise<void> {
  const home = mkdtempSync(join(run.home, 'embedded-'));
  const [workdir, target] = [join(home, 'db'), join(home, 'target')];
  const indexed = new IndexedRows('backed-up');
  let stages = 0;
  for (const build of [oldBuild, THIS_BUILD, oldBuild]) {
    const db = await embeddedOf(build).open(workdir, TEXT);
    await writeStage(db, stages++, indexed);
    await db.flush();
    const follower = await db.followBackup(target);
    await follower.checkpoint();
    await writeStage(db, stages++, indexed);
    await db.close();
    for (const restorer of build === THIS_BUILD ? [THIS_BUILD, oldBuild] : [THIS_BUILD]) {
      const [output, restored] = await restore(restorer, target);
      dataOf(output);
      check(
        await hasStages(restored, stages, indexed),
        () => `the restore by ${restorer} lacks the latest rows: ${output.transcript}`,
      );
    }
    dataOf(await nokv('backup', 'verify', '--from', target));
    if (build === THIS_BUILD) await goBack(oldBuild, workdir);
  }
  check(await hasStages(workdir, stages, indexed), () => 'the old workdir lacks the latest rows');
  rmSync(home, { recursive: true });
}

/** A target into which the followers of both releases log the cluster, one after the other. */
export class ClusterTarget {
  readonly #bed: Testbed;
  readonly #target: string;
  readonly #indexed = new IndexedRows('backed-up');
  #stages = 0;

  constructor(bed: Testbed) {
    this.#bed = bed;
    this.#target = join(mkdtempSync(join(bed.run.home, 'backups-')), 'target');
  }

  /**
   * Runs a follower of `build` during two writes. This build must then restore all rows so far, the last ones from the
   * change log.
   */
  async follow(build: string, db: Db): Promise<void> {
    const { run, cluster } = this.#bed;
    const flags = ['--cluster', cluster.addresses.join(','), '--to', this.#target];
    const follower = startNokvOf(build, 'backup', 'follow', ...flags);
    for (let i = 0; i < 2; i++) {
      const stage = this.#stages++;
      await run.retry('writing rows to back up', () => writeStage(db, stage, this.#indexed));
      await run.until('the target restores the latest rows', async () => {
        const [{ status }, restored] = await restore(THIS_BUILD, this.#target);
        return status === 0 && hasStages(restored, this.#stages, this.#indexed);
      });
    }
    follower.child.kill('SIGTERM');
    dataOf(await follower.ended);
    dataOf(await nokv('backup', 'verify', '--from', this.#target));
  }
}
