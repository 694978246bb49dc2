/**
 * Works out from the survivors' reports which keys no region serves, and which replica has their most recent rows.
 * Pure.
 *
 * The choice is by key, not by region, because survivors may have missed splits and merges. Every change of a key's
 * region raises the epoch version, so the copy with the highest version has all that was committed under the lower
 * ones. Copies of a key with the same version belong to one region, and Raft's rule for votes decides between them.
 */

import { compareArrays } from '../../../../base/bytes/bytes.js';
import type { UserRange } from '../../../../base/key-range.js';
import type { ReplicaRange, ReplicaReport } from '../../../../cluster/rpc/messages/recover.js';

export interface Replica extends ReplicaReport {
  readonly storeId: number;
}

export interface Source {
  readonly replica: Replica;
  readonly copy: ReplicaRange;
}

/** A range that no region serves, and whose keys all have their most recent rows in the same copy. */
export interface UnservedRange extends UserRange {
  /** Undefined if no survivor has the keys. */
  readonly source: Source | undefined;
  /** All replicas that have any of the keys. */
  readonly replicas: ReadonlySet<Replica>;
  /**
   * True if the range may get a leader by itself, because a majority of its voters is left and no recovery has touched
   * it.
   */
  readonly mayReturn: boolean;
}

export interface Assessment {
  readonly replicas: readonly Replica[];
  /** The leaders that have a majority among the survivors, by region id. */
  readonly leaders: ReadonlyMap<number, Replica>;
  /** In key order. */
  readonly unserved: readonly UnservedRange[];
}

/** The keys between two neighbouring bounds of any copies. */
interface Interval {
  readonly start: Uint8Array | undefined;
  readonly sources: Source[];
  isServed: boolean;
}

export function assess(replicas: readonly Replica[]): Assessment {
  const present = new Set(replicas.map(({ peerId }) => peerId));
  const isMajority = (voters: readonly number[]): boolean =>
    2 * voters.filter((id) => present.has(id)).length > voters.length;
  const hasQuorum = ({ voters, outgoing }: Replica): boolean =>
    isMajority(voters) && (outgoing.length === 0 || isMajority(outgoing));
  const leaders = leadersOf(replicas, hasQuorum);
  const intervals = intervalsOf(replicas, leaders);
  const unserved: UnservedRange[] = [];
  for (let i = 0; i < intervals.length;) {
    const { start, sources, isServed } = intervals[i] as Interval;
    const [source] = sources;
    const holders = new Set<Replica>();
    for (; intervals[i]?.isServed === isServed && intervals[i]?.sources[0] === source; i++) {
      for (const { replica } of intervals[i]?.sources ?? []) holders.add(replica);
    }
    if (isServed) continue;
    const isUntouched = [...holders].every(({ state }) => state !== 'frozen');
    const mayReturn = source !== undefined && hasQuorum(source.replica) && isUntouched;
    unserved.push({ start, end: intervals[i]?.start, source, replicas: holders, mayReturn });
  }
  return { replicas, leaders, unserved };
}

/** A hibernating leader does not notice that it has lost its followers or its term, so its own word is not enough. */
function leadersOf(
  replicas: readonly Replica[],
  hasQuorum: (replica: Replica) => boolean,
): ReadonlyMap<number, Replica> {
  const frozen = new Set(replicas.flatMap(({ state, peerId }) => (state === 'frozen' ? [peerId] : [])));
  const terms = new Map(replicas.map(({ peerId, term }) => [peerId, term]));
  const leaders = new Map<number, Replica>();
  for (const replica of replicas) {
    const { regionId, state, term, peers } = replica;
    if (state !== 'leading' || !hasQuorum(replica) || term < (leaders.get(regionId)?.term ?? 0)) continue;
    const isIntact = peers.every(({ peerId }) => !frozen.has(peerId) && (terms.get(peerId) ?? 0) <= term);
    if (isIntact) leaders.set(regionId, replica);
  }
  return leaders;
}

/**
 * Cuts the key space at the bounds of all copies. The sources of each interval are sorted from the best to the worst.
 */
function intervalsOf(replicas: readonly Replica[], leaders: ReadonlyMap<number, Replica>): readonly Interval[] {
  const sources = replicas.flatMap((replica) => replica.copies.map((copy) => ({ replica, copy })));
  const nameOf = (key: Uint8Array): string => Buffer.from(key).toString('latin1');
  const keys = sources
    .flatMap(({ copy }) => [copy.start, copy.end])
    .filter((key): key is Uint8Array => (key?.length ?? 0) > 0);
  const bounds = [...new Map(keys.map((key) => [nameOf(key), key])).values()].sort(compareArrays);
  const indexes = new Map(bounds.map((key, i) => [nameOf(key), i + 1]));
  const intervals = [undefined, ...bounds].map((start): Interval => ({
    start,
    sources: [],
    isServed: false,
  }));
  for (const source of sources.sort(compareSources)) {
    const { replica, copy } = source;
    const isLeader = leaders.get(copy.regionId) === replica;
    const from = copy.start && indexes.get(nameOf(copy.start));
    for (const interval of intervals.slice(from, copy.end && indexes.get(nameOf(copy.end)))) {
      interval.sources.push(source);
      interval.isServed ||= isLeader;
    }
  }
  return intervals;
}

/** Positive if `a` is more recent than `b`. */
export function comparePositions(
  a: Pick<ReplicaRange, 'rangeVersion' | 'lastTerm' | 'lastIndex'>,
  b: Pick<ReplicaRange, 'rangeVersion' | 'lastTerm' | 'lastIndex'>,
): number {
  return a.rangeVersion - b.rangeVersion || a.lastTerm - b.lastTerm || a.lastIndex - b.lastIndex;
}

/** A corrupt replica comes last, because nothing could repair it once the others are gone. */
function compareSources(a: Source, b: Source): number {
  const health = Number(a.replica.isCorrupt) - Number(b.replica.isCorrupt);
  return health || comparePositions(b.copy, a.copy) || a.replica.storeId - b.replica.storeId;
}
