/**
 * Decides whether a restore has reached the end of a database's chain, so that the restored database may continue it
 * (continuation.ts).
 */

import { MIB } from '../../base/limits.js';
import { DATA_FAMILIES } from '../../engine/key.js';
import type { Chain } from '../log/chain.js';
import { bytesOf, type LoggedChange } from '../log/change-source.js';
import type { ClosedChunk } from '../log/chunk.js';
import type { ChainPoint } from './origin.js';

/**
 * The restore keeps the changes after the last checkpoint in memory. With more than this, the restored database begins
 * a new chain.
 */
const CUT_OFF_BYTES_MAX = 16 * MIB;

export type RowChange = Exclude<LoggedChange, { readonly type: 'deleteRange' }>;

/** The end of a chain, as a restore has found it. */
export interface LogEnd {
  readonly tip: ChainPoint;
  /**
   * The changes after the last checkpoint, which the chain has and the restore leaves out. A killed program may leave
   * some.
   */
  readonly cutOff: readonly RowChange[];
}

/**
 * Returns the end of the chain, if a restore to `timeMs` that reads the chunks up to `last` leaves out no change that a
 * restore can reach. It also returns undefined if writing single rows cannot undo the changes after the last
 * checkpoint.
 * @throws (rejects) the errors of the store
 */
export async function logEndAt(chain: Chain, last: ClosedChunk, timeMs: number): Promise<LogEnd | undefined> {
  const { tip, source, endReason } = chain;
  if (source.kind !== 'database' || tip === undefined || endReason !== undefined) return undefined;
  if (tip.end.sequence !== last.end.sequence) return undefined;
  const { point, notesRun } = (await chain.readIfIntact(tip))?.header ?? {};
  // If the killed original comes back, only the run in its note shows that it lacks the later changes of the chain
  // (omitted-changes.ts).
  if (point === undefined || notesRun !== true) return undefined;
  const { sequence, position, checkpointMs } = point;
  const cutOff: RowChange[] = [];
  let [bytes, isOnPath] = [0, false];
  for await (const info of chain.backFrom(tip)) {
    const chunk = await chain.readIfIntact(info);
    isOnPath ||= info.name === last.name;
    // A dead branch may have the sequence number of the tip for other writes.
    if (chunk === undefined || (!isOnPath && info.number <= last.number)) return undefined;
    if (isOnPath && chunk.header.lastMs <= timeMs) return { tip: { chain: chain.id, sequence, position }, cutOff };
    for (const transaction of chunk.transactions) {
      if (transaction.timeMs <= timeMs) continue;
      if (transaction.timeMs <= checkpointMs) return undefined;
      for (const change of transaction.changes) {
        bytes += bytesOf(change);
        if (!isOfDataRow(change) || bytes > CUT_OFF_BYTES_MAX) return undefined;
        cutOff.push(change);
      }
    }
  }
  return undefined;
}

function isOfDataRow(change: LoggedChange): change is RowChange {
  return change.type !== 'deleteRange' && DATA_FAMILIES.includes(change.family);
}
