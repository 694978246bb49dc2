/** Describes the steering of a cluster record in the node's log and in the audit log. */

import type { LogFields } from '../../../base/env.js';
import { logLevelOf, snapshotRateOf, type Steering } from '../../rpc/messages/steering.js';

/** The latest time that a Date can hold. */
const DATE_MS_MAX = 8.64e15;

const endText = (wallMs: number): string =>
  wallMs === 0 ? 'ended' : `until ${new Date(Math.min(wallMs, DATE_MS_MAX)).toISOString()}`;

/** Returns a field for each setting that has ever been changed. The evictions are listed with the latest change first. */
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
