/** Formats the leader evictions and the pause of balancing for the commands that show or change them. */

import { formatDuration } from '../../base/text/units.js';
import type { ActiveSteering } from '../../cluster/rpc/messages/active-steering.js';

/** Returns one line for the pause, and one for each eviction. */
export function steeringLines(steering: ActiveSteering | undefined): string[] {
  const { pauseLeftMs = 0, evictions = [] } = steering ?? {};
  return [
    ...(pauseLeftMs === 0 ? [] : [`balancing is paused for another ${formatDuration(pauseLeftMs)}; repairs go on`]),
    ...evictions.map(
      ({ storeId, leftMs }) => `leaders are kept off store ${storeId} for another ${formatDuration(leftMs)}`,
    ),
  ];
}

export const steeringJson = (steering: ActiveSteering | undefined): object => ({
  pause_left_ms: steering?.pauseLeftMs ?? 0,
  leader_evictions: (steering?.evictions ?? []).map(({ storeId, leftMs }) => ({ store: storeId, left_ms: leftMs })),
});
