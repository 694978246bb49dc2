/**
 * Runs the examples of the guides on one shared cluster, and their terminal sessions. examples.ts says how a page
 * becomes programs.
 */

import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { connect } from '../../src/library/client/index.js';
import { startSmallCluster } from '../commands/support/small-cluster.js';
import { cleanEnv, RUN_JS } from '../commands/support/spawn.js';
import { hasPosix } from '../support/requires.js';
import { checkProgram, CLUSTER_EXAMPLES, exampleProject, GUIDES, onCluster, programsOf } from './examples.js';
import { blocksOf, patternOf, read } from './markdown.js';

const RECIPES = GUIDES.filter((page) => page.startsWith('docs/guides/recipes/'));

/** The pages whose programs open './data' and must also work after `connect`. */
const ON_BOTH_SHAPES = [
  'docs/guides/coming-from/better-sqlite3.md',
  'docs/guides/expiry.md',
  'docs/guides/indexes.md',
  'docs/guides/lists.md',
  'docs/guides/locks.md',
  'docs/guides/paging.md',
  'docs/guides/scans.md',
  'docs/guides/schemas.md',
  'docs/guides/tenants.md',
  'docs/guides/transactions.md',
  'docs/guides/versions.md',
  'docs/guides/watch.md',
  'docs/reference/guarantees.md',
  ...RECIPES,
].map((page): [string, string[]] => [page, programsOf(page).filter((program) => program.includes("open('./data'"))]);

const newDirectory = exampleProject();
const { address } = await startSmallCluster();

it.each([...CLUSTER_EXAMPLES, ...ON_BOTH_SHAPES])('%s works on a cluster', async (_, programs) => {
  expect(programs).not.toEqual([]);
  const db = await connect(address);
  for (const columnFamily of ['default', 'lock'] as const) await db.clear({ keyEncoding: 'stored', columnFamily });
  await db.close();
  const directory = newDirectory();
  const topology = { cluster_id: 'small', stores: [{ store_id: 1, addr: address }] };
  writeFileSync(join(directory, 'raft_config.json'), JSON.stringify(topology));
  for (const program of programs) checkProgram(onCluster(program, address), directory);
});

it.each(RECIPES)('%s works with multiProcess', (page) => {
  const [program = ''] = programsOf(page);
  expect(program).toContain("open('./data')");
  const shared = program.replace("open('./data')", "open('./data', { multiProcess: true })");
  checkProgram(shared, newDirectory());
});

describe('the function `follow` of the watch guide', () => {
  // The first program leaves a token, a row that the copy lacks, and a row that only the copy has.
  const prepare = `
    import { open } from 'nokv';
    const db = await open('./data', { keyEncoding: 'utf8', valueEncoding: 'json', changeHistoryMs: 0 });
    await db.collection('prices').put('tea', 4);
    await db.collection('copy').put('stale', 1);
    const watch = db.watch();
    await db.collection('positions').put('copy', watch.token);
    await watch.return();
    await db.close();`;

  it('builds the copy again when the history is gone', () => {
    const definition = blocksOf('docs/guides/watch.md').find(({ code }) => code.includes('async function follow'));
    const resume = `${definition?.code}
      const [prices, copy, stop] = [db.collection('prices'), db.collection('copy'), new AbortController()];
      await db.put('other', 1);
      await db.flush();
      const old = prices.watch({ after: positions.get('copy') });
      console.log(await old.next().catch(({ code }) => code)); // NOKV_HISTORY_GONE
      const copied = copy.watch({ prefix: 'tea' });
      const following = follow(prices, copy, stop.signal);
      for await (const { type } of copied) if (type === 'put') break;
      stop.abort();
      await following;
      console.log(copy.get('tea'), copy.get('stale')); // 4 undefined
      await db.close();`;
    const directory = newDirectory();
    for (const program of [prepare, resume]) checkProgram(program, directory);
  });
});

/** In a `console` block, the lines after "$ " are commands, and the others are their output. */
function checkSession(code: string, cwd: string): void {
  const commands = Array.from(code.matchAll(/^\$ (.*)$/gm), ([, command]) => command);
  const script = ['nokv() { "$NODE" "$RUN_JS" "$@"; }', ...commands].join('\n');
  const env = cleanEnv({ NODE: process.execPath, RUN_JS });
  const run = spawnSync('sh', ['-ec', script], { cwd, env, encoding: 'utf8' });
  expect(run.status, run.stderr).toBe(0);
  expect(run.stdout).toMatch(patternOf(code.replaceAll(/^\$ .*\n/gm, '')));
}

// A `csv` block is the file that the commands import.
for (const page of GUIDES.filter((name) => read(name).includes('```console'))) {
  it.runIf(hasPosix())(`${page} has terminal sessions that print what they show`, () => {
    const cwd = newDirectory();
    let csv: string | undefined;
    for (const { language, code } of blocksOf(page)) {
      if (language === 'csv') csv = code;
      if (language !== 'console') continue;
      const file = /\w+\.csv/.exec(code)?.[0];
      if (csv !== undefined && file !== undefined) {
        writeFileSync(join(cwd, file), csv);
        csv = undefined;
      }
      checkSession(code, cwd);
    }
  });
}

it.runIf(hasPosix())('the programs and sessions of the encryption page work in their order', () => {
  const [page, cwd] = ['docs/operations/encryption.md', newDirectory()];
  const programs = programsOf(page);
  for (const { language, code } of blocksOf(page)) {
    if (language === 'js') checkProgram(programs.shift() ?? '', cwd);
    if (language === 'console') checkSession(code.replaceAll(/^ +/gm, ''), cwd);
  }
});
