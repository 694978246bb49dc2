/** The calls that the keyv adapter makes, on an embedded database and on a cluster. */

import type { Key } from '../../base/arguments/types.js';
import { prefixEnd } from '../../base/key-range.js';
import { WriteGate } from '../level/write-gate.js';
import type { Awaitable, DatabaseOperation, DatabaseRows, DatabaseScan } from '../types/database.js';
import type { Db } from '../types/embedded.js';
import type { Places } from './namespace.js';

export interface KeyStore {
  get(key: Key): Awaitable<Uint8Array | undefined>;
  getMany(keys: readonly Key[]): Awaitable<(Uint8Array | undefined)[]>;
  /** With `isBeforeWrite`, the result does not include the writes that this store makes after the call. */
  hasMany(keys: readonly Key[], isBeforeWrite?: boolean): Awaitable<boolean[]>;
  batch(operations: readonly DatabaseOperation[]): Promise<void>;
  clear(prefixes: Places): Promise<void>;
  scan(prefix: Key): DatabaseScan;
}

/**
 * Reads are asynchronous only while the disk is slow, because a blocking read from the page cache is several times
 * cheaper.
 */
export function embeddedStore(db: Db): KeyStore {
  const rows: DatabaseRows = db;
  const isSlow = (): boolean => db.parts.asyncReader.isDiskSlow;
  // With multiProcess, separate calls of `has` could see a part of another process's batch.
  const hasEach = (keys: readonly Key[]): boolean[] =>
    db.options.multiProcess === true
      ? db.view((view) => keys.map((key) => view.has(key)))
      : keys.map((key) => db.has(key));
  return {
    get: (key) => (isSlow() ? db.getAsync(key) : db.get(key)),
    getMany: (keys) => (isSlow() ? db.getManyAsync(keys) : db.getMany(keys)),
    hasMany: (keys) => (isSlow() ? db.parts.asyncReader.hasMany(keys) : hasEach(keys)),
    batch: (operations) => rows.batch(operations),
    clear: (prefixes) =>
      prefixes.length === 1 ? db.clear({ prefix: prefixes[0] }) : rows.batch(prefixes.map(deleteOf)),
    scan: (prefix) => db.scan({ prefix }),
  };
}

/** Returns the delete of all keys with a prefix that ends in a colon. */
function deleteOf(prefix: Key): DatabaseOperation {
  return { type: 'deleteRange', start: prefix, end: prefixEnd(Buffer.from(prefix)) as Uint8Array };
}

export function clusterStore(rows: DatabaseRows): KeyStore {
  const gate = new WriteGate();
  const hasMany = async (keys: readonly Key[]): Promise<boolean[]> => {
    if (keys.length === 1) return [await rows.has(keys[0] as Key)];
    // One request with the values is cheaper than a request for each key.
    return (await rows.getMany(keys)).map((value) => value !== undefined);
  };
  const clear = async (prefixes: Places): Promise<void> => {
    await Promise.all(prefixes.map((prefix) => rows.clear({ prefix })));
  };
  return {
    get: (key) => rows.get(key),
    getMany: (keys) => rows.getMany(keys),
    hasMany: (keys, isBeforeWrite = false) => (isBeforeWrite ? gate.hold(hasMany(keys)) : hasMany(keys)),
    batch: (operations) => gate.pass(() => rows.batch(operations)),
    clear: (prefixes) => gate.hold(gate.pass(() => clear(prefixes))),
    scan: (prefix) => rows.scan({ prefix }),
  };
}
