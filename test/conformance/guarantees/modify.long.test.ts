/** Tests the section "Modifying a row" of docs/reference/guarantees.md. */
import { expect } from 'vitest';
import { contentOf, guarantee, guaranteeUnless, type Row, times } from './guarantee.js';

const increment = ({ n }: Row): Row => ({ n: n + 1 });

guarantee(
  'modify loses no change of another program, and creates no row',
  async ({ rows, other }) => {
    await rows.put('a', { n: 0 });
    const results = await times(8, (i) => (i % 2 === 0 ? rows : other.rows).modify('a', increment));
    expect(new Set(results.map((row) => row?.n)).size).toBe(8);
    await rows.put('z', { n: 0 });
    expect(await rows.modify('z', (row) => other.rows.del('z').then(() => row))).toBeUndefined();
    expect(await contentOf(rows)).toBe('a=8');
  },
);

guarantee('modify keeps the expiry time unless it gets a TTL', async ({ rows, advance }) => {
  for (const key of 'az') await rows.put(key, { n: 0 }, { ttlMs: 1000 });
  const { expiresAt } = (await rows.getEntry('a'))!;
  await rows.modify('a', increment);
  await rows.modify('z', increment, { ttlMs: 60_000 });
  expect(await rows.getEntry('a')).toMatchObject({ value: { n: 1 }, expiresAt });
  await rows.modify('a', (row) => advance(2000).then(() => increment(row)));
  expect(await contentOf(rows)).toBe('z=1');
});

guaranteeUnless('has no indexes')('modify sees a put that was not awaited', async ({ rows }) => {
  const [, row] = await Promise.all([rows.put('a', { n: 1 }), rows.modify('a', increment)]);
  expect(row).toEqual({ n: 2 });
});
