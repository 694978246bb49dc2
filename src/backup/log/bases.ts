/**
 * Finds the full backups that can be the base of a restore from a chain. Nothing links a backup to a chain: its record has its source and
 * its sequence number, and that number is its exact position in the log.
 *
 * A database reuses sequence numbers after a power loss, and so does a copy of it. Its backup is therefore a base only if the record
 * names a run of the follower, and the chain shows that this run has logged everything that the backup holds.
 */
import { NokvError } from '../../base/errors.js';
import type { ObjectStore } from '../../base/object-store.js';
import { type CatalogEntry, readEntries } from '../catalog.js';
import { recordName } from '../format.js';
import type { Chain } from './chain.js';
import type { SourceIdentity } from './change-source.js';
import { type ChunkEnd, type ChunkInfo, type ClosedChunk, NO_RUN } from './chunk.js';

export interface FullBackup {
  readonly id: number;
  readonly createdMs: number;
  readonly source: Pick<SourceIdentity, 'kind' | 'id'>;
  readonly sequence: number;
  /** The run that must have logged `sequence`. Undefined for the backup of a database that had no follower. */
  readonly run: string | undefined;
}

export interface FullBackups {
  /** Oldest first. */
  readonly backups: readonly FullBackup[];
  /** The errors of the records that cannot be read. */
  readonly problems: readonly NokvError[];
}

export async function readFullBackups(
  store: ObjectStore,
  signal?: AbortSignal,
): Promise<FullBackups> {
  const backups: FullBackup[] = [];
  const problems: NokvError[] = [];
  for await (const entry of readEntries(store, signal)) {
    if (entry.kind === 'unreadable') problems.push(entry.error);
    else backups.push(fullBackupOf(entry));
  }
  return { backups: backups.sort((a, b) => a.createdMs - b.createdMs), problems };
}

function fullBackupOf({ kind, record }: Exclude<CatalogEntry, { kind: 'unreadable' }>): FullBackup {
  const { id, createdMs } = record;
  if (kind === 'cluster') {
    const source = { kind, id: String(record.identity) };
    return { id, createdMs, source, sequence: record.timestamp, run: NO_RUN };
  }
  const source = { kind: 'database', id: record.database ?? '' } as const;
  return { id, createdMs, source, sequence: record.version.lastSeq, run: record.follower };
}

export function isSameSource(a: FullBackup['source'], b: FullBackup['source']): boolean {
  return a.kind === b.kind && a.id === b.id;
}

export function backupsOf(
  { source, unproven }: Chain,
  backups: readonly FullBackup[],
): FullBackup[] {
  return backups.filter((one) => isSameSource(one.source, source) && !unproven.has(one.sequence));
}

/** True if a chunk ends at or after the state of a backup. */
function isPast(end: ChunkEnd, backup: FullBackup): boolean {
  return end.checkpointMs >= backup.createdMs && end.sequence >= backup.sequence;
}

/**
 * Walks from `last` back to a backup, and calls `visit` with each chunk that may have changes after the backup. Returns the
 * oldest chunk that must exist for this, or undefined if the backup is not a base of that path.
 */
export async function traceBack(
  chain: Chain,
  last: ClosedChunk,
  backup: FullBackup,
  visit?: (chunk: ChunkInfo) => void,
): Promise<ChunkInfo | undefined> {
  let isProven = false;
  let isConnected = false;
  for await (const chunk of chain.backFrom(last)) {
    const { end } = chunk;
    if (end !== undefined) {
      isProven ||= end.run === backup.run && end.sequence >= backup.sequence;
      isConnected ||= end.sequence <= backup.sequence;
      if (isProven && isConnected) return chunk;
      if (!isProven && !isPast(end, backup)) return undefined;
    }
    if (!isConnected) visit?.(chunk);
  }
  return undefined;
}

/**
 * Returns the oldest chunk that a restore from a backup needs, or undefined if the backup is not a base. Only the chunks
 * with the numbers `from` to `to` are considered.
 */
async function locate(
  chain: Chain,
  backup: FullBackup,
  from = 0,
  to = Infinity,
): Promise<ChunkInfo | undefined> {
  if (backup.run === undefined || chain.tip === undefined) return undefined;
  if (!isPast(chain.tip.end, backup)) return undefined;
  const past = await chain.first((end) => isPast(end, backup), from);
  return past === undefined || past.number > to ? undefined : traceBack(chain, past, backup);
}

/** Returns the first of `backups` that is a base, with the result of `locate`. */
export async function firstBase(
  chain: Chain,
  backups: readonly FullBackup[],
  from?: number,
  to?: number,
): Promise<{ readonly backup: FullBackup; readonly start: ChunkInfo } | undefined> {
  const oldest = await chain.first(() => true, from);
  for (const backup of backups) {
    if (oldest === undefined || backup.sequence < oldest.end.sequence) continue;
    const start = await locate(chain, backup, from, to);
    if (start !== undefined) return { backup, start };
  }
  return undefined;
}

/**
 * Returns an error if the newest chain had a base, and has none now. This release's prune always leaves that chain a base, but the prune
 * of an earlier release does not know the log.
 */
export async function lostBaseOf(
  chains: readonly Chain[],
  backups: readonly FullBackup[],
): Promise<NokvError[]> {
  const chain = chains.at(-1);
  if (chain?.baseId === undefined || backups.some(({ id }) => id === chain.baseId)) return [];
  if ((await firstBase(chain, backupsOf(chain, backups))) !== undefined) return [];
  const file = chain.locationOf(recordName(chain.baseId));
  const message =
    `The newest changes have no full backup to start from: ${file} was deleted or is unreadable, and no later backup can ` +
    'replace it. "nokv backup prune" of an earlier release deletes such backups';
  const hint = 'Start the follower, which takes a new full backup';
  return [new NokvError('NOKV_CORRUPTION', message, { hint, details: { file } })];
}
