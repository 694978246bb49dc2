/**
 * The calls of node:fs that run in libuv's thread pool. All threads of a process share that pool, and the database
 * needs it for its syncs. A thread whose disk may hang therefore makes these calls itself. Their callbacks are
 * asynchronous in either case.
 *
 * The calls for which a database waits bypass a saturated pool (pool-bypass.ts). `writeAt` serves only backups.
 * A server has no application beside it, so it probes the pool only while its own calls could fill it, as reads of a
 * slow disk do.
 */

import { closeSync, fdatasyncSync, fsyncSync, read, readFileSync, write, writeSync } from 'node:fs';
import { poolThreads } from './node-host.js';
import { callInPool, PoolBypass } from './pool-bypass.js';
import type { FsCall } from './workers/spare-threads.js';
import { workerThreads } from './workers/worker-threads.js';

type Callback<T> = (error: NodeJS.ErrnoException | null, result: T) => void;

/** The threads of Bun and Deno need not share their descriptors. */
const CAN_BYPASS = process.versions['bun'] === undefined && !('Deno' in globalThis);

let isPoolAvoided = false;
let bypass: PoolBypass | undefined;
/** The calls of this module that have not ended. */
let unfinished = 0;
/** A call goes to the pool without a probe while fewer calls than this are unfinished. */
let unprobedMax = 0;

/** From now on, the functions of this module block the calling thread. */
export function avoidThreadPool(): void {
  isPoolAvoided = true;
}

/**
 * Declares that only NoKV uses the thread pool of this process. Half of the threads are left for name lookups and
 * password hashes, which do not pass through this module.
 */
export function claimThreadPool(): void {
  unprobedMax = (poolThreads() ?? 4) >> 1;
}

/** `isRapid` means that the file's last syncs have followed each other closely. */
export function syncData(descriptor: number, isRapid: boolean, callback: Callback<void>): void {
  if (isPoolAvoided) block(() => fdatasyncSync(descriptor), callback);
  else submit('fdatasync', [descriptor], callback, isRapid);
}

export function syncAll(descriptor: number, callback: Callback<void>): void {
  if (isPoolAvoided) block(() => fsyncSync(descriptor), callback);
  else submit('fsync', [descriptor], callback);
}

/**
 * A worker's descriptor always waits for the pool. Node closes a worker's remaining descriptors when the worker ends,
 * and would not know that a spare thread has closed this one, whose number may by then belong to another file.
 */
export function closeLater(descriptor: number, callback: () => void): void {
  if (isPoolAvoided) block(() => closeSync(descriptor), callback);
  else if (workerThreads().isMainThread) submit('close', [descriptor], callback);
  else callInPool({ name: 'close', args: [descriptor], callback });
}

/** Always reads in the pool, because its callers must not block. */
export function readAt(
  descriptor: number,
  target: Uint8Array,
  start: number,
  length: number,
  position: number,
  callback: Callback<number>,
): void {
  read(descriptor, target, start, length, position, counted(callback));
}

export function writeAt(descriptor: number, bytes: Uint8Array, position: number, callback: Callback<number>): void {
  if (isPoolAvoided) block(() => writeSync(descriptor, bytes, 0, bytes.length, position), callback);
  else write(descriptor, bytes, 0, bytes.length, position, counted(callback));
}

export function readText(path: string, callback: Callback<string>): void {
  if (isPoolAvoided) block(() => readFileSync(path, 'utf8'), callback);
  else submit('readFile', [path, 'utf8'], callback);
}

function submit<T>(name: FsCall['name'], args: FsCall['args'], callback: Callback<T>, isRapid = false): void {
  const mayBeFull = unfinished >= unprobedMax;
  const call = { name, args, callback: counted(callback) as FsCall['callback'] };
  if (CAN_BYPASS && mayBeFull) (bypass ??= new PoolBypass()).run(call, isRapid);
  else callInPool(call);
}

/** If Node refuses a read or write at once, the count stays too high, which only causes probes. */
function counted<T>(callback: Callback<T>): Callback<T> {
  unfinished++;
  return (error, result) => {
    unfinished--;
    callback(error, result);
  };
}

function block<T>(call: () => T, callback: Callback<T>): void {
  new Promise<T>((resolve) => resolve(call())).then(
    (result) => callback(null, result),
    (error: unknown) => callback(error as NodeJS.ErrnoException, undefined as T),
  );
}
