/** Runs a schema on the variants of one row. `modify` and upgrades learn from these runs what the schema does. */

import type { CollectionKeys } from '../collection-keys.js';
import type { SchemaIssue, SchemaResult, StandardSchema } from '../standard-schema.js';
import { encodedRow } from './encoded-row.js';
import { withInputForms } from './input-forms.js';
import { MARK } from './loose-fields.js';
import { originalInput } from './original-input.js';
import { isTimeWithin } from './timestamps.js';
import { invalidRow, type Path, pathOf, validate } from './validate.js';
import { copyOf, type Edit, Forest, NONE, partAt, type Tree } from './value-tree.js';

export class SchemaRuns {
  readonly #keys: CollectionKeys;
  readonly #schema: StandardSchema;
  readonly #key: unknown;
  readonly #startMs: number;
  readonly forest = new Forest();

  /** `startMs` is the wall time before the first run of the schema. */
  constructor(keys: CollectionKeys, schema: StandardSchema, key: unknown, startMs: number) {
    this.#startMs = startMs;
    this.#keys = keys;
    this.#schema = schema;
    this.#key = key;
  }

  /**
   * If the stored row lacks required fields that the function has added, the schema's `input` is the row with those
   * fields.
   */
  baselineOf(
    stored: Tree,
    given: Tree,
    result: SchemaResult<Tree> | undefined,
  ): { input: Tree; baseline: Tree | undefined } {
    if (!result?.issues) return { input: stored, baseline: result?.value };
    const missing = result.issues.map(pathOf).filter((path) => partAt(stored, path) === NONE);
    const input = this.forest.treeOf(copyOf(stored, editsFrom(given, missing)));
    return { input, baseline: this.outputOf(input, []) };
  }

  /** True if the field holds a time that the clock has shown during this attempt. */
  isNow(row: Tree, path: Path): boolean {
    return isTimeWithin(partAt(row, path).value, this.#startMs, this.#keys.host.env.clock.nowMs());
  }

  /** True if the schema checks one of these fields. It strips an unknown field whatever its value is. */
  checksAny(given: Tree, paths: readonly Path[]): boolean {
    const marks = paths.map((path): Edit => [path, MARK]);
    return marks.length > 0 && this.outputOf(given, marks) === undefined;
  }

  /**
   * Returns the `paths` that each run changes further, and edits that undo their transforms. `output` is the output for
   * `row`.
   */
  undo(row: Tree, output: Tree, paths: readonly Path[]): { drifting: Path[]; edits: Edit[] } {
    const again = paths.length === 0 ? NONE : (this.outputOf(row, editsFrom(output, paths)) ?? NONE);
    const drifting = paths.filter((path) => !isSameAt(output, again, path));
    const edits = drifting.flatMap((path): Edit[] => {
      const [stored, second, third] = [row, output, again].map((tree) => partAt(tree, path).value);
      const value = originalInput(stored, second, third);
      return value === undefined ? [] : [[path, value]];
    });
    return { drifting, edits };
  }

  /** Returns the schema's output for the edited row, or undefined if the schema refuses that. */
  outputOf(row: Tree, edits: readonly Edit[]): Tree | undefined {
    const result = this.probe(this.forest.treeOf(copyOf(row, edits)));
    return result?.issues ? undefined : result?.value;
  }

  /**
   * Runs the schema on a row that the caller has not asked to store, so an exception only means that there is no
   * result.
   */
  probe(
    row: Tree,
    treeOf = (value: unknown): Tree => this.asStored(value),
    first?: SchemaResult,
  ): SchemaResult<Tree> | undefined {
    try {
      const result = this.run(row, first);
      return result.issues ? result : { value: treeOf(result.value) };
    } catch {
      return undefined;
    }
  }

  /**
   * Runs the schema on a copy of the row, unless `first` is that run. If the schema refuses the row, this tries its
   * other forms.
   */
  run(row: Tree, first = validate(this.#schema, copyOf(row))): SchemaResult {
    const isJson = this.#keys.encodings.valueEncoding === 'json';
    return withInputForms(row, first, isJson, (edits) => validate(this.#schema, copyOf(row, edits)));
  }

  /** Returns the value as a read would decode it. */
  asStored(value: unknown): Tree {
    const { format } = this.#keys;
    const bytes = encodedRow(this.#keys, this.#key, value);
    return this.forest.treeOf(format.valueFrom(bytes, this.#key));
  }

  /** Returns the error for a field that cannot be stored. */
  refusal(path: Path, message: string, hint: string): Error {
    return this.error([{ message, path: path.map((key) => ({ key: key as PropertyKey })) }], hint);
  }

  error(issues: readonly SchemaIssue[], hint?: string): Error {
    return invalidRow(this.#keys, this.#key, issues, hint);
  }
}

export const isSameAt = (a: Tree, b: Tree, path: Path): boolean => partAt(a, path).id === partAt(b, path).id;

export const editsFrom = (source: Tree, paths: readonly Path[]): Edit[] =>
  paths.map((path) => [path, partAt(source, path).value]);
