/**
 * A read does not return every value in the form in which a schema takes it. These conversions restore that form, and
 * lose nothing:
 *
 *   stored as                               input
 *   a Date, or its text under `json`        ISO text, if the schema parses that into the same Date
 *   the text of a Date under `json`         the Date
 *   a Uint8Array, or a Buffer under `json`  a Buffer
 */

import { isDate } from 'node:util/types';
import { isBytes } from '../../../base/realms.js';
import type { SchemaResult } from '../standard-schema.js';
import { type Path, pathOf } from './validate.js';
import { type Edit, Forest, leavesOf, partAt, type Tree } from './value-tree.js';

/** A value that the schema has refused, and the other forms of it that remain to be tried. The first one is in use. */
interface Conversion {
  readonly path: Path;
  readonly forms: unknown[];
}

/**
 * Runs the schema again on a row that it has refused with `first`. It leaves out the fields that are undefined, and
 * tries the other forms of the refused values. `run` validates the edited row. Returns `first` unless that helps.
 */
export function withInputForms(
  row: Tree,
  first: SchemaResult,
  isJson: boolean,
  run: (edits: readonly Edit[]) => SchemaResult,
): SchemaResult {
  if (!first.issues) return first;
  const removals = [...leavesOf(row)].filter(([, value]) => value === undefined);
  const conversions = refusedIn(row, first, isJson);
  if (removals.length + conversions.size === 0) return first;
  let best: SchemaResult = first;
  for (let hasChanged = true; hasChanged;) {
    const edits = [...conversions.values()].map(({ path, forms }): Edit => [path, forms[0]]);
    const result = run([...removals, ...edits]);
    if (!result.issues) return parsesDates(result.value, edits) ? result : first;
    // If the edits have only caused further issues, those would mislead the caller.
    if (result.issues.length <= (best.issues?.length ?? 0)) best = result;
    hasChanged = false;
    for (const part of refusedIn(row, result, isJson).keys()) {
      const forms = conversions.get(part)?.forms;
      if (forms === undefined) continue;
      hasChanged = true;
      forms.shift();
      if (forms.length === 0) conversions.delete(part);
    }
  }
  return best;
}

/**
 * Finds the values with other forms in the parts of the row that the schema has refused. A union may refuse a whole
 * object.
 */
function refusedIn(row: Tree, { issues }: SchemaResult, isJson: boolean): Map<Tree, Conversion> {
  const conversions = new Map<Tree, Conversion>();
  const visit = (path: Path, part: Tree): void => {
    const forms = formsOf(part.value, isJson);
    if (forms.length > 0) conversions.set(part, { path, forms });
    else for (const [key, inner] of part.parts) visit([...path, key], inner);
  };
  new Map(issues?.map(pathOf).map((path) => [partAt(row, path), path])).forEach(visit);
  return conversions;
}

function formsOf(value: unknown, isJson: boolean): unknown[] {
  if (isDate(value)) return Number.isNaN(value.getTime()) ? [] : textsOf(value);
  if (isBytes(value)) return Buffer.isBuffer(value) ? [] : [Buffer.from(value)];
  if (!isJson) return [];
  if (isJsonOfBuffer(value)) return [Buffer.from(value.data)];
  // eslint-disable-next-line no-restricted-globals -- this parses a stored date, and reads no clock
  const date = typeof value === 'string' ? new Date(value) : undefined;
  return date !== undefined && date.toJSON() === value ? [date, ...textsOf(date).slice(1)] : [];
}

/**
 * Returns the ISO text of a date, and then its shorter forms without the milliseconds, the seconds or the time of day,
 * if those are zero. The forms without a zone come last, because a schema may parse them as local time.
 */
function textsOf(date: Date): string[] {
  const text = date.toISOString();
  const times = [text, text.replace('.000Z', 'Z'), text.replace(':00.000Z', 'Z')];
  const day = text.replace('T00:00:00.000Z', '');
  return [...new Set([...times, day, ...times.map((time) => time.slice(0, -1))])];
}

function isJsonOfBuffer(value: unknown): value is { readonly data: number[] } {
  const { type, data } = (value ?? {}) as { type?: unknown; data?: unknown };
  if (type !== 'Buffer' || !Array.isArray(data) || Object.keys(value as object).length !== 2) return false;
  return data.every((byte) => typeof byte === 'number' && (byte & 0xff) === byte);
}

/**
 * True if the output has a Date for each text among the edits. It may be in another place, because a schema can sort a
 * list.
 */
function parsesDates(value: unknown, edits: readonly Edit[]): boolean {
  const texts = edits.filter(([, form]) => typeof form === 'string');
  if (texts.length === 0) return true;
  const output = new Forest().treeOf(value);
  const dates = Array.from(leavesOf(output), ([, leaf]) => leaf).filter(isDate);
  const parsed = new Set<unknown>(dates.flatMap((date) => formsOf(date, false)));
  return texts.every(([path, text]) => parsed.has(text) && partAt(output, path).value !== text);
}
