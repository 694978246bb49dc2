/**
 * The real build of release 0.7.0 refuses a collection whose indexes it cannot maintain, and accepts it again after
 * their drop.
 */

import { spawn, spawnSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { expect, it } from 'vitest';
import { buildOf, releaseOf } from '../../scripts/lib/releases.mjs';
import { temporaryDirectory } from '../env/temp-directory.js';
import { hasReleaseToRun } from '../scripts/has-release.js';
import { DRIVER_TIMEOUT } from '../scripts/run-driver.js';

const CURRENT = fileURLToPath(new URL('../..', import.meta.url));
const released = (): string => buildOf(releaseOf('0.7.0').commit);

/** Evaluates each line of its input, and prints the result or the code of the error. */
const PROGRAM = `import { open } from 'nokv';
  import { createInterface } from 'node:readline';
  const db = await open(process.argv[1], { multiProcess: true });
  const define = () => db.define('users', { keyEncoding: 'utf8', valueEncoding: 'json' });
  const users = await define();
  const byN = await users.index('n', { fields: ['n'] });
  let resume, pending;
  const paused = new Promise((resolve) => (resume = resolve));
  for await (const line of createInterface({ input: process.stdin }))
    console.log(String(await (async () => eval(line))().then((value) => value ?? 'ok', (error) => error.code ?? error)));
  await db.close();`;
const ADD_INDEX = `users.index('t', { fields: ['tags'], each: 'tags', ignoreCase: ['tags'], sparse: true, unique: true }).then(() => {})`;
const CHECK =
  'users.check().then(({ isConsistent, indexes }) => [isConsistent, ...indexes.map(({ entries }) => entries)])';

function start(cwd: string, workdir: string) {
  const child = spawn(process.execPath, ['--input-type=module', '-e', PROGRAM, workdir], {
    cwd,
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  const closed = new Promise((resolve) => child.on('close', resolve));
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  const evaluate = async (code: string): Promise<string> => {
    child.stdin.write(`${code}\n`);
    return String((await lines.next()).value);
  };
  return {
    evaluate,
    async expect(code: string, result = 'ok'): Promise<void> {
      expect(await evaluate(code), code).toBe(result);
    },
    async [Symbol.asyncDispose](): Promise<void> {
      child.stdin.end();
      await closed;
    },
  };
}

for (const role of ['the owner', 'a member']) {
  it.runIf(hasReleaseToRun('0.7.0'))(
    `as ${role}, release 0.7.0 shares cursors, and refuses to write format 2 even with earlier handles`,
    DRIVER_TIMEOUT,
    async () => {
      const [workdir, isOwner] = [join(temporaryDirectory(), 'db'), role === 'the owner'];
      await using first = start(isOwner ? released() : CURRENT, workdir);
      await first.expect(`users.put('a', { n: 1, tags: ['Ada', 'x'] })`);
      await using second = start(isOwner ? CURRENT : released(), workdir);
      const [old, current] = isOwner ? [first, second] : [second, first];
      const duplicate = `put('b', { tags: ['ADA'] })`;
      await old.expect(`users.put('c', { n: 2 })`);
      for (const [from, to] of [
        [old, current],
        [current, old],
      ] as const) {
        const cursor = await from.evaluate('byN.page({ limit: 1 }).cursor');
        await to.expect(`byN.page({ cursor: '${cursor}' }).rows.map(({ key }) => key)`, 'c');
      }
      await old.expect(
        `new Promise((begun) => (pending = users.transaction((txn) => (txn.${duplicate}, begun(), paused))))`,
      );
      await current.expect(ADD_INDEX);
      for (const code of [
        'resume(), pending',
        `users.${duplicate}`,
        `users.del('a')`,
        `users.batch([{ type: 'del', key: 'a' }])`,
        'users.clear()',
        'users.rebuild()',
        'users.check()',
        `users.dropIndex('n')`,
        `users.index('m', { fields: ['m'] })`,
        'byN.get([1])',
        'define()',
      ]) {
        await old.expect(code, 'NOKV_FORMAT');
      }
      await old.expect(`users.get('a').n`, '1');
      await current.expect(`users.${duplicate}`, 'NOKV_DUPLICATE');
      await current.expect(`users.put('a', { n: 1, tags: ['ada', 'y', 'z'] })`);
      await current.expect(CHECK, 'true,2,3');
      await current.expect(`users.dropIndex('t')`, 'true');
      await old.expect(`users.${duplicate}`);
      await old.expect(CHECK, 'true,3');
    },
  );
}

it.runIf(hasReleaseToRun('0.7.0'))(
  'the commands of release 0.7.0 copy such a collection, but do not change it',
  DRIVER_TIMEOUT,
  async () => {
    const home = temporaryDirectory();
    const [workdir, file, tables] = [join(home, 'db'), join(home, 'all.jsonl'), join(home, 'tables')];
    const nokv = (...args: string[]) =>
      spawnSync(process.execPath, ['bin/run.js', ...args, '--workdir', workdir, '--json'], {
        cwd: released(),
        encoding: 'utf8',
      });
    const inProgram = async (code: string, result?: string): Promise<void> => {
      await using program = start(CURRENT, workdir);
      await program.expect(code, result);
    };
    await inProgram(`users.put('a', { tags: ['Ada'] })`);
    expect(nokv('export', '--out', file).status).toBe(0);
    expect(nokv('sst', 'export', '--out', tables).status).toBe(0);
    await inProgram(`users.put('a', { tags: ['x', 'y'] }).then(() => ${ADD_INDEX})`);
    expect(nokv('export', '--out', `${file}2`).status).toBe(0);
    for (const args of [
      ['put', 'b', '{"tags":["X"]}', '--collection', 'users'],
      ['del', 'a', '--collection', 'users'],
      ['index', 'rebuild', '--collection', 'users'],
      ['import', file],
      [
        'sst',
        'ingest',
        ...readdirSync(tables)
          .filter((name) => name.endsWith('.sst'))
          .map((name) => join(tables, name)),
      ],
    ]) {
      expect(nokv(...args).stdout, args.join(' ')).toContain('NOKV_FORMAT');
    }
    await inProgram(CHECK, 'true,1,2');
  },
);
