/**
 * Resolves a timestamp for a backup follower: which leaders on this store have applied all their writes up to a
 * timestamp from PD?
 *
 * A write that arrives after this request gets a later timestamp from PD, and so does the commit of a later prewrite. A
 * leader is therefore resolved as soon as it has no older write in progress and no lock of an older transaction. It
 * needs no Raft entry to promise that, and a hibernating region stays asleep. The follower checks with the terms of the
 * other replicas that the leader was not deposed.
 * docs/internals/backups.md has the whole argument.
 */

import type { Clock } from '../../../base/env.js';
import { Poller } from '../../../base/time/poll.js';
import type { LostRanges } from '../../../engine/region/lost-ranges.js';
import type { BlockingLock, ResolvedRegion, ResolveTsCall } from '../../rpc/messages/follow.js';
import type { AddressBook } from '../cluster/address-book.js';
import type { RunHistory } from '../lifecycle/run-history.js';
import type { Peer } from '../peer.js';
import { assignsOwnTimestamps } from '../region/metadata.js';
import type { Regions } from '../regions.js';
import { found, type Reply } from '../responses.js';

export interface ResolveTsHost {
  readonly clock: Clock;
  readonly regions: Regions;
  readonly book: AddressBook;
  readonly runs: RunHistory;
  /** A lost range may have held a lock, whose commit is still to come. */
  readonly lost: Pick<LostRanges, 'errorIn'>;
}

/** The store waits this long for the writes and commits in progress, and checks its leaders at this interval. */
const WAIT_MS = 250;
const RECHECK_MS = 4;
const LOCKS_MAX = 256;

export async function resolveTs(host: ResolveTsHost, { timestamp, logLagMs }: ResolveTsCall): Promise<Reply> {
  const { clock, regions, book } = host;
  if (logLagMs !== undefined) regions.logLag.record(logLagMs);
  const poller = new Poller(clock, { timeoutMs: WAIT_MS, delayMs: RECHECK_MS });
  const resolved: ResolvedRegion[] = [];
  let waiting = [...regions.peers.values()]
    .filter((peer) => peer.isLeader)
    .map((peer) => ({ peer, isPassed: peer.requests.writeBarrier() }));
  for (; ; await poller.sleep()) {
    const leaders = waiting.filter(({ peer }) => peer.isLeader && regions.isCurrent(peer));
    waiting = [];
    for (const leader of leaders) {
      const { peer, isPassed } = leader;
      const isApplied = peer.region.maxVersion >= timestamp || isPassed();
      if (isApplied && isResolved(host, peer, timestamp)) resolved.push(describe(peer));
      else waiting.push(leader);
    }
    if (waiting.length === 0 || poller.isOver) break;
  }
  const peers = [...regions.peers.values()];
  const { bannedStores, restore } = regions.cluster.record;
  return found({
    kind: 'survey',
    stores: book.list(new Set(peers.flatMap(({ region }) => [...region.stores.values()]))),
    offsetMs: regions.clocks.offsetMs,
    bans: bannedStores.length,
    restoreRevision: restore.revision,
    isRestoring: restore.value !== 0,
    terms: peers.map(({ regionId, region, term }) => ({ regionId, peerId: region.peerId, term })),
    resolved,
    locks: blockingLocks(
      waiting.map(({ peer }) => peer),
      timestamp,
    ),
    runs: host.runs.report,
    applied: peers.map(({ regionId, region }) => ({
      regionId,
      index: region.applied,
      term: region.appliedTerm,
    })),
  });
}

/** Requires that the leader has applied its older writes. */
function isResolved({ lost }: ResolveTsHost, leader: Peer, timestamp: number): boolean {
  const { region, locks } = leader;
  const { refused } = leader.requests;
  // The target of a merge may already be writing the keys of its prepared source.
  if (!leader.leadsWithWholeLog || region.dependsOn !== undefined) return false;
  if (lost.errorIn(region) !== undefined) return false;
  if (assignsOwnTimestamps(region) && !(locks.isEmpty && leader.clock.isSet)) return false;
  if (refused.from > 0 && refused.to === 0) return false;
  return locks.isEmpty || locks.oldest > timestamp;
}

function describe({ region, term, safePoint, requests, clock }: Peer): ResolvedRegion {
  const { regionId, epochVersion, start, end, maxVersion, confState } = region;
  return {
    ...{ regionId, rangeVersion: epochVersion, term, start, end, maxVersion, safePoint },
    voters: confState.voters,
    votersOutgoing: confState.votersOutgoing,
    unordered: requests.refused,
    ownTimeMs: assignsOwnTimestamps(region) ? clock.nowMs() : 0,
  };
}

/**
 * Returns one lock per region of each transaction that holds the timestamp back. Its client may have died, so the
 * follower resolves it.
 */
function blockingLocks(leaders: readonly Peer[], timestamp: number): BlockingLock[] {
  const blocking: BlockingLock[] = [];
  for (const { locks, clock, region } of leaders) {
    for (const { start, primaryFamily, primaryKey, key, untilMs } of locks.onePerTransaction()) {
      if (start > timestamp && !assignsOwnTimestamps(region)) continue;
      const transaction = { startTs: start, primary: { family: primaryFamily, key: primaryKey } };
      const count = blocking.push({ transaction, key, isExpired: untilMs <= clock.nowMs() });
      if (count === LOCKS_MAX) return blocking;
    }
  }
  return blocking;
}
