/**
 * A plugin for vitest that saves about a tenth of the CPU time of a simulation. Vitest turns each use of an imported
 * name into a call of a getter on the module object, which V8 can neither inline nor fold. This plugin reads each name
 * once, into a constant. That has the same meaning, because the sources have no import cycles and never assign to an
 * export.
 */

import { join } from 'node:path';
import type { Plugin } from 'vitest/config';

const SOURCES = join(import.meta.dirname, '../../src/').replaceAll('\\', '/');
/** A named import, as the compiler prints it after it has removed the types. */
const NAMED_IMPORT = /^import \{([^}]*)\} from ("[^"]+");/gm;

export const bindImports: Plugin = {
  name: 'bind-imports',
  enforce: 'post',
  transform(code, id) {
    if (!id.startsWith(SOURCES)) return undefined;
    const bound = code.replace(NAMED_IMPORT, (_, names: string, from: string, offset: number) => {
      const module = `__import_${offset}`;
      return `import * as ${module} from ${from}; const {${names.replaceAll(' as ', ': ')}} = ${module};`;
    });
    // Every line stays where it was, so the source map remains valid.
    return { code: bound, map: null };
  },
};
