/** Tab completion in the shell, for commands, options, fixed words, collections, indexes and existing keys. */

import { isUnprintable, readableKey } from '../../base/text/escaped-text.js';
import { ENCODINGS } from '../flags/app-flags.js';
import { formatKey, type TextFormat } from '../format/key-format.js';
import { SHELL_COMMANDS, shellCommand } from './help.js';
import { keyOfWord } from './shell.js';
import { wordsOf } from './words.js';

/** The result in the form that node:readline expects: the candidates, and the part of the line that they replace. */
export type Completion = [readonly string[], string];

export type KeySource = (prefix: Uint8Array) => Promise<readonly Uint8Array[]>;

export interface NameSource {
  /** Returns the names of the collections directly within `parent`. */
  collectionNames(parent: readonly string[], signal: AbortSignal): Promise<readonly string[]>;
  indexNames(): Promise<readonly string[]>;
}

/** How long a Tab waits for a lookup. */
const KEYS_MS = 150;

/** Completes `line`, which is the text up to the cursor. Never rejects. */
export async function completeLine(
  line: string,
  format: TextFormat,
  keys: KeySource,
  names?: NameSource,
): Promise<Completion> {
  const words = wordsOf(line);
  const isNew = words.length === 0 || (/\s$/.test(line) && words.at(-1)?.isClosed === true);
  const typed = isNew ? undefined : words.at(-1);
  const part = typed === undefined ? '' : line.slice(typed.start);
  const before = isNew ? words : words.slice(0, -1);
  const name = before[0]?.text;
  const beginning = (all: readonly string[]): Completion => {
    return [all.filter((one) => one.startsWith(part)).map((one) => `${one} `), part];
  };
  if (name === undefined) return beginning(Object.keys(SHELL_COMMANDS));
  const command = shellCommand(name)?.command;
  if (command === undefined) return [[], part];
  if (part.startsWith('--')) {
    return beginning(Object.keys(command.options).map((option) => `--${option}`));
  }
  if (typeof command.words !== 'string') return beginning(command.words);
  const last = before.at(-1)?.text ?? '';
  if (/^--(where|contains)$/.test(last)) return [[], part];
  if (last === '--key-encoding') return beginning(ENCODINGS['key-encoding']);
  if (last === '--value-encoding') return beginning(ENCODINGS['value-encoding']);
  if (names !== undefined && (command.words === 'collection' || last === '--index')) {
    const parent = before.slice(1).map(({ text }) => text);
    const lookup =
      last === '--index' ? names.indexNames() : names.collectionNames(parent, AbortSignal.timeout(KEYS_MS));
    const found = await withinDeadline(lookup).catch(() => []);
    return beginning(found.filter((one) => !isUnprintable(one)).map(asWord));
  }
  if (before.some(({ text }) => text.startsWith('--index'))) return [[], part];
  const isKey = command.words === 'keys' || before.length === 1 || /^--(from|to)$/.test(last);
  if (!isKey) return [[], part];
  try {
    const text = typed?.text ?? '';
    const prefix = text === '' ? new Uint8Array(0) : keyOfWord(text, format);
    const found = await withinDeadline(keys(prefix));
    const quote = typed?.quote ?? '';
    // The quote is left open, because the candidate may be only a prefix of a key.
    const shown = found
      .map((key) => (format === 'auto' ? readableKey(key) : formatKey(key, format, true)))
      .map((one) => (format === 'auto' && quote === '' ? one.replaceAll(' ', '\\x20') : one))
      .filter((one) => quote !== '' || !/^['"]|\s/.test(one))
      .map((one) => `${quote}${quote === '' ? one : one.replaceAll(quote, quote + quote)}`);
    return [shown.filter((one) => one.startsWith(part)), part];
  } catch {
    return [[], part];
  }
}

function asWord(name: string): string {
  return /^(['"]|--)|\s/.test(name) ? `'${name.replaceAll("'", "''")}'` : name;
}

async function withinDeadline<T>(lookup: Promise<readonly T[]>): Promise<readonly T[]> {
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<readonly T[]>((resolve) => {
    timer = setTimeout(() => resolve([]), KEYS_MS);
  });
  try {
    return await Promise.race([lookup, late]);
  } finally {
    clearTimeout(timer);
  }
}
