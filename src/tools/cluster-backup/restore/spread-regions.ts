/**
 * Splits an empty cluster by the sizes of a backup's tables, and scatters the new regions over the stores. Moving an
 * empty region costs little, and all stores then share the work of the restore.
 *
 * Both steps only save time: a region that stays too large splits by itself, and PD balances the stores. So a failure
 * is only logged.
 */

import type { RestoreTable } from '../../../backup/restore/restore-parts.js';
import { compareArrays, EMPTY_BYTES } from '../../../base/bytes/bytes.js';
import { hasCode, NokvError } from '../../../base/errors.js';
import { dividesGroup, keyBetween, OVERLOAD_MAX } from '../../../cluster/raftstore/region/split-key.js';
import type { ReportedStore } from '../../../cluster/rpc/messages/pd.js';
import type { AdminSession } from '../../../library/client/admin/admin-session.js';
import { observedRegions } from '../../../library/client/admin/cluster-status.js';
import { changePeers } from '../../../library/client/admin/conf-change.js';
import { splitRegion } from '../../../library/client/admin/split.js';
import { callPd, LIST_STORES } from '../../../library/client/admin/stores.js';

/** The regions that are split or moved at the same time. */
const CONCURRENCY = 8;
const MOVE_WAIT_MS = 15_000;

export interface RegionVoters {
  readonly regionId: number;
  readonly voters: readonly number[];
}

export interface Move {
  readonly from: number;
  readonly to: number;
}

/** Does nothing in a cluster without PD. @throws (rejects) the reason of `signal` */
export async function spreadRegions(
  session: AdminSession,
  tables: readonly RestoreTable[],
  regionBytes: number,
  signal: AbortSignal | undefined,
): Promise<void> {
  const keys = splitKeysOf(tables, regionBytes);
  if (keys.length === 0) return;
  try {
    const report = await callPd(session, session.addresses, LIST_STORES).catch((error: unknown) => {
      // A store without PD answers with this code.
      if (hasCode(error, 'NOKV_INVALID')) return undefined;
      throw error;
    });
    if (report === undefined) return;
    await splitAt(session, keys, signal);
    const stores = report.stores.filter(({ state }) => state === 'up');
    await scatter(session, stores, signal);
  } catch (error) {
    signal?.throwIfAborted();
    if (!(error instanceof NokvError)) throw error;
    session.env.log.write('warn', 'regions not spread before the restore', {
      message: error.message,
    });
  }
}

/**
 * Returns ascending keys that cut the tables of all column families into regions of about `regionBytes`, and keep key
 * groups whole.
 */
export function splitKeysOf(
  tables: readonly Pick<RestoreTable, 'first' | 'bytes'>[],
  regionBytes: number,
): Uint8Array[] {
  const keys: Uint8Array[] = [];
  let [size, previous]: [number, Uint8Array] = [0, EMPTY_BYTES];
  for (const { first, bytes } of [...tables].sort((a, b) => compareArrays(a.first, b.first))) {
    if (size > 0 && size + bytes > regionBytes && compareArrays(previous, first) < 0) {
      const rest = { start: keys.at(-1), end: undefined };
      // The first key of a table is preferred, because the table before it then needs no cutting.
      const choices = [first, keyBetween(previous, first)];
      const harmless = choices.find((key) => !dividesGroup(key, rest));
      if (harmless !== undefined || size >= OVERLOAD_MAX * regionBytes) {
        keys.push(harmless ?? keyBetween(previous, first));
        size = 0;
      }
    }
    size += bytes;
    previous = first;
  }
  return keys;
}

/** A region takes one split at a time, so each round halves all ranges of the previous one. */
async function splitAt(
  session: AdminSession,
  keys: readonly Uint8Array[],
  signal: AbortSignal | undefined,
): Promise<void> {
  for (let ranges = [keys]; ranges.length > 0;) {
    const halves: (readonly Uint8Array[])[] = [];
    await inParallel(ranges, signal, async (range) => {
      const middle = range.length >> 1;
      await splitRegion(session, range[middle] as Uint8Array).catch((error: unknown) => {
        // A region begins at the key already, for example after an earlier run.
        if (!hasCode(error, 'NOKV_INVALID')) throw error;
      });
      halves.push(range.slice(0, middle), range.slice(middle + 1));
    });
    ranges = halves.filter(({ length }) => length > 0);
  }
}

async function scatter(
  session: AdminSession,
  stores: readonly ReportedStore[],
  signal: AbortSignal | undefined,
): Promise<void> {
  const regions = observedRegions((await session.clusterStatus()).nodes)
    .map(({ regionId, best }) => ({ regionId, members: best.status.members }))
    .filter(({ members }) => members.every(({ role }) => role === 'voter'))
    .map(({ regionId, members }) => ({ regionId, voters: members.map(({ storeId }) => storeId) }));
  await inParallel([...planMoves(regions, stores)], signal, async ([region, moves]) => {
    for (const { from, to } of moves) {
      const addr = stores.find(({ storeId }) => storeId === to)?.address;
      const change = { region, store: to, replaces: from, addr, wait: MOVE_WAIT_MS, signal };
      await changePeers(session, change, true);
    }
  });
}

/**
 * Returns the moves, by region id, that even out the replicas of the stores. No move takes a replica to a host that has
 * another one.
 */
export function planMoves(
  regions: readonly RegionVoters[],
  stores: readonly Pick<ReportedStore, 'storeId' | 'host'>[],
): Map<number, Move[]> {
  const hosts = new Map(stores.map(({ storeId, host }) => [storeId, host]));
  const counts = new Map(stores.map(({ storeId }) => [storeId, 0]));
  const countOf = (storeId: number): number => counts.get(storeId) ?? 0;
  for (const { voters } of regions) for (const id of voters) counts.set(id, countOf(id) + 1);
  const planned = new Map<number, Move[]>();
  for (const { regionId, voters } of regions) {
    if (!voters.every((id) => hosts.has(id))) continue;
    let placed = voters;
    for (const from of [...voters].sort((a, b) => countOf(b) - countOf(a))) {
      const others = placed.filter((id) => id !== from);
      const hostCount = (id: number): number => new Set([...others, id].map((one) => hosts.get(one))).size;
      const [to] = [...hosts.keys()]
        .filter((id) => !voters.includes(id) && !others.includes(id))
        .filter((id) => hostCount(id) >= hostCount(from))
        .sort((a, b) => countOf(a) - countOf(b));
      if (to === undefined || countOf(from) - countOf(to) < 2) continue;
      counts.set(from, countOf(from) - 1).set(to, countOf(to) + 1);
      placed = [...others, to];
      planned.set(regionId, [...(planned.get(regionId) ?? []), { from, to }]);
    }
  }
  return planned;
}

/** Starts no more work after a failure, and rejects with it when the running work has ended. */
async function inParallel<T>(
  items: readonly T[],
  signal: AbortSignal | undefined,
  work: (item: T) => Promise<void>,
): Promise<void> {
  const queue = [...items].reverse();
  const failures: unknown[] = [];
  const worker = async (): Promise<void> => {
    while (queue.length > 0 && failures.length === 0) {
      signal?.throwIfAborted();
      await work(queue.pop() as T);
    }
  };
  const workers = Array.from({ length: CONCURRENCY }, () => worker().catch((error: unknown) => failures.push(error)));
  await Promise.all(workers);
  if (failures.length > 0) throw failures[0];
}
