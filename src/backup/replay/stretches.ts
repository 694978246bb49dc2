/**
 * Divides the change log into stretches between neighbouring full backups, and plans the replay of each. Only the
 * backups that a chain proves count, because after a power loss or a rollback another history uses the same identity
 * and sequence numbers.
 */

import type { ObjectStore } from '../../base/object-store.js';
import { backupsOf, chunkThatProves, firstBase, type FullBackup, readFullBackups } from '../log/bases.js';
import { type Chain, openChains } from '../log/chain.js';
import { CLOCK_STEP_MAX_MS, type LoggedTransaction, type Stretch } from '../log/change-source.js';
import type { ChunkInfo, ClosedChunk } from '../log/chunk.js';
import { Plan, type RestorePlan } from '../log/plan.js';
import type { UncheckedStretch } from './replay-report.js';

export interface BackupPair {
  readonly from: FullBackup;
  readonly to: FullBackup;
  /** The changes that must turn the rows of `from` into those of `to`. */
  readonly log: RestorePlan;
}

export interface Stretches {
  /** In the order of the ids of their second backups. */
  readonly pairs: readonly BackupPair[];
  /** The parts of the log that lie between no pair. */
  readonly unchecked: readonly UncheckedStretch[];
  /** The ids of all backups that were considered. */
  readonly ids: readonly number[];
}

/**
 * Ignores the records and chains that cannot be read, because the check of the files reports them. @throws the errors
 * of the store
 */
export async function findStretches(store: ObjectStore, signal: AbortSignal | undefined): Promise<Stretches> {
  const { backups } = await readFullBackups(store, signal);
  const { chains } = await openChains(store, signal);
  const pairs: BackupPair[] = [];
  const unchecked: UncheckedStretch[] = [];
  for (const chain of chains) {
    for await (const stretch of stretchesOf(chain, chains, backups)) {
      if ('reason' in stretch) unchecked.push(stretch);
      else pairs.push(stretch);
    }
  }
  const [end, newest] = [chains.findLast(({ tip }) => tip !== undefined), backups.at(-1)];
  if (end?.tip !== undefined && newest !== undefined) {
    const [fromMs, toMs] = [end.tip.end.checkpointMs, newest.createdMs];
    if (fromMs < toMs && !(await isProvenByAny(chains, newest))) unchecked.push({ fromMs, toMs, reason: 'no-log' });
  }
  pairs.sort((a, b) => a.to.id - b.to.id);
  return { pairs, unchecked, ids: backups.map(({ id }) => id) };
}

async function isProvenByAny(chains: readonly Chain[], backup: FullBackup): Promise<boolean> {
  for (const chain of chains) {
    for (const one of backupsOf(chain, [backup])) if ((await chunkThatProves(chain, one)) !== undefined) return true;
  }
  return false;
}

async function* stretchesOf(
  chain: Chain,
  chains: readonly Chain[],
  backups: readonly FullBackup[],
): AsyncGenerator<BackupPair | UncheckedStretch, void, void> {
  if (chain.tip === undefined) return;
  const { checkpointMs, sequence } = chain.tip.end;
  const oldest = await firstBase(chain, backups);
  const unprovenMs = oldest?.isProven === false ? oldest.backup.createdMs : Infinity;
  /** Newest first. */
  const proven: FullBackup[] = [];
  const inOrder = backupsOf(chain, backups).sort((a, b) => a.sequence - b.sequence || a.id - b.id);
  for (const to of inOrder) {
    if (isWithinOutage(chain, to)) continue;
    const last = await chunkThatProves(chain, to);
    if (last === undefined) continue;
    const [toMs, fromMs] = [to.createdMs, proven[0]?.createdMs];
    if (fromMs === undefined) {
      if (unprovenMs < toMs) yield { fromMs: unprovenMs, toMs, reason: 'unproven' };
    } else if (await mayBeBackdated(chain, chains, to, fromMs)) {
      yield { fromMs, toMs: Math.max(fromMs, toMs, last.end.checkpointMs), reason: 'backdated' };
    } else {
      yield (await pairOf(chain, proven, to, last)) ?? { fromMs, toMs, reason: 'damaged' };
    }
    proven.unshift(to);
  }
  const [from] = proven;
  if (from === undefined) {
    if (unprovenMs < Infinity) yield { fromMs: unprovenMs, toMs: checkpointMs, reason: 'unproven' };
  } else if (from.sequence < sequence) {
    const fromMs = from.createdMs;
    yield { fromMs, toMs: Math.max(fromMs, checkpointMs), reason: 'no-later-backup' };
  }
}

/**
 * A cluster's log has all changes of a stretch of unknown time as one transaction, so no replay can end at a backup
 * within it.
 */
function isWithinOutage({ source, unknown }: Chain, { createdMs }: FullBackup): boolean {
  const contains = ({ afterMs, beforeMs }: Stretch): boolean => afterMs <= createdMs && createdMs <= beforeMs;
  return source.kind === 'cluster' && unknown.some(contains);
}

/**
 * True if the clock of a database may have been set back before it took a backup. The database may then have dropped
 * rows that have not expired at the time of the backup, and that a replay would still have. `earlierMs` is the time of
 * the preceding backup.
 */
async function mayBeBackdated(
  chain: Chain,
  chains: readonly Chain[],
  backup: FullBackup,
  earlierMs: number,
): Promise<boolean> {
  if (backup.source.kind !== 'database') return false;
  const limitMs = backup.createdMs + CLOCK_STEP_MAX_MS;
  if (earlierMs > limitMs) return true;
  if (((await firstBase(chain, [backup]))?.fromMs ?? 0) > limitMs) return true;
  // A step of the clock ends a chain. If the database is idle, both that chain and the next one prove the backups
  // around the step.
  for (const [index, next] of chains.slice(1).entries()) {
    const end = chains[index]?.tip?.end;
    if (end?.sequence !== backup.sequence || end.checkpointMs <= limitMs) continue;
    if ((await chunkThatProves(next, backup)) !== undefined) return true;
  }
  return false;
}

/**
 * Pairs `to` with the first of the `earlier` backups that lies on the path to `last`, the chunk that proves `to`. That
 * is its neighbour, unless only a dead branch of the chain proves the neighbour. Returns undefined if a chunk in
 * between is missing.
 */
async function pairOf(
  chain: Chain,
  earlier: readonly FullBackup[],
  to: FullBackup,
  last: ClosedChunk,
): Promise<BackupPair | undefined> {
  const next = await planFrom(chain, to, last);
  for (const from of earlier) {
    const log = await planFrom(chain, from, last);
    if (log === undefined) continue;
    log.endAt(to, next?.firstChunk ?? Infinity);
    return { from, to, log };
  }
  return undefined;
}

/** Plans the chunks from a backup up to `last`, as a restore does. */
async function planFrom(chain: Chain, backup: FullBackup, last: ClosedChunk): Promise<StretchPlan | undefined> {
  const plan = new StretchPlan(chain, { backup, isProven: true }, Infinity, last.end);
  return (await plan.trace(last)) ? plan : undefined;
}

/**
 * A plan that ends at a full backup. A time cannot express that end, because writes before and after a backup share its
 * millisecond.
 */
class StretchPlan extends Plan {
  /** The number of the oldest chunk that the plan reads. */
  firstChunk = Infinity;
  #end: { readonly backup: FullBackup; readonly firstChunk: number } | undefined;

  override prepend(chunk: ChunkInfo): void {
    super.prepend(chunk);
    this.firstChunk = chunk.number;
  }

  /** `firstChunk` is the oldest chunk that a restore from `backup` reads. */
  endAt(backup: FullBackup, firstChunk: number): void {
    this.#end = { backup, firstChunk };
  }

  /**
   * A higher sequence number alone does not put a transaction after the backup. An ingest that was logged, and that a
   * power loss then took back, may have one too. A restore to the time before the backup applies that ingest, so the
   * check must apply it as well.
   */
  protected override isPastEnd({ sequence, timeMs }: LoggedTransaction, chunk: ChunkInfo): boolean {
    if (this.#end === undefined) return false;
    const { backup, firstChunk } = this.#end;
    return sequence > backup.sequence && (chunk.number >= firstChunk || timeMs > backup.createdMs);
  }
}
