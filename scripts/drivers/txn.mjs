/**
 * Runs transactions over eight regions of a local cluster, with clients that are killed between prewrite and commit:
 *
 *   npm run test:txn -- --transactions 1000000
 *   npm run test:txn -- --transactions 2000 --plant      records one read wrongly; the run must detect it and exit with status 1
 *
 * After some ten thousand transactions, no lock may remain. The clients' records are then checked together with all versions on the disks,
 * the total of all accounts must be right at each version, and the next cluster starts. Every other cluster is serializable.
 *
 *   --epoch N               transactions per cluster, default 50000
 *   --processes N           client processes, default 3
 *   --clients N             clients per process, default 128
 *   --kill-every N          transactions between two kills of a client process, default 2000; 0 kills none
 *   --kill-leader-every N   transactions between two kills of a leader, default 20000; 0 kills none
 *   --port N                the first port that a node may take, default any free one
 *   --seed S                selects the operations of the clients
 *   --json                  prints one line, and no progress
 *
 * A cluster that runs longer than its history window of ten minutes cannot be checked, and counts only in `unjudged_epochs`.
 * With TMPDIR=/dev/shm, the run does not wait for a disk.
 *
 * On a violation the exit status is 1, and the directory is kept and named.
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
