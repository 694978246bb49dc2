/** What differs between the shells of the platforms: how a command quotes its words, and how a program is started. */

import { setShellQuoting } from '../../base/text/shell-word.js';

const IS_WINDOWS = process.platform === 'win32';

/**
 * Makes `shellWord` follow the shells of this platform. Git Bash and MSYS2 are POSIX shells on Windows, and set MSYSTEM
 * or SHELL.
 */
export function usePlatformQuoting(): void {
  if (process.platform !== 'win32') return;
  const { MSYSTEM, SHELL = '' } = process.env;
  if (MSYSTEM === undefined && !/\b(ba|z)?sh(\.exe)?$/.test(SHELL)) setShellQuoting(windowsWord);
}

/**
 * Quotes a word for both PowerShell and cmd.exe, because telling them apart would need another process. Both accept
 * double quotes, with `""` for a quote. They share no escape for `$`, a backtick, a typographic quote, a control
 * character or `%NAME%`. Those get the escapes of PowerShell (about_Quoting_Rules), which cmd.exe passes on as text, so
 * neither shell expands or runs a part of the word.
 */
export function windowsWord(text: string): string {
  if (/^(?!~)[\w+=:./\\~-]+$/.test(text)) return text;
  const escaped = text
    .replaceAll(/[$`\u201c-\u201e]/g, '`$&')
    .replaceAll(/%(?=.*%)/gs, '%$$()')
    .replaceAll(/\p{Cc}/gu, (control) => `$([char]${control.charCodeAt(0)})`)
    // The program halves the backslashes before a quote when it splits its command line.
    .replaceAll(/\\+(?="|$)/g, '$&$&')
    .replaceAll('"', '""');
  return `"${escaped}"`;
}

/**
 * Splits a command at white space, without any expansion. Double quotes keep a word together, and so do single quotes
 * except on Windows, where they may be part of a path. A backslash is an ordinary character. Returns undefined if a
 * quote is not closed.
 */
export function splitCommand(command: string, isWindows: boolean = IS_WINDOWS): string[] | undefined {
  const words: string[] = [];
  let word: string | undefined;
  let quote: string | undefined;
  for (const char of `${command} `) {
    if (char === quote) {
      quote = undefined;
    } else if (quote === undefined && (char === '"' || (char === "'" && !isWindows))) {
      quote = char;
      word ??= '';
    } else if (quote !== undefined || !/\s/.test(char)) {
      word = (word ?? '') + char;
    } else if (word !== undefined) {
      words.push(word);
      word = undefined;
    }
  }
  return quote === undefined ? words : undefined;
}

/** The arguments of `spawn`. `isVerbatim` is its option `windowsVerbatimArguments`. */
export interface Launch {
  readonly file: string;
  readonly args: readonly string[];
  readonly isVerbatim: boolean;
}

/**
 * Returns how to start a program so that no shell interprets its arguments. Windows runs a batch file only through
 * cmd.exe (Node, "Spawning .bat and .cmd files on Windows" in doc/api/child_process.md). Quotes protect all characters
 * from cmd.exe but `%`, a quote and a line break, so the result is undefined if the command of a batch file has one of
 * those.
 */
export function launchOf(words: readonly string[], isWindows: boolean = IS_WINDOWS): Launch | undefined {
  const [file = '', ...args] = words;
  if (!isWindows || !/\.(bat|cmd)$/i.test(file)) return { file, args, isVerbatim: false };
  if (words.some((word) => /[%"\r\n]/.test(word))) return undefined;
  const line = words.map((word) => (/^[\w.:/\\-]+$/.test(word) ? word : `"${word}"`)).join(' ');
  const shell = process.env['ComSpec'] ?? 'cmd.exe';
  return { file: shell, args: ['/d', '/v:off', '/s', '/c', `"${line}"`], isVerbatim: true };
}
