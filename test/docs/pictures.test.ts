/** Checks the pictures of the design pages, and holds the picture of the layers against the import rules. */

import { readdirSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { ROOT } from '../commands/support/spawn.js';
import { blocksOf, PAGES, read } from './markdown.js';

interface ImportRule {
  readonly comment: string;
  readonly from: { readonly path: string };
  readonly to: { readonly pathNot: string };
}

const COLUMNS_MAX = 100;

/** Returns the top-level folders in the picture of the source tree, lowest first, each with its listed subfolders. */
function drawnFolders(): { name: string; subfolders: string[] }[] {
  const picture = blocksOf('docs/internals/architecture.md').find(({ code }) => code.includes('One file per command'));
  return (picture?.code.split(/\n(?= \w)/) ?? []).reverse().map((rows) => ({
    name: rows.trim().split(' ')[0]!,
    subfolders: Array.from(rows.matchAll(/> (.+)/g), ([, names]) => names!.split(' ')).flat(),
  }));
}

/** Returns the layers in the picture, lowest first. A folder that consists of its listed subfolders is no layer. */
function drawnLayers(): string[] {
  return drawnFolders().flatMap(({ name, subfolders }) => {
    const hasMore = subfolders.length === 0 || readdirSync(join(ROOT, 'src', name)).length > subfolders.length;
    return [...(hasMore ? [name] : []), ...subfolders.map((subfolder) => `${name}/${subfolder}`)];
  });
}

/** Returns the layers from which the rules of dependency-cruiser let a layer import, including the layer itself. */
function importableFrom(
  layer: string,
  layers: readonly string[],
  ruleComment = 'A folder imports only lower layers.',
): string[] {
  const { forbidden } = createRequire(import.meta.url)('../../.dependency-cruiser.cjs') as {
    forbidden: ImportRule[];
  };
  const matches = (pattern: string, name: string): boolean =>
    new RegExp(pattern).test(name.endsWith('.ts') ? `src/${name}` : `src/${name}/file.ts`);
  const rule = forbidden.find(({ comment, from }) => comment === ruleComment && matches(from.path, layer));
  return layers.filter((other) => rule !== undefined && matches(rule.to.pathNot, other));
}

describe('the picture of the engine', () => {
  it('shows each part once, in the order of the import rules', () => {
    const picture = blocksOf('docs/internals/architecture.md').find(({ code }) => code.includes('The data model'));
    const rows = (picture?.code.split(/\n(?= \w)/) ?? []).reverse();
    // Two or more spaces end the title of a row.
    const names = rows.flatMap((row) =>
      row
        .replace(/^.*?\w {2,}/, '')
        .trim()
        .split(/\s+/),
    );
    expect(names.toSorted()).toEqual(readdirSync(join(ROOT, 'src/engine')).toSorted());
    const parts = names.map((name) => `engine/${name}`);
    const comment = 'A part of engine imports only the parts before it.';
    for (const [i, part] of parts.entries()) {
      expect(importableFrom(part, parts, comment)).toEqual(parts.slice(0, i + 1));
    }
  });
});

describe('the picture of the layers', () => {
  it('shows each top-level folder of src once', () => {
    const folders = readdirSync(join(ROOT, 'src')).filter((name) => !name.startsWith('.'));
    expect(
      drawnFolders()
        .map(({ name }) => name)
        .sort(),
    ).toEqual(folders.sort());
  });

  it('allows the same imports as the layers of .dependency-cruiser.cjs', () => {
    const layers = drawnLayers();
    expect(layers).toContain('engine');
    for (const [i, layer] of layers.entries()) {
      expect(importableFrom(layer, layers), layer).toEqual(layers.slice(0, i + 1));
    }
  });
});

describe('every design page', () => {
  // The table of contents and the glossary describe no design.
  const pages = PAGES.filter((page) => /^docs\/internals\/(?!README|glossary)[^/]+$/.test(page));

  it('has a picture before its first section', () => {
    expect(pages).toContain('docs/internals/architecture.md');
    const openingOf = (page: string): string => read(page).split('\n## ')[0] ?? '';
    expect(pages.filter((page) => !/^(```text$|!\[)/m.test(openingOf(page)))).toEqual([]);
  });

  it(`has pictures of at most ${COLUMNS_MAX} columns`, () => {
    const tooWide = pages.flatMap((page) =>
      blocksOf(page)
        .filter(({ language }) => language === 'text')
        .flatMap(({ code }) => code.split('\n').filter((line) => line.length > COLUMNS_MAX))
        .map((line) => `${page}: ${line}`),
    );
    expect(tooWide).toEqual([]);
  });
});
