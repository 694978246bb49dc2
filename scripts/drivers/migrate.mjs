/**
 * Migrations that are killed at random moments, and run again until they end:
 *
 *   npm run test:migrate -- --kills 200 --seed 1
 *
 * Each begins with a copy of one directory, of which a digest is known. What runs is killed with -9: the command, a node, or all of them; at
 * times it is rolled back half way. In the end every replica has that digest. --json prints one line. Exit status 1 on a difference.
 */
import { fileURLToPath } from 'node:url';
import { flagsOf } from '../lib/usage.mjs';
import { runMigrations } from './migrate/runs.mjs';

const flags = flagsOf(import.meta.url, {
  kills: { type: 'string', default: '50' },
  seed: { type: 'string', default: '1' },
  json: { type: 'boolean', default: false },
});
const program = fileURLToPath(new URL('../../bin/run.js', import.meta.url));
const report = await runMigrations(program, Number(flags.kills), Number(flags.seed));
console.log(flags.json ? JSON.stringify(report) : report);
process.exitCode = report.problem === '' ? 0 : 1;
