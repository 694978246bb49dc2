/**
 * Bundles the tests of a release with this build in place of the source modules that define its public names. The
 * release keeps its fixtures and its simulated disk and clock. Bundling takes a fraction of the time in which vitest
 * would compile the same sources.
 */

import { readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join, relative } from 'node:path';
import { build } from 'esbuild';

/** The files of the package that the tests of examples need. The docs are those of the release. */
const PACKED = ['package.json', 'README.md', 'docs', 'bin', 'dist', 'entry', 'oclif.manifest.json'];

/**
 * A fixture opens each member of a database with this private function, which bypasses the thread's table of shared
 * databases.
 */
const openBytesOf = (entry) => `import { openWithEnv } from ${JSON.stringify(entry)};
  import { PACKAGE_VERSION } from '../base/version.ts';
  export function openBytes(...args) {
    const key = Symbol.for('nokv.shared ' + PACKAGE_VERSION);
    const table = globalThis[key];
    globalThis[key] = new Map();
    const opening = openWithEnv(...args);
    globalThis[key] = table;
    return opening;
  }`;

const NO_CLUSTER = 'export const SimulatedCluster = undefined, startCluster = undefined, timesOf = undefined;';

/**
 * Returns functions that rewrite the released modules, by path. `client` holds those that the stores of a release can
 * run with.
 */
export async function replacementsOf(root, scratch) {
  const require = createRequire(import.meta.url);
  // The simulated threads must run the jobs and the owner of this build, which the package does not export.
  const threads = join(scratch, 'threads.cjs');
  const contents = "export * from './engine/jobs.ts'; export { runOwner } from './members/owner/owner.ts';";
  await build({
    stdin: { contents, resolveDir: join(root, 'src') },
    outfile: threads,
    bundle: true,
    platform: 'node',
    logLevel: 'error',
  });
  const exportsOf = (file, names = Object.keys(require(file))) =>
    `export { ${names.join(', ')} } from ${JSON.stringify(file)};`;
  const entry = (name) => join(root, 'entry', `${name}.cjs`);
  const errors = Object.keys(require(entry('index'))).filter((name) => name.endsWith('Error') || name === 'hasCode');
  const client = {
    'src/client/index.ts': () => exportsOf(entry('client')),
    'src/base/errors.ts': () => `${exportsOf(entry('index'), errors)} export * from './errors.ts?released';`,
  };
  const embedded = {
    'src/index.ts': () => exportsOf(entry('index')),
    // A fixture finds the table of shared databases by this version.
    'src/base/version.ts': () => readFileSync(join(root, 'src/base/version.ts'), 'utf8'),
    'src/keyv/index.ts': () => exportsOf(entry('keyv')),
    'src/level/index.ts': () => exportsOf(entry('level')),
    'src/api/open.ts': () => exportsOf(entry('index'), ['openWithEnv as openDb']),
    'src/api/open-bytes.ts': () => openBytesOf(entry('index')),
    'src/engine/db.ts': () => exportsOf(entry('index'), ['openWithEnv as openDb']),
    'src/engine/jobs.ts': () => exportsOf(threads),
    'src/members/owner/owner.ts': () => exportsOf(threads, ['runOwner']),
    // A released store needs the released engine, so only the client's tests can start one.
    'test/support/simulated-cluster.ts': () => NO_CLUSTER,
    // This is the path up to release 0.9.0.
    'test/simulated-cluster.ts': () => NO_CLUSTER,
    // These private classes extend the released engine. Only an excused test imports them.
    'src/api/db.ts': () => 'export const Db = undefined;',
    'src/api/typed-db.ts': () => 'export const TypedDb = undefined;',
    // This test reaches the write queue through a private member, which has another name in this build.
    'test/api/modify-order.test.ts': (code) => code.replace('parts.mustWrite', 'parts.writeQueueOrThrow'),
    // The released fixture runs `npm pack` for each test file, which takes seconds.
    'test/package/project.ts': (code) => code.replace('of packedFiles()', `of ${JSON.stringify(PACKED)}`),
  };
  return { client, all: { ...client, ...embedded } };
}

const bundleNameOf = (test) => test.replaceAll('/', '-');

/** Returns the paths of the test files for vitest. Each only imports its bundle, which Node then loads directly. */
export async function bundleTests(folder, tests, replacements) {
  const setup = (bundler) => {
    bundler.onResolve({ filter: /^\/.*\.cjs$/ }, ({ path }) => ({ path, external: true }));
    bundler.onLoad({ filter: /\.ts$/ }, ({ path, suffix }) => {
      const replace = suffix === '' ? replacements[relative(folder, path)] : undefined;
      return replace && { contents: replace(readFileSync(path, 'utf8')), loader: 'ts' };
    });
  };
  // The fixtures find the checkout two folders above their own file, so the bundles lie at that depth too.
  const outdir = join(folder, 'test/bundles');
  await build({
    entryPoints: tests.map((name) => ({
      in: join(folder, `test/${name}.test.ts`),
      out: bundleNameOf(name),
    })),
    outdir,
    bundle: true,
    splitting: true,
    format: 'esm',
    platform: 'node',
    target: 'node20',
    packages: 'external',
    logLevel: 'error',
    plugins: [{ name: 'this-build', setup }],
  });
  return tests.map((name) => {
    const file = join(folder, `test/${name}.test.mjs`);
    writeFileSync(file, `import ${JSON.stringify(join(outdir, `${bundleNameOf(name)}.js`))};\n`);
    return file;
  });
}
