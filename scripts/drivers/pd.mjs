/**
 * Runs three PD members on this machine, and repeatedly kills their leader while clients request timestamps:
 *
 *   npm run test:pd -- --timestamps 100000000 --failovers 50
 *   npm run test:pd -- --away 600        a cluster keeps serving while PD is down for ten minutes
 *
 * No timestamp may be issued twice, or be lower than one that was received before it was requested. Between two kills,
 * the leader is sometimes frozen or partitioned from the others, and still receives requests.
 */

import { integer, runDriver, settingsOf } from './chaos/flags.mjs';

const settings = settingsOf(import.meta.url, {
  timestamps: integer(1_000_000),
  failovers: integer(5),
  away: integer(),
});
const test = settings.away === undefined ? 'timestamps' : 'pd-outage';
await runDriver(`chaos/tests/${test}.ts`, settings);
