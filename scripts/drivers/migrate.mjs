/**
 * Kills migrations at random times, and runs them again until they complete:
 *
 *   npm run test:migrate -- --kills 200 --seed 1
 *
 * Each migration starts from a copy of one workdir with a known digest. The command, a node, or all of them are killed with -9, and
 * sometimes the migration is rolled back halfway. In the end every replica must have that digest. --json prints one line. The exit status
 * is 1 if a digest differs.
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
