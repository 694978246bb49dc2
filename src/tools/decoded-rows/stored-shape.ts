/**
 * Learns which fields the rows of a collection have, and of which types. It reads the collection step by step, and only
 * as far as its callers need: a field or a type is known to be absent only once `isComplete` holds, and
 * `mayHaveDropped` does not. No row is read twice, so an import costs at most one scan, and usually one step.
 */

import { isDate, isMap, isSet } from 'node:util/types';
import { hasCode } from '../../base/errors.js';
import { MIB } from '../../base/limits.js';
import { NodeClock } from '../../env/node-clock.js';
import { COLLECTIONS_MARK } from '../../library/encoding/collection-prefix.js';
import { coderOf } from '../../library/encoding/encoding.js';
import type { RowStore } from '../row-store/row-store.js';
import { isShownAsJson, keepsTypes, type ViewFlags } from './app-view.js';
import { prefixOfRows } from './collections.js';
import { firstStep, isPosition, MERGE_DEPTH_MAX } from './field-paths.js';
import { isPlainObject, RowFields } from './row-fields.js';

const STEP_ROWS = 1000;
const STEP_BYTES = 16 * MIB;
/** Rows that are dictionaries have any number of names. This many top-level names are kept, and as many nested ones. */
const NAMES_MAX = 100_000;
/** The most names of one nested shape, so that a map leaves room for the objects beside it. */
const SHAPE_NAMES_MAX = 10_000;
/** The most names at all levels below one top-level field, because the values of a map may have names too. */
const BRANCH_NAMES_MAX = 30_000;
const NAME_LENGTH_MAX = 256;
/** The text that JSON.stringify makes of a date. */
const JSON_DATE = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$/;
/** A name that a programmer may have chosen for a field, unlike a number, a date or an email address. */
const FIELD_NAME = /^[\p{L}_$][\p{L}\p{M}\p{N}_$ -]*$/u;

export type ValueType =
  | 'text'
  | 'numbers'
  | 'booleans'
  | 'dates'
  | 'arrays'
  | 'objects'
  | 'bigints'
  | 'bytes'
  | 'maps'
  | 'sets';

/** What the rows have at one place. */
export class Shape {
  /** It lacks a type for null. */
  readonly types = new Set<ValueType>();
  /** False if all text here is that of dates, under an encoding that stores dates as text. */
  hasPlainText = false;
  fields: Map<string, Shape> | undefined;
  /** All elements of the lists here. */
  element: Shape | undefined;
  /** The number of objects here that are not empty. */
  objects = 0;
  /** The number of the parent's objects that have this field. */
  uses = 0;
  /** The highest `uses` among the fields here whose names match FIELD_NAME. */
  usesMax = 0;
  /** True if a limit on the number of names has kept a name out of `fields`. */
  isCutOff = false;
  /** The number of names at all levels below this shape. Only the shape of a top-level field counts them. */
  branchNames = 0;

  /**
   * True if the objects here are used as maps, whose names are data. Records have a field in common, so objects count
   * as maps unless more than half of them share a name that a programmer may have chosen.
   */
  get isMap(): boolean {
    return 2 * this.usesMax <= this.objects;
  }

  /** Returns the shape at a path below this one. */
  at(path: readonly string[]): Shape | undefined {
    return path.reduce<Shape | undefined>(
      (shape, part) => shape?.fields?.get(part) ?? (isPosition(part) ? shape?.element : undefined),
      this,
    );
  }

  /** True if `at` finds nothing at the path, but a limit may have dropped one of its names. */
  mayHaveDropped(path: readonly string[]): boolean {
    const [name, ...rest] = path;
    if (name === undefined) return false;
    return this.at([name])?.mayHaveDropped(rest) ?? (this.isCutOff || name.length > NAME_LENGTH_MAX);
  }

  /** Returns the path that a deep merge reads in the name of a column. */
  pathOf(column: string): string[] {
    const path: string[] = [];
    for (let rest: string | undefined = column; rest !== undefined && path.length <= MERGE_DEPTH_MAX;) {
      const fields = this.at(path)?.fields;
      const step: [string, string?] = firstStep(rest, (name) => fields?.has(name) === true);
      path.push(step[0]);
      rest = step[1];
    }
    return path;
  }
}

/** Returns undefined for null and undefined, which fit every type. */
export function typeOf(value: unknown): ValueType | undefined {
  if (value === undefined || value === null) return undefined;
  if (typeof value === 'string') return 'text';
  if (typeof value === 'number') return 'numbers';
  if (typeof value === 'boolean') return 'booleans';
  if (typeof value === 'bigint') return 'bigints';
  if (Array.isArray(value)) return 'arrays';
  if (ArrayBuffer.isView(value)) return 'bytes';
  if (isDate(value)) return 'dates';
  return isMap(value) ? 'maps' : isSet(value) ? 'sets' : 'objects';
}

export class StoredShape {
  /** The parts of a tuple are its fields "0", "1" and so on. It stays empty unless the keys have types. */
  readonly key = new Shape();
  readonly value = new Shape();
  isComplete = false;
  hasRows = false;
  readonly #store: RowStore;
  readonly #flags: ViewFlags;
  readonly #signal: AbortSignal;
  readonly #prefix: Uint8Array;
  readonly #fields: RowFields;
  readonly #clock = new NodeClock();
  readonly #names = { top: 0, nested: 0 };
  #lastKey: Uint8Array | undefined;

  /** `flags` come from `withEncodings`. */
  constructor(store: RowStore, flags: ViewFlags, signal: AbortSignal) {
    this.#store = store;
    this.#flags = flags;
    this.#signal = signal;
    this.#prefix = prefixOfRows(flags);
    this.#fields = new RowFields(flags['value-encoding']);
  }

  /** Reads rows until `isEnough` holds or none is left. @throws (rejects) as `readMore` */
  async readUntil(isEnough: () => boolean): Promise<void> {
    while (!this.isComplete && !isEnough()) await this.readMore();
  }

  /** Reads the next rows. A role that may not list them sees none. @throws (rejects) the other errors of a scan */
  async readMore(): Promise<void> {
    const [prefix, gt] = [this.#prefix, this.#lastKey];
    const range = {
      ...(prefix.length === 0 ? { lt: COLLECTIONS_MARK } : { prefix }),
      ...(gt && { gt }),
      columnFamily: this.#flags['column-family'] ?? 'default',
      limit: STEP_ROWS,
    };
    let [rows, bytes] = [0, 0];
    try {
      for await (const page of this.#store.scan(range)) {
        for (const { key, value } of page) {
          this.#add(this.key, this.keyOf(key), 0);
          this.#add(this.value, this.valueOf(value), 0);
          [this.#lastKey, this.hasRows] = [key, true];
          bytes += value.length;
          rows++;
        }
        if (bytes >= STEP_BYTES) break;
      }
    } catch (error) {
      if (!hasCode(error, 'NOKV_DENIED')) throw error;
    }
    this.isComplete = rows < STEP_ROWS && bytes < STEP_BYTES;
    // An embedded scan is synchronous, so Ctrl-C needs a turn of the event loop.
    await this.#clock.nextTurn();
    this.#signal.throwIfAborted();
  }

  /** Decodes a stored key, with a tuple as an array. Returns undefined unless it has a type. */
  keyOf(key: Uint8Array): unknown {
    const encoding = this.#flags['key-encoding'];
    if (encoding === undefined || !isShownAsJson(encoding)) return undefined;
    return orUndefined(() => coderOf(encoding, 'keyEncoding').decode(key.subarray(this.#prefix.length)));
  }

  /** Decodes a stored value. Without an encoding that has types, only a JSON object counts. */
  valueOf(value: Uint8Array): unknown {
    const encoding = this.#flags['value-encoding'];
    if (encoding === undefined || !isShownAsJson(encoding)) return this.#fields.decode(value);
    return orUndefined(() => coderOf(encoding, 'valueEncoding').decode(value));
  }

  /** `branch` is the shape of the top-level field or element that contains the value, and is absent at depth 0. */
  #add(shape: Shape, value: unknown, depth: number, branch?: Shape): void {
    const type = typeOf(value);
    if (type === undefined) return;
    shape.types.add(type);
    if (typeof value === 'string') {
      shape.hasPlainText ||= keepsTypes(this.#flags['value-encoding']) || !JSON_DATE.test(value);
    }
    if (depth >= MERGE_DEPTH_MAX) return;
    if (Array.isArray(value) && shape !== this.key) {
      for (const one of value) this.#add((shape.element ??= new Shape()), one, depth + 1, branch ?? shape.element);
    } else if (Array.isArray(value) || isPlainObject(value)) {
      const fields = (shape.fields ??= new Map<string, Shape>());
      const entries = Object.entries(value);
      if (entries.length > 0) shape.objects++;
      for (const [name, one] of entries) {
        let field = fields.get(name);
        if (field === undefined) {
          if (name.length > NAME_LENGTH_MAX || !this.#reserveName(shape, branch)) continue;
          fields.set(name, (field = new Shape()));
        }
        if (++field.uses > shape.usesMax && FIELD_NAME.test(name)) shape.usesMax = field.uses;
        this.#add(field, one, depth + 1, branch ?? field);
      }
    }
  }

  /** Counts a new name of `shape`. If a limit leaves no room, it marks the shape as cut off and returns false. */
  #reserveName(shape: Shape, branch: Shape | undefined): boolean {
    const level = branch === undefined ? 'top' : 'nested';
    const isFull =
      branch !== undefined && ((shape.fields?.size ?? 0) >= SHAPE_NAMES_MAX || branch.branchNames >= BRANCH_NAMES_MAX);
    if (isFull || this.#names[level] >= NAMES_MAX) {
      shape.isCutOff = true;
      return false;
    }
    this.#names[level]++;
    if (branch !== undefined) branch.branchNames++;
    return true;
  }
}

/** A row of other encodings has nothing to compare. */
function orUndefined(decode: () => unknown): unknown {
  try {
    return decode();
  } catch {
    return undefined;
  }
}
