/**
 * Checks the change log against the full backups: each stretch of the log must turn one backup into the next. The check
 * only reads the target. It sets no restore pin, so it starts over with the remaining stretches if a prune removes a
 * backup meanwhile. See docs/internals/backups.md.
 */

import type { Env } from '../../base/env.js';
import { NokvError, typeError } from '../../base/errors.js';
import type { ObjectStore } from '../../base/object-store.js';
import { settledPath } from '../../engine/files/settled-path.js';
import type { OpenOptions } from '../../engine/options.js';
import { isUnreadable } from '../log/chain.js';
import { type MeterOptions, RestoreMeter } from '../restore/restore-meter.js';
import { newStagingPath, removeAbandoned, stagingEnv, withStaging } from '../restore/staging-directory.js';
import { backupIds } from '../target/target.js';
import { mustHaveRoom, replayPair, type ReplaySite, roomFor } from './replay-pair.js';
import type { ReplayedStretch, ReplayReport, UncheckedStretch } from './replay-report.js';
import { type BackupPair, findStretches, type Stretches } from './stretches.js';

const DIRECTORY_PREFIX = 'nokv-replay-';
/** Each further attempt needs another prune. */
const ATTEMPTS_MAX = 10;

export interface ReplayChoice {
  /**
   * If true, the call also applies the change log to each full backup, and compares the rows with the next one.
   * `'newest'` does that only for the newest stretch, and `id` for the stretch that ends at that backup. Default:
   * false.
   */
  readonly replay?: boolean | 'newest' | undefined;
  /**
   * The directory in which `replay` restores the backups. It needs room for one copy of the database. Default: that of
   * the system.
   */
  readonly tempDirectory?: string | undefined;
}

/** A valid request for the check. */
export interface ReplayRequest {
  /** All stretches, the newest one, or the one that ends at the backup with this id. */
  readonly selection: 'all' | 'newest' | number;
  readonly tempDirectory: string;
}

export interface ReplayCheckOptions extends ReplayRequest, MeterOptions {
  /**
   * True if the caller reports damage of the target. A stretch that cannot be read is then left out, and is no error.
   */
  readonly isDamaged: boolean;
  /** Applies to the temporary databases. */
  readonly engine: OpenOptions;
}

/** Returns undefined unless the options ask for a replay. @throws TypeError; NokvError NOKV_INVALID */
export function replayRequestOf(
  { fs, host }: Env,
  store: ObjectStore,
  options: ReplayChoice & { readonly id?: number | undefined },
): ReplayRequest | undefined {
  const { id, replay = false, tempDirectory = host.tempDirectory ?? '.' } = options;
  if (typeof replay !== 'boolean' && (replay as unknown) !== 'newest') {
    throw typeError('Cannot verify: replay must be true, false or "newest"');
  }
  if (typeof tempDirectory !== 'string' || tempDirectory === '') {
    throw typeError('Cannot verify: tempDirectory must be the path of a directory');
  }
  if (replay === false) return undefined;
  if (replay === 'newest' && id !== undefined) {
    const message = 'Cannot replay both the newest stretch and that of a given backup';
    throw new NokvError('NOKV_INVALID', message, { hint: 'Leave out one of the two options' });
  }
  const directory = settledPath(fs, tempDirectory);
  const refusal = (why: string): NokvError =>
    new NokvError('NOKV_INVALID', `Cannot replay the log in ${directory}: ${why}`, {
      hint: 'Name another directory with --temp-dir, or with the option tempDirectory',
      details: { directory },
    });
  if (fs.stat(directory)?.isDirectory !== true) throw refusal('it is not a directory');
  // Joining a name to the target yields its path with the separator of the platform at the end.
  const inTarget = store.directory && fs.join(store.directory, '_').slice(0, -1);
  if (inTarget !== undefined && fs.join(directory, '_').startsWith(inTarget)) throw refusal('it is in the target');
  return { selection: id ?? (replay === true ? 'all' : replay), tempDirectory: directory };
}

/**
 * @throws (rejects) NokvError NOKV_NOT_FOUND if an intact target has no stretch to check, NOKV_CHANGED if prunes keep
 * removing its backups; IoError NOKV_NO_SPACE; the errors of a restore into a workdir
 */
export function checkReplays(env: Env, store: ObjectStore, options: ReplayCheckOptions): Promise<ReplayReport> {
  const { tempDirectory } = options;
  const directory = newStagingPath(env, tempDirectory, DIRECTORY_PREFIX);
  return withStaging(env, directory, async () => {
    await removeAbandoned(env, tempDirectory, DIRECTORY_PREFIX, env.fs.accessOf?.(directory)?.uid);
    const check = new ReplayCheck(stagingEnv(env, store.sealing !== undefined), store, directory, options);
    for (let attempt = 1; attempt <= ATTEMPTS_MAX; attempt++) {
      const report = await check.attempt();
      if (report !== undefined) return report;
    }
    const message = `Cannot replay the change log in ${store.location}: prunes keep removing its backups`;
    throw new NokvError('NOKV_CHANGED', message, { hint: 'Verify first, and prune afterwards' });
  });
}

class ReplayCheck {
  readonly #site: ReplaySite;
  readonly #options: ReplayCheckOptions;
  /** The results of all attempts. A difference stays in the report even if a prune has removed its backups since. */
  readonly #stretches: ReplayedStretch[] = [];
  #doneBytes = 0;
  /** The meter learns the size of each restore only when that restore begins, so the total is computed in advance. */
  #plannedBytes = 0;

  constructor(env: Env, store: ObjectStore, directory: string, options: ReplayCheckOptions) {
    const onProgress = (done: number): void => {
      this.#doneBytes = done;
      options.onProgress?.(done, Math.max(done, this.#plannedBytes));
    };
    const meter = new RestoreMeter(env.clock, { ...options, onProgress });
    this.#site = { env, store, directory, meter, engine: options.engine };
    this.#options = options;
  }

  /** Checks the stretches that no earlier attempt has checked. Returns undefined if a prune has interfered. */
  async attempt(): Promise<ReplayReport | undefined> {
    const { env, store } = this.#site;
    const { selection, isDamaged, signal, tempDirectory } = this.#options;
    const found = await findStretches(store, signal);
    const open = found.pairs.filter((pair) => !this.#isChecked(pair));
    const selected = selectedIn(found, selection);
    const pairs = open.filter((pair) => selected.has(pair));
    if (await this.#wasPruned(found.ids)) return undefined;
    if (selected.size + this.#stretches.length === 0 && !isDamaged) throw nothingToReplay(store, selection, found);
    mustHaveRoom(env, tempDirectory, pairs.map(roomFor).reduce(larger, 0));
    this.#plannedBytes = pairs.reduce(
      (sum, { from, to, log }) => sum + from.bytes + to.bytes + log.logBytes,
      this.#doneBytes,
    );
    const unchecked = [...found.unchecked];
    for (const pair of open) if (!selected.has(pair)) unchecked.push(leftOut(pair, 'not-selected'));
    for (const pair of pairs) {
      try {
        this.#stretches.push(await replayPair(this.#site, pair));
      } catch (error) {
        if (signal?.aborted === true || !(error instanceof NokvError)) throw error;
        if (await this.#wasPruned([pair.from.id, pair.to.id])) return undefined;
        if (!isDamaged || !isUnreadable(error)) throw error;
        unchecked.push(leftOut(pair, 'damaged'));
      }
    }
    return { stretches: this.#stretches, unchecked: merged(unchecked) };
  }

  #isChecked({ from, to }: BackupPair): boolean {
    return this.#stretches.some(({ fromId, toId }) => fromId === from.id && toId === to.id);
  }

  /**
   * A prune deletes the record of a backup before its files and the log after it, so a remaining record rules out a
   * prune.
   */
  async #wasPruned(ids: readonly number[]): Promise<boolean> {
    const remaining = new Set(await backupIds(this.#site.store, this.#options.signal));
    return ids.some((id) => !remaining.has(id));
  }
}

const larger = (a: number, b: number): number => Math.max(a, b);

function selectedIn({ pairs }: Stretches, selection: ReplayRequest['selection']): Set<BackupPair> {
  if (selection === 'newest') return new Set(pairs.slice(-1));
  return new Set(pairs.filter(({ to }) => selection === 'all' || to.id === selection));
}

function leftOut({ from, to }: BackupPair, reason: UncheckedStretch['reason']): UncheckedStretch {
  return { fromMs: from.createdMs, toMs: to.createdMs, reason };
}

/** Sorts stretches by time, and joins the neighbours that have the same reason. */
function merged(stretches: readonly UncheckedStretch[]): UncheckedStretch[] {
  const result: UncheckedStretch[] = [];
  for (const next of stretches.toSorted((a, b) => a.fromMs - b.fromMs)) {
    const last = result.at(-1);
    if (last?.reason !== next.reason || last.toMs !== next.fromMs) result.push(next);
    else result[result.length - 1] = { ...last, toMs: next.toMs };
  }
  return result;
}

function nothingToReplay(
  { location: directory }: ObjectStore,
  selection: ReplayRequest['selection'],
  { unchecked }: Stretches,
): NokvError {
  const hint = unchecked.some(({ reason }) => reason === 'damaged')
    ? 'The log lacks a chunk; verify the whole target to find it'
    : 'Take a full backup while the follower runs, and try again some seconds later. Keep at least two backups when you prune';
  const why =
    typeof selection === 'number'
      ? `no change log leads from an earlier full backup to backup ${selection}`
      : 'no change log leads from one full backup to another';
  return new NokvError('NOKV_NOT_FOUND', `Cannot replay the log of ${directory}: ${why}`, {
    hint,
    details: { directory },
  });
}
