/**
 * Applies the new schema to the result of the upgrade functions. As with `modify`, an unchanged field keeps its stored
 * value. Unlike there, the stored row may stem from another schema, so a stored value stays only if the new schema
 * could have produced it. docs/guides/versions.md states the rules.
 */

import { isDeepStrictEqual } from 'node:util';
import type { CollectionKeys } from '../collection-keys.js';
import type { SchemaResult, StandardSchema } from '../standard-schema.js';
import { originsOf } from './pairing.js';
import { RowMerge } from './row-merge.js';
import { editsFrom, isSameAt, SchemaRuns } from './schema-runs.js';
import { type Path, validate } from './validate.js';
import { copyOf, copyOfValue, isList, kindOf, leavesOf, NONE, partAt, partOf, type Tree } from './value-tree.js';

/** The relative error that undoing and repeating a factor may cause. */
const ROUNDING = 1e-11;

const DROPPED = [
  'the upgrade function has added or changed it, but the schema drops it',
  'Correct the name of the field, add it to the schema, or let the function leave it out',
] as const;
const AMBIGUOUS = [
  'the schema would transform a stored value, which may already be the result of that transform',
  'To keep the value or to convert it, upgrade with a schema that lacks this transform, and let the function return ' +
    'the value to store. Then call define with the full schema and the same version',
] as const;

/**
 * Returns the row to store in place of `stored`. `result` is that of the last upgrade function.
 * @throws SchemaError, which names the field
 */
export function upgradedOutput(
  keys: CollectionKeys,
  schema: StandardSchema,
  key: unknown,
  stored: Uint8Array,
  result: unknown,
): unknown {
  const startMs = keys.host.env.clock.nowMs();
  const first = validate(schema, copyOfValue(result));
  if (!first.issues && onlyAddsFields(result, first.value)) return first.value;
  const runs = new SchemaRuns(keys, schema, key, startMs);
  return new RowUpgrade(runs, keys.format.valueFrom(stored, key), result).rowOf(first);
}

/** True if `output` has all the content of `input`, in the same places. */
function onlyAddsFields(input: unknown, output: unknown): boolean {
  if (Object.is(input, output)) return true;
  if (Array.isArray(input) && Array.isArray(output)) {
    return input.length === output.length && input.every((element, i) => onlyAddsFields(element, output[i]));
  }
  if (kindOf(input) !== 'object' || kindOf(output) !== 'object') return isDeepStrictEqual(input, output);
  const [given, fields] = [input, output] as [Record<string, unknown>, Record<string, unknown>];
  return Object.keys(given).every((name) => given[name] === undefined || onlyAddsFields(given[name], fields[name]));
}

/** Decides the fields of one row that the schema would transform or drop. */
class RowUpgrade {
  readonly #runs: SchemaRuns;
  readonly #stored: Tree;
  readonly #given: Tree;
  /** For each list in `#given`, the positions of its elements in the stored list. */
  readonly #origins = new Map<Tree, ReadonlyMap<unknown, unknown>>();
  #storedLeaves: Map<number, Path[]> | undefined;

  constructor(runs: SchemaRuns, stored: unknown, given: unknown) {
    this.#runs = runs;
    this.#stored = runs.forest.treeOf(stored);
    this.#given = runs.forest.treeOf(given);
  }

  /** `first` is the run of the schema on the result of the functions. */
  rowOf(first: SchemaResult): unknown {
    const [runs, given] = [this.#runs, this.#given];
    const result = runs.run(given, first);
    if (result.issues) throw runs.error(result.issues);
    // Only `typed` has the types of the schema, because `json` stores a date as text.
    const [typed, output] = [runs.forest.treeOf(result.value), runs.asStored(result.value)];
    // The merge for a `modify` that changes nothing lists every field that the schema would transform or drop.
    const { kept, unknown } = new RowMerge({ origin: [], stored: given, baseline: output, given, output }, (_, path) =>
      runs.refusal(path, ...AMBIGUOUS),
    );
    const staying = this.#unknownAmong(unknown, typed);
    const transformed: Path[] = [];
    const rebuilt: Path[] = [];
    for (const path of kept) {
      const [before, after] = [partAt(given, path), partAt(typed, path)];
      const isUnchanged = this.#isUnchanged(path);
      if (before.id === after.id || !(isUnchanged || this.#hasStoredValue(path))) continue;
      const isConverted = typeOf(before) !== typeOf(after);
      if (after.kind !== 'leaf' && (isConverted || hasOnlyElementsOf(after, before))) rebuilt.push(path);
      else if (isConverted) continue;
      else if (!isUnchanged) throw runs.refusal(path, ...AMBIGUOUS);
      else (runs.isNow(output, path) ? staying : transformed).push(path);
    }
    // A sort, a filter or a wrapper is safe only if a second run changes nothing.
    const again = rebuilt.length === 0 ? undefined : runs.outputOf(given, editsFrom(output, rebuilt));
    const unsteady = again && rebuilt.find((path) => !isSameAt(output, again, path));
    if (unsteady !== undefined) throw runs.refusal(unsteady, ...AMBIGUOUS);
    return copyOf(this.#withoutSecondTransform(output, transformed), editsFrom(given, staying));
  }

  /** Returns the dropped fields that the schema does not know. @throws SchemaError unless all are unchanged */
  #unknownAmong(dropped: readonly Path[], typed: Tree): Path[] {
    const isChecked = (paths: readonly Path[]): boolean => this.#runs.checksAny(this.#given, paths);
    const undeclared = dropped.filter((path) => !partAt(typed, path.slice(0, -1)).parts.has(path.at(-1)));
    // A field that the schema checks and drops is an input, such as a password from which it computes a hash.
    const unknown = isChecked(undeclared) ? undeclared.filter((path) => !isChecked([path])) : undeclared;
    const lost = unknown.find((path) => !this.#isUnchanged(path));
    if (lost !== undefined) throw this.#runs.refusal(lost, ...DROPPED);
    return unknown;
  }

  /**
   * Returns the output for the original inputs of the unchanged fields at `paths`, so that computed fields and
   * refinements see the stored values. @throws SchemaError if no input that is found yields a stored value
   */
  #withoutSecondTransform(output: Tree, paths: readonly Path[]): Tree {
    if (paths.length === 0) return output;
    const [runs, stored, given] = [this.#runs, this.#stored, this.#given];
    const { edits } = runs.undo(given, output, paths);
    const original = (edits.length > 0 && runs.outputOf(given, edits)) || output;
    const isReproduced = (path: Path): boolean => isNear(partAt(given, path), partAt(original, path));
    const others = paths.filter((path) => !isReproduced(path));
    if (others.length > 0) {
      // If the schema leaves such a field of the stored row as it is, the field is derived from a changed one.
      const { baseline = NONE } = runs.baselineOf(stored, given, runs.probe(stored));
      const doubtful = others.find((path) => !isSameAt(stored, baseline, this.#originOf(path)));
      if (doubtful !== undefined) throw runs.refusal(doubtful, ...AMBIGUOUS);
    }
    return runs.forest.treeOf(copyOf(original, editsFrom(given, paths.filter(isReproduced))));
  }

  #isUnchanged(path: Path): boolean {
    return partAt(this.#stored, this.#originOf(path)).id === partAt(this.#given, path).id;
  }

  /** True if the functions may have moved or copied a stored value into this changed field. */
  #hasStoredValue(path: Path): boolean {
    if (this.#storedLeaves === undefined) {
      const paths = Array.from(leavesOf(this.#stored), ([one]) => one);
      this.#storedLeaves = Map.groupBy(paths, (one) => partAt(this.#stored, one).id);
    }
    const isNew = partAt(this.#stored, this.#originOf(path)) === NONE;
    const field = partAt(this.#given, path);
    // A new value of an existing field may equal an unrelated field by chance, so its source must have changed too.
    const isSource = (source: Path): boolean =>
      isNew || field.kind !== 'leaf' || !isSameAt(this.#stored, this.#given, source);
    return [...leavesOf(field)].some(([inner]) => this.#storedLeaves?.get(partAt(field, inner).id)?.some(isSource));
  }

  /** Returns the path in the stored row, which differs if an element of a list has moved. */
  #originOf(path: Path): Path {
    let [stored, given] = [this.#stored, this.#given];
    return path.map((step) => {
      let origin = step;
      if (isList(given) && stored.kind === given.kind) {
        const origins = this.#origins.get(given) ?? originsOf(stored, given);
        this.#origins.set(given, origins);
        origin = origins.get(step);
      }
      [stored, given] = [partOf(stored, origin), partOf(given, step)];
      return origin;
    });
  }
}

const typeOf = ({ value }: Tree): string => Object.prototype.toString.call(value);

function hasOnlyElementsOf(list: Tree, source: Tree): boolean {
  const ids = new Set(Array.from(source.parts.values(), ({ id }) => id));
  return isList(list) && [...list.parts.values()].every(({ id }) => ids.has(id));
}

function isNear({ id, value: a }: Tree, { id: otherId, value: b }: Tree): boolean {
  if (id === otherId) return true;
  if (typeof a !== 'number' || typeof b !== 'number') return false;
  return !(Number.isInteger(a) && Number.isInteger(b)) && Math.abs(a - b) <= Math.abs(a) * ROUNDING;
}
