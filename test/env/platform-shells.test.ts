/** The quoting of suggested commands for PowerShell and cmd.exe. */

import { expect, it } from 'vitest';
import { windowsWord } from '../../src/env/platform/shells.js';

it.each([
  ['C:\\Users\\ADA~1\\data', 'C:\\Users\\ADA~1\\data'],
  ["C:\\Jo's data", `"C:\\Jo's data"`],
  ['C:\\my data\\', '"C:\\my data\\\\"'],
  ['', '""'],
  ['a:1,b:2', '"a:1,b:2"'],
  ['@all', '"@all"'],
  ['a" & b', '"a"" & b"'],
  ['$(b)`', '"`$(b)``"'],
  ['a\u201d;b', '"a`\u201d;b"'],
  ['50%', '"50%"'],
  ['%PATH%', '"%$()PATH%"'],
  ['a\nb', '"a$([char]10)b"'],
])('quotes %j as %s', (text, word) => expect(windowsWord(text)).toBe(word));
