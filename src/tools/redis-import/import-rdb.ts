/**
 * Imports an RDB file in two passes. The first, the survey, reads the whole file and writes nothing, so a corrupt file
 * changes nothing. The second pass writes the function libraries and the keys. See docs/guides/redis-import.md.
 */

import { NokvError } from '../../base/errors.js';
import { KEY_BYTES_MAX, MIB } from '../../base/limits.js';
import { classifyKey } from '../../library/indexes/tools/tools.js';
import { STRING_BYTES_MAX } from '../../redis/arguments/data-arguments.js';
import type { Backend } from '../../redis/backend.js';
import { RedisError } from '../../redis/protocol/reply.js';
import { RdbError } from '../../redis/rdb/format.js';
import { itemBytes, type StringItem } from '../../redis/rdb/items.js';
import { type KeyStart, RdbFileReader, type RdbRecord } from '../../redis/rdb/read-file.js';
import { CLUSTER_ITEM_BYTES_MAX } from '../../redis/rdb/store-items.js';
import { DATABASES, rowKeyOf } from '../../redis/rows/row-keys.js';
import { type LoadedLibrary, parseLibrary } from '../../redis/scripting/functions/library.js';
import { ImportLoader, reasonOf, storeLibraries } from './import-libraries.js';
import { KeyWriter, type OutcomeCounts } from './key-writer.js';

/** A string that is too large for one row of a cluster is written in parts of this size. */
const STRING_PART_BYTES = MIB;

export interface RdbSource {
  /** The name of the source in messages. */
  readonly name: string;
  /** Returns the content. Every call starts again at the first byte. */
  chunks(): AsyncIterable<Uint8Array>;
}

export interface PassOptions {
  /** The only database to import, or undefined for all. */
  readonly onlyDb: number | undefined;
  /** True if commands may follow the snapshot, as in an append-only file. */
  readonly mayHaveTail?: boolean;
  readonly signal: AbortSignal;
  /** Called with the numbers of bytes and keys that have been read. */
  readonly onProgress: (bytes: number, keys: number) => void;
}

export interface SurveyOptions extends PassOptions {
  readonly isForCluster: boolean;
  /** Called once for each key that cannot be stored. It may throw. */
  readonly onUnsupported: (key: KeyStart, what: string) => void;
  /** Called for the state that a module keeps outside keys, which is left out. */
  readonly onExtra: (what: string) => void;
  /** Called for each function library that does not load. It may throw. */
  readonly onBadLibrary: (problem: string) => void;
}

export interface Survey {
  readonly version: number;
  /** The size of the snapshot. */
  readonly bytes: number;
  /** True if the snapshot is the base of an append-only file. */
  readonly isAofBase: boolean;
  readonly libraries: readonly LoadedLibrary[];
  readonly isForCluster: boolean;
  /** The ordinals of the keys that cannot be stored, in ascending order and counted from 1. */
  readonly unsupported: readonly number[];
}

/** @throws NokvError NOKV_CORRUPTION, NOKV_FORMAT */
export async function surveyRdb(source: RdbSource, options: SurveyOptions): Promise<Survey> {
  const unsupported: number[] = [];
  const libraries: LoadedLibrary[] = [];
  const loader = new ImportLoader();
  const { isForCluster } = options;
  const { version, offset, isAofBase } = await readPass(source, options, (record, start, position) => {
    if (record.type === 'extra') options.onExtra(`${record.what}: modules are not supported`);
    if (record.type === 'library') libraries.push(...loadLibrary(loader, record.text, options));
    const problem = problemOf(record, isForCluster);
    if (problem === undefined || start === undefined || unsupported.at(-1) === position) return;
    unsupported.push(position);
    options.onUnsupported(start, problem);
  });
  return {
    version,
    bytes: offset,
    isAofBase,
    libraries,
    isForCluster,
    unsupported,
  };
}

function needsChunks({ value }: StringItem, isForCluster: boolean): boolean {
  return isForCluster && value.length > CLUSTER_ITEM_BYTES_MAX;
}

function addInParts(writer: KeyWriter, { value }: StringItem): void {
  for (let at = 0; at < value.length; at += STRING_PART_BYTES) {
    writer.add({ type: 'string', value: value.subarray(at, at + STRING_PART_BYTES), at });
  }
}

/** Returns the library, or nothing if it does not load. */
function loadLibrary(loader: ImportLoader, text: Buffer, { onBadLibrary }: SurveyOptions): LoadedLibrary[] {
  try {
    return [loader.load(parseLibrary(Buffer.from(text), loader.sha1))];
  } catch (error) {
    if (!(error instanceof RedisError)) throw error;
    const name = /name=["']?(\w+)/i.exec(text.toString('latin1', 0, 200))?.[1];
    onBadLibrary(`the function library ${name ?? 'without a name'}: ${reasonOf(error)}`);
    return [];
  }
}

function problemOf(record: RdbRecord, isForCluster: boolean): string | undefined {
  switch (record.type) {
    case 'unsupported':
      return record.what;
    case 'key':
      if (record.db >= DATABASES) return `a database above ${DATABASES - 1}`;
      // A write through the gateway's backend would bypass the indexes of that collection.
      if (record.db === 0 && classifyKey(record.key) !== undefined) return 'a stored key of a defined collection';
      return rowKeyOf(record.db, record.key).length > KEY_BYTES_MAX
        ? `a name of ${record.key.length} bytes`
        : undefined;
    case 'extra':
    case 'library':
    case 'end':
      return undefined;
    default: {
      const bytes = itemBytes(record);
      const isClusterRow = isForCluster && record.type !== 'string';
      if (bytes <= (isClusterRow ? CLUSTER_ITEM_BYTES_MAX : STRING_BYTES_MAX)) return undefined;
      return `a string or an element of ${bytes} bytes${isClusterRow ? ' on a cluster' : ''}`;
    }
  }
}

/**
 * Writes the libraries, and all keys except those that the survey has found unsupported. @throws the errors of the
 * backend
 */
export async function writeRdb(
  backend: Backend,
  source: RdbSource,
  { unsupported, libraries, isForCluster }: Survey,
  options: PassOptions & { readonly keepsExisting: boolean },
): Promise<OutcomeCounts & { readonly libraries: number }> {
  const stored = await storeLibraries(backend, libraries, options.keepsExisting);
  const writer = new KeyWriter(backend, options.keepsExisting);
  let skipped = 0;
  try {
    await readPass(source, options, (record, _start, position) => {
      if (position === unsupported[skipped]) skipped += record.type === 'end' ? 1 : 0;
      else if (record.type === 'key') writer.begin(record);
      else if (record.type === 'end') writer.end();
      else if (record.type === 'unsupported') throw new RdbError('the file changed during the import');
      else if (record.type === 'string' && needsChunks(record, isForCluster)) addInParts(writer, record);
      else if (record.type !== 'extra' && record.type !== 'library') writer.add(record);
      return writer.isFull ? writer.write() : undefined;
    });
    await writer.finish();
  } catch (error) {
    // If the cleanup fails too, the temporary key expires by itself.
    await writer.abandon().catch(() => undefined);
    throw error;
  }
  return { ...writer.counts, libraries: stored };
}

/** Calls `visit` with each record, the key to which it belongs, and that key's ordinal. Returns the finished reader. */
async function readPass(
  source: RdbSource,
  { onlyDb, mayHaveTail = false, signal, onProgress }: PassOptions,
  visit: (record: RdbRecord, start: KeyStart | undefined, position: number) => Promise<void> | void,
): Promise<RdbFileReader> {
  const reader = new RdbFileReader(mayHaveTail);
  let start: KeyStart | undefined;
  let position = 0;
  try {
    for await (const chunk of source.chunks()) {
      signal.throwIfAborted();
      for (const record of reader.read(chunk)) {
        if (record.type === 'key') start = record;
        const isOfKey = record.type !== 'extra' && record.type !== 'library';
        if (onlyDb !== undefined && start?.db !== onlyDb && isOfKey) continue;
        if (record.type === 'key') position++;
        const writing = visit(record, start, position);
        if (writing === undefined) continue;
        await writing;
        onProgress(reader.offset, position);
        signal.throwIfAborted();
      }
      onProgress(reader.offset, position);
      if (mayHaveTail && reader.isDone) break;
    }
    reader.end();
  } catch (error) {
    throw error instanceof RdbError ? unreadable(source.name, reader.offset, error) : error;
  }
  return reader;
}

function unreadable(name: string, offset: number, { message, isUnknown }: RdbError): NokvError {
  return new NokvError(isUnknown ? 'NOKV_FORMAT' : 'NOKV_CORRUPTION', `Cannot import ${name}: ${message}`, {
    hint: isUnknown
      ? 'Give an uncompressed RDB file of Redis up to 8.8 or Valkey up to 9.1, with the types that Redis 7.4 has. ' +
        'For an append-only file, give its directory, or a file named *.aof'
      : 'Copy the file again, or make a new one with "redis-cli --rdb FILE"',
    details: { offset },
  });
}
