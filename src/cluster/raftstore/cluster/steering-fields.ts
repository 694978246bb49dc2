/** Describes the steering of a cluster record in the node's log and in the audit log. */

import type { LogFields } from '../../../base/env.js';
import { formatTime } from '../../../base/text/time-text.js';
import { logLevelOf, snapshotRateOf, type Steering } from '../../rpc/messages/steering.js';

const endText = (wallMs: number): string => (wallMs === 0 ? 'ended' : `until ${formatTime(wallMs)}`);

/** Returns a field for each setting that has ever been changed. The latest eviction comes first. */
export function steeringFields(steering: Steering | undefined): LogFields {
  if (steering === undefined) return {};
  const { pause, snapshotRate, logLevel, evictions } = steering;
  const evicted = evictions.map(({ storeId, value }) => `store ${storeId} ${endText(value)}`);
  return {
    ...(pause.revision > 0 && { balancing_pause: endText(pause.value) }),
    ...(evicted.length > 0 && { leader_evictions: evicted.join(', ') }),
    ...(snapshotRate.revision > 0 && { snapshot_rate: snapshotRateOf(steering) ?? 'default' }),
    ...(logLevel.revision > 0 && { log_level: logLevelOf(steering) ?? 'default' }),
  };
}
