/**
 * Computes the row that `modify` stores if the schema would transform or drop stored content. The result of the
 * caller's function mixes new input with stored output, so the schema's output for it cannot simply be stored. This
 * file runs the schema on the variants of the row that row-merge.ts compares, and verifies the merge.
 */

import type { SchemaResult } from '../standard-schema.js';
import { lostField, MARK } from './loose-fields.js';
import { type Obstacle, RowMerge, type Versions } from './row-merge.js';
import { editsFrom, isSameAt, type SchemaRuns } from './schema-runs.js';
import { compareRuns, type Field, fieldComputedFrom, type Run, timeComputedFrom } from './stale-fields.js';
import { type Path, pathOf } from './validate.js';
import { copyOf, differencesOf, type Edit, type Forest, leavesOf, NONE, partAt, type Tree } from './value-tree.js';

/**
 * A union reports only its discriminator at first, so each level of nested unions takes one more run to report its
 * fields.
 */
const CHECK_ROUNDS = 8;

const USE_PUT = 'or replace the whole row with put';
const KEEP_OUTPUT = `Use a schema that leaves its own output unchanged, ${USE_PUT}`;

const OBSTACLES: Readonly<Record<Obstacle, readonly [message: string, hint: string]>> = {
  transformed: ['the schema would transform a stored value again', KEEP_OUTPUT],
  derived: [
    'the schema would transform a stored value again, and may compute another field from the result',
    KEEP_OUTPUT,
  ],
  stale: [
    'the schema may compute it from a field that modify has added or changed, but the stored value would stay',
    `Set the field to undefined, which discards its stored value and lets the schema compute a new one, ${USE_PUT}`,
  ],
  rearranged: [
    'the schema rearranges it, and would transform or drop some of its stored content',
    `Return the field in the order and form of the schema's output, ${USE_PUT}`,
  ],
  unknown: [
    'modify has changed it, but the schema does not know it',
    'Add the field to the schema, leave it unchanged, or set it to undefined to remove it',
  ],
  lost: [
    'the row would lose it, and the schema may not know it',
    'Set the field to undefined to remove it. To keep it, copy it with a spread; in a union, the new variant must accept it too',
  ],
  omitted: [
    'modify has left it out, and the schema may not know it',
    'Copy the stored fields with a spread, or set the field to undefined to remove it',
  ],
};

const STORED_ROW_HINT =
  'The schema refuses the stored row too. Let the function return a valid input for the field, or undefined to remove it. ' +
  'Otherwise change the schema, so that it accepts its own output and unknown fields';

/** The runs of the schema that have preceded a `Modification`, in this order. */
interface FirstRuns {
  /** The run on the result of the caller's function. */
  readonly output: SchemaResult;
  /** The run on the stored row, or undefined if it has thrown. */
  readonly baseline: SchemaResult | undefined;
}

/** One attempt of `modify` on a handle with a schema. */
export class Modification {
  readonly #runs: SchemaRuns;
  readonly #forest: Forest;

  constructor(runs: SchemaRuns) {
    this.#runs = runs;
    this.#forest = runs.forest;
  }

  /**
   * Returns the row to store. `before` is a copy of the stored row that the function has not seen. @throws NokvError
   * NOKV_INVALID
   */
  rowOf(before: unknown, after: unknown, first: FirstRuns): unknown {
    const [stored, given] = [this.#forest.treeOf(before), this.#forest.treeOf(after)];
    const result = this.#runs.run(given, first.output);
    // `#verify` tells a tick of the clock from a dependency only if the runs alternate: the given row, the stored row,
    // the given row. A conversion has run the schema on the given row again, so the run on the stored row must then be
    // repeated.
    const old = this.#runs.probe(stored, undefined, result === first.output ? first.baseline : undefined);
    if (result.issues) throw this.#runs.error(result.issues, old?.issues ? STORED_ROW_HINT : undefined);
    const { input, baseline } = this.#runs.baselineOf(stored, given, old);
    let row = result.value;
    if (baseline?.id !== stored.id) {
      const versions = { origin: [], stored, baseline, given, output: this.#runs.asStored(row) };
      const merge = this.#merge(versions);
      this.#verify(merge, versions, input);
      row = merge.value;
    }
    const treeOf = (value: unknown): Tree => this.#forest.treeOf(value);
    const lost = lostField(stored, given, treeOf(row), (edits) =>
      this.#runs.probe(treeOf(copyOf(input, edits)), treeOf),
    );
    if (lost !== undefined) throw this.#refusal('lost', lost);
    return row;
  }

  #merge(versions: Versions): RowMerge {
    return new RowMerge(versions, (obstacle, path) => this.#refusal(obstacle, path));
  }

  /** Refuses a merge with a field whose right value is not known. `input` is the row from which the baseline stems. */
  #verify(merge: RowMerge, versions: Versions, input: Tree): void {
    const { baseline, given, output } = versions;
    const outdated = this.#computedFromNewInput(merge, versions, input);
    if (outdated !== undefined) throw this.#refusal('stale', outdated);
    const tainted = [...this.#taintedFields(merge, given, output), ...this.#misledFields(merge, versions, input)];
    if (merge.disputed.length + tainted.length === 0) return;
    // A salt or a timestamp differs between any two runs, which says nothing about its inputs. This run must follow the
    // others, so that it sees every tick of the clock that the others have seen.
    const repeated = this.#runs.outputOf(given, []) ?? output;
    const isRepeatable = (path: Path): boolean => isSameAt(output, repeated, path);
    const disputed = merge.disputed.map(([path]) => path).find(isRepeatable);
    if (disputed !== undefined) throw this.#refusal(baseline ? 'stale' : 'transformed', disputed);
    const derived = tainted.find(isRepeatable);
    if (derived !== undefined) throw this.#refusal('derived', derived);
    if (baseline === undefined) return;
    // Only further runs show whether a field that has differed so far depends on the change too.
    const runs: [Run, Run] = [() => this.#runs.outputOf(given, []), () => this.#runs.outputOf(input, [])];
    const verdicts = compareRuns(runs, merge.disputed, [output, baseline, repeated]);
    const stale = merge.disputed.find((_, i) => verdicts[i] === 'different');
    if (stale !== undefined) throw this.#refusal('stale', stale[0]);
  }

  /**
   * Returns a computed field that would stay although the function has added an input that the schema requires, or
   * consumes. The stored row does not show from which value of that input its fields were computed, so runs that agree
   * do not prove that they are current.
   */
  #computedFromNewInput(merge: RowMerge, versions: Versions, input: Tree): Path | undefined {
    const { stored, baseline, given, output } = versions;
    const staying: Field[] = [
      ...merge.kept.map((path): Field => [path, path]),
      ...merge.disputed,
      // A field that looks unknown may be an outdated part of a computed object.
      ...merge.unknown.filter(({ length }) => length > 1).map((path): Field => [path.slice(0, -1), path.slice(0, -1)]),
    ];
    if (staying.length === 0) return undefined;
    if (input.id === stored.id && !this.#runs.checksAny(given, merge.dropped)) return undefined;
    const required = [...differencesOf(stored, input)];
    const inputs = {
      added: [...required, ...merge.dropped],
      changed: [...differencesOf(stored, given)],
    };
    // The baseline has the required inputs too. If the schema drops one of them, nothing shows that a time is now
    // without it.
    const isConsumed = required.some((path) => partAt(output, path) === NONE);
    const isKept = new Set(merge.kept);
    const [times, others]: [Path[], Path[]] = [[], []];
    for (const [path, origin] of staying) {
      const isTime =
        this.#runs.isNow(output, path) && (!baseline || isKept.has(path) || this.#runs.isNow(baseline, origin));
      (isTime && !isConsumed ? times : others).push(path);
    }
    const outputOf = (edits: readonly Edit[]): Tree | undefined => this.#runs.outputOf(given, edits);
    return (
      fieldComputedFrom(given, inputs, others, outputOf) ??
      timeComputedFrom(given, inputs, times, outputOf, (row, path) => this.#runs.isNow(row, path))
    );
  }

  /**
   * The merge discards the second transform of a field, but the schema may have computed other fields from it, or
   * renamed it. Such fields change when the schema runs once more, on its own output for the fields that the function
   * has not changed.
   */
  #taintedFields(merge: RowMerge, given: Tree, output: Tree): readonly Path[] {
    const { kept, unknown, added, derived, transformed } = merge;
    const computed = [...derived, ...added, ...transformed];
    const mayBeRenamed = unknown.length > 0 && added.length > 0;
    if (computed.length === 0 || (kept.length === 0 && !mayBeRenamed)) return [];
    const again = this.#runs.outputOf(given, editsFrom(output, [...kept, ...unknown, ...added]));
    if (again === undefined) return computed;
    // A derived field can hide its dependency, as a comparison does. Beside one, no kept field may drift either.
    const steady = derived.length > 0 ? [...computed, ...kept] : computed;
    return steady.filter((path) => !isSameAt(output, again, path));
  }

  /**
   * A comparison, a cap or a refinement can give the same wrong answer for a value that is transformed twice or three
   * times. So the merge is repeated with the original inputs of the kept fields, for which such a rule sees the stored
   * values. Both merges must agree.
   */
  #misledFields(merge: RowMerge, versions: Versions, input: Tree): readonly Path[] {
    const { stored, baseline, given } = versions;
    const { drifting, edits } = this.#runs.undo(given, versions.output, merge.kept);
    // The baseline has also transformed the old values of the changed fields again, so a field may be kept because of
    // one of them.
    const mayBeKeptWrongly = merge.kept.length > 0 && merge.transformed.length > 0;
    if ((drifting.length === 0 && !mayBeKeptWrongly) || baseline === undefined) return [];
    const output = edits.length === 0 ? versions.output : this.#runs.outputOf(given, edits);
    if (output === undefined) return edits.map(([path]) => path);
    // Beside a value whose input is not known, such as a hash, no computed field can be trusted.
    const opaque = drifting.filter((path) => !isSameAt(given, output, path));
    const doubts = opaque.length > 0 && this.#computesField(given, versions.output) ? opaque : [];
    if (edits.length === 0 && !mayBeKeptWrongly) return doubts;
    const undone = this.#runs.undo(input, baseline, [...differencesOf(input, baseline)]);
    if (edits.length + undone.edits.length === 0) return doubts;
    const original = this.#runs.outputOf(input, undone.edits) ?? baseline;
    const second = this.#merge({ origin: [], stored, baseline: original, given, output });
    // The second transform can also hide that a field would stay against an added input.
    const restored = this.#forest.treeOf(copyOf(given, edits));
    const outdated = this.#computedFromNewInput(second, { ...versions, given: restored }, input);
    if (outdated !== undefined) throw this.#refusal('stale', outdated);
    const [a, b] = [this.#forest.treeOf(merge.value), this.#forest.treeOf(second.value)];
    return [...differencesOf(a, b), ...doubts];
  }

  /**
   * True if the schema neither checks nor copies some field, and yet outputs it. It marks every field that accepts a
   * mark.
   */
  #computesField(given: Tree, output: Tree): boolean {
    let paths = Array.from(leavesOf(given), ([path]) => path).filter((path) => partAt(output, path) !== NONE);
    for (let round = 0; round < CHECK_ROUNDS && paths.length > 0; round++) {
      const marked = this.#forest.treeOf(
        copyOf(
          given,
          paths.map((path) => [path, MARK]),
        ),
      );
      const result = this.#runs.probe(marked, (value) => this.#forest.treeOf(value));
      if (result === undefined) return false;
      if (!result.issues) return paths.some((path) => isSameAt(output, result.value, path));
      const refused = new Set(result.issues.map((issue) => partAt(marked, pathOf(issue))));
      if (refused.has(marked)) return false;
      paths = paths.filter((path) => !path.some((_, i) => refused.has(partAt(marked, path.slice(0, i + 1)))));
    }
    return false;
  }

  #refusal(obstacle: Obstacle, path: Path): Error {
    const [message, hint] = OBSTACLES[obstacle];
    return this.#runs.refusal(path, message, hint);
  }
}
