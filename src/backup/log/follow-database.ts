/** Implements `db.followBackup`: it connects an open database, a target and the follow loop, and ties their lifetimes together. */
import { ClosedError, NokvError } from '../../base/errors.js';
import type { DbParts } from '../../engine/parts.js';
import {
  type BackupOptions,
  backupToStore,
  mustBeStandalone,
  tieToWorkdir,
} from '../create-backup.js';
import { checkTargetOptions, openTarget, type TransferOptions } from '../target/target.js';
import { DatabaseSource } from './database-source.js';
import { FollowedTarget } from './followed-target.js';
import {
  type FollowerOptions,
  type LogFollower,
  startFollower,
  STOP_TIMEOUT_MS,
} from './follower.js';

/** The options of `Db.followBackup`. `bytesPerSecond`, `link` and `quick` apply to the full backups. */
export interface FollowBackupOptions
  extends TransferOptions, Pick<BackupOptions, 'link' | 'quick'> {
  /** Takes a full backup whenever the newest one is this old. Default: only when the log needs one. */
  readonly fullBackupEveryMs?: number | undefined;
}

/**
 * The handle of a running `Db.followBackup`.
 * @interface
 */
export type BackupFollower = Pick<LogFollower, 'stats' | 'checkpoint' | 'stop'>;

const OPTION_NAMES = new Set(['fullBackupEveryMs', 's3', 'bytesPerSecond', 'link', 'quick']);
const FULL_BACKUP_EVERY_MS_MIN = 1000;

/** `outlastsOutage` is the option of `startFollower`. @throws (rejects) the errors of `Db.followBackup` */
export async function followBackup(
  parts: DbParts,
  target: string,
  options: FollowBackupOptions = {},
  outlastsOutage = false,
): Promise<BackupFollower> {
  checkTargetOptions(options, OPTION_NAMES);
  const { fullBackupEveryMs, ...backupOptions } = options;
  checkInterval(fullBackupEveryMs);
  const { core, env, workdir } = parts;
  const queue = parts.mustWrite('follow');
  mustBeStandalone(env.fs, workdir);
  if (core.logFollower !== undefined) {
    throw new NokvError('NOKV_INVALID', 'Cannot follow: the database already has a follower', {
      hint: 'Stop that follower first',
    });
  }
  // `close` waits for a first full backup, which must therefore be able to start while the database is closing.
  const whileClosing = { ...parts, mustWrite: () => queue };
  const opening = openTarget(env, target, backupOptions).then((store) => new FollowedTarget(store));
  const source = new DatabaseSource(parts, async (signal) =>
    backupToStore(whileClosing, () => undefined, await opening, { ...backupOptions, signal }),
  );
  const abort = new AbortController();
  const loop = { fullBackupEveryMs, outlastsOutage, keepsAlive: false, signal: abort.signal };
  const starting = start(parts, opening, source, loop);
  const stop = async (): Promise<void> => {
    // A target that hangs during the start must not keep the database from closing.
    const timer = env.clock.setTimer(STOP_TIMEOUT_MS, () => abort.abort(new ClosedError('follow')));
    const follower = await starting.catch(() => undefined);
    timer.cancel();
    await follower?.stop();
  };
  core.logFollower = { stats: () => undefined, stop };
  return starting;
}

async function start(
  { core, env, workdir }: DbParts,
  opening: Promise<FollowedTarget>,
  source: DatabaseSource,
  loop: FollowerOptions,
): Promise<BackupFollower> {
  let store: FollowedTarget | undefined;
  const release = (): void => {
    source.end();
    store?.close();
    core.logFollower = undefined;
  };
  let follower: LogFollower;
  try {
    store = await opening;
    tieToWorkdir({ env, workdir }, store);
    follower = await startFollower(env, store, source, loop);
  } catch (error) {
    release();
    throw error;
  }
  // After an unexpected error the follower stays registered, so that its lag keeps growing in the metrics.
  const released = follower.done.then(release, () => source.end());
  const handle: BackupFollower = {
    stats: () => follower.stats(),
    checkpoint: (given) => follower.checkpoint(given),
    stop: () => follower.stop().finally(() => released),
  };
  core.logFollower = handle;
  return handle;
}

function checkInterval(ms: number | undefined): void {
  if (ms === undefined || (typeof ms === 'number' && ms >= FULL_BACKUP_EVERY_MS_MIN)) return;
  throw new NokvError(
    'NOKV_INVALID',
    `Cannot follow: the interval of full backups must be at least ${FULL_BACKUP_EVERY_MS_MIN} ms`,
  );
}
