/** Computes the origin of a new chain (origin.ts) from the note of the workdir and the earlier chains of the target. */

import { NokvError } from '../../base/errors.js';
import type { ObjectStore } from '../../base/object-store.js';
import { isSameSource } from '../log/bases.js';
import { Chain, readChainRecord } from '../log/chain.js';
import type { LogPoint, SourceIdentity } from '../log/change-source.js';
import { counterOf } from '../log/layout.js';
import { lackedChains } from './omitted-changes.js';
import { type ChainOrigin, forkPointIn, joinAncestors, type Origin } from './origin.js';

export interface NewChain {
  readonly store: ObjectStore;
  readonly signal: AbortSignal;
  readonly source: SourceIdentity;
  /** The ids of the earlier chains, oldest first. */
  readonly earlier: readonly string[];
  readonly counter: number;
  readonly start: LogPoint;
  /** Undefined for a cluster, and for a workdir without a note. */
  readonly note: Origin | undefined;
}

/**
 * Returns the origin that a follower stores with a new chain. An unreadable chain must not prevent a new one, so
 * `lacks` then stays undefined, and each restore computes it from the fork point.
 * @throws (rejects) the errors of the store that a retry may cure
 */
export async function originOfChain(chain: NewChain): Promise<ChainOrigin> {
  const { signal, earlier, start, note } = chain;
  const ids = new Set(earlier);
  const state = { forkPoint: forkPointIn(note, ids), sequence: start.sequence };
  const lacks = await ifReadable(lackedChains(ownChains(chain), ids, state), signal);
  return { lacks, ...state, ...(await lineageOf(chain)) };
}

/** Yields the earlier chains of the same source, newest first. */
async function* ownChains({ store, signal, source, earlier }: NewChain): AsyncGenerator<Chain> {
  for (const id of earlier.toReversed()) {
    const chain = await Chain.open(store, id, signal);
    if (chain !== undefined && isSameSource(chain.source, source)) yield chain;
  }
}

async function lineageOf(chain: NewChain): Promise<Pick<ChainOrigin, 'ancestors' | 'firstCounter'>> {
  let ancestors = chain.note?.ancestors ?? [];
  let firstCounter = chain.counter;
  for (const id of chain.earlier.toReversed()) {
    const record = await ifReadable(readChainRecord(chain.store, id, chain.signal), chain.signal);
    if (record === undefined) continue;
    const isOwn = isSameSource(record.source, chain.source);
    if (!isOwn && !ancestors.includes(record.source.id)) continue;
    ancestors = joinAncestors(record.origin?.ancestors, ancestors);
    firstCounter = Math.min(firstCounter, record.origin?.firstCounter ?? counterOf(id));
    // The recorded `ancestors` and `firstCounter` already account for all earlier chains.
    if (isOwn && record.origin !== undefined) break;
  }
  return { ancestors, firstCounter };
}

/** Returns undefined after an error that no retry can cure. */
export async function ifReadable<T>(reading: Promise<T>, signal: AbortSignal | undefined): Promise<T | undefined> {
  try {
    return await reading;
  } catch (error) {
    signal?.throwIfAborted();
    if (error instanceof NokvError && !error.retryable) return undefined;
    throw error;
  }
}
