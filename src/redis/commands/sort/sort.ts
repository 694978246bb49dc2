/** SORT and SORT_RO. ALPHA compares bytes, as Redis does in the C locale. */

import { compareArrays, EMPTY_BYTES } from '../../../base/bytes/bytes.js';
import { KEY_BYTES_MAX, MIB } from '../../../base/limits.js';
import { arg, isWord, parseDouble, positionArg } from '../../arguments/data-arguments.js';
import { COUNT_NONE, COUNT_VALUES } from '../../backend.js';
import type { KeyCommand } from '../../command.js';
import { EVENT_GENERIC, EVENT_LIST } from '../../keyspace/events.js';
import { type Keyspace, WRONG_TYPE } from '../../keyspace/keyspace.js';
import { SYNTAX_ERROR } from '../../protocol/error-text.js';
import { RedisError, type Reply } from '../../protocol/reply.js';
import { rowKeyOf } from '../../rows/row-keys.js';
import { ELEMENT_STEPS, spend } from '../../time-slice.js';
import { List } from '../../types/list/list.js';
import { MemberTable } from '../../types/table/member-table.js';
import { namesIn } from '../../types/table/table-slots.js';
import { SortedSet } from '../../types/zset/sorted-set.js';
import { GROW, keyCommand, ONE_KEY, READ } from '../command-specs.js';

/** Size limits, because a sort happens entirely in memory. */
const ELEMENTS_MAX = 5_000_000;
const LOOKED_UP_BYTES_MAX = 1024 * MIB;
const TOO_LARGE = new RedisError(`ERR SORT takes and gives up to ${ELEMENTS_MAX} elements, and looks up at most 1 GiB`);

const ARROW = '->';

export interface SortOptions {
  isDescending: boolean;
  isAlpha: boolean;
  /** BY has a pattern without `*`. */
  keepsOrder: boolean;
  offset: number;
  /** The count of LIMIT. A negative count means all elements. */
  count: number;
  by: Buffer | undefined;
  store: Buffer | undefined;
  readonly gets: Buffer[];
}

export interface Source {
  readonly size: number;
  readonly isSet: boolean;
  range(from: number, to: number): Uint8Array[];
}

export function optionsOf(args: readonly Buffer[], mayStore: boolean): SortOptions {
  const options: SortOptions = {
    isDescending: false,
    isAlpha: false,
    keepsOrder: false,
    offset: 0,
    count: -1,
    by: undefined,
    store: undefined,
    gets: [],
  };
  for (let i = 2; i < args.length; i++) {
    const is = (word: string, values = 0): boolean => isWord(arg(args, i), word) && i + values < args.length;
    if (is('asc') || is('desc')) {
      options.isDescending = is('desc');
    } else if (is('alpha')) {
      options.isAlpha = true;
    } else if (is('store', 1) && mayStore) {
      options.store = arg(args, ++i);
    } else if (is('get', 1)) {
      options.gets.push(arg(args, ++i));
    } else if (is('limit', 2)) {
      options.offset = positionArg(args, ++i);
      options.count = positionArg(args, ++i);
    } else if (is('by', 1)) {
      options.by = arg(args, ++i);
      options.keepsOrder ||= !beforeNul(options.by).includes('*');
    } else {
      throw SYNTAX_ERROR;
    }
  }
  return options;
}

/** The source, and the last STORE. */
function findKeys(args: readonly Buffer[]): Buffer[] {
  const keys = args.slice(1, 2);
  for (let i = 2; i + 1 < args.length; i++) {
    const word = arg(args, i);
    if (isWord(word, 'limit')) i += 2;
    else if (isWord(word, 'get') || isWord(word, 'by')) i++;
    else if (isWord(word, 'store')) keys[1] = arg(args, ++i);
  }
  return keys;
}

export function sourceOf(keyspace: Keyspace, key: Buffer): Source {
  const type = keyspace.facts(key)?.type;
  if (type === 'set') {
    const set = MemberTable.open(keyspace, key, 'set');
    return { size: set.size, isSet: true, range: (from, to) => namesIn(set, from, to) };
  }
  if (type === 'zset') {
    const set = SortedSet.open(keyspace, key);
    const range: Source['range'] = (from, to) => Array.from(set.entries(from, to), ({ member }) => member);
    return { size: set.size, isSet: false, range };
  }
  const list = new List(keyspace.openOrCreate(key, 'list'));
  return { size: list.length, isSet: false, range: (from, to) => list.range(from, to) };
}

/** Returns the positions that LIMIT selects. @throws RedisError if the command would handle too many elements */
export function limitOf({ size, isSet }: Source, options: SortOptions): [from: number, to: number] {
  const { keepsOrder, offset, count } = options;
  const from = Math.min(Math.max(offset, 0), size);
  const to = count < 0 ? size : Math.min(from + count, size);
  const read = keepsOrder && !isSet ? to - from : size;
  if (Math.max(read, (to - from) * options.gets.length) > ELEMENTS_MAX) throw TOO_LARGE;
  return [from, to];
}

/** The elements within LIMIT, in their order. */
function select(keyspace: Keyspace, source: Source, options: SortOptions): Uint8Array[] {
  const { size, isSet, range } = source;
  const { keepsOrder } = options;
  const [from, to] = limitOf(source, options);
  if (size === 0 || (keepsOrder && from === to)) return [];
  if (!keepsOrder) return sorted(keyspace, range(0, size), options).slice(from, to);
  if (!isSet) return options.isDescending ? range(size - to, size - from).reverse() : range(from, to);
  if (options.store === undefined && !keyspace.isInScript) return range(from, to);
  // A set has no order to keep. Redis gives it one where the result may be stored.
  return sorted(keyspace, range(0, size), { ...options, isAlpha: true, by: undefined }).slice(from, to);
}

function sorted(keyspace: Keyspace, elements: Uint8Array[], options: SortOptions): Uint8Array[] {
  const { by, isAlpha } = options;
  const weights = by === undefined ? elements : lookUp(keyspace, [by], elements);
  const scores = new Float64Array(isAlpha ? [] : weights.map(scoreOf));
  return Array.from(elements.keys())
    .sort(comparisonOf(elements, weights, scores, options))
    .map((i) => elements[i] as Uint8Array);
}

/**
 * Returns the function that compares two indexes of `elements`. `scores` are the parsed weights, unless the sort is
 * ALPHA.
 */
export function comparisonOf(
  elements: readonly Uint8Array[],
  weights: readonly (Uint8Array | undefined)[],
  scores: Float64Array,
  { isAlpha, isDescending }: SortOptions,
): (a: number, b: number) => number {
  const at = (i: number): Uint8Array => elements[i] as Uint8Array;
  const compare = (a: number, b: number): number => {
    spend(ELEMENT_STEPS + ((isAlpha ? weights[a] : elements[a])?.length ?? 0));
    return isAlpha
      ? compareWeights(weights[a], weights[b])
      : (scores[a] as number) - (scores[b] as number) || compareArrays(at(a), at(b));
  };
  return isDescending ? (a, b) => compare(b, a) : compare;
}

/** A missing weight comes first. */
function compareWeights(a: Uint8Array | undefined, b: Uint8Array | undefined): number {
  if (a === undefined || b === undefined) return Number(a !== undefined) - Number(b !== undefined);
  return compareArrays(a, b);
}

/** Parses a weight as strtod does: leading blanks are allowed, and an empty string is 0. */
export function scoreOf(weight: Uint8Array = EMPTY_BYTES): number {
  spend(ELEMENT_STEPS + weight.length);
  const text = beforeNul(weight);
  if (text.length === 0) return 0;
  const start = text.findIndex((byte) => byte !== 0x20 && (byte < 0x09 || byte > 0x0d));
  const score = parseDouble(start > 0 ? text.subarray(start) : text);
  if (score === undefined) throw new RedisError("ERR One or more scores can't be converted into double");
  return score;
}

/** For each element, the value of each pattern. */
export function lookUp(
  keyspace: Keyspace,
  patterns: readonly Buffer[],
  elements: readonly Uint8Array[],
): (Uint8Array | undefined)[] {
  const values = new Array<Uint8Array | undefined>(elements.length * patterns.length);
  let bytes = 0;
  for (const [column, pattern] of patterns.entries()) {
    let row = 0;
    for (const value of lookUpAll(keyspace, pattern, elements)) {
      keyspace.onRow(value?.length ?? 0);
      bytes += value?.length ?? 0;
      if (bytes > LOOKED_UP_BYTES_MAX) throw TOO_LARGE;
      values[row++ * patterns.length + column] = value;
    }
  }
  return values;
}

function sort(keyspace: Keyspace, args: readonly Buffer[], mayStore: boolean): Reply {
  const options = optionsOf(args, mayStore);
  const { gets, store } = options;
  // With STORE the command is a write, which cannot continue in steps.
  if (store !== undefined) keyspace.rowBytesMax = 0;
  const elements = select(keyspace, sourceOf(keyspace, arg(args, 1)), options);
  const values = gets.length === 0 ? elements : lookUp(keyspace, gets, elements);
  if (store === undefined) return values.map((value) => value ?? null);
  keyspace.view.counting = COUNT_NONE;
  if (values.length > 0) {
    const list = new List(keyspace.replace(store, 'list'));
    const stored = values.map((value) => value ?? EMPTY_BYTES);
    list.push('right', stored);
    list.save();
    keyspace.notify(EVENT_LIST, 'sortstore', store);
  } else if (keyspace.delete(store)) {
    keyspace.notify(EVENT_GENERIC, 'del', store);
  }
  return values.length;
}

export const SORT_COMMANDS: readonly KeyCommand[] = [
  {
    ...keyCommand('sort', -2, [...GROW, 'movablekeys'], ONE_KEY, (keyspace, args) => sort(keyspace, args, true)),
    counting: COUNT_VALUES,
    findKeys,
  },
  {
    ...keyCommand('sort_ro', -2, [...READ, 'movablekeys'], ONE_KEY, (keyspace, args) => sort(keyspace, args, false)),
    counting: COUNT_VALUES,
  },
];

/** Redis reads patterns and scores as strings of C, which end at the first NUL. */
function beforeNul<T extends Uint8Array>(bytes: T): T {
  const end = bytes.indexOf(0);
  return end < 0 ? bytes : (bytes.subarray(0, end) as T);
}

/**
 * Yields the value of a BY or GET pattern for each element, or undefined where the key is missing or has another type.
 * The first `*` stands for the element, and the result names a string. `->field` at the end names a field of a hash.
 * `#` is the element itself.
 */
function* lookUpAll(
  keyspace: Keyspace,
  pattern: Buffer,
  elements: readonly Uint8Array[],
): Generator<Uint8Array | undefined> {
  const text = beforeNul(pattern);
  const star = text.indexOf('*');
  if (star < 0) {
    yield* text.length === 1 && text.includes('#') ? elements : elements.map(() => undefined);
    return;
  }
  const arrow = text.indexOf(ARROW, star);
  const hasField = arrow >= 0 && arrow + ARROW.length < text.length;
  const prefix = pattern.subarray(0, star);
  const suffix = pattern.subarray(star + 1, hasField ? arrow : undefined);
  const keyOf = (element: Uint8Array): Buffer | undefined => {
    if (prefix.length + element.length + suffix.length > KEY_BYTES_MAX) return undefined;
    spend(ELEMENT_STEPS + prefix.length + element.length + suffix.length);
    const key = Buffer.concat([prefix, element, suffix]);
    return rowKeyOf(keyspace.db, key).length > KEY_BYTES_MAX ? undefined : key;
  };
  keyspace.prefetch(() => elements.map(keyOf).filter((key) => key !== undefined));
  if (hasField) {
    yield* fieldOfEach(keyspace, elements, keyOf, pattern.subarray(arrow + ARROW.length));
    return;
  }
  for (const element of elements) {
    const key = keyOf(element);
    yield key && keyspace.getIfString(key);
  }
}

function* fieldOfEach(
  keyspace: Keyspace,
  elements: readonly Uint8Array[],
  keyOf: (element: Uint8Array) => Buffer | undefined,
  field: Buffer,
): Generator<Uint8Array | undefined> {
  // A cluster fetches the rows of all hashes together. A database needs only one hash in memory at a time.
  const step = keyspace.view.prefetch === undefined ? 1 : elements.length;
  for (let start = 0; start < elements.length; start += step) {
    const hashes = elements.slice(start, start + step).map((element) => hashAt(keyspace, keyOf(element)));
    for (const hash of hashes) hash?.rows?.prefetch(() => [field]);
    for (const hash of hashes) hash?.rows?.prefetchValues(() => [field]);
    for (const hash of hashes) yield hash?.get(field);
  }
}

function hashAt(keyspace: Keyspace, key: Buffer | undefined): MemberTable | undefined {
  try {
    return key && MemberTable.open(keyspace, key, 'hash');
  } catch (error) {
    if (error === WRONG_TYPE) return undefined;
    throw error;
  }
}
