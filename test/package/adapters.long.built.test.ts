/**
 * `nokv/level` and `nokv/keyv` in a project that has nokv alone, and in one with the packages that they are made for.
 */

import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { build } from 'esbuild';
import { describe, expect, it } from 'vitest';
import { ROOT, runNode } from '../commands/support/spawn.js';
import { Project } from './project.js';

const LEVEL = `
import { Level } from 'nokv/level';
async function main(location) {
  const db = new Level(location, { valueEncoding: 'json' });
  await db.sublevel('pets', { valueEncoding: 'json' }).put('rex', { legs: 4 });
  for await (const [key, value] of db.iterator()) console.log(key, value.legs);
  await db.close();
}
main(process.argv[2]);
`;

const alone = new Project();

describe('nokv/level, without any other package', () => {
  it.each(['esm', 'cjs'] as const)('runs when esbuild put all of it into one file, as %s', async (format) => {
    const entry = alone.write('level.mjs', LEVEL);
    const outfile = join(alone.path, `bundled-${format}.${format === 'esm' ? 'mjs' : 'cjs'}`);
    await build({ entryPoints: [entry], outfile, format, bundle: true, platform: 'node' });
    const run = alone.node(outfile, join(alone.path, format));
    expect(run).toEqual({ status: 0, stdout: '!pets!rex 4\n', stderr: '' });
  });

  it('has types that know the encodings', () => {
    alone.write('globals.d.ts', 'interface AbortSignal {}');
    alone.write(
      'typed.mts',
      `import { Level } from 'nokv/level';
      import KeyvNokv, { KeyvNokv as Named } from 'nokv/keyv';
      const db = new Level<string, { legs: number }>('data', { valueEncoding: 'json', durability: 'disk' });
      export const legs: number | undefined = db.getSync('rex')?.legs;
      export const made: Named = new KeyvNokv(db.nokv);
      // @ts-expect-error: it has no wings
      db.getSync('rex')?.wings;`,
    );
    const compilerOptions = { module: 'nodenext', strict: true, noEmit: true, types: [] };
    const files = ['globals.d.ts', 'typed.mts'];
    const config = alone.write('tsconfig.json', JSON.stringify({ compilerOptions, files }));
    const run = runNode([join(ROOT, 'node_modules/typescript7/bin/tsc'), '-p', config]);
    expect(run).toEqual({ status: 0, stdout: '', stderr: '' });
  });
});

describe('beside other packages', () => {
  const project = new Project();
  const add = (name: string): void =>
    cpSync(join(ROOT, 'node_modules', name), join(project.path, 'node_modules', name), {
      recursive: true,
    });

  it('a Level is an AbstractLevel of the abstract-level that the project has', () => {
    const names = ['level-supports', 'level-transcoder', 'module-error', 'maybe-combine-errors'];
    for (const name of ['abstract-level', ...names]) add(name);
    const script = `
      import { AbstractLevel } from 'abstract-level';
      import { Level } from 'nokv/level';
      console.log(new Level('data') instanceof AbstractLevel);
    `;
    const run = project.node('--input-type=module', '-e', script);
    expect(run).toEqual({ status: 0, stdout: 'true\n', stderr: '' });
  });

  it('keyv takes the default export, imported and required', () => {
    for (const name of ['keyv', '@keyv/serialize']) add(name);
    const body = `
      const cache = new Keyv(new KeyvNokv('cache'), { namespace: 'pages' });
      cache.set('/', 'home', 60_000).then(() => cache.get('/')).then(console.log);
    `;
    const required = `const { Keyv } = require('keyv'); const KeyvNokv = require('nokv/keyv'); ${body}`;
    const imported = `import Keyv from 'keyv'; import KeyvNokv from 'nokv/keyv'; ${body}`;
    const home = { status: 0, stdout: 'home\n', stderr: '' };
    expect(project.node('-e', required)).toEqual(home);
    expect(project.node('--input-type=module', '-e', imported)).toEqual(home);
  });
});
