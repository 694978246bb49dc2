/**
 * Finds a computed field that `modify` would keep although its input has changed. A Standard Schema can only be run, so the evidence comes
 * from runs on two rows that differ in one respect. A salt or a timestamp differs between any two runs, so one pair of runs proves nothing.
 */
import { isDate } from 'node:util/types';
import { MODIFY_PROBES_MAX } from '../../base/limits.js';
import type { Path } from './validate.js';
import { type Edit, NONE, partAt, type Tree } from './value-tree.js';

/** Runs the schema on one row. Returns undefined if the schema refuses the row. */
export type Run = () => Tree | undefined;

/** The paths of one field in the outputs for two rows. They differ if the field lies in an element that has moved. */
export type Field = readonly [inFirst: Path, inSecond: Path];

/** Says whether the schema gives a field the same value for two rows. */
type Verdict = 'same' | 'different' | 'unknown';

/** So many consecutive runs prove a difference. With fewer, a random field with few values would often pass by chance. */
const PROOF_RUNS = 5;
/** A field that has not repeated a value after so many runs is taken to differ on every run. A password hash makes each run expensive. */
const VARYING_RUNS = 7;
/** A field that is computed from the clock needs further runs only until PROOF_RUNS of them fit between two ticks. */
const RUNS_MAX = 32;

/**
 * Runs the schema on two rows in turn, and returns a verdict for each field. `outputs` has the earlier runs of that sequence, which
 * begins with the first row.
 */
export function compareRuns(
  runs: readonly [Run, Run],
  fields: readonly Field[],
  outputs: Tree[],
): Verdict[] {
  return fields.map((paths) => {
    const values: number[] = [];
    let hasRepeated = false;
    for (let i = 0; i < (hasRepeated ? RUNS_MAX : VARYING_RUNS); i++) {
      const side = i % 2 === 0 ? 0 : 1;
      const { id } = partAt((outputs[i] ??= runs[side]() ?? NONE), paths[side]);
      values.push(id);
      if (id === values[i - 1]) return 'same';
      hasRepeated ||= id === values[i - 2];
      // One row has given the same value three times, and the other row another value in between. No tick of a clock explains that.
      if (id === values[i - 2] && id === values[i + 1 - PROOF_RUNS]) return 'different';
    }
    return 'unknown';
  });
}

/**
 * Returns the first of `paths` that the schema computes, which means that its output does not stem from the value that `given` has there.
 * `outputOf` runs the schema on the edited `given`.
 */
export function computedField(
  given: Tree,
  paths: readonly Path[],
  outputOf: (edits: readonly Edit[]) => Tree | undefined,
): Path | undefined {
  /** Returns undefined if the schema refuses the other value. */
  const verdictWith = (path: Path, other: unknown): Verdict | undefined => {
    const edited: Run = () => outputOf([[path, other]]);
    const first = edited();
    if (first === undefined) return undefined;
    if (partAt(first, path) === NONE) return 'different';
    return compareRuns([edited, () => outputOf([])], [[path, path]], [first])[0];
  };
  const isComputed = (path: Path): boolean => {
    const without = verdictWith(path, undefined);
    if (without !== undefined) return without !== 'different';
    // The schema requires the field, but may still overwrite it.
    const other = neighbourOf(partAt(given, path).value);
    return other !== undefined && verdictWith(path, other) === 'same';
  };
  // The elements of a list share their schema, so one of them is tested for all.
  const placeOf = (path: Path): string =>
    JSON.stringify(path.map((step) => (typeof step === 'string' ? step : 0)));
  const places = new Map(paths.toReversed().map((path) => [placeOf(path), path]));
  return [...places.values()]
    .reverse()
    .find((path, i) => i >= MODIFY_PROBES_MAX || isComputed(path));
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
