/** The last lines of a log file, and then those that come. */
import { createNodeEnv } from '../../env/node-env.js';

const { fs } = createNodeEnv();

const PIECE_BYTES = 1024 * 1024;

export class LogTail {
  readonly name: string;
  readonly #path: string;
  #at: number;
  #rest: string;
  /** Of the first read: older ones are left out. */
  #linesMax: number;

  /** `from`: the offset at which it begins; default: near the end. */
  constructor(name: string, path: string, lines: number, from = -1) {
    this.name = name;
    this.#path = path;
    this.#at = from;
    this.#rest = '';
    this.#linesMax = lines;
  }

  /** Whole lines since the last call; none while there is no file. */
  read(): string[] {
    const size = fs.stat(this.#path)?.bytes ?? 0;
    // The last piece has more lines than anybody reads.
    if (this.#at < 0 || size < this.#at) this.#at = Math.max(0, size - PIECE_BYTES);
    const bytes = new Uint8Array(Math.min(PIECE_BYTES, size - this.#at));
    if (bytes.length === 0) return [];
    const file = fs.open(this.#path, 'read');
    try {
      this.#at += file.read(bytes, 0, bytes.length, this.#at);
    } finally {
      file.close();
    }
    const lines = (this.#rest + new TextDecoder().decode(bytes)).split('\n');
    this.#rest = lines.pop() ?? '';
    const shown = this.#linesMax === Infinity ? lines : lines.slice(lines.length - this.#linesMax);
    this.#linesMax = Infinity;
    return shown;
  }
}
