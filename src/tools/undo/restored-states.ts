/**
 * Gives an undo the past states that the cluster no longer has. Each is an ordinary restore into a temporary workdir.
 */

import { joinWarnings } from '../../backup/history/doubts.js';
import { scanOf } from '../../backup/restore/database-sink.js';
import { type ChosenBackup, chooseSource } from '../../backup/restore/restore-source.js';
import { restoreWith } from '../../backup/restore/restore-workdir.js';
import { stagingEnv, withStaging } from '../../backup/restore/staging-directory.js';
import { type TargetOptions, withTarget } from '../../backup/target/target.js';
import { keysOf, withKeys } from '../../base/encryption-keys/keys.js';
import type { Env } from '../../base/env.js';
import { NokvError, refineHint } from '../../base/errors.js';
import type { RowRange } from '../../base/key-range.js';
import { type ClusterRecord, identityText } from '../../cluster/rpc/messages/cluster-record.js';
import type { FoundRow } from '../../cluster/rpc/messages/kv.js';
import type { Db } from '../../engine/db.js';
import { openStaged, stagingPath } from '../cluster-backup/restore/staged-backup.js';

export interface UndoBackups extends TargetOptions {
  /** A directory or `s3://bucket/prefix`. */
  readonly target: string;
  /** The full backup to start from. Default: the newest one that serves. */
  readonly id?: number | undefined;
  /** The directory in which the temporary workdirs are made. */
  readonly stagingDirectory: string;
  /** Accepts a state that may not be the past of this cluster. By default, only a dry run accepts one. */
  readonly trustBackup?: boolean | undefined;
  /** Called before a backup is restored. */
  readonly onChosen?: (id: number) => void;
  /** Called for each accepted reason why a state may not be the past of this cluster. */
  readonly onWarning?: (warning: string) => void;
}

/** Restores the state at a wall time, or without one that of the full backup. */
export type Restorer = (at: number | undefined) => Promise<RestoredState>;

const UNCOVERED_HINT =
  'With --from, the change log must cover --as-of, and --until too once it has left the history window. "nokv backup list" shows the ' +
  'covered times. To return to a full backup, leave out --as-of and give its --id';

export class RestoredState {
  /** The wall time of the state, in milliseconds. */
  readonly wallMs: number;
  /** False if the backup is of an embedded database. */
  readonly isOfCluster: boolean;
  readonly #db: Db;

  constructor(db: Db, wallMs: number, isOfCluster: boolean) {
    this.isOfCluster = isOfCluster;
    this.#db = db;
    this.wallMs = wallMs;
  }

  /** Yields the rows of a range in non-empty pages. A page ends with the row that reaches either limit. */
  *pages(
    range: RowRange,
    limits: { readonly rowsMax: number; readonly bytesMax: number },
  ): Generator<FoundRow[], void, void> {
    const iterator = this.#db.iterator(scanOf(range));
    try {
      for (let isThere = iterator.first(); isThere;) {
        const page: FoundRow[] = [];
        for (
          let bytes = 0;
          isThere && page.length < limits.rowsMax && bytes < limits.bytesMax;
          isThere = iterator.next()
        ) {
          const { key, value, expiresAt } = iterator;
          page.push({ key, value, expiresAt, version: 0 });
          bytes += key.length + value.length;
        }
        yield page;
      }
    } finally {
      iterator.close();
    }
  }
}

/**
 * Runs `work`, and then removes the states that it has restored.
 * @throws (rejects) NokvError NOKV_REFUSED for the backup of another cluster, and for a doubtful state without
 * `trustBackup`; the errors of a restore, and of `work`
 */
export function withRestorer<T>(
  given: Env,
  record: ClusterRecord,
  backups: UndoBackups,
  signal: AbortSignal | undefined,
  work: (restore: Restorer) => Promise<T>,
): Promise<T> {
  const { target, id, stagingDirectory, trustBackup, onChosen, onWarning, s3 } = backups;
  const keyed = withKeys(given, backups);
  const env = stagingEnv(keyed, keysOf(keyed, 'backupKey').length > 0);
  const directory = stagingPath(env.fs, stagingDirectory, record.identity);
  const opened: Db[] = [];
  const checkDoubt = (doubt: string | undefined): void => {
    if (doubt === undefined) return;
    if (trustBackup !== true) throw untrusted(doubt);
    onWarning?.(doubt);
  };
  const restore: Restorer = async (at) => {
    const options = { at, signal, ...(s3 === undefined ? {} : { s3 }) };
    const { backup, log, doubt } = await withTarget(env, target, options, (store) =>
      chooseSource(store, { at, signal, id }).catch((error: unknown) => {
        throw at === undefined ? error : refineHint(error, 'NOKV_NOT_FOUND', UNCOVERED_HINT);
      }),
    );
    checkOrigin(backup, record);
    checkDoubt(joinWarnings(originDoubtOf(backup), log?.warning, doubt));
    onChosen?.(backup.id);
    const workdir = env.fs.join(directory, `state-${opened.length}`);
    // No gateway serves this temporary workdir, so it does not need the users of a cluster.
    const users = backup.kind !== 'cluster';
    const { warning } = await restoreWith(env, target, workdir, { ...options, id: backup.id, users });
    // Only the replay of the log finds a hole.
    if (log !== undefined && warning !== log.warning) checkDoubt(warning);
    const db = await openStaged(env, workdir, backup.id);
    opened.push(db);
    return new RestoredState(db, log?.timeMs ?? backup.record.createdMs, backup.kind === 'cluster');
  };
  return withStaging(env, directory, () => work(restore).finally(() => Promise.all(opened.map((db) => db.close()))));
}

/** The backup of an embedded database may precede a migration. Nothing records which database a cluster was made of. */
function originDoubtOf({ id, kind }: ChosenBackup): string | undefined {
  if (kind === 'cluster') return undefined;
  return `backup ${id} is of an embedded database, and nothing proves that this cluster was made from it`;
}

function untrusted(doubt: string): NokvError {
  return new NokvError('NOKV_REFUSED', `Cannot undo: ${doubt}. Nothing was changed`, {
    hint: 'A wrong state would overwrite and delete keys. Check the counts of --dry-run, and give --trust-backup if the state is right',
    details: { option: 'trustBackup' },
  });
}

function checkOrigin({ id, kind, record }: ChosenBackup, { identity }: ClusterRecord): void {
  if (kind === 'cluster' && record.identity !== identity) {
    const identities = `identity ${identityText(record.identity)}, not ${identityText(identity)}`;
    throw new NokvError(
      'NOKV_REFUSED',
      `Cannot undo: backup ${id} is of another cluster (${identities}). Nothing was changed`,
      {
        hint: 'Check --from and --cluster. For rows of another cluster, restore its backup into a workdir, then use export and import',
        details: { id },
      },
    );
  }
}
