/** A machine with a backup target, on which tests play histories of a database and its copies. */

import { notedDatabase, OriginNote } from '../../../src/backup/history/origin.js';
import { pruneWith } from '../../../src/backup/prune-backups.js';
import { type RestoreOptions, restoreWith } from '../../../src/backup/restore/restore-workdir.js';
import { hasCode } from '../../../src/base/errors.js';
import { openDb } from '../../../src/library/embedded/open.js';
import { createDbEnv, text, TINY } from '../../engine/db-fixture.js';
import { createFile } from '../../support/files.js';
import { drive } from '../log/log-fixture.js';

export const TARGET = '/backups';
export const DAY_MS = 86_400_000;
export const LATEST = { at: 'latest' } as const;

/** One machine, on which programs run one after another. */
export class Site {
  env = createDbEnv(1);
  #processes = 1;

  /** Kills the present process, and starts another. */
  nextProcess() {
    const { fs, clock, executor } = this.env;
    const disk = fs.killClone();
    fs.halt();
    executor.abandon();
    clock.advance(10);
    return (this.env = createDbEnv(++this.#processes, disk, { clock }));
  }

  async open(workdir: string) {
    const { clock } = this.nextProcess();
    const db = await openDb(this.env, workdir, { ...TINY, changeHistoryMs: 7 * DAY_MS });
    const put = async (...keys: string[]) => {
      for (const key of keys) await db.put(key, '1');
      await clock.run(2);
    };
    const follow = async (target = TARGET) => {
      const follower = await db.followBackup(target);
      const checkpoint = () => drive(clock, follower.checkpoint());
      await checkpoint();
      return checkpoint;
    };
    return { db, put, follow, close: () => drive(clock, db.close()) };
  }

  /** Runs a program that logs its writes. Returns a time at which the log has them. */
  async run(workdir: string, ...keys: string[]) {
    const { put, follow, close } = await this.open(workdir);
    const checkpoint = await follow();
    await put(...keys);
    const timeMs = await checkpoint();
    await close();
    return timeMs;
  }

  async backUp(workdir: string, ...keys: string[]) {
    const { db, put, close } = await this.open(workdir);
    await put(...keys);
    await db.backup(TARGET);
    await close();
  }

  async restore(options: RestoreOptions, workdir = `/restored-${this.#processes}`) {
    const { warning } = await restoreWith(this.nextProcess(), TARGET, workdir, options, TINY);
    await using db = await openDb(this.nextProcess(), workdir, { ...TINY, readOnly: true });
    return { keys: Array.from(db.scan(), ({ key }) => text(key)).join(' '), warning };
  }

  /** Restores the latest state as releases up to 0.9.0 do, so that the follower of the workdir begins a new chain. */
  async restoreForNewChain(workdir: string) {
    await this.restore(LATEST, workdir);
    const { fs } = this.env;
    const note = new OriginNote(fs, workdir, notedDatabase(fs, workdir) ?? '');
    await note.write({ ancestors: [], forkPoint: note.read()?.forkPoint });
  }

  /** Returns the keys of the restore or, if it refuses to choose, those of each state that it lists. */
  async answers(options: RestoreOptions) {
    try {
      const { keys, warning } = await this.restore(options);
      return warning === undefined ? [keys] : [keys, `warning: ${warning}`];
    } catch (error) {
      if (!hasCode(error, 'NOKV_INVALID')) throw error;
      return ['refused', ...(await this.listed((error as Error).message))];
    }
  }

  /** Restores each state that a message lists, without recording a choice. */
  async listed(message: string) {
    const answers = [];
    for (const item of message.split('; ')) {
      const [, flag, id, time] = /\(--(choose|id) (\d+)(?: --at ([^)]+))?\)/.exec(item) ?? [];
      const isToEnd = time === 'latest' || (flag === 'choose' && item.includes('of changes'));
      const at = isToEnd ? 'latest' : time === undefined ? undefined : Date.parse(time);
      answers.push((await this.restore({ id: Number(id), at })).keys);
    }
    return answers;
  }

  copy(from: string, to: string) {
    const { fs } = this.env;
    if (fs.stat(from)?.isDirectory !== true) return createFile(fs, to, fs.readFile(from));
    fs.makeDirectory(to);
    for (const name of fs.list(from)) this.copy(`${from}/${name}`, `${to}/${name}`);
  }

  prune(keep: number, acrossDatabases = false) {
    return pruneWith(this.nextProcess(), TARGET, keep, { acrossDatabases });
  }
}
