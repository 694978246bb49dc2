/** Reads the last lines of a log file and then follows it, like `tail -f`. */

import { createNodeEnv } from '../../env/node-env.js';

const { fs } = createNodeEnv();

const CHUNK_BYTES = 1024 * 1024;

export class LogTail {
  readonly name: string;
  readonly #path: string;
  #offset: number;
  #partialLine = '';
  /** The most lines that the first read returns. Later reads are unlimited. */
  #linesMax: number;

  /** `from` is the byte offset at which to start. By default, reading starts near the end. */
  constructor(name: string, path: string, lines: number, from = -1) {
    this.name = name;
    this.#path = path;
    this.#offset = from;
    this.#linesMax = lines;
  }

  /** Returns the complete lines that were added since the last call. A missing file counts as empty. */
  read(): string[] {
    const size = fs.stat(this.#path)?.bytes ?? 0;
    // At the start, or after the file was truncated, the last megabyte is enough for any reasonable number of lines.
    if (this.#offset < 0 || size < this.#offset) this.#offset = Math.max(0, size - CHUNK_BYTES);
    const bytes = new Uint8Array(Math.min(CHUNK_BYTES, size - this.#offset));
    if (bytes.length === 0) return [];
    const file = fs.open(this.#path, 'read');
    try {
      this.#offset += file.read(bytes, 0, bytes.length, this.#offset);
    } finally {
      file.close();
    }
    const lines = (this.#partialLine + new TextDecoder().decode(bytes)).split('\n');
    this.#partialLine = lines.pop() ?? '';
    const shown = this.#linesMax === Infinity ? lines : lines.slice(lines.length - this.#linesMax);
    this.#linesMax = Infinity;
    return shown;
  }
}
