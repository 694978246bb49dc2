/** Writes and reads the plan of a recovery as a file, for the command line. */

import { replaceTextSteps } from '../../../../base/files/replace-file.js';
import { runBlocking } from '../../../../base/files/sync-steps.js';
import { readInputFile } from '../../../../env/input-file.js';
import { createNodeEnv } from '../../../../env/node-env.js';
import { type ClusterFlags, clusterOf } from '../../connect-to.js';
import { decodePlan, encodePlan } from './plan-file.js';
import { type PlanOptions, planRecovery, type RecoveryPlan } from './plan.js';

/** Makes a plan, and writes it to `file`. @throws (rejects) the errors of `planRecovery`; IoError */
export async function writePlanFile(
  flags: ClusterFlags,
  lostStores: readonly number[],
  file: { readonly dir: string; readonly base: string },
  options: Omit<PlanOptions, 'addresses'>,
): Promise<RecoveryPlan> {
  const env = createNodeEnv();
  const plan = await planRecovery(env, lostStores, { ...options, ...clusterOf(flags) });
  runBlocking(replaceTextSteps(env.fs, file.dir, file.base, encodePlan(plan)));
  return plan;
}

/** @throws the errors of `decodePlan`; IoError */
export function readPlanFile(file: string): RecoveryPlan {
  return decodePlan(readInputFile(createNodeEnv().fs, file), file);
}
