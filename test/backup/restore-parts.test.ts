/** The ranges that a restore compares, and the rows that it expects after a change log. */

import { describe, expect, it } from 'vitest';
import type { LoggedChange } from '../../src/backup/log/change-source.js';
import { END_OF_ROWS, LogOverlay } from '../../src/backup/restore/log-overlay.js';
import { partsOf, type RestoreTable } from '../../src/backup/restore/restore-parts.js';
import { rowName } from '../../src/base/rows/row-name.js';
import { FAMILY_DEFAULT } from '../../src/engine/key.js';
import { utf8 } from '../support/utf8.js';

const family = FAMILY_DEFAULT;

it('divides all keys among the tables, so that a surplus row is found anywhere', () => {
  const tables = ['c', 'g', 'p'].map((key) => ({ family, first: utf8(key) }) as RestoreTable);
  const ranges = partsOf(tables)
    .filter((part) => part.family === family)
    .map(({ start, end }) => [start, end]);
  expect(ranges).toEqual([
    [undefined, utf8('g')],
    [utf8('g'), utf8('p')],
    [utf8('p'), undefined],
  ]);
});

describe('the overlay of a change log', () => {
  const put = (key: string): LoggedChange => ({
    type: 'put',
    family,
    key: utf8(key),
    value: utf8(key),
    expiresAt: 0,
  });
  const clear = (start: string, end: string): LoggedChange => ({
    type: 'deleteRange',
    family,
    start: utf8(start),
    end: utf8(end),
  });
  const CHANGES = [
    put('b'),
    put('c'),
    put('f'),
    put('h'),
    clear('b', 'f'),
    clear('c', 'd'),
    put('d'),
    { type: 'del', family, key: utf8('h') } as const,
  ];

  it.each([Infinity, 300])('applies the changes in order, in windows of %d bytes', async (bytesMax) => {
    const names = Array.from('abcdefghi', (key) => rowName(family, utf8(key)));
    const [kept, written] = [[] as string[], [] as string[]];
    for (let start = ''; start !== END_OF_ROWS;) {
      const overlay = await LogOverlay.read([CHANGES], start, bytesMax);
      for (const name of names) {
        if (name >= start && name < overlay.end && !overlay.hides(name)) kept.push(name.slice(1));
      }
      for (const { name } of overlay.takeRows()) written.push(name.slice(1));
      start = overlay.end;
    }
    expect([kept, written.sort()]).toEqual([
      ['a', 'g', 'i'],
      ['d', 'f'],
    ]);
  });
});
