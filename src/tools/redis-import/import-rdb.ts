/**
 * Imports an RDB file in two passes. The first, the survey, reads the whole file and writes nothing, so a corrupt file changes
 * nothing. The second pass writes the keys. See docs/guides/redis-import.md.
 */
import { NokvError } from '../../base/errors.js';
import { KEY_BYTES_MAX, KIB, MIB } from '../../base/limits.js';
import type { Backend } from '../../redis/backend.js';
import { STRING_BYTES_MAX } from '../../redis/commands/data-arguments.js';
import { DATABASES, rowKeyOf } from '../../redis/keyspace/row-keys.js';
import { RdbError } from '../../redis/rdb/format.js';
import { itemBytes } from '../../redis/rdb/items.js';
import { type KeyStart, RdbFileReader, type RdbRecord } from '../../redis/rdb/read-file.js';
import { KeyWriter, type OutcomeCounts } from './key-writer.js';

/** The limit of one cluster write, minus room for the keys and index pages that are written with an element. */
const CLUSTER_ITEM_BYTES_MAX = 16 * MIB - 512 * KIB;

export interface RdbSource {
  /** The name of the source in messages. */
  readonly name: string;
  /** Returns the content. Every call starts again at the first byte. */
  chunks(): AsyncIterable<Uint8Array>;
}

export interface PassOptions {
  /** The only database to import, or undefined for all. */
  readonly onlyDb: number | undefined;
  readonly signal: AbortSignal;
  /** Called with the numbers of bytes and keys that have been read. */
  readonly onProgress: (bytes: number, keys: number) => void;
}

export interface SurveyOptions extends PassOptions {
  readonly isForCluster: boolean;
  /** Called once for each key that cannot be stored. It may throw. */
  readonly onUnsupported: (key: KeyStart, what: string) => void;
  /** Called for content other than keys: functions and module state. */
  readonly onExtra: (what: string) => void;
}

export interface Survey {
  readonly version: number;
  /** The ordinals of the keys that cannot be stored, in ascending order and counted from 1. */
  readonly unsupported: readonly number[];
}

/** @throws NokvError NOKV_CORRUPTION, NOKV_FORMAT */
export async function surveyRdb(source: RdbSource, options: SurveyOptions): Promise<Survey> {
  const unsupported: number[] = [];
  const version = await readPass(source, options, (record, start, position) => {
    if (record.type === 'extra') options.onExtra(record.what);
    const problem = problemOf(record, options.isForCluster);
    if (problem === undefined || start === undefined || unsupported.at(-1) === position) return;
    unsupported.push(position);
    options.onUnsupported(start, problem);
  });
  return { version, unsupported };
}

function problemOf(record: RdbRecord, isForCluster: boolean): string | undefined {
  switch (record.type) {
    case 'unsupported':
      return record.what;
    case 'key':
      if (record.db >= DATABASES) return `a database above ${DATABASES - 1}`;
      return rowKeyOf(record.db, record.key).length > KEY_BYTES_MAX
        ? `a name of ${record.key.length} bytes`
        : undefined;
    case 'extra':
    case 'end':
      return undefined;
    default: {
      const bytes = itemBytes(record);
      if (bytes <= (isForCluster ? CLUSTER_ITEM_BYTES_MAX : STRING_BYTES_MAX)) return undefined;
      return `a string or an element of ${bytes} bytes${isForCluster ? ' on a cluster' : ''}`;
    }
  }
}

/** Writes all keys except those that the survey has found unsupported. @throws the errors of the backend */
export async function writeRdb(
  backend: Backend,
  source: RdbSource,
  { unsupported }: Survey,
  options: PassOptions & { readonly keepsExisting: boolean },
): Promise<OutcomeCounts> {
  const writer = new KeyWriter(backend, options.keepsExisting);
  let skipped = 0;
  try {
    await readPass(source, options, (record, _start, position) => {
      if (position === unsupported[skipped]) skipped += record.type === 'end' ? 1 : 0;
      else if (record.type === 'key') writer.begin(record);
      else if (record.type === 'end') writer.end();
      else if (record.type === 'unsupported')
        throw new RdbError('the file changed during the import');
      else if (record.type !== 'extra') writer.add(record);
      return writer.isFull ? writer.write() : undefined;
    });
    await writer.finish();
  } catch (error) {
    // If the cleanup fails too, the temporary key expires by itself.
    await writer.abandon().catch(() => undefined);
    throw error;
  }
  return writer.counts;
}

/** Calls `visit` with each record, the key to which it belongs, and that key's ordinal. Returns the RDB version of the file. */
async function readPass(
  source: RdbSource,
  { onlyDb, signal, onProgress }: PassOptions,
  visit: (record: RdbRecord, start: KeyStart | undefined, position: number) => Promise<void> | void,
): Promise<number> {
  const reader = new RdbFileReader();
  let start: KeyStart | undefined;
  let position = 0;
  try {
    for await (const chunk of source.chunks()) {
      signal.throwIfAborted();
      for (const record of reader.read(chunk)) {
        if (record.type === 'key') start = record;
        if (onlyDb !== undefined && start?.db !== onlyDb && record.type !== 'extra') continue;
        if (record.type === 'key') position++;
        const writing = visit(record, start, position);
        if (writing === undefined) continue;
        await writing;
        onProgress(reader.offset, position);
        signal.throwIfAborted();
      }
      onProgress(reader.offset, position);
    }
    reader.end();
  } catch (error) {
    throw error instanceof RdbError ? unreadable(source.name, reader.offset, error) : error;
  }
  return reader.version;
}

function unreadable(name: string, offset: number, { message, isUnknown }: RdbError): NokvError {
  return new NokvError(
    isUnknown ? 'NOKV_FORMAT' : 'NOKV_CORRUPTION',
    `Cannot import ${name}: ${message}`,
    {
      hint: isUnknown
        ? 'Give an uncompressed RDB file of Redis up to 8.8 or Valkey up to 9.1, with the types that Redis 7.0 has'
        : 'Copy the file again, or make a new one with "redis-cli --rdb FILE"',
      details: { offset },
    },
  );
}
