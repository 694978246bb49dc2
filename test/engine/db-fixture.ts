/** A database on a simulated machine, for tests that look at it from outside. */

import { type Db, openDb } from '../../src/engine/db.js';
import { startJob } from '../../src/engine/jobs.js';
import type { OpenOptions } from '../../src/engine/options.js';
import type { MemFs } from '../../src/tools/sim/env/mem-fs.js';
import { createSimEnv, type SimEnv, type SimEnvOptions } from '../../src/tools/sim/env/sim-env.js';
import type { StepPolicy } from '../../src/tools/sim/env/sim-executor.js';

export const WORKDIR = '/db';

/**
 * Tests fill values with repeated bytes and rely on their size in the files, so the fixtures compress only if a test
 * asks for it.
 */
export const UNCOMPRESSED = { compression: 'none' } as const;

/** Writes stay unsynced, so that a test can hold the syncs of the disk, or lose the writes in a power cut. */
export const UNSYNCED = { durability: 'os' } as const;

/** Room for little: a few KiB rotate a memtable, make tables and value-log segments. Its writes are not synced. */
export const TINY: OpenOptions = {
  ...UNCOMPRESSED,
  ...UNSYNCED,
  memtableBytes: 64 * 1024,
  tableBytes: 16 * 1024,
  blockBytes: 256,
  baseLevelBytes: 64 * 1024,
  valueLogFileBytes: 64 * 1024,
  // Three chunks: rows and blocks fight for them.
  cacheBytes: 256 * 1024,
};

export interface OpenedDb {
  readonly db: Db;
  readonly env: SimEnv;
}

/**
 * Returns a simulated process that can run the engine's background jobs. Without `fs`, its disk is empty. Closing a
 * database closes its executor, so each open needs a new environment on the same disk.
 */
export function createDbEnv(seed = 1, fs?: MemFs, options: SimEnvOptions = {}): SimEnv {
  return createSimEnv(seed, fs, { startJob, ...options });
}

/** `await using` closes the database at the end of the block. */
type DisposableDb = OpenedDb & AsyncDisposable;

async function openIn(env: SimEnv, options: OpenOptions = {}): Promise<DisposableDb> {
  const db = await openDb(env, WORKDIR, { ...UNCOMPRESSED, ...options });
  return { db, env, [Symbol.asyncDispose]: () => db.close() };
}

export function openSim(options?: OpenOptions, envOptions?: SimEnvOptions): Promise<DisposableDb> {
  return openIn(createDbEnv(1, undefined, envOptions), options);
}

/**
 * Each process must draw other random numbers than its predecessors, as a real one does, or it would repeat their ids.
 */
const nextProcess = (env: OpenedDb['env'], disk: OpenedDb['env']['fs']) =>
  createDbEnv(env.random.u32(), disk, { clock: env.clock });

/** Opens the same disk in a new process. The old database must be closed. */
export function reopen({ env }: OpenedDb, options?: OpenOptions): Promise<DisposableDb> {
  return openIn(nextProcess(env, env.fs), options);
}

/** Kills the process without closing the database, and opens its disk in a new process. */
export function killAndReopen({ env }: OpenedDb, options?: OpenOptions): Promise<DisposableDb> {
  const disk = env.fs.killClone();
  env.fs.halt();
  env.executor.abandon();
  return openIn(nextProcess(env, disk), options);
}

export function text(bytes: Uint8Array | undefined): string | undefined {
  return bytes === undefined ? undefined : Buffer.from(bytes).toString('latin1');
}

/** `key=value` of every row. */
export function rowsOf(scan: Iterable<{ key: Uint8Array; value: Uint8Array }>): string[] {
  return Array.from(scan, ({ key, value }) => `${text(key)}=${text(value)}`);
}

/** Returns the paths of the files below a directory whose names have this ending. */
export function filesOf({ env }: OpenedDb, ending: string, directory = WORKDIR): string[] {
  return filesBelow(env.fs, directory).filter((path) => path.endsWith(ending));
}

/** Paths of all files below a directory. */
export function filesBelow(fs: MemFs, directory: string): string[] {
  if (fs.stat(directory) === undefined) return [];
  return fs.list(directory).flatMap((name) => {
    const path = fs.join(directory, name);
    return fs.stat(path)?.isDirectory === true ? filesBelow(fs, path) : [path];
  });
}

/** Flips the bits of `mask` in one byte of a file, with an ordinary write. */
export function flip(fs: MemFs, path: string, at: number, mask = 0x10): void {
  const file = fs.open(path, 'update');
  const byte = new Uint8Array(1);
  file.read(byte, 0, 1, at);
  file.write(Uint8Array.of(byte[0]! ^ mask), 0, 1, at);
  file.close();
}

/** Jobs on the flush lane run only when the test advances them. */
export const FLUSH_MANUALLY: StepPolicy = {
  pause: (lane) => (lane === 'flush' ? 'manual' : 'microtask'),
  steps: () => Infinity,
};
