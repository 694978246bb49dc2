/**
 * Finds the chains with changes that a state of their source lacks. The state has forked from one chain
 * (fork-point.ts). It lacks the rest of that chain, all later chains, and the chains that the forked chain lacks.
 *
 *   chain 1   a---b---c          The state forks after d. It lacks e, all of chain 3,
 *   chain 2       +---d---e      and c, because chain 2 has forked after b.
 *   chain 3           |   +---f
 *   the state         +---g
 */

import type { Chain } from '../log/chain.js';
import { GONE_BACK } from '../log/change-source.js';
import { counterOf } from '../log/layout.js';
import type { FollowerFork, ForkPoint } from './fork-point.js';
import { lastChangeOf } from './last-change.js';
import { lacksEndBySequence, mayBeOwnChain, mayBeOwnChange } from './old-releases/unnoted-forks.js';

/**
 * The search goes back through this many chains that have not recorded what they lack, so that a follower starts soon.
 */
const UNRECORDED_MAX = 20;

/** A state of a source, and the point at which it has forked from the log. */
export interface ForkedState {
  /** Undefined if nothing records where the state comes from. It then counts as a continuation of the newest chain. */
  readonly forkPoint: ForkPoint | undefined;
  /** The sequence number that the state has. */
  readonly sequence: number;
}

/**
 * Returns the ids of the chains with changes that a state lacks. `chains` are the earlier chains of its source, newest
 * first, and are read only as far as necessary. `ids` has the ids of all chains in the target.
 * @throws (rejects) CorruptionError, FormatError; the errors of the store
 */
export async function lackedChains(
  chains: Iterable<Chain> | AsyncIterable<Chain>,
  ids: ReadonlySet<string>,
  start: ForkedState,
): Promise<string[]> {
  const lacked: string[] = [];
  let [state, count] = [start, 0];
  for await (const chain of chains) {
    if (!(await forksFrom(state.forkPoint, chain, ids))) {
      if (!mayBeOwnChain(chain)) {
        if ((await lastChangeOf(chain)) !== undefined) lacked.push(chain.id);
        continue;
      }
      state = { ...state, forkPoint: undefined };
    }
    // A restore to a time lacks the rest of its chain, whichever release has begun the later chains.
    const isRestored = start.forkPoint?.kind === 'time' && start.forkPoint.chain === chain.id;
    if (await lacksEndOf(isRestored ? start : state, chain)) lacked.push(chain.id);
    const inherited = chain.origin?.lacks;
    if (inherited !== undefined) return [...lacked, ...inherited.filter((id) => ids.has(id))];
    if (++count === UNRECORDED_MAX) break;
    state = await startOfChain(chain);
  }
  return lacked;
}

/** Returns the state at which a chain began. Callers need it if the chain's origin has no `lacks`. */
export async function startOfChain(chain: Chain): Promise<ForkedState> {
  const { forkPoint, sequence } = chain.origin ?? {};
  return {
    forkPoint,
    sequence: sequence ?? (await chain.first(() => true))?.end.sequence ?? Infinity,
  };
}

/** True if the fork point lies in `chain`, given that it lies in none of the later chains. */
async function forksFrom(point: ForkPoint | undefined, chain: Chain, ids: ReadonlySet<string>): Promise<boolean> {
  if (point?.chain !== undefined && ids.has(point.chain)) return point.chain === chain.id;
  // The fork point names no chain, or one that a prune has removed.
  const first = (await chain.first(() => true))?.end;
  if (first === undefined) return false;
  if (point === undefined) return true;
  switch (point.kind) {
    case 'following':
    case 'stopped':
      return counterOf(chain.id) < counterOf(point.chain);
    case 'time':
      return first.checkpointMs <= point.atMs;
    case 'backup': {
      // After a prune, the checkpoint of the chain's first chunk may be later than the backup from which the chain
      // starts.
      const isBase = first.run === point.backup.run && first.sequence <= point.sequence;
      return isBase || first.checkpointMs < point.backup.createdMs;
    }
  }
}

/** True if the state lacks the last change of the chain from which it has forked. */
async function lacksEndOf({ forkPoint, sequence }: ForkedState, chain: Chain): Promise<boolean> {
  if (forkPoint?.kind === 'time') return (await lastChangeOf(chain, 0, forkPoint.atMs)) !== undefined;
  if (forkPoint?.kind === 'backup') {
    const { left } = forkPoint;
    const own = Math.min(forkPoint.sequence, sequence);
    if ((await lastChangeOf(chain, own)) !== undefined) return true;
    // A restored copy may have continued the chain with sequence numbers that the backed-up database has used for other
    // writes.
    return left?.chain === chain.id && lacksEndOfFollowed(left, own, chain);
  }
  // The timestamps of a cluster go on after a return to an older copy, so only its follower can have noticed that.
  if (chain.source.kind === 'cluster') {
    return chain.endReason?.includes(GONE_BACK) === true && (await lastChangeOf(chain)) !== undefined;
  }
  // A follower's note says nothing about another chain than the one that it names.
  if (forkPoint?.chain !== chain.id) return lacksEndBySequence(chain, sequence);
  return lacksEndOfFollowed(forkPoint, sequence, chain);
}

/** Like `lacksEndOf`, for a database with this sequence number whose own follower has written to the chain. */
async function lacksEndOfFollowed(point: FollowerFork, sequence: number, chain: Chain): Promise<boolean> {
  if (point.kind === 'following' && point.opened !== undefined) {
    // Each run of this database replaces the note, so a later run in the chain is that of a copy, whatever its sequence
    // numbers are.
    const header = (await lastChangeOf(chain, point.opened.sequence))?.header;
    if (header?.isCommitted === true && header.run !== point.opened.run) return true;
  }
  const shared = point.kind === 'stopped' ? Math.min(point.sequence, sequence) : sequence;
  const last = await lastChangeOf(chain, shared);
  return last !== undefined && !mayBeOwnChange(last, sequence);
}
