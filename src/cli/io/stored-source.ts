/** Input that can be read more than once: a file, or a temporary copy of data from a pipe or the network. */

import { randomUUID } from 'node:crypto';
import { type FileHandle, open, unlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { IoError } from '../../base/errors.js';
import { chunksOf } from './source.js';

const CHUNK_BYTES = 256 * 1024;

export class StoredSource {
  readonly #handle: FileHandle;

  private constructor(
    readonly name: string,
    readonly bytes: number,
    handle: FileHandle,
  ) {
    this.#handle = handle;
  }

  /** Keeps the file open, so that every pass reads the same data even if the path is replaced. */
  static async ofFile(path: string): Promise<StoredSource> {
    const handle = await open(path);
    return new StoredSource(path, (await handle.stat()).size, handle);
  }

  /** The copy is deleted as soon as it is open, so not even kill -9 leaves it behind. */
  static async copyOf(
    name: string,
    chunks: AsyncIterable<Uint8Array>,
    onProgress: (bytes: number) => void,
  ): Promise<StoredSource> {
    const path = join(tmpdir(), `nokv-${randomUUID()}`);
    const fail = (cause: unknown): never => {
      const errno = (cause as NodeJS.ErrnoException).code ?? 'EIO';
      const hint = 'Set TMPDIR to a directory with room for a copy of the source';
      throw new IoError({ op: 'write', path, errno }, { cause, hint });
    };
    const handle = await open(path, 'wx+', 0o600).catch(fail);
    try {
      await unlink(path);
      let bytes = 0;
      for await (const chunk of chunks) {
        await handle.appendFile(chunk).catch(fail);
        onProgress((bytes += chunk.length));
      }
      return new StoredSource(name, bytes, handle);
    } catch (error) {
      await handle.close();
      throw error;
    }
  }

  /** Reads the data from the offset `start` on. */
  chunks(start = 0): AsyncGenerator<Uint8Array> {
    return chunksOf(this.#handle, start, CHUNK_BYTES);
  }

  close(): Promise<void> {
    return this.#handle.close();
  }
}
