/**
 * Shows what NoKV is for: it fills an embedded database, looks into it, migrates it in place to a cluster, and reads a
 * row from there.
 *
 *   npm start
 *
 * Each run takes a new folder, and free ports on this machine. It stops its nodes at the end, also after Ctrl-C, and
 * deletes nothing.
 *
 *   --in DIR        where the folder of the run is created, default demo
 *   --records N     the number of rows, default 100000
 */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync } from 'node:fs';
import { constants } from 'node:os';
import { join } from 'node:path';
import { PROGRAM } from './lib/nokv.mjs';
import { flagsOf, integerOf, orUsage } from './lib/usage.mjs';

const flags = flagsOf(import.meta.url, {
  in: { type: 'string', default: 'demo' },
  records: { type: 'string', default: '100000' },
});
const records = String(orUsage(import.meta.url, () => integerOf(flags, 'records', 1, 10_000_000)));

/** These variables set flags. NOKV_CLUSTER, for example, would send the benchmark to the user's own cluster. */
const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^NOKV_/i.test(name)));
/** The name of the signal that has ended the demo. */
let signal;
let running;

/** Creates the first folder of `parent` whose number is unused. */
function newFolder(parent) {
  mkdirSync(parent, { recursive: true });
  for (let number = 1; ; number++) {
    try {
      mkdirSync(join(parent, String(number)));
      return join(parent, String(number));
    } catch (error) {
      if (error.code !== 'EEXIST') throw error;
    }
  }
}

const lineOf = (args) => ['npx nokv', ...args.map((word) => (/\s/.test(word) ? `"${word}"` : word))].join(' ');

/** Runs a command, and resolves to its exit status and, if `isRead`, its output. */
async function run(args, { isRead = false, detached = false } = {}) {
  const stdio = ['ignore', isRead ? 'pipe' : 'inherit', 'inherit'];
  const child = spawn(process.execPath, [PROGRAM, ...args], { env, stdio, detached });
  running = detached ? undefined : child;
  let output = '';
  child.stdout?.setEncoding('utf8').on('data', (text) => (output += text));
  const [status] = await once(child, 'close');
  return { status, output };
}

function announce(title, args) {
  console.log(`\n# ${title}\n$ ${lineOf(args)}`);
}

/** Prints and runs a command. Returns its output if `isRead`. @throws Error if it fails, or a signal has arrived */
async function step(title, args, isRead = false) {
  if (signal !== undefined) throw new Error('interrupted');
  announce(title, args);
  const { status, output } = await run(args, { isRead });
  process.stdout.write(output);
  if (status !== 0 || signal !== undefined) throw new Error(`"${lineOf(args)}" has failed`);
  return output;
}

async function show(workdir, home) {
  await step('Fill an embedded database, and measure it.', [
    ...['bench', 'ycsb', '--workdir', workdir, '--records', records, '--operations', records],
    ...['--workloads', 'A', '--value-size', '120', '--value-data', 'json'],
  ]);
  await step('Add a row of your own.', ['put', 'greeting', 'Hello from NoKV', '--workdir', workdir]);
  await step('Look inside. This also works while a program has the database open.', [
    ...['stats', '--workdir', workdir],
  ]);
  const migrated = await step(
    'Turn it into a cluster of three nodes. The first node keeps the same files.',
    ['migrate', 'run', '--workdir', workdir, '--home', home, '--pd', '1', '--detach'],
    true,
  );
  const [, address] = /^ {2}store 1 {2}(\S+)$/m.exec(migrated);
  await step('Read that row from the cluster.', ['get', 'greeting', '--cluster', address]);
  await step('Each node has a replica.', ['regions', '--cluster', address]);
  return address;
}

/**
 * Returns true if no node is left. The command gets its own process group, so that a further Ctrl-C cannot end it
 * early.
 */
async function stopNodes(home) {
  if (!existsSync(join(home, 'raft_config.json'))) return true;
  const args = ['cluster', 'stop', '--home', home];
  announce('Stop the nodes. Their data stays.', args);
  return (await run(args, { detached: process.platform !== 'win32' })).status === 0;
}

for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP']) {
  process.on(name, () => {
    signal ??= name;
    // A terminal sends Ctrl-C to the running command too, which would take a second signal as the order to quit at
    // once.
    if (name !== 'SIGINT') running?.kill('SIGTERM');
  });
}
// The nodes must be stopped even if the terminal or the pipe is gone.
for (const stream of [process.stdout, process.stderr]) stream.on('error', () => undefined);

const folder = newFolder(flags.in);
const [workdir, home] = [join(folder, 'data'), join(folder, 'cluster')];
const address = await show(workdir, home).catch((error) => {
  if (signal === undefined) console.error(`\nThe demo cannot go on: ${error.message}.`);
});
const isStopped = await stopNodes(home);
if (address === undefined) {
  console.log(`\nThe demo has ended early. Run "npm start" to begin again. You may delete ${folder}.`);
} else {
  console.log(`
# What to try next
${lineOf(['cluster', 'start', '--home', home])}    # start this cluster again
${lineOf(['ui', '--cluster', address])}    # browse its rows in a web page
${lineOf(['cluster', 'stop', '--home', home])}    # stop it

To use NoKV as a library, follow docs/start/typescript.md.
"npx nokv --help" lists all commands.
When the nodes are stopped, you may delete ${folder}.`);
}
if (signal !== undefined) process.exitCode = 128 + constants.signals[signal];
else if (address === undefined || !isStopped) process.exitCode = 1;
