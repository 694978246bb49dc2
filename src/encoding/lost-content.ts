/**
 * Finds content that `json` or `msgpack` accepts but does not store. Both store an unknown object as its own enumerable fields, so an
 * object that keeps its content elsewhere, such as a File, becomes `{}`.
 *
 * A change of form is no loss. So these pass: a date or any other object with `toJSON`, a typed array, an instance with public fields, an
 * empty Map or Set, and the `undefined` and the functions that JSON omits.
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

const USE_MSGPACK =
  "Convert it to plain JSON in the schema, or use a collection with valueEncoding 'msgpack'";
const READ_BYTES =
  'Store its bytes instead, as from new Uint8Array(await file.arrayBuffer()), and its name and type in fields of their own';
const CONVERT = 'Convert it to plain data in the schema, or give its class a toJSON method';
/** The tags of the built-in objects, other than containers, dates, errors and views, for which MessagePack has a type. */
const MSGPACK_TAGS: readonly string[] = ['ArrayBuffer', 'SharedArrayBuffer', 'RegExp'];
/** A class that defines one of these, or a getter, presents content. */
const READERS: readonly PropertyKey[] = [Symbol.iterator, Symbol.toStringTag, 'toString'];

/** Returns the first loss, or undefined. The encoding must have accepted the value, which proves that it has no cycle. */
export function lostContent(value: unknown, isJson: boolean): LostContent | undefined {
  if (typeof value === 'object') return value === null ? undefined : lostInObject(value, isJson);
  if (typeof value === 'symbol') return lost('a symbol', 'Store a string instead');
  if (isJson && typeof value === 'number' && !Number.isFinite(value))
    return lost(`the number ${value}`, USE_MSGPACK);
  return undefined;
}

function lostInObject(value: object, isJson: boolean): LostContent | undefined {
  const { toJSON } = value as { toJSON?: unknown };
  const isPlain = Array.isArray(value) || Object.getPrototypeOf(value) === Object.prototype;
  if (isPlain && toJSON === undefined) return lostInFields(value, isJson);
  if (isDate(value))
    return Number.isNaN(value.getTime()) ? lost('an invalid date', 'Correct the date') : undefined;
  if (ArrayBuffer.isView(value) && !(isJson && tagOf(value) === 'DataView')) return undefined;
  if (!isJson) {
    if (Array.isArray(value)) return lostInFields(value, false);
    if (isMap(value) || isSet(value)) return lostInEntries(value);
    if (isError(value)) return within('cause', lostContent(value.cause, false));
    if (MSGPACK_TAGS.includes(tagOf(value))) return undefined;
  }
  if (typeof toJSON !== 'function') return lostInInstance(value, isJson);
  // JSON.stringify does not call `toJSON` again on the result, which may be the object itself.
  const converted: unknown = toJSON.call(value);
  const isObject = typeof converted === 'object' && converted !== null;
  return isJson && isObject ? lostInInstance(converted, true) : lostContent(converted, isJson);
}

/** Judges an object that the encoding stores as its own enumerable fields. */
function lostInInstance(value: object, isJson: boolean): LostContent | undefined {
  if (isBoxedPrimitive(value)) return lostContent(value.valueOf(), isJson);
  if (Array.isArray(value)) return lostInFields(value, isJson);
  const tag = tagOf(value);
  const content = (hint: string): LostContent => {
    const name = (value.constructor as { name?: string } | undefined)?.name;
    return lost(`the content of this ${tag === 'Object' && name ? name : tag}`, hint);
  };
  if (isMap(value) || isSet(value)) return value.size === 0 ? undefined : content(USE_MSGPACK);
  if (tag === 'File' || tag === 'Blob') return content(READ_BYTES);
  if (Symbol.asyncIterator in value) return content('Read the stream, and store its bytes');
  const names = Object.keys(value);
  if (isError(value) && value.message !== '' && !names.includes('message'))
    return content(USE_MSGPACK);
  if (names.length > 0 || !presentsContent(value)) return lostInFields(value, isJson);
  return content(MSGPACK_TAGS.includes(tag) || tag === 'DataView' ? USE_MSGPACK : CONVERT);
}

/** Tells an object with private state from an instance whose optional fields are all missing. */
function presentsContent(value: object): boolean {
  const parentOf = (child: object): object | null => Object.getPrototypeOf(child) as object | null;
  // The last prototype is the Object.prototype of some realm.
  for (
    let type = parentOf(value);
    type !== null && parentOf(type) !== null;
    type = parentOf(type)
  ) {
    for (const name of Reflect.ownKeys(type)) {
      const isGetter = Object.getOwnPropertyDescriptor(type, name)?.get !== undefined;
      if (isGetter || READERS.includes(name)) return true;
    }
  }
  return false;
}

function lostInFields(value: object, isJson: boolean): LostContent | undefined {
  if (Array.isArray(value)) {
    for (let i = 0; i < value.length; i++) {
      const found = lostContent(value[i], isJson);
      if (found !== undefined) return within(i, found);
    }
    return undefined;
  }
  for (const name in value) {
    if (!Object.prototype.hasOwnProperty.call(value, name)) continue;
    const found = lostContent((value as Record<string, unknown>)[name], isJson);
    if (found !== undefined) return within(name, found);
  }
  return undefined;
}

/** Only MessagePack stores these entries. */
function lostInEntries(
  value: ReadonlyMap<unknown, unknown> | ReadonlySet<unknown>,
): LostContent | undefined {
  if (!isMap(value)) return lostInFields([...value], false);
  for (const [key, item] of value) {
    const found = lostContent(key, false) ?? lostContent(item, false);
    if (found !== undefined) return within(key, found);
  }
  return undefined;
}

const tagOf = (value: object): string => Object.prototype.toString.call(value).slice(8, -1);
const lost = (what: string, hint: string): LostContent => ({ path: [], what, hint });

function within(step: unknown, found: LostContent | undefined): LostContent | undefined {
  found?.path.unshift(step);
  return found;
}
