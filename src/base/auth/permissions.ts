/**
 * What one identity may do, compiled from its roles. The checks of keys run for every request, and allocate nothing.
 */

import { compareArrays } from '../bytes/bytes.js';
import { FIRST_KEY, prefixEnd } from '../key-range.js';
import { ADMIN_ROLE, type Catalog, MONITOR_ROLE, type User } from './catalog.js';

/** The keys from `start` up to but excluding `end`. An undefined end is open. */
interface Span {
  readonly start: Uint8Array;
  end: Uint8Array | undefined;
}

/** The keys that begin with any of some prefixes. */
export class KeySet {
  /** True if the empty prefix is among them. */
  readonly isAll: boolean;
  /** Sorted, and neither overlapping nor adjacent, so a range is covered only if a single span covers it. */
  readonly #spans: Span[] = [];

  constructor(prefixes: readonly Uint8Array[]) {
    this.isAll = prefixes.some((prefix) => prefix.length === 0);
    for (const start of prefixes.toSorted(compareArrays)) {
      const [last, end] = [this.#spans.at(-1), prefixEnd(start)];
      if (last === undefined || !reaches(last.end, start)) this.#spans.push({ start, end });
      else if (!reaches(last.end, end)) last.end = end;
    }
  }

  get isEmpty(): boolean {
    return this.#spans.length === 0;
  }

  has(key: Uint8Array): boolean {
    const span = this.#lastSpanFrom(key);
    return span !== undefined && (span.end === undefined || compareArrays(key, span.end) < 0);
  }

  /**
   * True if the set has every key from `start` up to but excluding `end`. An undefined bound is open.
   * An inverted range passes only if one span has both bounds, so that the answer does not depend on how a store reads
   * such a range.
   */
  covers(start: Uint8Array = FIRST_KEY, end?: Uint8Array): boolean {
    const span = this.#lastSpanFrom(start);
    if (span === undefined) return false;
    return reaches(span.end, start) && reaches(span.end, end) && reaches(end, span.start);
  }

  /** Returns the last span that starts at or before the key. */
  #lastSpanFrom(key: Uint8Array): Span | undefined {
    const spans = this.#spans;
    let low = 0;
    for (let high = spans.length; low < high;) {
      const middle = (low + high) >>> 1;
      if (compareArrays((spans[middle] as Span).start, key) <= 0) low = middle + 1;
      else high = middle;
    }
    return low === 0 ? undefined : spans[low - 1];
  }
}

/** True if `end` is at or after `bound`. Undefined stands for the end of the key space in both. */
function reaches(end: Uint8Array | undefined, bound: Uint8Array | undefined): boolean {
  return end === undefined || (bound !== undefined && compareArrays(bound, end) <= 0);
}

/** Each flag implies the following ones, and `isAdmin` implies all keys. Every writable key is readable. */
export interface Permissions {
  /** Absent for the holder of the cluster secret. */
  readonly user?: string;
  /** True for the holder of the cluster secret, which may act as a store or a PD member. */
  readonly isPeer: boolean;
  readonly isAdmin: boolean;
  readonly isMonitor: boolean;
  readonly readable: KeySet;
  readonly writable: KeySet;
}

const ALL_KEYS = new KeySet([FIRST_KEY]);

export const PEER_PERMISSIONS: Permissions = {
  isPeer: true,
  isAdmin: true,
  isMonitor: true,
  readable: ALL_KEYS,
  writable: ALL_KEYS,
};

export function permissionsOf(catalog: Catalog, { name: user, roles }: User): Permissions {
  if (roles.includes(ADMIN_ROLE)) return { ...PEER_PERMISSIONS, user, isPeer: false };
  const grants = catalog.roles.flatMap((role) => (roles.includes(role.name) ? role.grants : []));
  return {
    user,
    isPeer: false,
    isAdmin: false,
    isMonitor: roles.includes(MONITOR_ROLE),
    readable: new KeySet(grants.map(({ prefix }) => prefix)),
    writable: new KeySet(grants.flatMap(({ prefix, isWritable }) => (isWritable ? [prefix] : []))),
  };
}
