/**
 * Uses the built library, the commands and a local cluster once each, on the real disk. It needs only Node, so it shows
 * whether NoKV works on a platform.
 *
 *   node scripts/drivers/tour.mjs [--short] [--only PATTERN] [--ports A,B,C,D,E,F,G]
 *
 *   --short   runs only the cheap steps on files and locks
 *   --only    runs the steps whose names match this regular expression, such as ^library, ^commands or ^cluster
 *   --ports   names seven free ports for the cluster, which otherwise chooses its own
 *
 * Each step has its own directory. After a failure, the exit status is 1, and the directories are kept.
 */

import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { flagsOf, orUsage } from '../lib/usage.mjs';
import { CLUSTER_PORTS, clusterSteps } from './tour/cluster.mjs';
import { COMMAND_STEPS } from './tour/commands.mjs';
import { LIBRARY_STEPS } from './tour/library.mjs';
import { runStep } from './tour/step.mjs';

const flags = flagsOf(import.meta.url, {
  short: { type: 'boolean', default: false },
  only: { type: 'string', default: '' },
  ports: { type: 'string' },
});

const steps = orUsage(import.meta.url, () => {
  const ports = flags.ports?.split(',');
  if (ports !== undefined && ports.length !== CLUSTER_PORTS) {
    throw new RangeError(`--ports must name ${CLUSTER_PORTS} ports`);
  }
  const selected = [...LIBRARY_STEPS, ...COMMAND_STEPS, ...clusterSteps(ports)].filter(
    ({ name, isShort }) => (isShort || !flags.short) && new RegExp(flags.only).test(name),
  );
  if (selected.length === 0) throw new RangeError('--only matches no step');
  return selected;
});

// Home folders often have spaces and letters outside of ASCII.
const base = mkdtempSync(join(tmpdir(), 'nokv tour é-'));
console.log(`Node ${process.version} on ${process.platform}`);
let failed = 0;
for (const [i, step] of steps.entries()) {
  const [directory, startedMs] = [join(base, String(i + 1)), Date.now()];
  mkdirSync(directory);
  process.chdir(directory);
  try {
    await runStep(step);
    console.log(`ok      ${step.name} (${Date.now() - startedMs} ms)`);
  } catch (error) {
    failed++;
    console.log(`FAILED  ${step.name}, in ${directory}\n`, error);
  }
}
// Windows cannot delete the working directory of a process.
process.chdir(tmpdir());
if (failed === 0) rmSync(base, { recursive: true, maxRetries: 3 });
console.log(`${steps.length - failed} passed, ${failed} failed`);
process.exitCode = failed === 0 ? 0 : 1;
