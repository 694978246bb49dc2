/**
 * Writes to a file with O_DIRECT, which bypasses the page cache. For data that this machine will not read again, such
 * as a backup, this saves the kernel a new page and a copy for every 4 KiB, and evicts nothing that a database has
 * cached.
 *
 * A direct write is only an optimization. If it is unavailable or fails, the caller writes the same range in the
 * ordinary way, and that write reports any error.
 */

import { closeSync, constants, lstatSync, openSync, statfsSync } from 'node:fs';
import { copyBulk } from '../base/bytes/bytes.js';
import { newWasmMemory } from '../base/bytes/wasm-memory.js';
import { MIB } from '../base/limits.js';
import { readSoftLimit } from './node-host.js';
import { HAS_DESCRIPTOR_PATHS } from './platform/files.js';
import { writeAt } from './pooled-calls.js';

/**
 * O_DIRECT needs aligned positions, lengths and addresses. This size is a multiple of every block size and page size.
 */
const PIECE_BYTES = MIB;
/** The number of direct writes that a thread can have in flight. */
const BUFFERS = 8;

/**
 * The magic numbers of ext4 and XFS (linux/magic.h). On network and FUSE file systems, a second descriptor can cause
 * another upload, and a sync of the first one need not cover its writes.
 */
const FILE_SYSTEMS: ReadonlySet<number> = new Set([0xef53, 0x58465342]);

let freeBuffers: Uint8Array[] | undefined;

/** Node has no aligned allocation, but a WebAssembly memory starts at a page boundary. */
function newBuffers(): Uint8Array[] {
  // A WebAssembly memory reserves 10 GiB of address space. Under a limit, a database may need that space for its next
  // worker thread.
  if (readSoftLimit('address space') !== undefined) return [];
  const memory = newWasmMemory(BUFFERS * PIECE_BYTES)?.buffer;
  if (memory === undefined) return [];
  return Array.from({ length: BUFFERS }, (_, i) => new Uint8Array(memory, i * PIECE_BYTES, PIECE_BYTES));
}

/**
 * Writes a multiple of PIECE_BYTES from the start of `source`, and returns the number of bytes written, which may be 0.
 * The function opens the file again before it returns its promise, so the caller may close `descriptor` at any time.
 * Never rejects.
 */
export async function writeDirect(descriptor: number, source: Uint8Array, position: number): Promise<number> {
  if (source.length < PIECE_BYTES || position % PIECE_BYTES !== 0) return 0;
  const direct = openDirect(descriptor);
  if (direct === undefined) return 0;
  const buffer = (freeBuffers ??= newBuffers()).pop();
  let done = 0;
  if (buffer !== undefined) {
    for (; done + PIECE_BYTES <= source.length; done += PIECE_BYTES) {
      copyBulk(source.subarray(done, done + PIECE_BYTES), buffer, 0);
      if (!(await tryWrite(direct, buffer, position + done))) break;
    }
    freeBuffers.push(buffer);
  }
  try {
    closeSync(direct);
    return done;
  } catch {
    return 0;
  }
}

/**
 * Opens the file again with O_DIRECT, because Node cannot change the flags of a descriptor, or returns undefined.
 * Unlike the file's path, its name in /proc cannot lead to another file.
 */
function openDirect(descriptor: number): number | undefined {
  if (!HAS_DESCRIPTOR_PATHS) return undefined;
  const path = `/proc/self/fd/${descriptor}`;
  try {
    // The permissions of the link show whether the descriptor is open for writing.
    if ((lstatSync(path).mode & constants.S_IWUSR) === 0) return undefined;
    if (!FILE_SYSTEMS.has(statfsSync(path).type)) return undefined;
    return openSync(path, constants.O_WRONLY | constants.O_DIRECT);
  } catch {
    return undefined;
  }
}

function tryWrite(descriptor: number, bytes: Uint8Array, position: number): Promise<boolean> {
  return new Promise((resolve) => {
    writeAt(descriptor, bytes, position, (error, count) => {
      resolve(error === null && count === bytes.length);
    });
  });
}
