/** Describes the progress of a Raft snapshot in the same words for all commands and for PD's page. */

import { formatBytes, formatDuration } from '../../../base/text/units.js';
import type { SnapshotStatus } from './status.js';

/**
 * Returns the estimated time until the last byte is sent, or undefined if no bytes flow or the estimate of the size was
 * too low.
 */
export function leftMsOf({ phase, sentBytes, totalBytes, bytesPerSecond }: SnapshotStatus): number | undefined {
  if (phase !== 'sending' || bytesPerSecond === 0 || totalBytes <= sentBytes) return undefined;
  return 1000 * Math.ceil((totalBytes - sentBytes) / bytesPerSecond);
}

/**
 * Returns a text such as `120 MiB of ~400 MiB, 10.0 MiB/s, 28 s left`. Only that of a failure has more than 50
 * characters.
 */
export function snapshotText(snapshot: SnapshotStatus): string {
  const { phase, sentBytes, totalBytes, bytesPerSecond, problem } = snapshot;
  const total = totalBytes > sentBytes ? ` of ~${formatBytes(totalBytes)}` : '';
  const bytes = `${formatBytes(sentBytes)}${total}`;
  switch (phase) {
    case 'queued':
      return `${bytes}, waiting for its turn`;
    case 'preparing':
      return `${bytes}, preparing tables`;
    case 'installing':
      return `${bytes} sent, verifying and installing`;
    case 'failed':
      return `failed: ${problem}`;
    case 'sending': {
      const leftMs = leftMsOf(snapshot);
      const left = leftMs === undefined ? '' : `, ${formatDuration(leftMs).replace('.0 s', ' s')} left`;
      return `${bytes}, ${formatBytes(bytesPerSecond)}/s${left}`;
    }
  }
}

/** Returns a line such as `region 7 from store 1 to store 4: 120 MiB of ~400 MiB, 10.0 MiB/s, 28 s left`. */
export function snapshotLine(snapshot: SnapshotStatus): string {
  const { regionId, fromStore, toStore } = snapshot;
  return `region ${regionId} from store ${fromStore} to store ${toStore}: ${snapshotText(snapshot)}`;
}
