/** The chaos test: all workloads run while one fault follows another. */

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { DiskImages } from '../disk-images.js';
import { Faults, TIMEOUTS_MS } from '../faults.js';
import { injectFaults } from '../inject.js';
import { type Client, Load } from '../load.js';
import { check, type Run } from '../run.js';
import type { ScanRead } from '../scans.js';
import { Testbed } from '../testbed.js';
import { CLUSTER, startWorkloads } from '../workloads.js';

interface Settings {
  readonly seconds: number;
  /** The built checkout whose nodes, gateway and client library are tested. */
  readonly build: string;
  /** Only the faults whose names contain this text are injected. */
  readonly only: string;
  /** The kinds of read that the scan workload uses. */
  readonly reads: readonly ScanRead[];
  readonly pauseMs: number;
  /** Plants the bug of skip-log-syncs.cjs. */
  readonly noLogSyncs: boolean;
}

export function test(run: Run, settings: Settings): Promise<void> {
  const { seconds, build, only, reads, pauseMs } = settings;
  const obstacle = DiskImages.obstacle(join(run.home, 'trial'));
  if (obstacle !== undefined) run.progress(`The fault "power loss" is left out: ${obstacle}`);
  const disks = obstacle === undefined ? new DiskImages() : undefined;
  const armBug = settings.noLogSyncs ? plantSkippedSyncs(run.home) : undefined;
  const options = { ...CLUSTER, build, prepareWorkdir: disks?.add.bind(disks) };
  return Testbed.use(run, options, async (bed) => {
    armBug?.();
    const clients: Client[] = [];
    for (const [length, timeoutMs] of Object.entries(TIMEOUTS_MS)) {
      const db = await bed.connect({ build, timeoutMs });
      clients.push({ name: `${length} timeout`, db, isHasty: length === 'short' });
    }
    const load = new Load(run, clients, pauseMs);
    const finish = await startWorkloads(load, clients.at(-1)!.db, bed.gateway.port, reads);
    const { kinds } = new Faults(bed, load, disks);
    const chosen = Object.entries(kinds).filter(([name]) => name.includes(only));
    check(
      chosen.length > 0,
      () => `void: no fault is named "${only}"; the faults are: ${Object.keys(kinds).join('; ')}`,
    );
    check(
      !settings.noLogSyncs || chosen.some(([name]) => name === 'power loss'),
      () => 'void: only the fault "power loss" can reveal the bug of --no-log-syncs',
    );
    await injectFaults(bed, load, Object.fromEntries(chosen), { seconds });
    run.note('checking the final state');
    await finish();
    await bed.cluster.stop();
    disks?.unmountAll();
  });
}

/** Preloads the bug into all processes that start from now on. Returns a function that activates it. */
function plantSkippedSyncs(home: string): () => void {
  const file = join(home, 'skip-log-syncs');
  const bug = join(import.meta.dirname, '..', 'skip-log-syncs.cjs');
  process.env['NODE_OPTIONS'] = `${process.env['NODE_OPTIONS'] ?? ''} --require ${JSON.stringify(bug)}`;
  process.env['SKIP_LOG_SYNCS_FILE'] = file;
  return () => writeFileSync(file, '');
}
