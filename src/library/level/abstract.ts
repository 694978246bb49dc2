/**
 * The classes of abstract-level. The build bundles them, but a compatible version that the application has installed
 * takes precedence, so that `instanceof` works.
 */

import * as own from 'abstract-level';
import { loadOptional } from '../../env/optional-package.js';

/** The supported major version of abstract-level. A later one may require other methods. */
const MAJOR = '3.';

function installed(): typeof own | undefined {
  const manifest = loadOptional('abstract-level/package.json') as { version?: string } | undefined;
  if (manifest?.version?.startsWith(MAJOR) !== true) return undefined;
  const found = loadOptional('abstract-level') as typeof own | undefined;
  // `getSync` exists since abstract-level 3.1.
  return typeof found?.AbstractLevel.prototype.getSync === 'function' ? found : undefined;
}

const abstract = installed() ?? own;

export const AbstractLevel = abstract.AbstractLevel;
export const AbstractIterator = abstract.AbstractIterator;
export const AbstractSnapshot = abstract.AbstractSnapshot;
export const AbstractKeyIterator = abstract.AbstractKeyIterator;
export const AbstractValueIterator = abstract.AbstractValueIterator;
export const AbstractChainedBatch = abstract.AbstractChainedBatch;
