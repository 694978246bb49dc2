/** Finds the last transaction of a chain that a restore can reach. */

import type { Chain } from '../log/chain.js';
import type { LoggedTransaction } from '../log/change-source.js';
import { type ChunkHeader, transactionsOf } from '../log/chunk.js';

export interface LastChange {
  readonly transaction: LoggedTransaction;
  /** The header of its chunk, and all transactions of that chunk. */
  readonly header: ChunkHeader;
  readonly neighbours: readonly LoggedTransaction[];
}

/** Returns the last change of a chain, if it is after the given sequence number and time. */
export async function lastChangeOf(chain: Chain, afterSequence = 0, afterMs = 0): Promise<LastChange | undefined> {
  const { tip } = chain;
  if (tip === undefined || tip.end.checkpointMs <= afterMs) return undefined;
  for await (const info of chain.backFrom(tip)) {
    if (info.end !== undefined && info.end.sequence <= afterSequence) break;
    const chunk = await chain.read(info);
    if (chunk.header.lastMs <= afterMs) break;
    // The sequence number of a point also counts the writes that are not logged, so only a transaction is evidence.
    const neighbours = transactionsOf(chunk, chain.locationOf(info.name));
    const reachable = neighbours.filter(({ timeMs }) => timeMs <= tip.end.checkpointMs);
    const transaction = reachable.findLast(({ sequence, timeMs }) => sequence > afterSequence && timeMs > afterMs);
    if (transaction !== undefined) return { transaction, header: chunk.header, neighbours };
    if (reachable.length > 0) break;
  }
  return undefined;
}
