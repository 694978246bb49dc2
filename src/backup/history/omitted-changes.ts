/**
 * Finds the chains with changes that a state of their source lacks. The state has forked from one chain, at the point that
 * origin.ts calls its departure. It lacks the rest of that chain, all later chains, and the chains that the forked chain lacks.
 */
import type { Chain } from '../log/chain.js';
import { GONE_BACK, type LoggedTransaction } from '../log/change-source.js';
import { type ChunkHeader, transactionsOf } from '../log/chunk.js';
import { counterOf } from '../log/layout.js';
import type { Departure } from './origin.js';

/** The search goes back through this many chains that have not recorded what they lack, so that a follower starts soon. */
const UNRECORDED_MAX = 20;

/** The last transaction of a chain that a restore can reach. */
interface LastChange {
  readonly transaction: LoggedTransaction;
  readonly header: ChunkHeader;
  /** All transactions of its chunk. */
  readonly neighbours: readonly LoggedTransaction[];
}

/** Describes a state of a source, and the point at which it has forked from the log. */
export interface Descent {
  /** Undefined if nothing records where the state comes from. It then counts as a continuation of the newest chain. */
  readonly departure: Departure | undefined;
  /** The sequence number that the state has. */
  readonly sequence: number;
}

/**
 * Returns the ids of the chains with changes that a state lacks. `chains` are the earlier chains of its source, newest first, and are
 * read only as far as necessary. `ids` has the ids of all chains in the target.
 * @throws (rejects) CorruptionError, FormatError; the errors of the store
 */
export async function lackedChains(
  chains: Iterable<Chain> | AsyncIterable<Chain>,
  ids: ReadonlySet<string>,
  start: Descent,
): Promise<string[]> {
  const lacked: string[] = [];
  let [descent, count] = [start, 0];
  for await (const chain of chains) {
    if (!(await continues(descent, chain, ids))) {
      // Releases up to 0.8.0 do not update `changes/origin.json`, so this same database may have begun the chain under such a release.
      const mayBeOwn = chain.origin === undefined && chain.source.kind === 'database';
      if (!mayBeOwn || chain.tip === undefined) {
        if ((await lastChangeOf(chain)) !== undefined) lacked.push(chain.id);
        continue;
      }
      descent = { ...descent, departure: undefined };
    }
    // A restore to a time lacks the rest of its chain, whichever release has begun the later chains.
    const isRestored = start.departure?.atMs !== undefined && start.departure.chain === chain.id;
    if (await leavesEarly(isRestored ? start : descent, chain)) lacked.push(chain.id);
    const inherited = chain.origin?.lacks;
    if (inherited !== undefined) return [...lacked, ...inherited.filter((id) => ids.has(id))];
    if (++count === UNRECORDED_MAX) break;
    descent = await descentOf(chain);
  }
  return lacked;
}

/** Returns the state at which a chain began. Callers need it if the chain's origin has no `lacks`. */
export async function descentOf(chain: Chain): Promise<Descent> {
  const { departure, sequence } = chain.origin ?? {};
  return {
    departure,
    sequence: sequence ?? (await chain.first(() => true))?.end.sequence ?? Infinity,
  };
}

/** True if the state continues `chain`, given that it continues none of the later chains. */
async function continues(
  { departure }: Descent,
  chain: Chain,
  ids: ReadonlySet<string>,
): Promise<boolean> {
  const { chain: parent, atMs, backup, sequence = 0 } = departure ?? {};
  if (parent !== undefined && ids.has(parent)) return parent === chain.id;
  const first = (await chain.first(() => true))?.end;
  if (first === undefined) return false;
  if (atMs !== undefined) return first.checkpointMs <= atMs;
  // A prune may have removed the chain that a follower's note names. The state then continues only a chain with a lower counter.
  if (backup === undefined) return parent === undefined || counterOf(chain.id) < counterOf(parent);
  // After a prune, the checkpoint of the chain's first chunk may be later than the backup from which the chain starts.
  const isBase = first.run === backup.run && first.sequence <= sequence;
  return isBase || first.checkpointMs < backup.createdMs;
}

/** True if the state lacks the last change of the chain that it continues. */
async function leavesEarly({ departure, sequence }: Descent, chain: Chain): Promise<boolean> {
  const { atMs, backup, sequence: noted = sequence } = departure ?? {};
  if (atMs !== undefined) return (await lastChangeOf(chain, 0, atMs)) !== undefined;
  const isCluster = chain.source.kind === 'cluster';
  // The timestamps of a cluster go on after a return to an older copy, so only its follower can have noticed that.
  if (isCluster && backup === undefined)
    return (
      chain.endReason?.includes(GONE_BACK) === true && (await lastChangeOf(chain)) !== undefined
    );
  // The number in a follower's note belongs to the chain that the note names.
  const isNoted = backup !== undefined || departure?.chain === chain.id;
  const last = await lastChangeOf(chain, isNoted ? Math.min(noted, sequence) : sequence);
  if (last === undefined) return false;
  // An earlier release may have continued the chain for the same database, without updating its note.
  if (backup !== undefined || (isNoted && last.header.isCommitted === true)) return true;
  return last.transaction.sequence > sequence && (isNoted || isDense(last));
}

/**
 * True if the logged changes use all sequence numbers at the end of a chain. Only then are those numbers comparable to the numbers of a
 * restored database, which has given a new one to each logged change, but none to the writes that the log leaves out.
 */
function isDense({ neighbours, header }: LastChange): boolean {
  return neighbours.every(({ sequence, changes }, i) => {
    const next = neighbours[i + 1]?.sequence ?? (header.point?.sequence ?? 0) + 1;
    return next <= sequence + changes.length;
  });
}

/** Returns the last change of a chain, if it is after the given sequence number and time. */
async function lastChangeOf(
  chain: Chain,
  afterSequence = 0,
  afterMs = 0,
): Promise<LastChange | undefined> {
  const { tip } = chain;
  if (tip === undefined || tip.end.checkpointMs <= afterMs) return undefined;
  for await (const info of chain.backFrom(tip)) {
    if (info.end !== undefined && info.end.sequence <= afterSequence) break;
    const chunk = await chain.read(info);
    if (chunk.header.lastMs <= afterMs) break;
    // The sequence number of a point also counts the writes that are not logged, so only a transaction is evidence.
    const neighbours = transactionsOf(chunk, chain.locationOf(info.name));
    const reachable = neighbours.filter(({ timeMs }) => timeMs <= tip.end.checkpointMs);
    const transaction = reachable.findLast(
      ({ sequence, timeMs }) => sequence > afterSequence && timeMs > afterMs,
    );
    if (transaction !== undefined) return { transaction, header: chunk.header, neighbours };
    if (reachable.length > 0) break;
  }
  return undefined;
}
