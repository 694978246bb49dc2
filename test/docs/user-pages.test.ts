/** The rules for the pages that the package ships. Needs no build. */

import { posix } from 'node:path';
import { describe, expect, it } from 'vitest';
import { proseOf, read, USER_PAGES } from './markdown.js';

/**
 * Matches the name of a release before 0.10.0. The first four releases have names such as 0.4, which count only after
 * a word that introduces a release, because other numbers look the same.
 */
const OLD_RELEASE =
  /(?<![\d.])0\.[1-9]\.0(?!\.?\d)|\b(?:releases?|NoKV|(?:nodes?|clients?|gateways?|workdirs?) of) 0\.[1-9](?!\d)|\b0\.[1-9] or (?:earlier|later|older|newer)/i;

/** The changelog describes every release, and the upgrade page describes the data that each has stored. */
const PAGES_ABOUT_RELEASES = ['CHANGELOG.md', 'docs/operations/upgrading.md'];

describe('the pattern for old releases', () => {
  it.each(['up to 0.9.0.', 'Release 0.4 cannot', 'clients of 0.4', 'from 0.3 or earlier'])('matches "%s"', (text) => {
    expect(text).toMatch(OLD_RELEASE);
  });

  it.each(['release 0.10.0', '--ratio 0.2', '10.0.1.0', '0.1.0.5', 'about 0.3 million'])('ignores "%s"', (text) => {
    expect(text).not.toMatch(OLD_RELEASE);
  });
});

describe('a user page', () => {
  it('names no release before 0.10.0', () => {
    const pages = USER_PAGES.filter((page) => !PAGES_ABOUT_RELEASES.includes(page));
    expect(pages).toContain('docs/reference/commands.md');
    const found = pages.flatMap((page) =>
      read(page)
        .split('\n')
        .filter((line) => OLD_RELEASE.test(line))
        .map((line) => `${page}: ${line}`),
    );
    expect(found).toEqual([]);
  });

  it('links to no page that the package lacks', () => {
    const links = USER_PAGES.flatMap((page) =>
      Array.from(proseOf(page).matchAll(/\]\(([\w./-]+\.md)/g), ([, path = '']) => ({
        page,
        target: posix.join(posix.dirname(page), path),
      })),
    );
    expect(links.length).toBeGreaterThan(1000);
    const dead = links.filter(({ target }) => !USER_PAGES.includes(target));
    expect(dead, 'instead: name the path of a design page in backticks').toEqual([]);
  });
});
