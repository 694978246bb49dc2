/**
 * Finds content that `json` or `msgpack` accepts but does not store. Both store an unknown object as its own enumerable
 * fields, so an object that keeps its content elsewhere, such as a File, becomes `{}`.
 *
 * A change of form is no loss. So these pass: a date or any other object with `toJSON`, a typed array, an instance with
 * public fields, an empty Map or Set, and the `undefined` and the functions that JSON omits. Private fields cannot be
 * seen, so an instance that only has those and ordinary methods passes too. Under `msgpack` every error passes, because
 * a program that records a failure must not fail again. Its name, message, cause and code are stored.
 */

import { isBoxedPrimitive, isDate, isMap, isSet } from 'node:util/types';
import { isError } from '../base/realms.js';

export interface LostContent {
  /** The names and positions that lead to the content. In a Map, a step is the key. */
  readonly path: unknown[];
  /** A phrase such as "the content of this File". */
  readonly what: string;
  readonly hint: string;
}

const USE_MSGPACK = "Convert it to plain JSON in the schema, or use a collection with valueEncoding 'msgpack'";
const READ_BYTES =
  'Store its bytes instead, as from Buffer.from(await file.arrayBuffer()), and its name and type in fields of their own';
const COPY_FIELDS = 'Copy the fields of the error into a plain object';
const CONVERT = 'Convert it to plain data in the schema, or give its class a toJSON method';
/**
 * The tags of the built-in objects, other than containers, dates, errors and views, for which MessagePack has a type.
 */
const MSGPACK_TAGS: readonly string[] = ['ArrayBuffer', 'SharedArrayBuffer', 'RegExp'];
/** A class that defines one of these, or a getter, presents content. */
const READERS: readonly PropertyKey[] = [Symbol.iterator, Symbol.toStringTag, 'toString'];

/** A value, and the step that leads to it from its parent. */
interface Place {
  readonly value: unknown;
  readonly step: unknown;
  readonly parent: Place | undefined;
}

/** Schedules the check of a part of the current value. */
type Visit = (step: unknown, value: unknown) => void;

/**
 * Returns a loss, or undefined if it finds none. The encoding must have accepted the value, which proves that it has no
 * cycle. The search does not recurse, because `JSON.stringify` accepts deeper values than the call stack would.
 */
export function lostContent(value: unknown, isJson: boolean): LostContent | undefined {
  const pending: Place[] = [{ value, step: '', parent: undefined }];
  let place: Place | undefined;
  const visit: Visit = (step, part) => {
    if (typeof part !== 'string' && !Number.isFinite(part)) pending.push({ value: part, step, parent: place });
  };
  while ((place = pending.pop()) !== undefined) {
    const found = lostIn(place.value, place.step, isJson, visit);
    if (found === undefined) continue;
    const steps: unknown[] = [];
    for (let at = place; at.parent !== undefined; at = at.parent) steps.push(at.step);
    return { ...found, path: [...steps.reverse(), ...found.path] };
  }
  return undefined;
}

/** Judges the value itself, and passes its parts to `visit`. */
function lostIn(value: unknown, step: unknown, isJson: boolean, visit: Visit): LostContent | undefined {
  if (typeof value !== 'object' || value === null) return lostInPrimitive(value, isJson);
  const { toJSON } = value as { toJSON?: unknown };
  const isPlain = Array.isArray(value) || Object.getPrototypeOf(value) === Object.prototype;
  if (isPlain && toJSON === undefined) return visitFields(value, visit);
  if (isDate(value)) return Number.isNaN(value.getTime()) ? lost('an invalid date', 'Correct the date') : undefined;
  if (ArrayBuffer.isView(value) && !(isJson && tagOf(value) === 'DataView')) return undefined;
  if (!isJson) {
    if (Array.isArray(value)) return visitFields(value, visit);
    if (isMap(value) || isSet(value)) return visitEntries(value, visit);
    if (isError(value) || MSGPACK_TAGS.includes(tagOf(value))) return undefined;
  }
  if (typeof toJSON !== 'function') return lostInInstance(value, isJson, visit);
  if (!isJson) return lostIn(toJSON.call(value), step, false, visit);
  // JSON.stringify passes the key, and does not call `toJSON` again on the result, which may be the object itself.
  const converted: unknown = toJSON.call(value, String(step));
  const isObject = typeof converted === 'object' && converted !== null;
  return isObject ? lostInInstance(converted, true, visit) : lostInPrimitive(converted, true);
}

function lostInPrimitive(value: unknown, isJson: boolean): LostContent | undefined {
  if (typeof value === 'symbol') return lost('a symbol', 'Store a string instead');
  if (isJson && typeof value === 'number' && !Number.isFinite(value)) return lost(`the number ${value}`, USE_MSGPACK);
  return undefined;
}

/** True for the `errors` of an AggregateError, which JSON drops. `names` are the enumerable fields. */
function hidesErrors(error: Error, names: readonly string[]): boolean {
  const { errors } = error as { errors?: unknown };
  return Array.isArray(errors) && errors.length > 0 && !names.includes('errors');
}

/** Judges an object that the encoding stores as its own enumerable fields. */
function lostInInstance(value: object, isJson: boolean, visit: Visit): LostContent | undefined {
  if (isBoxedPrimitive(value)) return lostInPrimitive(value.valueOf(), isJson);
  if (Array.isArray(value)) return visitFields(value, visit);
  const tag = tagOf(value);
  const content = (hint: string): LostContent => {
    const name = (value.constructor as { name?: string } | undefined)?.name;
    return lost(`the content of this ${tag === 'Object' && name ? name : tag}`, hint);
  };
  if (isMap(value) || isSet(value)) return value.size === 0 ? undefined : content(USE_MSGPACK);
  if (tag === 'File' || tag === 'Blob') return content(READ_BYTES);
  if (Symbol.asyncIterator in value) return content('Read the stream, and store its bytes');
  const names = Object.keys(value);
  if (isError(value)) {
    if (hidesErrors(value, names)) return { ...lost('this field of an error', COPY_FIELDS), path: ['errors'] };
    if (value.message !== '' && !names.includes('message')) return content(USE_MSGPACK);
  }
  if (names.length > 0 || !presentsContent(value)) return visitFields(value, visit);
  return content(MSGPACK_TAGS.includes(tag) || tag === 'DataView' ? USE_MSGPACK : CONVERT);
}

/** Tells an object with private state from an instance whose optional fields are all missing. */
function presentsContent(value: object): boolean {
  const parentOf = (child: object): object | null => Object.getPrototypeOf(child) as object | null;
  // The last prototype is the Object.prototype of some realm.
  for (let type = parentOf(value); type !== null && parentOf(type) !== null; type = parentOf(type)) {
    for (const name of Reflect.ownKeys(type)) {
      const isGetter = Object.getOwnPropertyDescriptor(type, name)?.get !== undefined;
      if (isGetter || READERS.includes(name)) return true;
    }
  }
  return false;
}

/**
 * Visits the parts from last to first, so that the search takes the first one next. The container itself loses nothing.
 */
function visitFields(value: object, visit: Visit): undefined {
  if (Array.isArray(value)) for (let i = value.length - 1; i >= 0; i--) visit(i, value[i]);
  else for (const name of Object.keys(value).reverse()) visit(name, (value as Record<string, unknown>)[name]);
}

/** Only MessagePack stores these entries. */
function visitEntries(value: ReadonlyMap<unknown, unknown> | ReadonlySet<unknown>, visit: Visit): undefined {
  if (!isMap(value)) return visitFields([...value], visit);
  for (const [key, item] of [...value].reverse()) {
    visit(key, item);
    visit(key, key);
  }
}

const tagOf = (value: object): string => Object.prototype.toString.call(value).slice(8, -1);
const lost = (what: string, hint: string): LostContent => ({ path: [], what, hint });
