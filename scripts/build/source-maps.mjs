/**
 * Writes compacted code with its source map. The package has no sources, so each map must contain the text that it
 * refers to.
 */

import { mkdirSync, writeFileSync } from 'node:fs';
import { basename, dirname } from 'node:path';

/**
 * @param {string} path
 * @param {{ code: string, map: string }} output
 */
export function writeWithMap(path, { code, map }) {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, `${code}//# sourceMappingURL=${basename(path)}.map\n`);
  writeFileSync(`${path}.map`, map);
}
