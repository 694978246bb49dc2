import { rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { DiskImages } from '../../scripts/drivers/chaos/disk-images.js';
import { IS_FULL, repetitions } from '../support/depth.js';
import { hasOptional } from '../support/requires.js';
import { DRIVER_TIMEOUT, runDriver } from './run-driver.js';

const obstacle = DiskImages.obstacle(join(tmpdir(), `nokv-disk-trial-${process.pid}`));

// However short the time is, each kind of fault strikes at least once.
it('all results of a real cluster are exact under each fault', DRIVER_TIMEOUT, async () => {
  const output = await runDriver(`chaos --seconds ${repetitions(0, 60)}`);
  expect(output).toContain('chaos: passed');
  expect(/^power loss +[1-9]\d* +[1-9]\d*$/m.test(output)).toBe(obstacle === undefined);
});

it.runIf(hasOptional('a loop-mounted ext4 image', obstacle === undefined) && IS_FULL)(
  'a power loss fails the run if the nodes do not sync their logs',
  DRIVER_TIMEOUT,
  async () => {
    const output = await runDriver('chaos --seconds 0 --only power --no-log-syncs').catch(
      (error: unknown) => (error as Error).message,
    );
    const kept = /^The logs and workdirs are in (.+)$/m.exec(output)?.[1];
    if (kept !== undefined) rmSync(kept, { recursive: true });
    expect(output).toMatch(/^power loss +1 .*\n\nchaos: FAILED .*\n(?!void)/m);
  },
);
