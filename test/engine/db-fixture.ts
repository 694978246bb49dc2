/** A database on a simulated machine, for tests that look at it from outside. */
import { type Db, openDb } from '../../src/engine/db.js';
import { startJob } from '../../src/engine/jobs.js';
import type { OpenOptions } from '../../src/engine/options.js';
import type { StepPolicy } from '../../src/sim/env/inline-executor.js';
import type { MemFs } from '../../src/sim/env/mem-fs.js';
import { createSimEnv, type SimEnv, type SimEnvOptions } from '../../src/sim/env/sim-env.js';

export const WORKDIR = '/db';

/** Tests fill values with repeated bytes and rely on their size in the files, so the fixtures compress only if a test asks for it. */
export const UNCOMPRESSED = { compression: 'none' } as const;

/** Room for little: a few KiB rotate a memtable, make tables and value-log segments. */
export const TINY: OpenOptions = {
  ...UNCOMPRESSED,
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

export async function openSim(
  options: OpenOptions = {},
  envOptions: SimEnvOptions = {},
): Promise<OpenedDb> {
  const env = createSimEnv(1, undefined, { startJob, ...envOptions });
  return { db: await openDb(env, WORKDIR, { ...UNCOMPRESSED, ...options }), env };
}

/** The same disk, by a new process; the old one must be closed. */
export async function reopen(before: OpenedDb, options: OpenOptions = {}): Promise<OpenedDb> {
  const env = createSimEnv(2, before.env.fs, { startJob, clock: before.env.clock });
  return { db: await openDb(env, WORKDIR, { ...UNCOMPRESSED, ...options }), env };
}

/** The process dies without a word; the disk stays. */
export async function killAndReopen(
  before: OpenedDb,
  options: OpenOptions = {},
): Promise<OpenedDb> {
  const disk = before.env.fs.killClone();
  before.env.fs.halt();
  before.env.executor.abandon();
  const env = createSimEnv(3, disk, { startJob, clock: before.env.clock });
  return { db: await openDb(env, WORKDIR, { ...UNCOMPRESSED, ...options }), env };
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
