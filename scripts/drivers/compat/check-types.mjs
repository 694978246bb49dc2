/**
 * Compiles the programs of all releases with the declarations of this build, in one run of the compiler. A break is a
 * program that fails there, although its own release accepts it.
 */

import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { internalImportsOf } from './internal-types.mjs';
import { ACCEPTED_BREAKS, WRITTEN_PROGRAMS } from './known-programs.mjs';
import { generatePrograms } from './type-programs.mjs';

const COMPILER_OPTIONS = {
  strict: true,
  skipLibCheck: true,
  noEmit: true,
  module: 'nodenext',
  target: 'es2022',
  lib: ['esnext'],
  types: ['node'],
};
/**
 * The generator writes some programs that no release accepts, such as wrappers of overloads. Beyond this share, it is
 * broken.
 */
const INVALID_SHARE_MAX = 0.15;

/** Runs the compiler on a configuration, and returns its messages. Several threads would repeat much of the work. */
function compile(root, folder, config) {
  const path = join(folder, 'tsconfig.compat.json');
  writeFileSync(path, JSON.stringify(config));
  const args = [join(root, 'node_modules/typescript7/bin/tsc'), '-p', path, '--pretty', 'false', '--singleThreaded'];
  // The compiler is written in Go, and would spend much of its short life collecting garbage.
  const env = { ...process.env, GOGC: '400' };
  const { status, stdout, stderr } = spawnSync(process.execPath, args, {
    cwd: folder,
    env,
    encoding: 'utf8',
    maxBuffer: 1 << 28,
  });
  if (status !== 0 && stdout === '') throw new Error(`the compiler failed: ${stderr}`);
  return stdout.split(/\n(?=\S)/).filter((message) => message.trim() !== '');
}

/**
 * Returns the entry points of the package in `folder`, and the head of a program that imports them from the
 * declarations in `types`.
 */
function packageOf(folder, types) {
  const { exports } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'));
  const entries = Object.keys(exports)
    .filter((key) => key !== './package.json' && !key.endsWith('*'))
    .map((key) => key.slice(2));
  const moduleOf = (entry) => (entry === '' ? 'nokv' : `nokv/${entry}`);
  return {
    entries,
    imports: entries.map((entry) => `import * as ${entry || 'nokv'} from '${moduleOf(entry)}';\n`).join(''),
    paths: Object.fromEntries(entries.map((entry) => [moduleOf(entry), [join(types, entry, 'index.d.ts')]])),
  };
}

/**
 * Writes the declarations as the release's build did, but without checking its sources, and returns the release with
 * its programs.
 */
function withPrograms(root, { version, folder }) {
  const outDir = join(folder, 'declarations');
  const released = packageOf(folder, outDir);
  const compilerOptions = { outDir, emitDeclarationOnly: true, noCheck: true, stripInternal: true };
  const files = released.entries.map((entry) => join('src', entry, 'index.ts'));
  const messages = compile(root, folder, {
    extends: './tsconfig.json',
    compilerOptions,
    files,
    include: [],
  });
  if (messages.length > 0) throw new Error(messages.join('\n'));
  const generated = generatePrograms(outDir, released.imports, released.paths);
  return {
    version,
    folder,
    released,
    programs: [...Object.entries(WRITTEN_PROGRAMS[version] ?? {}), ...generated],
  };
}

/** Compiles each distinct program on a line of its own, and maps the code of those that fail to their first message. */
function errorsOf(root, folder, { entries, imports, paths }, programs) {
  const codes = [...new Set(programs.map(([, code]) => code))];
  writeFileSync(join(folder, 'programs.mts'), imports + codes.map((code) => `void (${code});\n`).join(''));
  const errors = new Map();
  for (const message of compile(root, folder, {
    compilerOptions: { paths, ...COMPILER_OPTIONS },
    files: ['programs.mts'],
  })) {
    const [, line, number, text] = /^programs\.mts\((\d+),\d+\): error TS(\d+): (.*)/s.exec(message) ?? [];
    const code = codes[line - 1 - entries.length];
    // After a syntax error, whose number is below 1200, the compiler checks no types.
    if (code === undefined || Number(number) < 1200) throw new Error(message);
    if (!errors.has(code)) errors.set(code, text.trim().slice(0, 700));
  }
  return errors;
}

/** `errors` holds the programs that this build refuses. */
function breaksOf(root, { version, folder, released, programs }, errors) {
  const written = WRITTEN_PROGRAMS[version] ?? {};
  const suspects = programs.filter(([name, code]) => errors.has(code) || name in written);
  const invalid = errorsOf(root, folder, released, suspects);
  const accepted = ACCEPTED_BREAKS.filter(({ releases }) => releases.includes(version));
  const unused = new Set(accepted);
  const breaks = [];
  for (const [name, code] of suspects) {
    if (invalid.has(code) && name in written) {
      breaks.push(`${version} refuses its own program "${name}": ${invalid.get(code)}`);
    }
    if (invalid.has(code) || !errors.has(code)) continue;
    const known = accepted.find(({ names }) => names.test(name));
    unused.delete(known);
    if (known === undefined) breaks.push(`${version}: ${name}\n${code.slice(0, 400)}\n${errors.get(code)}`);
  }
  if (invalid.size > INVALID_SHARE_MAX * programs.length) {
    breaks.push(`${version} refuses ${invalid.size} of ${programs.length} programs`);
  }
  console.log(`${version}: ${programs.filter(([, code]) => !errors.has(code)).length} programs compile`);
  return [...breaks, ...[...unused].map(({ names }) => `${version}: no program that matches ${names} breaks`)];
}

/**
 * Returns the messages for the paths and names that a release exposed under `nokv/internal-types`, and this build does
 * not.
 */
function lostInternalTypes(root, scratch, { version, folder, released }) {
  const imports = internalImportsOf(folder, Object.values(released.paths).flat());
  if (imports.length === 0) return [];
  writeFileSync(join(scratch, 'internal-types.mts'), imports.join('\n'));
  const paths = { 'nokv/internal-types/*': [join(root, 'dist/types/*.d.ts')] };
  const messages = compile(root, scratch, {
    // With skipLibCheck, a name that is exported from a missing module would pass.
    compilerOptions: { paths, ...COMPILER_OPTIONS, skipLibCheck: false },
    files: ['internal-types.mts'],
  });
  console.log(`${version}: ${imports.length} paths under nokv/internal-types checked`);
  return messages.map((message) => `${version}: ${message.trim()}`);
}

/** Returns a description of each break that is not accepted, and of each accepted break that no longer occurs. */
export function checkTypes(root, scratch, extracted) {
  const releases = extracted.map((release) => withPrograms(root, release));
  const build = packageOf(root, join(root, 'dist/types'));
  const errors = errorsOf(
    root,
    scratch,
    build,
    releases.flatMap(({ programs }) => programs),
  );
  return releases.flatMap((release) => [
    ...breaksOf(root, release, errors),
    ...lostInternalTypes(root, scratch, release),
  ]);
}
