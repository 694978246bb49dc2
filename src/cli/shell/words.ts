/**
 * A line of the shell as words and options. Words are parted by spaces. One that begins with a quote, ' or ", reaches to the next quote of
 * its kind; two of them stand for one. A backslash is no escape here: keys have their own.
 */
import { NokvError } from '../../base/errors.js';

export interface Word {
  readonly text: string;
  /** Where it begins in the line, its quote included. */
  readonly start: number;
  /** '' when it has none. */
  readonly quote: string;
  /** False when its quote is still open. */
  readonly isClosed: boolean;
}

/** Of a line that is being typed, too. */
export function wordsOf(line: string): Word[] {
  const words: Word[] = [];
  let at = 0;
  for (;;) {
    while (/\s/.test(line[at] ?? '')) at++;
    const start = at;
    const first = line[at];
    if (first === undefined) return words;
    if (first !== '"' && first !== "'") {
      while (at < line.length && !/\s/.test(line[at] ?? '')) at++;
      words.push({ text: line.slice(start, at), start, quote: '', isClosed: true });
      continue;
    }
    let text = '';
    let isClosed = false;
    for (at++; at < line.length && !isClosed; at++) {
      if (line[at] !== first) text += line[at] ?? '';
      else if (line[at + 1] === first) text += line[at++] ?? '';
      else isClosed = true;
    }
    words.push({ text, start, quote: first, isClosed });
  }
}

/** What a command takes: names of options, and whether each has a value. */
export type OptionNames = Readonly<Record<string, 'value' | 'switch'>>;

export interface ParsedWords {
  readonly words: readonly string[];
  /** A switch that is on has ''. */
  readonly options: ReadonlyMap<string, string>;
}

/** `--limit 5`, `--limit=5`, `--reverse`; behind `--` all are words. @throws NokvError NOKV_INVALID */
export function parseWords(given: readonly Word[], names: OptionNames): ParsedWords {
  checkQuotes(given);
  const words: string[] = [];
  const options = new Map<string, string>();
  const rest = [...given];
  for (let word = rest.shift(); word !== undefined; word = rest.shift()) {
    const { text, quote } = word;
    if (quote !== '' || !text.startsWith('--')) words.push(text);
    else if (text === '--') words.push(...rest.splice(0).map((one) => one.text));
    else {
      const [name = '', ...inline] = text.slice(2).split('=');
      const kind = Object.hasOwn(names, name) ? names[name] : undefined;
      if (kind === undefined) {
        const known = Object.keys(names).map((one) => `--${one}`);
        const hint =
          known.length === 0
            ? ''
            : `There ${known.length === 1 ? 'is' : 'are'} ${known.join(', ')}. `;
        throw invalid(
          `there is no option --${name}`,
          `${hint}A word that begins so stands in quotes`,
        );
      }
      const value =
        kind === 'switch' ? '' : inline.length > 0 ? inline.join('=') : rest.shift()?.text;
      if (value === undefined)
        throw invalid(`--${name} has no value`, 'Write it behind the option');
      options.set(name, value);
    }
  }
  return { words, options };
}

/** Other shells read 'a'b as one word. As two, `del` would delete keys that nobody meant. */
function checkQuotes(words: readonly Word[]): void {
  for (const [i, { text, start, quote, isClosed }] of words.entries()) {
    if (quote === '') continue;
    if (!isClosed) throw invalid(`a ${quote} is not closed`, 'Close it; two of them stand for one');
    const end = start + text.replaceAll(quote, quote + quote).length + 2;
    if (words[i + 1]?.start !== end) continue;
    throw invalid(
      `a word goes on behind its closing ${quote}`,
      'Put the whole word in quotes; two of them stand for one',
    );
  }
}

function invalid(reason: string, hint: string): NokvError {
  return new NokvError('NOKV_INVALID', `Cannot read the command: ${reason}`, { hint });
}
