/**
 * Changes the steering of a running cluster (cluster/rpc/messages/steering.ts): it evicts the leaders of a store,
 * pauses balancing, and sets the snapshot rate and the log level.
 */

import type { LogLevel } from '../../../base/env.js';
import { hasCode, NokvError } from '../../../base/errors.js';
import { hasFeature } from '../../../base/features.js';
import { SNAPSHOT_RATE_MIN } from '../../../base/limits.js';
import { LOG_LEVELS } from '../../../base/text/log-line.js';
import type { Setting } from '../../../cluster/rpc/messages/setting.js';
import {
  activeSteering,
  evictionLeftMs,
  EVICTIONS_MAX,
  mergeSteering,
  NO_STEERING,
  type Steering,
} from '../../../cluster/rpc/messages/steering.js';
import { isPdStore } from '../../../cluster/rpc/pd-region.js';
import type { AdminSession } from './admin-session.js';
import { type ClusterSettings, readForChange, revisionAfter, writeRecord } from './cluster-settings.js';
import { pdMembers } from './stores.js';

const DURATION_MS_MIN = 1_000;
const DURATION_MS_MAX = 30 * 86_400_000;

/** A duration of 0 ends an eviction or a pause. The value `default` makes each node follow its flag again. */
export type SteeringChange =
  | { readonly kind: 'evict'; readonly storeId: number; readonly durationMs: number }
  | { readonly kind: 'pause'; readonly durationMs: number }
  | { readonly kind: 'snapshot-rate'; readonly value: number | 'default' }
  | { readonly kind: 'log-level'; readonly value: LogLevel | 'default' };

const ACTIONS: Readonly<Record<SteeringChange['kind'], string>> = {
  evict: 'change the eviction of leaders',
  pause: 'change the pause of balancing',
  'snapshot-rate': 'change the snapshot rate',
  'log-level': 'change the log level',
};

/**
 * Stores the change on all nodes that answer, which must include a majority of the stores. The other nodes learn of it
 * when they return.
 * @throws NokvError NOKV_INVALID for a value outside its limits, or a pause without PD; NOKV_NOT_FOUND for an unknown
 * store; NOKV_REFUSED without that majority, or before `nokv cluster upgrade`; as `writeRecord`
 */
export async function steer(session: AdminSession, change: SteeringChange): Promise<ClusterSettings> {
  const what = ACTIONS[change.kind];
  checkLimits(what, change);
  const before = await readForChange(what, session);
  const { record } = before;
  if (!hasFeature('cluster', record.version, 'steering')) {
    throw new NokvError('NOKV_REFUSED', `Cannot ${what}: the cluster is still at version ${record.version}`, {
      hint: 'Upgrade all nodes, and run "nokv cluster upgrade". See docs/operations/upgrading.md',
    });
  }
  if (change.kind === 'pause') await mustHavePd(what, before, session);
  return writeRecord(what, before, { ...record, steering: changed(what, before, change) }, session);
}

/** True if a store that has answered is free to take the leaders of the evicted stores. */
export function hasUnevictedStore({ record, nodes, wallMs }: ClusterSettings): boolean {
  const active = activeSteering(record.steering, wallMs);
  return nodes.some(
    ({ storeId, problem }) => !isPdStore(storeId) && problem === '' && evictionLeftMs(active, storeId) === 0,
  );
}

function checkLimits(what: string, change: SteeringChange): void {
  if ('durationMs' in change) {
    const { durationMs } = change;
    if (durationMs === 0 || (durationMs >= DURATION_MS_MIN && durationMs <= DURATION_MS_MAX)) return;
    throw new NokvError('NOKV_INVALID', `Cannot ${what}: it must last from 1 second to 30 days`, {
      hint: 'Write the duration like 30m or 12h. 0 ends it',
    });
  }
  if (change.kind !== 'snapshot-rate' || change.value === 'default') return;
  if (Number.isSafeInteger(change.value) && change.value >= SNAPSHOT_RATE_MIN) return;
  throw new NokvError('NOKV_INVALID', `Cannot ${what}: it must be a whole number of bytes, and at least 1MiB`);
}

/** A PD that does not answer is no obstacle, because it learns of the pause from the stores. */
async function mustHavePd(what: string, { nodes }: ClusterSettings, session: AdminSession): Promise<void> {
  if (nodes.some(({ storeId }) => isPdStore(storeId))) return;
  const relay = nodes.find(({ problem }) => problem === '')?.address ?? '';
  // A store without PD answers NOKV_INVALID.
  const failure = await pdMembers(session, relay).catch((error: unknown) => error);
  if (!hasCode(failure, 'NOKV_INVALID')) return;
  throw new NokvError('NOKV_INVALID', `Cannot ${what}: the cluster has no PD, so nothing is balanced`);
}

function changed(what: string, settings: ClusterSettings, change: SteeringChange): Steering {
  const { record, wallMs } = settings;
  const steering = record.steering ?? NO_STEERING;
  const next = ({ revision }: Setting, value: number): Setting => ({
    value,
    revision: revisionAfter(revision, wallMs),
  });
  const endOf = (durationMs: number): number => (durationMs === 0 ? 0 : Math.round(wallMs + durationMs));
  switch (change.kind) {
    case 'evict':
      return withEviction(what, settings, change.storeId, endOf(change.durationMs));
    case 'pause':
      return { ...steering, pause: next(steering.pause, endOf(change.durationMs)) };
    case 'snapshot-rate':
      return { ...steering, snapshotRate: next(steering.snapshotRate, change.value === 'default' ? 0 : change.value) };
    case 'log-level': {
      const value = change.value === 'default' ? 0 : 1 + LOG_LEVELS.indexOf(change.value);
      return { ...steering, logLevel: next(steering.logLevel, value) };
    }
  }
}

function withEviction(what: string, settings: ClusterSettings, storeId: number, endMs: number): Steering {
  const { record, nodes, wallMs } = settings;
  const steering = record.steering ?? NO_STEERING;
  const isAbout = (one: { readonly storeId: number }): boolean => one.storeId === storeId;
  // The eviction of a store that has been removed since can still be ended.
  const isKnown = (nodes.some(isAbout) && !isPdStore(storeId)) || (endMs === 0 && steering.evictions.some(isAbout));
  if (!isKnown) {
    throw new NokvError('NOKV_NOT_FOUND', `There is no store ${storeId}`, { hint: 'See nokv cluster info' });
  }
  const revision = revisionAfter(Math.max(0, ...steering.evictions.map((one) => one.revision)), wallMs);
  const after = mergeSteering(steering, { ...steering, evictions: [{ storeId, value: endMs, revision }] }) as Steering;
  const activeAfter = activeSteering(after, wallMs);
  const dropped = activeSteering(steering, wallMs)?.evictions.find(
    (one) => !isAbout(one) && evictionLeftMs(activeAfter, one.storeId) === 0,
  );
  if (dropped === undefined) return after;
  const message = `Cannot ${what}: the cluster keeps ${EVICTIONS_MAX} evictions, and would forget that of store ${dropped.storeId}`;
  throw new NokvError('NOKV_REFUSED', message, { hint: `First renew or end the eviction of store ${dropped.storeId}` });
}
