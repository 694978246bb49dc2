/**
 * Transactions over eight regions of a cluster on this machine, by clients that are killed between prewrite and commit:
 *
 *   npm run test:txn -- --transactions 1000000
 *   npm run test:txn -- --transactions 2000 --plant      one read is written down wrongly: it must be found, with status 1
 *
 * After some ten thousand transactions nothing may be locked; then what clients wrote down is judged together with all versions that are on the
 * disks, all money must be there at each of these, and the next cluster begins. Every other one is serializable.
 *
 *   --epoch N               transactions of one cluster, default 50000
 *   --processes N           of clients, default 3; --clients N  in each, default 128
 *   --kill-every N          transactions between two processes of clients that are killed, default 2000; 0: none is
 *   --kill-leader-every N   likewise of nodes that lead, default 20000
 *   --port N                the first port that a node may take, default any free one
 *   --seed S                of what clients do
 *   --json                  one line, and no progress
 *
 * A cluster that runs longer than its history window of ten minutes cannot be checked, and counts only in `unjudged_epochs`.
 * With TMPDIR=/dev/shm, the run does not wait for a disk.
 *
 * Exit status 1 on a violation: the directory is kept and named.
 */
import { register } from 'tsx/esm/api';
import { flagsOf } from '../lib/usage.mjs';

const flags = flagsOf(import.meta.url, {
  transactions: { type: 'string', default: '100000' },
  epoch: { type: 'string', default: '50000' },
  processes: { type: 'string', default: '3' },
  clients: { type: 'string', default: '128' },
  'kill-every': { type: 'string', default: '2000' },
  'kill-leader-every': { type: 'string', default: '20000' },
  port: { type: 'string' },
  seed: { type: 'string', default: '1' },
  plant: { type: 'boolean', default: false },
  json: { type: 'boolean', default: false },
});

const numberOf = (name, min) => {
  const value = Number(flags[name]);
  if (Number.isInteger(value) && value >= min) return value;
  console.error(`Cannot run: --${name} is a whole number from ${min} on`);
  process.exit(2);
};
const settings = {
  transactions: numberOf('transactions', 1),
  epoch: numberOf('epoch', 1),
  processes: numberOf('processes', 1),
  clients: numberOf('clients', 1),
  killEvery: numberOf('kill-every', 0),
  killLeaderEvery: numberOf('kill-leader-every', 0),
  port: flags.port === undefined ? undefined : numberOf('port', 1),
  seed: numberOf('seed', 0),
  isPlanted: flags.plant,
  note: (line) => flags.json || console.error(line),
};

register();
const { runTransactions } = await import('./txn/run.ts');
const { problem, ...report } = await runTransactions(settings);
if (flags.json) console.log(JSON.stringify({ ...report, problem }));
else {
  for (const [name, value] of Object.entries(report)) console.log(`${name.padEnd(22)} ${value}`);
  if (problem !== '') console.log(`\nVIOLATION ${problem}`);
}
process.exitCode = problem === '' ? 0 : 1;
