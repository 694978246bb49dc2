/**
 * A control plane of three processes on this machine, whose leader is killed over and over, and clients that ask it for timestamps:
 *
 *   npm run test:pd -- --timestamps 100000000 --failovers 50
 *   npm run test:pd -- --away 600        a cluster goes on while its control plane is away for ten minutes
 *
 * None may be given twice, or be lower than one that was told before it was asked for. Between two kills the leader is now and then frozen,
 * or cut off from the others, and goes on to be asked. --json prints one line. Exit status 1 on a violation.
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
