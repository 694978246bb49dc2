/** DUMP and RESTORE, with the payloads of Redis. See docs/guides/redis-import.md. */

import { MIB } from '../../base/limits.js';
import { arg, isWord, positionArg, STRING_BYTES_MAX } from '../arguments/data-arguments.js';
import { goneAfter } from '../arguments/expiry-time.js';
import { COUNT_VALUES, NO_EXPIRY } from '../backend.js';
import type { KeyCommand } from '../command.js';
import { Collection } from '../keyspace/collection.js';
import { EVENT_GENERIC } from '../keyspace/events.js';
import type { Keyspace } from '../keyspace/keyspace.js';
import { SYNTAX_ERROR } from '../protocol/error-text.js';
import { OK, RedisError, type Reply } from '../protocol/reply.js';
import { check, RdbError } from '../rdb/format.js';
import { type Item, itemBytes } from '../rdb/items.js';
import { itemsOf, type Payload, requirePayload, sealPayload } from '../rdb/payload.js';
import { RdbOutput } from '../rdb/rdb-output.js';
import { storeItems } from '../rdb/store-items.js';
import { writeValue } from '../rdb/write-value.js';
import { NameSet } from '../types/table/member-ref.js';
import { MemberTable } from '../types/table/member-table.js';
import { GROW, keyCommand, ONE_KEY, READ } from './command-specs.js';
import { wholeValueOf } from './object.js';

const DUMP_BYTES_MAX = 1024 * MIB;
/** The size limit for RESTORE, which is a single commit that must fit in memory. */
const RESTORE_ELEMENTS_MAX = 1_000_000;
const PORTION_ITEMS = 4096;
const FREQUENCY_MAX = 255;
const TOO_LARGE = new RedisError(
  `ERR RESTORE takes up to ${RESTORE_ELEMENTS_MAX} elements and 512 MiB: use "nokv redis import"`,
);

export class DumpOutput extends RdbOutput {
  override reserve(more: number): void {
    if (this.length + more > DUMP_BYTES_MAX) {
      throw new RedisError('ERR DUMP gives up to 1 GiB: read this key in parts');
    }
    super.reserve(more);
  }
}

/** Returns undefined if DUMP answers nil. */
export function valueToDump(keyspace: Keyspace, key: Buffer): Uint8Array | Collection | undefined {
  const value = wholeValueOf(keyspace, key);
  // RESTORE refuses a hash without fields.
  if (value instanceof Collection && value.type === 'hash' && new MemberTable(value).size === 0) return undefined;
  return value;
}

function dump(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const value = valueToDump(keyspace, arg(args, 1));
  if (value === undefined) return null;
  const output = new DumpOutput();
  writeValue(output, value);
  return sealPayload(output);
}

/** IDLETIME and FREQ are checked, and not kept: a restored key counts as just used. */
function restoreOptions(args: readonly Buffer[]): { replaces: boolean; isAbsolute: boolean } {
  const options = { replaces: false, isAbsolute: false };
  let hint: 'idletime' | 'freq' | undefined;
  for (let i = 4; i < args.length; i++) {
    const word = arg(args, i);
    const hasValue = i + 1 < args.length;
    if (isWord(word, 'replace')) {
      options.replaces = true;
    } else if (isWord(word, 'absttl')) {
      options.isAbsolute = true;
    } else if (isWord(word, 'idletime') && hasValue && hint !== 'freq') {
      hint = 'idletime';
      if (positionArg(args, ++i) < 0) throw new RedisError('ERR Invalid IDLETIME value, must be >= 0');
    } else if (isWord(word, 'freq') && hasValue && hint !== 'idletime') {
      hint = 'freq';
      const frequency = positionArg(args, ++i);
      if (frequency < 0 || frequency > FREQUENCY_MAX) {
        throw new RedisError('ERR Invalid FREQ value, must be >= 0 and <= 255');
      }
    } else {
      throw SYNTAX_ERROR;
    }
  }
  return options;
}

function restore(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const { replaces, isAbsolute } = restoreOptions(args);
  const key = arg(args, 1);
  if (keyspace.has(key) && !replaces) throw new RedisError('BUSYKEY Target key name already exists.');
  const ttl = positionArg(args, 2);
  if (ttl < 0) throw new RedisError('ERR Invalid TTL value, must be >= 0');
  const lastMs = isAbsolute ? ttl : keyspace.nowMs + ttl;
  const payload = checkedPayload(arg(args, 3));
  const existed = keyspace.delete(key);
  if (ttl > 0 && lastMs <= keyspace.nowMs) {
    if (existed) keyspace.notify(EVENT_GENERIC, 'del', key);
    return OK;
  }
  const portion: Item[] = [];
  for (const item of itemsOf(payload)) {
    if (portion.length === PORTION_ITEMS) storeItems(keyspace, key, portion.splice(0), NO_EXPIRY);
    portion.push(item as Item);
  }
  storeItems(keyspace, key, portion, ttl === 0 ? NO_EXPIRY : goneAfter(lastMs));
  if (ttl > 0 && !isAbsolute) keyspace.onRelativeExpiry(goneAfter(lastMs));
  // All fields of a hash may have expired.
  if (keyspace.has(key)) keyspace.notify(EVENT_GENERIC, 'restore', key);
  else if (existed) keyspace.notify(EVENT_GENERIC, 'del', key);
  return OK;
}

/** Validates the whole payload before anything is written. @throws RedisError */
function checkedPayload(bytes: Buffer): Payload {
  const payload = requirePayload(bytes);
  try {
    checkItems(payload);
  } catch (error) {
    throw error instanceof RdbError ? new RedisError('ERR Bad data format') : error;
  }
  return payload;
}

function checkItems(payload: Payload): void {
  const names = new NameSet();
  let count = 0;
  let bytes = 0;
  for (const item of itemsOf(payload)) {
    if (item.type === 'unsupported') {
      throw new RedisError(`ERR Bad data format: ${item.what} is not supported by nokv`);
    }
    bytes += itemBytes(item);
    if (++count > RESTORE_ELEMENTS_MAX || bytes > STRING_BYTES_MAX) throw TOO_LARGE;
    if (item.type !== 'stream' && 'name' in item) check(names.add(item.name), 'a member comes twice');
  }
  check(count > 0, 'the collection is empty');
}

export const DUMP_COMMANDS: readonly KeyCommand[] = [
  { ...keyCommand('dump', 2, READ, ONE_KEY, dump), counting: COUNT_VALUES },
  keyCommand('restore', -4, GROW, ONE_KEY, restore),
];
