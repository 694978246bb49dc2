/**
 * The text of a topology file: JSON with comments and trailing commas. This file parses it, and finds the line and
 * column of a field from its path, such as `stores[0].addr`. Positions are searched only when a message needs them, so
 * that a large file costs no more memory than its value. As in JSON.parse, the last of two equal keys counts.
 */

import { printParseErrorCode, visit } from 'jsonc-parser';
import { NokvError } from '../../base/errors.js';
import { decodeText } from '../../env/input-text.js';

/** The parser is recursive. A topology has five levels. */
const DEPTH_MAX = 100;
const DUPLICATES_MAX = 100;

const SYNTAX_HINT =
  'Correct the file; it is JSON, in which // comments, /* comments */ and trailing commas are allowed';

const SYNTAX_REASONS: Readonly<Record<string, string>> = {
  InvalidSymbol: 'unexpected text; names and strings need straight double quotes',
  InvalidNumberFormat: 'the number is malformed',
  UnexpectedEndOfNumber: 'the number is malformed',
  PropertyNameExpected: 'a name in double quotes is expected',
  ValueExpected: 'a value is expected',
  ColonExpected: 'a colon is expected',
  CommaExpected: 'a comma is missing before this place',
  CloseBraceExpected: 'a closing } is expected',
  CloseBracketExpected: 'a closing ] is expected',
  EndOfFileExpected: 'there is more text after the end of the topology',
  UnexpectedEndOfComment: 'the comment is not closed',
  UnexpectedEndOfString: 'the string is not closed',
  InvalidUnicode: 'the string has a malformed \\u escape; write a backslash as \\\\',
  InvalidEscapeCharacter: 'the string has an unknown escape; write a backslash as \\\\',
  InvalidCharacter: 'the string has a control character, such as a tab',
};

export interface FieldProblem {
  /** The path of the field, or '' for the whole file. */
  readonly at: string;
  readonly reason: string;
}

/** What the checks of a topology throw. `TopologySource` turns it into a NokvError with a position. */
export class InvalidField extends Error implements FieldProblem {
  readonly at: string;
  readonly reason: string;

  constructor(at: string, reason: string) {
    super(`${at}: ${reason}`);
    this.at = at;
    this.reason = reason;
  }
}

/** Both numbers count from 1. */
interface Position {
  readonly line: number;
  readonly column: number;
}

const positionAt = (line: number, character: number): Position => ({
  line: line + 1,
  column: character + 1,
});

export class TopologyText {
  readonly file: string;
  readonly value: unknown;
  /** A warning for each key that its object has twice. */
  readonly duplicates: string[] = [];
  readonly #text: string;
  readonly #hasLines: boolean;

  /**
   * `hasLines` is false for a text that the user has never seen. @throws NokvError NOKV_INVALID if it is not text, or
   * malformed
   */
  constructor(bytes: Uint8Array, file: string, hasLines = true) {
    this.file = file;
    this.#hasLines = hasLines;
    this.#text = decodeText(bytes, file);
    this.value = this.#parse();
  }

  /** True if the text has no comments and no trailing commas. */
  get isStrictJson(): boolean {
    let isStrict = true;
    visit(this.#text, { onError: () => void (isStrict = false) }, { disallowComments: true });
    return isStrict;
  }

  /** Returns a message for each problem, with the file and the position. */
  describe(problems: readonly FieldProblem[]): string[] {
    const found = this.#locate(problems.map(({ at }) => at));
    return problems.map((problem) => this.#message(problem, found.get(problem.at)));
  }

  refusal(problem: FieldProblem, hint: string): NokvError {
    return this.#error(problem, this.#locate([problem.at]).get(problem.at), hint);
  }

  #error(problem: FieldProblem, position: Position | undefined, hint: string): NokvError {
    return new NokvError('NOKV_INVALID', `Cannot use ${this.#message(problem, position)}`, {
      details: { file: this.file, at: problem.at, ...(this.#hasLines ? position : {}) },
      hint,
    });
  }

  #message({ at, reason }: FieldProblem, position: Position | undefined): string {
    const where = at === '' ? this.file : `${this.file}, ${at}`;
    return `${where}: ${reason}${position && this.#hasLines ? suffixOf(position) : ''}`;
  }

  #parse(): unknown {
    const root: unknown[] = [];
    const open: object[] = [root];
    let key = '';
    const malformed = (reason: string, line: number, character: number): NokvError =>
      this.#error({ at: '', reason }, positionAt(line, character), SYNTAX_HINT);
    const add = (value: unknown): void => {
      const parent = open.at(-1) as Record<string, unknown>;
      if (Array.isArray(parent)) parent.push(value);
      // An assignment to this key would set the prototype.
      else if (key === '__proto__') Object.defineProperty(parent, key, { ...PLAIN, value });
      else parent[key] = value;
    };
    const begin = (value: object, line: number, character: number): void => {
      if (open.length > DEPTH_MAX) {
        throw malformed(`it is nested more than ${DEPTH_MAX} levels deep`, line, character);
      }
      add(value);
      open.push(value);
    };
    visit(
      this.#text,
      {
        onObjectBegin: (_offset, _length, line, character) => begin({}, line, character),
        onArrayBegin: (_offset, _length, line, character) => begin([], line, character),
        onObjectEnd: () => void open.pop(),
        onArrayEnd: () => void open.pop(),
        onLiteralValue: add,
        onObjectProperty: (name, _offset, _length, line, character, parentPath) => {
          key = name;
          if (!Object.hasOwn(open.at(-1) ?? {}, name)) return;
          if (this.duplicates.length === DUPLICATES_MAX) return;
          const problem = { at: pathText([...parentPath(), name]), reason: DUPLICATE };
          this.duplicates.push(this.#message(problem, positionAt(line, character)));
        },
        onError: (code, _offset, _length, line, character) => {
          const reason = SYNTAX_REASONS[printParseErrorCode(code)] ?? 'unexpected text';
          throw malformed(`it is not valid JSON: ${reason}`, line, character);
        },
      },
      { allowTrailingComma: true },
    );
    return root[0];
  }

  /**
   * Finds the key of each field, or the start of a list item. A field that the file leaves out gets the position of its
   * parent.
   */
  #locate(paths: readonly string[]): ReadonlyMap<string, Position | undefined> {
    if (paths.length === 0) return new Map();
    const wanted = new Set(paths.flatMap(withParents));
    const found = new Map<string, Position>();
    const note = (path: readonly Segment[], line: number, character: number): void => {
      const at = pathText(path);
      if (wanted.has(at)) found.set(at, positionAt(line, character));
    };
    const onValue = (
      _offset: number,
      _length: number,
      line: number,
      character: number,
      pathOf: () => Segment[],
    ): void => {
      const path = pathOf();
      if (typeof path.at(-1) !== 'string') note(path, line, character);
    };
    visit(
      this.#text,
      {
        onObjectBegin: onValue,
        onArrayBegin: onValue,
        onLiteralValue: (_value, ...place) => onValue(...place),
        onObjectProperty: (name, _offset, _length, line, character, parentPath) =>
          note([...parentPath(), name], line, character),
      },
      { allowTrailingComma: true },
    );
    const nearest = (at: string): string => withParents(at).find((one) => found.has(one)) ?? '';
    return new Map(paths.map((at) => [at, found.get(nearest(at))]));
  }
}

const PLAIN = { enumerable: true, writable: true, configurable: true };
const DUPLICATE = 'the key appears more than once, and only the last value counts';

type Segment = string | number;

export function pathText(path: readonly Segment[]): string {
  const parts = path.map((part, i) => {
    if (typeof part === 'number') return `[${part}]`;
    return i === 0 ? part : `.${part}`;
  });
  return parts.join('');
}

/** Returns a path, its parent and the whole file. The checks name no field that lacks more than its last part. */
const withParents = (at: string): string[] => [at, at.slice(0, Math.max(at.lastIndexOf('.'), 0)), ''];

const suffixOf = ({ line, column }: Position): string => ` (line ${line}, column ${column})`;
