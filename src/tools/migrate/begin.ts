/**
 * The entry points of `nokv migrate init` and `rollback`. They fill in defaults, check the workdir, and run on the real
 * machine.
 */

import { drawPeerId } from '../../base/cluster-ids.js';
import { type Env, SILENT_LOG } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { newClusterId } from '../../cluster/config/cluster-id.js';
import { storedRecord } from '../../cluster/raftstore/cluster/upgrade-store.js';
import type { ClusterRecord } from '../../cluster/rpc/messages/cluster-record.js';
import { MEMBER_MODES, readMode } from '../../engine/files/mode-file.js';
import { settledPath } from '../../engine/files/settled-path.js';
import { createNodeEnv } from '../../env/node-env.js';
import { loadOptions } from '../../library/embedded/open-workdir.js';
import { adoptClusterId, type ReplicaIds } from './init.js';
import { initWorkdir, rollBackWorkdir } from './migrate-workdir.js';
import { HAS_USERS, TORN_LOG } from './plan.js';
import { hasProvisionalId } from './progress-file.js';
import { planWorkdir } from './status.js';

export interface InitRequest {
  readonly workdir: string;
  /** An id that is undefined is taken from an interrupted migration, or else gets a default. */
  readonly clusterId: string | undefined;
  readonly storeId: number | undefined;
  readonly regionId: number | undefined;
  readonly peerId: number | undefined;
  /** Allows truncating the torn tail of a log, as every normal open of the database does. */
  readonly recovers: boolean;
  readonly optionsFile: string | undefined;
  /**
   * Whether the region keeps all old versions. Default: true if the metadata shows versions that the application chose.
   */
  readonly keepsHistory?: boolean | undefined;
  /** An abort has an effect only before the workdir is changed. */
  readonly signal?: AbortSignal | undefined;
}

export interface InitResult extends ReplicaIds {
  readonly workdir: string;
  readonly mode: string;
  /** False if the workdir had been initialized before. */
  readonly isNew: boolean;
}

/** The log lines of the engine and the store would only clutter the command's output. */
const quietEnv = (): Env => ({ ...createNodeEnv(), log: SILENT_LOG });

/**
 * @throws NokvError NOKV_REFUSED with the list of blockers; NOKV_INVALID for a region id other than 1; as `initMember`
 */
export async function beginMigration(begin: InitRequest): Promise<InitResult> {
  const env = createNodeEnv();
  const workdir = settledPath(env.fs, begin.workdir);
  const found = readMode(env.fs, workdir);
  // For a workdir that is already a replica, initMember gives the more precise answer.
  if (!MEMBER_MODES.includes(found.mode)) await mustBeEligible(workdir, begin.recovers);
  const member = {
    clusterId: begin.clusterId ?? found.clusterId ?? newClusterId(env.random),
    storeId: begin.storeId ?? found.storeId ?? 1,
    regionId: begin.regionId ?? found.regionId ?? 1,
    peerId: begin.peerId ?? found.peerId ?? drawPeerId(env.random),
    isIdDrawn:
      begin.clusterId === undefined && (found.clusterId === undefined || hasProvisionalId(env.fs, workdir, found)),
  };
  if (member.regionId !== FIRST_REGION) throw otherRegion(member.regionId);
  const engine = begin.optionsFile === undefined ? {} : await loadOptions(begin.optionsFile);
  const isNew = await initWorkdir(quietEnv, workdir, member, engine, begin.keepsHistory, begin.signal);
  return { ...member, workdir, mode: readMode(env.fs, workdir).mode, isNew };
}

/** Runs `adoptClusterId` on the real machine. */
export function joinCluster(workdir: string, clusterId: string): Promise<void> {
  return adoptClusterId(quietEnv(), workdir, clusterId);
}

/** Runs `storedRecord` on the real machine. */
export function readClusterRecord(workdir: string): Promise<ClusterRecord> {
  return storedRecord(quietEnv(), workdir);
}

/** Clients and joining stores assume this id for the first region. */
const FIRST_REGION = 1;

function otherRegion(regionId: number): NokvError {
  return new NokvError('NOKV_INVALID', `Cannot migrate into region ${regionId}`, {
    hint: 'The region that covers all keys is region 1: leave out --region',
  });
}

/**
 * With `recovers`, a torn log is no blocker. With `lacksSecret`, users are one, because their store would refuse to
 * start.
 * @throws NokvError NOKV_REFUSED with the list of blockers
 */
export async function mustBeEligible(workdir: string, recovers: boolean, lacksSecret = false): Promise<void> {
  const plan = await planWorkdir(workdir, undefined, { skipsValues: true });
  const blockers = plan.blockers.filter((blocker) => !(recovers && blocker.startsWith(TORN_LOG)));
  if (lacksSecret && plan.warnings.includes(HAS_USERS)) blockers.push(HAS_USERS);
  if (blockers.length === 0) return;
  throw new NokvError('NOKV_REFUSED', `Cannot migrate ${workdir}: ${blockers.join('; ')}`, {
    details: { workdir, blockers: blockers.length },
    hint: 'Nothing was changed. "nokv migrate plan" shows the same list',
  });
}

/** Runs `rollBack` on the real machine. */
export function rollBackMigration(workdir: string, onTimeOffset?: (offsetMs: number) => void): Promise<boolean> {
  return rollBackWorkdir(quietEnv, workdir, onTimeOffset);
}
