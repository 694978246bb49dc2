/**
 * Reads the ingests that release 0.8.0 logged before the database had committed them. The point of such a chunk has the
 * sequence number from before the ingest, so the chunk's name suggests that a backup at that point has all its changes.
 * The ingest may also never have happened. A restore applies it unless the log disproves it, and warns in either case
 * (sequence-holes.ts).
 */

import { NokvError } from '../../../base/errors.js';
import type { FullBackup } from '../../log/bases.js';
import type { Chain } from '../../log/chain.js';
import type { LoggedTransaction } from '../../log/change-source.js';
import { type ChunkInfo, transactionsOf } from '../../log/chunk.js';

/**
 * Returns the further chunks that a restore from `backup` must read, newest first. By their names, it needs none up to
 * `start`.
 */
export async function earlyIngestBefore(chain: Chain, start: ChunkInfo, backup: FullBackup): Promise<ChunkInfo[]> {
  if (chain.source.kind !== 'database') return [];
  const passed: ChunkInfo[] = [];
  let needed = 0;
  for await (const info of chain.backFrom(start)) {
    if (info.end !== undefined && info.end.sequence < (start.end?.sequence ?? 0)) break;
    const chunk = await chain.readIfIntact(info);
    if (chunk === undefined || chunk.header.isCommitted === true) break;
    const { transactions } = chunk;
    passed.push(info);
    if (transactions.some(({ sequence }) => sequence > backup.sequence)) needed = passed.length;
    if (transactions.some(({ sequence }) => sequence <= backup.sequence)) break;
  }
  return passed.slice(0, needed);
}

/**
 * Returns the transactions of a chunk without an early ingest whose sequence number the database has used again after a
 * crash. An ingest that began in an earlier chunk stays whole, because a restore has already applied that part.
 */
export async function withoutUndoneIngest(
  chain: Chain,
  info: ChunkInfo,
  transactions: readonly LoggedTransaction[],
): Promise<readonly LoggedTransaction[]> {
  const { end, number } = info;
  const early = transactions.at(-1)?.sequence ?? 0;
  if (chain.source.kind !== 'database' || end === undefined || early <= end.sequence) return transactions;
  for await (const previous of chain.backFrom(info)) {
    if (previous.end === undefined) return transactions;
    if (previous !== info) break;
  }
  const next = await chain.first(({ sequence }) => sequence > end.sequence, number + 1);
  const later = next && (await chain.readIfIntact(next))?.transactions;
  if (later?.some(({ sequence }) => sequence <= early) !== true) return transactions;
  return transactions.filter(({ sequence }) => sequence <= end.sequence);
}

/**
 * Checks that the last transaction of a chain is not an early ingest. The position after such an ingest is still valid
 * if a power loss has undone it, so a follower must not resume there.
 * @throws (rejects) NokvError NOKV_HISTORY_GONE; CorruptionError, FormatError; the errors of the store
 */
export async function mustNotEndEarly(chain: Chain, tip: ChunkInfo): Promise<void> {
  if (chain.source.kind !== 'database') return;
  for await (const info of chain.backFrom(tip)) {
    const chunk = await chain.read(info);
    // The follower that wrote such a chunk has made this check already.
    if (chunk.header.isCommitted === true) return;
    const last = transactionsOf(chunk, chain.locationOf(info.name)).at(-1);
    if (last === undefined) continue;
    if (last.sequence <= (info.end?.sequence ?? Infinity)) return;
    const why = 'an earlier release has logged an ingest before it was visible';
    throw new NokvError('NOKV_HISTORY_GONE', `Cannot continue the change log: ${why}`);
  }
}
