/** Workdirs, backups and change logs that the old release writes, and that this build must open, restore and continue. */
import { mkdtempSync, rmSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import type * as Library from '../../../src/index.js';
import { THIS_BUILD } from '../../lib/cluster-plan.js';
import { dataOf, nokv, startNokvOf } from '../chaos/commands.js';
import type { Db } from '../chaos/load.js';
import { checkEqual, padded, range } from '../chaos/run.js';
import type { Testbed } from '../chaos/testbed.js';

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
const putsOf = (stage: number): ({ type: 'put' } & Row)[] =>
  rowsOf(stage).map((row) => ({ type: 'put', ...row }));

async function storedRows(workdir: string): Promise<Row[]> {
  const db = await embeddedOf(THIS_BUILD).open(workdir, TEXT);
  const rows = Array.from(db.scan({ prefix: PREFIX }), ({ key, value }) => ({ key, value }));
  await db.close();
  return rows;
}

/** Returns the rows at the end of a target's change log, or undefined if the target cannot be restored. */
async function restoredRows(target: string): Promise<Row[] | undefined> {
  const to = `${target}-restored`;
  const { status } = await nokv(
    'backup',
    'restore',
    '--from',
    target,
    '--at',
    'latest',
    '--to',
    to,
  );
  const rows = status === 0 ? await storedRows(to) : undefined;
  rmSync(to, { recursive: true, force: true });
  return rows;
}

/** Each build in turn opens one workdir and follows it into one target. */
export async function checkEmbedded({ run }: Testbed, oldBuild: string): Promise<void> {
  const home = mkdtempSync(join(run.home, 'embedded-'));
  const [workdir, target] = [join(home, 'db'), join(home, 'target')];
  for (const [stage, build] of [oldBuild, THIS_BUILD].entries()) {
    const db = await embeddedOf(build).open(workdir, TEXT);
    await db.batch(putsOf(2 * stage));
    await db.flush();
    const follower = await db.followBackup(target);
    await follower.checkpoint();
    await db.batch(putsOf(2 * stage + 1));
    await db.close();
    const expected = range(2 * stage + 2).flatMap(rowsOf);
    checkEqual(await restoredRows(target), expected, 'the restored rows of an embedded database');
    dataOf(await nokv('backup', 'verify', '--from', target));
  }
  checkEqual(await storedRows(workdir), range(4).flatMap(rowsOf), 'the rows of the old workdir');
  rmSync(home, { recursive: true });
}

/** A target into which the followers of both releases log the cluster, one after the other. */
export class ClusterTarget {
  readonly #bed: Testbed;
  readonly #target: string;
  #stages = 0;

  constructor(bed: Testbed) {
    this.#bed = bed;
    this.#target = join(mkdtempSync(join(bed.run.home, 'backups-')), 'target');
  }

  /** Runs a follower of `build` during two writes. This build must then restore all rows so far, the last ones from the change log. */
  async follow(build: string, db: Db): Promise<void> {
    const { run, cluster } = this.#bed;
    const flags = ['--cluster', cluster.addresses.join(','), '--to', this.#target];
    const follower = startNokvOf(build, 'backup', 'follow', ...flags);
    for (let i = 0; i < 2; i++) {
      const stage = this.#stages++;
      await run.retry('writing rows to back up', () => db.batch(putsOf(stage)));
      const expected = range(this.#stages).flatMap(rowsOf);
      const rows = await run.until('the target restores the latest rows', async () => {
        const restored = await restoredRows(this.#target);
        return restored?.at(-1)?.key === expected.at(-1)?.key && restored;
      });
      checkEqual(rows, expected, 'the restored rows of the cluster');
    }
    follower.child.kill('SIGTERM');
    dataOf(await follower.ended);
    dataOf(await nokv('backup', 'verify', '--from', this.#target));
  }
}
