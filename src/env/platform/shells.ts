/** What differs between the shells of the platforms: how a suggested command quotes its words. */
import { setShellQuoting } from '../../base/text/shell-word.js';

/** Makes `shellWord` follow the shells of this platform. Git Bash and MSYS2 are POSIX shells on Windows, and set MSYSTEM or SHELL. */
export function usePlatformQuoting(): void {
  if (process.platform !== 'win32') return;
  const { MSYSTEM, SHELL = '' } = process.env;
  if (MSYSTEM === undefined && !/\b(ba|z)?sh(\.exe)?$/.test(SHELL)) setShellQuoting(windowsWord);
}

/**
 * Quotes a word for both PowerShell and cmd.exe, because telling them apart would need another process. Both accept double quotes, with
 * `""` for a quote. They share no escape for `$`, a backtick, a typographic quote, a control character or `%NAME%`. Those get the escapes
 * of PowerShell (about_Quoting_Rules), which cmd.exe passes on as text, so neither shell expands or runs a part of the word.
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
