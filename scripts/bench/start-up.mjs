/**
 * Measures the CPU time from the start of a process to its first read, for NoKV and lmdb. Needs a build.
 *
 *   npm run bench:start-up -- [--rounds 21] [--build DIR] [--json]
 *
 * Each process loads its library with `require` or `import`, opens a database of 10,000 rows for writing, and gets one
 * row. The time includes all threads, and Node's own start, which the first row shows. The row `nokv get` is that whole
 * command. The joining member opens a database of the same size with `multiProcess`, while another process is its
 * owner. The figures are medians of alternating rounds. --build measures the NoKV of another built checkout.
 */

import { fork } from 'node:child_process';
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { ask, killAll } from '../lib/children.mjs';
import { ROOT } from '../lib/nokv.mjs';
import { alternate, inTemporaryDirectory, mapValues, outputOf, printTable } from '../lib/rounds.mjs';
import { flagsOf, integerOf, orUsage } from '../lib/usage.mjs';

const flags = flagsOf(import.meta.url, {
  rounds: { type: 'string', default: '21' },
  build: { type: 'string', default: ROOT },
  json: { type: 'boolean', default: false },
});
const rounds = orUsage(import.meta.url, () => integerOf(flags, 'rounds', 1, 1000));

const REPORT = `const { user, system } = process.cpuUsage(); console.log('\\n' + (user + system) / 1000);`;
const FILL = `await Promise.all(Array.from({ length: 10_000 }, (_, i) => db.put('key' + i, 'x'.repeat(100))));`;
const READ = `if (db.get('key7') === undefined) throw new Error('The row is missing'); ${REPORT}`;
const MEMBER = `require('nokv').open('member-data', { multiProcess: true })`;
/**
 * The owner stays alive because it listens for messages. It closes the database once, as the program that fills the
 * plain one does.
 */
const OWNER = `${MEMBER}.then(async (db) => { ${FILL} await db.close(); await ${MEMBER}; process.on('message', () => {}).send({}); });`;
const LOADERS = {
  require: ['cjs', (name) => `const { open } = require('${name}');`],
  import: ['mjs', (name) => `import { open } from '${name}';`],
};

/** These variables would add the same cost to every process, and so flatter the slower library. */
const env = { ...process.env, NODE_EXTRA_CA_CERTS: undefined, NODE_OPTIONS: undefined };

await inTemporaryDirectory(async (base) => {
  mkdirSync(join(base, 'node_modules'));
  symlinkSync(resolve(flags.build), join(base, 'node_modules/nokv'), 'junction');
  symlinkSync(join(ROOT, 'node_modules/lmdb'), join(base, 'node_modules/lmdb'), 'junction');
  const run = async (...args) => {
    const lines = (await outputOf(process.execPath, args, { cwd: base, env })).trim().split('\n');
    return { cpu: Number(lines.at(-1)) };
  };
  const program = (file, text) => {
    writeFileSync(join(base, file), text);
    return () => run(file);
  };
  const using = (library, loader, step, name) => {
    const [extension, load] = LOADERS[loader];
    const body = `const db = await open('${library}-data'); ${step} await db.close();`;
    return program(`${library}-${name}.${extension}`, `${load(library)} (async () => { ${body} })();`);
  };
  const contenders = { 'empty program': program('empty.cjs', REPORT) };
  for (const library of ['nokv', 'lmdb']) {
    await using(library, 'require', FILL, 'fill')();
    for (const loader of Object.keys(LOADERS)) {
      contenders[`${library}, ${loader}`] = using(library, loader, READ, 'read');
    }
  }
  writeFileSync(join(base, 'at-exit.cjs'), `process.on('exit', () => { ${REPORT} });`);
  const command = ['node_modules/nokv/bin/run.js', 'get', 'key7', '--workdir', 'nokv-data'];
  contenders['nokv get'] = () => run('--require', './at-exit.cjs', ...command);
  contenders['a joining member'] = program('join.cjs', `${MEMBER}.then((db) => { ${READ} return db.close(); });`);
  writeFileSync(join(base, 'owner.cjs'), OWNER);
  const owner = fork('owner.cjs', { cwd: base, env });
  const medians = await ask(owner)
    .then(() => alternate({ title: 'Start-up', rounds, base }, contenders))
    .finally(() => killAll([owner]));
  const rows = mapValues(medians, ({ cpu }, name) => {
    const rival = name.startsWith('nokv,') ? medians[name.replace('nokv', 'lmdb')] : undefined;
    return { 'CPU, ms': cpu, 'ratio to lmdb': rival && cpu / rival.cpu };
  });
  printTable(`CPU time until the first read, medians of ${rounds} rounds`, rows, flags.json);
});
