/**
 * The trace of a run. A 64-bit hash of every event, disk call and network byte shows whether two runs are identical.
 * The most recent log lines are kept for debugging.
 */

/** Lines that are kept. */
const LINES_MAX = 400;

export class Trace {
  #low = 0x811c9dc5;
  #high = 0x9e3779b9;
  /** A ring buffer. */
  readonly #lines: string[] = [];
  #lineCount = 0;
  readonly #onLine: ((line: string) => void) | undefined;

  /** `onLine` is called with each new line. */
  constructor(onLine?: (line: string) => void) {
    this.#onLine = onLine;
  }

  /** Mixes a number into the hash, including the bits above the lower 32. */
  mix(value: number): void {
    const upper = (value / 4_294_967_296) | 0;
    this.#low = Math.imul(this.#low ^ value, 0x01000193) ^ (this.#high >>> 15);
    this.#high = Math.imul(this.#high ^ this.#low ^ upper, 0x85ebca6b) ^ (this.#low >>> 13);
  }

  /** 16 hexadecimal digits. */
  get hash(): string {
    return hex(this.#high) + hex(this.#low);
  }

  note(line: string): void {
    this.#onLine?.(line);
    this.#lines[this.#lineCount++ % LINES_MAX] = line;
  }

  /** The last lines, oldest first. */
  lines(count = LINES_MAX): string[] {
    const kept = Math.min(count, this.#lineCount, LINES_MAX);
    return Array.from({ length: kept }, (_, i) => this.#lines[(this.#lineCount - kept + i) % LINES_MAX] as string);
  }
}

function hex(value: number): string {
  return (value >>> 0).toString(16).padStart(8, '0');
}
