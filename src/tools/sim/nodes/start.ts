/**
 * Starts stores and PD members as `nokv serve` and `nokv pd` do, with short timeouts and small limits, and detects
 * their fatal errors.
 */

import { AssertionError } from '../../../base/assert.js';
import type { Env, LogFields } from '../../../base/env.js';
import { NokvError } from '../../../base/errors.js';
import { type PdMemberOptions, startPdMember } from '../../../server/pd/member.js';
import { type ClusterNode, type NodeOptions, startNode } from '../../../server/store/node.js';
import { meteredEvaluators } from './evaluators.js';
import { CLUSTER_ID, ENGINE, WORKDIR } from './workdir.js';

const TIMES = { tickMs: 30, electionTicks: 6, heartbeatTicks: 2, hibernateTicks: 15 };
/** Longer Raft timeouts for clusters with several regions, so that one lost packet does not depose all leaders. */
const PATIENT_TIMES = { tickMs: 30, electionTicks: 20, heartbeatTicks: 4, hibernateTicks: 60 };

const COMMON_OPTIONS = {
  workdir: WORKDIR,
  allowEverybody: true,
  engine: ENGINE,
  // The background checks run several times in each seed.
  scrub: { intervalMs: 8_000, bytesPerSecond: 2 ** 24 },
  compare: { intervalMs: 4_000, bytesPerSecond: 2 ** 24 },
};

export type StoreStart = Omit<NodeOptions, 'workdir' | 'clusterId'>;
export type PdStart = Omit<PdMemberOptions, 'workdir' | 'clusterId'>;

/** Runs a store. It rejects if the store cannot start, or stops by itself. */
export async function runStore(env: Env, start: StoreStart, onStart?: (node: ClusterNode) => void): Promise<never> {
  return new Promise((_resolve, reject) => {
    const options = {
      ...COMMON_OPTIONS,
      ...start,
      clusterId: start.isFirstStart ? CLUSTER_ID : '',
      times: start.pd?.length ? PATIENT_TIMES : TIMES,
      evaluators: meteredEvaluators(env, reject),
      raftLog: { segmentBytes: 32_768, cacheBytes: 4096 },
      limits: { keptBytes: 8192, keptBytesMax: 16_384 },
    };
    startNode(watchFailures(env, reject), options).then(onStart).catch(reject);
  });
}

/** Runs a PD member, and rejects like `runStore`. */
export function runPd(env: Env, start: PdStart): Promise<never> {
  return new Promise((_resolve, reject) => {
    const options = { ...COMMON_OPTIONS, ...start, clusterId: CLUSTER_ID, times: PATIENT_TIMES };
    startPdMember(watchFailures(env, reject), options).catch(reject);
  });
}

/** Returns an Env that also passes every line of its log to `onEvent`. */
export function tapLog(env: Env, onEvent: (event: string, fields: LogFields) => void): Env {
  const write: Env['log']['write'] = (level, event, fields = {}) => {
    env.log.write(level, event, fields);
    onEvent(event, fields);
  };
  return { ...env, log: { write } };
}

/** Watches a node's log for fatal errors. After a fatal error the node stops serving and must be restarted. */
function watchFailures(env: Env, onFailure: (error: Error) => void): Env {
  return tapLog(env, (event, fields) => {
    const [message, reason] = [String(fields['message']), String(fields['reason'])];
    if (message.includes('AssertionError')) {
      onFailure(new AssertionError(`${event}: ${message}`));
    } else if (reason.includes('another cluster')) {
      // A simulation has one cluster, so all of its nodes must arrive at one identity.
      onFailure(new Error(`${event}: ${reason}`));
    } else if (event === 'store stopped') {
      onFailure(new NokvError('NOKV_READ_ONLY', message));
    } else if (event === 'replica digests differ') {
      // No fault changes a row without breaking a checksum, so even a difference that a second look would not confirm
      // is a bug.
      onFailure(new Error(`${event} in region ${String(fields['region'])}: ${message}`));
    } else if (event === 'replica failed') {
      onFailure(new Error(`${event}: ${message}`));
    }
  });
}
