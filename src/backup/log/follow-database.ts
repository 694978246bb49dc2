/** Implements `db.followBackup`: it connects an open database, a target and the follow loop, and ties their lifetimes together. */
import { NokvError } from '../../base/errors.js';
import type { ObjectStore } from '../../base/object-store.js';
import type { DbParts } from '../../engine/parts.js';
import {
  type BackupOptions,
  createBackup,
  mustBeApart,
  mustBeStandalone,
} from '../create-backup.js';
import {
  checkTargetOptions,
  openTarget,
  type TargetOptions,
  type TransferOptions,
} from '../target/target.js';
import { DatabaseSource } from './database-source.js';
import { type FollowerOptions, type LogFollower, startFollower } from './follower.js';

/** `bytesPerSecond`, `link` and `quick` apply to the full backups. */
export interface FollowBackupOptions
  extends TransferOptions, Pick<BackupOptions, 'link' | 'quick'> {
  /** Takes a full backup whenever the newest one is this old. Default: only when the log needs one. */
  readonly fullBackupEveryMs?: number | undefined;
}

/** The handle of a running `db.followBackup`. */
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
  const source = new DatabaseSource(parts, (signal) =>
    createBackup(whileClosing, () => undefined, target, { ...backupOptions, signal }),
  );
  const loop = { fullBackupEveryMs, outlastsOutage, keepsAlive: false };
  const starting = start(parts, target, backupOptions, source, loop);
  core.logFollower = {
    stats: () => undefined,
    stop: async () => (await starting.catch(() => undefined))?.stop(),
  };
  return starting;
}

async function start(
  { core, env, workdir }: DbParts,
  target: string,
  options: TargetOptions,
  source: DatabaseSource,
  loop: FollowerOptions,
): Promise<BackupFollower> {
  let store: ObjectStore | undefined;
  const release = (): void => {
    source.end();
    store?.close();
    core.logFollower = undefined;
  };
  let follower: LogFollower;
  try {
    store = await openTarget(env, target, options);
    if (store.directory !== undefined) mustBeApart(env.fs, workdir, store.directory);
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
