/**
 * Finds content that `json`, `msgpack` or `object` would not store. They store an unknown object as its own enumerable
 * fields, so an object that keeps its content elsewhere, such as a File, would become `{}`. The encoders of `msgpack`
 * and `object` visit every part of a value anyway, and call `lossOfInstance`. `JSON.stringify` has no cheap hook, so
 * JSON has its own pass.
 *
 * A change of form is no loss. So these pass: a date or any other object with `toJSON`, a typed array, an instance with
 * public fields, and the `undefined` that JSON omits.
 */

import { isBigIntObject, isBoxedPrimitive, isDate, isMap, isSet } from 'node:util/types';
import { isBytes, isError, isPromiseLike } from '../../base/realms.js';

/** The refusal of an encoder. `RowFormat` makes it the cause of an error that names the key. */
export class LostContentError extends TypeError {
  /** The names and positions that lead to the content. In a Map, a step is the key. */
  path: readonly unknown[] = [];
  /** A phrase such as "the content of this File". */
  readonly what: string;
  readonly hint: string;

  constructor(what: string, hint = CONVERT) {
    super(`the encoding cannot store ${what}`);
    this.what = what;
    this.hint = hint;
  }

  /** Prepends steps to the path. An encoder calls this while the error unwinds, so a valid value needs no path. */
  within(steps: readonly unknown[]): this {
    this.path = [...steps, ...this.path];
    return this;
  }

  /** The message with the field and the hint. */
  get reason(): string {
    return `${this.message}${this.path.length === 0 ? '' : ` in field "${dottedPath(this.path)}"`}. ${this.hint}`;
  }
}

/** Formats a path. The key of a Map may be an object, and Valibot gives an element of a Set the key null. */
export const dottedPath = (path: readonly unknown[]): string =>
  path.map((step) => (typeof step === 'object' ? '*' : String(step as PropertyKey))).join('.');

const USE_MSGPACK = "Convert it to plain JSON, or use the valueEncoding 'msgpack'";
const READ_BYTES =
  'Store its bytes instead, as from Buffer.from(await file.arrayBuffer()), and its name and type in fields of their own';
const COPY_FIELDS = 'Copy the fields of the error into a plain object';
const CONVERT = 'Convert it to plain data';
/** The tags of the built-in objects, other than containers and errors, that only MessagePack stores. */
const MSGPACK_TAGS: readonly string[] = ['ArrayBuffer', 'SharedArrayBuffer', 'RegExp', 'DataView'];
/** The recursive pass leaves a deeper value to `searchJson`. */
const RECURSION_MAX = 100;

/**
 * Judges an object that the encoding would store as its own enumerable fields, but not the values of those fields.
 * Private fields cannot be seen, so an instance without any public field counts as lost if its class has a method.
 */
export function lossOfInstance(value: object): LostContentError | undefined {
  const tag = tagOf(value);
  if (isPromiseLike(value)) return new LostContentError('a promise', 'Await it first');
  if (tag === 'File' || tag === 'Blob') return lostContentOf(value, READ_BYTES);
  if (Symbol.asyncIterator in value) return lostContentOf(value, 'Read the stream, and store its bytes');
  for (const name in value) if (Object.prototype.hasOwnProperty.call(value, name)) return undefined;
  if (!hasMethods(value)) return undefined;
  return lostContentOf(
    value,
    MSGPACK_TAGS.includes(tag) ? USE_MSGPACK : `${CONVERT}, or give its class a toJSON method`,
  );
}

function hasMethods(value: object): boolean {
  const parentOf = (child: object): object | null => Object.getPrototypeOf(child) as object | null;
  // The last prototype is the Object.prototype of some realm.
  for (let type = parentOf(value); type !== null && parentOf(type) !== null; type = parentOf(type)) {
    if (Reflect.ownKeys(type).some((name) => name !== 'constructor')) return true;
  }
  return false;
}

function lostContentOf(value: object, hint: string): LostContentError {
  return new LostContentError(`the content of this ${classOf(value)}`, hint);
}

/** Returns the name of an object's class for a message. */
export function classOf(value: object): string {
  const [tag, name] = [tagOf(value), (value.constructor as { name?: string } | undefined)?.name];
  return tag === 'Object' && name ? name : tag;
}

const tagOf = (value: object): string => Object.prototype.toString.call(value).slice(8, -1);

/** Works like `JSON.stringify`, whose own error does not name the field of a bigint. @throws LostContentError */
export function stringifyJson(value: unknown): string | undefined {
  try {
    return JSON.stringify(value);
  } catch (error) {
    if (!isError(error) || !error.message.includes('BigInt')) throw error;
    // `searchJson` would not end if the value also has a cycle, whereas a replacer stops at the first bigint.
    const paths = new Map<unknown, readonly string[]>();
    JSON.stringify(value, function (this: unknown, step, part: unknown) {
      const path = paths.get(this)?.concat(step) ?? [];
      if (typeof part === 'bigint' || isBigIntObject(part)) {
        throw new LostContentError('a bigint', USE_MSGPACK).within(path);
      }
      if (typeof part === 'object') paths.set(part, path);
      return part;
    });
    throw error;
  }
}

/**
 * Refuses a value of which `JSON.stringify` drops content. That function must have accepted the value, which proves
 * that it has no cycle. @throws LostContentError
 */
export function checkJsonContent(value: unknown): void {
  if (isJsonScalar(value) || isWhole(value, '', 0)) return;
  const loss = searchJson(value, '');
  if (loss !== undefined) throw loss;
}

/**
 * True if JSON stores all of a value that is no scalar. It may be false for a valid value. This pass runs for every
 * write, so it allocates nothing for plain data, and leaves the other parts to `searchJson`.
 */
function isWhole(value: unknown, step: string | number, depth: number): boolean {
  if (typeof value !== 'object' || value === null) return value === undefined;
  if (depth === RECURSION_MAX) return false;
  // `Object.getPrototypeOf` calls into the runtime of V8, which takes several times as long as reading this property.
  const type: unknown = value.constructor;
  if (type !== Object) {
    if (type === Array && Array.isArray(value)) return hasWholeItems(value, depth + 1);
    // eslint-disable-next-line no-restricted-globals -- a value of the caller, not the time
    if (value instanceof Date) return !Number.isNaN(value.getTime());
    if (!isOrdinary(value)) return searchJson(value, step) === undefined;
  }
  let isEmpty = true;
  // In this form of loop, V8 reads each property by its position, and does not look up its name.
  for (const name in value) {
    if (!Object.prototype.hasOwnProperty.call(value, name)) return false;
    isEmpty = false;
    const field = (value as Record<string, unknown>)[name];
    if (!isJsonScalar(field) && !isWhole(field, name, depth + 1)) return false;
  }
  // An iterator has no fields, and may inherit the constructor of a plain object.
  return !isEmpty || Object.getPrototypeOf(value) === Object.prototype;
}

function hasWholeItems(items: readonly unknown[], depth: number): boolean {
  for (let i = 0; i < items.length; i++) {
    const item = items[i];
    if (!isJsonScalar(item) && !isWhole(item, i, depth)) return false;
  }
  return true;
}

const isJsonScalar = (value: unknown): boolean =>
  typeof value === 'string' || typeof value === 'boolean' || value === null || Number.isFinite(value);

/** True for an instance of a program's own class, or a plain object of another realm, that has no special role. */
const isOrdinary = (value: object): boolean =>
  Object.prototype.toString.call(value) === '[object Object]' &&
  !(value instanceof Error || 'toJSON' in value || Symbol.asyncIterator in value || isPromiseLike(value));

function lossOfPrimitive(value: unknown): LostContentError | undefined {
  if (typeof value === 'function') return new LostContentError('a function', 'Store its result, or leave it out');
  if (typeof value === 'symbol') return new LostContentError('a symbol', 'Store a string instead');
  if (typeof value !== 'number' || Number.isFinite(value)) return undefined;
  return new LostContentError(`the number ${value}`, USE_MSGPACK);
}

/** A value, and the step that leads to it from its parent. */
interface Place {
  readonly value: unknown;
  readonly step: string | number;
  readonly parent: Place | undefined;
}

/** Judges any value without recursion, because `JSON.stringify` accepts deeper values than the stack would. */
function searchJson(root: unknown, step: string | number): LostContentError | undefined {
  const pending: Place[] = [{ value: root, step, parent: undefined }];
  for (let place = pending.pop(); place !== undefined; place = pending.pop()) {
    const value = convertedOf(place);
    const isObject = typeof value === 'object' && value !== null;
    const loss = isObject ? lossOfObject(value) : lossOfPrimitive(value);
    if (loss !== undefined) {
      const steps: unknown[] = [];
      for (let at = place; at.parent !== undefined; at = at.parent) steps.push(at.step);
      return loss.within(steps.reverse());
    }
    if (!isObject || isBytes(value)) continue;
    // The parts are pushed from last to first, so that the search takes the first one next.
    for (const name of (Array.isArray(value) ? [...value.keys()] : Object.keys(value)).reverse()) {
      const part = (value as Record<string, unknown>)[name];
      // The result of `toJSON` may still have that method, which is no content.
      if (name !== 'toJSON' || typeof part !== 'function') pending.push({ value: part, step: name, parent: place });
    }
  }
  return undefined;
}

/** Applies `toJSON` as `JSON.stringify` does: it passes the key, and does not convert the result again. */
function convertedOf({ value, step }: Place): unknown {
  if (typeof value !== 'object' || value === null || isDate(value) || ArrayBuffer.isView(value)) return value;
  const { toJSON } = value as { toJSON?: unknown };
  return typeof toJSON === 'function' ? toJSON.call(value, String(step)) : value;
}

/** Judges an object under `json`, but not its parts. */
function lossOfObject(value: object): LostContentError | undefined {
  if (Array.isArray(value) || (ArrayBuffer.isView(value) && tagOf(value) !== 'DataView')) return undefined;
  if (isDate(value)) return lossOfDate(value);
  if (isBoxedPrimitive(value)) return lossOfPrimitive(value.valueOf());
  if (isMap(value) || isSet(value)) return lostContentOf(value, USE_MSGPACK);
  if (isError(value)) {
    const [names, { errors }] = [Object.keys(value), value as { errors?: unknown }];
    const hidesErrors = Array.isArray(errors) && errors.length > 0 && !names.includes('errors');
    if (hidesErrors) return new LostContentError('the errors of an AggregateError', COPY_FIELDS).within(['errors']);
    if (value.message !== '' && !names.includes('message')) return lostContentOf(value, USE_MSGPACK);
  }
  return lossOfInstance(value);
}

export function lossOfDate(date: Date): LostContentError | undefined {
  return Number.isNaN(date.getTime()) ? new LostContentError('an invalid date', 'Correct the date') : undefined;
}
