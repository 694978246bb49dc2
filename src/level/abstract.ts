/**
 * The classes of abstract-level, which the build puts into the library. Where the program has them installed, in a version that does,
 * they are taken from there: then `instanceof` says yes, and there is one copy.
 */
import * as own from 'abstract-level';
import { loadOptional } from '../env/optional-package.js';

/** Major version of what a `Level` is; a later one may ask for other methods. */
const MAJOR = '3.';

function installed(): typeof own | undefined {
  const manifest = loadOptional('abstract-level/package.json') as { version?: string } | undefined;
  if (manifest?.version?.startsWith(MAJOR) !== true) return undefined;
  const found = loadOptional('abstract-level') as typeof own | undefined;
  // Since 3.1.
  return typeof found?.AbstractLevel.prototype.getSync === 'function' ? found : undefined;
}

const abstract = installed() ?? own;

export const AbstractLevel = abstract.AbstractLevel;
export const AbstractIterator = abstract.AbstractIterator;
export const AbstractSnapshot = abstract.AbstractSnapshot;
export const AbstractKeyIterator = abstract.AbstractKeyIterator;
export const AbstractValueIterator = abstract.AbstractValueIterator;
export const AbstractChainedBatch = abstract.AbstractChainedBatch;
