/** Runs the program of docs/guides/coming-from/classic-level.md that copies a LevelDB database. */

import { readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { ROOT } from '../commands/support/spawn.js';
import { Project } from './project.js';

const project = new Project();
const name = join('node_modules', 'classic-level');
symlinkSync(join(ROOT, name), join(project.path, name));
const page = readFileSync(join(project.installed, 'docs/guides/coming-from/classic-level.md'), 'utf8');
const examples = [...page.matchAll(/^```js\n(.*?)^```$/gms)].map(([, code = '']) => code);

function run(code: string): string {
  const { status, stdout, stderr } = project.node(project.write('example.mjs', code));
  expect({ status, stderr }).toEqual({ status: 0, stderr: '' });
  return stdout;
}

it('has a program that copies a LevelDB database, which cannot be opened directly', () => {
  const copy = examples.find((code) => code.includes("from 'classic-level'")) ?? '';
  run(`
    import { ClassicLevel } from 'classic-level';
    const db = new ClassicLevel('./old', { valueEncoding: 'json' });
    const rows = Array.from({ length: 2500 }, (_, i) => ({ type: 'put', key: 'row' + i, value: { i } }));
    await db.batch(rows);
    await db.sublevel('pets').put('\\xff', 'rex');
    await db.close();
  `);
  const look = (directory: string): string =>
    run(`
      import { Level } from 'nokv/level';
      const db = new Level('${directory}', { valueEncoding: 'json' });
      try {
        await db.open();
        console.log((await db.keys().all()).length, await db.get('row7'), await db.sublevel('pets').get('\\xff'));
        await db.close();
      } catch (error) {
        console.log(error.cause.code, error.cause.message);
      }
    `);
  expect(look('./old')).toMatch(/^LEVEL_NOT_SUPPORTED .*database of LevelDB/);
  run(copy);
  expect(look('./new')).toBe('2501 { i: 7 } rex\n');
  expect(look('./old')).toMatch(/^LEVEL_NOT_SUPPORTED/);
});
