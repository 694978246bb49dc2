/** `tsc --init` turns on `exactOptionalPropertyTypes`, and a program must still be able to pass on its options. */

import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import ts from 'typescript';
import { expect, it } from 'vitest';
import { ROOT } from '../commands/support/spawn.js';
import { optionsWithoutUndefined } from './optional-options.js';

const TYPES = join(ROOT, 'dist/types');

/** These types are passed to the API too, but they are the data of an error, a change or a file, not options. */
const DATA = /^(\w*Error(Init|Details)?|CorruptionDetails|\w*Change|Topology\w*)$/;

/** A query refuses an undefined `where` or condition, because a missing value would otherwise widen it. */
const REFUSING = /^(FieldQuery: readonly where\?|Where: )/;

/** The declarations of `nokv/level` include these types of abstract-level. */
const FOREIGN = /^(AbstractLevel|RangeOptions)/;
const isForeign = (node: ts.Node): boolean =>
  node.getSourceFile().fileName.endsWith('level.d.ts') && FOREIGN.test(declarationOf(node));

function declarationOf(node: ts.Node): string {
  const statement = ts.findAncestor(node, ({ parent }) => ts.isSourceFile(parent) || ts.isModuleBlock(parent));
  return (statement as ts.NamedDeclaration | undefined)?.name?.getText() ?? '';
}

it('lets every optional option take undefined', () => {
  const entries = readdirSync(TYPES).flatMap((name) => (name.endsWith('.d.ts') ? [join(TYPES, name)] : []));
  const options = { module: ts.ModuleKind.NodeNext, lib: ['lib.es2022.d.ts'], types: [] };
  const found = optionsWithoutUndefined(entries, options, (file) => file.includes('/dist/types/'));
  const names = found.filter((node) => !isForeign(node)).map((node) => [declarationOf(node), node.getText()] as const);
  const ofOptions = names.filter(([owner]) => !DATA.test(owner)).map((name) => name.join(': '));
  expect(ofOptions.filter((name) => !REFUSING.test(name))).toEqual([]);
  // The search does reach such properties.
  expect(names.map(([owner]) => owner)).toContain('Topology');
});
