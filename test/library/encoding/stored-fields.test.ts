/** Tests the reader of single fields of `object` rows against the decoder. */

import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { Prng } from '../../../src/base/prng.js';
import { decodeObject } from '../../../src/library/encoding/object/decode.js';
import { encodeObject } from '../../../src/library/encoding/object/encode.js';
import { storedFieldsTest } from '../../../src/library/encoding/object/stored-fields.js';
import { RowFormat } from '../../../src/library/encoding/row-format.js';
import { fieldAt, isIndexable } from '../../../src/library/indexes/format/row-fields.js';
import type { DefinedCollection } from '../../../src/library/types/database.js';
import { repetitions, SEED } from '../../support/depth.js';
import { pick } from '../queries/list-model.js';
import { FORMS } from '../queries/tickets.js';

const NAMES = ['a', 'b', 'c', 'é', '0', 'length'];
const TEXTS = ['', 'x', 'twenty-two characters.', 'Zürich', '€\u{1f600}', '\ufeffx', 'y'.repeat(200), 'ü'.repeat(900)];
const OTHERS = [null, undefined, true, false, 7, -300, 1e6, 0.5, NaN, 5n, 2n ** 70n, new Date(5), Uint8Array.of(1, 2)];
const WIDE = Object.fromEntries(Array.from({ length: 70 }, (_, i) => [`f${i}`, i % 2 === 0 ? i : 'text']));

function randomValue(random: Prng, depth: number): unknown {
  const kind = random.below(depth === 0 ? 1 : depth > 2 ? 8 : 11);
  if (depth > 0 && kind < 8) return kind < 4 ? pick(random, TEXTS) : pick(random, [...OTHERS, new Map([['a', 'x']])]);
  if (kind === 8) return Array.from({ length: pick(random, [0, 2, 17]) }, () => randomValue(random, depth + 2));
  const fields = Array.from({ length: random.below(7) }, () => [pick(random, NAMES), randomValue(random, depth + 1)]);
  return { ...(random.chance(1, 10) && WIDE), ...Object.fromEntries(fields) };
}

/** The reader copies a row from a small source, and reads it in place in a large one. */
const LARGE = new Uint8Array(1 << 20);

describe('a test of stored fields', () => {
  it('sees the fields of the decoded row, and misses only those inside lists, bytes and packed values', () => {
    const random = new Prng(SEED);
    for (let i = 0; i < repetitions(3000, 100_000); i++) {
      const bytes = encodeObject(randomValue(random, 0));
      const row = decodeObject(bytes);
      const paths = [0, 1, 2].map(() => Array.from({ length: 1 + (random.below(5) >> 1) }, () => pick(random, NAMES)));
      const seen = new Map<readonly string[], unknown>();
      const test = storedFieldsTest(
        paths.map((path) => ({ path, accepts: (field) => Boolean(seen.set(path, field)) })),
      );
      LARGE.set(bytes, 100);
      expect(i % 2 === 0 ? test(Uint8Array.from(bytes), 0, bytes.length) : test(LARGE, 100, bytes.length)).toBe(true);
      for (const path of paths) {
        const expected = fieldAt(row, path);
        if (!seen.has(path)) expect(path.some((_, at) => isOpaque(fieldAt(row, path.slice(0, at))))).toBe(true);
        else if (isIndexable(expected)) expect(seen.get(path)).toEqual(expected);
        else expect(isIndexable(seen.get(path))).toBe(false);
      }
    }
  });

  it('passes a row that is cut short or has another encoding, and ends on any bytes', () => {
    const test = storedFieldsTest([{ path: ['b', 'c'], accepts: () => false }]);
    const bytes = Uint8Array.from(encodeObject({ a: ['é', 1.5], b: { c: 'text' } }));
    expect(test(bytes, 0, bytes.length)).toBe(false);
    for (let length = 0; length < bytes.length; length++) expect(test(bytes, 0, length)).toBe(true);
    expect(test(Buffer.from('{"b":1}'), 0, 7)).toBe(true);
    for (let at = 0; at < bytes.length; at++) {
      for (let byte = 0; byte < 256; byte++) test(bytes.with(at, byte), 0, bytes.length);
    }
  });
});

const isOpaque = (value: unknown): boolean =>
  Array.isArray(value) || value instanceof Map || value instanceof Uint8Array || value === 2n ** 70n;

describe.each(FORMS)('on %s', (_name, start) => {
  it('decodes only the rows that match where', async () => {
    const form = await start();
    const run = async (): Promise<void> => {
      const options = { valueEncoding: 'object', indexes: { byGroup: ['group'] } } as object;
      const rows = (await form.db.define('rows', options)) as unknown as DefinedCollection<number, unknown>;
      await rows.batch(Array.from({ length: 30 }, (_, n) => ({ type: 'put', key: n, value: { group: 1, n } })));
      const spies = [vi.spyOn(RowFormat.prototype, 'valueFrom'), vi.spyOn(RowFormat.prototype, 'valueFromPart')];
      onTestFinished(() => spies.forEach((spy) => spy.mockRestore()));
      for (const where of [{ n: 7 }, { group: 1, n: 7 }] as object[]) {
        expect((await rows.find({ where })).examined).toBe(30);
        await rows.view((txn) => txn.find({ where }));
        for await (const _ of rows.live({ where })) break;
      }
      const values = spies.flatMap((spy) => spy.mock.results.map(({ value }): unknown => value));
      expect(values.filter((value) => !(value instanceof Uint8Array))).toEqual(Array(6).fill({ group: 1, n: 7 }));
    };
    await form.settled(run());
  });
});
