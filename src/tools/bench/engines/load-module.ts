/**
 * Loads third-party engines on demand. NoKV does not depend on them, so they are resolved from its own location or from
 * the working directory.
 */

import { createRequire } from 'node:module';
import { pathToFileURL } from 'node:url';
import { NokvError } from '../../../base/errors.js';
import { platformFacts } from '../../../env/process-facts.js';

/** The packages of the engines that are not named like their package. */
const PACKAGES = new Map([['rocksdb-js', '@harperfast/rocksdb-js']]);
/** Engines that do not support every Node that NoKV does, and the first one that they support. */
const FIRST_NODE = new Map([['rocksdb-js', 22]]);

/**
 * Returns the exports of the package of the engine `name`.
 * @throws NokvError NOKV_IO when it is not installed, does not support this Node, or its native part does not load.
 */
export async function loadModule(name: string, directory: string): Promise<unknown> {
  if (!runsHere(name)) {
    throw new NokvError('NOKV_IO', `Cannot run engine ${name}: this Node is too old for it`, {
      hint: `Run it on Node ${FIRST_NODE.get(name)} or later, or leave it out of --engines`,
      details: { engine: name, node: platformFacts().nodeVersion },
    });
  }
  const packageName = PACKAGES.get(name) ?? name;
  let failure: unknown;
  for (const base of [import.meta.url, pathToFileURL(`${directory}/`).href]) {
    try {
      const path = createRequire(base).resolve(packageName);
      return (await import(pathToFileURL(path).href)) as unknown;
    } catch (error) {
      failure ??= error;
    }
  }
  throw new NokvError('NOKV_IO', `Cannot run engine ${name}: the package does not load`, {
    hint: `Install it beside nokv with "npm install ${packageName}", or leave it out of --engines`,
    details: { engine: name, reason: failure instanceof Error ? failure.message : String(failure) },
    cause: failure,
  });
}

/** False if the engine's package does not work in this version of Node. */
export function runsHere(name: string): boolean {
  const major = Number.parseInt(platformFacts().nodeVersion.slice(1), 10);
  return major >= (FIRST_NODE.get(name) ?? 0);
}
