/** `npm run test:txn` in short: real processes, clients that are killed, and a judge that finds what is wrong. */
import { spawnSync } from 'node:child_process';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';

const SCRIPT = join(import.meta.dirname, '..', '..', 'scripts', 'drivers', 'txn.mjs');

function run(...flags: string[]): { status: number | null; report: Record<string, unknown> } {
  const args = [
    SCRIPT,
    '--json',
    '--transactions',
    '400',
    '--clients',
    '40',
    '--kill-every',
    '100',
    ...flags,
  ];
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' });
  expect(stderr).toBe('');
  return { status, report: JSON.parse(stdout) as Record<string, unknown> };
}

/** On a busy machine. */
const TIMEOUT_MS = 180_000;

describe('transactions over eight regions', () => {
  it(
    'leave a history that the judge allows, and all money',
    () => {
      const { status, report } = run();
      expect({ status, problem: report['problem'] }).toEqual({ status: 0, problem: '' });
      expect(report['transactions']).toBeGreaterThanOrEqual(400);
      expect(report['across_regions']).toBeGreaterThan(0);
    },
    TIMEOUT_MS,
  );

  it(
    'are refused when one read was written down wrongly',
    () => {
      const { status, report } = run('--plant');
      expect(status).toBe(1);
      expect(report['problem']).toMatch(/^Violation: cycle without two anti-dependencies in a row/);
      rmSync(String(report['kept']), { recursive: true });
    },
    TIMEOUT_MS,
  );
});
