/**
 * The change history of a workdir with an ingest between its writes. From release 0.8.0 on, a ledger accounts for such
 * an ingest.
 */

import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { Db } from '../../../src/index.js';
import { THIS_BUILD } from '../../lib/cluster-plan.js';
import { check, checkEqual, range } from '../chaos/run.js';
import { embeddedOf, TEXT } from './old-backups.js';

type TextDb = Db<string, string>;

const PREFIX = 'history/';
const keysOf = (stage: number): string[] => ['before', 'ingested', 'later'].map((name) => `${PREFIX}${stage}/${name}`);

/** Makes the database keep its history, and returns a token from before all stages. */
export async function beginHistory(db: TextDb): Promise<string> {
  const watch = db.watch({ prefix: PREFIX });
  await db.put(`${PREFIX}start`, '');
  await watch.next();
  const { token } = watch;
  await watch.return();
  return token!;
}

/** Writes a row, ingests one and writes another. `db` is a database of `build`, and the table is built below `home`. */
export async function writeHistory(build: string, db: TextDb, home: string, stage: number): Promise<void> {
  const [before, ingested, later] = keysOf(stage);
  const writer = embeddedOf(build).openTableWriter(mkdtempSync(join(home, 'tables-')));
  writer.put(ingested!, '');
  const files = (await writer.finish()).map(({ file }) => file);
  await db.put(before!, '');
  await db.ingest(files);
  await db.put(later!, '');
  await db.flush();
}

/** A watch that resumes from `token` must deliver the changes of all stages, once and in order. */
export async function checkHistory(db: TextDb, token: string, stages: number): Promise<void> {
  const last = `${PREFIX}end`;
  const watch = db.watch({ prefix: PREFIX, after: token });
  await db.put(last, String(stages));
  const keys: string[] = [];
  for await (const change of watch) {
    if (change.type !== 'put') keys.push(change.type);
    else if (change.key !== last) keys.push(change.key);
    else if (change.value === String(stages)) break;
  }
  checkEqual(keys, range(stages).flatMap(keysOf), 'the changes of a resumed watch');
}

/** The old release and this build open one workdir in turn. Each reads the history of the other, and adds a stage. */
export async function checkSharedHistory(parent: string, oldBuild: string): Promise<void> {
  const home = mkdtempSync(join(parent, 'history-'));
  const workdir = join(home, 'db');
  let token: string | undefined;
  for (const [stage, build] of [oldBuild, THIS_BUILD, oldBuild, THIS_BUILD].entries()) {
    // Without `multiProcess`, this build would write a WAL that the old release refuses.
    await using db = await embeddedOf(build).open(workdir, { ...TEXT, multiProcess: stage === 1 });
    token ??= await beginHistory(db);
    await checkHistory(db, token, stage);
    await writeHistory(build, db, home, stage);
    await db.close();
    check(existsSync(join(workdir, 'changes/ledger.json')), () => `void: ${build} left no ledger`);
  }
  rmSync(home, { recursive: true });
}
