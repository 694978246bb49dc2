/**
 * The rules by which an import refuses a row that would damage its collection (docs/guides/import-export.md). Each row
 * is compared with the stored row of its key, with the indexes, and with the shape of all stored rows.
 *
 * A rule that depends on the absence of a field or a type returns UNSURE until the shape is complete. The row is then
 * judged again with more of the shape, so no refusal rests on a sample. A sample is enough to accept a new name in a
 * map.
 */

import { hasCode, NokvError } from '../../base/errors.js';
import { closestName } from '../../base/text/closest-name.js';
import { decodeUtf8 } from '../../library/encoding/utf8.js';
import type { IndexInfo } from '../../library/indexes/types.js';
import { listedNames } from '../csv/column-names.js';
import type { RowCodec, ViewFlags } from '../decoded-rows/app-view.js';
import { typeAdvice } from '../decoded-rows/column-types.js';
import { droppedPaths, isBlank, isPath, MERGE_DEPTH_MAX } from '../decoded-rows/field-paths.js';
import { isPlainObject } from '../decoded-rows/row-fields.js';
import { Shape, type StoredShape, typeOf } from '../decoded-rows/stored-shape.js';
import { formatTaggedJson } from '../decoded-rows/tagged-json.js';
import type { Allowance } from '../json-lines/import-format.js';
import { fieldBytes, shown } from '../json-lines/row-line.js';
import type { FieldChange, RowMerger } from '../merge/row-merger.js';
import type { FoundRow, RowStore } from '../row-store/row-store.js';
import { BAD_LINE_FIX, type CheckedRow, type LineRefusal, type Objection } from './import-check.js';
import { shownKey } from './import-input.js';
import type { SeenKeys } from './seen-keys.js';

/** The most keys that one read looks up, and the size of values at which the reads stop growing. */
const READ_KEYS_MAX = 512;
const READ_BYTES = 4 * 1024 * 1024;
const FOLDED_NAMES_MAX = 1000;
/** The number of stored objects that is enough to recognize a map. */
const MAP_SAMPLE_OBJECTS = 1000;
const UNSURE = 'unsure';
const OR_MISMATCHES = 'or give --allow mismatches to store the rows as they are';

type Verdict = Objection | typeof UNSURE | undefined;
/** A value that a line writes. The whole value has an empty path. */
type Change = Pick<FieldChange, 'path' | 'column' | 'before' | 'after'>;

export interface RowRules {
  readonly flags: ViewFlags;
  readonly codec: RowCodec;
  readonly indexes: readonly IndexInfo[];
  readonly allowed: readonly Allowance[];
  /** Undefined unless the import is a merge. */
  readonly merger: RowMerger | undefined;
  readonly isDeep: boolean;
  readonly isUpdateOnly: boolean;
  readonly isReplacing: boolean;
  readonly isSkippingBad: boolean;
  /** The columns of a CSV file that become fields. */
  readonly header: readonly string[];
  readonly keyFields: readonly string[];
  /** The columns that have taken their type from the stored rows. */
  readonly inferred: ReadonlySet<string>;
}

export class RowCheck {
  readonly #store: RowStore;
  readonly #shape: StoredShape;
  readonly #rules: RowRules;
  readonly #indexed: readonly { readonly index: IndexInfo; readonly field: string; readonly path: string[] }[];
  /** The rows of a file repeat their names, so the latest results of `#folded` are kept. */
  readonly #foldedNames = new Map<string, string>();
  #isHeaderChecked = false;

  /** `shape` has read its first rows. */
  constructor(store: RowStore, shape: StoredShape, rules: RowRules) {
    this.#store = store;
    this.#shape = shape;
    this.#rules = rules;
    this.#indexed = rules.indexes.flatMap((index) =>
      index.fields.map((field) => ({ index, field, path: field.split('.') })),
    );
  }

  /**
   * Implements `RowJudge`. Only the first pass over a source compares the case of keys, because a later one would meet
   * the rows of the source itself. @throws (rejects) the errors of the store's reads
   */
  async judge(rows: readonly CheckedRow[], seen: SeenKeys, isFirstPass: boolean): Promise<LineRefusal | undefined> {
    const { isUpdateOnly, isReplacing } = this.#rules;
    const comparesCase = isFirstPass && this.#shape.hasRows && !isUpdateOnly && !this.#allows('mismatches');
    // Values may be large, so the first reads are small.
    for (let [from, count] = [0, 1]; from < rows.length;) {
      const some = rows.slice(from, (from += count));
      const stored = await this.#read(some.map(({ key }) => key));
      if (stored === undefined && !isReplacing) return { line: some[0]?.line ?? 0, ...UNREADABLE };
      const twin = stored && comparesCase ? await this.#firstTwin(some, stored, seen) : undefined;
      const expiring = stored && this.#firstLostExpiry(some, stored);
      for (const [i, row] of some.entries()) {
        if (row.line === twin?.line) return twin;
        let verdict: Verdict;
        while ((verdict = this.#judgeRow(row, stored?.[i]?.value)) === UNSURE) await this.#shape.readMore();
        if (verdict !== undefined) return { line: row.line, ...verdict };
        if (row.line === expiring?.line) return expiring;
      }
      const bytes = (stored ?? []).reduce((sum, row) => sum + (row?.value.length ?? 0), 0);
      count = bytes < READ_BYTES ? Math.min(2 * count, READ_KEYS_MAX) : Math.ceil(count / 2);
    }
    return undefined;
  }

  /** Resolves to undefined if the role may not read the rows. */
  async #read(keys: readonly Uint8Array[]): Promise<(FoundRow | undefined)[] | undefined> {
    try {
      return await this.#store.notes?.rowsOf(keys, this.#rules.flags['column-family'] ?? 'default');
    } catch (error) {
      if (hasCode(error, 'NOKV_DENIED')) return undefined;
      throw error;
    }
  }

  #allows(allowance: Allowance): boolean {
    return this.#rules.allowed.includes(allowance);
  }

  /** True if the names differ at most in case and separators, as "Created At" and createdAt do. */
  #isSpelling(given: string, wanted: string | undefined): boolean {
    return given === wanted || (wanted !== undefined && this.#folded(given) === this.#folded(wanted));
  }

  #folded(name: string): string {
    const known = this.#foldedNames;
    let folded = known.get(name);
    if (folded !== undefined) return folded;
    folded = name
      .normalize()
      .toLowerCase()
      .replaceAll(/(?<!^)[\s_-]/g, '');
    if (known.size >= FOLDED_NAMES_MAX) known.clear();
    known.set(name, folded);
    return folded;
  }

  /** Returns the verdict that follows if no stored row has what the shape lacks so far. */
  #ifAbsent(verdict: () => Objection | undefined): Verdict {
    return this.#shape.isComplete ? verdict() : UNSURE;
  }

  #judgeRow({ key, value }: CheckedRow, stored: Uint8Array | undefined): Verdict {
    const { merger, isUpdateOnly, codec } = this.#rules;
    if (!this.#isHeaderChecked) {
      const verdict = this.#judgeHeader();
      if (verdict !== undefined) return verdict;
      this.#isHeaderChecked = true;
    }
    if (stored === undefined) {
      if (isUpdateOnly) return undefined;
      if (merger !== undefined && !this.#allows('new-rows')) {
        return {
          problem: `no stored row has the key ${shownKey(codec, key)}`,
          fix: 'Give --allow new-rows to create such rows, or --update-only to leave out their lines',
        };
      }
      if (merger === undefined && !this.#shape.hasRows && this.#indexed.length === 0) return undefined;
    }
    const ofKey = stored === undefined ? this.#judgeKey(key) : undefined;
    if (merger === undefined) return ofKey ?? this.#judgeReplacement(stored, fieldBytes(value));
    return ofKey ?? this.#judgeMerge(merger, stored, fieldBytes(value));
  }

  /** A column counts even if its cells are empty. */
  #judgeHeader(): Verdict {
    const { header, keyFields, merger, isDeep } = this.#rules;
    const { value: shape, hasRows } = this.#shape;
    const pathOf = (name: string): string[] => (isDeep ? shape.pathOf(name) : [name]);
    const unknown = header.filter((name) => !keyFields.includes(name) && shape.at(pathOf(name)) === undefined);
    const [first] = unknown;
    if (first === undefined || this.#allows('new-fields')) return undefined;
    if (merger !== undefined) return this.#ifAbsent(() => this.#unknownField(pathOf(first)));
    // The new column may be meant for an indexed field, under a name that no rule of spelling recognizes.
    const isGiven = (top = ''): boolean =>
      header.some((name) => this.#folded(name.split('.')[0] ?? '') === this.#folded(top));
    const missed = this.#indexed.find(({ path }) => !isGiven(path[0]));
    if (missed === undefined || !hasRows || this.#allows('mismatches')) return undefined;
    const isAbsent = !unknown.some((name) => shape.mayHaveDropped(pathOf(name)));
    return this.#ifAbsent(() => ({
      problem:
        `the file lacks ${shown(missed.field)}, which the index "${missed.index.name}" needs, ` +
        `and has ${listedNames(unknown)}, which ${isAbsent ? 'no stored row has' : 'the stored rows may lack'}`,
      fix: 'Correct the header, or give --allow new-fields',
    }));
  }

  #unknownField(path: readonly string[]): Objection {
    if (this.#shape.value.mayHaveDropped(path)) {
      return {
        problem:
          `the import cannot tell whether a stored row has the field ${shown(path.join('.'))}, ` +
          'because the rows have too many names, or names that are too long',
        fix: 'Check the name, and give --allow new-fields to write the field',
      };
    }
    const parent = path.slice(0, -1);
    const closest = closestName(path.at(-1) ?? '', [...(this.#shape.value.at(parent)?.fields?.keys() ?? [])]);
    const guess = closest === undefined ? '' : `Did you mean ${shown([...parent, closest].join('.'))}? `;
    return {
      problem: `no stored row has the field ${shown(path.join('.'))}`,
      fix: `${guess}Correct the name, or give --allow new-fields to add the field`,
    };
  }

  #judgeReplacement(stored: Uint8Array | undefined, given: Uint8Array): Verdict {
    const { isReplacing, flags, header } = this.#rules;
    const [before, after] = [stored && this.#shape.valueOf(stored), this.#shape.valueOf(given)];
    const columns = isPlainObject(after) ? Object.keys(after) : [];
    const changes = columns.map((column): Change => {
      const path = [column];
      return { path, column, before: valueAt(before, path), after: valueAt(after, path) };
    });
    const verdict = this.#judgeFields(changes);
    if (verdict !== undefined || isReplacing) return verdict;
    const erased = droppedPaths([], before, isPlainObject(after) ? after : {});
    if (erased.length === 0) return this.#judgeEmptyCells(changes);
    const merge =
      flags.collection === undefined ? `Add the ${header.length > 0 ? 'columns' : 'fields'}` : 'Give --merge';
    return {
      problem: `it would erase the stored ${erased.length > 1 ? 'fields' : 'field'} ${listedNames(erased)}`,
      fix: `${merge} to keep the stored fields, or give --replace to replace whole rows`,
    };
  }

  /** An empty cell may mean "unknown" or "unchanged", whereas a line of JSON states its null. */
  #judgeEmptyCells(changes: readonly Change[]): Verdict {
    const { flags, header } = this.#rules;
    if (header.length === 0 || this.#allows('blanks')) return undefined;
    const blanked = changes.find(({ before, after }) => isBlank(after) && !isBlank(before));
    if (blanked === undefined) return undefined;
    const keep = flags.collection === undefined ? 'Fill in the cells' : 'Give --merge and --omit-empty';
    return {
      problem: `it would blank the stored value of ${shown(blanked.path.join('.'))}`,
      fix: `${keep} to keep such values, or give --replace to replace whole rows`,
    };
  }

  #judgeMerge(merger: RowMerger, stored: Uint8Array | undefined, given: Uint8Array): Verdict {
    const { keyFields, header, isDeep, isSkippingBad } = this.#rules;
    const merged = merger.merge(stored, given);
    if (merged instanceof NokvError) {
      // The merger asks the shape whether an absent field is a list.
      if ('list' in merged.details && !this.#shape.isComplete) return UNSURE;
      return isSkippingBad ? undefined : { problem: merged.message.replace(/^Cannot/, 'cannot'), fix: BAD_LINE_FIX };
    }
    for (const { path, column, isNew, before, after } of merged.changes) {
      const isUnknown = isNew && column !== undefined && this.#shape.value.at(path) === undefined;
      if (isUnknown && !keyFields.includes(column) && !this.#allows('new-fields')) {
        return this.#ifAbsent(() => this.#unknownField(path));
      }
      const isEmptied = isBlank(after) ? !isBlank(before) : isDeep && droppedPaths(path, before, {}).length > 0;
      if (isEmptied && !this.#allows('blanks')) {
        const keep = header.length > 0 && isBlank(after) ? 'Give --omit-empty' : 'Leave the field out of the line';
        return {
          problem: `it would ${isBlank(after) ? 'blank the stored value' : 'erase the fields'} of ${shown(path.join('.'))}`,
          fix: `${keep} to keep such values, or give --allow blanks to overwrite them`,
        };
      }
    }
    let verdict = this.#judgeFields(merged.changes);
    for (const change of merged.changes) verdict ??= this.#judgeMerged(change);
    return verdict;
  }

  /** Compares the JSON that a merge writes with the stored rows, like the names and the types of columns. */
  #judgeMerged({ path, column, isNew, isSame, before, after }: FieldChange): Verdict {
    if (isSame) return undefined;
    const { value: root } = this.#shape;
    const parent = root.at(path.slice(0, -1));
    if (isNew && path.length > 1 && isNewInMap(parent, path.at(-1) ?? '')) return undefined;
    const ofName = isNew && column === undefined ? this.#judgeName(parent, path) : undefined;
    // A cell has the type of its column, and --allow blanks decides whether a single value may replace an object.
    const isCell = column !== undefined && this.#rules.header.length > 0;
    const isTypeDecided = isCell || typeOf(before) === typeOf(after) || droppedPaths(path, before, {}).length > 0;
    return ofName ?? this.#judgeValue(this.#shapeAt(path, before), path, after, isTypeDecided);
  }

  /** Returns the shape of a place. If a limit has dropped it, the value `before` of the stored row stands in. */
  #shapeAt(path: readonly string[], before: unknown): Shape | undefined {
    const [{ value: root }, type] = [this.#shape, typeOf(before)];
    if (type === undefined || !root.mayHaveDropped(path)) return root.at(path);
    const shape = new Shape();
    shape.types.add(type);
    return shape;
  }

  /** Compares the type of a value, and the names and types within it, with the `shape` of its place. */
  #judgeValue(shape: Shape | undefined, path: readonly string[], value: unknown, isTypeDecided = false): Verdict {
    if (isBlank(value) || path.length >= MERGE_DEPTH_MAX) return undefined;
    const judgesType = !isTypeDecided && !this.#allows('mismatches');
    let verdict = judgesType ? this.#judgeTypes(shape, [value], `in ${shown(path.join('.'))}`, undefined) : undefined;
    const isList = Array.isArray(value);
    for (const [name, one] of isList || isPlainObject(value) ? Object.entries(value) : []) {
      if (!isList && isNewInMap(shape, name)) continue;
      const inner = [...path, name];
      if (!isList) verdict ??= this.#judgeName(shape, inner);
      verdict ??= this.#judgeValue(isList ? shape?.element : shape?.fields?.get(name), inner, one);
    }
    return verdict;
  }

  /** Refuses a nested field that no stored row has, unless its `parent` is used as a map or is new itself. */
  #judgeName(parent: Shape | undefined, path: readonly string[]): Verdict {
    if (this.#allows('new-fields') || parent?.fields?.has(path.at(-1) ?? '') === true) return undefined;
    return this.#ifAbsent(() => (parent === undefined || parent.isMap ? undefined : this.#unknownField(path)));
  }

  #judgeFields(changes: readonly Change[]): Verdict {
    if (this.#allows('mismatches')) return undefined;
    for (const change of changes) {
      const verdict = this.#judgeColumn(change) ?? this.#judgeIndexed(change, changes);
      if (verdict !== undefined) return verdict;
    }
    return undefined;
  }

  #judgeColumn({ path, column, before, after }: Change): Verdict {
    if (column === undefined) return undefined;
    const { value: shape } = this.#shape;
    if (!this.#rules.isDeep && isPath(column) && shape.at(path) === undefined) {
      const nested = shape.pathOf(column);
      const isIndexed = this.#indexed.some(({ field }) => this.#folded(field) === this.#folded(column));
      if (!isIndexed && !this.#shape.isComplete) return UNSURE;
      if (isIndexed || shape.at(nested) !== undefined) {
        return {
          problem: `${shown(column)} would become a top-level field with dots in its name, but the collection nests it`,
          fix: `${this.#rules.merger ? 'Omit --no-deep' : 'Give --merge'} to read the name as a path, ${OR_MISMATCHES}`,
        };
      }
    }
    const type = typeOf(after);
    if (!this.#rules.inferred.has(column) || type === undefined) return undefined;
    const types = shape.at(path)?.types;
    const [wanted] = typeOf(before) !== undefined ? [typeOf(before)] : types?.has(type) === false ? types : [];
    if (wanted === undefined || wanted === type) return undefined;
    return {
      problem: `the column ${shown(column)} has ${type}, but a stored row has ${wanted}`,
      fix: `${typeAdvice(wanted, column)}, or the type that you mean`,
    };
  }

  /** Follows each indexed path that begins like the change, and compares the names and types on the way. */
  #judgeIndexed(change: Change, changes: readonly Change[]): Verdict {
    const column = this.#rules.header.length > 0 ? change.column : undefined;
    for (const { index, field, path } of this.#indexed) {
      const start = path.slice(0, change.path.length);
      if (!change.path.every((part, i) => this.#isSpelling(part, start[i]))) continue;
      const misspelt = (given: readonly string[]): Objection => ({
        problem: `it has ${shown(given.join('.'))}, but the index "${index.name}" reads ${shown(field)}`,
        fix: `Correct the name, ${OR_MISMATCHES}`,
      });
      if (!isSamePath(change.path, start)) {
        if (changes.some((other) => isSamePath(other.path, start))) continue;
        return misspelt(change.path);
      }
      let value = change.after;
      for (let depth = start.length; ; depth++) {
        const here = path.slice(0, depth);
        const isEach = depth === path.length && index.each === field && Array.isArray(value);
        const place = `in ${shown(here.join('.'))}, which the index "${index.name}" reads`;
        const verdict = isEach
          ? this.#judgeTypes(this.#shape.value.at([...here, '0']), value as unknown[], place, undefined)
          : this.#judgeTypes(this.#shape.value.at(here), [value], place, depth === start.length ? column : undefined);
        if (verdict !== undefined) return verdict;
        const part = path[depth];
        if (part === undefined || typeof value !== 'object' || value === null) break;
        const other = Object.hasOwn(value, part)
          ? undefined
          : Object.keys(value).find((one) => this.#isSpelling(one, part));
        if (other !== undefined) return misspelt([...here, other]);
        value = valueAt(value, [part]);
      }
    }
    return undefined;
  }

  /** Accepts each type that some stored row has there, and any type if no stored row has a value there. */
  #judgeTypes(
    shape: Shape | undefined,
    values: readonly unknown[],
    place: string,
    column: string | undefined,
  ): Verdict {
    const type = values.map(typeOf).find((one) => one !== undefined && shape?.types.has(one) !== true);
    if (type === undefined) return undefined;
    return this.#ifAbsent(() => {
      const [wanted] = shape?.types ?? [];
      if (wanted === undefined) return undefined;
      return {
        problem: `${place}, the file has ${type}, but the stored rows have ${wanted}`,
        fix: `${typeAdvice(wanted, column)}, ${OR_MISMATCHES}`,
      };
    });
  }

  #judgeKey(stored: Uint8Array): Verdict {
    if (this.#allows('mismatches')) return undefined;
    const { header, keyFields } = this.#rules;
    const [key, shape] = [this.#shape.keyOf(stored), this.#shape.key];
    const columns = header.length > 0 ? keyFields : [];
    let verdict = this.#judgeTypes(shape, [key], 'as keys', columns.length === 1 ? columns[0] : undefined);
    for (const [i, part] of Array.isArray(key) ? key.entries() : []) {
      const column = columns.length > 1 ? columns[i] : undefined;
      verdict ??= this.#judgeTypes(shape.at([String(i)]), [part], `in part ${i + 1} of the keys`, column);
    }
    return verdict;
  }

  /** Finds the first line that would make an expiring row permanent without saying so. */
  #firstLostExpiry(rows: readonly CheckedRow[], stored: readonly (FoundRow | undefined)[]): LineRefusal | undefined {
    const { merger, isReplacing, flags } = this.#rules;
    if (merger !== undefined || isReplacing) return undefined;
    const row = rows.find(({ hasExpiry }, i) => !hasExpiry && (stored[i]?.expiresAt ?? 0) > 0);
    if (row === undefined) return undefined;
    const keep = flags.collection === undefined ? 'Add expires_at to the line' : 'Give --merge';
    return {
      line: row.line,
      problem: 'it would remove the expiry time of the stored row',
      fix: `${keep} to keep that time, or give --replace to replace whole rows`,
    };
  }

  /** Finds the first new key that is stored in lower or upper case, unless the source has that spelling too. */
  async #firstTwin(
    rows: readonly CheckedRow[],
    found: readonly (FoundRow | undefined)[],
    seen: SeenKeys,
  ): Promise<LineRefusal | undefined> {
    const twins = rows.flatMap((row, i) =>
      (found[i] === undefined ? this.#otherCases(row.key) : [])
        .filter((key) => !seen.has(key))
        .map((key) => ({ row, key })),
    );
    const foundTwins = twins.length === 0 ? [] : await this.#read(twins.map(({ key }) => key));
    const twin = twins.find((_, i) => foundTwins?.[i] !== undefined);
    if (twin === undefined) return undefined;
    const [given, stored] = [twin.row.key, twin.key].map((key) => shownKey(this.#rules.codec, key));
    return {
      line: twin.row.line,
      problem: `the key ${given} differs only in case from the stored key ${stored}, so it would become a second row`,
      fix: `Spell the keys like the stored ones, ${OR_MISMATCHES}`,
    };
  }

  #otherCases(stored: Uint8Array): Uint8Array[] {
    const { codec } = this.#rules;
    const isJson = codec.isKeyJson === true;
    try {
      const row = { key: stored, value: stored, expiresAt: 0 };
      const key = isJson ? this.#shape.keyOf(stored) : decodeUtf8(codec.shownRow(row, true).key);
      return (['toLowerCase', 'toUpperCase'] as const).map((convert) => {
        const inCase = (part: unknown): unknown => (typeof part === 'string' ? part[convert]() : part);
        const other = Array.isArray(key) ? key.map(inCase) : inCase(key);
        return codec.storedKey(Buffer.from(isJson ? formatTaggedJson(other) : (other as string)));
      });
    } catch {
      // A binary key has no case.
      return [];
    }
  }
}

const UNREADABLE: Objection = {
  problem: 'you may not read the stored rows, so the import cannot tell which fields they would lose',
  fix: 'Ask for a grant to read them, or give --replace to replace whole rows',
};

/** True if enough rows have shown that `shape` is a map, and none of them has the name or a type for it. */
function isNewInMap(shape: Shape | undefined, name: string): boolean {
  return shape !== undefined && shape.objects >= MAP_SAMPLE_OBJECTS && shape.isMap && shape.fields?.has(name) !== true;
}

function valueAt(value: unknown, path: readonly string[]): unknown {
  return path.reduce<unknown>(
    (parent, part) =>
      typeof parent === 'object' && parent !== null && Object.hasOwn(parent, part)
        ? (parent as Record<string, unknown>)[part]
        : undefined,
    value,
  );
}

const isSamePath = (a: readonly string[], b: readonly string[]): boolean =>
  a.length === b.length && a.every((part, i) => part === b[i]);
