/**
 * Strikes one store of a real cluster with a fault, once as the leader of all regions and once as a follower. Prints how soon clients
 * are served, and how soon every region has three healthy replicas again. Checks that no acknowledged write is lost.
 *
 *   npm run test:healing -- --faults kill,full-disk
 *
 *   --faults LIST   default: all of kill, freeze, corrupt-block, full-disk, slow-disk, lost-disk, old-image, cut-from-peers, cut-from-pd
 *   --roles LIST    default leader,follower
 *   --seconds N     how long a fault lasts and the clients are observed, default 15
 *   --limit N       the seconds within which clients must be served, default 10
 *   --heal-limit N  the seconds within which the replicas must be healthy, default 120
 *   --port N        the first port that a node may take, default any free one
 *   --json          prints one JSON object per row
 *
 * "Served" is the time from the fault to the end of the last call that failed or took over 400 ms. "Healthy" counts from the end of
 * the fault. A corrupt block, a lost disk and an old image end at once, because only the cluster can repair them.
 *
 * The exit status is 1 if a row fails. Its logs and workdirs are then kept.
 */
import { register } from 'tsx/esm/api';
import { flagsOf, integerOf, orUsage } from '../lib/usage.mjs';

const flags = flagsOf(import.meta.url, {
  faults: { type: 'string' },
  roles: { type: 'string' },
  seconds: { type: 'string', default: '15' },
  limit: { type: 'string', default: '10' },
  'heal-limit': { type: 'string', default: '120' },
  port: { type: 'string' },
  json: { type: 'boolean', default: false },
});

register();
const { FAULTS } = await import('./healing/faults.ts');
const { runRow } = await import('./healing/row.ts');

function listOf(name, known) {
  const list = flags[name]?.split(',') ?? known;
  if (list.every((one) => known.includes(one))) return list;
  throw new RangeError(`--${name} must be a list of ${known.join(', ')}`);
}

const { faults, roles, ...settings } = orUsage(import.meta.url, () => ({
  faults: listOf('faults', Object.keys(FAULTS)),
  roles: listOf('roles', ['leader', 'follower']),
  faultMs: 1000 * integerOf(flags, 'seconds', 1, 3600),
  servedMsMax: 1000 * integerOf(flags, 'limit', 1, 3600),
  healthyMsMax: 1000 * integerOf(flags, 'heal-limit', 1, 3600),
  port: flags.port === undefined ? undefined : integerOf(flags, 'port', 1024, 65_000),
}));

const secondsOf = (ms) => (ms === undefined ? '-' : `${(ms / 1000).toFixed(1)} s`);
const printLine = (fault, role, served, healthy, writes, result) =>
  console.log(
    [
      fault.padEnd(14),
      role.padEnd(8),
      served.padStart(7),
      healthy.padStart(7),
      writes.padStart(6),
      result,
    ].join('  '),
  );

if (!flags.json) printLine('FAULT', 'ON', 'SERVED', 'HEALTHY', 'WRITES', 'RESULT');
for (const fault of faults) {
  for (const role of roles) {
    const row = await runRow(FAULTS[fault], role, settings);
    const { servedMs, healthyMs, writes, problem } = row;
    if (flags.json) console.log(JSON.stringify({ fault, role, ...row }));
    else
      printLine(
        fault,
        role,
        secondsOf(servedMs),
        secondsOf(healthyMs),
        `${writes}`,
        problem || 'ok',
      );
    if (problem !== '') process.exitCode = 1;
  }
}
