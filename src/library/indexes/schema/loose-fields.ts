/**
 * Protects the unknown fields of loose objects, which are the default of ArkType. A loose object copies such fields to
 * its output, so row-merge.ts takes them for known ones. They differ in that the schema lets any value pass, even a
 * symbol.
 */

import { MODIFY_PROBES_MAX } from '../../../base/limits.js';
import type { SchemaResult } from '../standard-schema.js';
import { isAligned, originsOf } from './pairing.js';
import { type Path, pathOf } from './validate.js';
import { type Edit, isList, NONE, partAt, partOf, type Tree } from './value-tree.js';

/** A value that every check of a field refuses. */
export const MARK = Symbol('any value');
const UNUSED_NAME = 'nokv:unknown';
/** An object with more fields is taken for a record, whose values share one schema. */
const FIELDS_MAX = 32;

/** Runs the schema on the edited stored row. Returns undefined if the schema throws. */
type Probe = (edits: readonly Edit[]) => SchemaResult<Tree> | undefined;

/** A stored object that loses the fields `names`, although the function has not set them to undefined. */
interface Loss {
  readonly stored: Tree;
  readonly given: Tree;
  readonly names: readonly unknown[];
  readonly path: Path;
  /**
   * It is the same for the objects of one list or record that have, and lose, the same fields. One of them is tested
   * for all.
   */
  readonly shape: string;
}

/** Returns the stored path of a field that `result` lacks, and that the schema may not know. */
export function lostField(stored: Tree, given: Tree, result: Tree, probe: Probe): Path | undefined {
  const losses = new Map(Array.from(lossesOf(stored, given, result), (loss) => [loss.shape, loss]));
  if (losses.size === 0) return undefined;
  let probes = 0;
  const passes = (path: Path, names: readonly unknown[]): boolean => {
    probes++;
    return hasMarks(probe(names.map((name) => [[...path, name], MARK])), path, names);
  };
  for (const loss of possiblyLoose(stored, [...losses.values()], probe)) {
    const { path, names } = loss;
    if (probes >= MODIFY_PROBES_MAX) return [...path, names[0]];
    if (!passes(path, [UNUSED_NAME])) continue;
    // If the schema checks no field of an object, that object is free-form data, from which the function may delete.
    const isFreeForm = passes(path, [...loss.stored.parts.keys(), ...loss.given.parts.keys()]);
    const lost = names.find((name) =>
      isFreeForm ? loss.given.parts.has(name) : probes >= MODIFY_PROBES_MAX || passes(path, [name]),
    );
    if (lost !== undefined) return [...path, lost];
  }
  return undefined;
}

/** Rules out, in one run, the objects in which the schema refuses or strips a new field. */
function possiblyLoose(row: Tree, losses: readonly Loss[], probe: Probe): readonly Loss[] {
  const result = probe(losses.map(({ path }) => [[...path, UNUSED_NAME], MARK]));
  if (result === undefined) return losses;
  if (!result.issues) return losses.filter(({ path }) => hasMarks(result, path, [UNUSED_NAME]));
  const refused = result.issues.map(pathOf).filter((path) => path.at(-1) === UNUSED_NAME);
  const strict = new Set(refused.map((path) => partAt(row, path.slice(0, -1))));
  return losses.filter(({ stored }) => !strict.has(stored));
}

function hasMarks(result: ReturnType<Probe>, path: Path, names: readonly unknown[]): boolean {
  if (result === undefined || result.issues) return false;
  const object = partAt(result.value, path);
  return names.every((name) => partOf(object, name).value === MARK);
}

/** `place` is `path` without the positions in lists and the keys of records. */
function* lossesOf(stored: Tree, given: Tree, result: Tree, path: Path = [], place = ''): Generator<Loss, void, void> {
  if (stored.id === result.id || stored.kind !== given.kind) return;
  const isObject = stored.kind === 'object';
  const fields = isObject ? [...stored.parts.keys()] : [];
  const names = fields.filter(
    (name) => partOf(stored, name) !== NONE && partOf(result, name) === NONE && given.parts.get(name) !== NONE,
  );
  if (names.length > 0) yield { stored, given, names, path, shape: JSON.stringify([place, fields, names]) };
  const origins = isList(given) ? originsOf(stored, given) : undefined;
  const aligned = isAligned(given, result) ? result : given;
  for (const [key, part] of given.parts) {
    if (part.kind === 'leaf' || partOf(aligned, key) === NONE) continue;
    const origin = origins === undefined ? key : origins.get(key);
    const step = isObject && fields.length <= FIELDS_MAX ? String(key) : '*';
    const [before, after] = [partOf(stored, origin), partOf(aligned, key)];
    yield* lossesOf(before, part, after, [...path, origin], `${place}.${step}`);
  }
}
