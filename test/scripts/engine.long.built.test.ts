/** Short runs of the drivers that test the embedded engine with real processes and real files. */

import { describe, expect, it } from 'vitest';
import { IS_FULL, repetitions } from '../support/depth.js';
import { DRIVER_TIMEOUT, reportOf } from './run-driver.js';

describe('the embedded engine', DRIVER_TIMEOUT, () => {
  it('keeps every acknowledged write through kills', async () => {
    expect(await reportOf(`crash --cycles ${repetitions(50, 50)}`)).toMatchObject({ ok: true });
  });

  it('keeps the money of a bank through kills', async () => {
    expect(await reportOf(`crash --workload bank --cycles ${repetitions(8, 8)}`)).toMatchObject({
      ok: true,
    });
  });

  it('makes exact backups under load', async () => {
    const report = await reportOf('backup --minutes 0.1 --every 2 --rows 10000');
    expect(report['own_backups']).toBeGreaterThan(0);
    expect(report['backups_beside']).toBeGreaterThan(0);
  });

  it.each(IS_FULL ? ['', ' --value-log'] : [' --value-log'])(
    'stays within its space and memory in a soak%s',
    async (flag) => {
      const report = await reportOf(`soak --records 50000 --rounds 3 --file-mib 2 --followers 1${flag}`);
      expect(report['violations']).toEqual([]);
      expect(report['follower_refreshes']).toBeGreaterThan(0);
    },
  );
});
