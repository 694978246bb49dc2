/** The input of a command: a file, a named pipe, or standard input. */

import { constants, openSync } from 'node:fs';
import { type FileHandle, open as openFile, stat } from 'node:fs/promises';
import { Socket } from 'node:net';
import { resolve } from 'node:path';
import { addAbortSignal } from 'node:stream';
import { NokvError } from '../../base/errors.js';
import { CAN_POLL_FIFO } from '../../env/platform/processes.js';

const CHUNK_BYTES = 1024 * 1024;
const STDIN = '-';

export interface Source {
  /** The absolute path, or "-" for standard input. */
  readonly name: string;
  readonly chunks: AsyncIterable<Uint8Array>;
  /** The size, or undefined for a pipe. */
  readonly bytes: number | undefined;
  /** Reads a regular file from its start, independently of `chunks`. A pipe does not have this function. */
  readonly reread?: () => AsyncIterable<Uint8Array>;
  readonly close: () => Promise<void>;
}

/**
 * Checks input files early, before a command creates a workdir for them. `call` is the verb for the error message.
 * @throws a system error; NokvError NOKV_INVALID for a directory
 */
export async function mustBeFiles(call: string, files: readonly string[]): Promise<void> {
  for (const file of files) {
    if ((await stat(file)).isDirectory()) {
      throw new NokvError('NOKV_INVALID', `Cannot ${call} ${file}: it is a directory`, {
        hint: 'Name the files in it',
        details: { path: file },
      });
    }
  }
}

/** Opens `file` for reading. `signal` also cancels a pending read, because a pipe may stay silent for a long time. */
export async function openSource(call: string, file: string, signal: AbortSignal): Promise<Source> {
  if (file === STDIN) {
    const chunks = addAbortSignal(signal, process.stdin);
    return { name: STDIN, chunks, bytes: undefined, close: () => Promise.resolve() };
  }
  if (CAN_POLL_FIFO && (await isPipe(file))) return openPipe(file, signal);
  const handle = await openFile(file);
  const found = await handle.stat();
  if (found.isDirectory()) {
    await handle.close();
    throw new NokvError('NOKV_INVALID', `Cannot ${call} ${file}: it is a directory`, {
      hint: 'Name a file, or - for standard input',
    });
  }
  return {
    name: resolve(file),
    chunks: addAbortSignal(signal, handle.createReadStream({ highWaterMark: CHUNK_BYTES, autoClose: false })),
    bytes: found.isFile() ? found.size : undefined,
    ...(found.isFile() ? { reread: () => chunksOf(handle, 0, CHUNK_BYTES, signal) } : {}),
    close: () => handle.close(),
  };
}

/**
 * Reads the first `bytes` bytes or more, and returns them with a source that still begins at the first byte and
 * replaces the given one.
 */
export async function peeked(source: Source, bytes: number): Promise<[head: Buffer, source: Source]> {
  const iterator = source.chunks[Symbol.asyncIterator]();
  let head = Buffer.alloc(0);
  while (head.length < bytes) {
    const next = await iterator.next();
    if (next.done === true) break;
    head = Buffer.concat([head, next.value]);
  }
  const chunks = (async function* () {
    yield head;
    yield* { [Symbol.asyncIterator]: () => iterator };
  })();
  const close = async (): Promise<void> => {
    // An open standard input would keep the process alive after an error.
    await iterator.return?.();
    await source.close();
  };
  return [head, { ...source, chunks, close }];
}

/** Reads a file from the offset `start` on, in chunks of at most `size` bytes. */
export async function* chunksOf(
  handle: FileHandle,
  start: number,
  size: number,
  signal?: AbortSignal,
): AsyncGenerator<Uint8Array> {
  for (let at = start; ;) {
    signal?.throwIfAborted();
    const { buffer, bytesRead } = await handle.read(Buffer.allocUnsafe(size), 0, size, at);
    if (bytesRead === 0) return;
    at += bytesRead;
    yield buffer.subarray(0, bytesRead);
  }
}

/** Returns false for a missing file, so that the following open reports the error. */
function isPipe(file: string): Promise<boolean> {
  return stat(file).then(
    (found) => found.isFIFO(),
    () => false,
  );
}

/**
 * Opens a named pipe as a non-blocking socket. As a regular file, both the open and the reads would block and could not
 * be cancelled.
 */
function openPipe(file: string, signal: AbortSignal): Source {
  const descriptor = openSync(file, constants.O_RDONLY | constants.O_NONBLOCK);
  const socket = new Socket({ fd: descriptor, readable: true, writable: false });
  return {
    name: resolve(file),
    chunks: addAbortSignal(signal, socket),
    bytes: undefined,
    close: () => {
      socket.destroy();
      return Promise.resolve();
    },
  };
}

/** Reads a whole file or standard input. @throws like openSource; NokvError NOKV_INVALID above `bytesMax` bytes */
export async function readWhole(
  call: string,
  file: string,
  signal: AbortSignal,
  bytesMax: number,
): Promise<Uint8Array> {
  const source = await openSource(call, file, signal);
  try {
    const chunks: Uint8Array[] = [];
    let bytes = 0;
    for await (const chunk of source.chunks) {
      bytes += chunk.length;
      if (bytes > bytesMax) {
        throw new NokvError('NOKV_INVALID', `Cannot ${call} ${file}: it is too large`, {
          hint: `Give at most ${bytesMax} bytes`,
          details: { path: source.name },
        });
      }
      chunks.push(chunk);
    }
    return Buffer.concat(chunks, bytes);
  } finally {
    await source.close();
  }
}
