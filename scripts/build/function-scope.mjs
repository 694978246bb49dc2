/**
 * Moves the code of a chunk into a function. V8 assumes that imports, and functions and `var`s at the top of a module, may
 * change, so it loads and checks them at each use. Inside a function it treats them as constants. The CommonJS form of the
 * library has such a function anyway.
 *
 * Imports and exports become copies. That is right only for names that are never assigned again, so a chunk stays as it is
 * when it has code of another package, or an `export let`.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';

const IMPORT = /^import (?:\{([^}]*)\} from |(?:\* as )?[\w$]+ from )?"([^"]+)";$/gm;
const EXPORT = /^export \{([^}]*)\};$/m;

/** Parses a list of names: `a, b as c` becomes [['a'], ['b', 'c']]. */
const namesIn = (list = '') =>
  list.match(/[\w$]+( as [\w$]+)?/g)?.map((name) => name.split(' as ')) ?? [];

/** Wraps `text`, a module that esbuild has written. `isConstant(path)` returns true if the exports of that module never change. */
function inFunctionScope(text, isConstant) {
  const imports = [...text.matchAll(IMPORT)];
  const localsOf = ([, list]) => namesIn(list).map((names) => names.at(-1));
  const imported = new Set(imports.flatMap(localsOf));
  const parameters = imports.filter(([, , path]) => isConstant(path)).flatMap(localsOf);
  const [exportStatement = '', exported] = EXPORT.exec(text) ?? [];
  const results = [...new Set(namesIn(exported).map(([local]) => local))].filter(
    (name) => !imported.has(name),
  );
  const body = text.replace(IMPORT, '').replace(EXPORT, '');
  const left = /^(import|export)\b.*/m.exec(body);
  if (left !== null) throw new Error(`Cannot move into a function: ${left[0]}`);
  return [
    ...imports.map(([statement]) => statement),
    `const [${results}] = (function (${parameters}) {`,
    body,
    `return [${results}];`,
    `})(${parameters});`,
    exportStatement,
  ].join('\n');
}

/** Rewrites the outputs of a build that hold only our own code. */
export function scopeOwnChunks(root, { outputs }) {
  const isOwn = (input) =>
    input.startsWith('src/')
      ? !/^export (let|var) /m.test(readFileSync(join(root, input), 'utf8'))
      : input.endsWith('.wasm');
  const paths = Object.keys(outputs).filter((path) =>
    Object.keys(outputs[path].inputs).every(isOwn),
  );
  const names = new Set(paths.map((path) => basename(path)));
  const isConstant = (path) => names.has(basename(path));
  for (const path of paths) {
    const file = join(root, path);
    writeFileSync(file, inFunctionScope(readFileSync(file, 'utf8'), isConstant));
  }
}
