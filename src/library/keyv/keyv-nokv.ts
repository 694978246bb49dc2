/**
 * A storage adapter of keyv, versions 4 to 6. Rows expire by themselves. Adapters of one program with the same
 * directory share one database: keyv wants one adapter for each namespace. docs/guides/level.md
 */

import { TextDecoder } from 'node:util';
import { deserialize, serialize } from 'node:v8';
import type { Key } from '../../base/arguments/types.js';
import { ClosedError, typeError } from '../../base/errors.js';
import { isUtf8Text } from '../../base/text/utf8.js';
import type { OpenOptions } from '../../engine/options.js';
import { createNodeEnv } from '../../env/node-env.js';
import type { ConnectOptions } from '../client/reach-cluster.js';
import { isClusterRows, reachPlace, refuseUnusableKey } from '../level/cluster-place.js';
import { openForAdapter, refuseLevelDb } from '../level/location.js';
import type { Awaitable, DatabaseOperation, DatabaseRow, DatabaseRows, DatabaseScan } from '../types/database.js';
import type { Db } from '../types/embedded.js';
import { clusterStore, embeddedStore, type KeyStore } from './key-store.js';
import { givenKey, Namespace, type Places, prefixOf, rangesOf } from './namespace.js';

/** An entry of `setMany`. */
export interface KeyvNokvEntry {
  /** The key to write. */
  readonly key: string;
  /** The value to store. */
  readonly value: unknown;
  /** The time to live in milliseconds. */
  readonly ttl?: number | undefined;
}

/** The adapter properties that keyv inspects. */
export interface KeyvNokvOptions {
  [name: string]: unknown;
  /** Names the place of the data. */
  readonly url: string;
  /** Always `sqlite`, because keyv iterates only over the dialects that it knows. */
  readonly dialect: string;
}

type Listener = (error: unknown) => void;

interface Opened {
  readonly store: KeyStore;
  readonly close: () => Promise<void>;
}

const CLUSTER_SCHEME = 'nokv://';
/** More than 100,000 years: programs mean "never" by it. */
const TTL_MS_MAX = 2 ** 52;

const V8_MARK = 0xff;
const decoder = new TextDecoder('utf-8', { ignoreBOM: true });

/**
 * A store for keyv 4, 5 and 6, in a local directory or on a cluster. A program passes it to `Keyv`, which calls the
 * other methods. Give each `Keyv` its own adapter.
 */
export class KeyvNokv {
  /** The properties that keyv inspects. */
  readonly opts: KeyvNokvOptions;
  #namespace = new Namespace();
  readonly #listeners = new Set<Listener>();
  /** The listeners that `Keyv` instances have added, one for each instance and the oldest first. */
  readonly #ofKeyvs: Listener[] = [];
  /** The newest listener while it is not known to be that of a `Keyv`, and the namespace before it was added. */
  #newest: { readonly listener: Listener; readonly namespace: Namespace } | undefined = undefined;
  readonly #open: () => Promise<Opened>;
  #opened: Promise<Opened> | undefined = undefined;
  #isOver = false;
  /** True once keyv 6 has taken this adapter. */
  #isKeyv6 = false;
  /** True if the next listener comes from a `Keyv` of version 6. */
  #expectsKeyv6 = false;
  #hasServedKeys = false;
  #hasSeveralNamespaces = false;

  /**
   * Creates an adapter. `place` is one of these:
   *
   * - A directory, which is created if needed, with the options of `open`. Adapters for one directory share a database.
   * - A cluster as `nokv://HOST:PORT[,HOST:PORT]`, with the options of `connect`.
   * - An open database, a cluster client or a collection of one. It must have no encodings, and the adapter never
   *   closes it.
   * @example
   * ```ts
   * import { Keyv } from 'keyv';
   * import { KeyvNokv } from 'nokv/keyv';
   *
   * const pages = new Keyv(new KeyvNokv('./cache'), { namespace: 'pages', ttl: 60_000 });
   * await pages.set('/', '<html>');
   * console.log(await pages.get('/')); // <html>
   * await pages.disconnect();
   * ```
   * @throws TypeError if `place` is none of these, or if it is already open and cannot use an `encryptionKey`.
   * A failure to open it is an `error` event.
   */
  constructor(place: string | Db | DatabaseRows, options: OpenOptions | ConnectOptions = {}) {
    const isOpen = isByteDb(place) || isClusterRows(place);
    if (!isOpen && (typeof place !== 'string' || place === '')) {
      throw typeError(
        'Cannot store: give the path of a directory, a nokv:// address, or a database or client without encodings',
      );
    }
    const isEncrypted = isByteDb(place) && place.parts.env.encryption !== undefined;
    if (isOpen && !isEncrypted) refuseUnusableKey(options);
    const onDialect = (): void => this.#admitOlderKeyv();
    this.opts = {
      url: urlOf(place),
      // keyv enables iteration only for dialects that it knows, and does not otherwise use the dialect.
      get dialect(): string {
        onDialect();
        return 'sqlite';
      },
    };
    this.#open = () => openPlace(place, options);
    // If opening fails, the first call gets the error too, and opening is retried.
    this.#database().catch((error: unknown) => this.#report(error));
  }

  /** The namespace, which keyv sets. `clear` deletes only the rows of this namespace. */
  get namespace(): string | undefined {
    return this.#namespace.name;
  }

  /**
   * A single `Keyv` may always change its namespace. @throws TypeError if that would give the adapter two namespaces
   */
  set namespace(name: string | undefined) {
    this.#changeNamespace(this.#namespace.renamed(name));
  }

  /**
   * keyv does not say which `Keyv` calls `clear`, so an adapter cannot fully serve two namespaces, and it refuses the
   * second one. The exception is an adapter that has already served keys under keyv 4 or 5: keyv's own test suite
   * requires that it accepts another namespace. Its keys carry their namespace and stay apart, and `clear` is refused
   * instead.
   */
  #changeNamespace(next: Namespace): void {
    if (this.#ofKeyvs.length > 1 && prefixOf(next.name) !== prefixOf(this.namespace)) {
      if (this.#isKeyv6 || !this.#hasServedKeys) {
        this.#listeners.delete(this.#ofKeyvs.pop() as Listener);
        throw sharedAdapter(`use namespace "${next.name ?? ''}"`);
      }
      this.#hasSeveralNamespaces = true;
    }
    this.#namespace = next;
  }

  /**
   * A `Keyv` of version 4 or 5 adds a listener, sets the namespace and then reads the dialect. An application may take
   * the first two steps too, so only the third identifies a `Keyv`. This method then checks its change of the
   * namespace. @throws TypeError
   */
  #admitOlderKeyv(): void {
    const [newest, next] = [this.#newest, this.#namespace];
    this.#newest = undefined;
    if (newest === undefined || newest.namespace === next) return;
    this.#ofKeyvs.push(newest.listener);
    this.#namespace = newest.namespace;
    this.#changeNamespace(next);
  }

  /**
   * Only keyv 6 reads this property, when it takes an adapter, and this is how the adapter learns the version. Because
   * no capabilities are declared, keyv 6 passes relative TTLs, as keyv 4 and 5 do. @internal
   */
  get capabilities(): undefined {
    this.#isKeyv6 = true;
    this.#expectsKeyv6 = true;
    return undefined;
  }

  /** Adds a listener. The only event is `error`. */
  on(event: string, listener: Listener): this {
    if (event !== 'error') return this;
    this.#listeners.add(listener);
    if (this.#expectsKeyv6) this.#ofKeyvs.push(listener);
    else this.#newest = { listener, namespace: this.#namespace };
    this.#expectsKeyv6 = false;
    return this;
  }

  /** Resolves to the value of a key, or to undefined if the key is absent or has expired. */
  async get(key: string): Promise<unknown> {
    return this.#read((db) => {
      const places = this.#placesOf(key);
      if (places.length > 1) return valuesOf(db, [places]).then(([value]) => value);
      const found = db.get(places[0]);
      return found instanceof Promise ? found.then(decoded) : decoded(found);
    });
  }

  /** Resolves to the values of several keys, in their order. An absent key gives undefined. */
  async getMany(keys: readonly string[]): Promise<unknown[]> {
    return this.#read((db) =>
      valuesOf(
        db,
        keys.map((key) => this.#placesOf(key)),
      ),
    );
  }

  /** Resolves to true if the key exists. */
  async has(key: string): Promise<boolean> {
    return (await this.hasMany([key])).includes(true);
  }

  /** Resolves to whether each of the keys exists. */
  async hasMany(keys: readonly string[]): Promise<boolean[]> {
    return this.#read((db) =>
      firstOfEach(
        keys.map((key) => this.#placesOf(key)),
        (all) => db.hasMany(all),
        Boolean,
      ),
    );
  }

  /** Stores a value. With `ttl`, it expires after that many milliseconds. */
  async set(key: string, value: unknown, ttl?: number): Promise<boolean> {
    const db = await this.#database();
    await db.batch(writesOf(this.#placesOf(key), value, ttl));
    return true;
  }

  /** Writes all entries atomically. */
  async setMany(entries: readonly KeyvNokvEntry[]): Promise<boolean[]> {
    const db = await this.#database();
    await db.batch(entries.flatMap(({ key, value, ttl }) => writesOf(this.#placesOf(key), value, ttl)));
    return entries.map(() => true);
  }

  /** Deletes a key, and resolves to whether it existed. */
  async delete(key: string): Promise<boolean> {
    return (await this.#deleteEach([key])).includes(true);
  }

  /**
   * Deletes the keys atomically, and resolves to whether any of them existed. Under keyv 6, it resolves to one result
   * per key.
   */
  deleteMany(keys: readonly string[]): Promise<boolean>;
  async deleteMany(keys: readonly string[]): Promise<boolean | boolean[]> {
    const existed = await this.#deleteEach(keys);
    return this.#isKeyv6 ? existed : existed.includes(true);
  }

  /** Returns for each key whether it existed. A key that is repeated no longer exists the second time. */
  async #deleteEach(keys: readonly string[]): Promise<boolean[]> {
    const db = await this.#database();
    const places = keys.map((key) => this.#placesOf(key));
    const stored = places.flat();
    // The delete does not wait for the lookup, or a later write could overtake it. The lookup sees the keys as of its
    // call. Absent keys are deleted too, because a write to them may be in flight.
    const lookup = db.hasMany(stored, true);
    const [found] = await Promise.all([
      // An asynchronous lookup fails too late to stop the delete, so the call must not reject. The keys then count as
      // present.
      lookup instanceof Promise ? lookup.catch(() => stored.map(() => true)) : lookup,
      db.batch(stored.map(deleteOf)),
    ]);
    const existed = await firstOfEach(places, () => found, Boolean);
    const seen = new Set<string>();
    return keys.map((key, i) => {
      const isFirst = !seen.has(key);
      seen.add(key);
      return isFirst && existed[i] === true;
    });
  }

  /**
   * Deletes the rows of the namespace, or all rows outside collections if there is no namespace.
   * @throws TypeError if the adapter has several namespaces.
   */
  async clear(): Promise<void> {
    if (this.#hasSeveralNamespaces) throw sharedAdapter('clear');
    const db = await this.#database();
    await db.clear(rangesOf(this.namespace));
  }

  /** Iterates over a snapshot of the rows in key order. */
  async *iterator(namespace?: string): AsyncGenerator<[string, unknown], void> {
    const db = await this.#database();
    const [own, former] = rangesOf(namespace);
    const rows = former === undefined ? db.scan(own) : merged(db.scan(own), db.scan(former), own.length);
    for await (const { key, value } of rows) {
      const given = givenKey(key, namespace);
      if (given !== undefined) yield [given, fromBytes(value)];
    }
  }

  /**
   * Closes the client or the database that the adapter has opened. A database that other adapters use stays open until
   * the last one disconnects.
   */
  async disconnect(): Promise<void> {
    this.#isOver = true;
    const shared = await this.#opened?.catch(() => undefined);
    await shared?.close();
  }

  #placesOf(key: string): Places {
    this.#hasServedKeys = true;
    return this.#namespace.placesOf(key);
  }

  /** Runs a read and also emits its error as an event, because keyv swallows read errors. */
  async #read<T>(read: (db: KeyStore) => T | Promise<T>): Promise<T> {
    try {
      return await read(await this.#database());
    } catch (error) {
      this.#report(error);
      throw error;
    }
  }

  async #database(): Promise<KeyStore> {
    if (this.#opened === undefined) {
      if (this.#isOver) throw new ClosedError('use this adapter', 'adapter');
      const opening = this.#open();
      this.#opened = opening;
      opening.catch(() => (this.#opened = undefined));
    }
    return (await this.#opened).store;
  }

  #report(error: unknown): void {
    for (const listener of this.#listeners) listener(error);
  }
}

function sharedAdapter(action: string): TypeError {
  return typeError(
    `Cannot ${action}: Keyv instances with different namespaces share this adapter. ` +
      'Give each Keyv its own new KeyvNokv(...); adapters with the same directory share one database',
  );
}

/** True for a database without encodings. It may be a shared handle, or come from another copy of the library. */
function isByteDb(place: unknown): place is Db {
  const db = place as Partial<Db> | null | undefined;
  return db?.engine !== undefined && db.format?.isPlain === true;
}

function urlOf(place: string | DatabaseRows): string {
  if (typeof place === 'string') return place.startsWith(CLUSTER_SCHEME) ? place : `nokv:${place}`;
  return isByteDb(place) ? `nokv:${place.workdir}` : CLUSTER_SCHEME;
}

async function openPlace(place: string | DatabaseRows, options: OpenOptions | ConnectOptions): Promise<Opened> {
  if (typeof place !== 'string') {
    const store = isByteDb(place) ? embeddedStore(place) : clusterStore(place);
    return { store, close: () => Promise.resolve() };
  }
  if (place.startsWith(CLUSTER_SCHEME)) {
    const addresses = place.slice(CLUSTER_SCHEME.length);
    const { rows, close } = await reachPlace(addresses, options as ConnectOptions);
    const store = clusterStore(rows);
    // The empty batch passes the gate after the writes that wait there, and the client then waits for those.
    return { store, close: () => store.batch([]).then(close) };
  }
  const env = createNodeEnv();
  refuseLevelDb(env.fs, place);
  const { db, close } = await openForAdapter(env, place, options as OpenOptions, true);
  return { store: embeddedStore(db), close };
}

function decoded(bytes: Uint8Array | undefined): unknown {
  return bytes === undefined ? undefined : fromBytes(bytes);
}

async function valuesOf(db: KeyStore, places: readonly Places[]): Promise<unknown[]> {
  return (
    await firstOfEach(
      places,
      (keys) => db.getMany(keys),
      (value) => value !== undefined,
    )
  ).map(decoded);
}

/** The row in the former place is deleted, or it would reappear when the new one expires. */
function writesOf([key, former]: Places, value: unknown, ttl: number | undefined): DatabaseOperation[] {
  const write = operationOf(key, value, ttl);
  return former === undefined ? [write] : [write, deleteOf(former)];
}

/**
 * Builds the write for an entry. An already expired value is not stored, and a missing or infinite TTL means no expiry.
 */
function operationOf(key: Key, value: unknown, ttl: number | undefined): DatabaseOperation {
  if (ttl === undefined || !Number.isFinite(ttl) || ttl > TTL_MS_MAX) {
    return { type: 'put', key, value: toBytes(value) };
  }
  if (ttl <= 0) return { type: 'del', key };
  return { type: 'put', key, value: toBytes(value), ttlMs: Math.ceil(ttl) };
}

const deleteOf = (key: Key): DatabaseOperation => ({ type: 'del', key });

/** Reads all places of several keys with one call, and returns the first result of each key that `isFound` accepts. */
async function firstOfEach<T>(
  places: readonly Places[],
  read: (keys: readonly Key[]) => Awaitable<T[]>,
  isFound: (result: T) => boolean,
): Promise<T[]> {
  const results = await read(places.flat());
  let at = 0;
  return places.map(({ length }) => {
    const first = at;
    at += length;
    return results[isFound(results[first] as T) ? first : at - 1] as T;
  });
}

/** Merges the rows of a namespace with those in its former range. Both have prefixes of `prefixBytes` bytes. */
async function* merged(own: DatabaseScan, former: DatabaseScan, prefixBytes: number): AsyncGenerator<DatabaseRow> {
  try {
    let [a, b] = [await own.next(), await former.next()];
    while (a !== undefined || b !== undefined) {
      const order = a && b ? Buffer.compare(a.key.subarray(prefixBytes), b.key.subarray(prefixBytes)) : a ? -1 : 1;
      yield (order <= 0 ? a : b) as DatabaseRow;
      if (order <= 0) a = await own.next();
      if (order >= 0) b = await former.next();
    }
  } finally {
    own.close();
    former.close();
  }
}

/**
 * Encodes keyv's values. Strings are stored as UTF-8. Other values, which occur without a serializer, use V8's
 * serialization, whose first byte never occurs in UTF-8.
 * @throws Error for what can not be cloned, such as a function
 */
function toBytes(value: unknown): Uint8Array {
  return typeof value === 'string' && isUtf8Text(value) ? Buffer.from(value) : serialize(value);
}

function fromBytes(bytes: Uint8Array): unknown {
  return bytes[0] === V8_MARK ? (deserialize(bytes) as unknown) : decoder.decode(bytes);
}
