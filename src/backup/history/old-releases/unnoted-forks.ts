/**
 * Estimates the fork point of a database that a release up to 0.8.0 has restored or followed. Those releases neither
 * write the note of a workdir nor record the origin of a chain, so only sequence numbers remain as evidence
 * (../omitted-changes.ts has the present rule).
 */

import type { Chain } from '../../log/chain.js';
import { type LastChange, lastChangeOf } from '../last-change.js';

/**
 * True if the database itself may have begun this chain under such a release, although its note names an earlier chain.
 */
export function mayBeOwnChain({ origin, source, tip }: Chain): boolean {
  return origin === undefined && source.kind === 'database' && tip !== undefined;
}

/**
 * True if such a release has logged the change, which the database may therefore have although its note ends earlier.
 */
export function mayBeOwnChange({ transaction, header }: LastChange, sequence: number): boolean {
  return header.isCommitted !== true && transaction.sequence <= sequence;
}

/**
 * True if a database with this sequence number, whose note does not name the chain, lacks the last change of that
 * chain.
 */
export async function lacksEndBySequence(chain: Chain, sequence: number): Promise<boolean> {
  const last = await lastChangeOf(chain, sequence);
  return last !== undefined && isDense(last);
}

/**
 * True if the logged changes use all sequence numbers at the end of a chain. Only then are those numbers comparable to
 * the numbers of a restored database, which has given a new one to each logged change, but none to the writes that the
 * log leaves out.
 */
function isDense({ neighbours, header }: LastChange): boolean {
  return neighbours.every(({ sequence, changes }, i) => {
    const next = neighbours[i + 1]?.sequence ?? (header.point?.sequence ?? 0) + 1;
    return next <= sequence + changes.length;
  });
}
