/**
 * Runs counter pairs, a bank, paged scans, TTL leases, watchers and Redis MULTI on real processes, under lost replies, splits, merges,
 * short timeouts, restarts and power losses. Every result is checked exactly.
 *
 *   npm run test:chaos -- --seconds 600 --seed 7
 *
 *   --seconds N     how long faults are injected, default 60; the run goes on until every kind of fault has struck
 *   --seed N        selects the operations and the faults, default 1; the timing of the processes still varies
 *   --build DIR     the built checkout whose nodes, gateway and client are tested, default this one
 *   --only TEXT     injects only the faults whose names contain the text
 *   --reads LIST    the reads of the scan workload, default scan,count,view
 *   --pause-ms N    the mean pause of a worker between two operations, default 400
 *   --port N        the first port that a node may take, default any free one
 *   --no-log-syncs  plants a bug: the nodes stop syncing their logs, so the run must fail after a power loss
 *   --verbose       prints each fault when it begins
 *
 * The power loss needs Linux, root and mkfs.ext4, because it keeps each workdir in a loop-mounted image. Elsewhere it is left out.
 * The exit status is 1 after a wrong result or a void run. The logs and workdirs are then kept.
 */
import { fileURLToPath } from 'node:url';
import { register } from 'tsx/esm/api';
import { builtCheckout, SHARED_FLAGS, sharedSettings } from './chaos/flags.mjs';
import { flagsOf, integerOf, orUsage } from '../lib/usage.mjs';

const READS = ['scan', 'count', 'view'];

const flags = flagsOf(import.meta.url, {
  ...SHARED_FLAGS,
  seconds: { type: 'string', default: '60' },
  build: { type: 'string', default: fileURLToPath(new URL('../..', import.meta.url)) },
  only: { type: 'string', default: '' },
  reads: { type: 'string', default: READS.join(',') },
  'no-log-syncs': { type: 'boolean', default: false },
});
const settings = orUsage(import.meta.url, () => {
  const reads = flags.reads.split(',');
  if (!reads.every((read) => READS.includes(read))) {
    throw new RangeError(`--reads must be a list of ${READS.join(', ')}`);
  }
  const seconds = integerOf(flags, 'seconds', 0, 86_400);
  return {
    ...sharedSettings(flags),
    seconds,
    build: builtCheckout(flags.build),
    only: flags.only,
    reads,
    skipsLogSyncs: flags['no-log-syncs'],
  };
});

register();
const { runTest } = await import('./chaos/harness.ts');
const { ChaosTest } = await import('./chaos/chaos-test.ts');
await runTest('chaos', settings, new ChaosTest(settings));
