/**
 * Compiles a typed application against the installed package, with declaration output, and reads the messages for its
 * mistakes.
 */

import { readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { ROOT } from '../commands/support/spawn.js';
import { IS_FULL } from '../support/depth.js';
import { Project } from './project.js';

const DIRECTIVE = '// @ts-expect-error ';
const APPLICATION = readFileSync(join(ROOT, 'test/library/indexes/application-types.ts'), 'utf8').replace(
  /(?:\.\.\/)+src(?:\/library)?(.*)\/index\.js/g,
  'nokv$1',
);

const COMMON = [
  'Database',
  'DatabaseTransaction',
  'DefinedCollection<K, V>',
  'DefinedTransaction<K, V>',
  'Index<K, V, [string]>',
];
const HANDLES = {
  nokv: [...COMMON, 'Db<K, V>', 'Transaction<K, V>', 'Reader<K, V>', 'Stats', 'Env', 'TableWriter'],
  'nokv/client': [...COMMON, 'ClusterClient', 'ClusterTransaction', 'TypedClient<K, V>', 'TypedTransaction<K, V>'],
  'nokv/config': ['Topology', 'ResolvedTopology'],
  'nokv/keyv': ['KeyvNokv'],
  'nokv/level': ['Level<K, V>', 'ClusterLevel<K, V>'],
};

/** Returns a module whose declarations must spell the signatures of all members of these types. */
const spelling = (entry: string, types: readonly string[]): string => `
import type * as entry from '${entry}';
declare function membersOf<T>(): { [P in keyof T]: T[P] };
${types.map((type, i) => `export const members${i} = <K, V>() => membersOf<entry.${type}>();`).join('\n')}`;

/** Sorts the unions of string literals in a message, because each compiler has an order of its own. */
const sortUnions = (text: string): string =>
  text.replace(/"\w+"(?: \| "\w+")+/g, (union) => union.split(' | ').sort().join(' | '));

const project = new Project();
for (const name of ['zod', 'valibot', 'arktype']) {
  symlinkSync(join(ROOT, 'node_modules', name), join(project.path, 'node_modules', name), 'junction');
}
const files = [
  project.write('globals.d.ts', 'interface AbortSignal {} interface URL {}'),
  project.write('application.mts', APPLICATION),
  project.write('mistakes.mts', APPLICATION.replaceAll(DIRECTIVE, '// ')),
  ...Object.entries(HANDLES).map(([entry, types], i) => project.write(`members${i}.mts`, spelling(entry, types))),
];
const compilerOptions = {
  strict: true,
  module: 'nodenext',
  target: 'es2022',
  lib: ['es2022'],
  types: [],
  skipLibCheck: true,
  declaration: true,
  emitDeclarationOnly: true,
  outDir: 'out',
};
project.write('tsconfig.json', JSON.stringify({ compilerOptions, files }));

it.each(['typescript7', ...(IS_FULL ? ['typescript54', 'typescript'] : [])])(
  '%s refuses only the mistakes, and explains each',
  (compiler) => {
    const { stdout } = project.node(join(ROOT, 'node_modules', compiler, 'bin/tsc'), '--pretty', 'false');
    const messages = sortUnions(stdout)
      .trim()
      .split(/\n(?=\S)/);
    const expected = APPLICATION.split('\n').flatMap((line) => line.split(DIRECTIVE).slice(1));
    expect(messages).toEqual(expected.map((text): unknown => expect.stringContaining(sortUnions(text))));
    // The usual results have exported names, so an application's declarations do not depend on our helper types.
    expect(readFileSync(join(project.path, 'out/application.d.mts'), 'utf8')).not.toContain('.Internal.');
  },
);
