/**
 * Applies a schema to the result of the function of `modify`. The usual schema leaves its own output unchanged, so
 * `modify` stores its output just as `put` would. modification.ts handles all other rows.
 */

import { isMap, isSet } from 'node:util/types';
import type { CollectionKeys } from '../collection-keys.js';
import type { SchemaResult, StandardSchema } from '../standard-schema.js';
import { Modification } from './modification.js';
import { SchemaRuns } from './schema-runs.js';
import { validate } from './validate.js';
import { copyOfValue, kindOf } from './value-tree.js';

/**
 * Returns the row to store in place of `stored`. `result` is that of the caller's function. @throws NokvError
 * NOKV_INVALID
 */
export function modifiedOutput(
  keys: CollectionKeys,
  schema: StandardSchema,
  key: unknown,
  stored: Uint8Array,
  result: unknown,
): unknown {
  const { format } = keys;
  const startMs = keys.host.env.clock.nowMs();
  const output = validate(schema, copyOfValue(result));
  let baseline: SchemaResult | undefined;
  try {
    baseline = validate(schema, format.valueFrom(stored, key));
    if (!output.issues && !baseline.issues) {
      const isUnchanged = Buffer.from(format.valueOf(baseline.value, key)).equals(stored);
      if (isUnchanged && keepsFields(baseline.value, output.value)) return output.value;
    }
  } catch {
    // The caller has not asked to store the old row, so this exception only means that the row has no baseline.
  }
  const before = format.valueFrom(stored, key);
  return new Modification(new SchemaRuns(keys, schema, key, startMs)).rowOf(before, result, { output, baseline });
}

/**
 * True if `after` has every field of `before`, at any depth. A row that loses a field needs the checks of
 * loose-fields.ts.
 */
function keepsFields(before: unknown, after: unknown): boolean {
  const kind = kindOf(before);
  if (kind === 'leaf') return true;
  if (kind !== kindOf(after)) return false;
  if (kind !== 'object') {
    const elements = elementsOf(after);
    return elementsOf(before).every((element, i) => keepsFields(element, elements[i]));
  }
  const [old, fields] = [before, after] as [Record<string, unknown>, Record<string, unknown>];
  return Object.keys(old).every(
    (name) =>
      old[name] === undefined ||
      (Object.hasOwn(fields, name) && fields[name] !== undefined && keepsFields(old[name], fields[name])),
  );
}

const elementsOf = (list: unknown): readonly unknown[] =>
  isMap(list) || isSet(list) ? [...list.values()] : (list as unknown[]);
