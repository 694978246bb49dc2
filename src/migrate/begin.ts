/** `nokv migrate init` and `rollback`: on the real disk, with what the command line was given. */
import { type Env, SILENT_LOG } from '../base/env.js';
import { NokvError } from '../base/errors.js';
import { MEMBER_MODES, readMode } from '../engine/files/mode-file.js';
import { settledPath } from '../engine/files/settled-path.js';
import { createNodeEnv } from '../env/node-env.js';
import type { NewMember } from './init.js';
import { TORN_LOG } from './plan.js';
import { drawPeerId } from '../raftstore/region/metadata.js';
import { loadOptions } from '../api/open-workdir.js';
import { newClusterId } from '../config/cluster-id.js';
import { initWorkdir, rollBackWorkdir } from './migrate-workdir.js';
import { planWorkdir } from './status.js';

export interface Begin {
  readonly workdir: string;
  /** Undefined: as it was begun, or a default. */
  readonly clusterId: string | undefined;
  readonly storeId: number | undefined;
  readonly regionId: number | undefined;
  readonly peerId: number | undefined;
  /** Cuts the torn end of a log, as every open of the application does. */
  readonly recovers: boolean;
  readonly optionsFile: string | undefined;
  /** Undefined: when there are versions of the application, as far as the metadata show them. */
  readonly keepsHistory?: boolean | undefined;
}

export interface Begun extends NewMember {
  readonly workdir: string;
  readonly mode: string;
  /** False: it was done before. */
  readonly isNew: boolean;
}

/** What replicas and databases say of themselves is not for who waits here. */
const quietEnv = (): Env => ({ ...createNodeEnv(), log: SILENT_LOG });

/** @throws NokvError NOKV_REFUSED with all that stands in the way, NOKV_INVALID for a region that nobody would find; as initMember */
export async function beginMigration(begin: Begin): Promise<Begun> {
  const env = createNodeEnv();
  const workdir = settledPath(env.fs, begin.workdir);
  const found = readMode(env.fs, workdir);
  // initMember says of a replica what it is.
  if (!MEMBER_MODES.includes(found.mode)) mustBeEligible(workdir, begin.recovers);
  const member = {
    clusterId: begin.clusterId ?? found.clusterId ?? newClusterId(env.random),
    storeId: begin.storeId ?? found.storeId ?? 1,
    regionId: begin.regionId ?? found.regionId ?? 1,
    peerId: begin.peerId ?? found.peerId ?? drawPeerId(env.random),
  };
  if (member.regionId !== FIRST_REGION) throw otherRegion(member.regionId);
  const engine = begin.optionsFile === undefined ? {} : await loadOptions(begin.optionsFile);
  const isNew = await initWorkdir(quietEnv, workdir, member, engine, begin.keepsHistory);
  return { ...member, workdir, mode: readMode(env.fs, workdir).mode, isNew };
}

/** Clients and new nodes look for this one. */
const FIRST_REGION = 1;

function otherRegion(regionId: number): NokvError {
  return new NokvError('NOKV_INVALID', `Cannot migrate into region ${regionId}`, {
    hint: 'The region that covers all keys is region 1: leave out --region',
  });
}

/** `recovers`: a torn log is no reason. @throws NokvError NOKV_REFUSED with all that stands in the way */
export function mustBeEligible(workdir: string, recovers: boolean): void {
  const blockers = planWorkdir(workdir).blockers.filter(
    (blocker) => !(recovers && blocker.startsWith(TORN_LOG)),
  );
  if (blockers.length === 0) return;
  throw new NokvError('NOKV_REFUSED', `Cannot migrate ${workdir}: ${blockers.join('; ')}`, {
    details: { workdir, blockers: blockers.length },
    hint: 'Nothing was changed. "nokv migrate plan" shows the same list',
  });
}

/** As rollBack. */
export function endMigration(
  workdir: string,
  onTimeOffset: (offsetMs: number) => void,
): Promise<boolean> {
  return rollBackWorkdir(quietEnv, workdir, onTimeOffset);
}
