/**
 * The steps that surround an application's write with range deletes. routing/cluster-calls.ts runs them as parts of one call, with one
 * deadline and one request id. See docs/internals/cluster-transactions.md.
 */
import type { Env } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { MIB } from '../../base/limits.js';
import { FAMILY_DEFAULT } from '../../engine/key.js';
import { keyAfter } from '../../engine/key-range.js';
import type { Result } from '../../rpc/messages/calls.js';
import {
  CLEAR_BYTES_MAX,
  CLEAR_REFUSED,
  CLEAR_ROWS_MAX,
  type GetCall,
  type ReadSnapshot,
  type RowRange,
  type ScanCall,
  type WriteCall,
} from '../../rpc/messages/kv.js';
import { newHolder, type ReserveCall, type RowKey } from '../../rpc/messages/txn.js';
import { lockOf } from './lock-resolver.js';

export interface RangeWrite extends WriteCall {
  /**
   * Set if the `clears` are range deletes of an application, and not a Redis flush, which has steps of its own. It becomes `surveyed`
   * once the client knows that the rows fit one write, and that the write has a primary key. The field is not sent.
   */
  readonly ranges?: 'new' | 'surveyed' | undefined;
}

export interface RangeWriteHost {
  readonly env: Pick<Env, 'random' | 'simulation'>;
  /** The name of the call in error messages. */
  readonly name: string;
  /** True if the stores lock deleted ranges. Without those locks, a range delete across regions is not atomic. */
  hasRangeLocks(): boolean;
  /** Runs `read` at a timestamp from PD, and again at a later one if a region cannot serve it. */
  atSnapshot<T>(read: (at: ReadSnapshot) => Promise<T>): Promise<T>;
  read(call: GetCall | ScanCall): Promise<Result>;
  /** @throws (rejects) NokvError NOKV_KEY_LOCKED if `failsOnLock(call)` */
  write(call: RangeWrite): Promise<Result>;
  /** See `ClusterCalls.reserve`. */
  reserve(call: Pick<ReserveCall, 'holder' | 'leaseMs' | 'reads'>): Promise<() => void>;
}

/**
 * One write may delete this many times the limit of a region. Each row becomes a lock in the memory of its stores, so a write across
 * hundreds of regions could otherwise exhaust their heaps.
 */
const REGION_LIMITS_MAX = 4;
const PAGE_ROWS = 10_000;
/** The reservation has to last only until the prewrite, whose range lock then takes over. */
const LEASE_MS = 2_000;
const RESERVED_KEYS_MAX = 10_000;

/** Returns the fields of a write that deletes these ranges. */
export const withRanges = (clears: readonly RowRange[]): Pick<RangeWrite, 'clears' | 'ranges'> => {
  return { clears, ranges: clears.length === 0 ? undefined : 'new' };
};

/** True if a write reports the first lock that it meets to `writeRanges`, instead of waiting for it. */
export const failsOnLock = ({ ranges, holder }: Pick<RangeWrite, 'ranges' | 'holder'>): boolean =>
  ranges !== undefined && holder === undefined;

/**
 * Runs a write with range deletes. A region accepts it only at an instant when its ranges contain no lock, which never comes while
 * transactions overlap there. After meeting a lock, the write therefore reserves its ranges, so that no new locks appear in them.
 * @throws (rejects) NokvError NOKV_REFUSED before cluster version 2; the errors of `ClusterCalls.run`
 */
export async function writeRanges(host: RangeWriteHost, call: RangeWrite): Promise<Result> {
  if (!host.hasRangeLocks()) await checkUpgraded(host);
  try {
    return await host.write(call);
  } catch (error) {
    if (lockOf(error) === undefined) throw error;
  }
  // A holder that had to wait for another reservation could deadlock until its lease ends, so it also reserves the keys that it writes.
  const keys = call.operations.slice(0, RESERVED_KEYS_MAX);
  const reads = [
    ...(call.clears ?? []).map(({ family, ...rows }) => ({ family, rows, since: 0, expiresAt: 0 })),
    ...keys.map(({ family, key }) => ({ family, rows: { key }, since: 0, expiresAt: 0 })),
  ];
  const holder = newHolder(host.env.random);
  const release = await host.reserve({ holder, leaseMs: LEASE_MS, reads });
  return host.write({ ...call, holder }).finally(release);
}

async function checkUpgraded(host: RangeWriteHost): Promise<void> {
  // A node sends a changed cluster version before any response. A client that has connected to a starting cluster learns it here.
  await host.read({ kind: 'get', family: FAMILY_DEFAULT, keys: [], bytesMax: 0, at: undefined });
  if (host.hasRangeLocks()) return;
  throw new NokvError('NOKV_REFUSED', `Cannot ${host.name}: range deletes need cluster version 2`, {
    hint: 'Upgrade all nodes and run nokv cluster upgrade, or use db.clear()',
  });
}

/**
 * Prepares a write across several regions for its two-phase commit, by reading its ranges as far as necessary.
 *
 * - If the limits of the regions add up to more than the limit of a write, it counts the rows.
 * - A write without operations has no primary key, so it gets a delete of the first row. The start of a range would not do, because a
 *   watcher would receive that delete, and the bound need not be a valid key in the application's encoding. If all ranges are empty,
 *   nothing is left to delete, and the write only validates its read set.
 *
 * @throws (rejects) NokvError NOKV_INVALID if the ranges have too many rows
 */
export async function surveyRanges(
  host: RangeWriteHost,
  call: RangeWrite,
  regions: number,
): Promise<RangeWrite> {
  const { clears = [], operations } = call;
  const isCounted = regions > REGION_LIMITS_MAX;
  const surveyed = { ...call, ranges: 'surveyed' } as const;
  if (!isCounted && operations.length > 0) return surveyed;
  const first = await host.atSnapshot((at) => firstRow(host, clears, at, isCounted));
  if (operations.length > 0) return surveyed;
  if (first === undefined) return { ...call, ...withRanges([]) };
  return { ...surveyed, operations: [{ type: 'del', ...first }] };
}

/** Returns the first row of the ranges. With `isCounted`, it reads all rows. @throws (rejects) NokvError NOKV_INVALID for too many */
async function firstRow(
  host: RangeWriteHost,
  ranges: readonly RowRange[],
  at: ReadSnapshot,
  isCounted: boolean,
): Promise<RowKey | undefined> {
  const regionRows = host.env.simulation?.knob('clearRowsMax', CLEAR_ROWS_MAX) ?? CLEAR_ROWS_MAX;
  const [rowsMax, bytesMax] = [REGION_LIMITS_MAX * regionRows, REGION_LIMITS_MAX * CLEAR_BYTES_MAX];
  const scan = { kind: 'scan', bytesMax: MIB, isKeysOnly: true, isReverse: false, at } as const;
  let first: RowKey | undefined;
  let [rows, bytes] = [0, 0];
  for (const { family, start: from, end } of ranges) {
    let start = from;
    do {
      const call = { ...scan, family, start, end, rowsMax: isCounted ? PAGE_ROWS : 1 };
      const page = (await host.read(call)) as Extract<Result, { readonly kind: 'scan' }>;
      for (const { key } of page.rows) {
        first ??= { family, key };
        if (!isCounted) return first;
        if (++rows > rowsMax || (bytes += key.length) > bytesMax) throw tooManyRows(host, rowsMax);
      }
      const last = page.rows.at(-1);
      start = page.isEnd || last === undefined ? undefined : keyAfter(last.key);
    } while (start !== undefined);
  }
  return first;
}

function tooManyRows({ name }: RangeWriteHost, rowsMax: number): NokvError {
  return new NokvError('NOKV_INVALID', `Cannot ${name}: the ranges have too many rows`, {
    details: { reason: CLEAR_REFUSED, rowsMax },
    hint: 'Delete smaller ranges, one after another, or use db.clear()',
  });
}
