/** Implements the option `indexes` of `define`. Each declared index becomes a property of the collection. */

import { checkNames } from '../../base/arguments/option-names.js';
import { NokvError, rangeError, throwAtCaller, typeError } from '../../base/errors.js';
import { INDEXES_MAX } from '../../base/limits.js';
import type { CollectionKeys } from './collection-keys.js';
import { throwIndexFailure } from './define-version.js';
import { type DefinedRows, shapeOf } from './defined-rows.js';
import { type IndexShape, isBackfilling, isSameShape } from './format/definition.js';
import { KIND_OPTIONS } from './format/index-kinds.js';
import { ensureIndex, otherShape } from './maintenance/backfill.js';
import { IndexReader } from './read/index-reader.js';
import { DefinedTransactionView } from './txn/transaction.js';
import type { IndexOptions, StepOptions } from './types.js';

const OPTION_NAMES: ReadonlySet<string> = new Set(['fields', 'unique', ...KIND_OPTIONS]);

/** Validates the option `indexes`, and returns the indexes in their order. @throws TypeError, RangeError */
export function declaredShapes(indexes: unknown = {}): IndexShape[] {
  const example = "as in { byEmail: ['email'] }";
  if (Object.prototype.toString.call(indexes) !== '[object Object]') {
    throw typeError(`Cannot define: indexes must be an object, ${example}`);
  }
  const shapes = Object.entries(indexes as Record<string, unknown>).map(([name, given]) => {
    // No method of a collection begins with "by", so an index never hides one.
    if (!name.startsWith('by')) {
      throw typeError(`Cannot declare index "${name}": its name must begin with "by", ${example}`);
    }
    if (typeof given !== 'object' || given === null) {
      throw typeError(`Cannot declare index "${name}": give a list of fields or its options, ${example}`);
    }
    const options = Array.isArray(given) ? { fields: given } : given;
    checkNames(options, OPTION_NAMES);
    return shapeOf(name, options as IndexOptions);
  });
  if (shapes.length > INDEXES_MAX) throw rangeError(`Cannot define: indexes may have at most ${INDEXES_MAX} entries`);
  return shapes;
}

/** Builds the indexes that are missing or unfinished, and adds the handles of all to the collection. */
export async function declareIndexes(
  collection: DefinedRows,
  shapes: readonly IndexShape[],
  options: StepOptions,
): Promise<void> {
  if (shapes.length === 0) return;
  const { keys } = collection;
  for (const shape of await unfinished(keys, shapes)) {
    await ensureIndex(keys, shape, options)
      .catch((error: unknown) => throwIndexFailure(keys, error))
      .catch(throwAtCaller);
  }
  keys.declared = shapes;
  // Each `modify` creates a view. Getters on a subclass cost nothing until a transaction uses an index.
  collection.View = class extends DefinedTransactionView {};
  for (const shape of shapes) {
    const index = new IndexReader(keys, shape);
    Object.defineProperty(collection, shape.name, { value: index, enumerable: true });
    Object.defineProperty(collection.View.prototype, shape.name, {
      get(this: DefinedTransactionView): unknown {
        return this.in(index);
      },
    });
  }
}

/**
 * Returns the indexes that need work, from one read. It compares all of them first, so that a refused `define` builds
 * none. @throws (rejects) NokvError NOKV_INVALID if an index is stored with other options
 */
async function unfinished(keys: CollectionKeys, shapes: readonly IndexShape[]): Promise<IndexShape[]> {
  const indexes = keys.indexesOf(await keys.host.store.get(keys.definitionKey));
  return shapes.filter((shape) => {
    const stored = indexes.find(({ name }) => name === shape.name);
    if (stored === undefined) return true;
    if (isSameShape(stored, shape)) return isBackfilling(stored);
    const { code, message, details } = otherShape(keys, stored);
    throw new NokvError(code, message, {
      details,
      hint: 'Give the index a new name, or raise the version of the collection, which builds all indexes again',
    });
  });
}
