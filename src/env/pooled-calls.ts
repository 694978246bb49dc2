/**
 * The calls of node:fs that run in libuv's thread pool. All threads of a process share that pool, and the database needs it for its
 * syncs. A thread whose disk may hang therefore makes these calls itself. Their callbacks are asynchronous in either case.
 */
import { fdatasync, fdatasyncSync, readFile, readFileSync, write, writeSync } from 'node:fs';

type Callback<T> = (error: NodeJS.ErrnoException | null, result: T) => void;

let isPoolAvoided = false;

/** From now on, the functions of this module block the calling thread. */
export function avoidThreadPool(): void {
  isPoolAvoided = true;
}

export function syncData(descriptor: number, callback: Callback<void>): void {
  if (isPoolAvoided) block(() => fdatasyncSync(descriptor), callback);
  else fdatasync(descriptor, (error) => callback(error, undefined));
}

export function writeAt(
  descriptor: number,
  bytes: Uint8Array,
  position: number,
  callback: Callback<number>,
): void {
  if (isPoolAvoided) block(() => writeSync(descriptor, bytes, 0, bytes.length, position), callback);
  else write(descriptor, bytes, 0, bytes.length, position, callback);
}

export function readText(path: string, callback: Callback<string>): void {
  if (isPoolAvoided) block(() => readFileSync(path, 'utf8'), callback);
  else readFile(path, 'utf8', callback);
}

function block<T>(call: () => T, callback: Callback<T>): void {
  new Promise<T>((resolve) => resolve(call())).then(
    (result) => callback(null, result),
    (error: unknown) => callback(error as NodeJS.ErrnoException, undefined as T),
  );
}
