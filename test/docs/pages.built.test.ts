/** Static checks of all pages: code blocks are tagged, commands can be pasted, and links reach their headings. */

import { dirname, join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { blocksOf, PAGES, proseOf, read } from './markdown.js';

interface Command {
  readonly hidden?: boolean;
  readonly strict?: boolean;
  readonly args: Record<string, { readonly multiple?: boolean }>;
  readonly flags: Record<string, { type: string; char?: string; hidden?: boolean }>;
}

const { commands } = JSON.parse(read('oclif.manifest.json')) as {
  commands: Record<string, Command>;
};
const { scripts } = JSON.parse(read('package.json')) as { scripts: Record<string, string> };

/**
 * Returns the problems of a `nokv` command line. Prose shows up as surplus arguments, and an old flag name as an
 * unknown flag.
 */
function problemsOfNokv(words: readonly string[]): string[] {
  if (words[0]?.startsWith('-')) return [];
  const length = words.slice(0, 2).join(':') in commands ? 2 : 1;
  const command = commands[words.slice(0, length).join(':')];
  if (command === undefined) return words.includes('--help') ? [] : ['unknown command'];
  const problems: string[] = [];
  let args = 0;
  for (let i = length; i < words.length; i++) {
    const word = words[i] ?? '';
    const [, name, value] = /^--?([a-z][\w-]*)(=)?/.exec(word) ?? [];
    if (name === undefined) args++;
    if (name === undefined || name === 'help') continue;
    const flag =
      command.flags[name] ??
      command.flags[name.replace(/^no-/, '')] ??
      Object.values(command.flags).find(({ char }) => char === name);
    if (flag === undefined || flag.hidden) problems.push(`unknown flag ${word}`);
    if (flag?.type !== 'boolean' && value === undefined) i++;
  }
  const declared = Object.values(command.args);
  const takesAny = command.strict === false || declared.some(({ multiple }) => multiple);
  return takesAny || args <= declared.length ? problems : [...problems, 'surplus arguments'];
}

function problemsOf(line: string): string[] {
  const code = line.replaceAll(/"[^"]*"|'[^']*'|(^|\s)#.*/g, (text) => (/^["']/.test(text) ? 'QUOTED' : '')).trim();
  if (/ {2}|^\$ /.test(code)) return ['prose or a prompt'];
  return code.split(/[|&;]/).flatMap((part) => {
    const [, nokv] = /^ *(?:\w+=\S+ )*(?:npx )?nokv ([^<>]*)/.exec(part) ?? [];
    if (nokv !== undefined) return problemsOfNokv(nokv.trim().split(' '));
    const [, script] = /\bnpm run (\S+)/.exec(part) ?? [];
    return script === undefined || script in scripts ? [] : ['unknown npm script'];
  });
}

describe('the check of shell lines', () => {
  it.each([
    ['npm ci && npm test      all tests', 'prose or a prompt'],
    ['npx nokv cluster up starts three nodes', 'surplus arguments'],
    ['nokv scan --no-such-flag', 'unknown flag --no-such-flag'],
    ['nokv no-such-command', 'unknown command'],
    ['npm run no-such-script', 'unknown npm script'],
  ])('refuses %s', (line, problem) => expect(problemsOf(line)).toEqual([problem]));

  it('accepts comments, quotes and pipes', () => {
    expect(problemsOf(`nokv put 'a  b' "#c" -w ./data | cat    # it's  fine`)).toEqual([]);
  });
});

describe('every page', () => {
  const blocks = PAGES.flatMap((page) => blocksOf(page).map((block) => ({ page, ...block })));

  it('has a language tag on each code block', () => {
    expect(blocks.length).toBeGreaterThan(100);
    const untagged = blocks.filter(({ language }) => !/^\w+$/.test(language));
    expect(untagged.map(({ page, code }) => `${page}: ${code.split('\n')[0]}`)).toEqual([]);
  });

  it('has only valid commands and # comments in its shell blocks', () => {
    const problems = blocks
      .filter(({ language }) => /^(sh|bash|shell)$/.test(language))
      .flatMap(({ page, code }) =>
        code
          .replaceAll(/ *\\\n */g, ' ')
          .split('\n')
          .flatMap((line) => problemsOf(line).map((problem) => `${page}: ${problem}: ${line}`)),
      );
    expect(problems).toEqual([]);
  });

  it('links only to headings that exist', () => {
    const anchorsOf = (page: string): string[] =>
      Array.from(proseOf(page).matchAll(/^#+ (.*)$/gm), ([, title = '']) =>
        title
          .toLowerCase()
          .replaceAll(/[^\w -]/g, '')
          .replaceAll(' ', '-'),
      );
    const anchors = new Map(PAGES.map((page) => [join(page), anchorsOf(page)]));
    const broken = PAGES.flatMap((page) =>
      [...proseOf(page).matchAll(/\]\(([\w./-]*)#([^)]+)\)/g)]
        .filter(
          ([, path, anchor = '']) => !anchors.get(path ? join(dirname(page), path) : join(page))?.includes(anchor),
        )
        .map(([link]) => `${page}: ${link}`),
    );
    expect(broken).toEqual([]);
  });

  it('is listed in the table of contents', () => {
    const linksOf = (index: string): string[] =>
      Array.from(read(index).matchAll(/\]\(([\w./-]+)\)/g), ([, path = '']) => join(dirname(index), path));
    const listed = ['docs/README.md', 'docs/internals/README.md', 'docs/internals/formats/README.md'].flatMap(linksOf);
    const missing = PAGES.filter(
      (page) => /^docs\/(?!(internals\/)?README)/.test(page) && !listed.includes(join(page)),
    );
    expect(missing).toEqual([]);
  });
});
