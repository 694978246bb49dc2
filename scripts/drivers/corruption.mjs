/**
 * Corrupts every byte, every length and every file of a small workdir, one at a time, and opens it:
 * test/crash/corruption.long.test.ts without sampling. Takes minutes.
 *
 *   node scripts/drivers/corruption.mjs [vitest arguments]
 */

import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { ROOT } from '../lib/nokv.mjs';
import { answerHelp } from '../lib/usage.mjs';

answerHelp(import.meta.url);

const vitest = join(ROOT, 'node_modules', 'vitest', 'vitest.mjs');
const file = join('test', 'crash', 'corruption.long.test.ts');
const result = spawnSync(process.execPath, [vitest, 'run', file, ...process.argv.slice(2)], {
  cwd: ROOT,
  env: { ...process.env, TEST_DEPTH: '100' },
  stdio: 'inherit',
});
process.exit(result.status ?? 1);
