/**
 * Splits a shell line into words and options. Spaces separate words. A word that starts with ' or " extends to the
 * matching quote, and a doubled quote stands for one. Backslashes are left alone, because keys have their own escapes.
 */

import { NokvError } from '../../base/errors.js';

export interface Word {
  readonly text: string;
  /** The offset of the word in the line, including its opening quote. */
  readonly start: number;
  /** The quote character, or '' for an unquoted word. */
  readonly quote: string;
  /** False if the closing quote is missing. */
  readonly isClosed: boolean;
}

/** Splits a line into words. The line may be incomplete, as during Tab completion. */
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

/** The options of a command, and whether each takes a value. */
export type OptionNames = Readonly<Record<string, 'value' | 'switch'>>;

export type Argument = Pick<Word, 'text' | 'quote'>;

export interface ParsedWords {
  readonly words: readonly Argument[];
  /** The options that were given. A switch has the text ''. */
  readonly options: ReadonlyMap<string, Argument>;
  /** The texts of each option in order, for the options that may be repeated. `options` has only the last. */
  readonly lists: ReadonlyMap<string, readonly string[]>;
}

/**
 * Parses `--limit 5`, `--limit=5` and `--reverse`. Everything after `--` is a plain word. @throws NokvError
 * NOKV_INVALID
 */
export function parseWords(given: readonly Word[], names: OptionNames): ParsedWords {
  checkQuotes(given);
  const words: Argument[] = [];
  const options = new Map<string, Argument>();
  const lists = new Map<string, readonly string[]>();
  const rest = [...given];
  for (let word = rest.shift(); word !== undefined; word = rest.shift()) {
    const { text, quote } = word;
    if (quote !== '' || !text.startsWith('--')) {
      words.push(word);
    } else if (text === '--') {
      words.push(...rest.splice(0));
    } else {
      const [name = '', ...inline] = text.slice(2).split('=');
      const kind = Object.hasOwn(names, name) ? names[name] : undefined;
      if (kind === undefined) {
        const known = Object.keys(names).map((one) => `--${one}`);
        const hint = known.length === 0 ? '' : `There ${known.length === 1 ? 'is' : 'are'} ${known.join(', ')}. `;
        throw invalid(`there is no option --${name}`, `${hint}Quote a word that starts with --`);
      }
      const own = kind === 'switch' ? '' : inline.join('=');
      const value = kind === 'switch' || inline.length > 0 ? { text: own, quote: '' } : rest.shift();
      if (value === undefined) throw invalid(`--${name} has no value`, 'Put the value after the option');
      options.set(name, value);
      lists.set(name, [...(lists.get(name) ?? []), value.text]);
    }
  }
  return { words, options, lists };
}

/**
 * Rejects unclosed quotes and 'a'b. Other shells read that as one word; read as two, it would make `del` delete the
 * wrong keys.
 */
function checkQuotes(words: readonly Word[]): void {
  for (const [i, { text, start, quote, isClosed }] of words.entries()) {
    if (quote === '') continue;
    if (!isClosed) throw invalid(`a ${quote} is not closed`, 'Close the quote; double a quote to include it');
    const end = start + text.replaceAll(quote, quote + quote).length + 2;
    if (words[i + 1]?.start !== end) continue;
    throw invalid(
      `a word continues after its closing ${quote}`,
      'Put the whole word in quotes; double a quote to include it',
    );
  }
}

function invalid(reason: string, hint: string): NokvError {
  return new NokvError('NOKV_INVALID', `Cannot read the command: ${reason}`, { hint });
}
