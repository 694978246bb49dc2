/**
 * Converts an append-only file to an RDB stream, by replaying it into a scratch database. The commands must not run on
 * the target, where they would merge with existing keys, and where a repeated import would apply them twice.
 *
 * The clock of the scratch database stands still in 1970, because no key may expire during the replay: a later command
 * may extend its lifetime or read it. Redis loads the file in the same way. The import of the stream then leaves out
 * what has expired.
 */

import type { Env } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { withWallTime } from '../../base/time/wall-time.js';
import { ALL_KEYS, type Backend } from '../../redis/backend.js';
import { AbortedError } from '../../redis/protocol/reply.js';
import { RdbError } from '../../redis/rdb/format.js';
import { openDatabaseStore } from '../../server/redis/redis-store.js';
import { AofCommands } from './aof-commands.js';
import { AofReader } from './aof-reader.js';
import { ImportLoader } from './import-libraries.js';
import { type RdbSource, type Survey, type SurveyOptions, surveyRdb, writeRdb } from './import-rdb.js';
import { storeAsRdb } from './store-as-rdb.js';

const STOPPED_MS = 1;

export interface AofSource extends RdbSource {
  readonly bytes: number;
  /** Returns the content from the offset `start` on. */
  chunks(start?: number): AsyncIterable<Uint8Array>;
}

export interface ReplayOptions extends Pick<SurveyOptions, 'signal' | 'onUnsupported' | 'onExtra' | 'onBadLibrary'> {
  /** An empty directory, which the caller removes afterwards. */
  readonly scratch: string;
  /** Called with the number of bytes that have been replayed. */
  readonly onProgress: (bytes: number) => void;
  /** Called for each command that cannot run. It may throw. */
  readonly onBadCommand: (problem: string) => void;
  readonly onWarning: (text: string) => void;
}

export interface Replayed {
  /** The survey of the snapshot with which the first file begins, if it has one. */
  readonly base: Survey | undefined;
  readonly chunks: AsyncIterable<Uint8Array>;
}

/**
 * Replays the files and calls `use`, during which the stream can be read. @throws NokvError NOKV_CORRUPTION,
 * NOKV_FORMAT
 */
export async function replayAof<T>(
  env: Env,
  files: readonly AofSource[],
  options: ReplayOptions,
  use: (replayed: Replayed) => Promise<T>,
): Promise<T> {
  // An import into a cluster takes no key, so the variable of one must not prevent the scratch database.
  const scratchEnv = { ...env, clock: withWallTime(env.clock, () => STOPPED_MS), keyVariables: undefined };
  const store = await openDatabaseStore(scratchEnv, options.scratch, {});
  try {
    const { backend } = store;
    const base = await loadSnapshot(backend, files[0] as AofSource, options);
    const commands = new AofCommands(new ImportLoader(), env.clock.nowMs());
    let doneBytes = 0;
    for (const [i, file] of files.entries()) {
      const reader = new AofReader(i === 0 ? (base?.bytes ?? 0) : 0);
      const onProgress = (bytes: number): void => options.onProgress(doneBytes + bytes);
      await replayFile(backend, commands, file, reader, { ...options, onProgress });
      doneBytes += file.bytes;
      if (!reader.isInCommand && !commands.isInTransaction) continue;
      // A crash of Redis can cut only the file that it was writing.
      if (i < files.length - 1) throw corrupt(file, reader, 'it ends too early');
      options.onWarning(`${file.name} ends inside a command or a transaction, which is left out`);
    }
    return await use({ base, chunks: storeAsRdb(backend, options.signal) });
  } finally {
    await store.close();
  }
}

async function loadSnapshot(backend: Backend, file: AofSource, options: ReplayOptions): Promise<Survey | undefined> {
  if (!(await beginsWithSnapshot(file))) return undefined;
  const pass = { ...options, onlyDb: undefined, mayHaveTail: true };
  const survey = await surveyRdb(file, {
    ...pass,
    isForCluster: false,
    onProgress: () => undefined,
  });
  const onProgress = (bytes: number): void => options.onProgress(bytes);
  await writeRdb(backend, file, survey, { ...pass, onProgress, keepsExisting: false });
  return survey;
}

async function beginsWithSnapshot(file: AofSource): Promise<boolean> {
  // A snapshot begins with "REDIS" or "VALKEY", and a command with "*" or "#".
  for await (const chunk of file.chunks()) return /[RV]/.test(String.fromCharCode(chunk[0] ?? 0));
  return false;
}

async function replayFile(
  backend: Backend,
  commands: AofCommands,
  file: AofSource,
  reader: AofReader,
  { signal, onProgress, onBadCommand }: ReplayOptions,
): Promise<void> {
  commands.beginFile();
  try {
    for await (const chunk of file.chunks(reader.offset)) {
      signal.throwIfAborted();
      const batch = reader.read(chunk);
      // The embedded backend runs a closure exactly once, so this one may have side effects.
      await backend.update(ALL_KEYS, (view) => {
        for (const args of batch) commands.take(view, args, onBadCommand);
      });
      onProgress(reader.offset);
    }
  } catch (error) {
    if (error instanceof RdbError) throw corrupt(file, reader, error.message);
    if (!(error instanceof AbortedError)) throw error;
    throw new NokvError('NOKV_FORMAT', `Cannot import ${file.name}: ${error.message}`, {
      hint: 'Nothing was written. Load the file into Redis, and import that server or its RDB file',
    });
  }
}

function corrupt({ name }: AofSource, { offset }: AofReader, problem: string): NokvError {
  return new NokvError('NOKV_CORRUPTION', `Cannot import ${name}: ${problem} at byte ${offset}`, {
    hint: 'Nothing was written. Copy the files again, or repair a copy with "redis-check-aof --fix"',
    details: { offset },
  });
}
