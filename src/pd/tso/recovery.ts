/**
 * The start of a PD that has no stored bounds for timestamps and ids. It cannot tell a new cluster from one whose PD lost all its disks. So
 * it gives out nothing until the leaders of regions that cover all keys have reported, and then continues above everything in the reports.
 */
import { compareStarts, FIRST_KEY } from '../../base/key-range.js';
import { readableKey } from '../../base/text/escaped-text.js';
import { timestampOf, TIME_MS_MAX } from '../../base/time/timestamp.js';
import type { RegionStatus, ReportedStatus } from '../../rpc/messages/status.js';
import type { KnownRoute } from '../routes.js';

/** The highest timestamp that a store may have read at, as far as its report shows. */
export function highestRead({ clock }: ReportedStatus): number {
  // Reads leave no version behind, but the time of a region is never earlier than a timestamp that it has served.
  return timestampOf(clock === undefined ? 0 : Math.min(clock.timeMs + 1, TIME_MS_MAX));
}

/** The highest timestamp that these replicas have recorded. */
export function highestWritten(regions: readonly RegionStatus[]): number {
  let highest = 0;
  for (const { maxVersion, safePoint, oldestLock } of regions) {
    highest = Math.max(highest, maxVersion, safePoint, oldestLock);
  }
  return highest;
}

/** Says which keys PD still waits for. Requires that the reported routes do not cover all keys. */
export function missingKeys(routes: readonly KnownRoute[]): string {
  let end: Uint8Array | undefined = FIRST_KEY;
  for (const { route, status } of routes) {
    if (status === undefined || compareStarts(route.start, end) !== 0) break;
    end = route.end ?? end;
  }
  const from = end.length === 0 ? 'the first key' : `key ${readableKey(end)}`;
  return `it started with empty disks, and no leader has reported the region that begins at ${from}`;
}
