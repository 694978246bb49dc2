/** The stored forms of `ignoreCase`, `each` and `sparse`: the folding table, and format 2 of the definition. */

import { createHash } from 'node:crypto';
import { expect, it } from 'vitest';
import { folded } from '../../../src/library/indexes/format/case-folding.js';
import { decodeDefinition, type Definition, encodeDefinition } from '../../../src/library/indexes/format/definition.js';
import { thrownBy } from '../../support/outcomes.js';

it('folds exactly the mappings C and S of Unicode 17.0.0, and never changes a folded character', () => {
  const pairs: number[][] = [];
  for (let code = 0; code < 0x20000; code++) {
    const target = (folded(String.fromCodePoint(code)) as string).codePointAt(0)!;
    if (target !== code) pairs.push([code, target]);
  }
  // The digest is that of the same list from the Unicode data. Stored entries depend on it.
  expect(createHash('sha256').update(JSON.stringify(pairs)).digest('hex')).toBe(
    '26192ed76fa6d5a9edd8d093af166101ecc5bad6f981c0c6381cd0180679d019',
  );
  const targets = String.fromCodePoint(...pairs.map(([, target]) => target!));
  expect(folded(targets)).toBe(targets);
});

it.each([
  ['ÉMILE@X', 'émile@x', true],
  ['ΟΔΟΣ', 'οδος', true],
  ['STRAẞE', 'straße', true],
  ['\u212a', 'k', true],
  ['STRASSE', 'straße', false],
  ['İ', 'i', false],
  ['I', 'ı', false],
  ['\u00e9', 'e\u0301', false],
])('%s equals %s regardless of case: %s', (a, b, isEqual) => {
  expect(folded(a) === folded(b)).toBe(isEqual);
});

const definitionWith = (own: object, ofIndex: object): Definition => ({
  format: 2,
  keyEncoding: 'utf8',
  valueEncoding: 'json',
  nextId: 2,
  indexes: [{ name: 'a', fields: ['a'], unique: false, id: 1, state: 'ready', sparse: true, ...ofIndex }],
  garbage: [],
  isAdopting: false,
  ...own,
});

it.each([
  [{ triggers: [] }, {}, 'NOKV_FORMAT'],
  [{}, { descending: true }, 'NOKV_FORMAT'],
  [{}, { each: ['a'] }, 'NOKV_FORMAT'],
  [{}, { ignoreCase: ['b'] }, 'NOKV_FORMAT'],
  [{ format: 3 }, {}, 'NOKV_FORMAT'],
  [{ format: 4, valueEncoding: 'object' }, {}, 'NOKV_FORMAT'],
  [{ format: 2, valueEncoding: 'object' }, {}, 'NOKV_FORMAT'],
  [{ format: 1 }, {}, 'NOKV_CORRUPTION'],
])('refuses a definition with %j and a sparse index with %j', (own, ofIndex, code) => {
  const bytes = Buffer.from(JSON.stringify(definitionWith(own, ofIndex)));
  expect(thrownBy(() => decodeDefinition(bytes, 'c'))).toMatchObject({ code });
});

it('carries all known properties into format 2, and no others', () => {
  const [own, ofIndex] = [{ failedIds: [7] }, { previousId: 5, healthyRebuildId: 1 }];
  const bytes = encodeDefinition(definitionWith({ format: 1, note: 1, ...own }, { note: 1, ...ofIndex }));
  expect(decodeDefinition(bytes, 'c')).toEqual(definitionWith(own, ofIndex));
});
