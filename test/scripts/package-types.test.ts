/** The build keeps the paths below `nokv/internal-types` from changing unnoticed. */

import { expect, it } from 'vitest';

const { pathProblems } = (await import(new URL('../../scripts/build/types.mjs', import.meta.url).href)) as {
  pathProblems: (paths: string[], listText: string) => string[];
};

it('accepts exactly the listed paths, whatever the line ends of the list are', () => {
  expect(pathProblems(['api/db', 'index'], 'index\r\napi/db\r\n')).toEqual([]);
});

it('names a path that is new, and one that would no longer resolve', () => {
  expect(pathProblems(['index', 'engine/new'], 'api/db\nindex\n')).toEqual([
    expect.stringContaining('add "engine/new" to scripts/build/published-types.txt'),
    expect.stringContaining('No public type reaches src/api/db.ts'),
  ]);
});
