/** Measures the memory and threads of a small database, and what it leaks. It runs the build in a separate process. */
import { pathToFileURL } from 'node:url';
import { expect, it } from 'vitest';
import { ROOT, runNode } from '../cli/spawn.js';
import { temporaryDirectory } from '../env/temp-directory.js';

const PRELUDE = `
  import { readdirSync } from 'node:fs';
  import { join } from 'node:path';
  import { runInNewContext } from 'node:vm';
  const { open } = await import(process.argv[1]);
  const directory = process.argv[2];
  const megabytes = () => process.memoryUsage.rss() / 1e6;
  const threads = () => (process.platform === 'linux' ? readdirSync('/proc/self/task').length : 0);
  const once = async (name, options) => {
    const db = await open(join(directory, name), options);
    await db.put('key', 'value');
    await db.flush();
    return db;
  };
`;

/** Runs a script, and parses its output as JSON. */
function measure(script: string, flags: readonly string[] = []): unknown {
  const library = pathToFileURL(`${ROOT}/dist/index.js`).href;
  const code = ['--input-type=module', '--eval', PRELUDE + script, library, temporaryDirectory()];
  const { stdout, stderr } = runNode([...flags, ...code]);
  expect(stderr).toBe('');
  return JSON.parse(stdout);
}

it('a database of one row holds little memory and no thread of its own', () => {
  const { each, more } = measure(`
    const databases = [await once('first')];
    const [memory, before] = [megabytes(), threads()];
    for (let i = 0; i < 12; i++) databases.push(await once('tenant' + i));
    console.log(JSON.stringify({ each: (megabytes() - memory) / 12, more: threads() - before }));
    await Promise.all(databases.map((db) => db.close()));
  `) as { each: number; more: number };
  expect(each).toBeLessThan(4);
  expect(more).toBeLessThan(3);
});

it('opening and closing databases leaks no memory', () => {
  const grown = measure(`
    await (await once('first')).close();
    const before = megabytes();
    for (let i = 0; i < 40; i++) await (await once('next' + i)).close();
    console.log(megabytes() - before);
  `);
  expect(grown).toBeLessThan(100);
});

it('a job does not remove the gc function from an application that has exposed it', () => {
  const script = `
    await (await once('first')).close();
    console.log(JSON.stringify(runInNewContext('typeof gc')));
  `;
  expect(measure(script, ['--expose-gc'])).toBe('function');
  expect(measure(script)).toBe('undefined');
});
