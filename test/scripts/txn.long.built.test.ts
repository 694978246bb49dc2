/** Short runs of `npm run test:txn`, with real processes and clients that are killed. */

import { rmSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { runNode } from '../commands/support/spawn.js';
import { repetitions } from '../support/depth.js';
import { DRIVER_TIMEOUT, POSITIVE } from './run-driver.js';

const SCRIPT = `${import.meta.dirname}/../../scripts/drivers/txn.mjs`;
const TRANSACTIONS = repetitions(400, 400);
const FLAGS = `--json --transactions ${TRANSACTIONS} --clients 40 --kill-every 100`.split(' ');

function run(...flags: string[]): { status: number | null; report: Record<string, unknown> } {
  const { status, stdout, stderr } = runNode([SCRIPT, ...FLAGS, ...flags]);
  expect(stderr).toBe('');
  return { status, report: JSON.parse(stdout) as Record<string, unknown> };
}

describe('transactions over eight regions', DRIVER_TIMEOUT, () => {
  it('leave a history that their isolation level allows, and keep the total of the accounts', () => {
    const { status, report } = run();
    expect({ status, ...report }).toMatchObject({
      status: 0,
      problem: '',
      across_regions: POSITIVE,
    });
    expect(report['transactions']).toBeGreaterThanOrEqual(TRANSACTIONS);
  });

  it('fail the check if one read is recorded wrongly', () => {
    const { status, report } = run('--plant');
    expect(status).toBe(1);
    expect(report['problem']).toMatch(/^Violation: cycle without two anti-dependencies in a row/);
    rmSync(String(report['kept']), { recursive: true });
  });
});
