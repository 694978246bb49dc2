/** Applications that a bundler made into one file, with nothing beside it: the worker's code must be in it. */

import { renameSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { build as buildWithEsbuild } from 'esbuild';
import { build as buildWithVite } from 'vite';
import { describe, expect, it } from 'vitest';
import { Project } from './project.js';

/**
 * Writes more than a memtable holds, so that workers flush, and closes, which flushes, too. The second open starts an
 * owner's thread.
 */
const APPLICATION = `
import { open, NokvError } from 'nokv';
async function main(workdir) {
  const db = await open(workdir, { memtableBytes: 1024 * 1024 });
  for (let i = 0; i < 3000; i++) await db.put('row' + i, 'x'.repeat(1000));
  await db.close();
  const again = await open(workdir, { multiProcess: true });
  await again.put('row0', 'y');
  await again.flush();
  console.log(again.get('row7').length);
  await again.close();
  console.log(await open('', { unheardOf: 1 }).catch((error) => error instanceof NokvError));
}
main(process.argv[2]);
`;

type Format = 'esm' | 'cjs';
type Bundler = (project: Project, format: Format, outfile: string) => Promise<unknown>;

/** With explicit `conditions`, esbuild ignores `module` in package.json and resolves as Node does. */
const esbuild =
  (conditions?: string[]): Bundler =>
  (project, format, outfile) =>
    buildWithEsbuild({
      absWorkingDir: project.path,
      entryPoints: ['app.mjs'],
      outfile,
      bundle: true,
      platform: 'node',
      format,
      logLevel: 'error',
      ...(conditions === undefined ? {} : { conditions }),
    });

const BUNDLERS: Readonly<Record<string, Bundler>> = {
  esbuild: esbuild(),
  'esbuild with conditions': esbuild(['custom']),
  vite: (project, format, outfile) =>
    buildWithVite({
      root: project.path,
      configFile: false,
      logLevel: 'error',
      ssr: { noExternal: true },
      build: {
        ssr: 'app.mjs',
        outDir: join(outfile, '..'),
        rolldownOptions: {
          output: { format, entryFileNames: outfile.split('/').pop() ?? '', codeSplitting: false },
        },
      },
    }),
};

const project = new Project();

/** Returns the files that esbuild reaches from `contents`, as absolute paths. It stops at the folder dist. */
async function filesFrom(contents: string, conditions: string[]): Promise<string[]> {
  const { metafile } = await buildWithEsbuild({
    stdin: { contents, resolveDir: project.path },
    absWorkingDir: project.path,
    external: [join(project.installed, 'dist', '*')],
    ...{
      conditions,
      platform: 'node',
      bundle: true,
      metafile: true,
      write: false,
      logLevel: 'error',
    },
  });
  return Object.keys(metafile.inputs).map((file) => join(project.path, file));
}

// Nitro resolves an import with the condition `module`, and copies the files that it reaches from there without that
// condition.
it.each(['nokv', 'nokv/client', 'nokv/config', 'nokv/keyv', 'nokv/level'])(
  'a build like that of Nuxt copies the file that Node loads for %s',
  async (name) => {
    const [resolved] = await filesFrom(`import '${name}';`, ['module']);
    const copied = await filesFrom(`import ${JSON.stringify(resolved)};`, []);
    expect(copied).toContain(createRequire(join(project.path, 'app.mjs')).resolve(name));
  },
);

describe('an application in one file', () => {
  project.write('app.mjs', APPLICATION);

  for (const [name, bundle] of Object.entries(BUNDLERS)) {
    for (const format of ['esm', 'cjs'] as const) {
      it(`runs when ${name} made it, as ${format}`, async () => {
        const folder = join(project.path, `${name}-${format}`);
        const outfile = join(folder, format === 'esm' ? 'app.mjs' : 'app.cjs');
        await bundle(project, format, outfile);
        // The bundle must run without the installed package.
        const away = `${project.installed}-away`;
        renameSync(project.installed, away);
        const run = project.node(outfile, join(folder, 'data'));
        renameSync(away, project.installed);
        expect(run).toEqual({ status: 0, stdout: '1000\ntrue\n', stderr: '' });
      });
    }
  }
});
