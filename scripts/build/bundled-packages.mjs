/**
 * Finds the third-party packages that the build contains. The licence notices and the bill of materials both list them.
 */

import { readFileSync } from 'node:fs';
import { join } from 'node:path';

/**
 * @typedef {{ name: string, version: string, license: string, author?: string | { name: string }, homepage?: string }}
 * Manifest
 * @typedef {{ folder: string, manifest: Manifest }} BundledPackage
 */

/**
 * Returns each version of a package once, sorted by name and version, so that the layout of node_modules does not
 * matter.
 *
 * @param {string} root
 * @param {import('esbuild').Metafile[]} metafiles
 * @returns {BundledPackage[]}
 */
export function bundledPackages(root, metafiles) {
  const packages = new Map();
  for (const path of new Set(metafiles.flatMap(packagesIn))) {
    const folder = join(root, path);
    const manifest = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'));
    const { name, version, license } = manifest;
    if (typeof license !== 'string') throw new Error(`${name} does not say its licence`);
    packages.set(`${name} ${version}`, { folder, manifest });
  }
  return [...packages.keys()].sort().map((key) => packages.get(key));
}

/**
 * Returns the folders of the packages that contribute at least one byte to the output.
 *
 * @param {import('esbuild').Metafile} metafile
 * @returns {string[]}
 */
function packagesIn({ outputs }) {
  const inputs = Object.values(outputs).flatMap((output) => Object.entries(output.inputs));
  return inputs
    .filter(([, { bytesInOutput }]) => bytesInOutput > 0)
    .filter(([path]) => !path.startsWith('root:'))
    .map(([path]) => /^(.*\bnode_modules\/(?:@[^/]+\/)?[^/]+)\//.exec(path)?.[1])
    .filter((folder) => folder !== undefined);
}
