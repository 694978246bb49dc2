/**
 * Restores a backup of either shape into an empty cluster. See docs/internals/backups.md.
 *
 *   1. Check that the cluster is empty, close the gate, and check again. Delete the metadata of former rows.
 *   2. Split and scatter the regions. Ingest the tables, and compare the digest of each one's range.
 *   3. For a point in time, apply the logged changes.
 *   4. Store the users and roles, and open the gate.
 *
 * Each step can be repeated, and the cluster record says which one was reached. So the same call continues an
 * interrupted restore. After the restore has finished, the same call only compares the cluster with the backup
 * (check-restored.ts).
 */

import { BACKUP_FAMILIES } from '../../../backup/cluster-backup.js';
import { withoutUsers } from '../../../backup/log/logged-users.js';
import type { RestorePlan } from '../../../backup/log/restore-plan.js';
import { RestorePin } from '../../../backup/restore-pin.js';
import { type MeterOptions, RestoreMeter } from '../../../backup/restore/restore-meter.js';
import { loadTables, type RestoreTable, tablesOf, wholeRangeOf } from '../../../backup/restore/restore-parts.js';
import { repeatedRestoreOf, type RestoredBackup, restoredBackupOf } from '../../../backup/restore/restore-result.js';
import {
  chooseRequested,
  recordChosen,
  type RestoreChoice,
  type RestoreSource,
  withDefaultState,
} from '../../../backup/restore/restore-source.js';
import { removeStaging } from '../../../backup/restore/staging-directory.js';
import type { Env } from '../../../base/env.js';
import { NokvError } from '../../../base/errors.js';
import { MIB } from '../../../base/limits.js';
import type { ObjectStore } from '../../../base/object-store.js';
import { timeText } from '../../../base/text/time-text.js';
import { timestampOf, wallMsOf } from '../../../base/time/timestamp.js';
import {
  ABANDONED_RESTORE,
  type RestoreState,
  restoreText,
  STEP_CHECK,
  STEP_DONE,
  STEP_LOG,
  STEP_TABLES,
} from '../../../cluster/rpc/messages/restore-state.js';
import type { BackupTotals } from '../../../engine/digest/backup-digest.js';
import { FAMILY_LOCK } from '../../../engine/key.js';
import { RestoredCheck } from './check-restored.js';
import { ClusterSink } from './cluster-sink.js';
import { checkPlainStores } from './plain-stores.js';
import { type ClusterAddress, RestoreSession } from './restore-session.js';
import { type RestoredUsers, UsersRestore } from './restore-users.js';
import { spreadRegions } from './spread-regions.js';
import { newCheckPath, stagingPath, withStagedTables } from './staged-backup.js';

export interface AbandonOptions {
  readonly signal?: AbortSignal | undefined;
  /** Where the backup of a workdir is unpacked for the time of the restore. Default: the current directory. */
  readonly stagingDirectory?: string | undefined;
}

export interface ClusterRestoreOptions extends RestoreChoice, MeterOptions, AbandonOptions {
  /** The size of the regions that the restore creates. Default: 64 MiB, which leaves them room to grow. */
  readonly regionBytes?: number | undefined;
  /** False leaves out the users and roles of the backup. Default: true. */
  readonly users?: boolean | undefined;
}

export interface RestoredCluster extends RestoredBackup {
  /** Absent if the source had no users or roles, if they were not wanted, or if an earlier run has dealt with them. */
  readonly users?: RestoredUsers;
}

const REGION_BYTES = 64 * MIB;
/** The number of applied changes is recorded at this interval. */
const SAVE_INTERVAL_MS = 10_000;
/** The longest wait for the cluster's time to pass that of the backup. */
const CLOCK_WAIT_MS_MAX = 60_000;

/**
 * After a failure or an abort the cluster goes on refusing clients, unless the restore had not begun to write.
 * @throws (rejects) NokvError NOKV_INVALID if the cluster has rows, or lacks a key or a secret; NOKV_REFUSED during
 * another restore; NOKV_DIFFERENT if a digest differs, or if most rows of a finished
 * restore are gone; NOKV_NOT_FOUND, CorruptionError and the errors of the store; the errors of `connect` and of writes
 */
export async function restoreIntoCluster(
  env: Env,
  cluster: ClusterAddress,
  store: ObjectStore,
  options: ClusterRestoreOptions = {},
): Promise<RestoredCluster> {
  const session = await RestoreSession.open(env, cluster);
  const pin = new RestorePin(env, store, `cluster ${session.identity}`, options.signal);
  try {
    const { state } = session;
    if (state.value === ABANDONED_RESTORE) throw otherRestore(state);
    const source = await chooseRequested(env, store, continuing(state, withDefaultState(options)));
    if (state.value !== 0 && state.value !== source.restoreId) throw otherRestore(state);
    if (state.value === 0 && state.finishedId === source.restoreId) {
      const difference = await checkRestored(env, session, source, options);
      await recordChosen(source, options.signal);
      return repeatedRestoreOf(source, difference);
    }
    if (state.value === 0 && (await session.contents()) === 'rows') throw notEmpty(state);
    await checkPlainStores(env, session.admin, source);
    const run = () => new ClusterRestore(env, session, source, options).run();
    const { compared, users } = await pin.holdDuring(source.backup.id, run);
    return { ...restoredBackupOf(source, compared), ...(users && { users }) };
  } finally {
    // An unfinished restore can continue only from the same backup.
    if (session.state.value === 0) await pin.remove();
    await session.close();
  }
}

/** Returns what differs from the restored state, if anything does. */
async function checkRestored(
  env: Env,
  { calls, identity }: RestoreSession,
  { store, backup, log }: RestoreSource,
  options: ClusterRestoreOptions,
): Promise<string | undefined> {
  const meter = new RestoreMeter(env.clock, options);
  const check = new RestoredCheck(env, calls, log, meter);
  if (backup.kind === 'cluster') return check.run(tablesOf(store, backup.record));
  const directory = await newCheckPath(env, options.stagingDirectory ?? '.', identity);
  return withStagedTables(env, store, backup.record, directory, meter, (tables) => check.run(tables));
}

/**
 * Deletes the rows of an unfinished restore, and opens the gate. Returns false if the cluster has no unfinished
 * restore.
 * @throws (rejects) the errors of `connect` and of writes. Calling it again then continues.
 */
export async function abandonRestore(
  env: Env,
  cluster: ClusterAddress,
  { signal, stagingDirectory = '.' }: AbandonOptions = {},
): Promise<boolean> {
  const session = await RestoreSession.open(env, cluster);
  try {
    const { value, step } = session.state;
    if (value !== 0 && step === STEP_CHECK) {
      await session.release();
    } else if (value !== 0) {
      // The other id keeps the restore from continuing on top of partly deleted rows.
      await session.claim({ value: ABANDONED_RESTORE, step: STEP_TABLES, backup: 0, atMs: 0 });
      const sink = new ClusterSink(env, session.calls, false, signal);
      for (const family of BACKUP_FAMILIES) await sink.clear(wholeRangeOf(family));
      await session.finish();
    }
    await removeStaging(env, stagingPath(env.fs, stagingDirectory, session.identity));
    return value !== 0;
  } finally {
    await session.close();
  }
}

/** The latest state may have moved on since the first run of an unfinished restore. */
function continuing({ value, step, backup, atMs }: RestoreState, choice: RestoreChoice): RestoreChoice {
  // A run that was interrupted in its first step may not have recorded its choice.
  if (choice.choose !== undefined && step === STEP_CHECK) return choice;
  const { id = choice.choose, at = 0, signal } = choice;
  const isLatest = at === 'latest' && (choice.id === undefined || atMs !== 0);
  const isSame = value !== 0 && (id ?? backup) === backup && (isLatest || at === atMs);
  return isSame ? { id: backup, at: atMs === 0 ? undefined : atMs, signal } : choice;
}

class ClusterRestore {
  readonly #env: Env;
  readonly #session: RestoreSession;
  readonly #source: RestoreSource;
  readonly #options: ClusterRestoreOptions;
  readonly #meter: RestoreMeter;
  /** The step that earlier runs have reached. */
  readonly #firstStep: number;
  readonly #sink: ClusterSink;
  /** Undefined if the users are not wanted, or an earlier run has stored them. */
  readonly #users: UsersRestore | undefined;

  constructor(env: Env, session: RestoreSession, source: RestoreSource, options: ClusterRestoreOptions) {
    this.#env = env;
    this.#session = session;
    this.#source = source;
    this.#options = options;
    this.#meter = new RestoreMeter(env.clock, options);
    this.#firstStep = session.state.value === 0 ? STEP_CHECK : session.state.step;
    this.#sink = new ClusterSink(env, session.calls, this.#firstStep > STEP_CHECK, options.signal);
    const wantsUsers = options.users !== false && this.#firstStep < STEP_DONE;
    this.#users = wantsUsers ? new UsersRestore(session.admin, source) : undefined;
  }

  /** `compared` is undefined if an earlier run has compared the totals. */
  async run(): Promise<{ compared: BackupTotals | undefined; users: RestoredUsers | undefined }> {
    const [session, { log }] = [this.#session, this.#source];
    this.#meter.expect(log?.logBytes ?? 0);
    let compared: BackupTotals | undefined;
    try {
      await this.#users?.begin(this.#options.signal);
      if (this.#firstStep >= STEP_LOG) await this.#claim(this.#firstStep);
      else compared = await this.#withTables((tables) => this.#load(tables));
      if (log !== undefined && this.#firstStep < STEP_DONE) await this.#applyLog(log);
      const users = await this.#restoreUsers();
      // If only a few nodes learn of the end, the next run must write nothing while that news spreads.
      await session.advance(STEP_DONE);
      await session.finish();
      return { compared, users };
    } catch (error) {
      throw await this.#failure(error);
    }
  }

  #withTables<T>(work: (tables: readonly RestoreTable[]) => Promise<T>): Promise<T> {
    const { store, backup } = this.#source;
    if (backup.kind === 'cluster') return work(tablesOf(store, backup.record));
    const { stagingDirectory = '.' } = this.#options;
    const directory = stagingPath(this.#env.fs, stagingDirectory, this.#session.identity);
    return withStagedTables(this.#env, store, backup.record, directory, this.#meter, async (tables, users) => {
      await this.#users?.takeBase(users);
      return work(tables);
    });
  }

  async #restoreUsers(): Promise<RestoredUsers | undefined> {
    // A run that continues in the log has not unpacked the backup of a workdir, which holds its users.
    if (this.#users?.isKnown === false && this.#source.backup.kind === 'workdir') {
      await this.#withTables(() => Promise.resolve());
    }
    return this.#users?.finish();
  }

  async #claim(step: number): Promise<void> {
    const { restoreId: value, backup, log } = this.#source;
    this.#options.signal?.throwIfAborted();
    const atMs = log?.timeMs ?? 0;
    await this.#session.claim({ value, step, backup: backup.id, atMs });
  }

  async #load(tables: readonly RestoreTable[]): Promise<BackupTotals> {
    const session = this.#session;
    const { regionBytes = REGION_BYTES, signal } = this.#options;
    await this.#claim(this.#firstStep);
    if (this.#firstStep === STEP_CHECK) {
      const contents = await session.contents();
      if (contents === 'rows') throw notEmpty(session.state);
      await recordChosen(this.#source, signal);
      if (contents === 'metadata') await this.#sink.clear(wholeRangeOf(FAMILY_LOCK));
      await this.#waitForClock();
      await spreadRegions(session.admin, tables, regionBytes, signal);
      await session.advance(STEP_TABLES);
    }
    this.#meter.expect(tables.reduce((sum, { bytes }) => sum + bytes, 0));
    return loadTables(this.#env, tables, this.#sink, this.#meter);
  }

  /** Lets the cluster's timestamps pass those of the backup. Moving them ahead instead would make rows expire early. */
  async #waitForClock(): Promise<void> {
    const { clock, log: logger } = this.#env;
    const { backup, log } = this.#source;
    if (backup.kind !== 'cluster') return;
    const above = Math.max(backup.record.timestamp, timestampOf(log?.timeMs ?? 0));
    for (;;) {
      const leadMs = wallMsOf(above) - wallMsOf((await this.#session.present()).version);
      if (leadMs < 0) return;
      if (leadMs > CLOCK_WAIT_MS_MAX) {
        logger.write('warn', "the backup's timestamp is ahead of the cluster's time", { leadMs });
        return;
      }
      this.#options.signal?.throwIfAborted();
      await clock.sleep(Math.min(leadMs + 1, 1000));
    }
  }

  /**
   * Replaying the log from any point that was reached before gives the same rows, so the progress is recorded only now
   * and then.
   */
  async #applyLog(log: RestorePlan): Promise<void> {
    const [session, { clock }] = [this.#session, this.#env];
    // A new claim keeps a delayed attempt of an ingest from landing on top of the changes.
    if (this.#firstStep < STEP_LOG) await this.#claim(STEP_LOG);
    const skipped = session.state.step - STEP_LOG;
    let [count, savedMs] = [0, clock.monotonicMs()];
    for await (const page of this.#meter.changesOf(log, { includesUsers: true })) {
      await this.#users?.takeLogged(page);
      const changes = withoutUsers(page);
      await this.#sink.apply(changes.slice(Math.max(0, skipped - count)));
      count += changes.length;
      if (count <= skipped || clock.monotonicMs() - savedMs < SAVE_INTERVAL_MS) continue;
      await this.#sink.flush();
      await session.advance(STEP_LOG + count);
      savedMs = clock.monotonicMs();
    }
    await this.#sink.flush();
  }

  /** Opens the gate again if nothing was written. Otherwise the returned error says that the gate stays closed. */
  async #failure(error: unknown): Promise<unknown> {
    const session = this.#session;
    if (session.isClaimed && session.state.step === STEP_CHECK) {
      await session.release().catch(() => undefined);
    }
    if (session.state.value === 0 || !(error instanceof NokvError)) return error;
    const { code, message, details, retryable } = error;
    if (code === 'NOKV_REFUSED' || details['option'] === 'users') return error;
    const hint =
      'The cluster refuses clients until the restore has finished. Fix the cause and run the command again, or delete the ' +
      'restored rows with "nokv backup restore --cluster ADDR --abandon"';
    return new NokvError(code, message, { hint, details, retryable, cause: error });
  }
}

/** Returns the flags that select the recorded restore, however its target has moved on. */
function flagsOf({ backup, atMs }: RestoreState): string {
  return `--id ${backup}${atMs === 0 ? '' : ` --at ${timeText(atMs)}`}`;
}

function notEmpty(state: RestoreState): NokvError {
  const wasRestored = state.value === 0 && state.backup !== 0;
  const repeat = wasRestored
    ? `. To repeat the restore that has filled this cluster, give ${flagsOf(state)}${state.atMs === 0 ? ' without --at' : ''}`
    : '';
  return new NokvError('NOKV_INVALID', 'Cannot restore into the cluster: it is not empty', {
    hint: `Start a new cluster, and keep its clients away until the restore has begun; nothing is ever overwritten${repeat}`,
  });
}

function otherRestore(state: RestoreState): NokvError {
  const abandon = '"nokv backup restore --cluster ADDR --abandon"';
  return new NokvError(
    'NOKV_REFUSED',
    `Cannot start this restore, because another one has not finished: ${restoreText(state)}`,
    {
      hint:
        state.value === ABANDONED_RESTORE
          ? `Run ${abandon} again`
          : `Continue it from the same target with ${flagsOf(state)}, or delete its rows with ${abandon}`,
    },
  );
}
