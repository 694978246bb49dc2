/**
 * Estimates where a line of a CSV file ends, for the progress of an import. The import knows only the numbers of the
 * lines that it has written, and the reader is up to several chunks ahead of it.
 */

const [LINE_FEED, CARRIAGE_RETURN] = [0x0a, 0x0d];

interface Mark {
  readonly lines: number;
  readonly bytes: number;
}

export class LineOffsets {
  /** The counts at the ends of the chunks. The first mark is at or before the line that was looked up last. */
  readonly #marks: Mark[] = [{ lines: 0, bytes: 0 }];

  /** Records the next chunk of the file. */
  add(chunk: Uint8Array): void {
    const { lines, bytes } = this.#marks.at(-1) as Mark;
    const ends = countOf(chunk, LINE_FEED) || countOf(chunk, CARRIAGE_RETURN);
    this.#marks.push({ lines: lines + ends, bytes: bytes + chunk.length });
  }

  /** Returns the size of the first `line` lines, by interpolation within their chunk. `line` must not decrease. */
  bytesThrough(line: number): number {
    const marks = this.#marks;
    while (marks[1] !== undefined && marks[1].lines < line) marks.shift();
    const [from, to] = marks as [Mark, Mark?];
    if (to === undefined || line <= from.lines) return from.bytes;
    return from.bytes + Math.round(((to.bytes - from.bytes) * (line - from.lines)) / (to.lines - from.lines));
  }
}

function countOf(chunk: Uint8Array, byte: number): number {
  let count = 0;
  for (let at = chunk.indexOf(byte); at >= 0; at = chunk.indexOf(byte, at + 1)) count++;
  return count;
}
