/**
 * Checks every line of an import before the importer sees it, and ends the input before the first refused line. A
 * regular file passes through a check of its own first, so that a refusal precedes the first write. The check beside
 * the writes is the only one for a pipe. For a file, it finds what has changed since the first pass.
 *
 * Memory is bounded by the rows of one chunk, and by the table of seen-keys.ts.
 */

import { NokvError } from '../../base/errors.js';
import { formatCount } from '../../base/text/units.js';
import { CHARSET_ADVICE } from '../../env/input-text.js';
import { QUOTES_ADVICE } from '../json-lines/import-format.js';
import { LineReader } from '../json-lines/line-reader.js';
import type { ParsedLine } from '../json-lines/parse-line.js';
import { fieldBytes, type ParsedRow } from '../json-lines/row-line.js';
import { SEEN_KEYS_MAX, SeenKeys } from './seen-keys.js';

export interface CheckedRow {
  readonly line: number;
  readonly key: Uint8Array;
  readonly value: ParsedRow['value'];
  /** True if the line states an expiry time, which may be 0 for none. */
  readonly hasExpiry: boolean;
}

/** `problem` is a clause, and `fix` names the flags. Neither quotes a value, because a value may be a secret. */
export interface Objection {
  readonly problem: string;
  readonly fix: string;
}

export interface LineRefusal extends Objection {
  readonly line: number;
}

/** Compares rows with the target, and resolves to the first refusal. `seen` has the keys of the source so far. */
export type RowJudge = (rows: readonly CheckedRow[], seen: SeenKeys) => Promise<LineRefusal | undefined>;

export interface ImportCheckOptions {
  readonly source: string;
  readonly parse: (reader: LineReader) => ParsedLine;
  /** Called once for each line, in order. */
  readonly onLine?: ((row: ParsedLine, reader: LineReader) => void) | undefined;
  /** Without it, only the keys are checked. */
  readonly judge: RowJudge | undefined;
  readonly allowsRepeatedKeys: boolean;
  /**
   * If true, only the first line of a key is judged. The stored row of a later line may be that of the first one, and
   * an earlier pass has compared all of them with the original row.
   */
  readonly skipsRepeats: boolean;
  /** If set, an invalid line is refused too, with this advice. Otherwise it is left to the importer. */
  readonly badLineFix: string | undefined;
  /** True if this pass writes no row. */
  readonly isAhead: boolean;
  /** Formats a stored key for a message. */
  readonly showKey: (key: Uint8Array) => string;
  readonly nowMs: () => number;
}

export const BAD_LINE_FIX = 'Correct the line, or give --skip-bad to leave out all bad lines';

/**
 * Returns the advice for a bad line whose problem suggests that the whole file is misread, or undefined. --skip-bad is
 * no remedy then, because it would leave out every row with an accent or a quote.
 */
export function fixOfMisreadFile(problem: string): string | undefined {
  const isMisread = problem.includes(CHARSET_ADVICE) || problem.includes(QUOTES_ADVICE);
  return isMisread ? 'Give the flag that fits the file, or correct the line' : undefined;
}

/** One pass over a source. */
export class ImportCheck {
  readonly #options: ImportCheckOptions;
  readonly #seen = new SeenKeys();
  /** The lines that have just been passed on, and the number of the first of them. */
  #parsed: ParsedLine[] = [];
  #firstLine = 1;

  constructor(options: ImportCheckOptions) {
    this.#options = options;
  }

  /** Implements `ImportOptions.parse` for the reader of the passed chunks, so that no line is parsed twice. */
  readonly parse = (reader: LineReader): ParsedLine =>
    this.#parsed[reader.line - this.#firstLine] ?? this.#options.parse(reader);

  /**
   * Yields the UTF-8 text up to the first refused line. An earlier run has imported the first `linesDone` lines, so
   * only their keys count. @throws NokvError NOKV_INVALID; the errors of `judge`
   */
  async *passed(text: AsyncIterable<Uint8Array>, linesDone: number): AsyncGenerator<Uint8Array, void, void> {
    const reader = new LineReader(0, 0, 0);
    let offset = 0;
    for await (const chunk of text) {
      reader.push(chunk);
      const refusal = await this.#check(reader, () => reader.next(), linesDone);
      yield refusal === undefined ? chunk : chunk.subarray(0, Math.max(0, refusal.offset - offset));
      if (refusal !== undefined) throw this.#errorOf(refusal);
      offset += chunk.length;
    }
    const refusal = await this.#check(reader, () => reader.finish(), linesDone);
    if (refusal !== undefined) throw this.#errorOf(refusal);
  }

  async #check(
    reader: LineReader,
    advance: () => boolean,
    linesDone: number,
  ): Promise<(LineRefusal & { readonly offset: number }) | undefined> {
    const { parse, onLine, judge, badLineFix, allowsRepeatedKeys, skipsRepeats } = this.#options;
    const nowMs = this.#options.nowMs();
    const [rows, starts]: [CheckedRow[], number[]] = [[], [reader.offset]];
    [this.#parsed, this.#firstLine] = [[], reader.line + 1];
    let refusal: LineRefusal | undefined;
    while (refusal === undefined && advance()) {
      const row = parse(reader);
      const { line } = reader;
      onLine?.(row, reader);
      this.#parsed.push(row);
      starts.push(reader.offset);
      if (typeof row !== 'object') continue;
      if ('problem' in row) {
        if (badLineFix === undefined || line <= linesDone) continue;
        refusal = { line, problem: row.problem, fix: fixOfMisreadFile(row.problem) ?? badLineFix };
      } else if (row.isRedis !== true && (row.expiresAt === 0 || row.expiresAt > nowMs)) {
        const key = fieldBytes(row.key);
        const found = allowsRepeatedKeys && judge === undefined ? 'new' : this.#seen.add(key);
        if (line <= linesDone) continue;
        if (found !== 'new' && !allowsRepeatedKeys) {
          refusal = { line, ...this.#objectionTo(key, found) };
        } else if (judge !== undefined && !(skipsRepeats && found === 'repeated')) {
          rows.push({ line, key, value: row.value, hasExpiry: row.expiresAt > 0 || row.isPermanent === true });
        }
      }
    }
    if (rows.length > 0) refusal = (await judge?.(rows, this.#seen)) ?? refusal;
    return refusal && { offset: starts[refusal.line - this.#firstLine] as number, ...refusal };
  }

  #objectionTo(key: Uint8Array, found: 'repeated' | 'unknown'): Objection {
    const { showKey } = this.#options;
    const allow = 'give --allow repeated-keys to write the lines of a key in their order';
    if (found === 'repeated') {
      return { problem: `an earlier line has the key ${showKey(key)} too`, fix: `Correct the keys, or ${allow}` };
    }
    return {
      problem: `more than ${formatCount(SEEN_KEYS_MAX)} keys can be checked for repeats only in ascending order`,
      fix: `Sort the file, or ${allow}`,
    };
  }

  #errorOf({ line, problem, fix }: LineRefusal): NokvError {
    const { source, isAhead } = this.#options;
    const state = isAhead ? 'Nothing was written' : 'The lines before it are imported, and the import resumes there';
    return new NokvError('NOKV_INVALID', `Cannot import line ${line} of ${source}: ${problem}`, {
      hint: `${state}. ${fix}`,
      details: { source, line },
    });
  }
}
