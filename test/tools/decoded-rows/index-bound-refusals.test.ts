/** The commands and the shell report a bad bound of an index in terms of their own flags. */

import { expect, it } from 'vitest';
import type { DefinedRows } from '../../../src/library/indexes/defined-rows.js';
import { countIndex } from '../../../src/tools/decoded-rows/index-rows.js';
import { startEmbedded } from '../../conformance/forms.js';

it.each([
  [{ from: '["a",1]' }, 'message', /: --from has several values .* add --to '\[]'/],
  [{ to: '["a",1]' }, 'message', /: --to has several values .* add --from '\[]'/],
  [{ values: ['"a"'], from: '1' }, 'message', /: --from must begin with the given values/],
  [{ to: '7' }, 'hint', /\{"\$date":/],
])('refuses the query %j', async (bounds, field, text) => {
  const form = await startEmbedded('one process');
  const count = async (): Promise<number> => {
    const rows = await form.db.define<string, { city: string; born: number }>('users');
    await rows.index('place', { fields: ['city', 'born'] });
    await rows.put('k', { city: 'a', born: 1 });
    const query = { index: 'place', values: [], limit: Infinity, reverse: false, ...bounds };
    return countIndex(rows as unknown as DefinedRows, query, new AbortController().signal);
  };
  await expect(form.settled(count())).rejects.toMatchObject({ [field]: expect.stringMatching(text) as string });
});
