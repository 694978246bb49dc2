/** Chooses what a restore reads: a full backup of either shape and, for a point in time, the logged changes after it. */
import { NokvError } from '../../base/errors.js';
import type { ObjectStore } from '../../base/object-store.js';
import { xxh64 } from '../../base/bytes/xxh64.js';
import { type CatalogEntry, readCatalog, readEntry } from '../catalog.js';
import { mayBeOfOneSource } from '../lineage.js';
import { warningAbout } from '../log/bases.js';
import { type PlanOptions, planRestoreAt, type RestorePlan } from '../log/restore-plan.js';
import { backupIds, checkTarget } from '../target/target.js';

export interface RestoreChoice {
  /** The id of the backup to restore. With `at`, the full backup to start from. Default: the newest. */
  readonly id?: number | undefined;
  /** Restores the state at this wall time in milliseconds, or at the end of the change log. The log must cover that time. */
  readonly at?: number | 'latest' | undefined;
  readonly signal?: AbortSignal | undefined;
}

export type SourceChoice = RestoreChoice & Pick<PlanOptions, 'wasLatest'>;

export type ChosenBackup = Exclude<CatalogEntry, { kind: 'unreadable' }>;

export interface RestoreSource {
  readonly store: ObjectStore;
  readonly backup: ChosenBackup;
  /** Undefined unless the restore goes to a point in time. */
  readonly log: RestorePlan | undefined;
  /** Set if the backup is restored without the log, and the log does not prove that it has the same history. */
  readonly doubt: string | undefined;
  /** Identifies the restored state. It depends only on the backup and the time, and is at least 2. */
  readonly restoreId: number;
}

/** @throws (rejects) NokvError NOKV_NOT_FOUND, NOKV_INVALID; CorruptionError, FormatError; the errors of the store */
export async function chooseSource(
  store: ObjectStore,
  { id, at, wasLatest, signal }: SourceChoice,
): Promise<RestoreSource> {
  if (at !== undefined && at !== 'latest' && !(Number.isInteger(at) && at > 0 && at < 2 ** 52)) {
    const message = 'Cannot restore: at must be wall time in milliseconds, or "latest"';
    throw new NokvError('NOKV_INVALID', message);
  }
  await checkTarget(store, signal);
  const named = id === undefined && at !== undefined ? undefined : await choose(store, id, signal);
  const log =
    at === undefined
      ? undefined
      : await planRestoreAt(store, at, { backupId: id, wasLatest, signal });
  const backup = named ?? (await choose(store, log?.backupId, signal));
  const doubt = log === undefined ? await warningAbout(store, backup, signal) : undefined;
  return { store, backup, log, doubt, restoreId: restoreIdOf(backup, log?.timeMs ?? 0) };
}

/** Returns the backup with this id, or else the newest. */
async function choose(
  store: ObjectStore,
  id: number | undefined,
  signal: AbortSignal | undefined,
): Promise<ChosenBackup> {
  const entry = await (id === undefined
    ? newestEntry(store, signal)
    : readEntry(store, id, signal));
  if (entry?.kind === 'unreadable') throw entry.error;
  if (entry !== undefined) return entry;
  const newest = (await backupIds(store, signal)).at(-1);
  const what = id === undefined ? 'it has none yet' : `it has no backup ${id}`;
  throw new NokvError('NOKV_NOT_FOUND', `Cannot restore from ${store.location}: ${what}`, {
    hint:
      newest === undefined ? 'An interrupted backup cannot be restored' : 'See "nokv backup list"',
    details: { directory: store.location, id: id ?? null, newest: newest ?? null },
  });
}

/** "The newest" means nothing where several databases have their backups: it may be that of a service that started on an empty volume. */
async function newestEntry(
  store: ObjectStore,
  signal: AbortSignal | undefined,
): Promise<CatalogEntry | undefined> {
  const catalog = await readCatalog(store, signal);
  if (mayBeOfOneSource(catalog)) return catalog.at(-1);
  const place = store.directory === undefined ? 'target' : 'directory';
  throw new NokvError(
    'NOKV_INVALID',
    `Cannot restore the newest backup: the ${place} has backups of several databases`,
    {
      hint: 'Choose a backup by its id; "nokv backup list" shows the database of each backup',
      details: { directory: store.location },
    },
  );
}

function restoreIdOf({ kind, record }: ChosenBackup, timeMs: number): number {
  const content =
    kind === 'cluster'
      ? [record.identity, record.timestamp, record.digest]
      : [...record.files.keys()];
  const bytes = Buffer.from(JSON.stringify([record.createdMs, timeMs, content]));
  const [low = 0, high = 0] = [1, 2].map((seed) => xxh64(bytes, 0, bytes.length, seed) >>> 0);
  return 2 + low + (high % 2 ** 20) * 2 ** 32;
}
