/**
 * Runs counter pairs, a bank, paged scans, TTL leases, watchers and Redis MULTI on real processes, under lost replies,
 * splits, merges, short timeouts, restarts and power losses. Every result is checked exactly.
 *
 *   npm run test:chaos -- --seconds 600 --seed 7
 *
 *   --seconds N     how long faults are injected, default 60; the run goes on until every kind of fault has struck
 *   --build DIR     the built checkout whose nodes, gateway and client are tested, default this one
 *   --only TEXT     injects only the faults whose names contain the text
 *   --reads LIST    the reads of the scan workload, default scan,count,view
 *   --pause-ms N    the mean pause of a worker between two operations, default 400
 *   --no-log-syncs  plants a bug: the nodes stop syncing their logs, so the run must fail after a power loss
 *
 * The power loss needs Linux, root and mkfs.ext4, because it keeps each workdir in a loop-mounted image. Elsewhere it
 * is left out. A failed run unmounts the images. To inspect a workdir, run `mount -o loop WORKDIR.image WORKDIR`.
 */

import { ROOT } from '../lib/nokv.mjs';
import { builtCheckout, integer, list, runDriver, settingsOf, text, toggle } from './chaos/flags.mjs';

const settings = settingsOf(import.meta.url, {
  seconds: integer(60, 0, 86_400),
  build: text(ROOT, builtCheckout),
  only: text(''),
  reads: list(['scan', 'count', 'view']),
  pauseMs: integer(400, 0, 2000),
  noLogSyncs: toggle(),
});
await runDriver('chaos/tests/chaos.ts', settings);
