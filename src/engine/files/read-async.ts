/** Reads a file asynchronously, whether or not its Env supports that. */

import type { FsFile } from '../../base/env.js';

/** Calls `readAsync`, or `read` if the file has no such method. @throws (rejects) IoError */
export async function readAsyncFrom(
  file: FsFile,
  target: Uint8Array,
  start: number,
  length: number,
  position: number,
): Promise<number> {
  return file.readAsync === undefined
    ? file.read(target, start, length, position)
    : file.readAsync(target, start, length, position);
}
