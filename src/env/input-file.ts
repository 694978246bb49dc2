/**
 * Reads a file that the user names, such as options, a topology, a secret or a certificate. Such a file may be a pipe
 * (`<(command)`, `/dev/stdin`), which reports size 0 and can be read only once.
 */

import { closeSync, openSync, readSync, statSync } from 'node:fs';
import type { Fs } from '../base/env.js';
import { IoError, NokvError } from '../base/errors.js';
import { decodeText } from './input-text.js';
import { errnoOf, toIoError } from './system-error.js';

const MIB = 1024 * 1024;
const CHUNK_BYTES = 64 * 1024;
const RETRY_MS = 5;
const WRONG_PATH_ERRNOS = new Set(['ENOENT', 'ENOTDIR', 'EISDIR']);

/**
 * The contents of the pipes that were read, by device and inode. Several parts of one command may need the same file.
 */
const drained = new Map<string, Uint8Array>();

/**
 * Returns the whole content of a file or pipe. Blocks until the writer of a pipe closes it.
 * `source` says in a hint where the path came from.
 * @throws NokvError NOKV_INVALID if the content exceeds `bytesMax`; IoError
 */
export function readInputFile(
  fs: Pick<Fs, 'stat' | 'readFile'>,
  path: string,
  bytesMax = 16 * MIB,
  source = 'the path',
): Uint8Array {
  try {
    return readFileOrPipe(fs, path, bytesMax);
  } catch (error) {
    if (!(error instanceof IoError) || !WRONG_PATH_ERRNOS.has(error.errno)) throw error;
    const { op, errno, cause } = error;
    const hint = `Check that ${source} names an existing file`;
    throw new IoError({ op, path, errno }, { hint, cause });
  }
}

/**
 * Returns a PEM file as UTF-8. OpenSSL cannot read UTF-16, which the `>` of Windows PowerShell writes. @throws as
 * `readInputFile`
 */
export function readPemFile(fs: Pick<Fs, 'stat' | 'readFile'>, path: string): Uint8Array {
  return new TextEncoder().encode(decodeText(readInputFile(fs, path), path));
}

function readFileOrPipe(fs: Pick<Fs, 'stat' | 'readFile'>, path: string, bytesMax: number): Uint8Array {
  const found = fs.stat(path);
  if (found !== undefined && found.bytes > bytesMax) throw tooLarge(path, bytesMax);
  // A directory has the size 0 on some file systems, and would be read as an empty file.
  if (found?.isDirectory === true) throw new IoError({ op: 'read', path, errno: 'EISDIR' });
  if (found === undefined || found.isFile) return fs.readFile(path);
  try {
    const { dev, ino } = statSync(path, { bigint: true });
    return drained.getOrInsertComputed(`${dev}:${ino}`, () => readStream(path, bytesMax));
  } catch (error) {
    throw toIoError('read', path, error);
  }
}

function readStream(path: string, bytesMax: number): Uint8Array {
  // An inherited descriptor may be a socket, which Linux cannot open again by its path.
  const inherited = path === '/dev/stdin' ? '0' : /^\/dev\/fd\/(\d+)$/.exec(path)?.[1];
  const descriptor = inherited === undefined ? openSync(path, 'r') : Number(inherited);
  try {
    const chunk = Buffer.allocUnsafe(CHUNK_BYTES);
    const chunks: Buffer[] = [];
    let bytes = 0;
    for (let count; (count = readBlocking(descriptor, chunk)) > 0;) {
      bytes += count;
      if (bytes > bytesMax) throw tooLarge(path, bytesMax);
      chunks.push(Buffer.from(chunk.subarray(0, count)));
    }
    return Buffer.concat(chunks);
  } finally {
    if (inherited === undefined) closeSync(descriptor);
  }
}

/** Waits for data even if the descriptor is in non-blocking mode. Returns 0 at the end. */
function readBlocking(descriptor: number, chunk: Buffer): number {
  for (;;) {
    try {
      return readSync(descriptor, chunk);
    } catch (error) {
      if (errnoOf(error) !== 'EAGAIN') throw error;
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, RETRY_MS);
    }
  }
}

function tooLarge(path: string, bytesMax: number): NokvError {
  const message = `Cannot read ${path}: it has more than ${bytesMax / MIB} MiB`;
  return new NokvError('NOKV_INVALID', message, { hint: 'Check the path', details: { path } });
}
