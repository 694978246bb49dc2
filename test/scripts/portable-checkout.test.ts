/** Checks that Windows and macOS can check out the project, install its packages and run its npm scripts. */

import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { hasOptional } from '../support/requires.js';

const ROOT = join(import.meta.dirname, '../..');
const jsonOf = (file: string): unknown => JSON.parse(readFileSync(join(ROOT, file), 'utf8'));

/**
 * Windows reserves some characters and the names of devices, and drops a final dot. macOS may normalize letters outside
 * of ASCII.
 */
const UNPORTABLE_PATH = /[^\w./@+-]|\.$|(^|\/)(con|prn|aux|nul|com\d|lpt\d)(\.|$)/i;
/** cmd.exe has no single quotes, no `$`, no `;`, no assignment before a command, and none of the POSIX utilities. */
const NEEDS_POSIX_SHELL = /['`$;]|(^|&& )(\w+=|\S*\/|(rm|cp|mv|cat|env|sh|bash) )/;

const listing = spawnSync('git', ['ls-files', '-z'], { cwd: ROOT, encoding: 'utf8' });
const files = listing.status === 0 ? listing.stdout.split('\0').filter(Boolean) : [];

describe.runIf(hasOptional('a git checkout', files.length > 0))('tracked files and folders', () => {
  const withParents = (file: string) => file.split('/').map((_, i, parts) => parts.slice(0, i + 1).join('/'));
  const paths = [...new Set(files.flatMap(withParents))];

  it('have names that every platform allows', () => {
    expect(paths.filter((path) => UNPORTABLE_PATH.test(path))).toEqual([]);
  });

  it('differ by more than case', () => {
    const spellings = new Map(paths.map((path) => [path.toLowerCase(), path]));
    expect(paths.filter((path) => spellings.get(path.toLowerCase()) !== path)).toEqual([]);
  });
});

it('the npm scripts need no POSIX shell', () => {
  const { scripts } = jsonOf('package.json') as { scripts: Record<string, string> };
  expect(Object.values(scripts).filter((script) => NEEDS_POSIX_SHELL.test(script))).toEqual([]);
});

it('the lock file has the optional packages of all platforms', () => {
  const { packages } = jsonOf('package-lock.json') as {
    packages: Record<string, { optionalDependencies?: object }>;
  };
  const locked = new Set(Object.keys(packages).map((path) => path.split('node_modules/').at(-1)));
  const optional = Object.values(packages).flatMap((one) => Object.keys(one.optionalDependencies ?? {}));
  expect(optional.filter((name) => !locked.has(name))).toEqual([]);
});
