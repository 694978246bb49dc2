/**
 * Runs three PD members on this machine, and repeatedly kills their leader while clients request timestamps:
 *
 *   npm run test:pd -- --timestamps 100000000 --failovers 50
 *   npm run test:pd -- --away 600        a cluster keeps serving while PD is down for ten minutes
 *
 * No timestamp may be issued twice, or be lower than one that was received before it was requested. Between two kills, the leader is
 * sometimes frozen or partitioned from the others, and still receives requests. --json prints one line. The exit status is 1 on a
 * violation.
 */
import { register } from 'tsx/esm/api';
import { flagsOf } from '../lib/usage.mjs';

const flags = flagsOf(import.meta.url, {
  timestamps: { type: 'string', default: '1000000' },
  failovers: { type: 'string', default: '5' },
  away: { type: 'string' },
  seed: { type: 'string', default: '1' },
  json: { type: 'boolean', default: false },
});

register();
const { timestamps, failovers, seed, away } = flags;
const report =
  away === undefined
    ? await (
        await import('./pd/runs.mjs')
      ).runTimestamps(Number(timestamps), Number(failovers), Number(seed))
    : await (await import('./pd/away.mjs')).runAway(Number(away), Number(seed));
console.log(flags.json ? JSON.stringify(report) : report);
process.exitCode = report.problem === '' ? 0 : 1;
