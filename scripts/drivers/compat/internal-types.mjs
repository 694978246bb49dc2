/** Lists what a release exposed under `nokv/internal-types`. The declaration files of its users may name any of it. */

import { readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import ts from 'typescript';
import { nameable, reachable } from '../../build/types.mjs';

/**
 * Returns an import of all names of each exposed module. `entryFiles` are in the folder `declarations` of the release
 * in `folder`.
 */
export function internalImportsOf(folder, entryFiles) {
  const { exports } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'));
  if (!('./internal-types/*' in exports)) return [];
  const files = [...reachable([...entryFiles]).keys()];
  const options = { module: ts.ModuleKind.NodeNext, noLib: true, types: [] };
  const host = ts.createCompilerHost(options);
  host.readFile = (file) => {
    const text = ts.sys.readFile(file);
    return text === undefined || entryFiles.includes(file) ? text : nameable(text);
  };
  const program = ts.createProgram(files, options, host);
  const checker = program.getTypeChecker();
  return files.map((file, i) => {
    const exported = checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(file)));
    const names = exported.map(({ name }) => `${name} as ${name}_${i}`);
    const path = relative(join(folder, 'declarations'), file)
      .replaceAll('\\', '/')
      .replace(/\.d\.ts$/, '');
    return `import type { ${names.join(', ')} } from 'nokv/internal-types/${path}';`;
  });
}
