/** Evaluates the code of a recipe page in this process, on a database that the test supplies. */

import { runInThisContext } from 'node:vm';
import { transformSync } from 'esbuild';
import { NokvError } from '../../../src/base/errors.js';
import { rowType } from '../../../src/library/indexes/row-type.js';
import { range } from '../../../src/library/queries/conditions.js';
import type { Database } from '../../../src/library/types/database.js';
import { blocksOf } from '../markdown.js';

export interface Surroundings {
  /** The modules that the page imports, apart from `nokv`. */
  readonly modules?: Record<string, object>;
  /** Replacements for global variables, such as a simulated `Date`. */
  readonly globals?: Record<string, unknown>;
}

/**
 * Runs the blocks before the heading "Try it", in which `open` resolves to `db`, and returns the declarations with
 * these names.
 * guides.long.built.test.ts runs the whole pages as real programs.
 */
export function loadRecipe<T>(
  name: string,
  db: Database,
  names: readonly (keyof T & string)[],
  { modules, globals = {} }: Surroundings = {},
): Promise<T> {
  const blocks = blocksOf(`docs/guides/recipes/${name}.md`, 'Try it');
  const { code } = transformSync(blocks.map((block) => block.code).join(''), { loader: 'ts' });
  const body = code.replaceAll(
    /^import (\{.*\}) from (".*");$/gm,
    (_, bindings: string, from: string) => `const ${bindings.replaceAll(' as ', ': ')} = modules[${from}];`,
  );
  const run = runInThisContext(
    `async (modules, { ${Object.keys(globals).join()} }) => { ${body}; return { ${names.join()} }; }`,
    { filename: `${name}.md` },
  ) as (modules: object, globals: object) => Promise<T>;
  return run({ nokv: { NokvError, open: () => db, range, rowType }, ...modules }, globals);
}
