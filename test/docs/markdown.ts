/** Reads the Markdown pages of the checkout. */

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT } from '../commands/support/spawn.js';

export interface CodeBlock {
  readonly language: string;
  readonly code: string;
}

const FENCED = /^( *)```(.*)\n([^]*?)^ *```$/gm;

export const PAGES: readonly string[] = [
  'README.md',
  'CHANGELOG.md',
  'CONTRIBUTING.md',
  'SECURITY.md',
  ...readdirSync(join(ROOT, 'docs'), { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.md'))
    .map((name) => `docs/${name.replaceAll('\\', '/')}`),
];

/** The pages that the package ships. The design pages and the guide for contributors stay in the repository. */
export const USER_PAGES = PAGES.filter((page) => !/^(CONTRIBUTING|docs\/internals\/)/.test(page));

export const read = (page: string): string => readFileSync(join(ROOT, page), 'utf8');

/**
 * Returns the fenced blocks of a page, or those before the heading `end`, without the indentation of an enclosing list
 * item.
 */
export function blocksOf(page: string, end?: string): CodeBlock[] {
  const [text = '', rest] = end === undefined ? [read(page), ''] : read(page).split(`\n## ${end}\n`);
  if (rest === undefined) throw new Error(`${page} has no heading "${end}"`);
  return Array.from(text.matchAll(FENCED), ([, indent = '', language = '', code = '']) => ({
    language,
    code: code.replaceAll(new RegExp(`^${indent}`, 'gm'), ''),
  }));
}

export const proseOf = (page: string): string => read(page).replaceAll(FENCED, '');

/** Returns the pattern for the output that a page shows, in which `...` matches any text. */
export function patternOf(expected: string): RegExp {
  const parts = expected.trimEnd().split('...');
  const escaped = parts.map((part) => part.replaceAll(/[$()*+.?[\\\]^{|}]/g, '\\$&'));
  return new RegExp(`^${escaped.join('[^]*')}\n?$`);
}
