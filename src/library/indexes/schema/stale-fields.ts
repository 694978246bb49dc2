/**
 * Finds a computed field that `modify` would keep although its input has changed. A Standard Schema can only be run, so
 * the evidence comes from runs on two rows that differ in one respect. A salt or a timestamp differs between any two
 * runs, so one pair of runs proves nothing.
 */

import { isDate } from 'node:util/types';
import { MODIFY_PROBES_MAX } from '../../../base/limits.js';
import { MARK } from './loose-fields.js';
import type { Path } from './validate.js';
import { type Edit, leavesOf, NONE, partAt, type Tree } from './value-tree.js';

/** Runs the schema on one row. Returns undefined if the schema refuses the row. */
export type Run = () => Tree | undefined;

/** The paths of one field in the outputs for two rows. They differ if the field lies in an element that has moved. */
export type Field = readonly [inFirst: Path, inSecond: Path];

/** Says whether the schema gives a field the same value for two rows. */
type Verdict = 'same' | 'different' | 'unknown';

/**
 * So many consecutive runs prove a difference. With fewer, a random field with few values would often pass by chance.
 */
const PROOF_RUNS = 5;
/**
 * A field that has not repeated a value after so many runs is taken to differ on every run. A password hash makes each
 * run expensive.
 */
const VARYING_RUNS = 7;
/** A field that is computed from the clock needs further runs only until PROOF_RUNS of them fit between two ticks. */
const RUNS_MAX = 32;
/** A time in the year 2286. */
const FAR_MS = 1e13;

/**
 * Runs the schema on two rows in turn, and returns a verdict for each field. `outputs` has the earlier runs of that
 * sequence, which begins with the first row.
 */
export function compareRuns(runs: readonly [Run, Run], fields: readonly Field[], outputs: Tree[]): Verdict[] {
  return fields.map((paths) => {
    const values: number[] = [];
    let hasRepeated = false;
    for (let i = 0; i < (hasRepeated ? RUNS_MAX : VARYING_RUNS); i++) {
      const side = i % 2 === 0 ? 0 : 1;
      const { id } = partAt((outputs[i] ??= runs[side]() ?? NONE), paths[side]);
      values.push(id);
      if (id === values[i - 1]) return 'same';
      hasRepeated ||= id === values[i - 2];
      // One row has given the same value three times, and the other row another value in between. No tick of a clock
      // explains that.
      if (id === values[i - 2] && id === values[i + 1 - PROOF_RUNS]) return 'different';
    }
    return 'unknown';
  });
}

/** Runs the schema on the edited row. Returns undefined if the schema refuses that. */
type OutputOf = (edits: readonly Edit[]) => Tree | undefined;

/** The fields that the function of `modify` has added to the row, and all that it has changed. */
type Inputs = Readonly<Record<'added' | 'changed', readonly Path[]>>;

/**
 * Returns the first of `paths` that the schema computes from the `added` inputs of `given`. A default, a `catch` or a
 * cap also ignores the value that `given` has in its field, so the evidence is that other values of the inputs change
 * the field. The other `changed` fields are varied too, because a new factor of zero hides the effect of an added one.
 */
export function fieldComputedFrom(
  given: Tree,
  inputs: Inputs,
  paths: readonly Path[],
  outputOf: OutputOf,
): Path | undefined {
  const suspects = suspectsAmong(given, paths, outputOf);
  if (suspects.length === 0) return undefined;
  const varied = new Set<Path>();
  const { leaves, variants } = variantsOf(given, inputs);
  for (const edits of variants) {
    // An object changes with an input that it contains, which proves nothing.
    const fields = suspects.filter((path) => !edits.some(([input]) => isWithin(input, path)));
    const verdicts = verdictsWith(edits, fields, outputOf);
    if (verdicts === undefined) continue;
    const dependent = fields.find((_, i) => verdicts[i] !== 'same');
    if (dependent !== undefined) return dependent;
    for (const [path] of edits) varied.add(path);
  }
  // A few other values cannot clear an input that the schema drops. It would vanish silently, as a card number whose
  // last digits are kept.
  const output = outputOf([]) ?? NONE;
  const isCleared = ([path]: Edit): boolean => varied.has(path) && partAt(output, path) !== NONE;
  if (leaves.length > 0 && leaves.every(isCleared)) return undefined;
  // Some input is dropped, or has no other known value, like an enum. The remaining evidence is that a field follows no
  // value of its own.
  return suspects.find((path, i) => i >= MODIFY_PROBES_MAX || isOverwritten(given, path, outputOf));
}

/**
 * Like `fieldComputedFrom`, for fields that the schema has set to the current time. Such a field follows no value of
 * its own, so the only evidence is that it is another time for other values of the inputs.
 */
export function timeComputedFrom(
  given: Tree,
  inputs: Inputs,
  paths: readonly Path[],
  outputOf: OutputOf,
  isNow: (output: Tree, path: Path) => boolean,
): Path | undefined {
  if (paths.length === 0) return undefined;
  for (const edits of variantsOf(given, inputs).variants) {
    const output = outputOf(edits);
    const dependent = output && paths.find((path) => !isNow(output, path));
    if (dependent !== undefined) return dependent;
  }
  return undefined;
}

/** Returns the `leaves` of the added inputs, and the edits that give the inputs other values. */
function variantsOf(given: Tree, { added, changed }: Inputs): { leaves: Edit[]; variants: Edit[][] } {
  const leavesAt = (path: Path): Edit[] => [...leavesOf(partAt(given, path), path)];
  const leaves = added.flatMap(leavesAt);
  const others = changed.flatMap(leavesAt).filter(([path]) => !added.some((one) => isWithin(path, one)));
  const byInput = [...leaves, ...others]
    .slice(0, MODIFY_PROBES_MAX)
    .map(([path, value]) => otherValuesOf(value).map((other): Edit => [path, other]));
  // A product of two zeros changes only if both inputs do.
  const together = byInput.length > 1 ? [byInput.flatMap((edits) => edits.slice(0, 1))] : [];
  return { leaves, variants: [...byInput.flat().map((edit) => [edit]), ...together] };
}

/** Compares the fields in the outputs with and without the edits. Returns undefined if the schema refuses the edits. */
function verdictsWith(edits: readonly Edit[], paths: readonly Path[], outputOf: OutputOf): Verdict[] | undefined {
  const first = outputOf(edits);
  const fields = paths.map((path): Field => [path, path]);
  return first && compareRuns([() => outputOf(edits), () => outputOf([])], fields, [first]);
}

/** Returns the `paths` whose output may not stem from the value that `given` has there. */
function suspectsAmong(given: Tree, paths: readonly Path[], outputOf: OutputOf): Path[] {
  const isSuspect = (path: Path): boolean => {
    const without = outputOf([[path, undefined]]);
    if (without !== undefined) {
      if (partAt(without, path) === NONE) return false;
      return verdictsWith([[path, undefined]], [path], outputOf)?.[0] !== 'different';
    }
    // The schema requires the field, but may still overwrite it.
    const other = neighbourOf(partAt(given, path).value);
    return other !== undefined && verdictsWith([[path, other]], [path], outputOf)?.[0] === 'same';
  };
  // The elements of a list share their schema, so one of them is tested for all.
  const places = new Map<string, boolean>();
  return paths.filter((path) => {
    const place = JSON.stringify(path.map((step) => (typeof step === 'string' ? step : 0)));
    if (!places.has(place)) places.set(place, places.size >= MODIFY_PROBES_MAX || isSuspect(path));
    return places.get(place);
  });
}

/** True if the schema accepts other values in a field, and none of them changes its output. */
function isOverwritten(given: Tree, path: Path, outputOf: OutputOf): boolean {
  const verdicts = [MARK, ...otherValuesOf(partAt(given, path).value)].flatMap(
    (other) => verdictsWith([[path, other]], [path], outputOf) ?? [],
  );
  return verdicts.length > 0 && !verdicts.includes('different');
}

const isWithin = (inner: Path, outer: Path): boolean => outer.every((step, i) => step === inner[i]);

/**
 * Returns a neighbour, and for a number or a date also values that may cross the threshold of a comparison or a cap.
 * The numbers stay near the given one, because a schema may loop that many times.
 */
function otherValuesOf(value: unknown): unknown[] {
  const others = [neighbourOf(value)];
  if (typeof value === 'number') others.push(value - 1, 0, -value, 2 * value + 100);
  // eslint-disable-next-line no-restricted-globals -- these are fixed dates, and no clock is read
  if (isDate(value)) others.push(new Date(0), new Date(FAR_MS));
  return others.filter((other) => other !== undefined && other !== value);
}

/** Returns another value of the same type and form. It only serves to test a schema, and is never stored. */
function neighbourOf(value: unknown): unknown {
  if (typeof value === 'number') return value + 1;
  if (typeof value === 'bigint') return value + 1n;
  if (typeof value === 'boolean') return !value;
  // eslint-disable-next-line no-restricted-globals -- this copies a date, and reads no clock
  if (isDate(value)) return new Date(value.getTime() + 1);
  if (typeof value !== 'string') return undefined;
  const other = value.replace(/[\da-z]/i, (old) => {
    if (/\d/.test(old)) return old === '1' ? '2' : '1';
    return /a/i.test(old) ? 'b' : 'a';
  });
  return other === value ? `${value}a` : other;
}
