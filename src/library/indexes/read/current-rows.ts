/**
 * The reads of rows outside a transaction. They go to a plain view of the rows, and also check the definition
 * (definition-check.ts), so that no handle receives a row of another version or with other encodings.
 *
 * The checked view is an object that derives from the plain one, which handles/row-view.ts allows. It overrides the
 * point reads, and the few methods on which `scan`, `page`, `find`, `count` and `live` are built.
 */

import { checkKeys, rejectedWith } from '../../../base/arguments/checks.js';
import type { Key } from '../../../base/arguments/types.js';
import { hasCode } from '../../../base/errors.js';
import type { Watch } from '../../../base/rows/change.js';
import { BYTE_ROWS, callFormat, rangeOptions } from '../../encoding/call-options.js';
import { DecodedWatch } from '../../encoding/decoded-watch.js';
import type { LiveHost } from '../../queries/feeds.js';
import { handled } from '../cluster/deferred-scan.js';
import type { CollectionKeys } from '../collection-keys.js';
import type { DirectAccess, PlainView } from '../host.js';
import { CheckedWatch } from './checked-watch.js';
import {
  checkDefinition,
  LatestDefinition,
  mustFitRows,
  mustFitState,
  type RowsWithDefinition,
} from './definition-check.js';

/** The options of a read that select a past state. */
interface Past {
  readonly snapshot?: object | undefined;
  readonly version?: unknown;
  readonly asOf?: unknown;
  readonly staleMs?: unknown;
}

/** The protected methods of a view that the checked view overrides. */
interface OpenView extends PlainView {
  openScan(options: object | undefined): { close(): void; confirm?: (hasRow: boolean) => Promise<void> };
  countKeys(range: object | undefined, options: object | undefined): Promise<number>;
}

const PAST_NAMES = ['snapshot', 'version', 'asOf', 'staleMs'] as const;

/** Returns the view of the rows for one handle. */
export function currentRows(keys: CollectionKeys): PlainView {
  const { host, format } = keys;
  const view = host.viewOf(format) as OpenView;
  const stored = host.viewOf(BYTE_ROWS);
  const reads = host.direct === undefined ? clusterReads(keys, view) : embeddedReads(keys, view, host.direct);
  const checked = {
    __proto__: view,
    ...reads,
    get liveHost(): LiveHost {
      return liveHostOf(keys);
    },
    watch(options?: object): Watch<unknown> {
      const own = callFormat(format, options);
      const open = (range: object): Watch => stored.watch(range) as Watch;
      return new DecodedWatch(new CheckedWatch(keys, rangeOptions(own, options), open), own);
    },
  };
  return checked as unknown as PlainView;
}

/** Returns the host for the live lists of a handle, whose filters receive only rows of the handle's version. */
export function liveHostOf(keys: CollectionKeys): LiveHost {
  const plain = keys.host.viewOf(keys.format).liveHost;
  const watch = (options: object): Watch => new CheckedWatch(keys, options, (range) => plain.watch(range));
  return { ...plain, forFilters: { ...plain, watch, feedName: keys.description } };
}

function pastOf(options: unknown): Past | undefined {
  if (typeof options !== 'object' || options === null) return undefined;
  let past: Record<string, unknown> | undefined;
  for (const name of PAST_NAMES) {
    const value = (options as Past)[name];
    if (value !== undefined) (past ??= {})[name] = value;
  }
  return past;
}

/** Returns a function that checks a past state. A snapshot never changes, so it is checked once. */
function pastCheckOf(keys: CollectionKeys): (past: Past) => Promise<void> | void {
  const passed = new WeakSet<object>();
  return (past) => {
    const snapshot = past.version === undefined ? past.snapshot : undefined;
    if (snapshot !== undefined && passed.has(snapshot)) return undefined;
    const note = (): void => {
      if (snapshot !== undefined) passed.add(snapshot);
    };
    const checking = checkDefinition(keys, past);
    return checking instanceof Promise ? checking.then(note) : note();
  };
}

/** Each embedded read takes its state at its call, so the check follows at once, even if the result comes later. */
function embeddedReads(keys: CollectionKeys, view: OpenView, direct: DirectAccess): Partial<OpenView> {
  const checkLatest = direct.whenChanged(() => void checkDefinition(keys));
  const checkPast = pastCheckOf(keys);
  const check = (options: unknown): void => {
    const past = pastOf(options);
    if (past === undefined) checkLatest();
    else void checkPast(past);
  };
  /** A row that cannot be decoded may belong to a later definition, whose error says more. */
  const explained = (error: unknown, options: unknown): unknown => {
    if (hasCode(error, 'NOKV_ENCODING')) check(options);
    return error;
  };
  const now = (call: 'get' | 'getEntry' | 'getMany' | 'has') => {
    const read = view[call].bind(view);
    return (key: unknown, options: unknown): unknown => {
      let result: unknown;
      try {
        result = read(key, options);
      } catch (error) {
        throw explained(error, options);
      }
      check(options);
      return result;
    };
  };
  const later = <T>(reading: Promise<T>, options: unknown): Promise<T> => {
    try {
      check(options);
      return reading;
    } catch (error) {
      void handled(reading);
      // The read refuses a closed database or a bad snapshot too, and names its own call.
      return isAboutRows(error) ? rejectedWith(error) : reading.then(() => rejectedWith(error));
    }
  };
  return {
    get: now('get'),
    getEntry: now('getEntry'),
    getMany: now('getMany'),
    has: now('has'),
    getAsync: (key, options) => later(view.getAsync(key, options) as Promise<unknown>, options),
    getManyAsync: (given, options) => later(view.getManyAsync(given, options) as Promise<unknown>, options),
    countKeys: (range, options) => later(view.countKeys(range, options), range),
    openScan(options) {
      const scan = view.openScan(options);
      try {
        check(options);
        return scan;
      } catch (error) {
        scan.close();
        throw error;
      }
    },
  };
}

const isAboutRows = (error: unknown): boolean =>
  hasCode(error, 'NOKV_FORMAT') || hasCode(error, 'NOKV_INVALID') || hasCode(error, 'NOKV_NOT_FOUND');

const isPresent = (row: unknown): boolean => row !== undefined;

/** On a cluster, `getAsync` and `getManyAsync` call `get` and `getMany`. */
function clusterReads(keys: CollectionKeys, view: OpenView): Partial<OpenView> {
  const latest = new LatestDefinition(keys);
  const checkPast = pastCheckOf(keys);
  /**
   * Starts the check of a read, and returns a function that completes it once the read has taken its state. A read with
   * `staleMs` may fall back to the latest state, so both states must pass.
   */
  const begin = (options: unknown): ((hasRow: boolean) => Promise<void>) => {
    const past = pastOf(options);
    let early = past && handled((async () => checkPast(past))());
    return async (hasRow) => {
      const started = early;
      // A scan may be read again after a failure.
      early = undefined;
      if (past !== undefined) await (started ?? checkPast(past));
      if (past !== undefined && past.staleMs === undefined) return;
      // A drop may have followed the read, so an empty collection proves nothing about a row that has been found.
      const definition = await latest.read();
      await (hasRow ? mustFitRows(keys, definition, true) : mustFitState(keys, definition, keys.host.store));
    };
  };
  const checked = async <T>(
    read: () => T,
    options: unknown,
    hasRow: (result: unknown) => boolean = isPresent,
  ): Promise<Awaited<T>> => {
    const complete = begin(options);
    let result: Awaited<T>;
    try {
      result = await read();
    } catch (error) {
      if (hasCode(error, 'NOKV_ENCODING')) await complete(true);
      throw error;
    }
    await complete(hasRow(result));
    return result;
  };
  const getMany = (given: unknown): Promise<unknown[]> => getRows(keys, given, (stored) => latest.withRows(stored));
  return {
    get: (key, options) =>
      options === undefined ? getMany([key]).then(([value]) => value) : checked(() => view.get(key, options), options),
    getMany: (given, options) =>
      options === undefined
        ? getMany(given)
        : checked(
            () => view.getMany(given, options),
            options,
            (rows) => (rows as unknown[]).some(isPresent),
          ),
    getEntry: (key, options) => checked(() => view.getEntry(key, options), options),
    has: (key, options) => checked(() => view.has(key, options), options, Boolean),
    countKeys: (range, options) => checked(() => view.countKeys(range, options), range, Boolean),
    openScan: (options) => Object.assign(view.openScan(options), { confirm: begin(options) }),
  };
}

/** Implements a `getMany` without options on a cluster. `read` fetches the rows together with the definition. */
export async function getRows(
  keys: CollectionKeys,
  given: unknown,
  read: (stored: readonly Uint8Array[]) => Promise<RowsWithDefinition>,
): Promise<unknown[]> {
  const { format } = keys;
  const wanted = checkKeys(given as readonly Key[]);
  const { values, definition } = await read(wanted.map((key) => format.keyOf(key) as Uint8Array));
  mustFitRows(keys, definition, values.some(isPresent));
  return values.map((value, i) => value && format.valueFrom(value, wanted[i]));
}
