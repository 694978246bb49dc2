/**
 * Reads a workdir without a lock, so that an application can start beside the browser. The workdir is opened for
 * writing only for the time of one edit.
 */

import type { Env, Timer } from '../../../base/env.js';
import { ChangedError, CorruptionError, IoError, NokvError } from '../../../base/errors.js';
import { type Db, openDb } from '../../../engine/db.js';
import { LOCK_NAME } from '../../../engine/files/file-names.js';
import { readMode, STANDALONE } from '../../../engine/files/mode-file.js';
import { settledPath } from '../../../engine/files/settled-path.js';
import { sightLock } from '../../../env/lock/lock-sighting.js';
import { loadOptions, openWorkdir } from '../../../library/embedded/open-workdir.js';
import { readTableHistory } from '../../../tools/diagnose/inspect/table-history.js';
import { DbRows } from '../../../tools/row-store/db-rows.js';
import { refreshFully } from '../../../tools/row-store/refresh.js';
import type { RowStore } from '../../../tools/row-store/row-store.js';
import { refineCorruptionHint } from '../../command/corruption-hint.js';
import type { Problem } from '../shared/messages.js';
import { problemOf } from './problem.js';
import type { Target } from './target.js';

/**
 * A reader holds open the files that the writer has deleted since the last refresh, so it also refreshes between
 * requests.
 */
const REFRESH_MS = 5_000;
/** The reader closes after this time without a request for rows. */
const IDLE_MS = 10 * 60_000;

/** A read-only database, which closes when it has been retired and its last request has ended. */
class Reader {
  readonly db: Db;
  readonly rows: RowStore;
  #users = 1;

  constructor(db: Db) {
    this.db = db;
    this.rows = new DbRows(db);
  }

  async use<T>(work: (rows: RowStore) => Promise<T>): Promise<T> {
    this.#users++;
    try {
      return await work(this.rows);
    } finally {
      await this.retire();
    }
  }

  async retire(): Promise<void> {
    if (--this.#users === 0) await this.rows.close();
  }
}

function hasHistory(workdir: string): boolean {
  try {
    return readTableHistory(workdir).edits.length > 0;
  } catch (error) {
    if (error instanceof NokvError) return false;
    throw error;
  }
}

export class WorkdirTarget implements Target {
  readonly kind = 'workdir';
  readonly name: string;
  startProblem: Problem | undefined;
  readonly #env: Env;
  readonly #optionsFile: string | undefined;
  #reader: Reader | undefined;
  #opening: Promise<Reader> | undefined;
  #timer: Timer | undefined;
  #usedMs = 0;

  private constructor(env: Env, workdir: string, optionsFile: string | undefined) {
    this.#env = env;
    this.name = settledPath(env.fs, workdir);
    this.#optionsFile = optionsFile;
  }

  /**
   * `optionsFile` applies when an edit opens the workdir for writing. A corrupt database is accepted if its manifest
   * has an edit to show.
   * @throws (rejects) the errors of `open` and `loadOptions`
   */
  static async open(env: Env, workdir: string, optionsFile?: string): Promise<WorkdirTarget> {
    if (optionsFile !== undefined) await loadOptions(optionsFile);
    const target = new WorkdirTarget(env, workdir, optionsFile);
    try {
      await target.read(() => Promise.resolve());
    } catch (error) {
      const isOfFile = error instanceof CorruptionError || error instanceof IoError;
      if (!isOfFile || !hasHistory(target.name)) throw error;
      await refineCorruptionHint(error);
      target.startProblem = problemOf(error);
    }
    return target;
  }

  async read<T>(work: (rows: RowStore) => Promise<T>): Promise<T> {
    this.#usedMs = this.#env.clock.monotonicMs();
    // An open that began before this request may have missed a write, so the request refreshes afterwards.
    await this.#opening?.catch(() => undefined);
    this.#refresh();
    return (this.#reader ?? (await (this.#opening ??= this.#open()))).use(work);
  }

  async #open(): Promise<Reader> {
    try {
      const reader = new Reader(await openDb(this.#env, this.name, { readOnly: true }));
      this.#reader = reader;
      this.#tickLater();
      return reader;
    } finally {
      this.#opening = undefined;
    }
  }

  /**
   * Retires a reader that cannot catch up, for example because the workdir was replaced. The next open reports a
   * lasting fault.
   */
  #refresh(): void {
    try {
      if (this.#reader !== undefined) refreshFully(this.#reader.db);
    } catch (error) {
      // After a retryable error, the reader keeps its last consistent state, because a new open would race with the
      // writer too.
      if (!(error instanceof ChangedError && error.retryable)) void this.#retire();
    }
  }

  #tickLater(): void {
    const { clock } = this.#env;
    this.#timer = clock.setTimer(REFRESH_MS, () => {
      if (clock.monotonicMs() - this.#usedMs > IDLE_MS) {
        void this.#retire();
      } else {
        this.#tickLater();
        this.#refresh();
      }
    });
  }

  /** A read-only database has nothing to lose, so a failure to close it is not reported. */
  async #retire(): Promise<void> {
    const reader = this.#reader;
    this.#reader = undefined;
    this.#timer?.cancel();
    await reader?.retire().catch(() => undefined);
  }

  async write<T>(work: (rows: RowStore) => Promise<T>): Promise<T> {
    const own = { createIfMissing: false, durability: 'disk' } as const;
    const rows = new DbRows(await openWorkdir(this.name, this.#optionsFile, own));
    try {
      return await work(rows);
    } finally {
      await rows.close();
    }
  }

  refusal(): Problem | undefined {
    try {
      return this.#refusal();
    } catch (error) {
      // The page needs its status to show the tree, even if the mode file is corrupt.
      if (error instanceof CorruptionError) return problemOf(error);
      throw error;
    }
  }

  #refusal(): Problem | undefined {
    const { fs, host } = this.#env;
    if (readMode(fs, this.name).mode !== STANDALONE) {
      return {
        code: 'NOKV_MODE',
        message: 'Edits are off, because this workdir belongs to a cluster',
        hint: 'Run "nokv ui --cluster HOST:PORT --write"',
      };
    }
    const lock = sightLock(fs.join(this.name, LOCK_NAME), host);
    if (lock?.state !== 'alive' || lock.isShared || lock.pid === host.pid) return undefined;
    return {
      code: 'NOKV_LOCKED',
      message: `Edits are off, because process ${lock.pid} has the database open without multiProcess`,
      hint: 'Stop that process, or let it open the database with the option multiProcess: true',
    };
  }

  async close(): Promise<void> {
    await this.#opening?.catch(() => undefined);
    await this.#retire();
  }
}
